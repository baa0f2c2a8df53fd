package fsm

import (
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
)

// The scripts of level2Logs about APIs, their scopes and their subscribers.

// beginWithDeveloper starts with the user u1, her application a1, and its client "app".
func (l *goldenLog) beginWithDeveloper() {
	l.must(l.bootstrap(), roleNamed("clerk"), userWith("u1", []string{"clerk"}), applicationOf("u1", "a1"))
	l.must(edit(clientWith("app", 0, "client_credentials"), func(c *command.PutClient) {
		c.Client.Application, c.Client.Approval = "a1", nil
	}))
	l.must(&command.PutApplicationKey{Key: applicationKey("app", "resident", 0)})
}

func logVersions(l *goldenLog) {
	review := &command.ReviewAPIKeys{Tenant: "default", Limit: 10}
	l.beginWithDeveloper()
	l.must(userWith("u2", nil), applicationOf("u2", "a2"), applicationOf("u2", "a3"), applicationOf("u2", "a4"))
	l.must(scopeFor("read", 0), scopeFor("write", 0), apiNamed("v1", "", "read", "write"), apiKeyFor("key", "v1"))
	l.must(grantAt("v1", "app/a1", 0, "read"), requestAt("v1", "a2"), blockAt("v1", "app/a3"), grantAt("v1", "app/a4", 0))

	l.note("A version gets copies when it comes into force. What it has granted stays, and a block at either wins.")
	l.must(edit(versionAfter("v1", "v2", "read", "write"), func(c *command.PutAPI) { c.Api.Disabled = true }))
	l.must(grantAt("v2", "app/a2", 0, "write"), grantAt("v2", "app/a3", 0), blockAt("v2", "app/a4"))
	l.changeAPI("v2", func(c *command.PutAPI) { c.Api.Disabled = false })
	l.must(edit(versionAfter("v2", "v3", "write", "more"), func(c *command.PutAPI) { c.ByDeveloper = true }))
	l.changeAPI("v3", func(c *command.PutAPI) { c.Confirm = true })

	l.note("Later decisions are not copied.")
	l.must(blockAt("v1", "app/a4"), &command.DeleteSubscription{Tenant: "default", Api: "v1", Holder: "app/a3"})
	l.must(&command.DeleteSubscription{Tenant: "default", Api: "v3", Holder: "app/a1"}, grantAt("v3", "app/a1", 0))
	l.changeAPI("v1", func(c *command.PutAPI) { c.Api.DeprecatedAt, c.Api.SunsetAt = l.seconds(), l.seconds()+86_400 })
	l.apply(command.Conflict, requestAt("v1", "a3"))

	l.note("The line closes over a deleted version, and opens when that returns. A namesake has no place in it.")
	l.must(deleteAPINamed("v2"), review, undeleteLatest(state.BinAPI, "v2"), review)
	l.must(deleteAPINamed("v2"), deleteAPINamed("v1"), apiNamed("v1", ""), undeleteLatest(state.BinAPI, "v2"), review)

	l.note("An API becomes a version afterwards.")
	l.must(apiNamed("other", "", "read"), grantAt("other", "app/a1", 0), apiKeyFor("second", "v3"))
	l.changeAPI("other", func(c *command.PutAPI) { c.Api.Succeeds = "v3" })
	l.must(review)

	l.note("Many subscribers are copied in batches.")
	l.must(managerNamed("okta", 0), apiNamed("popular", ""))
	manager := l.n.View().KeyManager("default", "okta").GetId()
	l.mustRepeat(250, func(i int) command.Command {
		return grantAt("popular", subscription.OfClient(manager, fmt.Sprint(i)), 0)
	})
	l.must(versionAfter("popular", "next"))
	l.apply(command.Busy, deleteAPINamed("popular"))
	l.must(&command.ContinueAPIChange{Tenant: "default", Api: "next"})
}

