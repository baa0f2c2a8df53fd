package api

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// TestTokensForOthersAreRefused checks the audience rule of a gateway without settings, of a gateway
// with its own audience, and of the node that explains both.
func TestTokensForOthersAreRefused(t *testing.T) {
	t.Parallel()
	const other, orders = "https://other.example", "https://orders.example"
	b := newGatewayFixture(t)
	b.createOpenAPI(map[string]any{"name": "open", "subscription": "open"})
	b.createOpenAPI(map[string]any{"name": "orders", "subscription": "open", "audience": []string{"https://ORDERS.example:443/"}})
	acme := b.partners["acme"]
	for _, format := range []string{"jwt", "opaque"} {
		secret := b.create("clients",
			map[string]any{"client_id": format, "access_token_format": format, "resources": []string{orders}})["client_secret"].(string)
		issue := func(resource string) string {
			form := url.Values{"grant_type": {"client_credentials"}}
			if resource != "" {
				form.Set("resource", resource)
			}
			return b.AsClient(format, secret).Await(200, "POST", "/oauth2/token", form.Encode()).JSON["access_token"].(string)
		}
		b.awaitReason("", core.Request{Token: issue(orders), API: "orders"})
		for _, tt := range []struct {
			resource, api string
			want          core.Reason
		}{
			{"", "", ""}, {"", "open", ""}, {"", "orders", core.WrongAudience},
			{orders, "", core.WrongAudience}, {orders, "open", core.WrongAudience}, {orders, "orders", ""},
		} {
			b.checkDecision(fmt.Sprintf("%s token for %q at %q", format, tt.resource, tt.api),
				core.Request{Token: issue(tt.resource), API: tt.api}, tt.want)
		}
	}
	for _, tt := range []struct {
		aud  any
		want core.Reason
	}{
		{nil, ""}, {"web", ""}, {b.issuer, ""}, {other, core.WrongAudience},
		{[]string{"keyraft", "billing"}, ""}, // Keyraft is the client "keyraft" at this server
	} {
		token := acme.Token("k1", map[string]any{"aud": tt.aud, "azp": "web"})
		b.checkDecision(fmt.Sprintf("another server's token for %v", tt.aud), core.Request{Token: token, API: "open"}, tt.want)
	}

	for audience, accepted := range map[string][3]bool{other: {true, false, false}, "*": {true, true, true}} {
		b.close()
		b.audience = []string{audience}
		b.startGateway()
		for i, aud := range []any{other + "/", orders, nil} {
			token := acme.Token("k1", map[string]any{"aud": aud})
			want := core.WrongAudience
			if accepted[i] {
				want = ""
			}
			b.awaitReason(want, core.Request{Token: token, API: "open"})
			explanation := b.Await(200, "POST", "/admin/v1/explain", fmt.Sprintf(`{"token":%q,"audience":%q}`, token, audience)).JSON
			assert.Equal(t, string(want), explanation["reason"], "%v %s", aud, audience)
		}
		b.awaitReason(core.WrongAudience, core.Request{Token: acme.Token("k1", map[string]any{"aud": other}), API: "orders"})
	}
}

