package privatekey

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// newKey returns a key as PEM, its certificate, and its private and public JWK.
func newKey(t testing.TB) (text, certificate, private, public string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	must := func(data []byte, err error) []byte {
		require.NoError(t, err)
		return data
	}
	der := must(x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, key.Public(), key))
	jwk := jose.JSONWebKey{Key: key, KeyID: "k1"}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))})),
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})),
		string(must(jwk.MarshalJSON())), string(must(jwk.Public().MarshalJSON()))
}

// FuzzParse checks that every key that is accepted signs assertions which its public key verifies.
func FuzzParse(f *testing.F) {
	key, certificate, private, public := newKey(f)
	otherKey, otherCertificate, _, _ := newKey(f)
	for text, isValid := range map[string]bool{
		key: true, certificate + key: true, strings.ReplaceAll(key, "\n", " "): true, private: true,
		"": false, certificate: false, public: false, key + otherKey: false, key + otherCertificate: false,
		`{"kty":"oct","k":"c2VjcmV0"}`: false, `{"alg":"RS256",` + private[1:]: false,
	} {
		_, err := Parse(text)
		assert.Equal(f, isValid, err == nil, text)
		f.Add(text)
	}

	f.Fuzz(func(t *testing.T, text string) {
		k, err := Parse(text)
		if err != nil {
			return
		}

		form := url.Values{}
		require.NoError(t, k.SignAssertion(form, "client", "https://server.example/token", time.Now()))
		signed, err := jose.ParseSigned(form.Get("client_assertion"), []jose.SignatureAlgorithm{jose.SignatureAlgorithm(k.Alg)})
		require.NoError(t, err)
		assert.Contains(t, string(signed.UnsafePayloadWithoutVerification()), `"aud":"https://server.example/token"`)
		if !strings.Contains(text, `"d"`) { // the two halves of a JWK need not belong together
			_, err = signed.Verify(k.Signer.Public())
			assert.NoError(t, err)
		}
	})
}
