package integration

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// mustIntrospect returns the introspection response for token.
func (w *testEnv) mustIntrospect(token []byte) map[string]any {
	w.t.Helper()
	answer := must(w.svc.Introspector.Introspect(w.FSM.View(), &tokens.Caller{}, string(token)))(w.t)
	out := map[string]any{}
	require.NoError(w.t, json.Unmarshal(answer.AppendJSON(nil), &out))
	return out
}

// TestCustomClaimsOfBothForms checks that custom claims are the same in a JWT and in the introspection of
// both token formats, also when repeated or after a refresh. No stored rule may override a protected claim.
func TestCustomClaimsOfBothForms(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.MustPropose(t, &command.PutRole{Role: &state.Role{Tenant: "default", Name: "clerk"}})
	w.putUser(func(u *state.User) {
		u.Roles = []string{"clerk"}
		u.Entitlements = []string{"gold"}
		u.Email = "alice@x.example"
		u.Attributes = []*state.Attribute{{Name: "office", Json: []byte(`{"floor":3}`)}}
	})
	w.updateTenant(func(tenant *state.Tenant) {
		tenant.Settings = &state.TenantSettings{ClaimRules: []*state.ClaimRule{
			{Claim: "roles", Source: "roles"}, {Claim: "mail", Source: "email"}, {Claim: "exp", Source: "email"}, {Claim: "Active", Source: "email"},
		}}
	})

	want := map[string]string{"roles": `["clerk"]`, "ent": `["gold"]`, "office": `{"floor":3}`, "mail": `"alice"`}
	holds := func(what string, got map[string]any) {
		t.Helper()
		for name, value := range want {
			text, _ := json.Marshal(got[name])
			assert.Equal(t, value, string(text), "%s: %s %s", what, name, text)
		}
		exp, ok := got["exp"].(float64)
		require.True(t, ok, what)
		assert.Greater(t, int64(exp), w.Now().Unix(), what)
		assert.Nil(t, got["Active"], what)
	}

	for _, format := range []string{"jwt", "opaque"} {
		w.createClient(format, func(r *clients.Registration) {
			r.AccessTokenFormat = format
			r.ClaimRules = []clients.ClaimRule{
				{Claim: "ent", Source: "entitlements"}, {Claim: "office", Source: "attribute:office"}, {Claim: "mail", Source: "username"},
			}
		})

		login := w.login(format, "openid offline_access read")
		if format == "jwt" {
			holds("the token", decodePayload(t, string(login.Token)))
		}
		holds(format, w.mustIntrospect(login.Token))
		holds(format+", asked again", w.mustIntrospect(login.Token))

		next := must(w.requestToken(format, "refresh_token", "refresh_token", string(login.Refresh)))(t)
		holds(format+" after a refresh", w.mustIntrospect(next.Token))

		own := must(w.requestToken(format, "client_credentials"))(t)
		got := w.mustIntrospect(own.Token)
		assert.Nil(t, got["roles"], format)
		assert.Nil(t, got["mail"], format)
		assert.Equal(t, true, got["active"], format)
	}
}

// TestCustomClaimsOfAnIssuer checks that introspection of an opaque token includes claims mapped from a
// trusted issuer.
func TestCustomClaimsOfAnIssuer(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.putTrustedIssuer(func(i *state.TrustedIssuer) {
		i.ClaimMapping = []*state.ClaimMapping{{Remote: "dept", Local: "department"}}
	})
	w.createClient("opaque", func(r *clients.Registration) { r.AccessTokenFormat = "opaque" })
	out := must(w.requestToken("opaque", jwtBearer, "assertion", w.signAssertion("dept", "sales")))(t)
	assert.Equal(t, "sales", w.mustIntrospect(out.Token)["department"])
}

// TestTooManyCustomClaims checks that claims too large for a header are rejected with a helpful message,
// before the code is consumed.
func TestTooManyCustomClaims(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for _, format := range []string{"jwt", "opaque"} {
		w.createClient(format, func(r *clients.Registration) {
			r.AccessTokenFormat = format
			r.ClaimRules = []clients.ClaimRule{{Claim: "notes", Source: "attribute:notes"}}
		})
		notes := func(size int) {
			w.putUser(func(u *state.User) {
				u.Attributes = []*state.Attribute{{Name: "notes", Json: []byte(`"` + strings.Repeat("x", size) + `"`)}}
			})
		}
		notes(4096)
		code := w.newCode(format, "read")
		redeem := func() (*grants.Response, error) {
			return w.requestToken(format, "authorization_code", "code", code, "redirect_uri", "https://app.example/cb")
		}
		out, err := redeem()
		w.expectError(format+" with 4 KiB of claims", out, err, oauth.InvalidRequest)
		notes(100)
		_, err = redeem()
		assert.NoError(t, err, format)
	}
}

// TestCustomClaimsAreStoredCompactly checks that custom claims add their JSON plus three bytes to an opaque
// token's row, and nothing if there is no rule.
func TestCustomClaimsAreStoredCompactly(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.putUser(func(u *state.User) { u.Entitlements = []string{"gold", "early access"} })
	rows := map[string]*state.OpaqueToken{}
	for name, rules := range map[string][]clients.ClaimRule{"without": nil, "with": {{Claim: "ent", Source: "entitlements"}}} {
		w.createClient(name, func(r *clients.Registration) { r.AccessTokenFormat, r.ClaimRules = "opaque", rules })
		w.login(name, "read")
		w.mu.Lock()
		rows[name] = w.writes[len(w.writes)-2].(*command.IssueOpaque).GetToken()
		w.mu.Unlock()
	}
	assert.Zero(t, len(rows["without"].GetClaims()))
	const claims = `{"ent":["gold","early access"]}`
	bare := proto.CloneOf(rows["with"])
	bare.Claims = nil
	assert.Equal(t, claims, string(rows["with"].GetClaims()))
	assert.Equal(t, len(claims)+3, proto.Size(rows["with"])-proto.Size(bare), "bytes that the claims add")
}
