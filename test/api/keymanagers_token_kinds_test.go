package api

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

// TestGatewayAcceptsOnlyAccessTokensOfAKeyManager checks that a gateway accepts a key manager's access tokens but not its
// other JWTs. The node must give the same explanation.
func TestGatewayAcceptsOnlyAccessTokensOfAKeyManager(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	acme := b.partners["acme"]
	b.awaitReason("", core.Request{Token: acme.Token("k1", nil)})
	b.checkDecision("an ID token", core.Request{Token: acme.Token("k1", object{"claim typ": "ID"})}, core.WrongType)
	b.checkDecision("a logout token", core.Request{Token: acme.Token("k1", object{"typ": "logout+jwt"})}, core.WrongType)
	b.patch("key-managers/acme", 200, `{"access_token_marks":["azpacr"]}`)
	b.awaitReason("", core.Request{Token: acme.Token("k1", object{"scp": nil, "aud": "shop", "azpacr": "1"})})
	b.checkDecision("without the record's mark", core.Request{Token: acme.Token("k1", nil)}, core.WrongType)
}

// TestGatewayAndNodeReadPathsAlike checks that gateway and node interpret paths identically.
func TestGatewayAndNodeReadPathsAlike(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	b.createOpenAPI(map[string]any{"name": "users", "subscription": "open", "context": "/users", "operations": []any{
		map[string]any{"path": "/admin", "scopes": []string{}},
		map[string]any{"path": "/users/admin", "scopes": []string{"admin"}}, map[string]any{"path": "/*", "scopes": []string{}},
	}})
	token := b.partners["acme"].Token("k1", nil)
	at := func(path string) core.Request {
		return core.Request{Token: token, API: "users", Method: "GET", URL: path}
	}
	b.awaitReason("", at("/users/5"))
	for path, want := range map[string]core.Reason{
		"/users/users/admin": core.InsufficientScope, "/users/users/admin/?a=b": core.InsufficientScope,
		"/users/users/%61dmin": core.InsufficientScope,
		"/users/users/ADMIN":   core.InsufficientScope, "/users//users/admin": core.AmbiguousPath,
		"/users/x/../users/admin": core.AmbiguousPath,
		"/users/admin":            "", "/users": "", "/users-2/x": core.UnknownOperation, "/x": core.UnknownOperation,
	} {
		b.checkDecision(path, at(path), want)
	}
	explanation := b.Await(200, "POST", "/admin/v1/explain", `{"token":"`+token+`","api":"users","method":"GET","url":"/users/admin","context_removed":true}`).JSON
	assert.Equal(t, string(core.InsufficientScope), explanation["reason"], "without the context")
}

