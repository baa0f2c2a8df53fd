package clients_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/base64"
	"encoding/json"
	"math/big"
	"net"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/internal/oauth"
)

// testCA issues certificates.
type testCA struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

func newTestCA(t testing.TB, now time.Time, constraints ...string) *testCA {
	t.Helper()
	key := newKey(t)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "authority"}, NotBefore: now.Add(-time.Hour), NotAfter: now.AddDate(1, 0, 0),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign, PermittedDNSDomains: constraints,
	}
	a := &testCA{template, key}
	a.cert = a.issue(t, template, key)
	return a
}

func newKey(t testing.TB) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	return key
}

func (a *testCA) issue(t testing.TB, template *x509.Certificate, key *ecdsa.PrivateKey) *x509.Certificate {
	t.Helper()
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, &key.PublicKey, a.key)
	require.NoError(t, err)
	cert, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	return cert
}

// issueClientCert issues a client certificate. change can modify the template.
func (a *testCA) issueClientCert(t testing.TB, now time.Time, change func(c *x509.Certificate)) *x509.Certificate {
	t.Helper()
	template := &x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "orders", Organization: []string{"Example"}},
		NotBefore: now.Add(-time.Hour), NotAfter: now.Add(time.Hour), ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if change != nil {
		change(template)
	}
	return a.issue(t, template, newKey(t))
}

func TestTLSClientAuth(t *testing.T) {
	k := newRegistryEnv(t)
	now := k.now()
	ca, other := newTestCA(t, now), newTestCA(t, now)
	roots := x509.NewCertPool()
	roots.AddCert(ca.cert)
	k.cas.Store(roots)

	uri := &url.URL{Scheme: "spiffe", Host: "example", Path: "/orders"}
	all := func(c *x509.Certificate) {
		c.DNSNames = []string{"orders.example"}
		c.EmailAddresses = []string{"orders@example.org"}
		c.URIs = []*url.URL{uri}
		c.IPAddresses = []net.IP{net.ParseIP("192.0.2.7")}
	}
	for name, r := range map[string]clients.Registration{
		"dn":    {TLSSubjectDN: "CN=orders,O=Example"},
		"dns":   {TLSSanDNS: "Orders.example"},
		"uri":   {TLSSanURI: "spiffe://example/orders"},
		"ip":    {TLSSanIP: "192.0.2.7"},
		"email": {TLSSanEmail: "orders@Example.org"},
		"cn":    {TLSSanDNS: "orders"}, // which is in no SAN
	} {
		r.ClientID = name
		r.AuthMethod = "tls_client_auth"
		k.create(t, r)
		err := k.authenticate(clients.Request{ID: name, Certificate: ca.issueClientCert(t, now, all)})
		assert.Equal(t, name != "cn", err == nil, "%s: %v", name, err)
	}

	good := ca.issueClientCert(t, now, nil)
	for name, cert := range map[string]*x509.Certificate{
		"another authority, the same name": other.issueClientCert(t, now, nil),
		"another name":                     ca.issueClientCert(t, now, func(c *x509.Certificate) { c.Subject.CommonName = "Orders" }),
		"one part more": ca.issueClientCert(t, now,
			func(c *x509.Certificate) { c.Subject.OrganizationalUnit = []string{"x"} }),
		"the parts in another order": ca.issueClientCert(t, now, func(c *x509.Certificate) {
			c.RawSubject = rawDN(t, pkix.RDNSequence{
				{{Type: asn1.ObjectIdentifier{2, 5, 4, 3}, Value: "orders"}}, {{Type: asn1.ObjectIdentifier{2, 5, 4, 10}, Value: "Example"}},
			})
		}),
		"expired":       ca.issueClientCert(t, now, func(c *x509.Certificate) { c.NotAfter = now.Add(-time.Minute) }),
		"not yet valid": ca.issueClientCert(t, now, func(c *x509.Certificate) { c.NotBefore = now.Add(time.Minute) }),
		"for servers": ca.issueClientCert(t, now, func(c *x509.Certificate) {
			c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
		}),
		"no certificate": nil,
		"a critical part": ca.issueClientCert(t, now, func(c *x509.Certificate) {
			c.ExtraExtensions = []pkix.Extension{{Id: asn1.ObjectIdentifier{1, 2, 3}, Critical: true}}
		}),
	} {
		assert.ErrorIs(t, k.authenticate(clients.Request{ID: "dn", Certificate: cert}), oauth.InvalidClient, name)
	}

	wildcard := ca.issueClientCert(t, now, func(c *x509.Certificate) { c.DNSNames = []string{"*.example"} })
	err := k.authenticate(clients.Request{ID: "dns", Certificate: wildcard})
	assert.ErrorIs(t, err, oauth.InvalidClient, "a wildcard")

	utf8 := ca.issueClientCert(t, now, func(c *x509.Certificate) {
		c.RawSubject = rawDN(t, pkix.RDNSequence{{{Type: asn1.ObjectIdentifier{2, 5, 4, 10}, Value: "Example"}},
			{{Type: asn1.ObjectIdentifier{2, 5, 4, 3}, Value: asn1.RawValue{Tag: asn1.TagUTF8String, Bytes: []byte("orders")}}}})
	})
	assert.NoError(t, k.authenticate(clients.Request{ID: "dn", Certificate: utf8}), "the same name as UTF8String")

	require.NoError(t, k.authenticate(clients.Request{ID: "dn", Certificate: good}))
	k.cas.Store(x509.NewCertPool()) // remove the CA without a new handshake
	assert.ErrorIs(t, k.authenticate(clients.Request{ID: "dn", Certificate: good}), oauth.InvalidClient)
}

