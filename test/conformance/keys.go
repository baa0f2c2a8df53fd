package main

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"maps"
	"math/big"
	"net"
	"time"
)

// credential is an RSA key with its certificate.
type credential struct {
	key  *rsa.PrivateKey
	cert *x509.Certificate
}

// newCredential creates a certificate for TLS clients and for TLS servers on loopback. If ca is nil, it
// creates a CA instead. The key is RSA, because one of the suite's checks offers only RSA cipher suites.
func newCredential(name string, ca *credential) (*credential, error) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		KeyUsage: x509.KeyUsageDigitalSignature, BasicConstraintsValid: true,
	}
	if ca == nil {
		template.IsCA = true
		template.KeyUsage = x509.KeyUsageCertSign
		ca = &credential{key, template}
	} else {
		template.DNSNames = []string{"localhost"}
		template.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)}
		template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.cert, &key.PublicKey, ca.key)
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	return &credential{key, cert}, err
}

func (c *credential) certPEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.cert.Raw})
}

func (c *credential) keyPEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(c.key)})
}

// keySets returns the key as a public and a private JWK set for PS256 (RFC 7518 §6.3).
func (c *credential) keySets() (public, private object) {
	encode := func(n *big.Int) string { return base64.RawURLEncoding.EncodeToString(n.Bytes()) }
	k := c.key
	jwk := object{
		"kty": "RSA", "alg": "PS256", "use": "sig", "kid": c.cert.Subject.CommonName, "n": encode(k.N), "e": encode(big.NewInt(int64(k.E))),
	}
	secret := object{
		"d": encode(k.D), "p": encode(k.Primes[0]), "q": encode(k.Primes[1]),
		"dp": encode(k.Precomputed.Dp), "dq": encode(k.Precomputed.Dq), "qi": encode(k.Precomputed.Qinv),
	}
	maps.Copy(secret, jwk)
	return object{"keys": []object{jwk}}, object{"keys": []object{secret}}
}
