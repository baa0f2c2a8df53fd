package fsm

import (
	"fmt"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// The scripts of level3Logs about the people of identity providers.

// linkAt links a user to a subject at the provider with this ID.
func linkAt(user, provider, subject string, byAdministrator bool) *state.Credential {
	return &state.Credential{
		Tenant: "default", User: user, Id: state.LinkedAccountID(provider, subject), Kind: state.KindExternal,
		Public: fmt.Appendf(nil, `{"provider":%q,"subject":%q,"by_administrator":%t}`, provider, subject, byAdministrator),
	}
}

// userOfCorp is the account that a login at the provider "corp" creates.
func userOfCorp(id, subject string) *command.PutUser {
	return edit(userWith(id, nil), func(c *command.PutUser) { c.User.Store, c.User.StoreUser = "p-corp", subject })
}

// issuerOfCorp trusts the server of the provider "corp" as an issuer too.
func issuerOfCorp() *command.PutTrustedIssuer {
	return edit(issuerWith(0, nil), func(c *command.PutTrustedIssuer) { c.Issuer.Issuer = "https://corp.example" })
}

// loginAtCorp is a login of the user u1, whose subject is "a".
func (l *goldenLog) loginAtCorp(id string) *command.PutProviderLogin {
	c := providerLogin("default", "u1", id)
	c.Login.Provider, c.Login.IssuedAt = "p-corp", l.seconds()
	return c
}

func (l *goldenLog) changeProvider(name string, change func(*command.PutIdentityProvider)) {
	l.n.t.Helper()
	l.must(edit(&command.PutIdentityProvider{Provider: cloneOf(l.n.View().IdentityProvider("default", name)), Expect: latest}, change))
}

// logLinkedRoles changes what a provider gives to a linked account. Her subscription and her API key show whether she holds the role.
func logLinkedRoles(l *goldenLog) {
	rule := &state.ClaimMapping{Remote: "Clerks", Local: "clerk"}
	signIn := func(c *command.PutUser) {
		c.User.SetLinkedRoles("p-corp", &state.LinkedRoles{
			Provider: "p-corp", Roles: []string{"clerk", "earlier"}, Imported: []string{"earlier"}, RoleSource: "groups", InUserinfo: true,
			MappedBy: []*state.MappingRule{{Remote: "Clerks", Role: "clerk"}},
		})
	}
	link := func(provider string, byAdministrator bool) *command.PutCredential {
		return &command.PutCredential{Credential: linkAt("u1", provider, "a", byAdministrator)}
	}
	unlink := func(provider string) *command.DeleteCredential {
		return &command.DeleteCredential{Tenant: "default", User: "u1", Id: state.LinkedAccountID(provider, "a")}
	}
	l.must(l.bootstrap(), roleNamed("clerk"), roleNamed("earlier"), scopeFor("pay", 0, "clerk"), providerWith("other", 0, nil))
	l.must(edit(providerWith("corp", 0, new(false), rule), func(c *command.PutIdentityProvider) { c.Provider.MaxUnconfirmed = 3600 }))
	l.must(edit(apiNamed("shop", state.SelfService, "pay"), func(c *command.PutAPI) { c.Api.SubscriptionRole = "clerk" }))
	l.must(edit(userWith("u1", nil), func(c *command.PutUser) {
		c.Credentials = []*state.Credential{linkAt("u1", "p-corp", "a", true)}
		signIn(c)
	}))
	l.must(applicationOf("u1", "a1"), requestAt("shop", "a1"), apiKeyFor("key"), l.loginAtCorp("l1"))

	l.note("Beside another way in, her roles lapse, until the provider confirms her.")
	l.must(link("p-other", false))
	l.expireAfter(0)
	l.wait(3700)
	l.expireAfter(0)
	l.must(applicationOf("u1", "a2"), requestAt("shop", "a2"), confirmLogin(0, nil), requestAt("shop", "a2"), unlink("p-other"))

	l.note("The rule goes and returns, and the provider is disabled.")
	l.changeProvider("corp", func(c *command.PutIdentityProvider) { c.Provider.RoleMapping = nil })
	l.changeProvider("corp", func(c *command.PutIdentityProvider) { c.Provider.RoleMapping = []*state.ClaimMapping{rule} })
	l.must(requestAt("shop", "a1"))
	l.changeProvider("corp", func(c *command.PutIdentityProvider) { c.Provider.Disabled = true })
	l.changeProvider("corp", func(c *command.PutIdentityProvider) { c.Provider.Disabled = false })

	l.note("She comes back from the bin without a role that was deleted meanwhile.")
	l.must(deleteUserNamed("u1"), &command.DeleteRole{Tenant: "default", Name: "earlier", Force: true}, roleNamed("earlier"))
	l.must(undeleteLatest(state.BinUser, "u1"))
	l.changeUser("u1", func(c *command.PutUser) { c.User.Disabled = false })

	l.note("The roles go with their link, and with their record.")
	l.must(unlink("p-corp"), link("p-corp", false))
	l.changeUser("u1", signIn)
	l.must(&command.DeleteRole{Tenant: "default", Name: "clerk", Force: true})
}

func logMovedAccounts(l *goldenLog) {
	move := func(user, provider, subject, replaces string) *command.PutCredential {
		return &command.PutCredential{
			Credential: linkAt(user, provider, subject, false), Replaces: replaces, Moves: true,
			UserGeneration: recordOnly(l.n.View().User("default", user)).GetGeneration(),
		}
	}
	linked := state.LinkedAccountID("p-corp", "b")
	l.must(l.bootstrap(), roleNamed("clerk"), providerWith("corp", 0, new(true)), userOfCorp("u1", "a"), userOfCorp("u3", "c"))
	l.must(edit(userWith("u2", nil), func(c *command.PutUser) {
		c.Credentials = []*state.Credential{linkAt("u2", "p-corp", "b", false)}
		c.User.SetLinkedRoles("p-corp", &state.LinkedRoles{Provider: "p-corp", Roles: []string{"clerk"}, RoleSource: "groups"})
	}))

	l.note("The provider reads another claim, and logins move its accounts there.")
	l.changeProvider("corp", func(c *command.PutIdentityProvider) {
		c.KeepAccounts, c.MovesAccounts, c.Provider.SubjectClaim = true, true, "oid"
	})
	l.must(move("u1", "p-corp", "oid-a", ""))
	l.must(move("u1", "p-corp", "oid-a", state.LinkedAccountID("p-corp", "oid-a")))
	l.apply(command.Conflict, move("u2", "p-corp", "oid-a", linked))
	l.apply(command.Stale, move("u2", "p-corp", "oid-b", "gone"))
	l.apply(command.Stale, edit(move("u2", "p-corp", "oid-b", linked), func(c *command.PutCredential) { c.UserGeneration-- }))
	l.must(move("u2", "p-corp", "oid-b", linked))

	l.note("Another provider takes over a link with its roles, and an account whose provider is gone.")
	l.must(providerWith("next", 0, new(true)), move("u2", "p-next", "b", state.LinkedAccountID("p-corp", "oid-b")))
	l.must(move("u1", "p-next", "a", ""), &command.DeleteIdentityProvider{Tenant: "default", Name: "corp"})
	l.must(move("u3", "p-next", "c", ""))
}

// logLoginClaims follows a login at a provider that stands in for the login page.
func logLoginClaims(l *goldenLog) {
	switchOff := func(isDisabled, pauses bool) *command.SwitchProviderAccount {
		c := switchAccount("default", "u1", isDisabled, l.seconds())
		c.Provider, c.UntilLogin, c.PauseAgents = "p-corp", pauses, pauses
		return c
	}
	l.must(l.bootstrap(), edit(providerWith("corp", 0, nil), func(c *command.PutIdentityProvider) {
		p := c.GetProvider()
		p.AssertsToIssuer, p.AuthMethod, p.LocalLogout, p.ForwardParameters = true, "client_secret_post", true, []string{"org"}
		p.SecondFactorAcr, p.SecondFactorAmr = []string{"gold"}, []string{"otp"}
	}))
	l.must(edit(clientWith("app", 0, "authorization_code"), func(c *command.PutClient) { c.Client.IdentityProvider = "corp" }))
	l.must(userOfCorp("u1", "a"), agentCommand("planner"))
	l.must(edit(l.loginAtCorp("l1"), func(c *command.PutProviderLogin) { c.Login.Claims = orgClaim("a") }))
	l.must(l.signIn("s1", "l1"), l.redeem("g", "s1", "l1", false), l.redeem("h", "s1", "l1", false))

	l.note("A recheck replaces the claims only if it brings some.")
	l.must(confirmLogin(0, nil), confirmLogin(1, orgClaim("b")), confirmLogin(2, &state.LoginClaims{}))

	l.note("The client's provider and what counts as a second factor change under its tokens.")
	l.changeClient("app", func(c *state.Client) { c.IdentityProvider = "" })
	l.changeProvider("corp", func(c *command.PutIdentityProvider) {
		c.Provider.SecondFactorAcr, c.Provider.SecondFactorAmr = nil, nil
	})

	l.note("A refusal only pauses her agents. An event ends them.")
	l.must(switchOff(true, true), switchOff(false, true))
	l.must(switchOff(true, true), switchOff(true, false), switchOff(false, false))
}

func logAssertionClients(l *goldenLog) {
	listing := func(name string) *command.PutIdentityProvider {
		c := providerWith(name, 0, nil)
		c.Provider.AssertionClients = []string{"app", "tv"}
		return c
	}
	l.must(l.bootstrap(), listing("corp"), listing("binned"), listing("replaced"), clientWith("app", 0, "refresh_token"))
	l.must(userOfCorp("u1", "a"))

	l.note("A login by assertion has one grant, and no session.")
	l.must(edit(l.loginAtCorp("l1"), func(c *command.PutProviderLogin) {
		c.Login.ByAssertion, c.Login.EndsAtLogout, c.Login.RefreshToken = true, true, ""
	}))
	l.must(edit(l.redeem("g", "", "l1", false), func(c *command.Redeem) {
		c.Authorization.ByAssertion, c.Authorization.EndsAt = true, l.seconds()+7200
	}))
	l.must(l.rotate("g", "1", "2", 0), &command.EndProviderLogin{Tenant: "default", User: "u1", Id: "l1", Offline: true})

	l.note("A deleted client gets its places back, also at a provider in the bin, but not at a namesake.")
	l.must(deleteClientNamed("app"), &command.DeleteIdentityProvider{Tenant: "default", Name: "binned"})
	l.must(&command.DeleteIdentityProvider{Tenant: "default", Name: "replaced"})
	l.must(edit(providerWith("replaced", 0, nil), func(c *command.PutIdentityProvider) { c.Provider.Id = "p-namesake" }))
	l.must(undeleteLatest(state.BinClient, "app"), undeleteLatest(state.BinIdentityProvider, "binned"))
}

func logEndedLogins(l *goldenLog) {
	logout := func(before, until int64) *command.Revoke {
		return &command.Revoke{
			Tenant: "default", TargetKind: state.MarkerKind, Target: state.LogoutMarker("p-corp", state.NameSubject, "x"), Signalled: true,
			IssuedBefore: before, ExpiresAt: l.seconds() + 600, StopsLoginsUntil: until,
		}
	}
	l.must(l.bootstrap(), providerWith("corp", 0, nil), issuerOfCorp(), userOfCorp("u1", "a"), userOfCorp("u2", "b"), userOfCorp("u3", "c"))

	l.note("Disabling her ends her tokens at the issuer. Her logins are noted only while the provider takes assertions.")
	l.changeUser("u1", func(c *command.PutUser) { c.User.Disabled = true })
	l.changeProvider("corp", func(c *command.PutIdentityProvider) { c.Provider.AssertionClients = []string{"app"} })
	l.changeUser("u2", func(c *command.PutUser) { c.User.Disabled = true })
	l.changeSettings(func(s *state.TenantSettings) { s.FormerKeys, s.FormerKeysUntil = []byte("{}"), seconds(86_400) })
	l.must(&command.Revoke{Tenant: "default", TargetKind: "subject", Target: "u3", IssuedBefore: seconds(-60), ExpiresAt: seconds(7200)})
	l.must(deleteUserNamed("u3"))

	l.note("A note keeps its latest time and its longest life.")
	l.must(logout(seconds(0), seconds(86_400)), logout(seconds(-60), state.KeptForGood+1), logout(0, seconds(3600)))
	l.apply(command.Invalid, logout(0, -1))

	l.note("It outlasts its revocation, and goes back with the clock.")
	l.expireAfter(3)
	l.must(logout(0, state.KeptForGood))
	l.wait(-86_400)
	l.must(&command.ResetClock{To: l.n.now})
}

func logKeptSubjects(l *goldenLog) {
	keeping := func(name string) *command.PutIdentityProvider {
		return edit(providerWith(name, 0, nil), func(c *command.PutIdentityProvider) { c.Provider.KeepSubjects = true })
	}
	arrive := func(provider, subject string) *command.PutUser {
		return edit(userWith(subject, nil), func(c *command.PutUser) {
			p := l.n.View().IdentityProvider("default", provider)
			c.User.Store, c.User.StoreUser, c.User.SubjectOwner = p.GetId(), subject, p.SubjectOwner()
		})
	}
	claim := func(issuer, subject string) *command.ClaimSubject {
		return &command.ClaimSubject{Tenant: "default", Subject: subject, Issuer: issuer}
	}
	const same, another = "https://corp.example", "https://ci.example"
	l.must(l.bootstrap(), keeping("corp"), keeping("other"), issuerOfCorp(), issuerWith(0, nil))

	l.note("She gets a sub that is free, or that the same server has had as an issuer.")
	l.must(clientWith("job", 0, "client_credentials"), userWith("left", nil), deleteUserNamed("left"))
	l.must(claim(another, "7"), claim(same, "8"))
	for _, subject := range []string{"job", "left", "7"} {
		l.apply(command.Conflict, arrive("corp", subject))
	}
	l.must(arrive("corp", "8"), arrive("corp", "9"))

	l.note("It stays her provider's after her deletion, and after a move of that provider.")
	l.must(claim(same, "9"), &command.DeleteUser{Tenant: "default", Id: "9", Purge: true})
	l.expireAfter(40)
	l.apply(command.Conflict, claim(another, "9"))
	l.apply(command.Conflict, arrive("other", "9"))
	l.changeProvider("corp", func(c *command.PutIdentityProvider) {
		c.KeepAccounts, c.Provider.Issuer = true, "https://moved.example"
	})
	l.must(arrive("corp", "9"), deleteUserNamed("9"), undeleteLatest(state.BinUser, "9"))
}
