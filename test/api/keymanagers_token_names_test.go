package api

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// revokeAt revokes tokens of a key manager, and waits for the gateway.
func (b *gatewayFixture) revokeAt(manager, member, value string) {
	b.t.Helper()
	seq := b.expectJSON(200, "POST", "/admin/v1/revocations", object{"key_manager": manager, member: value})["seq"].(float64)
	testwait.Until(b.t, "the event at the gateway", func() bool { return float64(b.g.Status().Head) >= seq })
}

func (b *gatewayFixture) checkTokens(want core.Reason, tokens map[string]string) {
	b.t.Helper()
	for name, token := range tokens {
		b.checkDecision(name, core.Request{Token: token}, want)
	}
}

func TestBothVersionsOfEntraTokens(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	entra := testpeer.NewIssuer(t, "entra", "none")
	const firstIssuer = "https://sts.windows.net/contoso/"
	b.create("key-managers", object{
		"name": "entra", "type": "entra", "issuer": entra.URL, "further_issuers": []string{firstIssuer},
		"certificates": object{"kind": "jwks", "value": entra.URL + "/jwks"}, "endpoints": object{"token": entra.URL + "/token"},
		"connection": object{"azure_ad_client_id": "keyraft", "azure_ad_client_secret": "s3cret"},
	})
	b.createOpenAPI(object{
		"name": "orders", "subscription": "open", "operations": []object{{"path": "/*", "scopes": []string{"Orders.Read"}}},
	})
	// The defaults come back in the answer. Saving them must change nothing.
	b.Await(200, "PATCH", "/admin/v1/key-managers/entra", `{"client_claims":["azp","appid"],"scope_claims":["scp","roles"]}`)
	service := func(client string) string {
		return entra.Token("k1", object{
			"iss": firstIssuer, "azp": nil, "appid": client, "appidacr": "1", "scp": nil, "roles": []string{"Orders.Read"}, "jti": nil, "uti": "u",
		})
	}
	user := func(client, oid string) string {
		return entra.Token("k1", object{"azp": client, "scp": "Orders.Read", "oid": oid, "jti": nil, "uti": "u"})
	}
	atAPI := func(token string) core.Request {
		return core.Request{Token: token, API: "orders", Method: "GET", URL: "/"}
	}
	b.awaitReason("", atAPI(service("c")))
	b.checkDecision("a service", atAPI(service("c")), "")
	b.checkDecision("a user", atAPI(user("c", "ann")), "")
	b.checkDecision("no client", atAPI(entra.Token("k1", object{"azp": nil})), core.Malformed)
	login := entra.Token("k1", object{"azp": nil, "scp": nil, "aud": "c", "uti": "u", "roles": []string{"Orders.Read"}})
	b.checkDecision("an ID token with roles", atAPI(login), core.WrongType)

	ended := map[string]string{"v1.0": service("c"), "v2.0": user("c", "ann"), "by oid": user("d", "bea"), "without jti": user("d", "carl")}
	b.revokeAt("entra", "client_id", "c")
	b.revokeAt("entra", "subject", "bea")
	b.revokeAt("entra", "token", ended["without jti"])
	b.checkTokens(core.Revoked, ended)
	b.checkTokens("", map[string]string{"another service": service("d"), "another user": user("d", "ann")})

	b.Await(200, "PATCH", "/admin/v1/key-managers/entra", object{
		"issuer": firstIssuer, "further_issuers": []string{entra.URL}, "connection": object{"azure_ad_client_secret": "s3cret"},
		"scope_claims": []string{"other"},
	})
	b.awaitReason(core.InsufficientScope, atAPI(service("d")))
	b.checkTokens(core.Revoked, ended)
}

func TestEveryNameOfAForeignTokenCounts(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	acme := b.partners["acme"]
	second, elsewhere := acme.Token("k1", object{"client_id": "second"}), b.partners["globex"].Token("k1", nil)
	b.awaitReason("", core.Request{Token: second})
	b.awaitReason("", core.Request{Token: elsewhere})
	b.revokeAt("acme", "client_id", "second")
	b.checkTokens(core.Revoked, map[string]string{"two names": second})
	b.checkTokens("", map[string]string{"another client": acme.Token("k1", nil), "another key manager": elsewhere})

	// This server's introspection names the client "shop" and the subject "bob" for every token, and no jti.
	remote := testpeer.NewIssuer(t, "remote", ".+")
	body := remote.KeyManager(nil)
	delete(body, "token_handling")
	body["self_validate_jwt"] = false
	b.create("key-managers", body)
	tokens := map[string]string{
		"by jti": remote.Token("k1", nil), "by the JWT's client": remote.Token("k1", object{"azp": "inner"}),
		"by the JWT's subject": remote.Token("k1", object{"sub": "ann"}),
	}
	for _, token := range tokens {
		b.awaitReason("", core.Request{Token: token})
	}
	b.revokeAt("remote", "token", tokens["by jti"])
	b.revokeAt("remote", "client_id", "inner")
	b.revokeAt("remote", "subject", "ann")
	b.checkTokens(core.Revoked, tokens)
	b.checkTokens("", map[string]string{"only the response names the client": remote.Token("k1", object{"azp": nil})})
}

func TestAKeyManagerCannotPoseAsAnother(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	acme := b.partners["acme"]
	b.patch("key-managers/acme", 200, `{"jwts_without_iss":true}`)
	r := core.Request{Token: acme.Token("k1", object{"iss": nil})}
	assert.Equal(t, acme.URL, b.setBackendHeaders(r, "X-Keyraft-Issuer").Get("X-Keyraft-Issuer"))
	b.checkTokens(core.Malformed, map[string]string{
		"a padded subject": acme.Token("k1", object{"sub": "admin "}), "a padded client": acme.Token("k1", object{"azp": "\tshop"}),
	})
	b.checkTokens("", map[string]string{"a blank inside": acme.Token("k1", object{"sub": "Ann Lee"})})
}

func TestATokenFromAFastClockStaysRevokedWhenItsKeyManagerChanges(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	acme := b.partners["acme"]
	early := core.Request{Token: acme.Token("k1", object{"iat": time.Now().Unix() + 4})}
	b.awaitReason("", early)
	b.revokeAt("acme", "subject", "bob")
	b.patch("key-managers/acme", 200, `{"claim_mappings":[{"remote":"dept","local":"department"}]}`)
	b.revokeAt("acme", "subject", "ann") // only to wait for the gateway
	assert.Equal(t, core.Revoked, b.reason(early))
}

func TestNoTokenPassesUncheckedBesideAnother(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	b.createOpenAPI(object{"name": "orders", "subscription": "open", "token_header": "X-Token"})
	b.awaitReason("", core.Request{Token: "acme_checked", API: "orders"})
	jwt := b.partners["acme"].Token("k1", nil)
	for other, isToken := range map[string]bool{"Bearer globex_other": true, "Token " + jwt: true, "Basic YTpi": false} {
		header := headerOf([]string{"X-Token", "acme_checked", "Authorization", other})
		_, err := b.g.TokenSource("", "orders").Find("GET", "", header.Values)
		assert.Equal(t, isToken, err != nil, "%.12s", other)
		_, credential, _ := strings.Cut(other, " ")
		withKey := b.reason(core.Request{Scheme: "Token", Token: credential, APIKey: "key", API: "orders"})
		assert.Equal(t, isToken, withKey == core.BadScheme, "%.12s beside an API key", other)
	}
}
