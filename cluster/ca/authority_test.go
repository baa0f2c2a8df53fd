package ca_test

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/big"
	"net"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster/ca"
)

func now() time.Time { return time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC) }

func mustCreateCA(t testing.TB, cluster string) *ca.Authority {
	t.Helper()
	a, err := ca.Create(cluster, now())
	require.NoError(t, err)
	return a
}

func mustIssue(t testing.TB, a *ca.Authority, id ca.Identity) (*x509.Certificate, []byte) {
	t.Helper()
	key, csr, err := ca.NewRequest(id.NodeID)
	require.NoError(t, err)
	der, err := a.IssueCertificate(csr, id, now())
	require.NoError(t, err)
	cert, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	return cert, key
}

func TestIssueMakesACertificateThatVerifiesBothWays(t *testing.T) {
	t.Parallel()
	for _, node := range []string{"n1", strings.Repeat("a", 64), "-", "-a", "0"} {
		a := mustCreateCA(t, "c1")
		cert, _ := mustIssue(t, a, ca.Identity{ClusterID: "c1", NodeID: node, Generation: 7})
		pool, err := ca.NewPool(a.CertDER())
		require.NoError(t, err)
		for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
			_, err := cert.Verify(x509.VerifyOptions{Roots: pool, CurrentTime: now(), KeyUsages: []x509.ExtKeyUsage{usage}})
			assert.NoError(t, err, "node %q, usage %v", node, usage)
		}
		id, err := ca.IdentityOf(cert)
		require.NoError(t, err)
		want := ca.Identity{ClusterID: "c1", NodeID: node, Generation: 7, Serial: cert.SerialNumber.Text(16)}
		want.KeyHash = sha256.Sum256(cert.RawSubjectPublicKeyInfo)
		assert.Equal(t, want, id)
		require.Len(t, cert.DNSNames, 1)
		assert.Equal(t, ca.DNSName(node), cert.DNSNames[0])
		assert.True(t, cert.NotAfter.Equal(now().Add(ca.NodeLifetime)), "%s", cert.NotAfter)
		assert.True(t, cert.NotBefore.Equal(now().Add(-ca.Backdate)), "%s", cert.NotBefore)
	}
}

// TestIssueTakesNothingButTheKey checks that only the public key is copied from a certificate request. All
// other fields come from the template.
func TestIssueTakesNothingButTheKey(t *testing.T) {
	t.Parallel()
	a := mustCreateCA(t, "c1")
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{
		Subject:     pkix.Name{CommonName: "n2", Organization: []string{"admins"}},
		DNSNames:    []string{ca.DNSName("n2"), "example.com"},
		IPAddresses: []net.IP{net.IPv4(10, 0, 0, 1)},
		URIs:        []*url.URL{{Scheme: "keyraft", Host: "c1", Path: "/0/n2"}},
		ExtraExtensions: []pkix.Extension{
			{Id: []int{2, 5, 29, 19}, Critical: true, Value: []byte{0x30, 0x03, 0x01, 0x01, 0xff}}, // CA:TRUE
		},
	}, key)
	require.NoError(t, err)

	der, err := a.IssueCertificate(csr, ca.Identity{ClusterID: "c1", NodeID: "n9"}, now())
	require.NoError(t, err)
	cert, err := x509.ParseCertificate(der)
	require.NoError(t, err)

	id, err := ca.IdentityOf(cert)
	require.NoError(t, err)
	assert.Equal(t, "n9", id.NodeID)
	assert.False(t, cert.IsCA, "the request reached the certificate")
	assert.Equal(t, "n9", cert.Subject.CommonName, "the request reached the certificate")
	assert.Empty(t, cert.Subject.Organization, "the request reached the certificate")
	require.Len(t, cert.DNSNames, 1, "the request reached the certificate")
	assert.Empty(t, cert.IPAddresses, "the request reached the certificate")
	assert.Len(t, cert.URIs, 1, "the request reached the certificate")
}

func TestIssueRefusesBadRequests(t *testing.T) {
	t.Parallel()
	a := mustCreateCA(t, "c1")
	_, good, err := ca.NewRequest("n1")
	require.NoError(t, err)

	request := func(key any) []byte {
		der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
		require.NoError(t, err)
		return der
	}

	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	_, edKey, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	p384, err := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	require.NoError(t, err)
	authorityKey, err := x509.ParsePKCS8PrivateKey(a.KeyDER())
	require.NoError(t, err)

	forged := append([]byte(nil), good...)
	forged[len(forged)-1] ^= 1
	id := ca.Identity{ClusterID: "c1", NodeID: "n1"}

	tests := []struct {
		name string
		csr  []byte
		id   ca.Identity
		at   time.Time
		want string
	}{
		{"a huge request", make([]byte, 5000), id, now(), "at most"},
		{"bytes that are no request", []byte("hello"), id, now(), "parse"},
		{"bytes after the request", append(append([]byte(nil), good...), 0), id, now(), "parse"},
		{"a request signed by another key", forged, id, now(), "not signed"},
		{"an RSA key", request(rsaKey), id, now(), "P-256"},
		{"an Ed25519 key", request(edKey), id, now(), "P-256"},
		{"a P-384 key", request(p384), id, now(), "P-256"},
		{"the authority's own key", request(authorityKey), id, now(), "authority itself"},
		{"another cluster", good, ca.Identity{ClusterID: "c2", NodeID: "n1"}, now(), "not for"},
		{"no node id", good, ca.Identity{ClusterID: "c1"}, now(), "node id"},
		{"a node id with a slash", good, ca.Identity{ClusterID: "c1", NodeID: "a/b"}, now(), "node id"},
		{"a node id in capitals", good, ca.Identity{ClusterID: "c1", NodeID: "N1"}, now(), "node id"},
		{"a node id of 65 characters", good, ca.Identity{ClusterID: "c1", NodeID: strings.Repeat("a", 65)}, now(), "node id"},
		{"a time after the authority's end", good, id, now().Add(ca.AuthorityLifetime), "valid from"},
		{"a time before the authority's beginning", good, id, now().Add(-2 * ca.Backdate), "valid from"},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			_, err := a.IssueCertificate(tt.csr, tt.id, tt.at)
			assert.ErrorContains(t, err, tt.want)
		})
	}

	_, err = a.IssueCertificate(good, id, now())
	assert.NoError(t, err, "the good request")
}

