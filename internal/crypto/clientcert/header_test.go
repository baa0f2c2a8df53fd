package clientcert

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"math/big"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

type testCert struct {
	*x509.Certificate
	key ed25519.PrivateKey
}

// newCert creates a certificate whose base64 contains "+" and "/". A nil parent makes it self-signed.
func newCert(t testing.TB, name string, parent *testCert) *testCert {
	t.Helper()
	for {
		public, key, err := ed25519.GenerateKey(rand.Reader)
		require.NoError(t, err)
		template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}}
		signer := &testCert{template, key}
		if parent != nil {
			signer = parent
		}
		der, err := x509.CreateCertificate(rand.Reader, template, signer.Certificate, public, signer.key)
		require.NoError(t, err)
		cert, err := x509.ParseCertificate(der)
		require.NoError(t, err)
		if c := (&testCert{cert, key}); strings.Contains(c.base64(), "+") && strings.Contains(c.base64(), "/") {
			return c
		}
	}
}

func (c *testCert) base64() string { return base64.StdEncoding.EncodeToString(c.Raw) }

func (c *testCert) pem() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw}))
}

func (c *testCert) hash() string { return fmt.Sprintf("Hash=%x", sha256.Sum256(c.Raw)) }

func escapeAll(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }

// escapeLikeAWS leaves "+", "=" and "/" as they are.
func escapeLikeAWS(text string) string {
	return strings.NewReplacer(" ", "%20", "\n", "%0A").Replace(text)
}

// TestParseHeaderReadsEachProxysFormat checks the format of each proxy.
func TestParseHeaderReadsEachProxysFormat(t *testing.T) {
	ca := newCert(t, "ca", nil)
	leaf := newCert(t, "client", ca)
	cert := `Cert="` + escapeAll(leaf.pem()) + `"`
	chain := `Chain="` + escapeAll(leaf.pem()+ca.pem()) + `"`

	for name, tt := range map[string]struct {
		value string
		count int
	}{
		"RFC 9440":                 {":" + leaf.base64() + ":", 1},
		"nginx":                    {escapeAll(leaf.pem()), 1},
		"PEM as a form value":      {url.QueryEscape(leaf.pem()), 1},
		"Apache":                   {strings.ReplaceAll(leaf.pem(), "\n", " "), 1},
		"HAProxy, Caddy, Traefik":  {leaf.base64(), 1},
		"Traefik 3 with a chain":   {leaf.base64() + "," + ca.base64(), 2},
		"Traefik 2 with a chain":   {url.QueryEscape(leaf.base64() + "," + ca.base64()), 2},
		"AWS, verify mode":         {escapeLikeAWS(leaf.pem()), 1},
		"AWS, passthrough mode":    {escapeLikeAWS(leaf.pem() + ca.pem()), 2},
		"Envoy":                    {leaf.hash() + ";" + cert, 1},
		"Envoy with a chain":       {leaf.hash() + ";" + chain, 2},
		"Envoy with every field":   {"By=spiffe://a/b;" + leaf.hash() + ";" + cert + ";" + chain + `;Subject="CN=a\";Cert=x,O=b";URI=;DNS=a;DNS=b`, 2},
		"nginx without a client's": {"", 0},
		"Apache without":           {"(null)", 0},
		"HAProxy without":          {"::", 0},
	} {
		got, err := ParseHeader(tt.value)
		want := []*x509.Certificate{leaf.Certificate, ca.Certificate}[:tt.count]
		assert.NoError(t, err, name)
		assert.True(t, slices.EqualFunc(got, want, (*x509.Certificate).Equal), "%s: got %d certificates, want %d", name, len(got), tt.count)
	}
}

// TestParseHeaderRefusesForgeries checks that a client cannot add somebody else's certificate to the proxy's value.
func TestParseHeaderRefusesForgeries(t *testing.T) {
	ca := newCert(t, "ca", nil)
	victim := newCert(t, "victim", ca)
	attacker := newCert(t, "ca", nil) // has the name of the victim's issuer
	forged := `Cert="` + escapeAll(victim.pem()) + `"`
	own := attacker.hash() + `;Cert="` + escapeAll(attacker.pem()) + `"`

	for name, tt := range map[string]struct {
		value string
		want  error
	}{
		"Envoy appends":             {forged + "," + own, errEnvoyList},
		"a URI imitates Cert":       {attacker.hash() + ";URI=a:b;" + forged, errEnvoyHash},
		"a URI imitates Chain":      {own + `;URI=a:b;Chain="x"`, errFormat},
		"a URI imitates Hash":       {attacker.hash() + ";URI=a:b;" + victim.hash() + ";" + forged, errEnvoyList},
		"an open quote":             {forged + `;Subject="`, errFormat},
		"Envoy sends only the hash": {victim.hash(), errEnvoyNoCert},
		"joined base64 headers":     {victim.base64() + "," + attacker.base64(), errNotChain},
		"joined after a real chain": {victim.base64() + "," + ca.base64() + "," + attacker.base64(), errNotChain},
		"joined PEM headers":        {escapeAll(victim.pem()) + "," + escapeAll(attacker.pem()), errFormat},
		"joined RFC 9440 headers":   {":" + victim.base64() + ":, :" + attacker.base64() + ":", errFormat},
		"no certificate":            {":AAAA:", errCertificate},
		"too many":                  {escapeAll(strings.Repeat(ca.pem(), 11)), errTooLong},
	} {
		got, err := ParseHeader(tt.value)
		assert.Empty(t, got, name)
		assert.ErrorIs(t, err, tt.want, name)
	}
}

// FuzzParseHeader checks that the parser never panics, and never returns certificates together with an error.
func FuzzParseHeader(f *testing.F) {
	c := newCert(f, "client", nil)
	for _, seed := range []string{
		":", ":" + c.base64() + ":", escapeAll(c.pem()), c.base64() + "," + c.base64(),
		c.hash() + `;Cert="` + escapeAll(c.pem()) + `"`, `Cert="%20"`, `By="\`,
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, value string) {
		certs, err := ParseHeader(value)
		assert.LessOrEqual(t, len(certs), maxCertificates)
		if err != nil {
			assert.Empty(t, certs)
		}
	})
}
