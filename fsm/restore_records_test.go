package fsm

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
)

// restoreWith restores a backup, and returns the report with a line for each change and warning. A "!" marks what may give access.
func (n *testNode) restoreWith(t *testing.T, backup []byte, change func(*RestorePlan)) []string {
	t.Helper()
	plan := n.plan()
	plan.Reseal = fakeReseal
	if change != nil {
		change(&plan)
	}
	var out bytes.Buffer
	report, err := PrepareRestore(bytes.NewReader(backup), &out, filepath.Join(t.TempDir(), "scratch"), smallStoreOptions(), plan)
	require.NoError(t, err)
	n.mustRestore(&out)
	n.now = plan.Clock
	require.NoError(t, n.View().CheckMemory())
	lines := report.Warnings
	for _, c := range report.Changes {
		line := c.Kind + " " + c.ID + " " + c.Outcome
		if c.GivesAccess {
			line += "!"
		}
		for _, f := range c.Fields {
			line += " " + f.Name
		}
		lines = append(lines, line)
	}
	return lines
}

func assertListed(t *testing.T, report []string, wanted ...string) {
	t.Helper()
	for _, line := range wanted {
		if !slices.Contains(report, line) {
			t.Errorf("want %q in the report, got:\n%s", line, strings.Join(report, "\n"))
		}
	}
}

func recordOnly[M any](record M, _ error) M { return record }

func (n *testNode) editUser(id string, change func(*state.User)) {
	u := recordOnly(n.View().User("default", id))
	change(u)
	n.must(&command.PutUser{User: u, Expect: u.GetGeneration()})
}

func TestEveryTableHasARestoreRule(t *testing.T) {
	t.Parallel()
	merged := []string{ // by mergeRecords
		"tenant", "key manager", "api", "trusted issuer", "identity provider", "user store", "kerberos realm", "service provider",
		"cross-app rule", "user", "credential", "application", "key of application", "client",
	}
	custom := []string{
		"gateway instance", "api key", "key manager's keys", "revocation", "event", "admin token", "meta", "cluster", "cluster key",
		"pending change", "change of api", "change of group",
	}
	for _, table := range state.Tables() {
		hasMerger := slices.Contains(merged, table.Name)
		switch {
		case table.Restore == 0:
			t.Errorf("the table %q has no restore rule; choose one in fsm/state/tables.go", table.Name)
		case hasMerger != (table.Restore == state.RestoreMerged):
			t.Errorf("the table %q has a merger: %v, want %v", table.Name, hasMerger, !hasMerger)
		case table.Restore == state.RestoreCustom && !slices.Contains(custom, table.Name):
			t.Errorf("the table %q needs a step in PrepareRestore; write it, and name the table here", table.Name)
		}
	}
}

func TestDeletedRecordsComeBackDisabledIfTheyCan(t *testing.T) {
	t.Parallel()
	const tenant = "default"
	n := newFilledNode(t)
	n.refuseUnknownScopes()
	backup := n.snapshot()

	for _, c := range []command.Command{
		&command.DeleteClient{Tenant: tenant, Id: "app"}, &command.DeleteClient{Tenant: tenant, Id: "own"},
		&command.DeleteUser{Tenant: tenant, Id: "u1"}, &command.DeleteClient{Tenant: tenant, Id: "native"},
		&command.DeleteClient{Tenant: tenant, Id: "planner"}, &command.DeleteApplication{Tenant: tenant, Id: "a1"},
		&command.DeleteTrustedIssuer{Tenant: tenant, Issuer: "https://idp.example"}, &command.DeleteAPI{Tenant: tenant, Name: "orders"},
		&command.DeleteKeyManager{Tenant: tenant, Name: "okta", Force: true}, &command.DeleteKerberosRealm{Tenant: tenant, Name: "EXAMPLE.COM"},
		&command.DeleteIdentityProvider{Tenant: tenant, Name: "corp"}, &command.DeleteServiceProvider{Tenant: tenant, EntityId: "urn:wiki"},
		&command.DeleteUserStore{Tenant: tenant, Name: "CORP"}, &command.DeleteCrossAppRule{Tenant: tenant, Name: "chat"},
		&command.DeleteGroup{Tenant: tenant, Name: "staff"}, &command.DeleteScope{Tenant: tenant, Name: "read"},
		&command.DeleteRole{Tenant: tenant, Name: "clerk"}, &command.DeleteTenant{Id: "acme", Force: true}, &command.DeleteGateway{Id: "g"},
	} {
		n.must(c)
	}
	withdrawn := n.snapshot()

	for _, exact := range []bool{false, true} {
		n.mustRestore(bytes.NewReader(withdrawn))
		report := n.restoreWith(t, backup, func(p *RestorePlan) { p.Exact = exact })

		v := n.View()
		for _, record := range []interface {
			proto.Message
			GetDisabled() bool
		}{
			recordOnly(v.UserByName(tenant, "alice")), v.Client(tenant, "native"), v.Client(tenant, "helper"),
			v.TrustedIssuer(tenant, "https://idp.example"), recordOnly(v.API(tenant, "orders")),
			v.KeyManager(tenant, "okta"), recordOnly(v.Application(tenant, "a1")),
			v.UserStore(tenant, "CORP"), v.IdentityProvider(tenant, "corp"),
			v.ServiceProvider(tenant, "urn:wiki"),
			v.KerberosRealm(tenant, "EXAMPLE.COM"), recordOnly(v.CrossAppRule(tenant, "chat")), v.Tenant("acme"),
		} {
			assert.True(t, exists(record), "exact %v: the %T is missing", exact, record)
			assert.Equal(t, !exact, record.GetDisabled(), "exact %v: whether the %T is disabled", exact, record)
		}

		for _, record := range []proto.Message{
			v.Role(tenant, "clerk"), v.Group(tenant, "staff"), v.Scope(tenant, "read"),
			recordOnly(v.Consent(tenant, "u1", "app")),
		} {
			assert.True(t, exists(record), "exact %v: the %T is missing", exact, record)
		}

		assert.Nil(t, recordOnly(v.ApplicationKey(tenant, "a1", "k2")), "exact %v: its client is waiting to be deleted", exact)
		assert.Equal(t, "u1", recordOnly(v.UserByPasskey(tenant, "p1")), "exact %v", exact)

		assertListed(t, report, "role clerk returned!", "api key key1 deleted")
		assert.False(t, exists(v.Gateway("g")))
		if exact {
			assertListed(t, report, "user u1 returned!", "tenant acme returned!")
		} else {
			assertListed(t, report, "user u1 disabled", "agent helper disabled", "tenant acme disabled")
		}
	}
}