func rawDN(t testing.TB, seq pkix.RDNSequence) []byte {
	t.Helper()
	raw, err := asn1.Marshal(seq)
	require.NoError(t, err)
	return raw
}

// TestNameConstraintsHold checks that an intermediate CA is trusted only within its name constraints.
func TestNameConstraintsHold(t *testing.T) {
	k := newRegistryEnv(t)
	now := k.now()
	ca := newTestCA(t, now, "inside.example")
	roots := x509.NewCertPool()
	roots.AddCert(ca.cert)
	k.cas.Store(roots)
	for name, good := range map[string]bool{"a.inside.example": true, "a.outside.example": false} {
		k.create(t, clients.Registration{ClientID: name, AuthMethod: "tls_client_auth", TLSSanDNS: name})
		cert := ca.issueClientCert(t, now, func(c *x509.Certificate) { c.DNSNames = []string{name} })
		err := k.authenticate(clients.Request{ID: name, Certificate: cert})
		assert.Equal(t, good, err == nil, "%s: %v", name, err)
	}
}

func TestSelfSignedTLSClientAuth(t *testing.T) {
	k := newRegistryEnv(t)
	now := k.now()
	self := newTestCA(t, now) // self-signed
	set := func(cert *x509.Certificate, x5c bool) json.RawMessage {
		point, err := self.key.PublicKey.Bytes()
		require.NoError(t, err)
		key := map[string]any{"kty": "EC", "crv": "P-256", "kid": "k1",
			"x": base64.RawURLEncoding.EncodeToString(point[1:33]), "y": base64.RawURLEncoding.EncodeToString(point[33:])}
		if x5c {
			key["x5c"] = []string{base64.StdEncoding.EncodeToString(cert.Raw)}
		}
		out, err := json.Marshal(map[string]any{"keys": []any{key}})
		require.NoError(t, err)
		return out
	}

	k.create(t, clients.Registration{ClientID: "self", AuthMethod: "self_signed_tls_client_auth", JWKS: set(self.cert, true)})
	assert.NoError(t, k.authenticate(clients.Request{ID: "self", Certificate: self.cert}))

	template := *self.cert
	template.SerialNumber = big.NewInt(3)
	again := self.issue(t, &template, self.key)
	for name, cert := range map[string]*x509.Certificate{
		"another certificate": newTestCA(t, now).cert, "the key in a new certificate": again, "none": nil,
	} {
		assert.ErrorIs(t, k.authenticate(clients.Request{ID: "self", Certificate: cert}), oauth.InvalidClient, name)
	}

	_, err := k.registry.Create(t.Context(), k.view(), "default",
		&clients.Registration{ClientID: "x", AuthMethod: "self_signed_tls_client_auth", JWKS: set(self.cert, false)})
	assert.Error(t, err, "keys without x5c are taken")

	const at = "https://self.example/jwks"
	k.create(t, clients.Registration{ClientID: "fetched", AuthMethod: "self_signed_tls_client_auth", JWKSURI: at})
	asks := func(cert *x509.Certificate) error {
		return k.authenticate(clients.Request{ID: "fetched", Certificate: cert})
	}

	for _, step := range []struct {
		name      string
		published []byte // nil: nobody answers
		ahead     time.Duration
		cert      *x509.Certificate
		good      bool
	}{
		{"nobody answers", nil, 0, self.cert, false},
		{"within the cool-down", set(self.cert, true), time.Second, self.cert, false},
		{"what is published", set(self.cert, true), time.Minute, self.cert, true},
		{"another", set(self.cert, true), time.Minute, again, false},
		{"a new one that is published", set(again, true), time.Minute, again, true},
		{"the one before", set(again, true), time.Minute, self.cert, false},
		{"the key alone", set(again, false), time.Hour, again, false},
		{"no JSON", []byte("<html>"), time.Hour, again, false},
		{"a secret is published", []byte(`{"keys":[{"kty":"oct","k":"AA"}]}`), time.Hour, again, false},
	} {
		if k.jwksByURL.Store(at, step.published); step.published == nil {
			k.jwksByURL.Delete(at)
		}
		k.advanceClock(step.ahead)
		if err := asks(step.cert); step.good {
			assert.NoError(t, err, step.name)
		} else {
			assert.ErrorIs(t, err, oauth.InvalidClient, step.name)
		}
	}

	k.advanceClock(366 * 24 * time.Hour)
	err = k.authenticate(clients.Request{ID: "self", Certificate: self.cert})
	assert.ErrorIs(t, err, oauth.InvalidClient, "after its end")
}

// TestCertificateDoesNotReplaceOtherMethods checks that a certificate neither replaces a client's secret nor
// makes a public client confidential.
func TestCertificateDoesNotReplaceOtherMethods(t *testing.T) {
	k := newRegistryEnv(t)
	cert := newTestCA(t, k.now()).cert
	made := k.create(t, clients.Registration{ClientID: "secret"})
	k.create(t, clients.Registration{ClientID: "public", AuthMethod: "none", GrantTypes: []string{}})
	assert.ErrorIs(t, k.authenticate(clients.Request{ID: "secret", Certificate: cert}), oauth.InvalidClient)
	assert.NoError(t, k.authenticate(clients.Request{ID: "public", Certificate: cert}))
	k.create(t, clients.Registration{ClientID: "post", AuthMethod: "client_secret_post"})
	err := k.authenticate(clients.Request{ID: "post", Secret: made.Secret(), Certificate: cert})
	assert.ErrorIs(t, err, oauth.InvalidClient)
	got := clients.CertThumbprint(cert)
	require.Len(t, got, 43)
	assert.Empty(t, clients.CertThumbprint(nil))
}
