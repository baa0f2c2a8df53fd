package process

import (
	"crypto/tls"
	"log/slog"

	"github.com/keyraft/keyraft/server/config"
)

// LoadListenerTLS returns the TLS settings of a listener that serves the certificate in the given PEM files, and
// what reloads it. The error is a *config.Error.
func LoadListenerTLS(certFile, keyFile string, log *slog.Logger) (*tls.Config, *CertFiles, error) {
	files, err := LoadCertFiles(certFile, keyFile, log)
	if err != nil {
		return nil, nil, config.NewError("tls.cert_file", err.Error(), "give the PEM files of a certificate and of its private key")
	}
	return &tls.Config{MinVersion: tls.VersionTLS12, CipherSuites: TLS12CipherSuites(), GetCertificate: files.Get}, files, nil
}

// TLS12CipherSuites returns the TLS 1.2 cipher suites that RFC 9325 §4.2 recommends and FAPI 2.0 §5.2.2.1
// requires. TLS 1.3 needs no restriction.
func TLS12CipherSuites() []uint16 {
	return []uint16{
		tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
		tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
	}
}
