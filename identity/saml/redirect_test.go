package saml_test

import (
	"bytes"
	"compress/flate"
	"crypto"
	"encoding/base64"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/saml"
)

func testAuthnRequest() *saml.AuthnRequest {
	return &saml.AuthnRequest{ID: "_1", Issuer: "https://app.example", Destination: endpoint, Consumer: "https://app.example/acs", Now: now}
}

// TestRedirectSignatureCoversReceivedBytes checks that the redirect signature covers all the bytes exactly as received.
func TestRedirectSignatureCoversReceivedBytes(t *testing.T) {
	t.Parallel()
	to := must(trustedSigner().RedirectURL(endpoint, "SAMLRequest", testAuthnRequest(), "a b"))(t)
	_, raw, _ := strings.Cut(to, "?")
	part := map[string]string{}
	for _, one := range strings.Split(raw, "&") {
		name, _, _ := strings.Cut(one, "=")
		part[name] = one
	}
	_, other, _ := strings.Cut(must(trustedSigner().RedirectURL(endpoint, "SAMLRequest",
		&saml.AuthnRequest{ID: "_2", Issuer: "https://app.example", Now: now}, ""))(t), "?")
	without := func(name string) string { return strings.ReplaceAll("&"+raw, "&"+part[name], "")[1:] }

	for _, row := range []struct {
		name, raw string
		good      bool
	}{
		{"as it is", raw, true},
		{"in another order", strings.Join([]string{part["Signature"], part["SigAlg"], part["RelayState"], part["SAMLRequest"]}, "&"), true},
		{"with a parameter of the application's", raw + "&lang=de", true},
		{"encoded in another way", strings.Replace(raw, "a+b", "a%20b", 1), false},
		{"with lower-case escapes", strings.Replace(raw, "%3A", "%3a", 1), false},
		{"another RelayState", strings.Replace(raw, "a+b", "evil", 1), false},
		{"the RelayState taken away", without("RelayState"), false},
		{"the signature taken away", without("Signature"), false},
		{"the algorithm taken away", without("SigAlg"), false},
		{"a second message", raw + "&" + strings.Split(other, "&")[0], false},
		{"a second message before", strings.Split(other, "&")[0] + "&" + raw, false},
		{"another message", strings.Replace(raw, part["SAMLRequest"], strings.Split(other, "&")[0], 1), false},
		{"SHA-1", strings.Replace(raw, url.QueryEscape("http://www.w3.org/2001/04/xmldsig-more#rsa-sha256"),
			url.QueryEscape("http://www.w3.org/2000/09/xmldsig#rsa-sha1"), 1), false},
		{"a response too", raw + "&SAMLResponse=x", false},
		{"an escaped name", raw + "&%53igAlg=x", false},
		{"nothing", "", false},
	} {
		err := saml.VerifyQuery(row.raw, "SAMLRequest", []crypto.PublicKey{trustedSigner().Key.Public()})
		assert.Equal(t, row.good, err == nil, "%s: %v", row.name, err)
	}

	err := saml.VerifyQuery(raw, "SAMLRequest", []crypto.PublicKey{attackerSigner().Key.Public()})
	assert.Error(t, err, "it is good by another's key")

	var bomb bytes.Buffer
	w, err := flate.NewWriter(&bomb, flate.BestCompression)
	require.NoError(t, err)
	zeros := make([]byte, 1<<20)
	for range 64 {
		_, err := w.Write(zeros)
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())

	if _, err := saml.DecodeRedirect(base64.StdEncoding.EncodeToString(bomb.Bytes())); err == nil {
		t.Errorf("%d bytes become 64 MiB", bomb.Len())
	}
}

// FuzzRequest checks that login and logout requests cause no panic and are not trusted without a signature.
func FuzzRequest(f *testing.F) {
	for _, m := range []func() ([]byte, error){
		func() ([]byte, error) { return trustedSigner().Sign(testAuthnRequest()) },
		func() ([]byte, error) {
			return trustedSigner().Sign(&saml.LogoutRequest{
				ID: "_1", Issuer: idp, Destination: endpoint, Now: now, Subject: saml.Name{Value: "alice"}, Session: "s",
			})
		},
		func() ([]byte, error) {
			return trustedSigner().Sign(&saml.LogoutResponse{Issuer: idp, Destination: endpoint, InResponseTo: "_1", Now: now, Partial: true})
		},
	} {
		data, err := m()
		require.NoError(f, err)
		f.Add(data)
	}

	keys := []crypto.PublicKey{trustedSigner().Key.Public()}
	f.Fuzz(func(t *testing.T, data []byte) {
		if c, err := saml.ReadLogoutAnswer(data); err == nil {
			if signed, err := c.Open(keys); err == nil {
				assert.Equal(t, idp, signed.Issuer)
				assert.False(t, signed.Ended, "a forged status was believed")
			}
		}

		r, err := saml.ReadRequest(data)
		if err != nil {
			return
		}
		if signed, err := r.Open(keys); err == nil && signed.Issuer != idp && signed.Issuer != "https://app.example" {
			t.Errorf("believed of %q", signed.Issuer)
		}
	})
}
