package api

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/sdk/gateway"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
	"github.com/keyraft/keyraft/test/testutil/testokta"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsaml"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func (c *Client) takeBackup() string {
	c.t.Helper()
	return c.Await(200, "GET", "/admin/v1/cluster/snapshot", nil).Body
}

func pathOfKind(kind string) string {
	if kind == "application" {
		return apps
	}
	return "/admin/v1/" + kind + "s"
}

func (c *Client) askToRestore(status int, backup, kind, name string, query ...string) Response {
	c.t.Helper()
	path := "/admin/v1/cluster/snapshot/record?" + newForm(append(query, "kind", kind, "name", name)...).Encode()
	return c.Expect(status, "POST", path, backup, "Content-Type", "application/octet-stream")
}

// restoreRecord returns the sorted changes, each as "kind: outcome", and all warnings and reasons as one text.
func (c *Client) restoreRecord(backup, kind, name string, query ...string) (changes []string, notes string) {
	c.t.Helper()
	var result member.RestoreResult
	require.NoError(c.t, json.Unmarshal([]byte(c.askToRestore(200, backup, kind, name, query...).Body), &result))
	for _, change := range result.Changes {
		changes, notes = append(changes, change.Kind+": "+change.Outcome), notes+change.Reason+"\n"
	}
	slices.Sort(changes)
	return changes, notes + strings.Join(result.Warnings, "\n")
}

// watchRows returns a function that names the tables of records in which a present row has changed or gone since.
func (s *fixture) watchRows() func() []string {
	before, rows, err := s.node.LocalView().Fork()
	require.NoError(s.t, err)
	return func() (tables []string) {
		defer func() { _ = rows.Close() }() // only read
		for _, table := range state.Tables() {
			if table.Restore != state.RestoreMerged && table.Name != "api key" { // events, counters and the like move on
				continue
			}
			require.NoError(s.t, table.EachPair(before, s.node.LocalView(), func(pair state.RowPair) error {
				if pair.Backup != nil && !bytes.Equal(pair.Backup, pair.Running) && !slices.Contains(tables, table.Name) {
					tables = append(tables, table.Name)
				}
				return nil
			}))
		}
		return tables
	}
}

// expectAtGateways checks a request at the running gateway, after a restart with its cache, and after one without.
func (b *gatewayFixture) expectAtGateways(want map[gateway.Reason][]gateway.Request) {
	b.t.Helper()
	for round := range 3 {
		testwait.Until(b.t, "the gateway has all events", func() bool { return b.g.Status().Head == b.node.LocalView().Head() })
		for reason, requests := range want {
			for _, r := range requests {
				b.awaitReason(reason, r)
			}
		}
		if b.close(); round == 1 {
			require.NoError(b.t, os.Remove(b.file))
		}
		b.startGateway()
	}
}

func TestAKeyWithAnUnfinishedUpdateComesBack(t *testing.T) {
	t.Parallel()
	b := newAPIKeyFixture(t)
	id := b.Await(201, "POST", b.app+"/keys", keyRequest("resident", "PRODUCTION")).Field("id")
	k, err := b.node.LocalView().ApplicationKey("default", path.Base(b.app), id)
	require.NoError(t, err)
	k.State, k.Step = state.KeyPending, state.KeyStepUpdate
	result, err := b.node.Propose(t.Context(), &command.PutApplicationKey{Key: k, Expect: k.GetGeneration()})
	require.NoError(t, err)
	require.NoError(t, result.Err())
	backup := b.takeBackup()

	b.Await(204, "DELETE", b.app+"/keys/"+id, nil)
	b.restoreRecord(backup, "client", k.GetConsumerKey())
	assert.Equal(t, "created", b.Expect(200, "GET", b.app+"/keys/"+id, nil).Field("state"))

	b.Await(204, "DELETE", b.app, nil)
	b.restoreRecord(backup, "application", "Shop")
	assert.Equal(t, "created", b.Expect(200, "GET", b.app+"/keys/"+id, nil).Field("state"))
}

func TestADeletedApplicationComesBack(t *testing.T) {
	t.Parallel()
	b := newAPIKeyFixture(t)
	other := testokta.Start(t)
	b.addOkta("corp", other.URL)
	b.patch("apis/orders", 200, `{"subscription":"approval"}`)
	id := strings.TrimPrefix(b.app, apps+"/")
	b.subscribe("orders", object{"application": id})
	key := b.Await(201, "POST", b.app+"/keys", keyRequest("resident", "PRODUCTION")).JSON
	b.Await(201, "POST", b.app+"/keys", keyRequest("corp", "PRODUCTION"))
	client := b.As(keyAuth(key))
	_, apiKey := b.newKey(&b.Client, b.app, object{"api": "orders"})
	revokedID, revoked := b.newKey(&b.Client, b.app, object{"api": "orders"})
	backup := b.takeBackup()
	atOrders := func() gateway.Request {
		return gateway.Request{Token: client.askOwnToken(), API: "orders", Method: "GET", URL: "https://api.example/orders/1"}
	}
	old := atOrders()
	b.awaitReason("", old)
	b.Await(200, "DELETE", b.app+"/api-keys/"+revokedID+"?wait=gateways&timeout=30", nil)
	b.askToRestore(409, backup, "application", "Shop")
	b.Await(204, "DELETE", b.app, nil)
	b.awaitPendingChanges(0) // or that row could go while the rows are watched
	later := b.createMachine("later", nil)
	laterToken := gateway.Request{Token: later.askOwnToken()}

	planned, _ := b.restoreRecord(backup, "application", "Shop", "dry_run", "true")
	b.Expect(404, "GET", b.app, nil)
	changedTables := b.watchRows()
	changes, notes := b.restoreRecord(backup, "application", "Shop")
	assert.Empty(t, changedTables())
	assert.Equal(t, planned, changes)
	assert.Equal(t, []string{
		"api key: deleted", "api key: restored", "application: disabled", "client: restored", "key of application: deleted",
		"key of application: restored", "subscription: restored",
	}, changes)
	assert.Contains(t, notes, "its client was deleted at the key manager corp")
	assert.Contains(t, b.Expect(200, "GET", "/admin/v1/audit?action=restore", nil).Body, id)

	client.Expect(401, "POST", "/oauth2/token", "grant_type=client_credentials")
	client.Expect(401, "POST", "/oauth2/introspect", "token="+laterToken.Token)
	b.expectAtGateways(map[gateway.Reason][]gateway.Request{gateway.Revoked: {old, revoked}, gateway.APIKeysOff: {apiKey}, "": {laterToken}})
	b.expectCLI(0, "application", "update", id, "--enabled")
	b.expectAtGateways(map[gateway.Reason][]gateway.Request{gateway.Revoked: {old, revoked}, "": {apiKey, atOrders(), laterToken}})
	assert.Equal(t, false, client.Expect(200, "POST", "/oauth2/introspect", "token="+old.Token).JSON["active"])
}

