package claims

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

const tenantID, shopID = "t", "aaaaaaaaaaaaaaaaa"

var annsRoles = []string{"clerk", "shop/buy", "https://a.example/read"}

// newView has the application Shop, the user alice, groups of the tenant and of the SCIM source hr, and two scopes with rules.
func newView(t *testing.T) *state.View {
	return teststate.New(t, func(b *state.Batch) {
		b.PutTenant(&state.Tenant{Id: tenantID})
		for _, name := range append([]string{"auditor"}, annsRoles...) {
			b.PutRole(&state.Role{Tenant: tenantID, Name: name})
		}
		b.PutGroup(&state.Group{Tenant: tenantID, Name: "staff/sales"})
		b.PutGroup(&state.Group{Tenant: tenantID, Name: "finance"})
		for _, name := range []string{"x/finance", "x/trade", "auditor"} {
			b.PutGroup(&state.Group{Tenant: tenantID, Name: name, Scim: &state.ScimGroup{Source: "hr", Id: name}})
		}
		b.PutUser(nil, &state.User{Tenant: tenantID, Id: "u2", Username: "alice", Key: "alice"})
		b.PutClient(&state.Client{Tenant: tenantID, Id: "job"})
		b.PutApplication(nil, &state.Application{
			Tenant: tenantID, Id: shopID, Name: "Shop", Attributes: []*state.ApplicationAttribute{{Name: "cost center", Value: "42"}},
		})
		for _, name := range []string{"a", "b"} {
			b.PutScope(&state.Scope{Tenant: tenantID, Name: name, ClaimRules: parseRules(t, `{"claim":"x","value":"scope `+name+`"}`)})
		}
	})
}

func parseRules(t *testing.T, text string) []*state.ClaimRule {
	t.Helper()
	var rules []clients.ClaimRule
	require.NoError(t, json.Unmarshal([]byte("["+text+"]"), &rules))
	require.NoError(t, clients.CheckClaims(rules), text)
	return clients.ClaimRulesTo(rules)
}

// newToken returns ann's token at an approved client of Shop, which has the rules.
func newToken(t *testing.T, v *state.View, rules string) *Token {
	t.Helper()
	ann := &state.User{Tenant: tenantID, Id: "u1", Username: "ann", Name: "Ann", Roles: annsRoles, Groups: []string{"staff/sales"}}
	for name, value := range map[string]string{"no": `"False"`, "n": `["7","x",8]`, "doc": `"{\"a\":1}"`, "twice": `{"a":1,"a":2}`} {
		ann.Attributes = append(ann.Attributes, &state.Attribute{Name: name, Json: []byte(value)})
	}
	client := &state.Client{
		Tenant: tenantID, Id: "web", Application: shopID, Approval: &state.Approval{By: "administrator"}, ClaimRules: parseRules(t, rules),
	}
	return &Token{
		View: v, Tenant: &state.Tenant{Id: tenantID, Settings: state.NewTenantSettings()}, Client: client,
		Scope: "read", Subject: ann.GetId(), Principal: verify.PrincipalUser, User: ann,
	}
}

// claimOf returns the JSON of one claim of the access token, or null.
func claimOf(t *testing.T, token *Token, name string) string {
	t.Helper()
	claims, err := token.AccessToken(nil)
	require.NoError(t, err)
	for _, claim := range claims {
		if claim.Name == name {
			return string(claim.JSON)
		}
	}
	return "null"
}

