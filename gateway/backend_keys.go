package gateway

import (
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"strings"
)

// loadBackendKeys reads the private keys of a PEM file. Without a file, there are none.
func loadBackendKeys(file string) ([]crypto.Signer, error) {
	if file == "" {
		return nil, nil
	}
	rest, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var keys []crypto.Signer
	for block, rest := pem.Decode(rest); block != nil; block, rest = pem.Decode(rest) {
		if !strings.HasSuffix(block.Type, "PRIVATE KEY") { // such as a certificate, or the parameters that openssl writes
			continue
		}
		var key any
		switch block.Type {
		case "RSA PRIVATE KEY":
			key, err = x509.ParsePKCS1PrivateKey(block.Bytes)
		case "EC PRIVATE KEY":
			key, err = x509.ParseECPrivateKey(block.Bytes)
		default:
			key, err = x509.ParsePKCS8PrivateKey(block.Bytes)
		}
		signer, canSign := key.(crypto.Signer)
		if err != nil || !canSign {
			return nil, fmt.Errorf("key %d is encrypted, damaged or not for signatures", len(keys)+1)
		}
		keys = append(keys, signer)
	}
	if len(keys) == 0 {
		return nil, errors.New("holds no private key")
	}
	return keys, nil
}
