package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func selfRegistered(id string) *state.Client {
	c := client(id)
	c.SelfRegistered = true
	return c
}

// unusedFor returns a client that is deleted after secs seconds unless it is used.
func unusedFor(id string, secs int64) *state.Client {
	c := selfRegistered(id)
	c.UnusedUntil = seconds(secs)
	return c
}

func initialToken(uses uint32) *command.PutInitialAccessToken {
	return &command.PutInitialAccessToken{Token: &state.InitialAccessToken{
		Tenant: "default", Id: "t1", Hash: digest("initial"), HashKey: 1, ExpiresAt: seconds(600), UsesLeft: uses}}
}

func registerCommand(id string) *command.RegisterClient {
	return &command.RegisterClient{Token: "t1", Hash: digest("initial"), Client: selfRegistered(id), Limit: 100}
}

// TestAnInitialAccessTokenIsGoodForItsUses checks that the replicated state enforces a token's use count.
func TestAnInitialAccessTokenIsGoodForItsUses(t *testing.T) {
	n := newBootedNode(t)
	n.must(initialToken(2))
	n.must(registerCommand("a"))
	row := n.View().InitialAccessToken("default", "t1")
	require.NotNil(t, row, "after one use")
	assert.EqualValues(t, 1, row.GetUsesLeft(), "after one use")
	n.must(registerCommand("b"))
	n.mustReject(registerCommand("c"), command.AlreadyUsed)
	assert.Nil(t, n.View().Client("default", "c"), "a refused registration has made the client")
	assert.EqualValues(t, 2, n.View().RegistrationCount("default"))
}

func TestRegisterClientRefuses(t *testing.T) {
	n := newBootedNode(t)
	n.must(initialToken(5))
	for name, tt := range map[string]struct {
		change func(c *command.RegisterClient)
		want   command.Reject
	}{
		"another token":            {func(c *command.RegisterClient) { c.Token = "t2" }, command.AlreadyUsed},
		"another secret":           {func(c *command.RegisterClient) { c.Hash = digest("guess") }, command.AlreadyUsed},
		"another tenant":           {func(c *command.RegisterClient) { c.Client.Tenant = "acme" }, command.NotFound},
		"a full tenant":            {func(c *command.RegisterClient) { c.Limit = 0 }, command.NotReady},
		"a client of the operator": {func(c *command.RegisterClient) { c.Client.SelfRegistered = false }, command.Invalid},
		"a disabled client":        {func(c *command.RegisterClient) { c.Client.Disabled = true }, command.Invalid},
		"a client without an id":   {func(c *command.RegisterClient) { c.Client.Id = "" }, command.Invalid},
		"an id that is there":      {func(c *command.RegisterClient) { c.Client.Id = "app" }, command.Exists},
	} {
		c := registerCommand("x")
		tt.change(c)
		t.Log(name)
		n.mustReject(c, tt.want)
	}
	row := n.View().InitialAccessToken("default", "t1")
	assert.EqualValues(t, 5, row.GetUsesLeft(), "refused registrations have used the token")
	n.must(&command.ClockAdvance{To: t0 + 600_000})
	n.mustReject(registerCommand("late"), command.AlreadyExpired)
}

func TestADeletedClientMakesRoom(t *testing.T) {
	n := newBootedNode(t)
	n.must(initialToken(5))
	full := func(id string) *command.RegisterClient {
		c := registerCommand(id)
		c.Limit = 1
		return c
	}
	n.must(full("a"))
	n.mustReject(full("b"), command.NotReady)
	n.must(&command.DeleteClient{Tenant: "default", Id: "app"}) // which was not counted
	n.mustReject(full("b"), command.NotReady)
	n.must(&command.DeleteClient{Tenant: "default", Id: "a"})
	n.must(full("b"))
}

func TestInitialAccessTokensEnd(t *testing.T) {
	n := newBootedNode(t)
	n.must(initialToken(1))
	n.mustReject(initialToken(1), command.Exists)
	n.must(&command.DeleteInitialAccessToken{Tenant: "default", Id: "t1"})
	n.mustReject(&command.DeleteInitialAccessToken{Tenant: "default", Id: "t1"}, command.NotFound)
	n.mustReject(registerCommand("a"), command.AlreadyUsed)
	n.must(initialToken(1))
	n.must(&command.ClockAdvance{To: t0 + 700_000})
	n.must(&command.Expire{UpTo: t0 + 700_000, Limit: 10})
	if got := n.View().InitialAccessTokens("default"); len(got) != 0 {
		t.Errorf("%d tokens are left after their end", len(got))
	}
	for name, change := range map[string]func(*state.InitialAccessToken){
		"no uses":       func(t *state.InitialAccessToken) { t.UsesLeft = 0 },
		"too many uses": func(t *state.InitialAccessToken) { t.UsesLeft = maxUses + 1 },
		"no hash":       func(t *state.InitialAccessToken) { t.Hash = nil }, "no id": func(t *state.InitialAccessToken) { t.Id = "" },
	} {
		c := initialToken(1)
		c.Token.ExpiresAt = seconds(900)
		change(c.Token)
		t.Log(name)
		n.mustReject(c, command.Invalid)
	}
}