func TestRulesShapeValues(t *testing.T) {
	t.Parallel()
	v := newView(t)
	for _, tt := range []struct{ name, rules, want string }{
		{"a fixed value may be false", `{"claim":"x","value":false}`, `false`},
		{"a text becomes a boolean", `{"claim":"x","source":"attribute:no","type":"boolean"}`, `false`},
		{"a value that lacks the type is dropped", `{"claim":"x","source":"attribute:no","type":"number"}`, `null`},
		{"one value becomes a list", `{"claim":"x","source":"attribute:no","list":true}`, `["False"]`},
		{"a list keeps the items that have the type", `{"claim":"x","source":"attribute:n","type":"integer"}`, `[7,8]`},
		{"a number becomes a text", `{"claim":"x","source":"attribute:n","type":"string"}`, `["7","x","8"]`},
		{"a list becomes its first item", `{"claim":"x","source":"attribute:n","list":false}`, `"7"`},
		{"a value that verifiers cannot read is dropped", `{"claim":"x","source":"attribute:twice"}`, `null`},
		{"a path adds to an object", `{"claim":"x","source":"attribute:doc","type":"json"},{"claim":"x.b\\.c.d","value":2}`,
			`{"a":1,"b.c":{"d":2}}`},
		{"a missing value leaves no empty object", `{"claim":"x.a","source":"attribute:missing"}`, `null`},
		{"a prefix is added", `{"claim":"x","source":"groups","prefix":"/"}`, `["/staff/sales"]`},
		{"the last segment is kept", `{"claim":"x","source":"groups","last_segment":true}`, `["sales"]`},
		{"strip_prefix drops the values without it", `{"claim":"x","source":"roles","strip_prefix":"shop/","prefix":"ROLE_"}`, `["ROLE_buy"]`},
		{"lists join without repeats", `{"claim":"x","source":"roles","only":["clerk"]},{"claim":"x","value":["clerk","all"]}`,
			`["clerk","all"]`},
		{"a role of the realm has no slash", `{"claim":"x","source":"keycloak:realm_roles"}`, `["clerk"]`},
		{"a role of a client has one", `{"claim":"x","source":"keycloak:client_roles","last_segment":true}`, `["read","buy"]`},
		{"resource_access groups them by client", `{"claim":"x","source":"keycloak:resource_access"}`,
			`{"https://a.example":{"roles":["read"]},"shop":{"roles":["buy"]}}`},
		{"an empty resource_access is left out", `{"claim":"x","source":"keycloak:resource_access","only":["clerk"]}`, `null`},
		{"a rule for another scope or subject does not apply",
			`{"claim":"x","value":1,"scope":"read"},{"claim":"x","value":2,"scope":"write"},{"claim":"x","value":3,"for":"clients"}`, `1`},
		{"a rule for another target does not apply", `{"claim":"x","value":1,"targets":["id_token"]}`, `null`},
		{"the application has a name", `{"claim":"x","source":"application:name"}`, `"Shop"`},
		{"the name of its attribute may have a space", `{"claim":"x","source":"application:attribute:cost center"}`, `"42"`},
		{"an attribute that it lacks is left out", `{"claim":"x","source":"application:attribute:other"}`, `null`},
	} {
		assert.JSONEq(t, tt.want, claimOf(t, newToken(t, v, tt.rules), "x"), tt.name)
	}
}

func TestOnlyTheTenantsOwnApplicationFillsClaims(t *testing.T) {
	t.Parallel()
	v := newView(t)
	for name, change := range map[string]func(*state.Client){
		"the client has no application": func(c *state.Client) { c.Application = "" },
		"another tenant shares it":      func(c *state.Client) { c.SharedBy = "other" },
	} {
		token := newToken(t, v, `{"claim":"x","source":"application:name"}`)
		change(token.Client)
		assert.Equal(t, "null", claimOf(t, token, "x"), name)
	}
}

