package integration

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/tokens"
)

// setTenantSettings replaces the tenant's settings.
func (w *testEnv) setTenantSettings(s *state.TenantSettings) {
	w.t.Helper()
	w.updateTenant(func(t *state.Tenant) { t.Settings = s })
}

// TestClientLifetimesOverrideTheTenants checks that client settings override tenant settings, and that the user token lifetime
// overrides the general lifetime.
func TestClientLifetimesOverrideTheTenants(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name      string
		tenant    *state.TenantSettings
		client    *state.Client
		own, user int64
	}{
		{name: "nothing said", own: 3600, user: 3600},
		{name: "the tenant's", tenant: &state.TenantSettings{AccessTokenLifetime: 60}, own: 60, user: 60},
		{name: "the tenant's for users", tenant: &state.TenantSettings{AccessTokenLifetime: 60, UserAccessTokenLifetime: 30}, own: 60, user: 30},
		{
			name: "the client's", tenant: &state.TenantSettings{AccessTokenLifetime: 60, UserAccessTokenLifetime: 30},
			client: &state.Client{AccessTokenLifetime: 20}, own: 20, user: 20,
		},
		{
			name: "the client's for users", tenant: &state.TenantSettings{UserAccessTokenLifetime: 30},
			client: &state.Client{AccessTokenLifetime: 20, UserAccessTokenLifetime: 10}, own: 20, user: 10,
		},
		{
			name: "beyond the limit", client: &state.Client{AccessTokenLifetime: 2 * tokens.MaxLifetime},
			own: tokens.MaxLifetime, user: tokens.MaxLifetime,
		},
		{
			name: "without an end, not allowed", tenant: &state.TenantSettings{AccessTokenLifetime: state.Never},
			own: tokens.MaxLifetime, user: tokens.MaxLifetime,
		},
		{
			name: "without an end, allowed", tenant: &state.TenantSettings{AllowNeverExpires: true},
			client: &state.Client{UserAccessTokenLifetime: state.Never}, own: 3600, user: state.Never,
		},
	} {
		tenant := &state.Tenant{Settings: tt.tenant}
		own, user := tokens.AccessLifetime(tenant, tt.client), tokens.UserLifetime(tenant, tt.client)
		assert.Equal(t, tt.own, own, tt.name)
		assert.Equal(t, tt.user, user, tt.name)
	}
}

