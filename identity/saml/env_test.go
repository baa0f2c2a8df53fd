package saml_test

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/test/testutil/testkey"
)

const (
	idp      = "https://idp.example"
	endpoint = "https://id.example/oauth2/token"
	now      = 1_800_000_000
)

// newSigner makes a key with its certificate.
func newSigner(t testing.TB) *saml.Signer {
	t.Helper()
	key, err := testkey.GenerateRSA(2048)
	require.NoError(t, err)
	c := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "idp"}, NotBefore: time.Unix(now-10, 0), NotAfter: time.Unix(now+1000, 0),
	}
	der, err := x509.CreateCertificate(rand.Reader, c, c, &key.PublicKey, key)
	require.NoError(t, err)
	return &saml.Signer{Key: key, Certificate: der}
}

// The tests share these keys, because they are slow to generate and never modified.
var (
	trustedSigner  = sync.OnceValue(func() *saml.Signer { return newSigner(&testing.B{}) })
	attackerSigner = sync.OnceValue(func() *saml.Signer { return newSigner(&testing.B{}) })
)

func testGrant(changes ...func(*saml.Grant)) *saml.Grant {
	g := &saml.Grant{
		Issuer: idp, Audience: "https://id.example", Recipient: endpoint,
		Subject: saml.Name{Value: "alice", Format: saml.NamePersistent}, Now: now, Life: 300,
		Login:      saml.Login{At: now - 5, Session: "s1", Class: "urn:oasis:names:tc:SAML:2.0:ac:classes:Password"},
		Attributes: []saml.Attribute{{Name: "role", Values: []string{"a", "b"}}},
	}
	for _, change := range changes {
		change(g)
	}
	return g
}

func expect() saml.Expect {
	return saml.Expect{
		Audience: []string{"https://id.example", endpoint}, Recipient: []string{endpoint}, Now: now + 10, Skew: 60, MaxLife: 3600,
	}
}

// verifyMessage parses, decrypts, verifies and validates a message from the trusted issuer.
func verifyMessage(data []byte, e saml.Expect) (*saml.Assertion, error) {
	m, err := saml.Read(data, &saml.Decrypter{Keys: []*rsa.PrivateKey{attackerSigner().Key, trustedSigner().Key}})
	if err != nil {
		return nil, err
	}
	o, err := m.Open([]crypto.PublicKey{trustedSigner().Key.Public()})
	if err != nil {
		return nil, err
	}
	_, err = o.Assertion.Check(e)
	return o.Assertion, err
}

func must[T any](value T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		require.NoError(t, err)
		return value
	}
}
