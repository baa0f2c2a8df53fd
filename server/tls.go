package server

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"net"
	"path/filepath"
	"time"

	"github.com/keyraft/keyraft/internal/crypto/tickets"
	"github.com/keyraft/keyraft/server/config"
	"github.com/keyraft/keyraft/server/process"
	"github.com/keyraft/keyraft/storage"
)

// openTLS prepares the API's certificate and session tickets. It does nothing for plain HTTP.
func (s *Server) openTLS() (err error) {
	var conf *tls.Config
	if conf, s.certFiles, err = serverTLS(&s.cfg.Config, s.log); conf == nil {
		return err
	}
	if s.cfg.TLS.RequestsClientCerts() {
		// Package clients validates the certificate for each request, also in a resumed session. The handshake
		// only verifies that the peer holds the private key.
		conf.ClientAuth = tls.RequestClientCert
	}
	conf.NextProtos = []string{"http/1.1"}
	s.tickets = tickets.NewKeyring()
	s.tls = s.tickets.Attach(conf)
	return nil
}

// serverTLS returns the TLS settings of a listener, or nil for plain HTTP. It also returns the files that the
// certificate is reloaded from, or nil.
func serverTLS(cfg *config.Config, log *slog.Logger) (*tls.Config, *process.CertFiles, error) {
	switch {
	case cfg.TLS.IsEnabled():
		return process.LoadListenerTLS(cfg.TLS.CertFile, cfg.TLS.KeyFile, log)
	case cfg.DevTLS:
		cert, err := loadDevCertificate(cfg)
		if err != nil {
			return nil, nil, fmt.Errorf("create a certificate for --dev-tls: %w", err)
		}
		conf := &tls.Config{MinVersion: tls.VersionTLS12, CipherSuites: process.TLS12CipherSuites(), Certificates: []tls.Certificate{*cert}}
		return conf, nil, nil
	}
	return nil, nil, nil
}

// Files that --dev-tls creates in the data folder. Clients trust the certificate through KEYRAFT_CACERT.
const (
	devCertFile = "dev-tls.pem"
	devKeyFile  = "dev-tls-key.pem"
)

// loadDevCertificate returns the stored --dev-tls certificate. It creates a new one if the certificate is
// missing, expires soon or does not match the API address.
func loadDevCertificate(cfg *config.Config) (*tls.Certificate, error) {
	certFile, keyFile := filepath.Join(cfg.Data, devCertFile), filepath.Join(cfg.Data, devKeyFile)
	host, _, err := net.SplitHostPort(cfg.APIAddr)
	if err != nil {
		return nil, err
	}
	if oldCert, err := tls.LoadX509KeyPair(certFile, keyFile); err == nil && isReusable(oldCert.Leaf, host) {
		return &oldCert, nil
	}

	newCert, err := devCertificate(cfg.APIAddr)
	if err != nil {
		return nil, err
	}
	key, err := x509.MarshalPKCS8PrivateKey(newCert.PrivateKey)
	if err != nil {
		return nil, err
	}
	return newCert, errors.Join(
		storage.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})),
		storage.WriteFile(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: newCert.Certificate[0]})),
	)
}

// isReusable reports whether a development certificate is valid for host, and for another month.
func isReusable(leaf *x509.Certificate, host string) bool {
	lastsAMonth := leaf != nil && time.Until(leaf.NotAfter) > 30*24*time.Hour
	return lastsAMonth && (host == "" || leaf.VerifyHostname(host) == nil)
}

// devCertificate creates a self-signed certificate for addr and localhost, valid for a year.
func devCertificate(addr string) (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 120))
	if err != nil {
		return nil, err
	}

	template := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: "keyraft --dev"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign, IsCA: true, BasicConstraintsValid: true,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		DNSNames:    []string{"localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
	}
	if ip := net.ParseIP(host); ip != nil && !ip.IsUnspecified() {
		template.IPAddresses = append(template.IPAddresses, ip)
	} else if ip == nil && host != "" {
		template.DNSNames = append(template.DNSNames, host)
	}

	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
}
