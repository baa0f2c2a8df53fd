package integration

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
)

// assertionParams returns form parameters with a new client assertion that is valid for a minute.
func (n *node) assertionParams(t *testing.T, keys *keyPair, client, jti string) string {
	t.Helper()
	now := n.now().Unix()
	assertion := keys.sign(t, "", map[string]any{"iss": client, "sub": client, "aud": issuer, "jti": jti, "iat": now, "exp": now + 60})
	return "&client_assertion=" + assertion + "&client_assertion_type=" + url.QueryEscape("urn:ietf:params:oauth:client-assertion-type:jwt-bearer")
}

// TestARefusedRequestUsesNoAssertionUp checks that a request rejected for another reason can be retried with
// the same assertion. An accepted assertion cannot be reused at any endpoint or node.
func TestARefusedRequestUsesNoAssertionUp(t *testing.T) {
	t.Parallel()
	n := start(t)
	second := serve(t, n.testEnv) // another node of the same cluster
	keys := newKeyPair(t)
	n.createClient(t, clients.Registration{ClientID: "signer", AuthMethod: "private_key_jwt", JWKS: keys.jwks, Scope: "read"})
	n.createClient(t, clients.Registration{ClientID: "idle", AuthMethod: "private_key_jwt", JWKS: keys.jwks, GrantTypes: []string{}})

	for i, tt := range []struct {
		name, path, bad, code, good string
	}{
		{"a scope that it may not have", oauthapi.TokenPath, tokenForm + "&scope=admin", "invalid_scope", tokenForm + "&scope=read"},
		{"a resource that it may not name", oauthapi.TokenPath, tokenForm + "&resource=https://evil.example", "invalid_target", tokenForm},
		{"a grant that is not served", oauthapi.TokenPath, "grant_type=urn:example:unknown", "unsupported_grant_type", tokenForm},
		{"an introspection without a token", oauthapi.IntrospectPath, "token=", "invalid_request", "token=x"},
		{"a revocation without a token", oauthapi.RevokePath, "token=", "invalid_request", "token=x"},
	} {
		once := n.assertionParams(t, keys, "signer", fmt.Sprint("once", i))
		for range 2 {
			resp := n.do(t, "POST", tt.path, tt.bad+once)
			assert.Equal(t, 400, resp.status, "%s: %s", tt.name, resp.text)
			assert.Equal(t, tt.code, resp.errorCode(), "%s: %s", tt.name, resp.text)
		}

		resp := n.do(t, "POST", tt.path, tt.good+once)
		assert.Equal(t, 200, resp.status, "%s, corrected: %s", tt.name, resp.text)
		for _, at := range []*node{n, second} {
			at.do(t, "POST", tt.path, tt.good+once).expectStatus(t, 401, "invalid_client")
			at.do(t, "POST", oauthapi.TokenPath, tokenForm+once).expectStatus(t, 401, "invalid_client")
		}
	}

	idle := n.assertionParams(t, keys, "idle", "gated")
	n.do(t, "POST", oauthapi.TokenPath, tokenForm+idle).expectStatus(t, 400, "unauthorized_client")
	n.do(t, "POST", oauthapi.RevokePath, "token=x"+idle).expectStatus(t, 200, "")
	second.do(t, "POST", oauthapi.RevokePath, "token=x"+idle).expectStatus(t, 401, "invalid_client")
}