func TestWhatEndedAroundADeletionStaysEnded(t *testing.T) {
	t.Parallel()
	b := newAPIKeyFixture(t)
	id := strings.TrimPrefix(b.app, apps+"/")
	ended, blocked := b.subscribe("orders", object{"application": id}), b.subscribe("other", object{"application": id})
	key := b.Await(201, "POST", b.app+"/keys", keyRequest("resident", "PRODUCTION")).JSON
	keyID, leaked := b.newKey(&b.Client, b.app, object{"api": "orders"})
	backup := b.takeBackup()
	b.Await(200, "POST", "/admin/v1/clients/"+text(key, "consumer_key")+"/secret", `{"keep":0}`)
	b.Await(204, "DELETE", ended, nil)
	b.Await(200, "PATCH", blocked, object{"state": "blocked"})
	b.Await(204, "DELETE", b.app, nil)
	b.Await(200, "POST", "/admin/v1/revocations?wait=gateways&timeout=30s", object{"api_key": keyID})

	_, notes := b.restoreRecord(backup, "application", id)
	assert.Contains(t, notes, "was replaced after the backup, so give it a new one")
	b.Await(200, "PATCH", b.app, object{"enabled": true})
	assert.False(t, keyWorks(t, b.BaseURL+"/oauth2/token", key), "the replaced secret")
	b.Expect(404, "GET", ended, nil)
	assert.Equal(t, "blocked", b.Expect(200, "GET", blocked, nil).Field("state"))
	b.expectAtGateways(map[gateway.Reason][]gateway.Request{gateway.Revoked: {leaked}})
}

func TestWhatCannotBeDisabledComesBackOnlyUnchanged(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("roles", object{"name": "boss"})
	s.create("groups", object{"name": "ops", "roles": []string{"boss"}})
	s.create("scopes", object{"name": "pay"})
	s.create("apis", object{"name": "bank", "resources": []object{{"path": "/*", "scopes": []string{"pay"}}}})
	backup := s.takeBackup()
	s.patch("tenants/default", 200, `{"refuse_unknown_scopes":true}`)
	s.patch("groups/ops", 200, `{"roles":[]}`)
	s.patch("scopes/pay", 200, `{"roles":["boss"]}`)
	for _, path := range []string{"groups/ops", "apis/bank", "scopes/pay"} {
		s.Await(204, "DELETE", "/admin/v1/"+path, nil)
	}
	for kind, name := range map[string]string{"group": "ops", "scope": "pay", "api": "bank"} {
		assert.Contains(t, s.askToRestore(409, backup, kind, name).Body, "in its field roles", kind)
	}
}

func TestABlockOutlivesANamesakeOfItsAPI(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("apis", object{"name": "bank", "subscription": "open"})
	block := func(client string) string {
		s.createMachine(client, nil)
		return s.subscribe("bank", object{"client_id": client, "state": "blocked"})
	}
	before := block("early")
	backup := s.takeBackup()
	after := block("late")
	s.Await(204, "DELETE", "/admin/v1/apis/bank", nil)
	s.create("apis", object{"name": "bank"})
	s.Await(204, "DELETE", "/admin/v1/apis/bank", nil)
	s.restoreRecord(backup, "api", "bank")
	for _, path := range []string{before, after} {
		assert.Equal(t, "blocked", s.Expect(200, "GET", path, nil).Field("state"), path)
	}
}

func TestABlockOutlivesBothItsAPIAndItsApplication(t *testing.T) {
	t.Parallel()
	for _, deleted := range [][]string{{"api", "application"}, {"application", "api"}} {
		for _, restored := range [][]string{{"api", "application"}, {"application", "api"}} {
			s := newFixture(t)
			s.create("apis", object{"name": "Shop", "subscription": "open"})
			app := s.createApp("Shop", nil)
			backup := s.takeBackup()
			block := s.subscribe("Shop", object{"application": strings.TrimPrefix(app, apps+"/"), "state": "blocked"})
			for _, kind := range deleted {
				s.Await(204, "DELETE", map[string]string{"api": "/admin/v1/apis/Shop", "application": app}[kind], nil)
			}
			for _, kind := range restored {
				s.restoreRecord(backup, kind, "Shop")
			}
			assert.Equal(t, "blocked", s.Send("GET", block, nil).JSON["state"], "deleted %v, restored %v", deleted, restored)
		}
	}
}

func TestRevokingADeletedApplicationKeepsItsAPIKeysOut(t *testing.T) {
	t.Parallel()
	b := newAPIKeyFixture(t)
	id := strings.TrimPrefix(b.app, apps+"/")
	b.newKey(&b.Client, b.app, object{"api": "orders"})
	backup := b.takeBackup()
	b.Await(204, "DELETE", b.app, nil)
	b.Await(200, "POST", "/admin/v1/revocations?wait=gateways&timeout=30s", object{"application": id})
	changes, _ := b.restoreRecord(backup, "application", id)
	assert.Equal(t, []string{"api key: deleted", "application: disabled"}, changes)
}

func TestAWholeRestoreKeepsADeletedApplicationsAPIKeysOut(t *testing.T) {
	t.Parallel()
	b := newAPIKeyFixture(t)
	b.newKey(&b.Client, b.app, object{"api": "orders"})
	before := b.takeBackup()
	b.Await(204, "DELETE", b.app, nil)
	after := b.takeBackup()
	b.Await(200, "POST", "/admin/v1/revocations", object{"all": true})
	b.restoreBackup(after, "?exact=true")
	changes, _ := b.restoreRecord(before, "application", strings.TrimPrefix(b.app, apps+"/"))
	assert.Equal(t, []string{"api key: deleted", "application: disabled"}, changes)
}