// TestSharedIssuerNeedsBoundClaims checks that creating or updating a shared issuer requires bound claims. A public
// client then gets tokens only for matching assertions.
func TestSharedIssuerNeedsBoundClaims(t *testing.T) {
	t.Parallel()
	s, key := newFixture(t), testproof.New(t)
	const path = "/admin/v1/trusted-issuers"
	record := func(issuer, more string) string {
		return `{"issuer":"` + issuer + `","jwks":` + string(key.JWKS(t, "k1")) + more + `}`
	}
	const github = "https://token.actions.githubusercontent.com"
	for issuer, claim := range map[string]string{
		github: "repository_owner", github + "/acme": "repository_owner", "https://gitlab.com": "namespace_path",
		"https://accounts.google.com": "hd",
	} {
		for _, more := range []string{
			"", `,"bound_claims":{}`, `,"bound_claims":{"ref":["refs/heads/main"]}`, `,"bound_claims":{"sub":["*"]}`,
			`,"bound_claims":{"` + claim + `":["*"]}`, `,"map_to_user":true`,
		} {
			status, body := statusAndBody(s.Send("POST", path, record(issuer, more)))
			assert.Equal(t, 400, status, "%s%s", issuer, more)
			assert.Contains(t, body, "bound_claims", "%s%s", issuer, more)
			assert.Contains(t, body, claim, "%s%s", issuer, more)
		}
	}
	creation := s.Await(201, "POST", path, record(github, `,"token_exchange":true,"bound_claims":{"repository":["acme/*"],"ref_protected":true,"run":7}`)).JSON
	text, err := json.Marshal(creation["bound_claims"])
	require.NoError(t, err, "%s", text)
	assert.Equal(t, `{"ref_protected":["true"],"repository":["acme/*"],"run":["7"]}`, string(text))
	at := path + "/~" + base64.RawURLEncoding.EncodeToString([]byte(github))
	for name, change := range map[string]string{
		"none left": `{"bound_claims":null}`, "the one that counts is gone": `{"bound_claims":{"repository":null}}`,
		"wider":             `{"bound_claims":{"repository":["*/*"]}}`,
		"one value for all": `{"bound_claims":{"repository":["acme/*","*"]}}`,
		"an object":         `{"bound_claims":{"repository":[{"a":1}]}}`, "no value": `{"bound_claims":{"repository":[]}}`,
	} {
		status, body := statusAndBody(s.Send("PATCH", at, change))
		assert.Equal(t, 400, status, name)
		assert.Contains(t, body, "bound_claims", name)
	}
	status, body := statusAndBody(s.Send("PUT", at, record(github, "")))
	assert.Equal(t, 400, status, "PUT without a condition: %s", body)
	assert.Contains(t, s.runCheck(at), `"ok":true`)
	s.Await(200, "PATCH", at, `{"enabled":false,"bound_claims":null}`)
	steps := s.runCheck(at)
	assert.Contains(t, steps, `"ok":false`)
	assert.Contains(t, steps, "repository_owner")
	s.Await(200, "PATCH", at, `{"enabled":true,"bound_claims":{"repository":["acme/*"]}}`)

	s.create("clients", map[string]any{
		"client_id": "ci", "token_endpoint_auth_method": "none", "grant_types": []string{"urn:ietf:params:oauth:grant-type:jwt-bearer"}, "scope": "read",
	})
	ask := func(claims map[string]any) int {
		now := time.Now().Unix()
		all := map[string]any{
			"iss": github, "sub": "repo:acme/web:ref:refs/heads/main", "repository": "acme/web", "aud": s.issuer,
			"iat": now, "exp": now + 300, "jti": rand.Text(),
		}
		maps.Copy(all, claims)
		form := url.Values{
			"client_id": {"ci"}, "grant_type": {"urn:ietf:params:oauth:grant-type:jwt-bearer"},
			"assertion": {key.Sign(t, map[string]any{"alg": "ES256", "kid": "k1"}, all)},
		}
		status := s.As("").Send("POST", "/oauth2/token", form).Status
		return status
	}
	assert.Equal(t, 200, ask(nil), "a job of ours")
	for _, repository := range []any{"evil/web", "acme-evil/web", "acme", nil, []string{}} {
		got := ask(map[string]any{"repository": repository, "sub": "repo:evil/web:ref:refs/heads/main"})
		assert.Equal(t, 400, got, "a stranger's job of %v", repository)
	}
	for _, body := range []string{
		`{"name":"actions","type":"oidc","issuer":"` + github + `","endpoints":{"jwks":"` + github + `/.well-known/jwks"},"self_validate_jwt":true}`,
	} {
		status, text := statusAndBody(s.Send("POST", "/admin/v1/key-managers", body))
		assert.Equal(t, 400, status, "as a key manager")
		assert.Contains(t, text, "bound_claims", "as a key manager")
	}
}

// runCheck calls a check endpoint and returns its report.
func (s *fixture) runCheck(at string) string {
	s.t.Helper()
	status, body := statusAndBody(s.Send("POST", at+"/check", nil))
	require.Equal(s.t, 200, status, "check: %s", body)
	return body
}
