// Package ca implements a cluster's certificate authority (ECDSA P-256), node identities and join tokens.
// Nodes authenticate each other with its certificates. A new node uses a join token to find the cluster and
// to authenticate.
//
// Certificates come from a fixed template. Only the public key of a certificate request is used, so a request
// cannot obtain another name, a longer lifetime or signing rights.
//
// The caller passes in all times. Errors never contain key or token bytes. An Authority is immutable, and the
// package is safe for concurrent use.
//
// Sources: RFC 5280 (profile, path length, name constraints), RFC 2986 (requests), SPIFFE X.509-SVID §2 (one
// URI SAN names the workload).
package ca

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"net/url"
	"time"
)

const (
	// AuthorityLifetime is the lifetime of the CA certificate. Join tokens pin its fingerprint, and only an
	// operator replaces it.
	AuthorityLifetime = 10 * 365 * 24 * time.Hour
	// NodeLifetime is the lifetime of a node certificate. Nodes renew their certificates well before expiry.
	NodeLifetime = 90 * 24 * time.Hour
	// Backdate is subtracted from a certificate's NotBefore, so that peers with slow clocks accept it.
	Backdate = time.Hour
)

// Authority is the certificate authority of one cluster. Its private key is hidden in fmt, log and JSON
// output.
type Authority struct {
	cluster string
	cert    *x509.Certificate
	key     *ecdsa.PrivateKey
	keyDER  []byte
}

// Create generates a CA for the cluster clusterID ([a-z0-9-]{1,64}), valid from now for AuthorityLifetime.
func Create(clusterID string, now time.Time) (*Authority, error) {
	if err := ValidID(clusterID); err != nil {
		return nil, fmt.Errorf("cluster id: %w", err)
	}

	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generate the key of the cluster's authority: %w", err)
	}
	serial, err := newSerial()
	if err != nil {
		return nil, err
	}

	template := &x509.Certificate{
		SerialNumber:          serial,
		Subject:               pkix.Name{CommonName: "Keyraft cluster " + clusterID},
		NotBefore:             now.Add(-Backdate),
		NotAfter:              now.Add(AuthorityLifetime),
		KeyUsage:              x509.KeyUsageCertSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true, // signs nodes, never another authority
		URIs:                  []*url.URL{{Scheme: scheme, Host: clusterID}},
		// Limit a stolen CA key to node names.
		PermittedDNSDomainsCritical: true,
		PermittedDNSDomains:         []string{dnsDomain},
	}

	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("sign the certificate of the cluster's authority: %w", err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("encode the key of the cluster's authority: %w", err)
	}
	return Load(der, keyDER)
}

// Load restores an Authority from the output of CertDER and KeyDER. The certificate must be a cluster CA, and
// the key must match it.
func Load(certDER, keyDER []byte) (*Authority, error) {
	cert, err := ParseAuthority(certDER)
	if err != nil {
		return nil, err
	}
	parsed, err := x509.ParsePKCS8PrivateKey(keyDER)
	if err != nil {
		// Omit the parser's error, because it may quote key bytes.
		return nil, errors.New("the key of the cluster's authority is not PKCS #8; restore it from a backup of the cluster")
	}
	key, ok := parsed.(*ecdsa.PrivateKey)
	if !ok || key.Curve != elliptic.P256() {
		return nil, fmt.Errorf("the key of the cluster's authority is a %T, want ECDSA P-256", parsed)
	}
	if !key.PublicKey.Equal(cert.PublicKey) {
		return nil, errors.New("the key of the cluster's authority does not belong to its certificate; restore both from the same backup")
	}
	return &Authority{cluster: ClusterOf(cert), cert: cert, key: key, keyDER: bytes.Clone(keyDER)}, nil
}

// ParseAuthority parses a cluster's CA certificate, which must name a valid cluster ID. It does not establish
// trust: compare the fingerprint first, or verify against a pool.
func ParseAuthority(certDER []byte) (*x509.Certificate, error) {
	cert, err := x509.ParseCertificate(certDER)
	if err != nil {
		return nil, fmt.Errorf("parse the certificate of the cluster's authority: %w", err)
	}
	if !cert.IsCA || !cert.BasicConstraintsValid || cert.KeyUsage&x509.KeyUsageCertSign == 0 {
		return nil, errors.New("the certificate is not an authority: it may not sign other certificates")
	}
	if err := cert.CheckSignatureFrom(cert); err != nil {
		return nil, fmt.Errorf("the authority's certificate is not signed by itself: %w", err)
	}
	if len(cert.URIs) != 1 {
		return nil, fmt.Errorf("the authority's certificate has %d URI names, want one, %s://<cluster id>", len(cert.URIs), scheme)
	}
	cluster := ClusterOf(cert)
	if ValidID(cluster) != nil || cert.URIs[0].String() != scheme+"://"+cluster {
		return nil, fmt.Errorf("the authority's certificate does not name a cluster, want %s://<cluster id>", scheme)
	}
	return cert, nil
}

// ClusterOf returns the cluster ID in a certificate that ParseAuthority accepted.
func ClusterOf(authority *x509.Certificate) string { return authority.URIs[0].Host }