func TestDisablingItsOwnersProviderKeepsADeletedApplicationsAPIKeysOut(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	grant, _ := f.loginAtCorp(nil)
	app := f.createApp("Shop", object{"owner": subjectOf(t, grant)})
	f.Await(201, "POST", app+"/api-keys", object{"api": "orders"})
	backup := f.takeBackup()
	f.Await(204, "DELETE", app, nil)
	f.patch(corpProvider, 200, `{"enabled":false}`)
	f.patch(corpProvider, 200, `{"enabled":true}`)
	changes, _ := f.restoreRecord(backup, "application", strings.TrimPrefix(app, apps+"/"))
	assert.Contains(t, changes, "api key: deleted")
}

func TestAFormerOwnerGetsNothingBack(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	alice, bob := s.userID("alice"), text(s.create("users", object{"username": "robert"}), "id")
	app := s.createApp("Shop", object{"owner": alice})
	backup := s.takeBackup()
	s.Await(200, "PATCH", app, object{"owner": bob})
	s.Await(204, "DELETE", app, nil)
	s.restoreRecord(backup, "application", "Shop")
	assert.Equal(t, "former "+alice, s.Expect(200, "GET", app, nil).Field("owner"))
	s.Await(200, "PATCH", app, object{"owner": bob, "enabled": true})
}

func TestAClientComesBackWithoutTheScopesThatItHadLost(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("scopes", object{"name": "pay"})
	s.create("scopes", object{"name": "look"})
	client := s.createMachine("till", object{"scope": "pay"})
	older := s.takeBackup()
	s.patch("clients/till", 200, `{"scope":"pay look"}`)
	backup := s.takeBackup()
	s.patch("clients/till", 200, `{"scope":"look"}`)
	s.Await(204, "DELETE", "/admin/v1/clients/till", nil)
	s.askToRestore(409, older, "client", "till") // without any scope, it would get those of OpenID Connect
	s.restoreRecord(backup, "client", "till")
	s.patch("clients/till", 200, `{"enabled":true}`)
	assert.Contains(t, client.Expect(400, "POST", "/oauth2/token", "grant_type=client_credentials&scope=pay").Body, "invalid_scope")
}

func TestARecordThatAWholeRestoreRemovedComesBackWithoutWhatItHadLost(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("scopes", object{"name": "pay"})
	without := s.takeBackup()
	client := s.createMachine("till", object{"scope": "pay read"})
	with := s.takeBackup()
	s.patch("clients/till", 200, `{"scope":"read"}`)
	s.restoreBackup(without, "")
	s.restoreRecord(with, "client", "till")
	s.patch("clients/till", 200, `{"enabled":true}`)
	assert.Equal(t, "read", client.Expect(200, "POST", "/oauth2/token", "grant_type=client_credentials").Field("scope"))
}

func TestAClientComesBackWithoutTheGrantTypesThatItHadLost(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	client := s.createMachine("till", nil)
	backup := s.takeBackup()
	s.patch("clients/till", 200, `{"grant_types":["authorization_code"],"redirect_uris":["https://till.example/cb"]}`)
	s.Await(204, "DELETE", "/admin/v1/clients/till", nil)
	s.restoreRecord(backup, "client", "till")
	s.patch("clients/till", 200, `{"enabled":true}`)
	assert.Contains(t, client.Expect(400, "POST", "/oauth2/token", "grant_type=client_credentials").Body, "unauthorized_client")
}

func TestAClientComesBackWithoutTheApplicationThatItHadLeft(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.createMachine("till", object{"application": path.Base(s.createApp("Shop"))})
	backup := s.takeBackup()
	s.patch("clients/till", 200, `{"application":null}`)
	s.Await(204, "DELETE", "/admin/v1/clients/till", nil)
	_, notes := s.restoreRecord(backup, "client", "till")
	assert.Contains(t, notes, "comes back without it")
	assert.NotContains(t, s.Expect(200, "GET", "/admin/v1/clients/till", nil).Body, `"application"`)
}

func TestADeveloperCannotEnableAnApplication(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	app := s.createApp("Shop", object{"owner": s.userID("alice"), "enabled": false})
	s.patch("tenants/default", 200, `{"grant_types":["password"]}`)
	tool := s.createMachine("tool", object{"grant_types": []string{"password"}, "scope": "keyraft:applications", "skip_consent": true})
	developer := s.As("Bearer " + passwordGrant(tool, "alice", "keyraft:applications").Field("access_token"))
	developer.Expect(200, "PATCH", app, object{"description": "mine"})
	developer.Send("PATCH", app, object{"enabled": true})
	assert.Equal(t, false, s.Expect(200, "GET", app, nil).JSON["enabled"])
}

func TestADeletedUserComesBack(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("roles", object{"name": "buyer"})
	s.create("roles", object{"name": "boss"})
	s.patchUser("alice", object{"roles": []string{"buyer", "boss"}})
	secret, _, _ := s.enrollFactors()
	id, backup := s.userID("alice"), s.takeBackup()
	s.patchUser("alice", object{"roles": []string{"buyer"}})
	s.Await(204, "DELETE", "/admin/v1/users/"+id, nil)
	namesake := text(s.create("users", object{"username": "Alice"}), "id")
	assert.Contains(t, s.askToRestore(409, backup, "user", "alice").Body, "another user has the name")
	s.Await(204, "DELETE", "/admin/v1/users/"+namesake, nil)

	file := filepath.Join(t.TempDir(), "cluster.snap")
	require.NoError(t, os.WriteFile(file, []byte(backup), 0o600))
	assert.Contains(t, s.expectCLI(0, "operator", "snapshot", "restore", file, "--only", "user/alice", "--dry-run"), "nothing was changed")
	assert.Contains(t, s.expectCLI(0, "operator", "snapshot", "restore", file, "--only", "user/alice"), "disabled")
	expectMembers(t, "alice", s.getUser("alice"), object{"id": id, "enabled": false, "roles": []any{"buyer"}})
	s.openAccount(s.newBrowser()).FormTo(t, "/login")

	s.patchUser("alice", object{"enabled": true})
	s.Open(t, "/account").FormTo(t, "/login") // her session stays ended
	b := s.newBrowser()
	expectAccountPage(t, b.SubmitTo(t, s.openAccount(b), "/factor", "code", testfactor.CodeAt(t, secret, time.Now().Add(30*time.Second))))
}