func logSubscriptions(l *goldenLog) {
	leave := &command.DeleteSubscription{Tenant: "default", Api: "shop", Holder: "app/a1", BySubscriber: true}
	l.beginWithDeveloper()
	l.must(scopeFor("read", 0), scopeFor("write", 0), scopeFor("pay", 0, "clerk"))
	l.must(edit(scopeFor("audit", 0), func(c *command.PutScope) { c.Scope.AssignedOnly = true }))
	l.must(apiNamed("shop", "", "read", "write", "pay", "audit"), apiKeyFor("key"))

	l.note("An approver decides.")
	l.must(requestAt("shop", "a1", "read"), leave, requestAt("shop", "a1", "read", "write"), grantAt("shop", "app/a1", latest, "read"))
	l.must(requestAt("shop", "a1", "read", "pay"), grantAt("shop", "app/a1", latest), grantAt("shop", "app/a1", latest, "write", "audit"))

	l.note("The API's scopes and audience change under its subscriber.")
	l.changeAPI("shop", func(c *command.PutAPI) { c.Api.Scopes = []string{"read", "pay", "audit"} })
	l.changeAPI("shop", func(c *command.PutAPI) { c.Api.Scopes = []string{"read", "write", "pay", "audit"} })
	l.must(grantAt("shop", "app/a1", latest))
	l.changeAPI("shop", func(c *command.PutAPI) {
		c.Api.Scopes, c.NewScopes = append(c.Api.Scopes, "new"), []*state.Scope{{Name: "new"}}
	})
	l.changeAPI("shop", func(c *command.PutAPI) { c.Api.Audience, c.Api.NormalAudience = []string{"store"}, []string{"store"} })

	l.note("Its scopes are restricted, deleted and created again.")
	l.must(scopeFor("write", latest, "admin"), scopeFor("audit", latest))
	l.apply(command.Conflict, &command.DeleteScope{Tenant: "default", Name: "read"})
	l.must(grantAt("shop", "app/a1", latest, "read", "audit"))
	l.changeAPI("shop", func(c *command.PutAPI) { c.Api.Scopes = []string{"write", "pay", "audit"} })
	l.must(&command.DeleteScope{Tenant: "default", Name: "read"}, scopeFor("read", 0))
	l.changeAPI("shop", func(c *command.PutAPI) { c.Api.Scopes = []string{"read", "write", "pay", "audit", "loose"} })
	l.must(scopeFor("loose", 0), grantAt("shop", "app/a1", latest))
	l.apply(command.Conflict, &command.DeleteScope{Tenant: "default", Name: "loose"})

	l.note("She serves herself, by a role.")
	l.changeAPI("shop", func(c *command.PutAPI) { c.Api.Subscription, c.Api.SubscriptionRole = state.SelfService, "clerk" })
	l.must(leave, requestAt("shop", "a1", "read"), requestAt("shop", "a1"))
	l.changeUser("u1", func(c *command.PutUser) { c.User.Roles = nil })
	l.changeUser("u1", func(c *command.PutUser) { c.User.Roles = []string{"clerk"} })
	l.must(grantAt("shop", "app/a1", latest, "read"), leave, requestAt("shop", "a1"))
}