// ClusterID returns the ID of the CA's cluster.
func (a *Authority) ClusterID() string { return a.cluster }

// CertDER returns a copy of the CA certificate.
func (a *Authority) CertDER() []byte { return bytes.Clone(a.cert.Raw) }

// KeyDER returns a copy of the CA's plain PKCS #8 private key. Encrypt it before storing or sending it.
func (a *Authority) KeyDER() []byte { return bytes.Clone(a.keyDER) }

// Fingerprint returns the SHA-256 hash of the CA certificate. Join tokens pin this value.
func (a *Authority) Fingerprint() [32]byte { return sha256.Sum256(a.cert.Raw) }

// IssueCertificate signs a node certificate with a random serial number. It is valid for NodeLifetime, or
// until the CA expires. csrDER is a PKCS #10 request. Its signature is verified, and only its public key is
// used.
//
// The caller must check that the node may join and that its ID is free.
func (a *Authority) IssueCertificate(csrDER []byte, id Identity, now time.Time) (certDER []byte, err error) {
	if err := id.validate(); err != nil {
		return nil, err
	}
	if id.ClusterID != a.cluster {
		return nil, fmt.Errorf("this authority signs for cluster %q, not for %q", a.cluster, id.ClusterID)
	}
	if now.Before(a.cert.NotBefore) || !now.Before(a.cert.NotAfter) {
		return nil, fmt.Errorf("the cluster's authority is valid from %s to %s; check the clock or rotate the authority",
			a.cert.NotBefore.Format(time.RFC3339), a.cert.NotAfter.Format(time.RFC3339))
	}

	public, err := requestKey(csrDER)
	if err != nil {
		return nil, err
	}
	if public.Equal(a.cert.PublicKey) {
		return nil, errors.New("the request uses the key of the authority itself; generate a key for the node")
	}

	serial, err := newSerial()
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber:          serial,
		Subject:               pkix.Name{CommonName: id.NodeID},
		NotBefore:             maxTime(now.Add(-Backdate), a.cert.NotBefore),
		NotAfter:              minTime(now.Add(NodeLifetime), a.cert.NotAfter),
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		BasicConstraintsValid: true, // and IsCA false
		URIs:                  []*url.URL{id.toURI()},
		DNSNames:              []string{DNSName(id.NodeID)},
	}

	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, public, a.key)
	if err != nil {
		return nil, fmt.Errorf("sign the certificate of node %q: %w", id.NodeID, err)
	}
	return der, nil
}

// NodeCertificate builds a TLS certificate from a node's certificate, its PKCS #8 key and the CA certificate.
// The chain includes the CA, because a joining node knows only the CA's fingerprint.
func NodeCertificate(certDER, keyDER, authorityDER []byte) (*tls.Certificate, error) {
	leaf, err := x509.ParseCertificate(certDER)
	if err != nil {
		return nil, fmt.Errorf("parse the node's certificate: %w", err)
	}
	authority, err := ParseAuthority(authorityDER)
	if err != nil {
		return nil, err
	}
	if err := leaf.CheckSignatureFrom(authority); err != nil {
		return nil, fmt.Errorf("the node's certificate was not issued by this cluster's authority; join again: %w", err)
	}
	parsed, err := x509.ParsePKCS8PrivateKey(keyDER)
	if err != nil {
		return nil, errors.New("the node's key is not PKCS #8; remove the node and join again")
	}
	key, ok := parsed.(*ecdsa.PrivateKey)
	if !ok || !key.PublicKey.Equal(leaf.PublicKey) {
		return nil, errors.New("the node's key does not belong to its certificate; remove the node and join again")
	}
	return &tls.Certificate{
		Certificate: [][]byte{leaf.Raw, authority.Raw},
		PrivateKey:  key,
		Leaf:        leaf,
	}, nil
}

// NewPool returns a pool with the given CA certificates, for verifying peers.
func NewPool(authoritiesDER ...[]byte) (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	for _, der := range authoritiesDER {
		cert, err := ParseAuthority(der)
		if err != nil {
			return nil, err
		}
		pool.AddCert(cert)
	}
	return pool, nil
}

// String identifies the CA by its cluster ID. It never includes the private key.
func (a *Authority) String() string { return "authority of cluster " + a.cluster + " (key hidden)" }

// Format prints the CA for package fmt without revealing its private key.
func (a *Authority) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(a.String())) }

// LogValue describes the CA in structured logs without revealing its private key.
func (a *Authority) LogValue() slog.Value { return slog.StringValue(a.String()) }

// MarshalJSON keeps the CA's private key out of JSON output.
func (a *Authority) MarshalJSON() ([]byte, error) { return []byte(`"[hidden]"`), nil }

// newSerial returns a random positive serial number below 2^128 (RFC 5280 §4.1.2.2).
func newSerial() (*big.Int, error) {
	limit := new(big.Int).Lsh(big.NewInt(1), 128)
	n, err := rand.Int(rand.Reader, limit.Sub(limit, big.NewInt(1)))
	if err != nil {
		return nil, fmt.Errorf("generate a certificate serial number: %w", err)
	}
	return n.Add(n, big.NewInt(1)), nil
}

func maxTime(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func minTime(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