// TestUnlimitedLifetimeNeedsTenantPermission checks that an unlimited lifetime needs the tenant's permission, and that the error says
// who can grant it. Such tokens are issued, stored and revoked normally. Removing the permission affects
// later tokens.
func TestUnlimitedLifetimeNeedsTenantPermission(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	never := clients.Seconds(clients.NeverExpires)
	endless := func(id string) *clients.Registration {
		return &clients.Registration{
			ClientID: id, Scope: "openid offline_access read", SkipConsent: true, IDTokenAlg: "ES256",
			RedirectURIs:        []string{"https://app.example/cb"},
			GrantTypes:          []string{"authorization_code", "refresh_token", "client_credentials"},
			AccessTokenLifetime: &never, RefreshLifetime: &never,
		}
	}

	for field, set := range map[string]func(*clients.Registration){
		"access_token_lifetime":      func(r *clients.Registration) { r.AccessTokenLifetime = &never },
		"user_access_token_lifetime": func(r *clients.Registration) { r.UserTokenLifetime = &never },
		"refresh_token_lifetime":     func(r *clients.Registration) { r.RefreshLifetime = &never },
	} {
		r := &clients.Registration{ClientID: "refused"}
		set(r)
		_, err := w.svc.Clients.Create(t.Context(), w.FSM.View(), "default", r)
		var refused *validation.FieldError
		require.ErrorAs(t, err, &refused, "%s without permission", field)
		assert.Equal(t, field, refused.Field, "%s without permission", field)
	}

	w.setTenantSettings(&state.TenantSettings{AllowNeverExpires: true})
	made := must(w.svc.Clients.Create(t.Context(), w.FSM.View(), "default", endless("endless")))(t)
	assert.EqualValues(t, clients.NeverExpires, *made.AccessTokenLifetime,
		"the client reads back as %v, %v", made.AccessTokenLifetime, made.RefreshLifetime)
	assert.EqualValues(t, clients.NeverExpires, *made.RefreshLifetime)

	w.secrets["endless"] = made.Secret()
	login := w.login("endless", "openid offline_access read")
	own := must(w.requestToken("endless", "client_credentials"))(t)
	assert.Equal(t, state.Never, login.ExpiresIn)
	assert.Equal(t, state.Never, own.ExpiresIn)

	// Three years later, the data needed to revoke it still exists.
	w.AdvanceClock(3 * 365 * 24 * time.Hour)
	assert.Equal(t, true, w.mustIntrospect(own.Token)["active"], "a token without an end has ended")
	assert.Equal(t, true, w.mustIntrospect(login.Token)["active"], "a token without an end has ended")
	next := must(w.requestToken("endless", "refresh_token", "refresh_token", string(login.Refresh)))(t)

	client := w.FSM.View().Client("default", "endless")
	require.NoError(t, w.svc.Revoker.RevokeToken(t.Context(), w.FSM.View(), client, string(own.Token)))
	w.AdvanceClock(40 * 365 * 24 * time.Hour)
	assert.Equal(t, false, w.mustIntrospect(own.Token)["active"], "a revocation has been forgotten before its token")

	// The operator removes the permission.
	w.setTenantSettings(&state.TenantSettings{})
	again := must(w.requestToken("endless", "refresh_token", "refresh_token", string(next.Refresh)))(t)
	assert.EqualValues(t, tokens.MaxLifetime, again.ExpiresIn)
	late := w.login("endless", "openid offline_access read")
	w.AdvanceClock(31 * 24 * time.Hour)
	out, err := w.requestToken("endless", "refresh_token", "refresh_token", string(late.Refresh))
	w.expectError("a refresh token of afterwards", out, err, oauth.InvalidGrant)

	off := false
	r := endless("endless")
	r.Enabled = &off
	_, err = w.svc.Clients.Update(t.Context(), w.FSM.View(), "default", "endless", r, 0)
	assert.NoError(t, err, "a client with such a lifetime can't be disabled any more")
}

// TestRefreshTokensOfATenantThatRotatesNone checks that a client's rotation setting overrides the tenant's.
func TestRefreshTokensOfATenantThatRotatesNone(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	yes, no := true, false
	w.setTenantSettings(&state.TenantSettings{RefreshRotation: &no})
	w.createClient("silent", func(*clients.Registration) {})
	w.createClient("rotating", func(r *clients.Registration) { r.RefreshRotation = &yes })
	for client, rotates := range map[string]bool{"silent": false, "rotating": true} {
		login := w.login(client, "offline_access read")
		next := must(w.requestToken(client, "refresh_token", "refresh_token", string(login.Refresh)))(t)
		if got := string(next.Refresh) != string(login.Refresh); got != rotates {
			t.Errorf("%s: a new refresh token: %v, want %v", client, got, rotates)
		}
	}
}

// TestATenantThatBindsTokens checks that no client gets a bearer token if its tenant requires bound tokens.
func TestATenantThatBindsTokens(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createClient("app", func(*clients.Registration) {})
	w.setTenantSettings(&state.TenantSettings{DpopBound: true})
	out, err := w.requestToken("app", "client_credentials")
	w.expectError("no proof", out, err, oauth.InvalidDPoPProof)
	w.useDPoPKey(testproof.New(t))
	assert.True(t, must(w.requestToken("app", "client_credentials"))(t).DPoP, "the token is not bound")
}

