package api

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

// movingIn is a node that has taken over the issuer of a server, whose users sign in at the provider corp.
type movingIn struct {
	assertingFixture
	key     *testproof.Key
	service *Client // follows the feed
}

func newMovingIn(t *testing.T) *movingIn {
	m := &movingIn{assertingFixture: newAssertingFixture(t, object{"assertion_clients": []string{"phone", "shop"}}), key: testproof.New(t)}
	m.createMachine("shop", object{"scope": "read", "resources": []string{"https://orders.example", "https://pay.example"}})
	m.service = m.As("Bearer " + text(m.create("gateways", object{"name": "orders", "revocations_only": true}), "credential"))
	keys := json.RawMessage(m.key.JWKS(t, "k1"))
	m.Expect(200, "PATCH", defaultTenant, object{"former_keys": keys, "former_keys_until": time.Now().Unix() + 3600})
	return m
}

func (m *movingIn) tokenOf(subject string) string {
	now := time.Now().Unix()
	return m.key.Sign(m.t, object{"alg": "ES256", "kid": "k1", "typ": "at+jwt"}, object{
		"iss": m.issuer, "sub": subject, "client_id": "phone", "aud": m.issuer, "scope": "read", "jti": subject,
		"iat": now - 60, "exp": now + 600,
	})
}

func (m *movingIn) rewrite(token string) (claims object) {
	claims, _ = m.service.Await(200, "POST", "/gateway/v1/feed/former", newForm("token", token)).JSON["claims"].(object)
	return claims
}

// feedRevokes reports whether a follower that has got these claims earlier finds a revocation of them.
func (m *movingIn) feedRevokes(claims object) bool {
	targets, _ := claims["derived_from"].([]any)
	targets = append(targets, "subject:"+text(claims, "sub"))
	return slices.ContainsFunc(m.service.Await(200, "GET", feedRequest, nil).JSON["revocations"].([]any), func(item any) bool {
		r := item.(object)
		return slices.Contains(targets, any(text(r, "kind")+":"+text(r, "target"))) && r["seq"].(float64) > eventNumberOf(m.t, claims)
	})
}

func eventNumberOf(t *testing.T, claims object) (number float64) {
	_, after, _ := strings.Cut(text(claims, "ev"), ".")
	require.NoError(t, json.Unmarshal([]byte(after), &number))
	return number
}

func TestNodeAndGatewayGiveTheSharedVerdictsOnFormerTokens(t *testing.T) {
	t.Parallel()
	var vectors struct {
		Audience string
		Cases    []struct {
			Name, Verdict  string
			Header, Claims object
			Answer         struct{ Claims object }
		}
	}
	data, err := os.ReadFile("../../sdk/testdata/former-tokens.json")
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(data, &vectors))
	require.NotEmpty(t, vectors.Cases)

	m := newMovingIn(t)
	m.createOpenAPI(object{"name": "shop", "subscription": "open", "context": "/shop", "audience": []string{vectors.Audience}})
	for _, c := range vectors.Cases {
		here := object{"iss": m.issuer, "exp": float64(time.Now().Unix() + 600)}
		token := m.key.Sign(t, testproof.WithChanges(object{"alg": "ES256", "kid": "k1"}, c.Header), testproof.WithChanges(c.Claims, here))

		got := m.rewrite(token)
		if c.Answer.Claims == nil {
			assert.Nil(t, got, c.Name)
		} else if assert.NotNil(t, got, c.Name) {
			here["ev"], here["gid"], here["derived_from"] = got["ev"], got["gid"], got["derived_from"]
			assert.Equal(t, testproof.WithChanges(c.Answer.Claims, here), got, c.Name)
			assert.NotContains(t, got["derived_from"], "token:gone", c.Name)
		}

		if c.Verdict == "revoked" {
			m.Expect(200, "POST", "/admin/v1/revocations", object{"subject": c.Claims["sub"]})
		}
		request := core.Request{Token: token, API: "shop", Method: "GET", URL: "https://api.example/shop/1"}
		assert.Equal(t, c.Verdict == "ok", m.accepts(request), "%s: the gateway says %q", c.Name, m.reason(request))
	}
}

