package integration

import (
	"cmp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/internal/oauth"
)

// setTenantSettings replaces the tenant's settings.
func (w *testEnv) setTenantSettings(s *state.TenantSettings) {
	w.t.Helper()
	old := w.FSM.View().Tenant("default")
	w.MustPropose(w.t, &command.PutTenant{
		Tenant: &state.Tenant{Id: "default", DisplayName: old.GetDisplayName(), Settings: s}, Expect: old.GetGeneration(),
	})
}

// TestTenantRequirementsApplyToEveryClient checks that tenant-wide requirements apply to a client whose registration has none
// of them.
func TestTenantRequirementsApplyToEveryClient(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.MustPropose(t, &command.PutClient{Client: &state.Client{
		Tenant: "default", Id: "web", AuthMethod: "client_secret_basic", GrantTypes: []string{"authorization_code"},
		RedirectUris: []string{callback}, Scopes: []string{"openid"}, SkipConsent: true,
		Approval: &state.Approval{By: "ops"},
	}})

	request := func(more ...string) form {
		return validRequest(append([]string{
			"client_id", "web", "scope", "openid", "code_challenge", "", "code_challenge_method", "",
		}, more...)...)
	}
	parse := func(f form) error {
		_, err := w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default", f)
		return err
	}
	push := func(f form) (*state.AuthorizationRequest, error) {
		client := w.FSM.View().Client("default", "web")
		return w.svc.Engine.Push(t.Context(), w.FSM.View(), client, f)
	}

	require.NoError(t, parse(request()), "without demands")

	w.setTenantSettings(&state.TenantSettings{RequirePkce: true})
	w.assertError("no proof key", parse(request()), oauth.InvalidRequest)
	assert.NoError(t, parse(validRequest("client_id", "web", "scope", "openid")), "with a proof key")

	w.setTenantSettings(&state.TenantSettings{RequirePar: true})
	w.assertError("a request that was not pushed", parse(request()), oauth.InvalidRequest)
	r := must(push(request()))(t)
	err := parse(form{"client_id": {"web"}, "request_uri": {must(w.svc.Engine.SealPushed(w.FSM.View(), r))(t)}})
	assert.NoError(t, err, "a pushed request")
	_, err = push(validRequest("client_id", "web", "scope", "read", "redirect_uri", ""))
	w.assertError("FAPI 2.0 §5.3.2.2 a pushed request without redirect URI", err, oauth.InvalidRequest)

	w.setTenantSettings(&state.TenantSettings{RequireRequestObject: true})
	w.assertError("a request that is not signed", parse(request()), oauth.InvalidRequest)
	_, err = push(request())
	w.assertError("a pushed one that is not signed", err, oauth.InvalidRequest)

	s := newSigner(t)
	w.putSigningClient(t, s, func(*state.Client) {})
	err = parse(form{"client_id": {"signed"}, "request": {s.signJWT(t, map[string]any{"typ": "oauth-authz-req+jwt"}, w.requestObject(nil))}})
	assert.NoError(t, err, "a signed one")
}

// TestPlainPKCENeedsClientAndTenantPermission checks that the PKCE method "plain" must be enabled for both client and tenant, and
// still requires the correct verifier.
func TestPlainPKCENeedsClientAndTenantPermission(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.MustPropose(t, &command.PutClient{Client: &state.Client{
		Tenant: "default", Id: "old", AuthMethod: "none", GrantTypes: []string{"authorization_code"},
		RedirectUris: []string{callback}, Scopes: []string{"openid"}, SkipConsent: true, PkcePlainAllowed: true,
		Approval: &state.Approval{By: "ops"},
	}})
	parse := func(client, value, method string) error {
		_, err := w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default",
			validRequest("client_id", client, "scope", "openid", "code_challenge", value, "code_challenge_method", method))
		return err
	}

	w.assertError("where the tenant has it off", parse("old", verifier, "plain"), oauth.InvalidRequest)

	w.setTenantSettings(&state.TenantSettings{Wso2Compatibility: true})
	w.assertError("of another client", parse("spa", verifier, "plain"), oauth.InvalidRequest)
	w.assertError("no challenge", parse("old", "", "plain"), oauth.InvalidRequest)
	for _, bad := range []string{"x", verifier[:42], strings.Repeat("v", 129), verifier + "*", verifier + " ", verifier + "é"} {
		w.assertError(bad, parse("old", bad, "plain"), oauth.InvalidRequest)
	}

	code := w.mustGetCode("client_id", "old", "scope", "openid", "code_challenge", verifier, "code_challenge_method", "")
	_, err := w.redeem("old", code, "code_verifier", verifier+"x")
	w.assertError("another verifier", err, oauth.InvalidGrant)
	must(w.redeem("old", code))(t)

	code = w.mustGetCode("client_id", "old", "scope", "openid")
	_, err = w.redeem("old", code, "code_verifier", pkceChallenge())
	w.assertError("the challenge of S256 as if it were plain", err, oauth.InvalidGrant)
	must(w.redeem("old", code))(t)
}

