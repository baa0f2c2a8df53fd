package fsm

import (
	"fmt"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
)

// The scripts of level3Logs about APIs, their scopes and their subscribers.

func ownClient(id string) string { return subscription.OfClient(0, id) }

func deleteScopeNamed(name string) *command.DeleteScope {
	return &command.DeleteScope{Tenant: "default", Name: name}
}

func releaseScopeNamed(name string) *command.ReleaseScope {
	return &command.ReleaseScope{Tenant: "default", Name: name}
}

func clientWithHops(id string, expect uint64, hops ...*state.Hop) *command.PutClient {
	return edit(clientWith(id, expect, "client_credentials"), func(c *command.PutClient) { c.Client.Hops = hops })
}

func disableAPI(c *command.PutAPI) { c.Api.Disabled = true }

func enableAPI(c *command.PutAPI) { c.Api.Disabled = false }

// finishChangeOf continues the change of an API, which must be under way, to its end.
func (l *goldenLog) finishChangeOf(api string) {
	l.n.t.Helper()
	isUnderWay := func() bool {
		changes, err := l.n.View().APIChanges()
		require.NoError(l.n.t, err)
		return len(changes) > 0
	}

	require.True(l.n.t, isUnderWay(), "after entry %d", l.n.index)
	for isUnderWay() {
		l.must(&command.ContinueAPIChange{Tenant: "default", Api: api})
	}
}

func logGrantedScopes(l *goldenLog) {
	add := func(scope string, answer func(*command.PutAPI)) {
		l.changeAPI("shop", func(c *command.PutAPI) {
			c.Api.Scopes = append(c.Api.Scopes, scope)
			answer(c)
		})
	}
	l.beginWithDeveloper()
	l.mustRepeat(6, func(i int) command.Command {
		return scopeFor([]string{"read", "write", "pay", "audit", "export", "new"}[i], 0)
	})
	l.must(applicationOf("u1", "a2"), applicationOf("u1", "a3"), apiNamed("shop", "", "read"), apiKeyFor("key"))
	l.must(clientWith("job", 0, "client_credentials"), clientWith("reader", 0, "client_credentials", "read"))
	l.must(grantAt("shop", "app/a1", 0), grantAt("shop", "app/a2", 0, "read"), requestAt("shop", "a3"))
	l.must(grantAt("shop", ownClient("job"), 0), grantAt("shop", ownClient("reader"), 0))

	l.note("A new scope reaches the grants that name none, and only if the write says so.")
	add("write", func(*command.PutAPI) {})
	add("pay", func(c *command.PutAPI) { c.GrantedScopes = []string{"pay", "write"} })

	l.note("The answers wait in a draft, where one is taken back.")
	add("audit", func(c *command.PutAPI) { c.ByDeveloper, c.GrantedScopes = true, []string{"audit"} })
	add("export", func(c *command.PutAPI) { c.ByDeveloper, c.GrantedScopes = true, []string{"export"} })
	l.changeAPI("shop", func(c *command.PutAPI) { c.Confirm, c.WithheldScopes = true, []string{"audit"} })

	l.note("A scope that was assigned_only for a while is a later one.")
	l.must(edit(scopeFor("pay", latest), func(c *command.PutScope) { c.Scope.AssignedOnly = true }), scopeFor("pay", latest))

	l.note("A client that gives up its last scope of the API gains no others.")
	l.must(clientWith("job", latest, "client_credentials", "read"), clientWith("job", latest, "client_credentials"))
	l.must(grantAt("shop", ownClient("job"), latest))

	l.note("A version gets its answer when it comes into force.")
	l.must(edit(versionAfter("shop", "v2", "read", "write", "new"), func(c *command.PutAPI) {
		c.Api.Disabled, c.GrantedScopes = true, []string{"new"}
	}))
	l.changeAPI("v2", enableAPI)

	l.note("A grant in the bin does not get the namesake of a deleted scope.")
	l.must(deleteAPINamed("v2"), deleteScopeNamed("new"), scopeFor("new", 0), undeleteLatest(state.BinAPI, "v2"))
}

