package api

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// TestExplainFollowsTheGateway tries every token at every API, because the order of the checks shows only where two of them fail.
func TestExplainFollowsTheGateway(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	acme, now := b.partners["acme"], time.Now().Unix()
	issue := func(client, format string) string {
		secret := text(b.create("clients", object{"client_id": client, "scope": "read write", "access_token_format": format}), "client_secret")
		return b.AsClient(client, secret).Await(200, "POST", "/oauth2/token", "grant_type=client_credentials&scope=read").Field("access_token")
	}
	forge := func(jwt string) string { return jwt[:len(jwt)-6] + "AAAAAA" }

	jwt, foreign := issue("jwt", "jwt"), acme.Token("k1", nil)
	tokens := map[string]string{
		"a JWT": jwt, "a forged JWT": forge(jwt),
		"an opaque token": issue("opaque", "opaque"), "a revoked opaque token": issue("lost", "opaque"),
		"a forged opaque token": "kr1_" + strings.Repeat("A", 59), "an opaque token with a stray character": "kr1_a!b",
		"a foreign JWT": foreign, "a forged foreign JWT": forge(foreign),
		"an expired JWT":     acme.Token("k1", object{"iat": now - 7200, "exp": now - 3600}),
		"an early JWT":       acme.Token("k1", object{"nbf": now + 300}),
		"a stranger's JWT":   acme.Token("k1", object{"iss": "https://stranger.example"}),
		"an unknown handle":  "acme_unknown",
		"no token's form":    "nonsense",
		"an oversized token": "acme_" + strings.Repeat("a", 20_000),
	}

	operation := func(rule object) object {
		rule["path"] = "/*"
		return object{"operations": []any{rule}}
	}
	apis := map[string]object{
		"open": {}, "disabled": {"enabled": false}, "ours": {"key_managers": []string{"resident"}}, "theirs": {"key_managers": []string{"acme"}},
		"others": {"audience": []string{"https://others.example"}}, "elsewhere": {"operations": []any{object{"path": "/y"}}},
		"writers": operation(object{"scopes": []string{"admin"}}), "public": operation(object{"public": true}),
		"closed": operation(object{"closed": true}), "users": operation(object{"users_only": true}),
	}
	for name, members := range apis {
		members["name"], members["subscription"] = name, "open"
		b.createOpenAPI(members)
	}
	apis["approved"] = b.create("apis", object{"name": "approved"})
	apis["unknown"], apis[""] = nil, nil

	// A gateway that remembers a JWT finds its revocation before anything else, so each API gets one that is new to it.
	revoked := map[string]string{}
	for api := range apis {
		revoked[api] = issue("gone-"+api, "jwt")
		b.Await(200, "POST", "/admin/v1/revocations", object{"client_id": "gone-" + api})
	}
	b.Await(200, "POST", "/admin/v1/revocations", object{"client_id": "lost"})
	b.awaitEvents()
	b.awaitReason("", core.Request{Token: foreign, API: "open", Method: "GET", URL: "/x"})

	for api := range apis {
		tokens["a revoked JWT"] = revoked[api]
		for name, token := range tokens {
			want := b.reason(core.Request{Token: token, API: api, Method: "GET", URL: "/x"})
			got := b.Await(200, "POST", "/admin/v1/explain", object{"token": token, "api": api, "method": "GET", "url": "/x"})
			assert.Equal(t, string(want), got.Field("reason"), "%s at the API %q", name, api)
		}
	}
}
