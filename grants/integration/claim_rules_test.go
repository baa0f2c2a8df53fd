package integration

import (
	"encoding/json"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

func parseRules(t testing.TB, text string) (rules []clients.ClaimRule) {
	t.Helper()
	require.NoError(t, json.Unmarshal([]byte("["+text+"]"), &rules))
	return rules
}

func TestEveryGrantAppliesClaimRules(t *testing.T) {
	t.Parallel()
	for grant, cases := range grantCases() {
		for name, c := range cases {
			for _, format := range []string{"jwt", "opaque"} {
				t.Run(string(grant)+"/"+name+"/"+format, func(t *testing.T) {
					w := newTestEnv(t)
					w.allowPassword()
					w.createClient("app", func(r *clients.Registration) {
						r.AccessTokenFormat = format
						r.ExchangeSubjects = []string{api}
						r.Attributes = map[string]json.RawMessage{"team": []byte(`"blue"`)}
						r.ClaimRules = parseRules(t, `{"claim":"a.fixed","value":true},{"claim":"a.team","source":"client:attribute:team"},
							{"claim":"own","source":"attribute:team"},{"claim":"user","source":"username"}`)
					})
					got := w.mustIntrospect(must(w.requestToken("app", string(grant), c.make(w)...))(t).Token)
					assert.Equal(t, map[string]any{"fixed": true, "team": "blue"}, got["a"])
					assert.Equal(t, c.user, got["user"] != nil)
					assert.Equal(t, !c.user && !c.issuer, got["own"] != nil, "the client is the subject")
				})
			}
		}
	}
}

func TestExchangedTokenHasTheAttributesOfItsSubject(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for _, id := range []string{"first", "second"} {
		w.createClient(id, func(r *clients.Registration) {
			r.ExchangeSubjects = []string{api}
			r.Attributes = map[string]json.RawMessage{"team": []byte(strconv.Quote(id))}
			r.ClaimRules = parseRules(t, `{"claim":"team","source":"attribute:team"}`)
		})
	}
	token := must(w.requestToken("first", "client_credentials", "resource", api))(t).Token
	assert.Equal(t, "first", w.expectClaims(w.requestExchange("second", string(token)))["team"])
}

func TestAssertedRolesNeedARuleForWorkloads(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.MustPropose(t, &command.PutRole{Role: &state.Role{Tenant: "default", Name: "clerk"}})
	w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.MapToUser, i.RolesClaim = false, "jobs" })
	w.createClient("app", func(r *clients.Registration) {
		r.ClaimRules = parseRules(t, `{"claim":"roles","source":"roles"},{"claim":"asserted","source":"roles","for":"workloads"}`)
	})
	got := w.expectClaims(w.requestToken("app", jwtBearer, "assertion", w.signAssertion("sub", "build-17", "jobs", []string{"clerk"})))
	assert.NotContains(t, got, "roles")
	assert.Equal(t, []any{"clerk"}, got["asserted"])
}

func TestAnAccessTokenVouchesOnlyForTheVerifiedAddress(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.putUser(func(u *state.User) {
		u.Email = "alice@example.com"
		u.EmailVerified = true
		u.Attributes = []*state.Attribute{{Name: "alias", Json: []byte(`"boss@example.com"`)}}
	})
	for id, source := range map[string]string{"own": "email", "other": "attribute:alias"} {
		w.createClient(id, func(r *clients.Registration) {
			r.AccessTokenProfile = clients.ProfileKeycloak
			r.ClaimRules = []clients.ClaimRule{{Claim: "email", Source: source}}
		})
		assert.Equal(t, id == "own", w.mustIntrospect(w.login(id, "read").Token)["email_verified"], id)
	}
}

// startChild makes the client "parent" an agent, and returns the ID of a new child.
func (w *testEnv) startChild(request *clients.ChildRequest) string {
	w.t.Helper()
	parent := w.FSM.View().Client("default", "parent")
	settings := clients.AgentSettings{Name: "parent", Owner: w.userID, Purpose: "Sorts orders", ExpiresAt: w.Now().Unix() + 3600}
	must(w.svc.Clients.PutAgent(w.t.Context(), w.FSM.View(), "default", parent, nil, settings))(w.t)
	parent = w.FSM.View().Client("default", "parent")
	child, _, err := w.svc.Clients.StartChild(w.t.Context(), w.FSM.View(), parent, request)
	require.NoError(w.t, err)
	w.secrets[child.ClientID] = child.Secret()
	return child.ClientID
}