// TestPublicOperationsNeedNoToken checks requests that need no token, also after a restart from the cache file.
func TestPublicOperationsNeedNoToken(t *testing.T) {
	t.Parallel()

	b := newGatewayFixture(t)
	b.Await(400, "POST", "/admin/v1/apis", `{"name":"shop","operations":[{"path":"/a","scopes":["read"],"public":true}]}`)
	b.Await(201, "POST", "/admin/v1/apis", `{"subscription":"open","name":"shop","operations":[{"method":"GET","path":"/catalog/*","scopes":[],"public":true},{"path":"/cart","scopes":[]}]}`)
	b.openToAll("shop")
	b.awaitTenantReceipt()
	token := b.partners["acme"].Token("k1", nil)
	catalog := core.Request{API: "shop", Method: "GET", URL: "/catalog/5"}

	for range 2 {
		b.awaitReason("", catalog)
		for _, tt := range []struct {
			r         core.Request
			anonymous bool
			want      core.Reason
		}{
			{catalog, true, ""},
			{core.Request{API: "shop", Method: "GET", URL: "/catalog/5", Token: token}, false, ""},
			{core.Request{API: "shop", Method: "GET", URL: "/catalog/5", Token: token[:len(token)-6] + "AAAAAA"}, true, ""},
			{core.Request{API: "shop", Method: "GET", URL: "/catalog/5", Scheme: "Basic", Token: "YTpi"}, true, ""},
			{core.Request{API: "shop", Method: "GET", URL: "/cart"}, false, core.NoToken},
			{core.Request{API: "shop", Method: "PUT", URL: "/catalog/5"}, false, core.NoToken},
			{core.Request{API: "shop", Method: "GET", URL: "/catalog/../cart"}, false, core.NoToken},
			{core.Request{Method: "GET", URL: "/catalog/5"}, false, core.NoToken},
			{core.Request{API: "shop", Method: "OPTIONS", URL: "/cart", Preflight: true, FiltersPreflight: true}, true, ""},
			{core.Request{API: "shop", Method: "OPTIONS", URL: "/cart", Preflight: true}, false, core.NoToken},
			{core.Request{Method: "OPTIONS", URL: "/cart", Preflight: true}, false, core.NoToken},
			{core.Request{API: "shop", Method: "OPTIONS", URL: "/cart"}, false, core.NoToken},
			{core.Request{API: "shop", Method: "OPTIONS", URL: "/cart", Preflight: true, FiltersPreflight: true, MethodOverride: "GET"}, false,
				core.NoToken},
			{core.Request{API: "shop", Method: "GET", URL: "/cart", Preflight: true, FiltersPreflight: true}, false, core.NoToken},
			{core.Request{API: "none", Method: "OPTIONS", URL: "/cart", Preflight: true, FiltersPreflight: true}, false, core.NoToken},
		} {
			who, err := b.g.Validate(t.Context(), tt.r)
			name := fmt.Sprintf("%s %s at %q", tt.r.Method, tt.r.URL, tt.r.API)
			assert.Equal(t, tt.want, b.reason(tt.r), name)
			if err == nil {
				assert.Equal(t, tt.anonymous, who.Anonymous, name)
				assert.Equal(t, tt.anonymous, who.Subject == "", "%s has the subject %q", name, who.Subject)
			}
		}

		b.checkDecision("a bad token at a public operation", core.Request{API: "shop", Method: "GET", URL: "/catalog/5", Token: "nonsense"}, "")
		b.close()
		b.startGateway()
	}

	b.Await(200, "PATCH", "/admin/v1/apis/shop", `{"enabled":false}`)
	b.awaitReason(core.NoToken, catalog)
}

// TestADeregisteredGatewayAcceptsNothing checks both halves of a deregistration: receipts stop waiting
// for the gateway, and the gateway stops accepting tokens.
func TestADeregisteredGatewayAcceptsNothing(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	r := core.Request{Token: b.partners["acme"].Token("k1", nil)}
	b.awaitReason("", r)
	b.close()
	b.close = func() {}
	for try := 1; ; try++ { // a busy machine may need more than the one second of a try
		err := b.g.Deregister(t.Context())
		if err == nil {
			break
		}
		require.NotEqual(t, 20, try, "%v", err)
	}
	got := b.reason(r)
	assert.Equal(t, core.Stale, got)
	assert.True(t, b.g.Status().Refusing)
	revocation := b.Await(200, "POST", "/admin/v1/revocations?wait=gateways&timeout=20s", `{"subject":"alice"}`).JSON
	receipt, _ := revocation["receipt"].([]any)
	assert.Equal(t, true, revocation["complete"])
	assert.Empty(t, receipt)
}
