package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func providerLogin(tenant, user, id string) *command.PutProviderLogin {
	return &command.PutProviderLogin{ExternalId: "7", Email: "alice@corp.example", Login: &state.ProviderLogin{
		Tenant: tenant, User: user, Id: id, Provider: "corp", Subject: "a", ProviderSession: "sid", IssuedAt: seconds(0), RefreshToken: "sealed",
	}}
}

func signalStream(tenant string) *command.PutSignalStream {
	return &command.PutSignalStream{
		Stream: &state.SignalStream{Tenant: tenant, Source: "key-managers/okta", Settings: &state.Signals{Delivery: "poll"}},
	}
}

func switchAccount(tenant, user string, disabled bool, at int64) *command.SwitchProviderAccount {
	return &command.SwitchProviderAccount{Tenant: tenant, User: user, Provider: "corp", Subject: "a", Disabled: disabled, At: at}
}

func claimLogin(round uint64) *command.RecheckProviderLogin {
	return &command.RecheckProviderLogin{Tenant: "default", User: "u1", Id: "l1", Round: round, Claim: true}
}

// signal draws a command by which another server ends access.
func (d commandGen) signal(tenant, user, id string) command.Command {
	switch d.pick("signal", "login", "end", "recheck", "switch", "stream", "record") {
	case "login":
		return providerLogin(tenant, user, id)
	case "end":
		return &command.EndProviderLogin{Tenant: tenant, User: user, Id: id, Offline: d.flag("offline")}
	case "recheck":
		return &command.RecheckProviderLogin{
			Tenant: tenant, User: user, Id: id, Round: d.smallNumber(), Claim: d.flag("claim"), Confirm: d.flag("confirm"),
		}
	case "switch":
		return switchAccount(tenant, user, d.flag("disabled"), d.expiry())
	case "stream":
		return signalStream(tenant)
	}
	return &command.RecordSignal{Tenant: tenant, Id: id, ExpiresAt: d.expiry(), Source: "key-managers/okta", Verifies: d.flag("verifies")}
}

func loginWithClaims() *command.PutProviderLogin {
	c := providerLogin("default", "u1", "l1")
	c.Login.Claims = orgClaim("a")
	return c
}

func orgClaim(org string) *state.LoginClaims {
	return &state.LoginClaims{Values: []*state.LoginClaim{{Name: "org", Json: []byte(`"` + org + `"`), InUserinfo: true}}}
}

func confirmLogin(round uint64, claims *state.LoginClaims) *command.RecheckProviderLogin {
	return &command.RecheckProviderLogin{Tenant: "default", User: "u1", Id: "l1", Round: round, Confirm: true, Claims: claims}
}

// pauseAccount is what a refusal's words do.
func pauseAccount() *command.SwitchProviderAccount {
	c := switchAccount("default", "u1", true, seconds(0))
	c.UntilLogin = true
	c.PauseAgents = true
	return c
}

func TestARecheckReplacesALoginsClaimsOnlyIfItBringsSome(t *testing.T) {
	n, _ := newNodeWithUser(t)
	n.must(loginWithClaims())
	for round, c := range []struct{ brought, want *state.LoginClaims }{
		{nil, orgClaim("a")}, {orgClaim("b"), orgClaim("b")}, {&state.LoginClaims{}, &state.LoginClaims{}},
	} {
		n.must(confirmLogin(uint64(round), c.brought))
		login, err := n.View().ProviderLogin("default", "u1", "l1")
		require.NoError(t, err)
		assert.True(t, proto.Equal(c.want, login.GetClaims()), "round %d: %v", round, login.GetClaims())
	}
}

func TestOnlyAnEventEndsTheAgentsThatARefusalHasPaused(t *testing.T) {
	for _, hasEvent := range []bool{false, true} {
		n := newAgentNode(t)
		n.must(pauseAccount())
		assert.True(t, n.mustGetClient("default", "a").GetDisabled())
		if hasEvent {
			n.must(switchAccount("default", "u1", true, seconds(0)))
		}
		n.must(switchAccount("default", "u1", false, seconds(0)))
		assert.Equal(t, hasEvent, n.mustGetClient("default", "a").GetDisabled())
	}
}

func TestOneNodeAtATimeHasAProvidersRefreshToken(t *testing.T) {
	n, _ := newNodeWithUser(t)
	n.must(providerLogin("default", "u1", "l1"))
	n.must(claimLogin(0))
	n.mustReject(claimLogin(0), command.Stale)
	n.mustReject(claimLogin(1), command.Conflict)
	n.applyAt(t0+2*claimTime, 2*claimTime, &command.TermStart{})
	n.must(claimLogin(1))
}

