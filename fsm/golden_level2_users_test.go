package fsm

import (
	"fmt"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// The scripts of level2Logs about users, their roles and their logins.

func logHolders(l *goldenLog) {
	clerk := []string{"clerk"}
	l.must(l.bootstrap(), roleNamed("clerk"), groupWith("staff", 0, "clerk"), scopeFor("pay", 0, "clerk"))
	l.must(edit(clientWith("job", 0, "client_credentials", "pay"), func(c *command.PutClient) {
		c.Client.Roles, c.Client.Groups = clerk, []string{"staff"}
	}))
	l.mustRepeat(253, func(i int) command.Command { return userWith(fmt.Sprintf("u%03d", i), clerk, "staff") })

	l.note("A deletion reaches one batch of holders. One of the others goes to the bin before the next batch.")
	l.must(&command.DeleteRole{Tenant: "default", Name: "clerk", Force: true}, &command.DeleteGroup{Tenant: "default", Name: "staff"})
	l.wait(5)
	l.must(&command.DeleteUser{Tenant: "default", Id: "u252"})
	l.must(&command.ReleaseHolders{Tenant: "default", Name: "clerk"})
	l.must(&command.ReleaseHolders{Tenant: "default", Name: "staff", IsGroup: true})

	l.note("She does not get the namesakes.")
	l.must(roleNamed("clerk"), groupWith("staff", 0), undeleteLatest(state.BinUser, "u252"))
	l.apply(command.Conflict, &command.ReleaseHolders{Tenant: "default", Name: "clerk"})
}

func logScim(l *goldenLog) {
	source := func() *command.PutScimSource {
		s := scimSource("hr")
		s.IdentityProvider, s.ProvisionedOnly = "corp", true
		return &command.PutScimSource{Source: s}
	}
	ids := make([]string, 253)
	l.must(l.bootstrap(), providerWith("corp", 0, nil), source())
	l.mustRepeat(len(ids), func(i int) command.Command {
		ids[i] = fmt.Sprintf("u%03d", i)
		return &command.PutUser{User: scimUser(ids[i], ids[i], false)}
	})

	l.note("The members follow a rename in batches.")
	next := &command.ReleaseHolders{Tenant: "default", Name: "sales", IsGroup: true}
	l.must(scimGroup("sales", "", 0, ids...), scimGroup("sales", "trade", latest))
	l.apply(command.Stale, scimGroup("trade", "", latest))
	l.must(next, next)

	l.note("A user has more groups than level 1 allows.")
	l.mustRepeat(257, func(i int) command.Command { return scimGroup(fmt.Sprint("g", i), "", 0, "u000") })

	l.note("The provider remembers a deleted source, until a new one has its name.")
	l.must(&command.DeleteUser{Tenant: "default", Id: "u001"}, &command.DeleteScimSource{Tenant: "default", Name: "hr"})
	l.must(providerWith("corp", latest, nil), source())
}

func logReaders(l *goldenLog) {
	l.must(l.bootstrap(), &command.PutTenant{
		Tenant: &state.Tenant{Id: "default", Settings: &state.TenantSettings{RefuseUnknownScopes: true}}, Expect: latest,
	})
	l.must(scopeFor("report", 0, oauth.RoleReader), userWith("u1", []string{oauth.RoleReader}), applicationOf("u1", "a1"))
	l.must(edit(clientWith("job", 0, "client_credentials", oauth.ScopeRead), func(c *command.PutClient) {
		c.Client.WasGivenReading = true
	}))
	l.must(clientWith("job", latest, "client_credentials", "report"), apiNamed("reports", "", oauth.ScopeRead))
	l.changeUser("u1", func(c *command.PutUser) { c.User.Roles = nil })

	l.note("Another role gives reading.")
	l.must(roleNamed("auditor"), userWith("u2", []string{"auditor"}))
	l.must(edit(scopeFor(oauth.ScopeRead, 0, "auditor"), func(c *command.PutScope) { c.Scope.GivesReading = true }))
	l.must(&command.DeleteRole{Tenant: "default", Name: "auditor", Force: true})
}

// logProviderRoles changes how a provider gives roles. The subscriptions of u1, who has one by name, and of u2, who has it by a rule,
// show who holds it.
func logProviderRoles(l *goldenLog) {
	clerk, rule := []string{"clerk"}, &state.ClaimMapping{Remote: "Clerks", Local: "clerk"}
	signIn := func(id, application string, isMapped bool) {
		c := userWith(id, clerk)
		if recordOnly(l.n.View().User("default", id)) != nil {
			c.Expect = latest
		}
		u := c.GetUser()
		u.Store, u.StoreUser, u.StoreRoles, u.NamedGroups = "p-corp", id, clerk, []string{"Clerks"}
		u.RoleSource = "groups"
		if p := l.n.View().IdentityProvider("default", "corp"); p.RolesByName == nil && len(p.GetRoleMapping()) > 0 {
			u.RoleSource = "groups, mapped"
		}
		if isMapped {
			u.MappedRoles, u.MappedBy = clerk, []*state.MappingRule{{Remote: "Clerks", Role: "clerk"}}
		}
		l.must(c)
		if c.GetExpect() == 0 {
			l.must(applicationOf(id, application))
		}
		l.must(requestAt("shop", application))
	}
	l.must(l.bootstrap(), roleNamed("clerk"), scopeFor("pay", 0, "clerk"), providerWith("corp", 0, nil))
	l.must(edit(apiNamed("shop", state.SelfService, "pay"), func(c *command.PutAPI) { c.Api.SubscriptionRole = "clerk" }))
	signIn("u1", "a1", false)
	l.must(apiKeyFor("key"))

	l.note("Without rules, an unset roles_by_name means yes.")
	l.must(providerWith("corp", latest, new(true)), providerWith("corp", latest, nil), providerWith("corp", latest, new(false)))
	l.must(providerWith("corp", latest, nil))
	signIn("u1", "a1", false)

	l.note("With a rule, it means no.")
	l.must(providerWith("corp", latest, nil, rule))
	signIn("u2", "a2", true)
	l.must(providerWith("corp", latest, new(false), rule), providerWith("corp", latest, new(true), rule))
	signIn("u1", "a1", false)
	l.must(providerWith("corp", latest, new(true)), providerWith("corp", latest, new(true), rule))
	signIn("u2", "a2", true)

	l.note("The provider reads another claim, asks for more, is disabled, moves and goes.")
	for _, change := range []func(*state.IdentityProvider){
		func(p *state.IdentityProvider) { p.RolesClaim = "roles" },
		func(p *state.IdentityProvider) {
			p.BoundClaims, p.MaxUnconfirmed = []*state.BoundClaim{{Name: "hd", Patterns: []string{"corp.example"}}}, 3600
		},
		func(p *state.IdentityProvider) { p.Disabled = true },
		func(p *state.IdentityProvider) { p.MakeDevelopers, p.MakePartners = true, true },
		func(p *state.IdentityProvider) { p.Id, p.Issuer = "p-moved", "https://moved.example" },
	} {
		c := providerWith("corp", latest, new(true), rule)
		change(c.GetProvider())
		l.must(c)
	}
	l.must(&command.DeleteUser{Tenant: "default", Id: "u2"}, undeleteLatest(state.BinUser, "u2"))
	l.must(&command.DeleteIdentityProvider{Tenant: "default", Name: "corp"})
	l.must(&command.DeleteRole{Tenant: "default", Name: "clerk", Force: true})
}

func logProviderLogins(l *goldenLog) {
	login := func(id string) *command.PutProviderLogin {
		c := providerLogin("default", "u1", id)
		c.Login.Provider, c.Login.IssuedAt, c.Answer, c.Began = "p-corp", l.seconds(), "answer "+id, l.n.index
		return c
	}
	recheck := func(round uint64, change func(*command.RecheckProviderLogin)) *command.RecheckProviderLogin {
		return edit(&command.RecheckProviderLogin{Tenant: "default", User: "u1", Id: "l1", Round: round}, change)
	}
	switchOff := func(isDisabled, untilLogin bool) *command.SwitchProviderAccount {
		c := switchAccount("default", "u1", isDisabled, l.seconds())
		c.Provider, c.UntilLogin = "p-corp", untilLogin
		return c
	}
	l.must(l.bootstrap(), providerWith("corp", 0, nil), clientWith("app", 0, "authorization_code"))
	l.must(edit(userWith("u1", nil), func(c *command.PutUser) { c.User.Store, c.User.StoreUser = "p-corp", "a" }), agentCommand("planner"))
	l.must(login("l1"))
	l.must(l.signIn("s1", "l1"), l.redeem("g", "s1", "l1", false), l.redeem("offline", "s1", "l1", true))

	l.note("Nodes ask the provider again.")
	l.must(claimLogin(0))
	l.apply(command.Conflict, claimLogin(1))
	l.must(recheck(1, func(c *command.RecheckProviderLogin) {
		c.Confirm, c.RefreshToken, c.RefreshUntil = true, "next", seconds(9000)
	}))
	l.apply(command.Stale, claimLogin(1))
	l.must(claimLogin(2), recheck(3, func(c *command.RecheckProviderLogin) { c.DropToken = true }))

	l.note("She signs out there, and then her offline access ends too.")
	l.apply(command.Stale, &command.EndProviderLogin{Tenant: "default", User: "u1", Id: "l1"})
	l.must(&command.EndSession{Tenant: "default", Id: "s1"})
	l.must(&command.EndProviderLogin{Tenant: "default", User: "u1", Id: "l1", EndedSessions: 1})
	l.apply(command.Stale, l.signIn("s2", "l1"))
	l.must(l.rotate("offline", "1", "2", 0))
	l.must(&command.EndProviderLogin{Tenant: "default", User: "u1", Id: "l1", EndedSessions: 1, Offline: true})
	l.apply(command.Stale, l.redeem("late", "", "l1", true))

	l.note("The provider disables and enables her, and so does an administrator.")
	l.must(login("l2"))
	l.must(l.signIn("s3", "l2"))
	l.changeUser("u1", func(c *command.PutUser) { c.PauseAgents, c.User.Disabled = true, true })
	l.changeUser("u1", func(c *command.PutUser) { c.User.Disabled = false })
	for _, untilLogin := range []bool{true, false} {
		l.must(switchOff(true, untilLogin))
		l.apply(command.Disabled, login("l3"))
		l.must(switchOff(false, true), switchOff(false, false))
	}

	l.note("She comes back from the bin, and her provider is disabled.")
	l.must(&command.DeleteUser{Tenant: "default", Id: "u1"}, undeleteLatest(state.BinUser, "u1"))
	l.changeUser("u1", func(c *command.PutUser) { c.User.Disabled = false })
	l.must(login("l4"), edit(providerWith("corp", latest, nil), func(c *command.PutIdentityProvider) { c.Provider.Disabled = true }))
	l.apply(command.Disabled, l.signIn("s4", "l4"))
	l.expireAfter(40)
}

func logSessions(l *goldenLog) {
	provisional := func(c *command.RotateRefresh) { c.Provisional = true }
	l.must(l.bootstrap(), clientWith("app", 0, "authorization_code"), userWith("u1", nil))
	l.must(l.signIn("s1", ""), joinSession("s1", "urn:wiki"), &command.PutConsent{Consent: testConsent("read")})
	l.must(edit(l.signIn("s1", ""), func(c *command.PutSession) { c.Expect, c.Session.Secret = latest, digest("again") }))
	for _, grant := range []string{"a", "b", "c", "d", "e"} {
		l.must(l.redeem(grant, "s1", "", grant == "e"))
	}
	l.apply(command.AlreadyUsed, l.redeem("d", "s1", "", false))

	l.note("A replaced token ends its family, unless it is the previous one within the grace period.")
	l.must(l.rotate("a", "1", "2", 10), l.rotate("a", "1", "2", 10))
	l.apply(command.InGrace, l.rotate("a", "1", "x", 10))
	l.wait(10)
	l.apply(command.AlreadyUsed, l.rotate("a", "1", "x", 10))
	l.must(l.rotate("b", "1", "2", 10), l.rotate("b", "2", "3", 10))
	l.apply(command.AlreadyUsed, l.rotate("b", "1", "x", 10))

	l.note("A provisional rotation is confirmed once.")
	l.wait(900)
	l.must(l.rotate("c", "1", "2", 10), edit(l.rotate("c", "2", "3", 0), provisional))
	l.apply(command.Conflict, edit(l.rotate("c", "1", "x", 0), provisional))
	l.must(&command.ConfirmRefresh{Tenant: "default", Family: "c", Number: 3})
	l.apply(command.AlreadyUsed, &command.ConfirmRefresh{Tenant: "default", Family: "c", Number: 3})

	l.note("Only offline access outlasts the session. Then her logins end, and her consent.")
	l.must(&command.EndSession{Tenant: "default", Id: "s1"}, l.rotate("e", "1", "2", 0))
	l.apply(command.NotFound, l.rotate("c", "3", "4", 0))
	l.apply(command.Stale, l.redeem("f", "s1", "", false))
	l.must(l.signIn("s2", ""))
	late := l.redeem("g", "s2", "", false)
	l.changeUser("u1", func(c *command.PutUser) { c.EndLogins = true })
	l.apply(command.Stale, late)
	l.must(l.signIn("s3", ""))
	l.must(l.redeem("h", "s3", "", true), &command.DeleteConsent{Tenant: "default", User: "u1", ClientId: "app", Families: []string{"e"}})
	l.wait(3700)
	l.apply(command.AlreadyExpired, l.rotate("h", "1", "2", 0))
	l.expireAfter(2)
}