func logReleasedScopes(l *goldenLog) {
	l.beginWithDeveloper()
	l.changeSettings(func(s *state.TenantSettings) { s.RefuseUnknownScopes = true })
	l.must(scopeFor("read", 0), scopeFor("old", 0), &command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	l.must(edit(applicationOf("u1", "a1"), func(c *command.PutApplication) {
		c.Expect = recordOnly(l.n.View().Application("default", "a1")).GetGeneration()
		c.Application.Shares = []*state.ApplicationShare{{Tenant: "acme", State: state.ShareActive}}
	}))
	l.changeClient("app", func(c *state.Client) { c.Scopes = []string{"old"} })
	l.must(applicationOf("u1", "a2"), apiNamed("open", state.Open, "old", "read"))
	for _, application := range []string{"a1", "a2"} {
		l.must(edit(apiKeyFor("key-"+application), func(c *command.PutAPIKey) {
			c.Key.Application, c.Key.AllScopes, c.Key.Scopes = application, false, []string{"old", "read"}
		}))
	}
	l.must(edit(clientWith("web", 0, "authorization_code", "old", "read"), func(c *command.PutClient) {
		c.Client.DefaultScopes = []string{"old"}
	}))
	l.must(clientWith("binned", 0, "client_credentials", "old"), deleteClientNamed("binned"))
	l.must(&command.DeleteApplication{Tenant: "default", Id: "a2"})
	l.mustRepeat(253, func(i int) command.Command {
		return clientWith(fmt.Sprintf("c%03d", i), 0, "client_credentials", "old")
	})

	l.note("A deleted scope leaves its holders in batches.")
	l.changeAPI("open", func(c *command.PutAPI) { c.Api.Scopes = []string{"read"} })
	l.apply(command.Conflict, releaseScopeNamed("old"))
	l.must(deleteScopeNamed("old"), releaseScopeNamed("old"), releaseScopeNamed("old"), releaseScopeNamed("old"))

	l.note("What comes back from the bin does not get the namesake.")
	l.must(scopeFor("old", 0), undeleteLatest(state.BinClient, "binned"), undeleteLatest(state.BinApplication, "a2"))

	l.note("A client that has lost its last scope stays narrow, until it names one.")
	l.must(grantAt("open", "app/a1", 0))
	l.changeClient("app", func(c *state.Client) { c.Name, c.StaysNarrow = "renamed", false })
	l.changeClient("app", func(c *state.Client) { c.Scopes = []string{"read"} })
	l.changeClient("app", func(c *state.Client) { c.Scopes = nil })
}

func logVersionBlocks(l *goldenLog) {
	l.beginWithDeveloper()
	l.mustRepeat(5, func(i int) command.Command { return applicationOf("u1", fmt.Sprint("a", i+2)) })
	l.must(apiNamed("v1", "", "read", "write"), grantAt("v1", "app/a1", 0, "read"), requestAt("v1", "a1", "read", "write"))
	l.must(requestAt("v1", "a2"), grantAt("v1", "app/a3", 0), blockAt("v1", "app/a3"))
	l.must(grantAt("v1", "app/a4", 0), grantAt("v1", "app/a5", 0))

	l.note("A version gets the blocks past one that has yet to get its own.")
	l.must(edit(versionAfter("v1", "v2", "read", "write"), func(c *command.PutAPI) {
		c.Api.Disabled, c.Api.LeftOut = true, []string{"app/a3", "app/a4"}
	}))
	l.must(versionAfter("v2", "v3", "read"))

	l.note("It gets grants, but no requests, and nothing but blocks of those who are left out. Her terms wait behind a block.")
	l.must(blockAt("v2", "app/a5"))
	l.changeAPI("v2", enableAPI)

	l.note("A circle is refused.")
	l.apply(command.Conflict, edit(versionAfter("v3", "v1", "read", "write"), func(c *command.PutAPI) { c.Expect = latest }))

	l.note("A deleted version leaves its blocks to the one that waits for them.")
	l.must(blockAt("v3", "app/a6"), edit(versionAfter("v3", "v4", "read"), disableAPI), deleteAPINamed("v3"))
	l.changeAPI("v4", enableAPI)

	l.note("Between open versions, a request counts as a grant.")
	l.must(apiNamed("open", "", "read"), requestAt("open", "a2"))
	l.changeAPI("open", func(c *command.PutAPI) { c.Api.Subscription = state.Open })
	l.must(edit(versionAfter("open", "open2", "read"), func(c *command.PutAPI) { c.Api.Subscription = state.Open }))
}

// logLongChanges changes APIs with more subscribers than one entry deals with, and decides about some between two batches.
func logLongChanges(l *goldenLog) {
	holder := func(i int) string { return ownClient(fmt.Sprintf("c%03d", i)) }
	l.must(l.bootstrap(), apiNamed("v1", "", "read"))
	l.mustRepeat(410, func(i int) command.Command { return clientWith(fmt.Sprintf("c%03d", i), 0, "client_credentials") })
	l.mustRepeat(410, func(i int) command.Command { return grantAt("v1", holder(i), 0) })

	l.note("A scope is granted.")
	l.changeAPI("v1", func(c *command.PutAPI) {
		c.Api.Scopes, c.GrantedScopes = []string{"read", "write", "pay"}, []string{"write"}
	})
	l.must(grantAt("v1", holder(409), latest))
	l.finishChangeOf("v1")

	l.note("A version gets its blocks from two others.")
	l.must(blockAt("v1", holder(408)), edit(versionAfter("v1", "v2", "read"), disableAPI), versionAfter("v2", "v3", "read"))
	l.apply(command.Busy, deleteAPINamed("v2"))
	l.must(blockAt("v1", holder(0)))
	l.finishChangeOf("v3")

	l.note("The tokens of all subscribers end, also of one who leaves meanwhile.")
	l.changeAPI("v1", func(c *command.PutAPI) { c.Api.Disabled, c.Revokes = true, true })
	l.must(&command.DeleteSubscription{Tenant: "default", Api: "v1", Holder: holder(407)})
	l.finishChangeOf("v1")

	l.note("A deletion leaves the blocks to the version that waits.")
	l.must(deleteAPINamed("v1"))
	l.finishChangeOf("v1")

	l.note("At an open API, the tokens of all clients end.")
	l.must(apiNamed("open", state.Open, "read"))
	l.changeAPI("open", func(c *command.PutAPI) { c.Api.Disabled, c.Revokes = true, true })
	l.finishChangeOf("open")
}

// logEndedTokens restricts a subscriber of two APIs that share their audience.
func logEndedTokens(l *goldenLog) {
	l.beginWithDeveloper()
	l.must(edit(scopeFor("audit", 0), func(c *command.PutScope) { c.Scope.AssignedOnly = true }))
	l.must(apiNamed("v1", "", "read", "write", "pay", "audit"), grantAt("v1", "app/a1", 0, "read", "write", "pay", "audit"))
	l.must(edit(versionAfter("v1", "v2", "read", "write", "audit"), func(c *command.PutAPI) {
		c.Api.Audience, c.Api.NormalAudience = []string{"v1"}, []string{"v1"}
	}))

	l.note("A narrowing, and a block at one version, spare what the other gives.")
	l.must(grantAt("v1", "app/a1", latest, "read", "pay"), grantAt("v1", "app/a1", latest, "read"))
	l.must(edit(blockAt("v1", "app/a1"), func(c *command.PutSubscription) { c.SparesOtherApis = true }))
	l.must(grantAt("v2", "app/a1", latest, "read"), grantAt("v1", "app/a1", latest, "read"))

	l.note("Another block spares nothing, and neither does a revocation with the API.")
	l.must(blockAt("v1", "app/a1"))
	l.changeAPI("v2", func(c *command.PutAPI) { c.Api.Disabled, c.Revokes = true, true })
	l.must(edit(apiNamed("new", state.Open), func(c *command.PutAPI) { c.Revokes = true }))
}

func logKeysAtSubscriptions(l *goldenLog) {
	atSubscriptions := func(c *command.PutAPIKey) { c.Key.AtSubscriptions = true }
	l.beginWithDeveloper()
	l.must(apiNamed("open", state.Open, "look"), apiNamed("shop", "", "read"), apiNamed("plain", ""))
	l.must(edit(apiKeyFor("waiting"), atSubscriptions), edit(apiKeyFor("named", "open"), atSubscriptions))

	l.note("Both keys follow the grants, also at an API without scopes.")
	l.must(requestAt("shop", "a1"), grantAt("shop", "app/a1", latest), grantAt("plain", "app/a1", 0), blockAt("shop", "app/a1"))
	l.must(&command.DeleteSubscription{Tenant: "default", Api: "plain", Holder: "app/a1"})
	l.must(deleteAPINamed("shop"), &command.ReviewAPIKeys{Tenant: "default", Limit: 10})
}

func logHeldRoutes(l *goldenLog) {
	l.must(l.bootstrap(), apiNamed("inner", ""), apiNamed("alone", ""), clientWith("job", 0, "client_credentials"))
	l.must(edit(apiNamed("unrouted", ""), func(c *command.PutAPI) { c.Api.Context = "" }), grantAt("inner", ownClient("job"), 0))
	l.must(deleteAPINamed("inner"), deleteAPINamed("alone"), deleteAPINamed("unrouted"))
	expire := func(freed string) {
		l.wait(31 * 86_400)
		l.must(&command.Expire{UpTo: l.n.now, Limit: 1000, FreedRoutes: [][]byte{l.n.binEntry("default", state.BinAPI, freed).Row()}})
	}

	l.note("An API with a route gets a further term, until the leader frees it.")
	expire("alone")
	l.expireAfter(1)
	expire("inner")
}

func logHops(l *goldenLog) {
	toPay := &state.Hop{FromApi: "orders", From: "order", ToApi: "pay", To: "charge"}
	toBooks := &state.Hop{FromApi: "orders", From: "order", ToApi: "books", To: "add"}
	l.must(l.bootstrap(), scopeFor("order", 0), scopeFor("charge", 0), scopeFor("add", 0))
	l.changeSettings(func(s *state.TenantSettings) { s.RefuseUnknownScopes = true })
	l.must(apiNamed("orders", "", "order"), apiNamed("pay", "", "charge"))
	l.must(clientWithHops("job", 0, toPay))
	l.apply(command.Stale, clientWithHops("job", latest, toPay, toBooks))
	l.must(apiNamed("books", "", "add"), clientWithHops("job", latest, toPay, toBooks))

	l.note("The tokens of a hop end with it, and when its client can use none.")
	l.must(clientWithHops("job", latest, toBooks), clientWithHops("job", latest, toPay, toBooks))
	l.changeClient("job", func(c *state.Client) { c.AuthMethod = "none" })
	l.changeClient("job", func(c *state.Client) { c.AuthMethod = "client_secret_basic" })
	l.must(deleteClientNamed("job"), undeleteLatest(state.BinClient, "job"))

	l.note("A hop goes with its API or its scope. A client in the bin gets none to their namesakes.")
	l.must(clientWithHops("binned", 0, toPay, toBooks), deleteClientNamed("binned"))
	l.must(deleteAPINamed("pay"), apiNamed("pay", "", "charge"))
	l.changeAPI("books", func(c *command.PutAPI) { c.Api.Scopes = nil })
	l.must(deleteScopeNamed("add"), releaseScopeNamed("add"), scopeFor("add", 0), undeleteLatest(state.BinClient, "binned"))
}