func TestWhoseRuleWins(t *testing.T) {
	t.Parallel()
	v := newView(t)
	const ofTenant, ofClient = `{"claim":"x","value":"tenant"}`, `{"claim":"x","value":"client"}`
	for _, tt := range []struct {
		name, scope, clientRules string
		isApproved               bool
		want                     string
	}{
		{"the tenant's rule is the default", "", "", true, `"tenant"`},
		{"a scope's rule wins over it", "a", "", true, `"scope a"`},
		{"of two scopes, the last by name wins", "b a", "", true, `"scope b"`},
		{"the client's rule wins over all", "a", ofClient, true, `"client"`},
		{"it replaces the default even if it gives nothing", "", `{"claim":"x","source":"attribute:missing"}`, true, `null`},
		{"an unapproved client has the default", "", "", false, `"tenant"`},
		{"an unapproved client with a rule of its own gets neither", "a", ofClient, false, `null`},
	} {
		token := newToken(t, v, tt.clientRules)
		token.Scope = tt.scope
		token.Tenant.Settings.ClaimRules = parseRules(t, ofTenant)
		if !tt.isApproved {
			token.Client.Approval = nil
		}
		assert.Equal(t, tt.want, claimOf(t, token, "x"), tt.name)
	}
}

func TestWhatAnUnapprovedClientLearnsOnlyByConsent(t *testing.T) {
	t.Parallel()
	v := newView(t)
	for _, tt := range []struct {
		name, rule, scope string
		needsConsent      bool
	}{
		{"a fixed value says nothing about her", `{"claim":"name","value":"Ann"}`, "", false},
		{"her name needs consent", `{"claim":"name","source":"name"}`, "", true},
		{"the scope profile covers it", `{"claim":"name","source":"name"}`, "profile", false},
		{"the scope covers nothing else under that name", `{"claim":"name","source":"username"}`, "profile", true},
	} {
		token := newToken(t, v, "")
		token.Client.Approval = nil
		token.Scope = tt.scope
		token.Tenant.Settings.ClaimRules = parseRules(t, tt.rule)
		assert.Equal(t, tt.needsConsent, len(token.NeedingConsent()) > 0, tt.name)
		assert.Equal(t, tt.needsConsent, claimOf(t, token, "name") == "null", tt.name)
		token.Consented = token.NeedingConsent()
		assert.NotEqual(t, "null", claimOf(t, token, "name"), tt.name)
	}
}

func TestNamesFromASourceStandForNoOtherRecord(t *testing.T) {
	t.Parallel()
	v := newView(t)
	const shortName = `{"claim":"x","source":"username","last_segment":true}`
	for _, tt := range []struct{ name, username, rules, want string }{
		{"her groups keep their full names", "eve", `{"claim":"x","source":"groups"}`, `["auditor","x/finance","x/trade"]`},
		{"no last segment is another's group", "eve", `{"claim":"x","source":"groups","last_segment":true}`, `["auditor","trade"]`},
		{"no stripped name is another's group", "eve", `{"claim":"x","source":"groups","strip_prefix":"x/"}`, `["trade"]`},
		{"no group is a role in the same claim", "eve", `{"claim":"x","source":"groups"},{"claim":"x","source":"roles"}`,
			`["x/finance","x/trade"]`},
		{"no group is a fixed value in the same claim", "eve", `{"claim":"x","source":"groups"},{"claim":"x","value":["Auditor"],"for":"clients"}`,
			`["x/finance","x/trade"]`},
		{"a group that an administrator names counts", "eve", `{"claim":"x","source":"groups","only":["x/finance"],"last_segment":true}`,
			`["finance"]`},
		{"a short name that is free counts", "x/eve", shortName, `"eve"`},
		{"no short name is another user's", "x/Alice", shortName, `null`},
		{"no short name is that of a service account", "x/service-account-job", shortName, `null`},
		{"no name is a client's in the same claim", "job", `{"claim":"x","source":"username"},{"claim":"x","source":"sub","for":"clients"}`, `null`},
	} {
		token := newToken(t, v, tt.rules)
		token.User = &state.User{
			Tenant: tenantID, Id: "u3", Username: tt.username, Groups: []string{"auditor", "x/finance", "x/trade"},
			Scim: &state.ScimUser{Source: "hr"},
		}
		assert.JSONEq(t, tt.want, claimOf(t, token, "x"), tt.name)
	}
}