func TestNoSessionEscapesTheEndOfItsProviderLogin(t *testing.T) {
	n, generation := newNodeWithUser(t)
	start := func(id string) command.Command {
		session := testSession(id, id)
		session.ProviderLogin = "l1"
		return &command.PutSession{Session: session, UserGeneration: generation}
	}
	n.must(providerLogin("default", "u1", "l1"))
	n.must(start("s1"))
	n.mustReject(&command.EndProviderLogin{Tenant: "default", User: "u1", Id: "l1"}, command.Stale)
	n.must(&command.EndProviderLogin{Tenant: "default", User: "u1", Id: "l1", EndedSessions: 1})
	n.mustReject(start("s2"), command.Stale)
}

func TestRestoreBringsNoProviderLoginBack(t *testing.T) {
	n, _ := newNodeWithUser(t)
	n.must(providerLogin("default", "u1", "l1"))
	backup := n.snapshot()
	n.must(&command.EndProviderLogin{Tenant: "default", User: "u1", Id: "l1", Offline: true})
	n.restoreWith(t, backup, nil)
	assert.NotContains(t, n.dump(), "provider login")
}

func TestProviderLoginLastsAsLongAsItsOfflineGrants(t *testing.T) {
	n, _ := newNodeWithUser(t)
	n.must(providerLogin("default", "u1", "l1"))
	app := n.View().Client("default", "app")
	n.must(&command.Redeem{
		Authorization: &state.Authorization{Tenant: "default", ClientId: "app", User: "u1", Grant: "g", ProviderLogin: "l1"},
		Family:        &state.RefreshFamily{Id: "g", Hash: digest("g"), ExpiresAt: seconds(3600), EndsAt: seconds(9_000_000), Offline: true},
		Decided:       &command.Decided{Client: app.GetGeneration(), Tenant: 1},
	})
	login, err := n.View().ProviderLogin("default", "u1", "l1")
	require.NoError(t, err)
	assert.Greater(t, login.GetExpiresAt(), seconds(9_000_000+state.DefaultLifetime))

	n.must(&command.DeleteUser{Tenant: "default", Id: "u1"})
	assert.NotRegexp(t, "provider (login|account)|user at provider", n.dump())
}

func TestOwnersLatestLoginStaysForRechecks(t *testing.T) {
	n, _ := newNodeWithUser(t)
	corp := identityProvider("corp")
	corp.Id = "corp"
	corp.RecheckAfter = 900
	n.must(&command.PutIdentityProvider{Provider: corp})
	n.must(&command.PutApplication{Application: testApplication("a1")})
	latest := providerLogin("default", "u1", "l1")
	latest.Login.IssuedAt++
	n.must(latest)
	n.must(providerLogin("default", "u1", "l2"))
	loginsAfterDays := func() []*state.ProviderLogin {
		n.passDays(3)
		logins, err := n.View().ProviderLogins("default", "u1")
		require.NoError(t, err)
		return logins
	}
	for range 2 {
		logins := loginsAfterDays()
		require.Len(t, logins, 1)
		assert.Equal(t, "l1", logins[0].GetId())
	}
	app, _ := n.View().Application("default", "a1")
	app.Owner = ""
	n.must(&command.PutApplication{Application: app, Expect: app.GetGeneration()})
	assert.Empty(t, loginsAfterDays(), "she owns nothing now")
}

func TestAProviderEnablesAUserOnlyWithAllHerAccounts(t *testing.T) {
	n, _ := newNodeWithUser(t)
	isDisabledAfter := func(subject string, disabled, untilLogin bool) bool {
		c := switchAccount("default", "u1", disabled, seconds(0))
		c.Subject = subject
		c.UntilLogin = untilLogin
		c.RevokeUntil = seconds(60)
		n.must(c)
		user, err := n.View().User("default", "u1")
		require.NoError(t, err)
		require.NotNil(t, user)
		return user.GetDisabled()
	}
	assert.True(t, isDisabledAfter("b", true, true), "by a recheck")
	assert.True(t, isDisabledAfter("a", true, false), "by an event")
	assert.True(t, isDisabledAfter("b", false, true), "after a login with the other account")
	assert.True(t, isDisabledAfter("b", false, false), "after an event for the other account")
	assert.False(t, isDisabledAfter("a", false, false))
}
