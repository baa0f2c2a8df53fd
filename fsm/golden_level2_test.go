package fsm

import (
	"fmt"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
)

// level2Logs returns the scripts of the files in testdata/level2. Like those, they never change.
func level2Logs() map[string]func(*goldenLog) {
	return map[string]func(*goldenLog){
		"rise": logRise, "tokens_of_level1": logTokensOfLevel1, "former_defaults": logFormerDefaults, "bin": logBin,
		"ownerships": logOwnerships,

		"versions": logVersions, "subscriptions": logSubscriptions, "blocks": logBlocks, "drafts": logDrafts, "usage": logUsage,
		"many_scopes": logManyScopes, "lost_scopes": logLostScopes,

		"holders": logHolders, "scim": logScim, "readers": logReaders, "provider_roles": logProviderRoles,
		"provider_logins": logProviderLogins, "sessions": logSessions,
	}
}

func logRise(l *goldenLog) {
	l.must(bootstrapAtLevel(1), managerNamed("earlier", 0), managerNamed("binned", 0), providerWith("corp", 0, nil), issuerWith(0, nil))
	l.must(&command.DeleteKeyManager{Tenant: "default", Name: "binned"})
	l.must(groupWith("globex", 0, oauth.RolePartner), userWith("u1", nil, "globex"), applicationOf("u1", "a1"))
	l.must(apiNamed("open", state.Open, "read"), apiNamed("plain", state.Open), apiNamed("gone", state.Open), deleteAPINamed("gone"))
	l.must(apiNamed("v1", "", "read"), subscribeCommand("v1", "app/a1", false), apiKeyFor("key", "v1"), versionAfter("v1", "v2", "write"))
	l.must(versionAfter("v2", "v3"), versionAfter("v3", "v4"), deleteAPINamed("v3"))
	l.must(l.callsOf("v1", 0, "", 3), apiNamed("old", ""), l.callsOf("old", 0, "", 5), deleteAPINamed("old"))
	l.must(&command.PutOwnership{Ownership: ownership("API/v1")}, &command.PutOwnership{Ownership: ownership("API/v2")})
	l.must(&command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	l.must(edit(apiNamed("open", state.Open, "read"), func(c *command.PutAPI) { c.Api.Tenant = "acme" }))
	l.must(&command.PutTenant{Tenant: &state.Tenant{Id: "leaving"}})
	l.must(edit(apiNamed("open", state.Open), func(c *command.PutAPI) { c.Api.Tenant = "leaving" }))
	l.must(&command.DeleteTenant{Id: "leaving", Force: true, TokensEnd: seconds(7200)})

	l.note("Level 1 again converts nothing.")
	l.must(&command.SetFeatureLevel{Level: 1})
	l.note("The rise.")
	l.must(&command.SetFeatureLevel{Level: 2}, &command.ReviewAPIKeys{Tenant: "default", Limit: 10})
	l.note("Level 2 again keeps the time of the rise, and level 1 is refused.")
	l.must(&command.SetFeatureLevel{Level: 2})
	l.apply(command.Invalid, &command.SetFeatureLevel{Level: 1})

	l.note("What level 1 has stored meets the rules of level 2.")
	l.must(managerNamed("later", 0), managerNamed("earlier", latest), undeleteLatest(state.BinKeyManager, "binned"))
	l.must(undeleteLatest(state.BinAPI, "gone"), undeleteLatest(state.BinAPI, "old"), l.callsOf("old", 0, "", 1), apiNamed("v3", ""))
	l.must(&command.DeleteOwnership{Tenant: "default", Name: "API/v1"}, groupWith("globex", latest))
	l.must(&command.SetFeatureLevel{Level: 2})
}

// logTokensOfLevel1 ends tokens that lack the markers of level 2, for as long as there may be any.
func logTokensOfLevel1(l *goldenLog) {
	rotate := func() {
		secret := &state.SecretHash{Id: state.NewSecretID([6]byte{byte(l.n.index)}), CreatedAt: l.n.now}
		l.changeClient("job", func(c *state.Client) { c.Secrets = append([]*state.SecretHash{secret}, c.GetSecrets()...) })
	}
	loseScopesAndSecret := func(kept ...string) {
		l.must(clientWith("web", latest, "authorization_code", kept...), clientWith("cron", latest, "client_credentials", kept...))
		rotate()
		l.must(&command.EndLeakedSecrets{Tenant: "default", ClientId: "job"})
	}

	l.must(bootstrapAtLevel(1), clientWith("job", 0, string(oauth.GrantTokenExchange)))
	l.must(clientWith("web", 0, "authorization_code", "a", "b", "c"), clientWith("cron", 0, "client_credentials", "a", "b", "c"))
	rotate()
	l.must(&command.SetFeatureLevel{Level: 2})
	loseScopesAndSecret("a", "b")

	l.note("A client from after the rise has no such tokens.")
	l.must(clientWith("new", 0, "authorization_code", "a", "b"), clientWith("new", latest, "authorization_code", "a"))
	l.note("Two days later, no client has.")
	l.expireAfter(2)
	loseScopesAndSecret("a")
}

// logFormerDefaults stores records without open_to, named_only or roles_by_name: in use, in drafts and in the bin.
func logFormerDefaults(l *goldenLog) {
	l.must(bootstrapAtLevel(1), managerNamed("earlier", 0), &command.SetFeatureLevel{Level: 2})
	l.must(managerNamed("later", 0), managerNamed("later", latest), managerNamed(state.ResidentKeyManager, 0))
	l.must(edit(managerNamed("earlier", latest), func(c *command.PutKeyManager) { c.KeyManager.NamedOnly = true }))
	for _, name := range []string{"earlier", "later"} {
		l.must(&command.DeleteKeyManager{Tenant: "default", Name: name}, undeleteLatest(state.BinKeyManager, name))
	}

	l.note("An open API admits partners until it names whom it admits.")
	l.must(userWith("u1", []string{oauth.RolePartner}), applicationOf("u1", "a1"), scopeFor("read", 0))
	l.must(apiNamed("open", state.Open, "read"), apiKeyFor("key", "open"), &command.PutClient{Client: linkedClient("app")})
	l.must(deleteAPINamed("open"), undeleteLatest(state.BinAPI, "open"))
	l.changeAPI("open", func(c *command.PutAPI) { c.Api.Disabled = false })
	l.changeAPI("open", func(c *command.PutAPI) { c.Api.OpenTo = &state.OpenTo{} })
	l.changeUser("u1", func(c *command.PutUser) { c.User.Roles = nil })
	l.changeUser("u1", func(c *command.PutUser) { c.User.Roles = []string{oauth.RolePartner} })
	l.changeAPI("open", func(c *command.PutAPI) {
		id := l.n.View().KeyManager("default", "later").GetId()
		c.Api.Partners, c.Api.OpenTo.KeyManagers = true, []*state.KeyManagerRef{{Name: "later", Id: id}}
	})
	l.changeAPI("open", func(c *command.PutAPI) { c.Api.Partners, c.Api.OpenTo = false, nil })
	l.must(&command.DeleteUser{Tenant: "default", Id: "u1"})

	l.note("A developer opens her API in a draft.")
	l.must(apiNamed("hers", ""))
	l.changeAPI("hers", func(c *command.PutAPI) { c.ByDeveloper, c.Api.Subscription = true, state.Open })
	l.must(deleteAPINamed("hers"), undeleteLatest(state.BinAPI, "hers"))
	l.changeAPI("hers", func(c *command.PutAPI) { c.ByDeveloper, c.Api.Subscription = true, state.Open })
	l.changeAPI("hers", func(c *command.PutAPI) { c.Confirm, c.Api.Disabled = true, false })
	l.changeAPI("hers", func(c *command.PutAPI) { c.ByDeveloper, c.Api.OpenTo = true, &state.OpenTo{} })

	l.note("A provider and an issuer give roles by name until they have a rule.")
	rule := &state.ClaimMapping{Remote: "Clerks", Local: "clerk"}
	l.must(roleNamed("clerk"), providerWith("corp", 0, nil), providerWith("mapped", 0, nil, rule))
	for _, name := range []string{"corp", "mapped"} {
		l.must(&command.DeleteIdentityProvider{Tenant: "default", Name: name}, undeleteLatest(state.BinIdentityProvider, name))
	}
	l.must(issuerWith(0, nil), issuerWith(latest, new(true)), issuerWith(latest, nil), issuerWith(latest, new(false)))
	l.must(issuerWith(latest, nil, rule), issuerWith(latest, new(true), rule), issuerWith(latest, nil, rule))
	l.must(&command.SetFeatureLevel{Level: 2})
}

func logBin(l *goldenLog) {
	l.must(l.bootstrap(), userWith("u1", nil), apiNamed("shop", "", "read"))
	l.note("The bin keeps every deletion of an ID.")
	for range 2 {
		l.must(managerNamed("okta", 0))
		l.must(blockAt("shop", subscription.OfClient(l.n.View().KeyManager("default", "okta").GetId(), "c")))
		l.must(&command.DeleteKeyManager{Tenant: "default", Name: "okta", Force: true})
		l.must(userWith("u2", nil), &command.DeleteUser{Tenant: "default", Id: "u2"})
		l.must(apiNamed("twice", state.Open), deleteAPINamed("twice"))
	}
	l.must(purgeLatest(state.BinKeyManager, "okta"), purgeLatest(state.BinAPI, "twice"))
	l.must(userWith("u2", nil), &command.DeleteUser{Tenant: "default", Id: "u2", Purge: true})

	l.note("An application comes back with its keys and subscriptions.")
	l.must(applicationOf("u1", "a1"), &command.PutClient{Client: linkedClient("app")})
	l.must(&command.PutApplicationKey{Key: applicationKey("app", "resident", 0)}, grantAt("shop", "app/a1", 0), apiKeyFor("key"))
	l.must(&command.DeleteApplication{Tenant: "default", Id: "a1"}, undeleteLatest(state.BinApplication, "a1"))

	l.note("All but key managers and providers expire after 30 days.")
	l.must(providerWith("corp", 0, nil), &command.DeleteIdentityProvider{Tenant: "default", Name: "corp"})
	l.must(clientWith("job", 0, "client_credentials"), &command.DeleteClient{Tenant: "default", Id: "job"}, deleteAPINamed("shop"))
	l.must(&command.DeleteApplication{Tenant: "default", Id: "a1"}, &command.DeleteUser{Tenant: "default", Id: "u1"})
	l.expireAfter(29)
	l.wait(2 * 86_400)
	l.must(undeleteLatest(state.BinClient, "job"))
	l.expireAfter(0)
	l.expireAfter(800)
	l.must(undeleteLatest(state.BinKeyManager, "okta"), undeleteLatest(state.BinIdentityProvider, "corp"))
}

func logOwnerships(l *goldenLog) {
	l.must(l.bootstrap())
	for batch := range 10 {
		cmds := make([]command.Command, 1000)
		for i := range cmds {
			cmds[i] = &command.PutOwnership{Ownership: ownership(fmt.Sprint("Client/", 1000*batch+i))}
		}
		l.n.do(cmds...) // not described, to save time
	}
	l.note("Ten entries have stored 10,000 records, so level 1 would refuse the next.")
	l.must(&command.PutOwnership{Ownership: ownership("API/shop")})
}