func TestARestoreWarnsOfNamesakesAndOfABreakIn(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("groups", object{"name": "staff"})
	s.patchUser("alice", object{"groups": []string{"staff"}})
	backup := s.takeBackup()
	s.Await(204, "DELETE", "/admin/v1/users/"+s.userID("alice"), nil)
	_, notes := s.restoreRecord(backup, "user", "alice", "dry_run", "true")
	assert.Empty(t, strings.TrimSpace(notes))

	s.Await(204, "DELETE", "/admin/v1/groups/staff", nil)
	s.create("groups", object{"name": "staff", "roles": []string{"admin"}})
	s.Await(200, "POST", "/admin/v1/cluster/keys/hash/rotate", "{}")
	_, notes = s.restoreRecord(backup, "user", "alice")
	assert.Contains(t, notes, `the group "staff" was deleted and created again`)
	assert.Contains(t, notes, "break-in")
}

func TestAMemberWhoLeftMeanwhileGetsNoAPIKeyBack(t *testing.T) {
	t.Parallel()
	b := newTeamFixture(t)
	_, owner := b.addBoss("owner")
	leaver, leaverID := b.addBoss("leaver", "team")
	member, _ := b.addBoss("member", "team")
	app := b.createApp("Till", object{"owner": owner, "groups": []string{"team"}})
	b.newKey(leaver, app, object{"api": "orders"})
	b.newKey(member, app, object{"api": "orders"})
	backup := b.takeBackup()
	b.Await(204, "DELETE", app, nil)
	b.Await(200, "PATCH", "/admin/v1/users/"+leaverID, `{"groups":[]}`)
	b.Await(200, "PATCH", "/admin/v1/users/"+leaverID, `{"groups":["team"]}`)
	changes, _ := b.restoreRecord(backup, "application", path.Base(app))
	assert.Equal(t, []string{"api key: deleted", "api key: restored", "application: disabled"}, changes)
}

func TestAUserComesBackWithoutAWeakerLogin(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(s *fixture){
		"a newer password": func(s *fixture) { s.patchUser("alice", object{"password": "quite another " + phrase}) },
		"a newer factor":   func(s *fixture) { s.enrollFactors() },
	} {
		s := newFixture(t)
		id, backup := s.userID("alice"), s.takeBackup()
		change(s)
		s.Await(204, "DELETE", "/admin/v1/users/"+id, nil)
		_, notes := s.restoreRecord(backup, "user", id)
		assert.Contains(t, notes, "password", name)
		s.patchUser("alice", object{"enabled": true})
		s.openAccount(s.newBrowser()).FormTo(t, "/login")
	}
}

func TestADeletedAPIComesBack(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	b.patch("tenants/default", 200, `{"refuse_unknown_scopes":true}`) // or a scope with a role could not be deleted
	b.create("scopes", object{"name": "book", "roles": []string{"boss"}})
	b.patch("apis/ledger", 200, `{"subscription":"approval","resources":[{"path":"/*","scopes":["book"]}]}`)
	shop := b.createMachine("shop", nil)
	b.createMachine("gone", nil)
	b.subscribe("ledger", object{"client_id": "shop"})
	ended := b.subscribe("ledger", object{"client_id": "gone"})
	backup, old := b.takeBackup(), shop.getLedgerToken()
	b.Await(204, "DELETE", ended, nil)
	for _, path := range []string{"apis/ledger", "scopes/book", "roles/boss"} {
		b.Await(204, "DELETE", "/admin/v1/"+path, nil)
	}
	assert.Contains(t, b.askToRestore(409, backup, "api", "ledger").Body, "restore that first")
	b.restoreRecord(backup, "role", "boss")

	changes, _ := b.restoreRecord(backup, "api", "ledger")
	assert.Equal(t, []string{"api: disabled", "scope: restored", "subscription: deleted", "subscription: restored"}, changes)
	assert.Equal(t, []any{"boss"}, b.Expect(200, "GET", "/admin/v1/scopes/book", nil).JSON["roles"])
	b.patch("apis/ledger", 200, `{"enabled":true,"resources":null}`)
	b.expectAtLedger("from before the deletion", gateway.Revoked, old)
	b.expectAtLedger("a new token", "", shop.getLedgerToken())
	b.Expect(404, "GET", ended, nil)
}

func TestAnAPIForOtherKeyManagersComesBackWithItsScopes(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	b.patch("tenants/default", 200, `{"settings":{"refuse_unknown_scopes":true}}`)
	b.create("scopes", object{"name": "pay", "roles": []string{"boss"}})
	b.patch("apis/ledger", 200, `{"key_managers":["acme"],"resources":[{"path":"/*","scopes":["pay"]}]}`)
	backup := b.takeBackup()
	b.Await(204, "DELETE", "/admin/v1/apis/ledger", nil)
	b.Await(204, "DELETE", "/admin/v1/scopes/pay", nil)
	b.restoreRecord(backup, "api", "ledger")
	assert.Contains(t, b.Expect(200, "GET", "/admin/v1/scopes/pay", nil).Body, "boss")
}

func TestAnAPIBringsNoScopeBackThatWasDeletedBeforeIt(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	b.create("scopes", object{"name": "pay"})
	b.patch("apis/ledger", 200, `{"resources":[{"path":"/*","scopes":["pay"]}]}`)
	backup := b.takeBackup()
	b.patch("apis/ledger", 200, `{"resources":null}`)
	b.Await(204, "DELETE", "/admin/v1/scopes/pay", nil)
	b.Await(204, "DELETE", "/admin/v1/apis/ledger", nil)
	b.restoreRecord(backup, "api", "ledger")
	b.Expect(404, "GET", "/admin/v1/scopes/pay", nil)
}

