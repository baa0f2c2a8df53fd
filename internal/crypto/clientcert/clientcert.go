// Package clientcert parses client certificates from the headers of a TLS-terminating proxy (RFC 9440) and
// computes their thumbprints (RFC 8705). The caller must decide whether to trust the proxy.
package clientcert

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"time"
)

// IsTrusted reports whether cert is a client certificate that is valid at the given time and chains to roots.
// It does not rely on an earlier TLS handshake.
func IsTrusted(cert *x509.Certificate, intermediates []*x509.Certificate, roots *x509.CertPool, now time.Time) bool {
	if cert == nil || roots == nil {
		return false
	}
	pool := x509.NewCertPool()
	for _, c := range intermediates {
		pool.AddCert(c)
	}
	_, err := cert.Verify(x509.VerifyOptions{
		Roots: roots, Intermediates: pool, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	})
	return err == nil
}

// Thumbprint returns the x5t#S256 of a DER certificate (RFC 8705 §3.1), or "" if der is empty.
func Thumbprint(der []byte) string {
	if len(der) == 0 {
		return ""
	}
	sum := sha256.Sum256(der)
	return base64.RawURLEncoding.EncodeToString(sum[:])
}