func logBlocks(l *goldenLog) {
	l.beginWithDeveloper()
	l.must(managerNamed("okta", 0), apiNamed("shop", state.SelfService, "read"), apiNamed("open", state.Open, "read"))
	manager := l.n.View().KeyManager("default", "okta").GetId()
	l.must(edit(&command.PutApplicationKey{Key: applicationKey("k1", "okta", manager)}, func(c *command.PutApplicationKey) {
		c.Key.Mapped = true
	}))
	l.must(requestAt("shop", "a1"), apiKeyFor("key"), blockAt("shop", "app/a1"), blockAt("open", "app/a1"))
	l.apply(command.Disabled, requestAt("shop", "a1"))
	l.apply(command.Disabled, &command.DeleteSubscription{Tenant: "default", Api: "shop", Holder: "app/a1", BySubscriber: true})

	l.note("Her next application waits for an approver.")
	l.must(applicationOf("u1", "a2"), requestAt("shop", "a2"))
	l.note("A block follows a mapped client that leaves, and outlasts the bin.")
	l.must(deleteAPINamed("open"), &command.DeleteApplicationKey{Tenant: "default", Application: "a1", Id: "k1"})
	l.must(undeleteLatest(state.BinAPI, "open"))
	l.must(&command.DeleteApplication{Tenant: "default", Id: "a1"}, applicationOf("u1", "a3"), requestAt("shop", "a3"))
	l.must(undeleteLatest(state.BinApplication, "a1"))

	l.note("Blocks of single clients, and the end of blocks.")
	l.must(clientWith("job", 0, "client_credentials", "read"), blockAt("shop", subscription.OfClient(0, "job")))
	l.must(&command.DeleteClient{Tenant: "default", Id: "job"}, clientWith("job", 0, "client_credentials", "read"))
	l.must(grantAt("shop", "app/a1", latest), &command.DeleteSubscription{Tenant: "default", Api: "open", Holder: "app/a1"})
}

func logDrafts(l *goldenLog) {
	byDeveloper := func(change func(*command.PutAPI)) {
		l.changeAPI("shop", func(c *command.PutAPI) {
			c.ByDeveloper = true
			change(c)
		})
	}
	confirm := func() { l.changeAPI("shop", func(c *command.PutAPI) { c.Confirm = true }) }
	add := func(c *command.PutAPI, path string, scopes ...string) {
		c.Api.Operations = append(c.Api.Operations, &state.Operation{Method: "GET", Path: path, Scopes: scopes})
	}
	l.must(l.bootstrap(), edit(apiNamed("shop", ""), func(c *command.PutAPI) {
		add(c, "/a", "read")
		c.Api.AllowCookies, c.Api.AllowedOrigins = true, []string{"https://a.example"}
	}))

	l.note("Operations count whole, or wait whole.")
	byDeveloper(func(c *command.PutAPI) { add(c, "/b", "read") })
	byDeveloper(func(c *command.PutAPI) {
		add(c, "/c", "read")
		add(c, "/d", "write")
		c.Api.LastImport = &state.APIImport{Baseline: []byte("imported")}
	})
	l.must(edit(&command.PutAPI{Api: cloneOf(l.n.storedAPI("shop")), Expect: latest}, func(c *command.PutAPI) { c.Api.Title = "Shop" }))
	confirm()

	l.note("She may open again what she has closed, unless the backend gets a credential.")
	byDeveloper(func(c *command.PutAPI) { c.Api.Operations[0].Closed = true })
	byDeveloper(func(c *command.PutAPI) { c.Api.Operations[0].Closed = false })
	byDeveloper(func(c *command.PutAPI) { c.Api.Operations[0].Closed = true })
	byDeveloper(func(c *command.PutAPI) { c.HasCredential, c.Api.Operations[0].Closed = true, false })
	confirm()

	l.note("A further origin waits while pages may send cookies.")
	byDeveloper(func(c *command.PutAPI) { c.Api.AllowedOrigins = append(c.Api.AllowedOrigins, "https://b.example") })
	l.changeAPI("shop", func(c *command.PutAPI) {
		c.DiscardDraft, c.Api.KeepOrigin, c.Api.EncodedSlashes, c.Api.ChecksPreflights, c.Api.HidesCaller = true, true, true, true, true
		c.Api.Operations[0].NoWebsocket, c.Api.Operations[0].WithoutSlash, c.Api.Operations[0].BeyondBudget = true, true, true
	})
}

