package integration

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

func TestAnIDJAGNeedsTheOriginOfItsIDToken(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	w.allowIDJAGs("https://chat.example")
	login := must(w.requestJWTBearer(w.signAssertion(), "scope", "openid read"))(t)
	request := []string{
		"subject_token", string(login.ID), "subject_token_type", string(oauth.TypeIDToken),
		"requested_token_type", string(oauth.TypeIDJAG), "audience", "https://chat.example",
	}
	w.expectClaims(w.requestToken("app", exchange, request...))
	w.MustPropose(t, &command.DeleteTrustedIssuer{Tenant: "default", Issuer: w.idp.issuer})
	out, err := w.requestToken("app", exchange, request...)
	w.expectError("the ID token of a deleted issuer", out, err, oauth.InvalidRequest)
}

func TestAStopSparesLaterSAMLAssertions(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	w.trustSAML(func(*state.TrustedIssuer) {})
	earlier := w.samlAssertion()
	w.MustPropose(t, &command.StopUserAgents{Tenant: "default", User: "u1"})
	w.AdvanceClock(2 * time.Second)
	out, err := w.requestSAMLBearer(earlier)
	w.expectError("an assertion from before the stop", out, err, oauth.InvalidGrant)
	out, err = w.requestSAMLBearer(w.samlAssertion(func(g *saml.Grant) { g.Login.At = g.Now - 600 }))
	w.expectError("a new assertion of a login from before the stop", out, err, oauth.InvalidGrant)
	w.expectClaims(w.requestSAMLBearer(w.samlAssertion()))
}

func TestAnApprovalCountsFromWhenItIsGiven(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	w.putDefaultConsent("app")
	client := w.FSM.View().Client("default", "app")
	code := must(w.svc.Pending.StartDevice(t.Context(), w.FSM.View(), &state.DeviceRequest{
		Tenant: "default", ClientId: "app", ClientGeneration: client.GetGeneration(), Scope: "read", ScopeGiven: true,
	}))(t)
	w.MustPropose(t, &command.DeleteConsent{Tenant: "default", User: "u1", ClientId: "app"})
	w.putDefaultConsent("app")
	_, hash, err := w.svc.Pending.FindDevice(w.FSM.View(), "default", code)
	require.NoError(t, err)
	require.NoError(t, w.svc.Pending.DecideDevice(t.Context(), "default", hash, w.newAuthorization("app", "read")))
	w.expectClaims(w.requestToken("app", string(oauth.GrantDeviceCode), "device_code", code))
}

func TestADeletedUserComesBackWithoutApprovals(t *testing.T) {
	t.Parallel()
	w := newAssertionEnv(t)
	code, request := w.approvedDeviceCode("app", "read"), w.approvedCIBARequest("app", "openid")
	w.MustPropose(t, &command.DeleteUser{Tenant: "default", Id: "u1"})
	w.putUser(func(*state.User) {})
	out, err := w.requestToken("app", string(oauth.GrantDeviceCode), "device_code", code)
	w.expectError("a device code", out, err, oauth.InvalidGrant)
	out, err = w.requestToken("app", string(oauth.GrantCIBA), "auth_req_id", request)
	w.expectError("a CIBA request", out, err, oauth.InvalidGrant)
}

func TestOnlyAnIDJAGIsAGrantAtAnotherTenant(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createClient("app", func(*clients.Registration) {})
	w.MustPropose(t, &command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	w.idp.issuer = testnode.Issuer + "/t/acme"
	w.putTrustedIssuer(func(*state.TrustedIssuer) {})
	out, err := w.requestJWTBearer(w.signAssertion())
	w.expectError("a JWT of another tenant", out, err, oauth.InvalidGrant)

	w.idp.issuer += saml.MetadataPath
	w.trustSAML(func(*state.TrustedIssuer) {})
	out, err = w.requestSAMLBearer(w.samlAssertion())
	w.expectError("a SAML assertion of another tenant", out, err, oauth.InvalidGrant)
}

func TestWithdrawingConsentEndsAPairwiseClientsFirstGrant(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createClient("pair", func(r *clients.Registration) { r.SubjectType = "pairwise" })
	approve := func() string {
		c := w.FSM.View().Client("default", "pair")
		code := must(w.svc.Pending.StartDevice(t.Context(), w.FSM.View(), &state.DeviceRequest{
			Tenant: "default", ClientId: "pair", ClientGeneration: c.GetGeneration(), Scope: "read", ScopeGiven: true,
		}))(t)
		_, hash, err := w.svc.Pending.FindDevice(w.FSM.View(), "default", code)
		require.NoError(t, err)
		a := w.newAuthorization("pair", "read")
		a.Subject = "" // it is derived at redemption
		require.NoError(t, w.svc.Pending.DecideDevice(t.Context(), "default", hash, a))
		return code
	}
	code := approve()
	w.MustPropose(t, &command.DeleteConsent{Tenant: "default", User: "u1", ClientId: "pair"})
	out, err := w.requestToken("pair", string(oauth.GrantDeviceCode), "device_code", code)
	w.expectError("an approval from before", out, err, oauth.InvalidGrant)
	require.NotEqual(t, "u1", w.expectClaims(w.requestToken("pair", string(oauth.GrantDeviceCode), "device_code", approve()))["sub"])
}
