package integration

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// TestWithdrawnAccessIsNotIssuedAgain checks that older codes and refresh tokens do not grant a scope that was
// removed from the client.
func TestWithdrawnAccessIsNotIssuedAgain(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	code := w.mustGetCode()
	first := must(w.redeem("spa", w.mustGetCode()))(t)
	have := w.FSM.View().Client("default", "spa")
	less := proto.CloneOf(have)
	less.Scopes = []string{"openid", "offline_access"}
	w.MustPropose(t, &command.PutClient{Client: less, Expect: have.GetGeneration()})
	assert.Equal(t, "openid offline_access", must(w.redeem("spa", code))(t).Scope)
	assert.Equal(t, "openid offline_access", must(w.refresh("spa", string(first.Refresh)))(t).Scope)
}

// TestOfflineAccessThatIsTakenAway checks that existing codes and refresh families become session-bound when
// their client loses offline access.
func TestOfflineAccessThatIsTakenAway(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	scopes := func(scopes ...string) {
		have := w.FSM.View().Client("default", "spa")
		next := proto.CloneOf(have)
		next.Scopes = scopes
		w.MustPropose(t, &command.PutClient{Client: next, Expect: have.GetGeneration()})
	}
	code, resting := w.mustGetCode(), string(must(w.redeem("spa", w.mustGetCode()))(t).Refresh)
	used := string(must(w.redeem("spa", w.mustGetCode()))(t).Refresh)
	scopes("openid", "read")
	late := string(must(w.redeem("spa", code))(t).Refresh)
	used = string(must(w.refresh("spa", used))(t).Refresh) // its session is still active
	w.MustPropose(t, &command.EndSession{Tenant: "default", Id: "s1"})
	for what, token := range map[string]string{"a family": resting, "one that was refreshed": used, "one of a code of before": late} {
		_, err := w.refresh("spa", token)
		w.assertError(what, err, oauth.InvalidGrant)
	}
	scopes("openid", "read", "offline_access")
	_, err := w.refresh("spa", used)
	w.assertError("one that has ended with its session", err, oauth.InvalidGrant)
}

// TestImplicitGrantDisabledDuringLoginIssuesNothing checks that no front-channel token is issued if the tenant disables
// the implicit grant during the login.
func TestImplicitGrantDisabledDuringLoginIssuesNothing(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	allow := func(types ...string) {
		t.Helper()
		tenant := w.FSM.View().Tenant("default")
		w.MustPropose(t, &command.PutTenant{
			Expect: tenant.GetGeneration(), Tenant: &state.Tenant{Id: "default", Settings: &state.TenantSettings{GrantTypes: types}},
		})
	}
	w.MustPropose(t, &command.PutClient{Client: &state.Client{
		Tenant: "default", Id: "front", AuthMethod: "none", GrantTypes: []string{"implicit"}, RedirectUris: []string{callback},
		ResponseTypes: []string{"id_token"}, Scopes: []string{"openid"}, SkipConsent: true,
		Approval: &state.Approval{By: "ops"},
	}})
	allow("authorization_code", "implicit")
	r := must(w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default",
		validRequest("client_id", "front", "scope", "openid", "response_type", "id_token")))(t)
	allow("authorization_code")
	_, err := w.svc.Engine.FinishRequest(t.Context(), w.FSM.View(), r, w.who)
	w.assertError("a tenant that took it back", err, oauth.UnauthorizedClient)
}
