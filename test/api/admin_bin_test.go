package api

import (
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
	"github.com/keyraft/keyraft/test/testutil/testokta"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func pathOfKind(kind string) string {
	if kind == "application" {
		return apps
	}
	return "/admin/v1/" + kind + "s"
}

// undelete brings the record at this path back, and enables it.
func (c *Client) undelete(at string) {
	c.t.Helper()
	assert.Equal(c.t, false, c.Await(200, "POST", at+"/undelete", nil).JSON["enabled"], at)
	c.Await(200, "PATCH", at, object{"enabled": true})
}

// listBin returns each record of a bin as "kind name". at is the path with its query.
func (c *Client) listBin(at string) (records []string) {
	c.t.Helper()
	for _, item := range c.Await(200, "GET", at, nil).JSON["items"].([]any) {
		records = append(records, text(item.(object), "kind")+" "+text(item.(object), "name"))
	}
	return records
}

// expectAtGateways checks a request at the running gateway, after a restart with its cache, and after one without.
func (b *gatewayFixture) expectAtGateways(want map[core.Reason][]core.Request) {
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

// createOneOfEachKind returns the paths of records named "it", by their kind.
func (s *fixture) createOneOfEachKind(t *testing.T) map[string]string {
	records := map[string]object{
		"client": {"client_id": "it"}, "user": {"username": "it"}, "application": {"name": "it"}, "api": {"name": "it"},
		"key-manager":       testpeer.NewIssuer(t, "it", "it_.+").KeyManager(object{"kind": "reference", "value": "it_"}),
		"identity-provider": {"name": "it", "issuer": "https://idp.example", "client_id": "keyraft", "client_secret": phrase},
	}
	paths := map[string]string{}
	for _, kind := range state.BinKinds() {
		created := s.Await(201, "POST", pathOfKind(kind), records[kind]).JSON
		paths[kind] = pathOfKind(kind) + "/it"
		if kind == "user" || kind == "application" {
			paths[kind] = pathOfKind(kind) + "/" + text(created, "id")
		}
	}
	return paths
}

func TestEveryKindOfRecordComesBackAsItWas(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	for kind, at := range s.createOneOfEachKind(t) {
		want := s.Expect(200, "GET", at, nil).JSON
		s.Expect(404, "POST", at+"/undelete", nil)
		s.Await(204, "DELETE", at, nil)
		s.Expect(404, "GET", at, nil)
		item := s.Expect(200, "GET", "/admin/v1/bin", nil).JSON["items"].([]any)[0].(object)
		expectMembers(t, kind, item, object{"kind": kind, "id": path.Base(at), "name": "it"})
		assert.Contains(t, item["deleted_by"], "token ", kind)
		if kind == "key-manager" || kind == "identity-provider" {
			assert.NotContains(t, item, "expires_at", kind)
			delete(want, "created_at")
		} else {
			assert.Equal(t, 30.0*86_400, item["expires_at"].(float64)-item["deleted_at"].(float64), kind)
		}

		s.undelete(at)
		delete(want, "generation")
		delete(want, "updated_at")
		expectMembers(t, kind, s.Expect(200, "GET", at, nil).JSON, want)
		assert.Empty(t, s.listBin("/admin/v1/bin"), kind)
	}
	assert.Len(t, s.Expect(200, "GET", "/admin/v1/audit?action=undelete", nil).JSON["items"], len(state.BinKinds()))
}

func TestAPurgedRecordIsGoneForGood(t *testing.T) {
	t.Parallel()
	for _, isDeletedFirst := range []bool{false, true} {
		s := newFixture(t)
		for _, at := range s.createOneOfEachKind(t) {
			if isDeletedFirst {
				s.Await(204, "DELETE", at, nil)
			}
			s.Expect(400, "DELETE", at+"?purge=yes", nil)
			s.Await(204, "DELETE", at+"?purge=true", nil)
			s.Expect(404, "DELETE", at+"?purge=true", nil)
			s.Expect(404, "POST", at+"/undelete", nil)
		}
		assert.Empty(t, s.listBin("/admin/v1/bin"))
		assert.Contains(t, s.Expect(200, "GET", "/admin/v1/audit?kind=user", nil).Body, "purge")
	}
}

func TestTheBinIsListedInPages(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	for _, at := range s.createOneOfEachKind(t) {
		s.Await(204, "DELETE", at, nil)
	}
	s.Await(204, "DELETE", "/admin/v1/users/"+s.userID("alice"), nil)
	all := s.listBin("/admin/v1/bin")
	require.Len(t, all, 7)
	for limit := 1; limit <= 3; limit++ {
		var paged []string
		for cursor := ""; ; {
			at := fmt.Sprintf("/admin/v1/bin?limit=%d&cursor=%s", limit, cursor)
			paged = append(paged, s.listBin(at)...)
			if cursor, _ = s.Expect(200, "GET", at, nil).JSON["next_cursor"].(string); cursor == "" {
				break
			}
		}
		assert.Equal(t, all, paged, "pages of %d", limit)
	}
	assert.Equal(t, []string{"user alice"}, s.listBin("/admin/v1/bin?kind=user&search=ALI"))
	assert.Equal(t, []string{"application it"}, s.listBin("/devportal/v1/bin"))
	s.Expect(400, "GET", "/admin/v1/bin?kind=role", nil)
}

func TestADeletedApplicationComesBack(t *testing.T) {
	t.Parallel()
	b := newAPIKeyFixture(t)
	b.addOkta("corp", testokta.Start(t).URL)
	b.patch("apis/orders", 200, `{"subscription":"approval"}`)
	b.subscribe("orders", object{"application": path.Base(b.app)})
	client := b.As(keyAuth(b.Await(201, "POST", b.app+"/keys", keyRequest("resident", "PRODUCTION")).JSON))
	b.Await(201, "POST", b.app+"/keys", keyRequest("corp", "PRODUCTION"))
	_, apiKey := b.newKey(&b.Client, b.app, object{"apis": []string{"orders"}})
	revokedID, revoked := b.newKey(&b.Client, b.app, object{"apis": []string{"orders"}})
	leakedID, leaked := b.newKey(&b.Client, b.app, object{"apis": []string{"orders"}})
	atOrders := func() core.Request {
		return core.Request{Token: client.askOwnToken(), API: "orders", Method: "GET", URL: "https://api.example/orders/1"}
	}
	old := atOrders()
	b.awaitReason("", old)
	b.Await(200, "DELETE", b.app+"/api-keys/"+revokedID+"?wait=gateways&timeout=30", nil)
	b.Await(204, "DELETE", b.app, nil)
	b.expectAtGateways(map[core.Reason][]core.Request{core.Revoked: {old, apiKey}})
	b.Await(200, "POST", "/admin/v1/revocations", object{"api_key": leakedID})

	told := b.runCLI("application", "undelete", path.Base(b.app)).err
	assert.Contains(t, told, "warning: the PRODUCTION key at corp has not come back; create a new one\n")
	assert.NotContains(t, told, "resident")
	assert.Len(t, b.Expect(200, "GET", b.app+"/keys", nil).JSON["items"], 1, "the client at the other server is deleted")
	client.Expect(401, "POST", "/oauth2/token", "grant_type=client_credentials")
	b.expectAtGateways(map[core.Reason][]core.Request{core.Revoked: {old, revoked, leaked}, core.APIKeySuspended: {apiKey}})
	b.Await(200, "PATCH", b.app, object{"enabled": true})
	b.expectAtGateways(map[core.Reason][]core.Request{core.Revoked: {old, revoked, leaked}, "": {apiKey, atOrders()}})
	assert.Equal(t, false, client.Expect(200, "POST", "/oauth2/introspect", "token="+old.Token).JSON["active"])
}

func TestASelfServiceSubscriptionComesBackAsARequestOnceItsAPINeedsApproval(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("apis", object{"name": "orders", "subscription": "self_service"})
	dev := s.createDeveloper()
	app := dev.createApp("Shop")
	request := object{"api": "orders", "application": path.Base(app)}
	require.Equal(t, "active", dev.Await(201, "POST", "/devportal/v1/subscriptions", request).Field("state"))
	stateAfterTheBin := func(policy string) string {
		dev.Await(204, "DELETE", app, nil)
		s.Await(200, "PATCH", "/admin/v1/apis/orders", object{"subscription": policy})
		dev.undelete(app)
		return text(s.Await(200, "GET", "/admin/v1/subscriptions", nil).JSON["items"].([]any)[0].(object), "state")
	}
	assert.Equal(t, "active", stateAfterTheBin("self_service"))
	assert.Equal(t, "requested", stateAfterTheBin("approval"))
}

func TestTheBinCarriesNoNewerApplicationThroughARestore(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	b.Await(204, "DELETE", b.createApp("Earlier"), nil)
	backup := b.takeBackup()
	newer := b.createApp("Newer")
	b.Await(204, "DELETE", newer, nil)
	b.restoreBackup(backup, "")
	assert.Equal(t, []string{"application Earlier"}, b.listBin("/admin/v1/bin"))
	b.Expect(404, "POST", newer+"/undelete", nil)
}

func TestOnlyARevocationKeepsAnAPIKeyFromComingBack(t *testing.T) {
	t.Parallel()

	type team struct {
		teamFixture
		app, owner, member string
	}
	change := func(user func(team) string, there, back string) func(team) {
		return func(b team) { b.patch("users/"+user(b), 200, there); b.patch("users/"+user(b), 200, back) }
	}
	owner, member := func(b team) string { return b.owner }, func(b team) string { return b.member }

	for name, c := range map[string]struct {
		meanwhile func(team)
		left      int
	}{
		"nothing":                 {func(team) {}, 2},
		"the member has left":     {change(member, `{"groups":[]}`, `{"groups":["team"]}`), 2},
		"the owner was disabled":  {change(owner, `{"enabled":false}`, `{"enabled":true}`), 2},
		"all tokens were revoked": {func(b team) { b.Await(200, "POST", "/admin/v1/revocations", object{"all": true}) }, 0},
		"the application was revoked": {func(b team) {
			b.Await(200, "POST", "/admin/v1/revocations", object{"application": path.Base(b.app)})
		}, 0},
		"the API was deleted": {func(b team) {
			b.Await(204, "DELETE", "/admin/v1/apis/orders", nil)
			b.undelete("/admin/v1/apis/orders")
		}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			b := team{teamFixture: newTeamFixture(t)}
			owner, ownerID := b.addBoss("owner")
			member, memberID := b.addBoss("member", "team")
			b.app = b.createApp("Till", object{"owner": ownerID, "groups": []string{"team"}})
			b.owner = ownerID
			b.member = memberID
			b.newKey(owner, b.app, object{"apis": []string{"orders"}})
			b.newKey(member, b.app, object{"apis": []string{"orders"}})

			b.Await(204, "DELETE", b.app, nil)
			c.meanwhile(b)
			b.undelete(b.app)
			assert.Len(t, b.Expect(200, "GET", b.app+"/api-keys", nil).JSON["items"], c.left)
		})
	}
}

func TestADeveloperUndoesOnlyHerOwnDeletions(t *testing.T) {
	t.Parallel()
	b := newTeamFixture(t)
	ann, _ := b.addBoss("ann", "team")
	bob, bobID := b.addBoss("bob", "team")
	app := ann.createApp("Till", object{"groups": []string{"team"}})
	key := ann.Await(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION")).JSON
	ann.Await(204, "DELETE", app, nil)
	assert.Contains(t, ann.Expect(200, "GET", "/devportal/v1/bin", nil).Body, `"deleted_by":"user ann"`)
	assert.Empty(t, bob.listBin("/devportal/v1/bin"))
	bob.Expect(404, "POST", app+"/undelete", nil)
	bob.Expect(404, "DELETE", app+"?purge=true", nil)
	ann.undelete(app)
	assert.True(t, keyWorks(t, b.BaseURL+"/oauth2/token", key))
	ann.Expect(403, "PATCH", app, object{"enabled": false})

	b.Await(204, "DELETE", app, nil)
	assert.Empty(t, ann.listBin("/devportal/v1/bin"), "an administrator has deleted it")
	ann.Expect(404, "POST", app+"/undelete", nil)
	b.undelete(app)

	bob.Await(204, "DELETE", app, nil)
	assert.Equal(t, []string{"application Till"}, bob.listBin("/devportal/v1/bin"))
	b.patch("users/"+bobID, 200, `{"groups":[]}`)
	assert.Contains(t, []int{401, 404}, bob.Send("POST", app+"/undelete", nil).Status, "he has left its group")
}

func TestTheBinLiftsNoDisablingByAnAdministrator(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	dev := s.createDeveloper()
	before, after := dev.createApp("Before"), dev.createApp("After")
	s.Await(200, "PATCH", before, object{"enabled": false})
	for _, app := range []string{before, after} {
		dev.Await(204, "DELETE", app, nil)
		dev.Await(200, "POST", app+"/undelete", nil)
	}
	s.Await(200, "PATCH", after, object{"enabled": false})
	for _, app := range []string{before, after} {
		dev.Expect(403, "PATCH", app, object{"enabled": true})
	}
}

func TestDeletedApplicationsCountAgainstTheirOwnersLimit(t *testing.T) {
	t.Parallel()
	b := newTeamFixture(t)
	b.patch("tenants/default", 200, `{"max_applications":3}`)
	ann, _ := b.addBoss("ann")
	first, second, third := ann.createApp("First"), ann.createApp("Second"), ann.createApp("Third")
	for _, app := range []string{second, first, third} {
		ann.Await(204, "DELETE", app, nil)
	}
	assert.Contains(t, ann.runCLI("application", "create", "Fourth").err, `the application "Second" is erased from the bin`)
	assert.Len(t, ann.listBin("/devportal/v1/bin"), 3, "nobody has said yes")
	ann.expectCLI(0, "application", "create", "Fourth", "--yes")
	assert.ElementsMatch(t, []string{"application First", "application Third"}, ann.listBin("/devportal/v1/bin"))
	ann.undelete(third)
	assert.Equal(t, []string{"application First"}, ann.listBin("/devportal/v1/bin"))
	b.patch("tenants/default", 200, `{"max_applications":2}`)
	assert.Equal(t, "limit_reached", ann.Expect(409, "POST", first+"/undelete", nil).Field("code"))
}

func TestADeletedUserComesBack(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("roles", object{"name": "buyer"})
	s.patchUser("alice", object{"roles": []string{"buyer"}})
	secret, _, _ := s.enrollFactors()
	id := s.userID("alice")
	s.Await(204, "DELETE", "/admin/v1/users/"+id, nil)
	expectMembers(t, "alice", s.Await(200, "POST", "/admin/v1/users/"+id+"/undelete", nil).JSON,
		object{"id": id, "enabled": false, "roles": []any{"buyer"}})
	s.openAccount(s.newBrowser()).FormTo(t, "/login")

	s.patchUser("alice", object{"enabled": true})
	s.Open(t, "/account").FormTo(t, "/login") // her session stays ended
	b := s.newBrowser()
	expectAccountPage(t, b.SubmitTo(t, s.openAccount(b), "/factor", "code", testfactor.CodeAt(t, secret, time.Now().Add(30*time.Second))))
}

func TestARecordDoesNotComeBackWhileAnotherHasItsPlace(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	issuer := testpeer.NewIssuer(t, "one", "none")
	manager := func(name string, more object) object {
		body := issuer.KeyManager(object{"kind": "reference", "value": name + "_"})
		maps.Copy(body, more)
		body["name"] = name
		return body
	}
	address := func(name string) object {
		return object{"username": name, "email": "a@b.example", "email_verified": true}
	}

	for _, c := range []struct {
		kind, says string
		old, rival object
	}{
		{"user", "her username", object{"username": "kim"}, object{"username": "Kim"}},
		{"user", "the user lea has her email address", address("leo"), address("lea")},
		{"client", "delete that one", object{"client_id": "job"}, object{"client_id": "job"}},
		{"application", `has the name \"Shop\"`, object{"name": "Shop"}, object{"name": "Shop"}},
		{"api", "delete that one", object{"name": "one"}, object{"name": "one"}},
		{"api", "the API new is served at /x", object{"name": "old", "context": "/x"}, object{"name": "new", "context": "/x"}},
		{"key-manager", "has its issuer", manager("first", nil), manager("second", nil)},
		{
			"key-manager", "matches such tokens too", manager("third", object{"issuer": "https://3.example"}),
			manager("fourth", object{"issuer": "https://4.example", "token_handling": []object{{"kind": "reference", "value": "third_"}}}),
		},
	} {
		create := func(body object) string {
			query := map[string]string{"key-manager": "?ignore_bin=true"}[c.kind]
			return s.Await(201, "POST", pathOfKind(c.kind)+query, body).Header.Get("Location")
		}

		old := create(c.old)
		s.Await(204, "DELETE", old, nil)
		rival := create(c.rival)
		assert.Contains(t, s.Expect(409, "POST", old+"/undelete", nil).Body, c.says)

		s.Await(204, "DELETE", rival+"?purge=true", nil)
		s.undelete(old)
	}
}

func TestAnUndeletionTakesTheLastRecordOfAName(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("apis", object{"name": "bank"})
	first := s.createMachine("job", nil)
	subscription := s.subscribe("bank", object{"client_id": "job"})
	s.Await(204, "DELETE", "/admin/v1/clients/job", nil)
	second := s.createMachine("job", nil)
	s.Await(204, "DELETE", "/admin/v1/clients/job", nil)
	assert.Equal(t, []string{"client job", "client job"}, s.listBin("/admin/v1/bin"))
	s.undelete("/admin/v1/clients/job")
	second.askOwnToken()
	first.Expect(401, "POST", "/oauth2/token", "grant_type=client_credentials")
	s.Expect(404, "GET", subscription, nil)
}

func TestADeletedAPIComesBack(t *testing.T) {
	t.Parallel()
	b := newLedgerFixture(t)
	b.patch("apis/ledger", 200, `{"subscription":"self_service","subscription_role":"boss"}`)
	shop := b.createMachine("shop", nil)
	b.subscribe("ledger", object{"client_id": "shop"})
	old := shop.getLedgerToken()
	b.Await(204, "DELETE", "/admin/v1/apis/ledger", nil)
	b.Await(204, "DELETE", "/admin/v1/roles/boss", nil)
	assert.Contains(t, b.Expect(409, "POST", "/admin/v1/apis/ledger/undelete", nil).Field("detail"), `role "boss"`)
	b.create("roles", object{"name": "boss"})
	b.undelete("/admin/v1/apis/ledger")
	b.expectAtLedger("from before the deletion", core.Revoked, old)
	b.expectAtLedger("a new token", "", shop.getLedgerToken())
}

func TestAnAPIDeveloperUndeletesHerAPIUnlessAnotherHasItsAudience(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	ann, bob := s.createAPIDeveloper("ann"), s.createAPIDeveloper("bob")
	const hers = "/admin/v1/apis/hers"
	ann.Await(201, "POST", "/admin/v1/apis", object{"name": "hers", "context": "/hers", "audience": ledger})
	ann.Await(204, "DELETE", hers, nil)
	s.Await(204, "DELETE", "/admin/v1/users/"+s.userID("alice"), nil)
	assert.Equal(t, []string{"api hers"}, ann.listBin("/admin/v1/bin"))
	assert.Empty(t, bob.listBin("/admin/v1/bin"))
	bob.Expect(404, "POST", hers+"/undelete", nil)
	ann.undelete(hers)

	ann.Await(204, "DELETE", hers, nil)
	s.create("apis", object{"name": "theirs", "audience": ledger})
	assert.Contains(t, ann.Expect(403, "POST", hers+"/undelete", nil).Body, "belongs to the API theirs")
	ann.Await(204, "DELETE", hers+"?purge=true", nil)
	bob.Expect(403, "POST", "/admin/v1/apis", object{"name": "his", "context": "/hers"})
}

func TestASubscriptionOutlivesBothItsAPIAndItsHolder(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("apis", object{"name": "bank"})
	s.createMachine("till", nil)
	const api = "/admin/v1/apis/bank"
	app := s.createApp("Shop")
	for holder, members := range map[string]object{app: {"application": path.Base(app)}, "/admin/v1/clients/till": {"client_id": "till"}} {
		subscription := s.subscribe("bank", members)
		for _, want := range []string{"active", "blocked"} {
			s.Await(200, "PATCH", subscription, object{"state": want})
			for _, deleted := range [][]string{{api, holder}, {holder, api}} {
				for _, undeleted := range [][]string{{api, holder}, {holder, api}} {
					for _, at := range deleted {
						s.Await(204, "DELETE", at, nil)
					}
					for _, at := range undeleted {
						s.undelete(at)
					}
					require.Equal(t, want, s.Send("GET", subscription, nil).JSON["state"], "deleted %v, undeleted %v", deleted, undeleted)
				}
			}
		}
	}
}

func TestOnlyABlockPassesToANewAPIOfTheSameName(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.create("apis", object{"name": "bank"})
	admitted, blocked := s.createApp("Admitted"), s.createApp("Blocked")
	subscription := s.subscribe("bank", object{"application": path.Base(admitted)})
	block := s.subscribe("bank", object{"application": path.Base(blocked), "state": "blocked"})
	for _, at := range []string{admitted, blocked, "/admin/v1/apis/bank"} {
		s.Await(204, "DELETE", at, nil)
	}
	s.create("apis", object{"name": "bank"})
	s.undelete(admitted)
	s.undelete(blocked)
	s.Expect(404, "GET", subscription, nil)
	assert.Equal(t, "blocked", s.Expect(200, "GET", block, nil).Field("state"))
}

func TestAClientDoesNotComeBackWithoutItsKey(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	app := s.createApp("Shop")
	key := s.Await(201, "POST", app+"/keys", keyRequest("resident", "SANDBOX")).JSON
	client := "/admin/v1/clients/" + text(key, "consumer_key")
	s.Await(204, "DELETE", client, nil)
	s.undelete(client)
	assert.True(t, keyWorks(t, s.BaseURL+"/oauth2/token", key))
	s.Await(204, "DELETE", client, nil)
	s.Await(204, "DELETE", app+"/keys/"+text(key, "id"), nil)
	assert.Contains(t, s.Expect(409, "POST", client+"/undelete", nil).Body, "generate a new key")
}

func TestANewOwnerOfTheSameNameGetsNoRecordThatComesBack(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	const scopes = "keyraft:applications keyraft:apis"
	createCI := func() *Client {
		return s.As("Bearer " + ownToken(s.createMachine("ci", object{"scope": scopes}), scopes))
	}

	ci, alice := createCI(), "/admin/v1/users/"+s.userID("alice")
	s.create("groups", object{"name": "team"})
	s.patchUser("alice", object{"groups": []string{"team"}})
	app := ci.createApp("Shop")
	s.Expect(200, "PATCH", app, object{"groups": []string{"team"}})
	ci.Expect(201, "POST", "/admin/v1/apis", object{"name": "pay"})

	owned := []string{app, "/admin/v1/apis/pay"}
	for _, at := range owned {
		ci.Await(204, "DELETE", at, nil)
	}
	for _, at := range []string{alice, "/admin/v1/clients/ci", "/admin/v1/groups/team"} {
		s.Await(204, "DELETE", at, nil)
	}

	s.create("groups", object{"name": "team", "roles": []string{"admin"}})
	assert.Empty(t, createCI().listBin("/admin/v1/bin"))

	for _, at := range owned {
		assert.Equal(t, "former client ci", s.Await(200, "POST", at+"/undelete", nil).Field("owner"), at)
	}
	assert.Empty(t, s.Expect(200, "GET", app, nil).JSON["groups"])
	assert.Empty(t, s.Await(200, "POST", alice+"/undelete", nil).JSON["groups"])
}

func TestADeletedKeyManagerComesBack(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	b.create("apis", object{"name": "bank", "key_managers": []string{"acme"}})
	subscription := b.subscribe("bank", object{"key_manager": "acme", "client_id": "till"})
	tokenAt := func(iat any) core.Request {
		claims := object{"azp": "till", "iat": iat, "exp": time.Now().Unix() + 300}
		return core.Request{API: "bank", Token: b.partners["acme"].Token("k1", claims)}
	}
	old, untimed := tokenAt(time.Now().Unix()-5), tokenAt(nil)
	b.awaitReason("", old)
	b.awaitReason("", untimed)
	b.Await(204, "DELETE", "/admin/v1/key-managers/acme?force=true", nil)
	b.Await(204, "DELETE", "/admin/v1/apis/bank", nil)
	b.undelete("/admin/v1/apis/bank")
	b.undelete("/admin/v1/key-managers/acme")
	b.Expect(200, "GET", subscription, nil)
	b.expectAtGateways(map[core.Reason][]core.Request{core.Revoked: {old, untimed}, "": {tokenAt(time.Now().Unix() + 2)}})
}

func TestTheUsersOfADeletedProviderKeepTheirSubjects(t *testing.T) {
	t.Parallel()
	f := newSignalFixture(t, nil)
	before, offline := f.loginAtCorp(nil)
	f.Await(204, "DELETE", "/admin/v1/"+corpProvider, nil)
	f.Await(200, "POST", "/admin/v1/cluster/keys/code/rotate", "{}") // which has sealed its client secret
	f.undelete("/admin/v1/" + corpProvider)
	f.webToken(400, "grant_type", "refresh_token", "refresh_token", text(offline, "refresh_token"))
	after, _ := f.loginAtCorp(nil)
	assert.Equal(t, subjectOf(t, before), subjectOf(t, after))
}

func TestAddingADeletedIssuerOffersToUndelete(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	for kind, body := range map[string]object{
		"key-manager":       testpeer.NewIssuer(t, "old", "none").KeyManager(object{"kind": "reference", "value": "old_"}),
		"identity-provider": {"name": "old", "issuer": "https://idp.example", "client_id": "keyraft", "client_secret": phrase},
	} {
		all := pathOfKind(kind)
		s.Await(201, "POST", all, body)
		s.Await(204, "DELETE", all+"/old", nil)
		body["name"] = "new"
		refusal := s.Expect(409, "POST", all, body)
		expectMembers(t, kind, refusal.JSON, object{"code": "in_bin", "deleted": "old"})
		assert.Regexp(t, "undelete it .* or purge it", refusal.Field("detail"))
		s.Await(201, "POST", all+"?ignore_bin=true", body)
		for _, name := range []string{"new", "old"} {
			s.Await(204, "DELETE", all+"/"+name+"?purge=true", nil)
		}
		s.Await(201, "POST", all, body)
	}
}

func TestARepeatedUndeletionGetsTheFirstAnswer(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	for _, at := range slices.Sorted(maps.Values(s.createOneOfEachKind(t))) {
		s.Await(204, "DELETE", at, nil)
		for range 2 {
			s.Await(200, "POST", at+"/undelete", nil, "Idempotency-Key", "back")
		}
		s.Expect(404, "POST", at+"/undelete", nil, "Idempotency-Key", "another")
		for range 2 {
			s.Await(204, "DELETE", at+"?purge=true", nil, "Idempotency-Key", "gone")
		}
	}
}

func TestTheCommandLineSaysHowToUndoADeletion(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	paths := s.createOneOfEachKind(t)
	for _, kind := range state.BinKinds() {
		assert.Contains(t, s.runCLI(kind, "delete", "it").err, "To undo this: keyraft "+kind+" undelete ")
		assert.Regexp(t, kind+` +it `, s.expectCLI(0, "bin", "list"))
		assert.Contains(t, s.runCLI(kind, "undelete", "it").err, "To enable it: keyraft "+kind+" enable it\n")
		s.expectCLI(0, kind, "enable", "it")
		assert.Equal(t, true, s.Expect(200, "GET", paths[kind], nil).JSON["enabled"], kind)
		s.expectCLI(0, kind, "delete", "it")
		assert.Contains(t, s.runCLI(kind, "delete", "it", "--purge").err, "add --yes")
		assert.Equal(t, "purged it\n", s.expectCLI(0, kind, "delete", "it", "--purge", "--yes"))
		assert.Contains(t, s.runCLI(kind, "undelete", "it").err, "the bin has no such")
	}

	for range 2 {
		s.expectCLI(0, "user", "delete", text(s.create("users", object{"username": "kim"}), "id"))
	}
	assert.Contains(t, s.runCLI("user", "undelete", "kim").err, "ambiguous")
	s.create("users", object{"username": "kim"})
	assert.Contains(t, s.runCLI("user", "delete", "kim", "--purge", "--yes").err, "the bin still has an earlier user")

	dev := s.createDeveloper()
	dev.createApp("Mine")
	dev.expectCLI(0, "application", "delete", "Mine")
	assert.Contains(t, dev.expectCLI(0, "bin", "list"), "Mine")
	dev.expectCLI(0, "application", "undelete", "Mine")
	dev.expectCLI(0, "application", "enable", "Mine")
}

func TestForASourceAndForFilesADeletedRecordIsGone(t *testing.T) {
	t.Parallel()
	s, p := startSCIMWithProvider(t)
	first := s.addUser("ann", `"externalId":"1"`)
	s.Expect(204, "DELETE", "/Users/"+first, nil)
	s.Expect(404, "GET", "/Users/"+first, nil)
	assert.NotEqual(t, first, s.addUser("ann", `"externalId":"1"`))
	assert.Equal(t, []string{"user ann"}, p.listBin("/admin/v1/bin"))

	file := filepath.Join(t.TempDir(), "provider.yaml")
	const provider = "kind: KeyManager\nname: partner\nspec: {type: oidc, issuer: 'https://idp.example', " +
		"registration: false, endpoints: {jwks: 'https://127.0.0.1:1'}}\n"
	require.NoError(t, os.WriteFile(file, []byte(provider), 0o600))
	for range 2 {
		p.expectCLI(0, "apply", "-f", file, "--yes")
		p.Await(204, "DELETE", "/admin/v1/key-managers/partner", nil)
	}
}
