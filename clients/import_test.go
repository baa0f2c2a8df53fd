package clients_test

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
)

// A secret in WSO2's format, and its SHA-256 digest computed with OpenSSL.
const (
	wso2Secret = "fVzhDaKzIFRm8g7c3u_2uTz3D7ga"
	wso2Digest = "afd69c851339d37155003a0f7453a13a7f9c01a91249ee36020ca3b4f1d2d27d"
)

// TestImportedClientKeepsItsSecret checks that an imported client keeps its secret, even if only the hash is known.
func TestImportedClientKeepsItsSecret(t *testing.T) {
	t.Parallel()
	k := newRegistryEnv(t)
	for id, has := range map[string]clients.Secret{
		"text": {Text: wso2Secret}, "digest": {SHA256: wso2Digest}, "capitals": {SHA256: strings.ToUpper(wso2Digest)},
	} {
		made, err := k.registry.ImportClient(t.Context(), k.view(), "default", &clients.Registration{ClientID: id}, has)
		require.NoError(t, err)
		assert.Equal(t, has.Text, made.Secret(), "%s: the answer holds another secret", id)

		for secret, want := range map[string]bool{wso2Secret: true, wso2Digest: false, wso2Secret + "x": false, "": false} {
			c := k.view().Client("default", id)
			ok, err := k.registry.VerifySecret(k.view(), c, secret)
			require.NoError(t, err, "%s takes %q", id, secret)
			assert.Equal(t, want, ok, "%s takes %q", id, secret)
		}
		assert.NotContains(t, has.String(), wso2Secret, "a secret prints itself")
	}

	for name, bad := range map[string]struct {
		reg   clients.Registration
		has   clients.Secret
		field string
	}{
		"short":     {has: clients.Secret{Text: "secret"}, field: "client_secret"},
		"both":      {has: clients.Secret{Text: wso2Secret, SHA256: wso2Digest}, field: "client_secret_sha256"},
		"no digest": {has: clients.Secret{SHA256: wso2Digest[1:]}, field: "client_secret_sha256"},
		"base64":    {has: clients.Secret{SHA256: "lhZ/pupNZrvEHtPGEBXpEhA3zyVGGJczqhQAnS9Lmpk="}, field: "client_secret_sha256"},
		"for assertions": {
			reg: clients.Registration{AuthMethod: "client_secret_jwt"}, has: clients.Secret{SHA256: wso2Digest}, field: "client_secret_sha256",
		},
		"a public client": {
			reg: clients.Registration{AuthMethod: "none"}, has: clients.Secret{SHA256: wso2Digest}, field: "client_secret_sha256",
		},
	} {
		_, err := k.registry.ImportClient(t.Context(), k.view(), "default", &bad.reg, bad.has)
		var field *validation.FieldError
		require.ErrorAs(t, err, &field, name)
		assert.Equal(t, bad.field, field.Field, name)
	}
}

// TestSecretInTheForm checks that allowing a client_secret_basic client to send its secret in the form, as
// WSO2 does, relaxes no other rule.
func TestSecretInTheForm(t *testing.T) {
	t.Parallel()
	k := newRegistryEnv(t)
	strict := k.create(t, clients.Registration{ClientID: "strict", AuthMethod: "client_secret_basic"})
	lax := k.create(t, clients.Registration{ClientID: "lax"})
	for name, tt := range map[string]struct {
		r  clients.Request
		ok bool
	}{
		"strict": {clients.Request{ID: "strict", Secret: strict.Secret()}, false},
		"lax":    {clients.Request{ID: "lax", Secret: lax.Secret()}, true},
		"lax, by header": {clients.Request{
			Authorization: []byte("Basic " + base64.StdEncoding.EncodeToString([]byte("lax:"+lax.Secret()))),
		}, true},
		"wrong": {clients.Request{ID: "lax", Secret: strict.Secret()}, false},
		"none":  {clients.Request{ID: "lax"}, false},
	} {
		tt.r.Tenant = "default"
		if _, err := k.auth.Authenticate(t.Context(), k.view(), &tt.r); tt.ok {
			assert.NoError(t, err, name)
		} else {
			assert.ErrorIs(t, err, oauth.InvalidClient, name)
		}
	}
}