func TestALoginUnderWayMeetsTightenedRules(t *testing.T) {
	t.Parallel()
	noPKCE := []string{"code_challenge", "", "code_challenge_method", ""}
	for name, tt := range map[string]struct {
		params   []string
		isPushed bool
		after    *state.TenantSettings
		change   func(*state.Client)
		code     oauth.Code
	}{
		"PKCE":                   {params: noPKCE, after: &state.TenantSettings{RequirePkce: true}},
		"PKCE of a pushed one":   {params: noPKCE, isPushed: true, change: func(c *state.Client) { c.RequirePkce = true }},
		"plain PKCE":             {params: []string{"code_challenge_method", "plain"}, after: &state.TenantSettings{}},
		"PAR":                    {after: &state.TenantSettings{RequirePar: true}},
		"signature":              {after: &state.TenantSettings{RequireRequestObject: true}},
		"signature of a pushed":  {isPushed: true, change: func(c *state.Client) { c.RequireRequestObject = true }},
		"response type":          {change: func(c *state.Client) { c.ResponseTypes = []string{"id_token"} }, code: oauth.UnauthorizedClient},
		"grant behind that type": {change: func(c *state.Client) { c.GrantTypes = []string{"refresh_token"} }, code: oauth.UnauthorizedClient},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			w.setTenantSettings(&state.TenantSettings{Wso2Compatibility: true})
			w.MustPropose(t, &command.PutClient{Client: &state.Client{
				Tenant: "default", Id: "web", AuthMethod: "client_secret_basic", GrantTypes: []string{"authorization_code"},
				RedirectUris: []string{callback}, Scopes: []string{"openid"}, SkipConsent: true, PkcePlainAllowed: true,
				Approval: &state.Approval{By: "ops"},
			}})

			client := w.FSM.View().Client("default", "web")
			f := validRequest(append([]string{"client_id", "web", "scope", "openid"}, tt.params...)...)
			if tt.isPushed {
				pushed := must(w.svc.Engine.Push(t.Context(), w.FSM.View(), client, f))(t)
				f = form{"client_id": {"web"}, "request_uri": {must(w.svc.Engine.SealPushed(w.FSM.View(), pushed))(t)}}
			}
			r := must(w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default", f))(t)
			require.Equal(t, authorize.Done, must(w.svc.Engine.Next(w.FSM.View(), r, w.who))(t))

			if tt.change == nil {
				w.setTenantSettings(tt.after)
			} else {
				client = proto.CloneOf(client)
				tt.change(client)
				w.MustPropose(t, &command.PutClient{Client: client, Expect: client.GetGeneration()})
			}

			_, err := w.svc.Engine.Next(w.FSM.View(), r, w.who)
			assert.ErrorIs(t, err, cmp.Or(tt.code, oauth.InvalidRequest))
		})
	}
}

func TestACodeWithoutPKCEEndsWhenItsClientBecomesPublic(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	setMethod := func(method string) {
		client := w.FSM.View().Client("default", "spa")
		client = proto.CloneOf(client)
		client.AuthMethod = method
		w.MustPropose(t, &command.PutClient{Client: client, Expect: client.GetGeneration()})
	}
	setMethod("client_secret_basic")
	code := w.mustGetCode("code_challenge", "", "code_challenge_method", "")
	setMethod("none")
	_, err := w.redeem("spa", code, "code_verifier", "")
	assert.ErrorIs(t, err, oauth.InvalidGrant)
}
