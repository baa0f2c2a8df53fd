package integration

import (
	"fmt"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/grants/pending"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

const (
	deviceGrant = string(oauth.GrantDeviceCode)
	cibaGrant   = string(oauth.GrantCIBA)
)

// deviceEnv is a node with the logged-in user u1, the public clients "tv" and "other", and the confidential
// client "bank".
type deviceEnv struct {
	*node
	t      *testing.T
	secret string // secret of the client "bank"
}

func newDeviceEnv(t *testing.T) *deviceEnv {
	t.Helper()
	h := &deviceEnv{node: start(t), t: t}
	h.must(t, &command.PutUser{User: &state.User{Tenant: "default", Id: "u1", Username: "alice", Key: "alice"}})
	h.signIn("pwd")
	for _, id := range []string{"tv", "other"} {
		h.createClient(t, clients.Registration{
			ClientID: id, AuthMethod: "none", GrantTypes: []string{deviceGrant, "refresh_token"}, Scope: "openid profile read", IDTokenAlg: "ES256",
		})
	}
	h.secret = h.createClient(t, clients.Registration{
		ClientID: "bank", GrantTypes: []string{deviceGrant, cibaGrant, "refresh_token"}, Scope: "openid profile read", IDTokenAlg: "ES256",
	})
	return h
}

// signIn gives u1 a new session, in place of any other.
func (h *deviceEnv) signIn(amr ...string) {
	h.t.Helper()
	user, err := h.view().User("default", "u1")
	require.NoError(h.t, err)
	require.NotNil(h.t, user)
	if _, err := teststate.Required(h.view().Session("default", "s1")); err == nil {
		h.must(h.t, &command.EndSession{Tenant: "default", Id: "s1"})
	}
	h.must(h.t, &command.PutSession{UserGeneration: user.GetGeneration(), Session: &state.Session{
		Tenant: "default", Id: "s1", User: "u1", Secret: make([]byte, 32), AuthTime: h.now().Unix(), Amr: amr,
		Acr: authorize.ACRPassword, ExpiresAt: h.now().Unix() + 7200,
	}})
}

func (h *deviceEnv) currentLogin() authorize.CurrentLogin {
	h.t.Helper()
	s, err1 := teststate.Required(h.view().Session("default", "s1"))
	u, err2 := teststate.Required(h.view().User("default", "u1"))
	require.NoError(h.t, err1)
	require.NoError(h.t, err2)
	return authorize.CurrentLogin{Session: s, User: u}
}

// mustStartDevice starts a device authorization and returns the device code and user code.
func (h *deviceEnv) mustStartDevice(client string, pairs ...string) (device, user string) {
	h.t.Helper()
	form := url.Values{"client_id": {client}, "scope": {"openid read"}}
	for i := 0; i < len(pairs); i += 2 {
		form.Set(pairs[i], pairs[i+1])
	}
	resp := h.do(h.t, "POST", oauthapi.DeviceAuthorizationPath, form.Encode())
	resp.expectStatus(h.t, 200, "")
	device, _ = resp.json["device_code"].(string)
	user, _ = resp.json["user_code"].(string)
	return device, user
}

// decideDevice approves or denies a user code as u1, following the same steps as the web pages.
func (h *deviceEnv) decideDevice(user string, allow bool) {
	h.t.Helper()
	code, ok := pending.NormalizeUserCode(user)
	require.True(h.t, ok, "%q is no code", user)
	login, r := h.currentLogin(), h.svc.Engine.BeginApproval(h.view(), "default", authorize.PageDevice)
	d, hash, err := h.svc.Pending.DeviceByUserCode(h.t.Context(), "default", code, "u1", "192.0.2.1")
	require.NoError(h.t, err)
	require.NoError(h.t, h.svc.Engine.AttachDevice(h.view(), r, login, d, hash))
	err = h.svc.Pending.DecideDevice(h.t.Context(), "default", hash, h.buildAuthorization(r, login, allow))
	require.NoError(h.t, err)
}

func (h *deviceEnv) buildAuthorization(r *state.AuthorizationRequest, login authorize.CurrentLogin, allow bool) *state.Authorization {
	h.t.Helper()
	step, err := h.svc.Engine.Next(h.view(), r, login)
	require.NoError(h.t, err)
	require.Equal(h.t, authorize.Page, step)
	if !allow {
		return nil
	}
	old, _ := h.view().Consent("default", "u1", r.GetClientId())
	h.must(h.t, &command.PutConsent{Expect: old.GetGeneration(), Consent: &state.Consent{
		Tenant: "default", User: "u1", ClientId: r.GetClientId(), Scopes: strings.Fields(r.GetScope()),
	}})
	a, err := h.svc.Engine.ApproveRequest(h.view(), r, login)
	require.NoError(h.t, err)
	return a
}

// pollAt polls the token endpoint of node n.
func (h *deviceEnv) pollAt(n *node, client, device string, header ...string) *response {
	h.t.Helper()
	return n.do(h.t, "POST", oauthapi.TokenPath,
		"grant_type="+url.QueryEscape(deviceGrant)+"&client_id="+client+"&device_code="+url.QueryEscape(device), header...)
}

func (h *deviceEnv) poll(device string) *response {
	h.t.Helper()
	return h.pollAt(h.node, "tv", device)
}

// countProposals returns a counter of the commands proposed from now on.
func (h *deviceEnv) countProposals() *atomic.Int64 {
	n := new(atomic.Int64)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.propose = func(command.Command) error {
		n.Add(1)
		return nil
	}
	return n
}

// TestDeviceAuthorizationReturnsCodes checks the device authorization response (RFC 8628 §3.2) and its errors.
func TestDeviceAuthorizationReturnsCodes(t *testing.T) {
	t.Parallel()
	h := newDeviceEnv(t)
	resp := h.do(t, "POST", oauthapi.DeviceAuthorizationPath, "client_id=tv&scope=openid+read")
	resp.expectStatus(t, 200, "")
	code, _ := resp.json["user_code"].(string)
	assert.Equal(t, issuer+"/device", resp.json["verification_uri"], "answer %s", resp.text)
	assert.Equal(t, issuer+"/device?user_code="+code, resp.json["verification_uri_complete"])
	assert.Equal(t, 600.0, resp.json["expires_in"])
	assert.Equal(t, 5.0, resp.json["interval"])
	require.Len(t, code, 11)
	assert.EqualValues(t, '-', code[5])

	metadata := h.do(t, "GET", oauthapi.MetadataPath, "").json
	assert.Equal(t, issuer+oauthapi.DeviceAuthorizationPath, metadata["device_authorization_endpoint"])
	assert.Equal(t, issuer+oauthapi.BackchannelPath, metadata["backchannel_authentication_endpoint"])
	assert.Equal(t, false, metadata["backchannel_user_code_parameter_supported"])
	assert.NotNil(t, metadata["backchannel_token_delivery_modes_supported"])

	for name, tt := range map[string]struct {
		form, code string
		status     int
	}{
		"no client":                    {"scope=read", "invalid_client", 401},
		"an unknown client":            {"client_id=nobody", "invalid_client", 401},
		"a client without proof":       {"client_id=bank", "invalid_client", 401},
		"a scope that it may not have": {"client_id=tv&scope=admin", "invalid_scope", 400},
		"a resource that it has not":   {"client_id=tv&resource=https%3A%2F%2Fapi.example", "invalid_target", 400},
		"a dpop_jkt that is no digest": {"client_id=tv&dpop_jkt=short", "invalid_request", 400},
		"details of a type not known":  {"client_id=tv&authorization_details=%5B%5D", "invalid_authorization_details", 400},
		"a parameter twice":            {"client_id=tv&scope=read&scope=read", "invalid_request", 400},
		"a client of other grants":     {"client_id=plain", "unauthorized_client", 400},
	} {
		if strings.Contains(tt.form, "plain") {
			h.createClient(t, clients.Registration{ClientID: "plain", AuthMethod: "none", GrantTypes: []string{}})
		}
		t.Log(name)
		h.do(t, "POST", oauthapi.DeviceAuthorizationPath, tt.form).expectStatus(t, tt.status, tt.code)
	}
}

// TestADeviceGetsItsTokens checks that an approved device gets access, ID and refresh tokens. The refresh
// token must survive a logout in the browser.
func TestADeviceGetsItsTokens(t *testing.T) {
	t.Parallel()
	h := newDeviceEnv(t)
	device, user := h.mustStartDevice("tv")
	h.poll(device).expectStatus(t, 400, "authorization_pending")
	h.decideDevice(user, true)
	h.must(t, &command.EndSession{Tenant: "default", Id: "s1"})
	resp := h.poll(device)
	resp.expectStatus(t, 200, "")
	refresh, _ := resp.json["refresh_token"].(string)
	require.NotEmpty(t, refresh, resp.text)
	require.NotNil(t, resp.json["id_token"])
	require.Equal(t, "openid read", resp.json["scope"])
	next := h.do(t, "POST", oauthapi.TokenPath, "grant_type=refresh_token&client_id=tv&refresh_token="+refresh)
	next.expectStatus(t, 200, "")
	last, _ := next.json["refresh_token"].(string)

	// Ending all of the user's logins also ends this one.
	u, _ := h.view().User("default", "u1")
	h.advanceClock(time.Second)
	h.must(t, &command.PutUser{User: u, Expect: u.GetGeneration(), EndLogins: true})
	h.do(t, "POST", oauthapi.TokenPath, "grant_type=refresh_token&client_id=tv&refresh_token="+last).expectStatus(t, 400, "invalid_grant")
}

// TestDeviceTokenCarriesDetailsAndResources checks that authorization_details and resources reach the token (RFC
// 9396, RFC 8707).
func TestDeviceTokenCarriesDetailsAndResources(t *testing.T) {
	t.Parallel()
	h := newDeviceEnv(t)
	tenant := h.view().Tenant("default")
	h.must(t, &command.PutTenant{
		Expect: tenant.GetGeneration(), Tenant: &state.Tenant{Id: "default", Settings: &state.TenantSettings{DetailsTypes: []string{"payment"}}},
	})
	h.createClient(t, clients.Registration{
		ClientID: "till", AuthMethod: "none", GrantTypes: []string{deviceGrant}, Scope: "openid read", IDTokenAlg: "ES256",
		DetailsTypes: []string{"payment"}, Resources: []string{"https://api.example"},
	})
	const payment = `[{"type":"payment","amount":5}]`
	device, user := h.mustStartDevice("till", "authorization_details", payment, "resource", "https://api.example")
	h.decideDevice(user, true)
	extra := h.do(t, "POST", oauthapi.TokenPath, url.Values{
		"grant_type": {deviceGrant}, "client_id": {"till"}, "device_code": {device}, "authorization_details": {`[{"type":"payment","amount":6}]`},
	}.Encode())
	extra.expectStatus(t, 400, "invalid_authorization_details")
	resp := h.pollAt(h.node, "till", device)
	resp.expectStatus(t, 200, "")
	assert.Contains(t, resp.text, `"authorization_details":`+payment)
	token, _ := resp.json["access_token"].(string)
	parsed, err := verify.Parse(token)
	require.NoError(t, err)
	require.Len(t, parsed.Claims.Audience, 1)
	assert.Equal(t, "https://api.example", parsed.Claims.Audience[0])
}

// TestLockoutLeavesDeviceTokensValid checks that an account lockout does not affect a device's existing tokens.
// New tokens must wait until the lock ends.
func TestLockoutLeavesDeviceTokensValid(t *testing.T) {
	t.Parallel()
	h := newDeviceEnv(t)
	device, user := h.mustStartDevice("tv")
	h.decideDevice(user, true)
	refresh, _ := h.poll(device).json["refresh_token"].(string)
	second, user := h.mustStartDevice("tv")
	h.decideDevice(user, true)
	for range 3 {
		h.must(t, &command.RecordAttempt{Tenant: "default", User: "u1", Limit: 3, Window: 60_000, Lock: 60_000})
	}
	h.do(t, "POST", oauthapi.TokenPath, "grant_type=refresh_token&client_id=tv&refresh_token="+refresh).expectStatus(t, 200, "")
	h.poll(second).expectStatus(t, 400, "invalid_grant")
	h.advanceClock(time.Minute)
	h.poll(second).expectStatus(t, 200, "")
}

// TestDeviceCodeIsBoundToTenantAndEpoch checks that a device code is invalid in another tenant, and after a
// restore, which may lose the record of its use.
func TestDeviceCodeIsBoundToTenantAndEpoch(t *testing.T) {
	t.Parallel()
	h := newDeviceEnv(t)
	h.must(t, &command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	h.createTenantClient(t, "acme", clients.Registration{
		ClientID: "tv", AuthMethod: "none", GrantTypes: []string{deviceGrant}, Scope: "openid read",
	})
	device, user := h.mustStartDevice("tv")
	h.decideDevice(user, true)
	h.do(t, "POST", "/t/acme"+oauthapi.TokenPath, "grant_type="+url.QueryEscape(deviceGrant)+"&client_id=tv&device_code="+device).
		expectStatus(t, 400, "invalid_grant")
	v := h.view()
	over := func(end int64, epoch uint64) bool {
		return h.svc.Pending.IsExpired(v, &state.DeviceRequest{Tenant: "default", ClientId: "tv", ExpiresAt: end, Epoch: epoch, Head: v.Head()})
	}
	end := h.now().Unix() + 60
	assert.False(t, over(end, v.Epoch()), "a request is over by its time and by another history, and by nothing else")
	assert.True(t, over(end, v.Epoch()+1), "a request is over by its time and by another history, and by nothing else")
	assert.True(t, over(end-60, v.Epoch()), "a request is over by its time and by another history, and by nothing else")
	h.poll(device).expectStatus(t, 200, "")
}

// TestDevicePollReportsEachState polls before approval, too quickly, and after denial, expiry and success.
func TestDevicePollReportsEachState(t *testing.T) {
	t.Parallel()
	h := newDeviceEnv(t)
	device, user := h.mustStartDevice("tv")
	h.poll(device).expectStatus(t, 400, "authorization_pending")
	h.advanceClock(time.Second)
	h.poll(device).expectStatus(t, 400, "slow_down")
	h.poll(device).expectStatus(t, 400, "slow_down") // a repeat adds nothing
	h.advanceClock(6 * time.Second)                  // 5 were enough before, now it is 10
	h.poll(device).expectStatus(t, 400, "slow_down")
	h.advanceClock(15 * time.Second)
	h.poll(device).expectStatus(t, 400, "authorization_pending")
	h.decideDevice(user, true)
	h.poll(device).expectStatus(t, 200, "")
	h.poll(device).expectStatus(t, 400, "invalid_grant")

	denied, user := h.mustStartDevice("tv")
	h.decideDevice(user, false)
	h.poll(denied).expectStatus(t, 400, "access_denied")
	h.poll(denied).expectStatus(t, 400, "access_denied")

	late, _ := h.mustStartDevice("tv")
	allowed, user := h.mustStartDevice("tv")
	h.decideDevice(user, true)
	h.advanceClock((pending.DeviceLifetime - 1) * time.Second)
	h.poll(late).expectStatus(t, 400, "authorization_pending") // to its last second
	h.advanceClock(time.Second)
	h.poll(late).expectStatus(t, 400, "expired_token")
	h.poll(allowed).expectStatus(t, 400, "expired_token")
	h.must(t, &command.Expire{UpTo: h.clock.Load(), Limit: 1000})
	h.poll(late).expectStatus(t, 400, "expired_token")
	h.advanceClock(time.Hour)
	h.must(t, &command.Expire{UpTo: h.clock.Load(), Limit: 1000})
	h.poll(late).expectStatus(t, 400, "invalid_grant")
}

// TestDevicePollsAreLimitedAcrossNodes checks that an early poll gets slow_down on any node. Only one of a hundred
// concurrent polls across three nodes gets tokens.
func TestDevicePollsAreLimitedAcrossNodes(t *testing.T) {
	t.Parallel()
	h := newDeviceEnv(t)
	second, third := serve(t, h.testEnv), serve(t, h.testEnv)
	device, user := h.mustStartDevice("tv")
	h.poll(device).expectStatus(t, 400, "authorization_pending")
	h.advanceClock(2 * time.Second)
	h.pollAt(second, "tv", device).expectStatus(t, 400, "slow_down")
	h.advanceClock(10 * time.Second)
	h.pollAt(third, "tv", device).expectStatus(t, 400, "authorization_pending")
	h.decideDevice(user, true)

	var won, lost atomic.Int64
	var all sync.WaitGroup
	for i := range 100 {
		all.Go(func() {
			resp := h.pollAt([]*node{h.node, second, third}[i%3], "tv", device)
			switch {
			case resp.status == 200:
				won.Add(1)
			case resp.errorCode() == "invalid_grant":
				lost.Add(1)
			default:
				t.Errorf("%d %s", resp.status, resp.text)
			}
		})
	}
	all.Wait()
	assert.EqualValues(t, 1, won.Load())
	assert.EqualValues(t, 99, lost.Load())
}

// TestPollsWriteLittle checks that timely polls to one node cause one write, and early polls about a dozen in
// total. Polls for decided or unknown requests cause none.
func TestPollsWriteLittle(t *testing.T) {
	t.Parallel()
	h := newDeviceEnv(t)
	device, user := h.mustStartDevice("tv")
	n := h.countProposals()
	for range 20 {
		h.poll(device).expectStatus(t, 400, "authorization_pending")
		h.advanceClock(5 * time.Second)
	}
	assert.EqualValues(t, 1, n.Load())
	for range 50 {
		h.poll(device)
	}
	got := n.Load()
	assert.LessOrEqual(t, got, int64(13), "%d writes for 50 polls without a pause", got)
	h.decideDevice(user, true)
	h.poll(device).expectStatus(t, 200, "")
	n.Store(0)
	for range 10 {
		h.poll(device).expectStatus(t, 400, "invalid_grant")
		h.poll("krd1_"+strings.Repeat("A", 43)).expectStatus(t, 400, "invalid_grant")
	}
	if n.Load() != 0 {
		t.Errorf("%d writes for polls of what is used or unknown", n.Load())
	}
}

// TestDeviceCodeIsBoundToItsClient checks that another client, including one recreated with the same ID, can neither
// redeem nor invalidate a device code.
func TestDeviceCodeIsBoundToItsClient(t *testing.T) {
	t.Parallel()
	h := newDeviceEnv(t)
	device, user := h.mustStartDevice("tv")
	h.decideDevice(user, true)
	h.pollAt(h.node, "other", device).expectStatus(t, 400, "invalid_grant")
	h.do(t, "POST", oauthapi.TokenPath, "grant_type="+url.QueryEscape(deviceGrant)+"&device_code="+device,
		"Authorization", basicAuth("bank", h.secret)).expectStatus(t, 400, "invalid_grant")
	h.poll(device).expectStatus(t, 200, "")

	device, user = h.mustStartDevice("tv")
	h.decideDevice(user, true)
	h.advanceClock(time.Second)
	old := h.view().Client("default", "tv")
	h.must(t, &command.DeleteClient{Tenant: "default", Id: "tv", Expect: old.GetGeneration()})
	h.createClient(t, clients.Registration{ClientID: "tv", AuthMethod: "none", GrantTypes: []string{deviceGrant}, Scope: "openid read"})
	h.poll(device).expectStatus(t, 400, "invalid_grant")

	h.do(t, "POST", oauthapi.TokenPath, "grant_type="+url.QueryEscape(deviceGrant)+"&client_id=bank&device_code="+device).expectStatus(t,
		401, "invalid_client")
	h.do(t, "POST", oauthapi.TokenPath, "grant_type="+url.QueryEscape(deviceGrant)+"&client_id=tv").expectStatus(t, 400, "invalid_request")
}

// TestDeviceCodeIsNoOtherCredential checks that device codes are not interchangeable with other codes or tokens.
func TestDeviceCodeIsNoOtherCredential(t *testing.T) {
	t.Parallel()
	h := newDeviceEnv(t)
	h.createClient(t, clients.Registration{
		ClientID: "all", AuthMethod: "none", GrantTypes: []string{deviceGrant, "refresh_token", "authorization_code"},
		ResponseTypes: []string{"code"},
		RedirectURIs:  []string{"https://a.example/cb"}, Scope: "openid read", IDTokenAlg: "ES256",
	})

	device, user := h.mustStartDevice("all")
	h.decideDevice(user, true)
	another, code := h.mustStartDevice("all")
	h.decideDevice(code, true)
	refresh, _ := h.pollAt(h.node, "all", another).json["refresh_token"].(string)
	require.NotEmpty(t, refresh, "no refresh token")

	for _, form := range []string{
		"grant_type=refresh_token&client_id=all&refresh_token=" + device,
		"grant_type=authorization_code&client_id=all&redirect_uri=https%3A%2F%2Fa.example%2Fcb&code=" + device,
		"grant_type=" + url.QueryEscape(deviceGrant) + "&client_id=all&device_code=" + refresh,
		"grant_type=" + url.QueryEscape(deviceGrant) + "&client_id=all&device_code=" + user,
		"grant_type=" + url.QueryEscape(deviceGrant) + "&client_id=all&device_code=krb1_" + device[5:],
		"grant_type=" + url.QueryEscape(deviceGrant) + "&client_id=all&device_code=" + device[5:],
		"grant_type=" + url.QueryEscape(deviceGrant) + "&client_id=all&device_code=" + strings.Repeat("krd1_", 2000),
	} {
		h.do(t, "POST", oauthapi.TokenPath, form).expectStatus(t, 400, "invalid_grant")
	}

	h.do(t, "GET", oauthapi.UserinfoPath, "", "Authorization", "Bearer "+device).expectStatus(t, 401, "invalid_token")
	resp := h.do(t, "POST", oauthapi.RevokePath, "client_id=all&token="+device)
	if resp.status != 200 && resp.errorCode() != "unsupported_token_type" {
		t.Errorf("revocation of a device code: %d %s", resp.status, resp.text)
	}

	h.pollAt(h.node, "all", device).expectStatus(t, 200, "")
}

// TestRedemptionRechecksUserClientAndConsent checks that an approved request fails if its user, client or consent is no
// longer valid.
func TestRedemptionRechecksUserClientAndConsent(t *testing.T) {
	t.Parallel()
	user := func(h *deviceEnv, change func(u *state.User)) {
		u, _ := h.view().User("default", "u1")
		change(u)
		h.must(h.t, &command.PutUser{User: u, Expect: u.GetGeneration()})
	}

	tests := map[string]struct {
		change func(h *deviceEnv)
		status int
		code   string
	}{
		"a user who was disabled": {func(h *deviceEnv) { user(h, func(u *state.User) { u.Disabled = true }) }, 400, "invalid_grant"},
		"a user who was deleted":  {func(h *deviceEnv) { h.must(h.t, &command.DeleteUser{Tenant: "default", Id: "u1"}) }, 400, "invalid_grant"},
		"a client that was disabled": {func(h *deviceEnv) {
			c := h.view().Client("default", "tv")
			c = proto.CloneOf(c)
			c.Disabled = true
			h.must(h.t, &command.PutClient{Client: c, Expect: c.GetGeneration()})
		}, 401, "invalid_client"},
		"an account that was locked": {func(h *deviceEnv) {
			for range 3 {
				h.must(h.t, &command.RecordAttempt{Tenant: "default", User: "u1", Limit: 3, Window: 600_000, Lock: 600_000})
			}
		}, 400, "invalid_grant"},
		"a user who needs a second factor now": {func(h *deviceEnv) { user(h, func(u *state.User) { u.SecondFactor = true }) }, 400, "invalid_grant"},
		"consent that was taken back": {func(h *deviceEnv) {
			h.must(h.t, &command.DeleteConsent{Tenant: "default", User: "u1", ClientId: "tv"})
		}, 400, "invalid_grant"},
		"all logins ended": {func(h *deviceEnv) {
			u, _ := h.view().User("default", "u1")
			h.must(h.t, &command.PutUser{User: u, Expect: u.GetGeneration(), EndLogins: true})
		}, 400, "invalid_grant"},
	}

	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newDeviceEnv(t)
			device, code := h.mustStartDevice("tv")
			h.decideDevice(code, true)
			tt.change(h)
			h.poll(device).expectStatus(t, tt.status, tt.code)
		})
	}
}