func TestAnAudienceThatHadBecomeADevelopersComesBackAsHers(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	dev := s.createDeveloper()
	app := dev.createApp("Shop")
	key := dev.Expect(201, "POST", app+"/keys", object{"key_type": "PRODUCTION", "grant_types": []string{"client_credentials"}})
	id := key.Field("consumer_key")
	client := s.AsClient(id, key.Field("consumer_secret"))
	s.Expect(200, "PUT", app, object{"name": "Shop", "default_audience": mcp})
	s.patch("clients/"+id, 200, `{"resources":["urn:ledger","urn:kept"]}`)
	backup := s.takeBackup()

	s.Expect(200, "PUT", app, object{"name": "Shop"})
	s.patch("clients/"+id, 200, `{"resources":["urn:kept"]}`)
	s.create("apis", object{"name": "mcp", "subscription": "open", "audience": []string{mcp, "urn:ledger"}})
	dev.Expect(200, "PUT", app, object{"name": "Shop", "default_audience": mcp})
	chosen := object{"resources": []string{"urn:ledger", "urn:kept"}}
	dev.Expect(200, "PUT", app+"/keys/"+key.Field("id"), object{"additional_properties": chosen})
	s.Expect(204, "DELETE", "/admin/v1/apis/mcp", nil)
	dev.Expect(204, "DELETE", app, nil)

	s.restoreRecord(backup, "application", "Shop")
	s.Await(200, "PATCH", app, object{"enabled": true})
	client.expectAudience("invalid_target")
	client.expectAudience("invalid_target", "resource", "urn:ledger")
	client.expectAudience("urn:kept", "resource", "urn:kept")
}

func TestADeletedKeyManagerComesBack(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	old := gateway.Request{Token: b.partners["acme"].Token("k1", object{"iat": time.Now().Unix() - 5, "exp": time.Now().Unix() + 300})}
	untimed := gateway.Request{Token: b.partners["acme"].Token("k1", object{"iat": nil, "exp": time.Now().Unix() + 300})}
	b.awaitReason("", old)
	b.awaitReason("", untimed)
	backup := b.takeBackup()
	b.Await(204, "DELETE", "/admin/v1/key-managers/acme", nil)
	b.restoreRecord(backup, "key-manager", "acme")
	b.patch("key-managers/acme", 200, `{"enabled":true}`)
	fresh := gateway.Request{Token: b.partners["acme"].Token("k1", object{"iat": time.Now().Unix() + 2, "exp": time.Now().Unix() + 300})}
	b.expectAtGateways(map[gateway.Reason][]gateway.Request{gateway.Revoked: {old, untimed}, "": {fresh}})
}

// TestEveryKindOfRecordComesBack compares each record with what it was before its deletion.
func TestEveryKindOfRecordComesBack(t *testing.T) {
	t.Parallel()
	s, issuer, wiki := newFixture(t), testpeer.NewIssuer(t, "ci", "ci_.+"), testsaml.New(t, "https://wiki.example")
	service := testpeer.NewService(t, "HTTP/localhost")
	records := map[string]object{
		"client": {"client_id": "it"}, "user": {"username": "it"}, "application": {"name": "it"}, "api": {"name": "it"},
		"scope": {"name": "it"}, "role": {"name": "it"}, "group": {"name": "it"},
		"key-manager":       testpeer.NewIssuer(t, "it", "it_.+").KeyManager(object{"kind": "reference", "value": "it_"}),
		"trusted-issuer":    {"issuer": issuer.URL, "jwks_uri": issuer.URL + "/jwks"},
		"identity-provider": {"name": "it", "issuer": "https://idp.example", "client_id": "keyraft", "client_secret": phrase},
		"service-provider":  {"entity_id": wiki.ID, "metadata": wiki.MetadataAsSP(t, false)},
		"cross-app-rule":    {"name": "it", "client_id": "web", "audience": chatServer, "resources": []string{chatAPI}, "all_users": true},
		"kerberos-realm":    {"name": service.Realm, "services": []string{service.Name}, "keytab": service.Keytab},
		"user-store": {
			"name": "DIRECTORY", "type": "openldap", "urls": []string{"ldaps://ldap.example"}, "bind_dn": testpeer.ReaderDN,
			"bind_password": testpeer.ReaderPassword, "user_base": "ou=people," + testpeer.BaseDN,
		},
	}
	s.awaitSAMLKey()
	for _, kind := range fsm.RestorableKinds() {
		require.Contains(t, records, kind)
		created := s.Await(201, "POST", pathOfKind(kind), records[kind]).JSON
		field := map[string]string{
			"client": "client_id", "user": "id", "application": "id", "trusted-issuer": "issuer", "service-provider": "entity_id",
		}[kind]
		name := text(created, field)
		if field == "" {
			name = text(created, "name")
		}
		path := pathOfKind(kind) + "/" + name
		if strings.Contains(name, ":") {
			path = pathOfKind(kind) + "/" + pathName(name)
		}
		want, backup := s.Expect(200, "GET", path, nil).JSON, s.takeBackup()
		s.Await(204, "DELETE", path, nil)
		s.restoreRecord(backup, kind, name)
		got := s.Expect(200, "GET", path, nil).JSON
		if want["enabled"] != nil {
			assert.Equal(t, false, got["enabled"], kind)
			got = s.Await(200, "PATCH", path, object{"enabled": true}).JSON
		}
		for _, bookkeeping := range []string{"generation", "created_at", "updated_at", "client_id_issued_at"} {
			delete(want, bookkeeping)
			delete(got, bookkeeping)
		}
		assert.Equal(t, want, got, kind)
	}
}

