package integration

import (
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/grants/pending"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
)

func (h *deviceEnv) postBackchannel(pairs ...string) *response {
	h.t.Helper()
	form := url.Values{"scope": {"openid read"}, "login_hint": {"alice"}, "binding_message": {"W4SCT"}}
	for i := 0; i < len(pairs); i += 2 {
		form.Del(pairs[i])
		if pairs[i+1] != "" {
			form.Set(pairs[i], pairs[i+1])
		}
	}
	return h.do(h.t, "POST", oauthapi.BackchannelPath, form.Encode(), "Authorization", basicAuth("bank", h.secret))
}

func (h *deviceEnv) mustStartBackchannel(pairs ...string) string {
	h.t.Helper()
	resp := h.postBackchannel(pairs...)
	resp.expectStatus(h.t, 200, "")
	id, _ := resp.json["auth_req_id"].(string)
	return id
}

// decideBackchannel approves or denies u1's only pending CIBA request.
func (h *deviceEnv) decideBackchannel(allow bool) {
	h.t.Helper()
	waits, err := h.svc.Pending.ListPending(h.view(), "default", "u1")
	require.NoError(h.t, err)
	require.Len(h.t, waits, 1)
	_, hash, err := h.svc.Pending.BackchannelOf(h.view(), "default", "u1", waits[0].GetId())
	require.NoError(h.t, err)
	login, r := h.currentLogin(), h.svc.Engine.BeginApproval(h.view(), "default", authorize.PageRequests)
	require.NoError(h.t, h.svc.Engine.AttachBackchannel(h.view(), r, login, waits[0]))
	err = h.svc.Pending.DecideBackchannel(h.t.Context(), "default", "u1", hash, h.buildAuthorization(r, login, allow))
	require.NoError(h.t, err)
}

func (h *deviceEnv) pollBackchannel(n *node, id string) *response {
	h.t.Helper()
	return n.do(h.t, "POST", oauthapi.TokenPath, "grant_type="+url.QueryEscape(cibaGrant)+"&auth_req_id="+url.QueryEscape(id),
		"Authorization", basicAuth("bank", h.secret))
}

// TestBackchannelRequestsAreValidated checks the validation of client, user and parameters (CIBA Core §7.1, §13).
func TestBackchannelRequestsAreValidated(t *testing.T) {
	t.Parallel()
	h := newDeviceEnv(t)
	h.must(t, &command.PutUser{User: &state.User{Tenant: "default", Id: "u2", Username: "bob", Key: "bob", Disabled: true}})

	resp := h.postBackchannel("requested_expiry", "120")
	resp.expectStatus(t, 200, "")
	assert.Subset(t, resp.json, map[string]any{"expires_in": 120.0, "interval": 5.0})
	assert.NotNil(t, resp.json["auth_req_id"])

	for name, tt := range map[string]struct {
		pairs  []string
		code   string
		status int
	}{
		"no hint":                         {[]string{"login_hint", ""}, "invalid_request", 400},
		"two hints":                       {[]string{"id_token_hint", "x"}, "invalid_request", 400},
		"a login_hint_token":              {[]string{"login_hint_token", "x"}, "invalid_request", 400},
		"a forged id_token_hint":          {[]string{"login_hint", "", "id_token_hint", "x.y.z"}, "invalid_request", 400},
		"an unknown user":                 {[]string{"login_hint", "nobody"}, "unknown_user_id", 400},
		"a hint that can be no name":      {[]string{"login_hint", strings.Repeat("x", 2000)}, "unknown_user_id", 400},
		"a disabled user":                 {[]string{"login_hint", "bob"}, "unknown_user_id", 400},
		"no openid":                       {[]string{"scope", "read"}, "invalid_scope", 400},
		"no scope":                        {[]string{"scope", ""}, "invalid_scope", 400},
		"a scope that it may not have":    {[]string{"scope", "openid admin"}, "invalid_scope", 400},
		"a signed request":                {[]string{"request", "x.y.z"}, "invalid_request", 400},
		"an expiry that is none":          {[]string{"requested_expiry", "-1"}, "invalid_request", 400},
		"a binding message of two lines":  {[]string{"binding_message", "a\nb"}, "invalid_request", 400},
		"one that turns the text round":   {[]string{"binding_message", "a\u202eb"}, "invalid_binding_message", 400},
		"one that is too long":            {[]string{"binding_message", strings.Repeat("x", 65)}, "invalid_binding_message", 400},
		"acr_values without end":          {[]string{"acr_values", strings.Repeat("x ", 300)}, "invalid_request", 400},
		"a resource that it has not":      {[]string{"resource", "https://api.example"}, "invalid_target", 400},
		"a message in letters of its own": {[]string{"binding_message", "Zahlung über 5 €"}, "", 200},
	} {
		t.Log(name)
		h.postBackchannel(tt.pairs...).expectStatus(t, tt.status, tt.code)
	}

	resp = h.postBackchannel("requested_expiry", "1000000")
	assert.Equal(t, 600.0, resp.json["expires_in"], "answer %s", resp.text)

	// CIBA rejects public clients and clients that omit their secret.
	h.must(t, &command.PutClient{
		Client: &state.Client{Tenant: "default", Id: "pub", AuthMethod: "none", GrantTypes: []string{cibaGrant}, Scopes: []string{"openid"}},
	})
	h.do(t, "POST", oauthapi.BackchannelPath, "client_id=pub&scope=openid&login_hint=alice").expectStatus(t, 400, "unauthorized_client")
	h.do(t, "POST", oauthapi.TokenPath, "grant_type="+url.QueryEscape(cibaGrant)+"&client_id=pub&auth_req_id=x").expectStatus(t,
		400, "unauthorized_client")
	h.do(t, "POST", oauthapi.BackchannelPath, "client_id=bank&scope=openid&login_hint=alice").expectStatus(t, 401, "invalid_client")
	h.do(t, "POST", oauthapi.BackchannelPath, "client_id=tv&scope=openid&login_hint=alice").expectStatus(t, 400, "unauthorized_client")
}