// TestApprovalNeedsAValidSession checks that a session cannot approve a request if it has ended or lacks a required
// second factor.
func TestApprovalNeedsAValidSession(t *testing.T) {
	t.Parallel()
	h := newDeviceEnv(t)
	device, user := h.mustStartDevice("tv")
	code, _ := pending.NormalizeUserCode(user)
	login, r := h.currentLogin(), h.svc.Engine.BeginApproval(h.view(), "default", authorize.PageDevice)
	d, hash, err := h.svc.Pending.DeviceByUserCode(t.Context(), "default", code, "u1", "192.0.2.1")
	require.NoError(t, err)
	require.NoError(t, h.svc.Engine.AttachDevice(h.view(), r, login, d, hash))
	a := h.buildAuthorization(r, login, true)
	h.must(t, &command.EndSession{Tenant: "default", Id: "s1"})
	err = h.svc.Pending.DecideDevice(t.Context(), "default", hash, a)
	assert.Error(t, err, "a session that has ended allowed a device")
	h.poll(device).expectStatus(t, 400, "authorization_pending")

	u, _ := h.view().User("default", "u1")
	u.SecondFactor = true
	h.must(t, &command.PutUser{User: u, Expect: u.GetGeneration()})
	h.signIn("pwd")
	step, err := h.svc.Engine.Next(h.view(), r, h.currentLogin())
	assert.Equal(t, authorize.Factor, step)
	assert.NoError(t, err)
	answer, err := h.svc.Engine.FinishRequest(t.Context(), h.view(), r, h.currentLogin())
	assert.Error(t, err, "a device's flow gave an authorization code: %v", answer)
	other := authorize.CurrentLogin{Session: h.currentLogin().Session, User: &state.User{Tenant: "default", Id: "u2"}}
	step, err = h.svc.Engine.Next(h.view(), r, other)
	assert.Equal(t, authorize.Login, step)
	assert.NoError(t, err)
}