func TestRefusalsOfASingleRestore(t *testing.T) {
	t.Parallel()
	nodes, stranger := startCluster(t), adminOf(t, apitest.StartDev(t))
	root := nodes[2] // a follower
	root.Await(201, "POST", "/admin/v1/tenants", object{"id": "acme"})
	acme := root.forTenant("acme")
	secret := acme.Await(201, "POST", "/admin/v1/clients", object{"client_id": "shop"}).Field("client_secret")
	stranger.Await(201, "POST", "/admin/v1/clients", object{"client_id": "shop"})
	backup := root.takeBackup()
	acme.Await(204, "DELETE", "/admin/v1/clients/shop", nil)

	assert.Equal(t, "not_in_backup", root.askToRestore(404, backup, "client", "shop").Field("code"), "the default tenant")
	assert.Contains(t, root.askToRestore(409, stranger.takeBackup(), "client", "shop").Body, "another cluster")
	root.askToRestore(422, backup[:len(backup)-9], "client", "shop", "tenant", "acme")
	root.askToRestore(400, backup, "gateway", "shop")
	tenantAdmin := root.Await(201, "POST", "/admin/v1/tenants/acme/admin-tokens", object{"name": "ops"}).Field("token")
	root.As("Bearer "+tenantAdmin).askToRestore(403, backup, "client", "shop", "tenant", "acme")

	root.restoreRecord(backup, "client", "shop", "tenant", "acme")
	assert.Equal(t, "exists", root.askToRestore(409, backup, "client", "shop", "tenant", "acme").Field("code"))
	acme.AsClient("shop", secret).Expect(401, "POST", "/oauth2/token", "grant_type=client_credentials")
	acme.Await(200, "PATCH", "/admin/v1/clients/shop", object{"enabled": true})
	for _, node := range nodes {
		node.forTenant("acme").AsClient("shop", secret).Await(200, "POST", "/oauth2/token", "grant_type=client_credentials")
	}
}

func TestAnAPIThatAWholeRestoreKeepsDoesNotCountAsDeleted(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.createMachine("till", nil)
	backup := s.takeBackup()
	s.create("apis", object{"name": "ledger", "context": "/ledger", "subscription": "open"})
	block := s.create("subscriptions", object{"api": "ledger", "client_id": "till", "state": "blocked"})
	s.restoreBackup(backup, "")
	s.Await(204, "DELETE", "/admin/v1/subscriptions/"+text(block, "id"), nil)
	s.restoreBackup(backup, "")
	assert.Empty(t, s.Await(200, "GET", "/admin/v1/subscriptions?api=ledger", nil).JSON["items"])
}

func TestAWholeRestoreReturnsNothingThatADeletedRecordHadLost(t *testing.T) {
	t.Parallel()
	w := newRoleWorld(t)
	ann, bob := w.addPerson("ann", `"roles":["payer","other"]`), w.addPerson("bob", `"roles":[]`)
	app := w.admin.createApp("Shop", object{"owner": ann})
	w.admin.Expect(201, "POST", "/admin/v1/apis", object{"name": "pay", "owner": ann})
	w.addClient("old", `"scope":"read","resources":["https://a.example","https://b.example"],"only_roles":["payer"]`)
	backup, user := w.admin.takeBackup(), "/admin/v1/users/"+ann
	for _, path := range []string{app, "/admin/v1/apis/pay"} {
		w.admin.Expect(200, "PATCH", path, object{"owner": bob})
		w.admin.Expect(204, "DELETE", path, nil)
	}
	w.admin.Expect(200, "PATCH", user, object{"roles": []string{"other"}, "password": phrase + " anew"})
	w.admin.Expect(204, "DELETE", user, nil)
	w.admin.Expect(204, "DELETE", "/admin/v1/users/"+bob, nil)
	w.admin.Expect(200, "PATCH", "/admin/v1/clients/old", object{
		"scope": "later", "resources": []string{"https://a.example"}, "only_roles": []string{"other"},
	})
	w.admin.Expect(204, "DELETE", "/admin/v1/clients/old", nil)
	assert.Contains(t, apitest.ToJSON(w.admin.restoreBackup(backup, "")), "before you enable it: only_roles")

	assert.Equal(t, []any{"https://a.example"}, w.admin.Await(200, "GET", "/admin/v1/clients/old", nil).JSON["resources"])
	assert.Equal(t, "read", w.admin.Await(200, "GET", "/admin/v1/clients/old", nil).Field("scope"), "none would allow more")
	for _, path := range []string{app, "/admin/v1/apis/pay"} {
		assert.Equal(t, "former "+ann, w.admin.Await(200, "GET", path, nil).Field("owner"), path)
	}
	assert.Equal(t, []any{"other"}, w.admin.Await(200, "PATCH", user, object{"enabled": true}).JSON["roles"])
	w.client.Expect(400, "POST", "/oauth2/token", newForm("grant_type", "password", "username", "ann", "password", phrase))
	w.admin.Expect(200, "PATCH", "/admin/v1/users/"+bob, object{"enabled": true})
	passwordGrant(w.client, "bob", "read")
}

func TestARealmDoesNotComeBackToANamesakeOfItsUserStore(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	store := object{"name": "CORP", "type": "openldap", "urls": []string{"ldaps://ldap.example"}, "user_base": "dc=example"}
	s.create("user-stores", store)
	s.create("kerberos-realms", object{"name": "EXAMPLE.COM", "user_store": "CORP"})
	backup := s.takeBackup()
	s.Await(204, "DELETE", "/admin/v1/kerberos-realms/EXAMPLE.COM", nil)
	s.Await(204, "DELETE", "/admin/v1/user-stores/CORP", nil)
	s.create("user-stores", store)
	assert.Contains(t, s.askToRestore(409, backup, "kerberos-realm", "EXAMPLE.COM").Body, "needs the user store")
	s.Await(204, "DELETE", "/admin/v1/user-stores/CORP", nil)
	s.restoreRecord(backup, "user-store", "CORP")
	s.restoreRecord(backup, "kerberos-realm", "EXAMPLE.COM")
}

func TestANamesakeGetsNoRecordThatComesBack(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	const scopes = "keyraft:applications keyraft:apis"
	ci := s.As("Bearer " + ownToken(s.createMachine("ci", object{"scope": scopes}), scopes))
	s.create("groups", object{"name": "team"})
	app := ci.createApp("Shop")
	s.Expect(200, "PATCH", app, object{"groups": []string{"team"}})
	ci.Expect(201, "POST", "/admin/v1/apis", object{"name": "pay"})
	ci.Expect(201, "POST", "/admin/v1/scopes", object{"name": "pay"})
	backup, paths := s.takeBackup(), []string{app, "/admin/v1/apis/pay", "/admin/v1/scopes/pay"}
	for _, path := range append(paths, "/admin/v1/clients/ci", "/admin/v1/groups/team") {
		s.Await(204, "DELETE", path, nil)
	}
	s.createMachine("ci", object{})
	s.create("groups", object{"name": "team"})
	for kind, name := range map[string]string{"application": "Shop", "api": "pay", "scope": "pay"} {
		s.restoreRecord(backup, kind, name)
	}
	for _, path := range paths {
		assert.Equal(t, "former client ci", s.Expect(200, "GET", path, nil).Field("owner"), path)
	}
	assert.Empty(t, s.Expect(200, "GET", app, nil).JSON["groups"])
}