func TestAChildAgentDoesNotEscapeTheClaimRulesOfItsParent(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	rules := clients.ClaimRulesTo(parseRules(t, `{"claim":"policy","value":"readwrite"},{"claim":"region","value":"eu"}`))
	w.MustPropose(t, &command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "lake", ClaimRules: rules}})
	w.createClient("parent", func(r *clients.Registration) {
		r.Scope = "lake"
		r.ClaimRules = parseRules(t, `{"claim":"policy","value":"readonly"}`)
	})
	got := w.expectClaims(w.requestToken(w.startChild(&clients.ChildRequest{}), "client_credentials", "scope", "lake"))
	assert.NotContains(t, got, "policy")
	assert.Equal(t, "eu", got["region"])
}

func TestAScopeBringsAChildAgentNoResourceThatItsParentKept(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.MustPropose(t, &command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "lake", Audiences: []string{api, orders}}})
	w.createClient("parent", func(r *clients.Registration) { r.Scope = "lake" })
	child := w.startChild(&clients.ChildRequest{Resources: []string{api}})
	audience := w.expectClaims(w.requestToken(child, "client_credentials", "scope", "lake"))["aud"]
	assert.Contains(t, audience, api)
	assert.NotContains(t, audience, orders)
}

func TestAnExchangeAddsOnlyAudiencesThatItCouldAskFor(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.MustPropose(t, &command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "lake", Audiences: []string{api, "lakekeeper"}}})
	w.createClient("app", func(r *clients.Registration) {
		r.Scope = "openid lake"
		r.ExtraAudiences = []string{orders}
		r.ExchangeAudiences = []string{api}
	})
	audienceFor := func(token string, kind oauth.TokenType) any {
		pairs := []string{"subject_token", token, "subject_token_type", string(kind), "scope", "lake"}
		return w.expectClaims(w.requestToken("app", exchange, pairs...))["aud"]
	}
	assert.Equal(t, api, audienceFor(string(w.login("app", "openid lake").ID), oauth.TypeIDToken))
	w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.MapToUser = true })
	assert.Equal(t, api, audienceFor(w.signAssertion(), oauth.TypeJWT))

	w.putTrustedIssuer(func(i *state.TrustedIssuer) { i.MapToUser = false })
	all := []any{api, orders, "lakekeeper"}
	assert.ElementsMatch(t, all, audienceFor(w.signAssertion("sub", "build-17"), oauth.TypeJWT))
	bearer := w.expectClaims(w.requestToken("app", jwtBearer, "assertion", w.signAssertion("sub", "build-17"), "scope", "lake"))
	assert.ElementsMatch(t, all, bearer["aud"])
}

func TestAnUnapprovedClientDoesNotEscapeItsClaimRules(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	rules := clients.ClaimRulesTo(parseRules(t, `{"claim":"policy","value":"readwrite"},{"claim":"region","value":"eu"}`))
	w.updateTenant(func(tenant *state.Tenant) { tenant.Settings = &state.TenantSettings{ClaimRules: rules} })
	w.createClient("app", func(r *clients.Registration) {
		r.Approved = new(false)
		r.ClaimRules = parseRules(t, `{"claim":"policy","value":"readonly"}`)
	})
	got := w.expectClaims(w.requestToken("app", "client_credentials", "scope", "read"))
	assert.NotContains(t, got, "policy")
	assert.Equal(t, "eu", got["region"])
}

// BenchmarkFixedClaims reports the cost of a token with five fixed claims, relative to one without. It alternates
// between them and compares medians, so that other load on the machine matters little.
func BenchmarkFixedClaims(b *testing.B) {
	w := newTestEnv(b)
	w.createClient("none", func(*clients.Registration) {})
	w.createClient("five", func(r *clients.Registration) {
		r.ClaimRules = parseRules(b, `{"claim":"policy","value":"readwrite"},{"claim":"level","value":3},{"claim":"paid","value":true},
			{"claim":"principal.name","value":"root"},{"claim":"principal.roles","value":["service","catalog"]}`)
	})
	times := map[string][]time.Duration{}
	for b.Loop() {
		for _, client := range []string{"none", "five"} {
			start := time.Now()
			_, err := w.requestToken(client, "client_credentials", "scope", "read")
			times[client] = append(times[client], time.Since(start))
			require.NoError(b, err)
		}
	}
	median := func(client string) float64 { return float64(slices.Sorted(slices.Values(times[client]))[b.N/2]) }
	b.ReportMetric(median("none"), "ns/none")
	b.ReportMetric(median("five"), "ns/five")
	b.ReportMetric(median("five")/median("none"), "five/none")
}