func TestNodeNeverOutlivesTheAuthority(t *testing.T) {
	t.Parallel()
	a := mustCreateCA(t, "c1")
	_, csr, err := ca.NewRequest("n1")
	require.NoError(t, err)
	der, err := a.IssueCertificate(csr, ca.Identity{ClusterID: "c1", NodeID: "n1"}, now().Add(ca.AuthorityLifetime-time.Hour))
	require.NoError(t, err)
	cert, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	end := now().Add(ca.AuthorityLifetime)
	assert.True(t, cert.NotAfter.Equal(end), "the node's certificate ends %s, the authority's %s", cert.NotAfter, end)
}

func TestLoadRefusesAWrongKeyOrCertificate(t *testing.T) {
	t.Parallel()
	a, other := mustCreateCA(t, "c1"), mustCreateCA(t, "c1")
	decoded, err := ca.Load(a.CertDER(), a.KeyDER())
	require.NoError(t, err)
	assert.Equal(t, "c1", decoded.ClusterID())
	assert.Equal(t, a.Fingerprint(), decoded.Fingerprint())
	leaf, leafKey := mustIssue(t, a, ca.Identity{ClusterID: "c1", NodeID: "n1"})
	for name, der := range map[string][2][]byte{
		"the key of another authority":      {a.CertDER(), other.KeyDER()},
		"a node's certificate":              {leaf.Raw, leafKey},
		"a key that is no key":              {a.CertDER(), []byte("x")},
		"a certificate that is none":        {[]byte("x"), a.KeyDER()},
		"an authority that is no cluster's": {foreignAuthority(t), a.KeyDER()},
	} {
		_, err := ca.Load(der[0], der[1])
		assert.Error(t, err, "%s is accepted", name)
	}
}

// foreignAuthority returns a valid CA certificate that belongs to no cluster.
func foreignAuthority(t testing.TB) []byte {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "public CA"},
		NotBefore: now(), NotAfter: now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	require.NoError(t, err)
	return der
}

func TestNodeCertificateRefusesAnotherKeyOrAuthority(t *testing.T) {
	t.Parallel()
	a, other := mustCreateCA(t, "c1"), mustCreateCA(t, "c1")
	leaf, key := mustIssue(t, a, ca.Identity{ClusterID: "c1", NodeID: "n1"})
	_, otherKey := mustIssue(t, a, ca.Identity{ClusterID: "c1", NodeID: "n2"})
	cert, err := ca.NodeCertificate(leaf.Raw, key, a.CertDER())
	require.NoError(t, err)
	assert.Len(t, cert.Certificate, 2)
	_, err = ca.NodeCertificate(leaf.Raw, otherKey, a.CertDER())
	assert.Error(t, err, "another node's key is accepted")
	_, err = ca.NodeCertificate(leaf.Raw, key, other.CertDER())
	assert.Error(t, err, "another authority is accepted")
}

func TestSecretsAreNeverPrinted(t *testing.T) {
	t.Parallel()
	a := mustCreateCA(t, "c1")
	token, err := ca.NewJoinToken(a.Fingerprint(), "10.0.0.1:8444")
	require.NoError(t, err)
	secrets := []string{
		fmt.Sprintf("%x", a.KeyDER()[40:60]), fmt.Sprint(a.KeyDER()[40:60]),
		fmt.Sprintf("%x", [32]byte(token.Secret)), strings.Trim(fmt.Sprint([32]byte(token.Secret)), "[]"), token.Encode(),
	}
	for _, v := range []any{a, token, &token, token.Secret, struct{ T ca.JoinToken }{token}, struct{ A *ca.Authority }{a}} {
		var shown strings.Builder
		for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%d"} {
			fmt.Fprintf(&shown, verb, v)
		}
		encoded, err := json.Marshal(v)
		require.NoError(t, err)
		shown.Write(encoded)
		slog.New(slog.NewJSONHandler(&shown, nil)).Info("shown", "v", v)
		slog.New(slog.NewTextHandler(&shown, nil)).Info("shown", "v", v)
		for _, s := range secrets {
			assert.NotContains(t, shown.String(), s, "%T shows its secret", v)
		}
	}
}