// TestOpenRegistrationNeedsNoToken checks that registration without a token works only while the tenant
// allows it, and within its limits.
func TestOpenRegistrationNeedsNoToken(t *testing.T) {
	n := newBootedNode(t)
	open := func(id string, limit uint64) *command.RegisterClient {
		return &command.RegisterClient{Client: selfRegistered(id), Limit: limit}
	}
	policy := func(on bool) {
		t.Helper()
		tenant := n.View().Tenant("default")
		next := cloneOf(tenant)
		next.Settings = &state.TenantSettings{Registration: &state.RegistrationPolicy{Open: on}}
		n.must(&command.PutTenant{Tenant: next, Expect: tenant.GetGeneration()})
	}
	n.mustReject(open("a", 100), command.AlreadyUsed)
	policy(true)
	n.must(open("a", 1))
	n.mustReject(open("b", 1), command.NotReady)
	n.mustReject(registerCommand("b"), command.AlreadyUsed) // a presented token must be valid
	policy(false)
	n.mustReject(open("b", 100), command.AlreadyUsed)
	assert.EqualValues(t, 1, n.View().RegistrationCount("default"))
}

// TestAnUnusedClientGoes checks that an unused client is deleted and frees its slot. A client that was
// used, or changed by an operator, remains.
func TestAnUnusedClientGoes(t *testing.T) {
	n := newBootedNode(t)
	n.must(initialToken(10))
	for _, id := range []string{"unused", "used", "adopted", "changed"} {
		n.must(&command.RegisterClient{Token: "t1", Hash: digest("initial"), Client: unusedFor(id, 600), Limit: 100})
	}

	n.must(&command.UseClient{Tenant: "default", Id: "used", Until: seconds(86_400)})
	n.must(&command.UseClient{Tenant: "default", Id: "used", Until: seconds(86_400)})
	n.mustReject(&command.UseClient{Tenant: "default", Id: "nobody", Until: seconds(86_400)}, command.NotFound)

	row := func(id string) *state.Client {
		c := n.View().Client("default", id)
		return c
	}

	stale := unusedFor("used", 600) // as it was read before its use
	n.must(&command.PutClient{Client: stale, Expect: row("used").GetGeneration()})

	adopted := cloneOf(row("adopted"))
	adopted.UnusedUntil = 0
	n.must(&command.PutClient{Client: adopted, Expect: adopted.GetGeneration()})
	n.must(&command.PutClient{Client: cloneOf(row("changed")), Expect: row("changed").GetGeneration()}) // by itself

	n.must(&command.ClockAdvance{To: t0 + 700_000})
	n.must(&command.Expire{UpTo: t0 + 500_000, Limit: 100})
	require.NotNil(t, row("unused"), "it went before its time")

	n.must(&command.Expire{UpTo: t0 + 700_000, Limit: 100})
	for id, stays := range map[string]bool{"unused": false, "changed": false, "used": true, "adopted": true, "app": true} {
		if (row(id) != nil) != stays {
			t.Errorf("%s: stays %v, want %v", id, row(id) != nil, stays)
		}
	}
	assert.EqualValues(t, 2, n.View().RegistrationCount("default"))
	n.mustReject(&command.UseClient{Tenant: "default", Id: "unused", Until: seconds(86_400)}, command.NotFound)

	bad := unusedFor("x", 600)
	bad.UnusedUntil = -1
	n.mustReject(&command.PutClient{Client: bad}, command.Invalid)
}

func TestLeaseNeverShrinksUntilTheClientIsAdopted(t *testing.T) {
	n := newBootedNode(t)
	n.must(initialToken(10))
	generation := n.must(&command.RegisterClient{Token: "t1", Hash: digest("initial"), Client: unusedFor("own", 600), Limit: 9}).Generation
	n.must(&command.UseClient{Tenant: "default", Id: "own", Until: seconds(900)})
	n.must(&command.UseClient{Tenant: "default", Id: "own", Until: seconds(700)})
	n.mustReject(&command.UseClient{Tenant: "default", Id: "own", Until: -1}, command.Invalid)
	n.must(&command.PutClient{Client: unusedFor("own", 600), Expect: generation}) // as it was read before its use
	client := n.View().Client("default", "own")
	assert.Equal(t, seconds(900), client.GetUnusedUntil())

	adopted := cloneOf(client)
	adopted.UnusedUntil = 0
	n.must(&command.PutClient{Client: adopted, Expect: client.GetGeneration()})
	n.must(&command.UseClient{Tenant: "default", Id: "own", Until: seconds(1000)})
	client = n.View().Client("default", "own")
	assert.Zero(t, client.GetUnusedUntil())
	assert.Nil(t, client.GetLease())
}