func TestARequestThatIsRepeatedAfterARestoreBringsNoSecretBack(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	backup := root.takeBackup()
	create := func() Response {
		return root.Await(201, "POST", "/admin/v1/admin-tokens", object{"name": "job"}, "Idempotency-Key", "fixed")
	}
	leaked := create()
	root.Expect(204, "DELETE", "/admin/v1/admin-tokens/"+leaked.Field("id"), nil)
	root.restoreBackup(backup, "")
	create()
	root.As("Bearer "+leaked.Field("token")).Expect(401, "GET", "/admin/v1/clients", nil)
}

func TestARestoredIssuersEarlierAssertionOpensNoNamesakesAccount(t *testing.T) {
	t.Parallel()
	s, peer := newFixture(t), testpeer.NewIssuer(t, "peer", "none")
	const grant = "urn:ietf:params:oauth:grant-type:jwt-bearer"
	s.patch("clients/web", 200, `{"grant_types":["`+grant+`"],"redirect_uris":[],"response_types":[],"skip_consent":true}`)
	s.create("trusted-issuers", object{"issuer": peer.URL, "jwks_uri": peer.URL + "/jwks", "map_to_user": true})
	ann := s.Await(201, "POST", "/admin/v1/users", object{"username": "ann"}).Field("id")
	sign := func(id string) string { return peer.Token("k1", object{"sub": "ann", "aud": s.node.URL, "jti": id}) }
	s.webToken(200, "grant_type", grant, "assertion", sign("1"), "scope", "profile")

	earlier, backup, path := sign("2"), s.takeBackup(), "/admin/v1/trusted-issuers/"+pathName(peer.URL)
	s.Await(204, "DELETE", path, nil)
	s.Await(204, "DELETE", "/admin/v1/users/"+ann, nil)
	s.create("users", object{"username": "ann"})
	s.restoreRecord(backup, "trusted-issuer", peer.URL)
	s.Await(200, "PATCH", path, object{"enabled": true})
	s.webToken(400, "grant_type", grant, "assertion", earlier, "scope", "profile")
}

func TestWhatCountsAtOnceDoesNotComeBackToANamesake(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("roles", object{"name": "ops"})
	s.create("groups", object{"name": "staff", "roles": []string{"ops"}})
	s.create("scopes", object{"name": "pay"})
	s.create("scopes", object{"name": "all", "includes": []string{"pay"}})
	backup := s.takeBackup()
	for _, c := range []struct{ kind, name, partKind, part string }{{"group", "staff", "role", "ops"}, {"scope", "all", "scope", "pay"}} {
		whole, part := pathOfKind(c.kind)+"/"+c.name, pathOfKind(c.partKind)+"/"+c.part
		s.Await(204, "DELETE", whole, nil)
		s.Await(204, "DELETE", part, nil)
		s.restoreRecord(backup, c.partKind, c.part)
		s.restoreRecord(backup, c.kind, c.name)

		s.Await(204, "DELETE", whole, nil)
		s.Await(204, "DELETE", part, nil)
		s.create(c.partKind+"s", object{"name": c.part})
		assert.Contains(t, s.askToRestore(409, backup, c.kind, c.name).Body, "created again")
		s.Await(204, "DELETE", part, nil)
	}
	assert.Contains(t, s.askToRestore(409, backup, "scope", "pay").Body, "another scope has had the name")
	s.restoreRecord(backup, "role", "ops")
	assert.Contains(t, s.askToRestore(409, backup, "group", "staff").Body, "created again")
}

func TestAWholeRestoreReturnsNothingThatAClientHasLostSinceItCameBack(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.createMachine("job", object{"scope": "read write"})
	backup := s.takeBackup()
	s.Await(204, "DELETE", "/admin/v1/clients/job", nil)
	s.restoreRecord(backup, "client", "job")
	s.patch("clients/job", 200, `{"scope":"read"}`)
	s.restoreBackup(backup, "")
	assert.Equal(t, "read", s.Await(200, "GET", "/admin/v1/clients/job", nil).Field("scope"))
}