func TestOnlySecretsOutlastARestoreInAChangedRecord(t *testing.T) {
	t.Parallel()
	list, secret := strings.Fields, []*state.SecretHash{{Id: "new"}}
	setting := func(text string) []*state.ConnectorSetting {
		return []*state.ConnectorSetting{{Name: "id", Values: list(text)}, {Name: "secret", Sealed: []byte(text)}}
	}

	for _, c := range []struct{ backup, running, want proto.Message }{
		{&state.Client{Scopes: list("a"), SkipConsent: true}, &state.Client{Scopes: list("b"), Secrets: secret},
			&state.Client{Scopes: list("a"), SkipConsent: true, Secrets: secret}},
		{&state.Client{AuthMethod: "none"}, &state.Client{AuthMethod: "private_key_jwt", Jwks: []byte("new")},
			&state.Client{AuthMethod: "private_key_jwt", Jwks: []byte("new")}},
		{&state.Client{AuthMethod: "client_secret_basic", Secrets: secret}, &state.Client{AuthMethod: "none"},
			&state.Client{AuthMethod: "client_secret_basic"}},
		{&state.IdentityProvider{Scope: "old", ClientSecret: "old", Signals: &state.Signals{BearerToken: "old"}},
			&state.IdentityProvider{Scope: "new", ClientSecret: "new", Signals: &state.Signals{BearerToken: "new"}},
			&state.IdentityProvider{Scope: "old", ClientSecret: "new", Signals: &state.Signals{BearerToken: "new"}}},
		{&state.IdentityProvider{Issuer: "old", ClientSecret: "old"}, &state.IdentityProvider{Issuer: "new", ClientSecret: "new"},
			&state.IdentityProvider{Issuer: "old", ClientSecret: "old"}},
		{&state.UserStore{BindPassword: "old", UserFilter: "old"}, &state.UserStore{BindPassword: "new"},
			&state.UserStore{BindPassword: "new", UserFilter: "old"}},
		{&state.KeyManager{Alias: "old", Connection: setting("old"), NotifyCredential: []byte("old")},
			&state.KeyManager{Connection: setting("new"), NotifyCredential: []byte("new")},
			&state.KeyManager{Alias: "old", Connection: setting("new"), NotifyCredential: []byte("new")}},
	} {
		(&restore{}).keepSecrets(c.backup, c.running)
		assert.Empty(t, cmp.Diff(c.want, c.backup, protocmp.Transform()))
	}
}

