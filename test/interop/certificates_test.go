package interop

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// clientCertificates returns a folder of mutual TLS certificates. The server trusts authority.pem, which
// signs client-a and client-b. alone-a and alone-b are self-signed with the same names. Keys are in
// NAME-key.pem.
func clientCertificates(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	authority, key := writeCertificate(t, dir, "authority", nil, nil)
	for _, name := range []string{"a", "b"} {
		writeCertificate(t, dir, "client-"+name, authority, key)
		writeCertificate(t, dir, "alone-"+name, nil, nil)
	}
	return dir
}

// writeCertificate creates a certificate, self-signed if by is nil.
func writeCertificate(
	t *testing.T, dir, name string, by *x509.Certificate, byKey *ecdsa.PrivateKey,
) (*x509.Certificate, *ecdsa.PrivateKey) {
	t.Helper()

	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	serial, err := rand.Int(rand.Reader, big.NewInt(1<<62))
	require.NoError(t, err)

	host := name[len(name)-1:] + ".client.example"
	template := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: host, Organization: []string{"Keyraft"}}, DNSNames: []string{host},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(0, 0, 1),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if name == "authority" {
		template.IsCA = true
		template.BasicConstraintsValid = true
		template.KeyUsage = x509.KeyUsageCertSign
	}
	if by == nil {
		by, byKey = template, key
	}

	der, err := x509.CreateCertificate(rand.Reader, template, by, &key.PublicKey, byKey)
	require.NoError(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)

	for file, block := range map[string]*pem.Block{
		name + ".pem": {Type: "CERTIFICATE", Bytes: der}, name + "-key.pem": {Type: "PRIVATE KEY", Bytes: private},
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, file), pem.EncodeToMemory(block), 0o600))
	}

	certificate, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	return certificate, key
}