func TestAWholeRestoreReturnsNoKeyThatWasDeletedBeforeItsApplication(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	app := s.createApp("Shop")
	deleted := s.Await(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION")).Field("id")
	kept := s.Await(201, "POST", app+"/keys", keyRequest("resident", "SANDBOX")).Field("id")
	backup := s.takeBackup()
	s.Await(204, "DELETE", app+"/keys/"+deleted, nil)
	s.Await(204, "DELETE", app, nil)
	s.restoreBackup(backup, "")
	s.Await(200, "GET", app+"/keys/"+kept, nil)
	s.Expect(404, "GET", app+"/keys/"+deleted, nil)
}

func TestAWithdrawnApprovalDoesNotComeBackForASubscriptionThatRestedOnARole(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	b.patch("apis/ledger", 200, `{"subscription":"self_service","subscription_role":"boss"}`)
	ann := text(b.create("users", object{"username": "ann", "roles": []string{"boss"}}), "id")
	app := b.createApp("Shop", object{"owner": ann})
	request := object{"api": "ledger", "application": path.Base(app)}
	approved := "subscriptions/" + b.Send("POST", subscriptions, request).Field("id")
	b.patch(approved, 200, `{"state":"active"}`)
	backup := b.takeBackup()
	b.Await(204, "DELETE", "/admin/v1/"+approved, nil)
	b.Expect(201, "POST", subscriptions, request)
	b.Await(204, "DELETE", app, nil)
	changes, _ := b.restoreRecord(backup, "application", path.Base(app))
	assert.Contains(t, changes, "subscription: deleted")
}

func TestADeveloperCannotEnableARestoredAPI(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("users", object{"username": "ann", "password": phrase, "roles": []string{"api-developer"}})
	s.patch("tenants/default", 200, `{"grant_types":["password","client_credentials"]}`)
	tool := s.createMachine("tool", object{"grant_types": []string{"password"}, "scope": "keyraft:apis", "skip_consent": true})
	ann := func() *Client {
		return s.As("Bearer " + passwordGrant(tool, "ann", "keyraft:apis").Field("access_token"))
	}
	ann().Await(201, "POST", "/admin/v1/apis", object{"name": "hers", "audience": ledger})
	backup := s.takeBackup()
	for _, restore := range []func(){func() { s.restoreRecord(backup, "api", "hers") }, func() { s.restoreBackup(backup, "") }} {
		s.Await(204, "DELETE", "/admin/v1/apis/hers", nil)
		restore()
		s.Await(200, "PATCH", "/admin/v1/apis/hers", `{"description":"not checked yet"}`)
		ann().Await(403, "POST", "/admin/v1/apis", object{"name": "twin", "audience": ledger})
		assert.Contains(t, ann().Await(403, "PATCH", "/admin/v1/apis/hers", `{"enabled":true}`).Body, "ask an administrator")
		s.patch("apis/hers", 200, `{"enabled":true}`)
		ann().Await(200, "PATCH", "/admin/v1/apis/hers", `{"description":"hers again"}`)
	}
}

func TestASubscriptionToANamesakeBringsNoneBack(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.createMachine("job", nil)
	subscribe := func() string {
		s.create("apis", object{"name": "pay"})
		return s.Expect(201, "POST", "/admin/v1/subscriptions", object{"api": "pay", "client_id": "job"}).Field("id")
	}
	id, backup := subscribe(), s.takeBackup()
	s.Await(204, "DELETE", "/admin/v1/subscriptions/"+id, nil)
	s.Await(204, "DELETE", "/admin/v1/apis/pay", nil)
	subscribe()
	s.Await(204, "DELETE", "/admin/v1/apis/pay", nil)
	changes, _ := s.restoreRecord(backup, "api", "pay")
	assert.Equal(t, []string{"api: disabled", "subscription: deleted"}, changes)
}

func TestARestoreWarnsOfWhatMayHaveLimitedARecord(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("roles", object{"name": "early"})
	s.create("roles", object{"name": "late"})
	s.patchUser("alice", object{"roles": []string{"early"}})
	s.create("scopes", object{"name": "pay"})
	s.create("apis", object{"name": "bank", "resources": []object{{"path": "/*", "scopes": []string{"pay"}}}})
	app := s.createApp("Shop")
	key := s.Await(201, "POST", app+"/keys", keyRequest("resident", "SANDBOX"))
	backup := s.takeBackup()
	s.patchUser("alice", object{"roles": []string{"late"}})
	for _, path := range []string{"users/" + s.userID("alice"), "apis/bank", "scopes/pay"} {
		s.Await(204, "DELETE", "/admin/v1/"+path, nil)
	}
	s.Await(204, "DELETE", app+"/keys/"+key.Field("id"), nil)
	s.create("scopes", object{"name": "pay"})
	warnings := strings.Join(s.restoreBackup(backup, "").Warnings, "\n")
	for _, want := range []string{"before you enable it: roles", `the scope "pay" was deleted and created again`, "no longer an application's key"} {
		assert.Contains(t, warnings, want)
	}
}

func TestARestoreNamesWhatHasLimitedARecordAndIsGone(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.patch("tenants/default", 200, `{"refuse_unknown_scopes":true}`)
	s.create("scopes", object{"name": "pay", "assigned_only": true})
	s.create("apis", object{"name": "ledger", "audience": ledger, "resources": []object{{"path": "/*", "scopes": []string{"pay"}}}})
	s.create("scopes", object{"name": "books", "audiences": []string{ledger}})
	s.createMachine("job", object{"resources": []string{ledger}})
	backup := s.takeBackup()
	for _, path := range []string{"scopes/books", "clients/job", "apis/ledger", "scopes/pay"} {
		s.Await(204, "DELETE", "/admin/v1/"+path, nil)
	}
	assert.Contains(t, s.askToRestore(409, backup, "scope", "books").Body, "has lost its API")
	_, notes := s.restoreRecord(backup, "client", "job", "dry_run", "true")
	assert.Contains(t, notes, "has lost its API")
	assert.Contains(t, strings.Join(s.restoreBackup(backup, "").Warnings, "\n"), `the restricted scope "pay" was deleted`)
}

func TestAnOpenAPIDoesNotStandInForAStrictOneInARestore(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("apis", object{"name": "strict", "audience": ledger, "context": "/shop/admin"})
	s.create("apis", object{"name": "open", "audience": ledger, "context": "/shop", "subscription": "open"})
	s.create("scopes", object{"name": "books", "audiences": []string{ledger}})
	backup := s.takeBackup()
	for _, path := range []string{"scopes/books", "apis/open", "apis/strict"} {
		s.Await(204, "DELETE", "/admin/v1/"+path, nil)
	}
	_, notes := s.restoreRecord(backup, "api", "open")
	assert.Contains(t, notes, `has lost its API "strict"`)
	assert.Contains(t, notes, `"strict" has limited it`)
	assert.Contains(t, s.askToRestore(409, backup, "scope", "books").Body, "has lost its API")
	s.restoreRecord(backup, "api", "strict")
	s.restoreRecord(backup, "scope", "books")
}

func TestARestoreNamesTheGroupAndTheIssuerThatHaveLimitedAKeyManager(t *testing.T) {
	t.Parallel()
	f := newEndingFixture(t, object{"token_type": "both", "alias": "sts"})
	f.trustWorld(f.world.URL)
	f.create("roles", object{"name": "guest"})
	f.create("groups", object{"name": "guests", "roles": []string{"guest"}})
	f.patch("key-managers/world", 200, `{"permissions":{"kind":"deny","roles":["guest"]}}`)
	backup := f.takeBackup()
	issuer := "trusted-issuers/~" + base64.RawURLEncoding.EncodeToString([]byte(f.world.URL))
	for _, path := range []string{"key-managers/world", issuer, "groups/guests"} {
		f.Await(204, "DELETE", "/admin/v1/"+path, nil)
	}
	_, notes := f.restoreRecord(backup, "key-manager", "world")
	assert.Contains(t, notes, `"guests" has limited it`)
	assert.Contains(t, notes, f.world.URL+`" has limited it`)
}
