package fsm

import (
	"fmt"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// level3Logs returns the scripts of the files in testdata/level3. Like those, they never change.
func level3Logs() map[string]func(*goldenLog) {
	logs := map[string]func(*goldenLog){
		"migration": logMigration, "copy": logCopy, "revokers": logRevokers, "returned_clients": logReturnedClients,

		"granted_scopes": logGrantedScopes, "released_scopes": logReleasedScopes, "version_blocks": logVersionBlocks,
		"long_changes": logLongChanges, "ended_tokens": logEndedTokens, "keys_at_subscriptions": logKeysAtSubscriptions,
		"held_routes": logHeldRoutes, "hops": logHops,

		"linked_roles": logLinkedRoles, "moved_accounts": logMovedAccounts, "login_claims": logLoginClaims,
		"assertion_clients": logAssertionClients, "ended_logins": logEndedLogins, "kept_subjects": logKeptSubjects,
	}

	// Scripts of level 2 run again in a cluster that began at level 3, or their cluster rises to it afterwards.
	earlier := level2Logs()
	for _, name := range []string{"versions", "subscriptions", "blocks", "many_scopes", "lost_scopes", "provider_logins", "sessions"} {
		logs[name] = earlier[name]
	}
	for _, name := range []string{"rise", "former_defaults", "bin", "versions", "subscriptions", "blocks", "drafts", "provider_roles"} {
		logs["after_"+name] = func(l *goldenLog) {
			l.level = 2
			earlier[name](l)
			l.text.Reset()
			l.note("The cluster of level2/" + name + ".txt rises.")
			l.must(&command.SetFeatureLevel{Level: 3})
		}
	}
	return logs
}

// askForRulesOfLevel3 sets in c what a node sets in every such command from level 3 on.
func askForRulesOfLevel3(c command.Command) {
	switch c := c.(type) {
	case *command.PutAPI:
		c.CopiesDecisions = true
		c.Api.ListsGrants = true
	case *command.DeleteAPI:
		c.LeavesBlocks = true
	case *command.PutSubscription:
		c.SparesOtherApis = c.GetSparesOtherApis() || !c.GetSubscription().IsBlock()
	case *command.PutIdentityProvider:
		c.Provider.EndsAtIssuers = true
	case *command.Redeem:
		c.ListsClientBlindly = true
	case *command.Expire:
		c.KeepsRoutes = true
	}
}

// changeSettings replaces the tenant by a copy with changed settings.
func (l *goldenLog) changeSettings(change func(*state.TenantSettings)) {
	l.n.t.Helper()
	t := cloneOf(l.n.View().Tenant("default"))
	change(t.GetSettings())
	l.must(&command.PutTenant{Tenant: t, Expect: latest})
}

func deleteClientNamed(id string) *command.DeleteClient {
	return &command.DeleteClient{Tenant: "default", Id: id}
}

func deleteUserNamed(id string) *command.DeleteUser {
	return &command.DeleteUser{Tenant: "default", Id: id}
}

// logMigration rises with more rows than one entry rewrites.
func logMigration(l *goldenLog) {
	l.must(bootstrapAtLevel(1), managerNamed("earlier", 0), providerWith("corp", 0, nil), issuerWith(0, nil))
	l.must(apiNamed("shop", "", "read"), apiNamed("gone", state.Open), deleteAPINamed("gone"), &command.SetFeatureLevel{Level: 2})
	l.must(clientWith("job", 0, "client_credentials"), clientWith("reader", 0, "client_credentials", "read"))
	l.must(grantAt("shop", ownClient("job"), 0), grantAt("shop", ownClient("reader"), 0))
	l.mustRepeat(450, func(i int) command.Command { return apiNamed(fmt.Sprintf("a%03d", i), state.Open) })

	l.note("While rows are left, nothing leaves the bin, and the level stays.")
	l.must(&command.SetFeatureLevel{Level: 3})
	l.apply(command.Busy, undeleteLatest(state.BinAPI, "gone"))
	l.apply(command.Busy, &command.SetFeatureLevel{Level: 3})

	l.note("Records change before their turn.")
	l.changeAPI("shop", func(c *command.PutAPI) { c.Api.Scopes = []string{"read", "write"} })
	l.must(&command.DeleteIdentityProvider{Tenant: "default", Name: "corp"}, &command.ContinueMigration{})
	require.Nil(l.n.t, l.n.View().Cluster().GetMigration())

	l.note("Afterwards, neither command changes anything.")
	l.must(undeleteLatest(state.BinAPI, "gone"), undeleteLatest(state.BinIdentityProvider, "corp"))
	l.must(&command.ContinueMigration{}, &command.SetFeatureLevel{Level: 3})
	l.apply(command.Invalid, &command.SetFeatureLevel{Level: 2})
}

// logCopy begins with the mark that a restore leaves. The restore itself is a snapshot, which no node replays.
func logCopy(l *goldenLog) {
	l.must(edit(l.bootstrap(), func(c *command.Bootstrap) { c.Cluster.IsCopy = true }))
	l.note("The mark outlasts other writes of the cluster's row, until the copy is resumed.")
	l.must(&command.SetIssuer{Issuer: "https://rehearsal.example", Fixed: true}, &command.SetFeatureLevel{Level: 3})
	l.must(&command.ResumeCopy{}, &command.ResumeCopy{})
}

func logRevokers(l *goldenLog) {
	l.must(l.bootstrap(), roleNamed("fraud"))
	l.changeSettings(func(s *state.TenantSettings) { s.RefuseUnknownScopes = true })
	l.must(edit(tenantToken("default", "desk"), func(c *command.PutTenantToken) { c.Token.RevokeOnly = true }))
	l.must(&command.PutAdminToken{Hash: digest("revoker"), Token: &state.AdminToken{Id: "revoker", CreatedAt: t0, RevokeOnly: true}})

	l.note("The scope is built in, so a hop may name it without a record.")
	l.must(edit(clientWith("job", 0, "client_credentials", oauth.ScopeRevoke), func(c *command.PutClient) {
		c.Client.WasGivenRevoking = true
	}))
	l.must(scopeFor("read", 0), apiNamed("desk", "", oauth.ScopeRevoke), apiNamed("shop", "", "read"))
	l.must(clientWithHops("relay", 0, &state.Hop{FromApi: "desk", From: oauth.ScopeRevoke, ToApi: "shop", To: "read"}))

	l.note("It gets a record with a role, and loses both.")
	l.must(edit(scopeFor(oauth.ScopeRevoke, 0, "fraud"), func(c *command.PutScope) { c.Scope.GivesRevoking = true }))
	l.changeClient("job", func(c *state.Client) { c.Roles = []string{"fraud"} })
	l.changeClient("job", func(c *state.Client) { c.Roles = nil })
	l.must(deleteClientNamed("job"), undeleteLatest(state.BinClient, "job"))
	l.changeClient("job", func(c *state.Client) { c.Scopes = []string{"read"} })
}

// logReturnedClients creates clients under IDs that are revoked, during a move from a former server.
func logReturnedClients(l *goldenLog) {
	l.must(l.bootstrap())
	l.changeSettings(func(s *state.TenantSettings) {
		s.FormerKeys, s.FormerKeysUntil = []byte("{}"), seconds(30*86_400)
		s.FormerTokenEndpoint, s.FormerUserinfoEndpoint = "https://id.example/token", "https://id.example/me"
	})
	l.must(clientWith("job", 0, "client_credentials"), deleteClientNamed("job"), clientWith("job", 0, "client_credentials"))
	l.must(clientWith("job", latest, "client_credentials", "read"), deleteClientNamed("job"), undeleteLatest(state.BinClient, "job"))
}