func TestTheReportShowsValuesAndWhatMayGiveAccess(t *testing.T) {
	t.Parallel()
	list := strings.Fields
	now := &state.Client{
		Name: "new", Scopes: list("read mail"), RedirectUris: list("https://a"), OnlyRoles: list("staff"), RequirePkce: true,
		AccessTokenLifetime: 90, Secrets: []*state.SecretHash{{Id: "s", Phc: "hash"}}, Generation: 7,
	}
	after := &state.Client{Name: "old", Disabled: true, Scopes: list("read pay"), AccessTokenLifetime: 60}
	assert.Equal(t, []RestoreField{
		{Name: "name", From: "new", To: "old"},
		{Name: "disabled", From: "false", To: "true"},
		{Name: "scopes", Added: list("pay"), Removed: list("mail"), GivesAccess: true},
		{Name: "redirect_uris", Removed: list("https://a")},
		{Name: "secrets", Secret: true, GivesAccess: true},
		{Name: "access_token_lifetime", From: "90", To: "60"},
		{Name: "require_pkce", From: "true", To: "false", GivesAccess: true},
		{Name: "only_roles", Removed: list("staff"), GivesAccess: true},
	}, diffRecords(now, after))
}

// TestTheReportShowsNoSecret fails for a new text field that sounds like a secret, until somebody has decided.
func TestTheReportShowsNoSecret(t *testing.T) {
	t.Parallel()
	public := strings.Fields(`access_token_format access_token_profile access_token_typ access_token_encrypted_alg access_token_encrypted_enc
		access_token_encrypted_for id_token_claims id_token_alg id_token_encrypted_alg id_token_encrypted_enc password_help_url
		password_help_text password_change_url bearer_token_file token_header token_type token display_token private_key_id access_token_marks
		former_token_endpoint`)
	var check func(protoreflect.MessageDescriptor)
	check = func(m protoreflect.MessageDescriptor) {
		for i := range m.Fields().Len() {
			f := m.Fields().Get(i)
			isSuspect := func(word string) bool { return strings.Contains(string(f.Name()), word) }
			switch {
			case isSecret(f), f.Message() == m: // an API has its draft in its own form
			case f.Message() != nil:
				check(f.Message())
			case f.Kind() == protoreflect.StringKind && slices.ContainsFunc(strings.Fields("secret password token sealed private hash"), isSuspect):
				assert.Contains(t, public, string(f.Name()), "give %s the option (secrecy), or add it here", f.FullName())
			}
		}
	}
	for _, table := range state.Tables() {
		if table.Restore == state.RestoreMerged || table.Restore == state.RestoreListed {
			check(table.Record.ProtoReflect().Descriptor())
		}
	}
}

func TestNewerRestrictionsOutlastARestore(t *testing.T) {
	t.Parallel()
	n := newFilledNode(t)
	backup := n.snapshot()

	banned := testUser("u2", "corp/eve")
	banned.Store = identityProvider("corp").GetId()
	banned.Disabled = true
	n.must(&command.PutUser{User: banned})
	n.must(&command.PutUser{User: testUser("u3", "carol")})

	n.must(&command.PutClient{Client: client("blocked")})
	n.must(&command.PutClient{Client: client("free")})
	n.must(&command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "pay", Roles: []string{"clerk"}}})

	n.must(&command.PutAPI{
		Api:           &state.API{Tenant: "default", Name: "strict", NormalAudience: []string{"open"}},
		Documentation: &state.APIDocumentation{Document: []byte("newer")},
	})
	n.must(&command.PutAPI{Api: &state.API{Tenant: "default", Name: "apart"}})
	holder := subscription.OfClient(0, "blocked")
	block := &state.Subscription{Tenant: "default", Api: "strict", Holder: holder, Blocked: true}
	n.must(&command.PutSubscription{Subscription: block})

	n.must(&command.PutCredential{Credential: testCredential("u1", "p2", "passkey")})
	n.must(&command.DeleteCredential{Tenant: "default", User: "u1", Id: "p1"})

	const subjects = 300 // more than a page of the comparison
	for i := range subjects {
		n.must(&command.ClaimSubject{Tenant: "default", Subject: fmt.Sprint(i), Issuer: "https://other.example"})
	}

	assertListed(t, n.restoreWith(t, backup, nil), "user u2 kept", "user u3 removed", "scope pay removed!",
		"client blocked kept", "client free removed", "block blocked kept",
		"api strict kept", "api apart removed!", "credential p1 deleted", "credential p2 kept")

	v := n.View()
	assert.Equal(t, "newer", string(recordOnly(v.APIDocumentation("default", "strict")).GetDocument()))
	u := recordOnly(v.UserByName("default", banned.GetKey()))
	assert.True(t, u.GetDisabled())
	got := recordOnly(v.CredentialsOf("default", "u1"))
	require.Len(t, got, 1)
	assert.Equal(t, "p2", got[0].GetId())

	for i := range subjects {
		require.Equal(t, "https://other.example", recordOnly(v.IssuerOfSubject("default", fmt.Sprint(i))), "%d", i)
	}
}