// TestBoundRefreshTokenSurvivesALostResponse checks that a client with DPoP can use its refresh token again
// after 30 seconds. Each use restarts the idle lifetime, although the token is not rotated.
func TestBoundRefreshTokenSurvivesALostResponse(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.setTenantSettings(&state.TenantSettings{RefreshIdleLifetime: 50})
	w.createClient("fapi", func(*clients.Registration) {})
	key := testproof.New(t)
	w.useDPoPKey(key)
	token := string(w.login("fapi", "read offline_access").Refresh)
	for range 3 {
		w.AdvanceClock(30 * time.Second)
		w.useDPoPKey(key)
		out := must(w.requestToken("fapi", "refresh_token", "refresh_token", token))(t)
		assert.Equal(t, token, string(out.Refresh), "requests-oauth2client 1.8.0 forgets a token that is not sent again")
	}
	w.AdvanceClock(50 * time.Second)
	w.useDPoPKey(key)
	out, err := w.requestToken("fapi", "refresh_token", "refresh_token", token)
	w.expectError("a token that was idle for its idle lifetime", out, err, oauth.InvalidGrant)
}

func TestRequiringAProofEndsAPublicClientsUnboundRefreshTokens(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createPublicClient("app")
	w.allowPassword()
	login := func(key *testproof.Key) string {
		w.useDPoPKey(key)
		return string(must(w.requestWithoutSecret("password", "client_id", "app", "username", "alice", "password", phrase))(t).Refresh)
	}
	key := testproof.New(t)
	unbound, bound := login(nil), login(key)
	w.updateTenant(func(t *state.Tenant) {
		t.Settings = &state.TenantSettings{GrantTypes: t.Settings.GetGrantTypes(), DpopBound: true}
	})
	w.useDPoPKey(key)
	out, err := w.requestWithoutSecret("refresh_token", "client_id", "app", "refresh_token", unbound)
	w.expectError("a token from a login without a proof", out, err, oauth.InvalidGrant)
	w.useDPoPKey(key)
	must(w.requestWithoutSecret("refresh_token", "client_id", "app", "refresh_token", bound))(t)
}

func TestAnOfflineTokenWithoutASessionEndsWithItsScope(t *testing.T) {
	t.Parallel()
	const scope = "read offline_access"
	w := newTestEnv(t)
	w.createClient("app", func(*clients.Registration) {})
	w.allowPassword()
	refresh := func(out *grants.Response) (*grants.Response, error) {
		return w.requestToken("app", "refresh_token", "refresh_token", string(out.Refresh), "scope", "read")
	}
	byPassword := func(scope string) *grants.Response {
		return must(w.requestToken("app", "password", "username", "alice", "password", phrase, "scope", scope))(t)
	}
	online := byPassword("read")
	offline := map[string]*grants.Response{
		"password": must(refresh(byPassword(scope)))(t),
		"device":   must(w.requestToken("app", string(oauth.GrantDeviceCode), "device_code", w.approvedDeviceCode("app", scope)))(t),
		"CIBA":     must(w.requestToken("app", string(oauth.GrantCIBA), "auth_req_id", w.approvedCIBARequest("app", scope)))(t),
	}
	w.updateClient("app", func(c *state.Client) { c.Scopes = []string{"read"} })
	for grant, token := range offline {
		out, err := refresh(token)
		w.expectError(grant, out, err, oauth.InvalidGrant)
	}
	must(refresh(online))(t)
}

func TestOnlyOfflineTokensGetTheOfflineLifetimes(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createClient("sync", func(r *clients.Registration) {
		r.RefreshIdleLifetime = new(clients.Seconds(100))
		r.RefreshLifetime = new(clients.Seconds(200))
		r.OfflineIdleLifetime = new(clients.Seconds(400))
		r.OfflineLifetime = new(clients.Seconds(700))
	})
	refresh := func(out *grants.Response) (*grants.Response, error) {
		return w.requestToken("sync", "refresh_token", "refresh_token", string(out.Refresh))
	}
	online, used, unused := w.login("sync", "read"), w.login("sync", "read offline_access"), w.login("sync", "read offline_access")
	w.AdvanceClock(150 * time.Second)
	out, err := refresh(online)
	w.expectError("an idle token without offline_access", out, err, oauth.InvalidGrant)
	used = must(refresh(used))(t)
	w.AdvanceClock(300 * time.Second)
	out, err = refresh(unused)
	w.expectError("an idle offline token", out, err, oauth.InvalidGrant)
	used = must(refresh(used))(t)
	w.AdvanceClock(300 * time.Second)
	out, err = refresh(used)
	w.expectError("an offline token after its lifetime", out, err, oauth.InvalidGrant)
}