func logUsage(l *goldenLog) {
	metered := func() *command.PutAPI { return &command.PutAPI{Api: apiWithPlans("gold", "silver")} }
	l.beginWithDeveloper()
	l.must(&command.PutPlan{Plan: testPlan("gold")}, &command.PutPlan{Plan: testPlan("silver")}, metered(), subscribeToPlans())
	first := l.n.storedAPI("metered").GetCreatedAt()

	l.note("Each plan has its own intervals.")
	for _, plan := range []string{"gold", "silver", "gold", "silver"} {
		l.must(l.callsOf("metered", first, plan, 3))
	}
	l.wait(40 * 86_400)
	l.must(l.callsOf("metered", 0, "gold", 1))

	l.note("Usage outlasts its API, apart from that of a namesake.")
	l.must(deleteAPINamed("metered"), l.callsOf("metered", first, "gold", 2), metered(), l.callsOf("metered", 0, "gold", 4))
	l.must(l.callsOf("metered", first, "gold", 1), &command.DeleteAPI{Tenant: "default", Name: "metered", Purge: true})
	l.must(undeleteLatest(state.BinAPI, "metered"), deleteAPINamed("metered"), purgeLatest(state.BinAPI, "metered"))
	l.note("That holds within one millisecond too.")
	l.apply(command.Accepted, apiNamed("brief", ""), deleteAPINamed("brief"), apiNamed("brief", ""))
	l.expireAfter(1200)
}

// logManyScopes gives an API key more scopes than level 1 would, by one API and by all, and more than it has room for.
func logManyScopes(l *goldenLog) {
	l.beginWithDeveloper()
	var names []string
	for i := range 1100 {
		names = append(names, fmt.Sprintf("%04d-%s", i, strings.Repeat("x", 225)))
	}
	for half := range slices.Chunk(names, 550) {
		l.mustRepeat(len(half), func(i int) command.Command { return scopeFor(half[i], 0) })
	}

	parts := slices.Collect(slices.Chunk(names, 110))
	l.mustRepeat(len(parts), func(i int) command.Command {
		c := apiNamed(fmt.Sprint("api", i), "")
		for _, scope := range parts[i] {
			c.Api.Operations = append(c.Api.Operations, &state.Operation{Method: "GET", Path: "/" + scope[:4], Scopes: []string{scope}})
		}
		return c
	})
	l.mustRepeat(len(parts), func(i int) command.Command { return grantAt(fmt.Sprint("api", i), "app/a1", 0) })
	l.must(apiKeyFor("one", "api0"), apiKeyFor("all"))
}

// logLostScopes takes scopes from clients to which an administrator has given them.
func logLostScopes(l *goldenLog) {
	l.must(l.bootstrap(), roleNamed("clerk"), scopeFor("read", 0), scopeFor("write", 0), scopeFor("pay", 0, "clerk"))
	l.must(&command.PutScope{Scope: testScope("all", "read", "write")})
	l.must(clientWith("job", 0, "client_credentials", "all", "pay", "x"), clientWith("web", 0, "authorization_code", "all", "x", "email"))
	l.must(clientWith("job", latest, "client_credentials", "all", "pay"), clientWith("web", latest, "authorization_code", "all", "email"))
	l.must(clientWith("web", latest, "authorization_code", "all"), &command.PutScope{Scope: testScope("all", "read"), Expect: latest})

	l.note("A scope is deleted while the tenant takes unknown ones, and while it refuses them.")
	l.must(scopeFor("x", 0), &command.DeleteScope{Tenant: "default", Name: "x"})
	l.apply(command.Conflict, &command.DeleteScope{Tenant: "default", Name: "pay"})
	l.apply(command.Conflict, &command.DeleteScope{Tenant: "default", Name: "read"})
	l.must(&command.PutTenant{Tenant: &state.Tenant{Id: "default", Settings: &state.TenantSettings{
		RefuseUnknownScopes: true, NarrowUserScopes: true,
	}}, Expect: latest})
	l.must(&command.DeleteScope{Tenant: "default", Name: "all"}, &command.DeleteClient{Tenant: "default", Id: "job"})
	l.must(&command.DeleteScope{Tenant: "default", Name: "pay"}, scopeFor("pay", 0), scopeFor("all", 0))
	l.must(undeleteLatest(state.BinClient, "job"))
}