func TestARestoreBringsNoReplacedSecretBack(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	withSecret := func(id string) *state.Client {
		c := client("shop")
		c.Secrets = []*state.SecretHash{{Id: id, Hash: digest(id)}}
		return c
	}
	generation := n.must(&command.PutClient{Client: withSecret("leaked")}).Generation
	backup := n.snapshot()
	n.must(&command.PutClient{Client: withSecret("next"), Expect: generation})
	n.must(&command.DeleteClient{Tenant: "default", Id: "shop"})
	binned := n.snapshot()
	n.restoreWith(t, backup, nil)
	assert.Equal(t, "next", n.View().Client("default", "shop").GetSecrets()[0].GetId(), "the bin has the newest secret")

	n.mustRestore(bytes.NewReader(binned))
	entry := recordOnly(n.View().BinEntry("default", state.BinClient, "shop"))
	n.must(&command.Purge{Tenant: "default", RecordKind: state.BinClient, Id: "shop", Expect: entry.GetGeneration()})
	n.restoreWith(t, backup, nil)

	restored := n.View().Client("default", "shop")
	require.NotNil(t, restored)
	assert.Empty(t, restored.GetSecrets())
	retired, err := n.View().RetiredSecrets("default", "shop")
	require.NoError(t, err)
	require.Len(t, retired, 1)
	assert.Equal(t, digest("leaked"), retired[0].GetHash())
}

func TestARestoreKeepsUserNamesUnique(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	for _, id := range []string{"a", "b", "c"} {
		n.must(&command.PutUser{User: testUser(id, id)})
	}
	backup := n.snapshot()
	n.must(&command.DeleteUser{Tenant: "default", Id: "c"})
	n.editUser("b", func(u *state.User) { u.Key = "c" })
	n.editUser("a", func(u *state.User) { u.Key = "b" })
	newer := testUser("d", "a")
	newer.Disabled = true
	n.must(&command.PutUser{User: newer})
	n.restoreWith(t, backup, nil)
	renamed := recordOnly(n.View().User("default", "d")).GetKey()
	for _, c := range [][2]string{{"a", "a"}, {"b", "b"}, {"c", "c"}, {renamed, "d"}} {
		if got := recordOnly(n.View().UserByName("default", c[0])).GetId(); got != c[1] {
			t.Errorf("the name %s belongs to %q, want %q", c[0], got, c[1])
		}
	}
}

func TestANewClusterKnowsOnlyItsOwnWithdrawals(t *testing.T) {
	t.Parallel()
	backup := newFilledNode(t).snapshot()
	n := newEmptyNode(t)
	first := bootstrap()
	first.Cluster.Id = "c2"
	n.must(first)
	foreign := func(p *RestorePlan) { p.Foreign = true }
	report := n.restoreWith(t, backup, foreign)
	assertWarned(t, report, "cannot know")
	c := n.View().Client("default", "native")
	require.NotNil(t, c)
	assert.False(t, c.GetDisabled())
	n.must(&command.DeleteClient{Tenant: "default", Id: "native"})
	assertListed(t, n.restoreWith(t, backup, foreign), "client native disabled")
}

func assertWarned(t *testing.T, report []string, part string) {
	t.Helper()
	assert.Contains(t, strings.Join(report, "\n"), part)
}

func TestARestoreTakesARemovedTenantFromGateways(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	backup := n.snapshot()
	n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	n.must(&command.PutGateway{Gateway: &state.Gateway{Id: "one", Credential: digest("one"), Tenants: []string{"acme"}}})
	n.must(&command.PutGateway{Gateway: &state.Gateway{Id: "both", Credential: digest("both"), Tenants: []string{"acme", "default"}}})
	report := n.restoreWith(t, backup, nil)
	assertListed(t, report, "gateway one removed")
	assertWarned(t, report, `audit log of the tenant "acme"`)
	assert.Equal(t, []string{"default"}, n.View().Gateway("both").GetTenants())
}

func TestARestoreDoesNotTurnThePortalBackOn(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	backup := n.snapshot()
	portal := client("keyraft-portal")
	portal.Disabled = true
	n.must(&command.PutClient{Client: portal})
	n.restoreWith(t, backup, nil)
	kept := n.View().Client("default", "keyraft-portal")
	assert.True(t, kept.GetDisabled())
}

func TestARestoreSaysThatADocumentCanTakeAnEditedClientsPlace(t *testing.T) {
	t.Parallel()
	edited, untouched := documentCommand(clientURL, 0), documentCommand(clientURL, 0)
	untouched.Client.UnusedUntil = t0/1000 + 86_400
	for create, want := range map[command.Command]string{edited: "removed!", untouched: "removed", registerAtURL(): "removed!"} {
		n := newBootedNode(t)
		n.must(documentTenant(0, "a.example"))
		backup := n.snapshot()
		n.must(create)
		assertListed(t, n.restoreWith(t, backup, nil), "client "+clientURL+" "+want)
	}
}