// TestBackchannelFlowIssuesTokens runs a full CIBA flow with login_hint, and another with the resulting ID token as
// the hint.
func TestBackchannelFlowIssuesTokens(t *testing.T) {
	t.Parallel()
	h := newDeviceEnv(t)
	id := h.mustStartBackchannel()
	h.pollBackchannel(h.node, id).expectStatus(t, 400, "authorization_pending")
	h.advanceClock(time.Second)
	h.pollBackchannel(h.node, id).expectStatus(t, 400, "slow_down")
	h.decideBackchannel(true)
	resp := h.pollBackchannel(h.node, id)
	resp.expectStatus(t, 200, "")
	token, _ := resp.json["id_token"].(string)
	require.NotEmpty(t, token, resp.text)
	require.NotNil(t, resp.json["refresh_token"])
	require.Equal(t, "openid read", resp.json["scope"])
	h.pollBackchannel(h.node, id).expectStatus(t, 400, "invalid_grant")

	again := h.mustStartBackchannel("login_hint", "", "id_token_hint", token)
	h.decideBackchannel(false)
	h.pollBackchannel(h.node, again).expectStatus(t, 400, "access_denied")
	// Another client's ID token is not a valid hint.
	h.createClient(t, clients.Registration{ClientID: "bank2", GrantTypes: []string{cibaGrant}, Scope: "openid"})
	secret, err := h.svc.Clients.RotateSecret(t.Context(), h.view(), "default", "bank2", clients.UntilNext, 0)
	require.NoError(t, err)
	auth := basicAuth("bank2", secret.Secret())
	h.do(t, "POST", oauthapi.BackchannelPath, "scope=openid&id_token_hint="+url.QueryEscape(token), "Authorization", auth).expectStatus(t,
		400, "invalid_request")
	third := h.mustStartBackchannel()
	h.decideBackchannel(true)
	h.do(t, "POST", oauthapi.TokenPath, "grant_type="+url.QueryEscape(cibaGrant)+"&auth_req_id="+third,
		"Authorization", auth).expectStatus(t, 400, "invalid_grant")
	h.pollBackchannel(h.node, third).expectStatus(t, 200, "")

	late := h.mustStartBackchannel("requested_expiry", "60")
	h.advanceClock(time.Minute)
	h.pollBackchannel(h.node, late).expectStatus(t, 400, "expired_token")
	device, _ := h.mustStartDevice("tv")
	h.pollBackchannel(h.node, device).expectStatus(t, 400, "invalid_grant")
	h.poll(late).expectStatus(t, 400, "invalid_grant")
}

// TestABackchannelRequestIsRedeemedOnce checks that only one of a hundred redemptions across three nodes
// succeeds.
func TestABackchannelRequestIsRedeemedOnce(t *testing.T) {
	t.Parallel()
	h := newDeviceEnv(t)
	nodes := []*node{h.node, serve(t, h.testEnv), serve(t, h.testEnv)}
	id := h.mustStartBackchannel()
	h.decideBackchannel(true)
	var won atomic.Int64
	var all sync.WaitGroup
	for i := range 100 {
		all.Go(func() {
			if resp := h.pollBackchannel(nodes[i%3], id); resp.status == 200 {
				won.Add(1)
			} else if resp.errorCode() != "invalid_grant" {
				t.Errorf("%d %s", resp.status, resp.text)
			}
		})
	}
	all.Wait()
	assert.EqualValues(t, 1, won.Load())
}

// TestPendingBackchannelRequestsPerUserAreLimited checks that the number of pending CIBA requests per user is limited.
func TestPendingBackchannelRequestsPerUserAreLimited(t *testing.T) {
	t.Parallel()
	h := newDeviceEnv(t)
	for range 16 {
		h.mustStartBackchannel()
	}
	h.postBackchannel().expectStatus(t, 403, "access_denied")
	h.advanceClock(pending.BackchannelLifetime * time.Second)
	h.mustStartBackchannel()
	h.decideBackchannel(false)
}

// TestBackchannelRequestCanRequireASecondFactor checks that acr_values can require a second factor.
func TestBackchannelRequestCanRequireASecondFactor(t *testing.T) {
	t.Parallel()
	h := newDeviceEnv(t)
	h.mustStartBackchannel("acr_values", authorize.ACRFactors)
	waits, err := h.svc.Pending.ListPending(h.view(), "default", "u1")
	require.NoError(t, err)
	require.Len(t, waits, 1)
	r := h.svc.Engine.BeginApproval(h.view(), "default", authorize.PageRequests)
	require.NoError(t, h.svc.Engine.AttachBackchannel(h.view(), r, h.currentLogin(), waits[0]))
	step, err := h.svc.Engine.Next(h.view(), r, h.currentLogin())
	assert.Equal(t, authorize.Factor, step)
	assert.NoError(t, err)
	h.signIn("pwd", "otp", "mfa")
	h.decideBackchannel(true)
}