// TestBoundDeviceCodeNeedsItsKey checks that a device code bound with dpop_jkt requires that key (RFC 9449 §10).
func TestBoundDeviceCodeNeedsItsKey(t *testing.T) {
	t.Parallel()
	h := newDeviceEnv(t)
	key, thief := testproof.New(t), testproof.New(t)
	device, user := h.mustStartDevice("tv", "dpop_jkt", key.Thumbprint)
	h.decideDevice(user, true)
	h.poll(device).expectStatus(t, 400, "invalid_dpop_proof")
	h.pollAt(h.node, "tv", device, "DPoP", h.newProof(t, thief, nil)).expectStatus(t, 400, "invalid_dpop_proof")
	resp := h.pollAt(h.node, "tv", device, "DPoP", h.newProof(t, key, nil))
	resp.expectStatus(t, 200, "")
	assert.Equal(t, "DPoP", resp.json["token_type"], "answer %s", resp.text)
}

// TestUserCodesAreNotGuessed checks the limits on lookups per user, and on wrong codes per address and
// tenant, under concurrency. Another tenant's code is not found.
func TestUserCodesAreNotGuessed(t *testing.T) {
	t.Parallel()
	h := newDeviceEnv(t)
	device, right := h.mustStartDevice("tv")
	look := func(tenant, user, address, code string) error {
		canonical, ok := pending.NormalizeUserCode(code)
		require.True(t, ok, "%q is no code", code)
		_, _, err := h.svc.Pending.DeviceByUserCode(t.Context(), tenant, canonical, user, address)
		return err
	}
	h.node.must(t, &command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	assert.Equal(t, pending.ErrUnknown, look("acme", "u1", "192.0.2.1", right), "a code of another tenant")
	var found, refusals atomic.Int64
	var all sync.WaitGroup
	for range 40 {
		all.Go(func() {
			switch err := look("default", "mallory", "192.0.2.1", "BBBBB-BBBBB"); err {
			case pending.ErrUnknown:
				found.Add(1)
			case pending.ErrTooMany:
				refusals.Add(1)
			default:
				t.Error(err)
			}
		})
	}
	all.Wait()
	assert.LessOrEqual(t, found.Load(), int64(10))
	assert.EqualValues(t, 40, found.Load()+refusals.Load())
	err := look("default", "mallory", "192.0.2.2", right)
	assert.Equal(t, pending.ErrTooMany, err, "the right code after too many wrong ones")
	h.decideDevice(right, true) // nobody else is locked out
	h.poll(device).expectStatus(t, 200, "")

	_, right = h.mustStartDevice("tv")
	for i := range 60 {
		_ = look("default", fmt.Sprint("one of many ", i), "2001:db8::1", "BBBBB-BBBBB")
	}
	err = look("default", "u1", "2001:db8::2", right)
	assert.Equal(t, pending.ErrTooMany, err, "the right code from a network of too many wrong ones")
	for i := range 520 {
		_ = look("default", fmt.Sprint("one of more ", i), fmt.Sprint("198.51.100.", i/40), "BBBBB-BBBBB")
	}
	err = look("default", "u1", "192.0.2.77", right)
	assert.Equal(t, pending.ErrTooMany, err, "the right code in a tenant of too many wrong ones")
	h.advanceClock(11 * time.Minute)
	_, right = h.mustStartDevice("tv")
	assert.NoError(t, look("default", "u1", "192.0.2.77", right), "when the window is over")
}

// TestDeviceRequestsPerAddressAreLimited checks that device authorization requests are limited per address.
func TestDeviceRequestsPerAddressAreLimited(t *testing.T) {
	t.Parallel()
	h := newDeviceEnv(t)
	var last *response
	for range 601 {
		last = h.do(t, "POST", oauthapi.DeviceAuthorizationPath, "client_id=tv")
	}
	last.expectStatus(t, 429, "slow_down")
	assert.NotEmpty(t, last.header.Get("Retry-After"), "no Retry-After")
	h.advanceClock(time.Minute)
	h.mustStartDevice("tv")
}