func TestEndingAPersonEndsOnlyHerFormerTokens(t *testing.T) {
	t.Parallel()
	revoke := func(m *movingIn, subject string) {
		m.Expect(200, "POST", "/admin/v1/revocations", object{"subject": subject})
	}
	moveIn := func(m *movingIn) string { return subjectOf(m.t, m.present(200, m.assertion(nil)).JSON) }
	for name, end := range map[string]func(*movingIn){
		"by subject":           func(m *movingIn) { revoke(m, "bob") },
		"by qualified subject": func(m *movingIn) { revoke(m, m.corp.URL+"#bob") },
		"by an event":          func(m *movingIn) { m.pushEvent(202, m.event("k1", accountDisabled, nil)) },
		"by her new account":   func(m *movingIn) { revoke(m, moveIn(m)) },
		"by disabling that":    func(m *movingIn) { m.Await(200, "PATCH", "/admin/v1/users/"+moveIn(m), object{"enabled": false}) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMovingIn(t)
			token, other := m.tokenOf("bob"), m.tokenOf("alice") // who is not the user of that name here
			claims, othersClaims := m.rewrite(token), m.rewrite(other)
			require.True(t, m.accepts(core.Request{Token: token}))
			require.False(t, m.feedRevokes(claims))

			end(m)
			m.Expect(200, "POST", "/admin/v1/revocations", object{"subject": m.Await(200, "GET", "/admin/v1/users?username=alice", nil).
				JSON["items"].([]any)[0].(object)["id"]})
			assert.False(t, m.accepts(core.Request{Token: token}))
			assert.True(t, m.feedRevokes(claims))
			assert.Nil(t, m.rewrite(token))
			assert.True(t, m.accepts(core.Request{Token: other}))
			assert.False(t, m.feedRevokes(othersClaims))
		})
	}
}

func TestFeedWithdrawsTheKeyOfRewrittenTokensWithTheFormerKeys(t *testing.T) {
	t.Parallel()
	m := newMovingIn(t)
	keys := func() any {
		return m.service.Await(200, "GET", feedRequest, nil).JSON["issuers"].(object)[m.issuer].(object)["keys"]
	}
	kid := m.service.Await(200, "POST", "/gateway/v1/feed/former", newForm("token", m.tokenOf("bob"))).JSON["header"].(object)["kid"]
	assert.Contains(t, keys(), kid)
	assert.Nil(t, m.rewrite(m.present(200, m.assertion(nil)).Field("access_token")), "this credential introspects no token of ours")

	m.create("tenants", object{"id": "acme"})
	stranger := m.As("Bearer " + text(m.create("gateways", object{"name": "acme", "tenants": []string{"acme"}}), "credential"))
	assert.Empty(t, stranger.Await(200, "POST", "/gateway/v1/feed/former", newForm("token", m.tokenOf("bob"))).JSON)

	m.Expect(200, "PATCH", defaultTenant, `{"former_keys":null}`)
	assert.NotContains(t, keys(), kid)
	assert.Nil(t, m.rewrite(m.tokenOf("bob")))
}

func TestExplainingARefreshTokenUsesNothingUp(t *testing.T) {
	t.Parallel()
	f := newAssertingFixture(t, nil)
	f.Await(200, "PATCH", "/admin/v1/clients/phone", object{"refresh_grace": 0})
	explain := func(login Response, isAccepted bool, detail string) {
		t.Helper()
		got := f.Expect(200, "POST", "/admin/v1/explain", object{"token": login.Field("refresh_token")})
		assert.Equal(t, isAccepted, got.JSON["accepted"], got.Body)
		assert.Contains(t, got.Field("detail"), detail)
	}

	first := f.present(200, f.assertion(nil))
	explain(first, true, `refresh token of the client "phone"`)
	atAPI := f.Expect(200, "POST", "/admin/v1/explain", object{"token": first.Field("refresh_token"), "api": "orders"})
	assert.Equal(t, "wrong_type", atAPI.Field("reason"))

	third := f.refresh(200, f.refresh(200, first))
	explain(first, false, "has replaced it")
	last := f.refresh(200, third)
	forged := strings.Clone(last.Field("refresh_token"))
	explain(Response{JSON: object{"refresh_token": forged[:len(forged)-8] + "AAAAAAAA"}}, false, "did not issue it")

	f.Expect(200, "POST", "/admin/v1/revocations", object{"subject": "bob"})
	explain(last, false, "revoked")
}
