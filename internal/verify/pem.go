package verify

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/mldsa"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
)

// Errors returned by ParsePEM.
var (
	errPEM        = errors.New("blocks of CERTIFICATE or PUBLIC KEY are needed, and nothing else")
	errPrivatePEM = errors.New("it holds a private key; send certificates or public keys, and replace that key, because it is now exposed")
)

// ParsePEM returns the DER bytes of the certificates and public keys in text. It rejects private keys, which
// must then be treated as leaked. Errors never quote the text.
func ParsePEM(text string) ([][]byte, error) {
	var out [][]byte
	rest := []byte(strings.TrimPrefix(text, byteOrderMark))
	for {
		var block *pem.Block
		block, rest = pem.Decode(rest)
		switch {
		case block == nil && (strings.TrimSpace(string(rest)) != "" || len(out) == 0):
			return nil, errPEM
		case block == nil:
			return out, nil
		case strings.Contains(block.Type, "PRIVATE"):
			return nil, errPrivatePEM
		case block.Type != "CERTIFICATE" && block.Type != "PUBLIC KEY":
			return nil, errPEM
		}
		out = append(out, block.Bytes)
	}
}

// DERKey is a public key and the certificate that it came from.
type DERKey struct {
	Key
	Certificate *x509.Certificate // nil for a bare key
}

// KeyOf parses a DER certificate or PKIX public key. The key has no kid and gets its curve's algorithm or
// RS256 (RFC 8725 §3.1). The caller must call Key.Check and check the certificate's validity period.
func KeyOf(der []byte) (DERKey, error) {
	c, err := x509.ParseCertificate(der)
	if err == nil {
		der = c.RawSubjectPublicKeyInfo
	}
	public, err := x509.ParsePKIXPublicKey(der)
	if err != nil {
		return DERKey{}, fmt.Errorf("%w: neither a certificate nor a public key (PKIX) of a known type", ErrKey)
	}

	k := Key{Public: public}
	switch p := public.(type) {
	case *ecdsa.PublicKey:
		k.Alg = algOfCurve(p.Curve)
	case ed25519.PublicKey:
		k.Alg = EdDSA
	case *rsa.PublicKey:
		k.Alg = RS256
	case *mldsa.PublicKey:
		k.Alg = p.Parameters().String()
	}
	if k.Alg == "" {
		return DERKey{}, fmt.Errorf("%w: its type must be P-256, P-384, P-521, Ed25519, RSA or ML-DSA", ErrKey)
	}
	return DERKey{k, c}, nil
}

// WithAlg returns the key with the algorithm alg if that suits it, since DER names none. alg may be "".
func (k DERKey) WithAlg(alg string) Key {
	if named := (Key{ID: k.ID, Alg: alg, Public: k.Public}); named.checkAlg() == nil {
		return named
	}
	return k.Key
}
