package api

import (
	"encoding/json"
	"encoding/pem"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/keymanagers/check"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testokta"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// habitFixture is a tenant whose key manager corp is a habitServer, with an application.
type habitFixture struct {
	*Client
	server *habitServer
	app    string
}

const corpManager = "/admin/v1/key-managers/corp"

func newHabitFixture(t *testing.T, h habits) *habitFixture {
	t.Helper()
	return newHabitFixtureAt(t, apitest.StartDev(t), h)
}

func newHabitFixtureAt(t *testing.T, node *apitest.Node, h habits) *habitFixture {
	t.Helper()
	f := &habitFixture{Client: adminOf(t, node), server: startHabitServer(t, h)}
	m := f.expectJSON(200, "POST", "/admin/v1/key-managers/discover", map[string]any{"url": f.server.URL})
	delete(m, "recognised")
	delete(m, "warnings")
	m["name"], m["connection"] = "corp", map[string]any{"client_id": "keyraft", "client_secret": "keyraft-secret"}
	m["self_validate_jwt"] = false
	f.Expect(201, "POST", "/admin/v1/key-managers", m)
	f.app = f.createApp("Shop")
	return f
}

func (f *habitFixture) listFindings(body any) (all []check.Finding) {
	f.t.Helper()
	require.NoError(f.t, json.Unmarshal([]byte(f.Expect(200, "POST", corpManager+"/check", body).Body), &all))
	return all
}

func (f *habitFixture) check(body any) map[string]check.Finding {
	f.t.Helper()
	steps := map[string]check.Finding{}
	for _, found := range f.listFindings(body) {
		steps[found.Step] = found
	}
	return steps
}

func habitKey(scopes ...string) map[string]any {
	return map[string]any{"key_manager": "corp", "key_type": "PRODUCTION", "grant_types": []string{"client_credentials"}, "scopes": scopes}
}

func (f *habitFixture) createKey() (path string, key Response) {
	f.t.Helper()
	key = f.Expect(201, "POST", f.app+"/keys", habitKey("read"))
	return f.app + "/keys/" + key.Field("id"), key
}

func TestCheckLivesAKeysLifeWithTheSettingsThatItProposes(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{refusesBearer: true, ownTokensOnly: true, needsRedirectURI: true, renewsSecret: true})
	before := f.Expect(200, "GET", corpManager, nil).Body
	got := f.runCLI("key-manager", "check", "corp")
	assert.Equal(t, 1, got.code, got.out)
	for _, part := range []string{"open_registration=true", "introspection_scope=introspect", "token_handling=", "--save"} {
		assert.Contains(t, got.err, part)
	}
	assert.Equal(t, before, f.Expect(200, "GET", corpManager, nil).Body, "nothing is saved unasked")
	f.expectCLI(0, "key-manager", "check", "corp", "--save")
	steps := f.check(nil)
	for _, step := range []string{
		"registration", "access_token", "introspection", "gateway", "claims", "extra_scope", "revocation", "update", "rotation", "deletion",
	} {
		assert.Equal(t, "yes", steps[step].Works, "%+v", steps[step])
	}
	assert.Empty(t, f.server.created())
	key, _ := f.createKey()
	assert.Contains(t, f.Expect(200, "POST", key+"/token", nil).Body, `"gateway":{"accepted":true`)
}

func TestCheckSaysWhatAServerCannotDoAndNamesWhatItLeaves(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{noManagement: true, ignoresScope: true})
	steps := f.check(nil)
	for _, step := range []string{"extra_scope", "update", "rotation", "deletion"} {
		assert.Equal(t, "no", steps[step].Works, "%+v", steps[step])
	}
	require.Len(t, f.server.created(), 1)
	assert.False(t, steps["deletion"].OK)
	assert.Contains(t, steps["deletion"].Detail, f.server.created()[0])
}

func TestCheckLivesAKeysLifeAtAVendor(t *testing.T) {
	t.Parallel()
	f, okta := &habitFixture{Client: adminOf(t, apitest.StartDev(t))}, testokta.Start(t)
	f.addOkta("corp", okta.URL)
	steps := f.check(nil)
	for _, step := range []string{"registration", "access_token", "introspection", "revocation", "update", "rotation", "deletion"} {
		assert.Equal(t, "yes", steps[step].Works, "%+v", steps[step])
	}
}

func TestCheckGivesATenantNoPrivilegeAtAGlobalKeyManager(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{})
	m := f.expectJSON(200, "GET", corpManager, nil)
	for _, readOnly := range []string{"created_at", "updated_at", "generation"} {
		delete(m, readOnly)
	}
	m["global"] = true
	m["connection"] = object{"client_id": "keyraft", "client_secret": "keyraft-secret", "introspection_scope": "introspect"}
	f.Expect(204, "DELETE", corpManager+"?purge=true", nil)
	f.Expect(201, "POST", "/admin/v1/key-managers", m)
	f.Expect(201, "POST", "/admin/v1/tenants", `{"id":"guest"}`)
	guest := f.forTenant("guest").As("Bearer " + f.Expect(201, "POST", "/admin/v1/tenants/guest/admin-tokens", `{}`).Field("token"))
	guest.Expect(400, "POST", corpManager+"/check", `{"scopes":["introspect"]}`)
	guest.Expect(400, "POST", corpManager+"/check", `{"client_id":"keyraft","client_secret":"anything"}`)
	guest.Expect(200, "POST", corpManager+"/check", `{"scopes":["read"]}`)
}

func TestCheckFailsIfDevelopersWouldGetNoKeys(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{refusesBearer: true})
	f.Expect(200, "PATCH", corpManager, `{"connection":{"initial_access_token":"spent"}}`)
	steps := f.check(nil)
	assert.False(t, steps["registration"].OK)
	assert.Nil(t, steps["registration"].Settings, "no proposal that could not be saved")
	assert.Contains(t, steps["access_token"].Detail, "Keyraft's own got a token")
}

func TestCheckLeavesAGivenClientAsItIs(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{renewsSecret: true})
	_, key := f.createKey()
	id, secret := key.Field("consumer_key"), key.Field("consumer_secret")
	steps := f.check(map[string]any{"client_id": id, "client_secret": secret})
	assert.Equal(t, "yes", steps["access_token"].Works)
	assert.Equal(t, "untested", steps["deletion"].Works)
	assert.NotContains(t, apitest.ToJSON(steps), secret)
	assert.True(t, f.server.accepts(t, id, secret))
	assert.Equal(t, []string{id}, f.server.created())
	assert.False(t, f.check(map[string]any{"client_id": id, "client_secret": "wrong"})["access_token"].OK)
	f.Expect(400, "POST", corpManager+"/check", map[string]any{"client_id": id})
}

func TestDeletionThereNeedsEvidence(t *testing.T) {
	t.Parallel()
	for name, h := range map[string]habits{
		"404": {noManagement: true}, "204 without effect": {keepsDeleted: true}, "outdated token": {},
		"secret only in the form": {noManagement: true, postOnly: true}, "204 and only in the form": {keepsDeleted: true, postOnly: true},
		"403 without a scope": {noManagement: true, needsScope: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newHabitFixture(t, h)
			path, key := f.createKey()
			id := key.Field("consumer_key")
			assert.Equal(t, h.noManagement, key.JSON["warnings"] != nil, key.Body)
			if !h.keepsDeleted {
				f.server.change(func() { f.server.clients[id]["registration_access_token"] = "another" })
			}
			assert.Contains(t, f.Expect(200, "GET", corpManager+"/reconcile", nil).Body, `"items":[]`, "the client is not lost")
			f.Expect(202, "DELETE", path, nil)
			retry := f.retryPath(key.Field("id"))
			assert.Contains(t, f.Expect(202, "POST", retry, nil).Field("error"), "still exists")
			f.server.change(func() { delete(f.server.clients, id) })
			assert.Contains(t, []int{204, 404}, f.Send("POST", retry, nil).Status, "the leader may have been first")
		})
	}
}

func TestRefusedSecretAloneConfirmsNoDeletion(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(s *habitServer, client object){
		"a firewall's 401": func(s *habitServer, _ object) { s.firewall = 401 },
		"a firewall's 403": func(s *habitServer, _ object) { s.firewall = 403 },
		"another secret":   func(s *habitServer, client object) { s.noManagement, client["client_secret"] = true, "another" },
		"another secret and token": func(_ *habitServer, client object) {
			client["client_secret"], client["registration_access_token"] = "another", "another"
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newHabitFixture(t, habits{})
			path, key := f.createKey()
			f.server.change(func() { change(f.server, f.server.clients[key.Field("consumer_key")]) })
			f.Expect(202, "DELETE", path, nil)
			reason := f.Expect(202, "POST", f.retryPath(key.Field("id")), nil).Field("error")
			assert.Contains(t, reason, "may still exist")
			assert.NotContains(t, reason, "no secret")
		})
	}
}

func (f *habitFixture) retryPath(key string) string {
	return "/admin/v1/pending-changes" + f.app[len(apps):] + "/" + key + "/retry"
}

func TestFirewallDoesNotEndAPendingDeletion(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{noManagement: true})
	path, key := f.createKey()
	f.Expect(202, "DELETE", path, nil)
	f.server.change(func() { f.server.firewall = 403 })
	f.Expect(202, "POST", f.retryPath(key.Field("id")), nil)
}

func TestCheckCallsNoClientDeletedThatIsStillThere(t *testing.T) {
	t.Parallel()
	for _, h := range []habits{
		{noManagement: true, postOnly: true}, {keepsDeleted: true, postOnly: true}, {noManagement: true, needsScope: true},
	} {
		assert.Equal(t, "no", newHabitFixture(t, h).check(nil)["deletion"].Works, "%+v", h)
	}
}

func TestCheckNamesItsClientAfterARefusedRegistration(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{failsAfterStoring: 400})
	assert.Contains(t, f.check(nil)["registration"].Detail, "keyraft-check-")
}

func TestDeletionOfAFailedKeyNamesTheClientThatMayExist(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{failsAfterStoring: 502})
	f.Send("POST", f.app+"/keys", habitKey("read"))
	id := f.Expect(200, "GET", f.app+"/keys", nil).JSON["items"].([]any)[0].(object)["id"].(string)
	f.Expect(202, "DELETE", f.app+"/keys/"+id, nil)
	assert.Contains(t, f.Expect(202, "POST", f.retryPath(id), nil).Field("error"), "a client named")
}

func TestCheckFailsForOpaqueTokensThatMustBeExchanged(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{})
	f.Expect(200, "PATCH", corpManager, object{"token_type": "exchanged", "certificates": object{"kind": "jwks", "value": f.server.URL}})
	found := f.check(nil)["gateway"]
	assert.False(t, found.OK)
	assert.Contains(t, found.Detail, "only a JWT")
}

func TestKeyraftsOwnClientCannotBeLinked(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{})
	body := object{"key_manager": "corp", "key_type": "PRODUCTION", "consumer_key": "keyraft", "consumer_secret": "keyraft-secret"}
	assert.Equal(t, "consumer_key", f.Expect(400, "POST", f.app+"/map-keys", body).Field("field"))
}

func TestTokenForAnySecretIsNoProofForALink(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{checksNobody: true})
	f.server.change(func() { f.server.clients["payroll"] = object{"grant_types": []any{"client_credentials"}} })
	dev := f.createDeveloper()
	body := object{"key_manager": "corp", "key_type": "PRODUCTION", "consumer_key": "payroll", "consumer_secret": "anything"}
	dev.Expect(422, "POST", dev.createApp("Web")+"/map-keys", body)
}

func TestSecretOfAKeyDoesNotFollowAnotherCA(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{})
	path, _ := f.createKey()
	f.Expect(200, "POST", path+"/token", nil)
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: newTestCA(t).cert.Raw})
	f.Expect(200, "PATCH", corpManager, object{"ca_certificates": string(authority), "connection": object{"client_secret": "keyraft-secret"}})
	f.Expect(409, "POST", path+"/token", nil)
}

func TestDeletionOfAClientWithoutSecretNeedsTheServersWord(t *testing.T) {
	t.Parallel()
	for status, h := range map[int]habits{204: {}, 202: {noManagement: true}} {
		f := newHabitFixture(t, h)
		body := habitKey()
		body["additional_properties"] = map[string]any{"token_endpoint_auth_method": "none"}
		f.Expect(status, "DELETE", f.app+"/keys/"+f.Expect(201, "POST", f.app+"/keys", body).Field("id"), nil)
	}
}

// whileUpdateIsSlow sends a POST that makes Keyraft update a client, and calls meanwhile when that update reaches the
// server. The server is up, but holds the update back for long enough that another one could overtake it.
func (f *habitFixture) whileUpdateIsSlow(path string, meanwhile func()) {
	arrived := make(chan struct{})
	f.server.beforeUpdate.Store(new(func() { close(arrived); time.Sleep(time.Second) }))
	f.server.change(func() { f.server.isDown = false })
	var request sync.WaitGroup
	defer request.Wait()
	request.Go(func() { f.Send("POST", path, nil) })
	testwait.Receive(f.t, "the update at the server", arrived)
	meanwhile()
}

func TestWritesToAClientTakeTurns(t *testing.T) {
	t.Parallel()
	for name, losesReply := range map[string]bool{"new secret": false, "new secret without answer": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newHabitFixture(t, habits{keepsToken: true, renewsSecret: true})
			path, key := f.createKey()
			first, id := path+"/regenerate-secret", key.Field("consumer_key")
			f.server.change(func() { f.server.losesReply = losesReply })
			f.whileUpdateIsSlow(first, func() {
				testwait.Until(t, "the newer update", func() bool { return f.Send("PUT", path, habitKey("write")).Status == 200 })
			})
			f.server.change(func() { assert.Equal(t, "write", f.server.clients[id]["scope"]) })
			assert.Equal(t, "created", f.Expect(200, "GET", path, nil).Field("state"))
		})
	}
}

func TestRequestThatWaitsForAKeyEndsWithItsToken(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{renewsSecret: true})
	path, _ := f.createKey()
	path += "/regenerate-secret"
	token := f.Expect(201, "POST", "/admin/v1/admin-tokens", `{}`)
	leaver := f.As("Bearer " + token.Field("token"))
	leaver.Expect(200, "POST", path, nil)
	status := make(chan int, 1)
	f.server.beforeUpdate.Store(new(func() {
		go func() { status <- leaver.Send("POST", path, nil).Status }()
		time.Sleep(300 * time.Millisecond) // lets the request begin to wait
		assert.Equal(t, 204, f.Send("DELETE", "/admin/v1/admin-tokens/"+token.Field("id"), nil).Status)
	}))
	f.Expect(200, "POST", path, nil)
	assert.Contains(t, []int{401, 409}, testwait.Receive(t, "the waiting request", status), "409 if its wait has ended first")
}

func TestLeakedKeyThatStaysLockedCanBeDeleted(t *testing.T) {
	t.Parallel()
	f := newAPIKeyFixture(t)
	id := f.Await(201, "POST", f.app+"/keys", keyRequest("resident", "PRODUCTION")).Field("id")
	k, err := f.node.LocalView().ApplicationKey("default", strings.TrimPrefix(f.app, apps+"/"), id)
	require.NoError(t, err)
	require.NotNil(t, k)
	k.Until = time.Now().Add(time.Hour).UnixMilli()
	result, err := f.node.Propose(t.Context(), &command.PutApplicationKey{Key: k, Expect: k.GetGeneration()})
	require.NoError(t, err)
	require.NoError(t, result.Err())

	refusal := f.Expect(409, "POST", f.app+"/keys/"+id+"/regenerate-secret", `{"leaked":true}`)
	assert.Equal(t, "in_progress", refusal.Field("code"))
	assert.Contains(t, refusal.Field("detail"), "may still work")
	f.Await(204, "DELETE", f.app+"/keys/"+id, nil)
}

func TestFailedRotationSaysThatALeakGoesOn(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{keepsToken: true, renewsSecret: true})
	path, _ := f.createKey()
	f.server.change(func() { f.server.isDown = true })
	assert.Contains(t, f.Expect(503, "POST", path+"/regenerate-secret", `{"leaked":true}`).Field("detail"), "may still work")
	assert.NotContains(t, f.Expect(503, "POST", path+"/regenerate-secret", nil).Field("detail"), "may still work")
}

func TestKeyStaysLockedAfterAProxyHasGivenUp(t *testing.T) {
	t.Parallel()
	node := apitest.StartDev(t)
	f := newHabitFixtureAt(t, node, habits{keepsToken: true, renewsSecret: true})
	path, key := f.createKey()
	f.server.change(func() { f.server.losesReply = true })
	sent := time.Now()
	f.Expect(502, "POST", path+"/regenerate-secret", nil)
	k, err := node.LocalView().ApplicationKey("default", strings.TrimPrefix(f.app, apps+"/"), key.Field("id"))
	require.NoError(t, err)
	require.NotNil(t, k)
	assert.GreaterOrEqual(t, k.GetUntil(), sent.Add(20*time.Second).UnixMilli())
}

func TestBuiltInKeyGetsANewSecretBesideAnUpdate(t *testing.T) {
	t.Parallel()
	s := adminOf(t, apitest.StartDev(t))
	keys, body := s.createApp("Shop")+"/keys", `{"key_type":"PRODUCTION","grant_types":["client_credentials"]}`
	key := s.Expect(201, "POST", keys, body)
	path := keys + "/" + key.Field("id")
	for range 5 {
		var update sync.WaitGroup
		update.Go(func() { assert.Equal(t, 200, s.Send("PUT", path, body).Status) })
		renewed := s.Send("POST", path+"/regenerate-secret", nil)
		update.Wait()
		require.Equal(t, 200, renewed.Status, renewed.Body)
		s.AsClient(key.Field("consumer_key"), renewed.Field("consumer_secret")).
			Expect(200, "POST", "/oauth2/token", newForm("grant_type", "client_credentials"))
	}
}

func TestAnUpdateWithoutAnAnswerFailsVisibly(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{})
	path, before := f.createKey()
	f.server.change(func() { f.server.losesReply = true })
	assert.Contains(t, f.Expect(502, "PUT", path, habitKey("write")).Body, "may have reached it or not")
	now := f.Expect(200, "GET", path, nil)
	assert.Equal(t, "created", now.Field("state"))
	assert.Equal(t, before.JSON["scopes"], now.JSON["scopes"])
	f.awaitPendingChanges(0)
}

func TestSecretThatAServerChangesReachesItsDeveloper(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{renewsSecret: true, secretExpires: true})
	path, key := f.createKey()
	id := key.Field("consumer_key")
	assert.Contains(t, key.Body, "the secret expires on 2100-01-01")
	direct := f.Expect(200, "PUT", path, habitKey("write"))
	assert.True(t, f.server.accepts(t, id, direct.Field("consumer_secret")))
	assert.Contains(t, direct.Body, "has given the client a new secret")
	assert.NotContains(t, f.Expect(200, "GET", path, nil).Body, "new_secret_waiting")

	renewed := f.Expect(200, "POST", path+"/regenerate-secret", nil).Field("consumer_secret")
	assert.NotEqual(t, direct.Field("consumer_secret"), renewed)
	assert.True(t, f.server.accepts(t, id, renewed))
}

func TestMaskedSecretDoesNotDisplaceTheRealOne(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{masksSecret: true})
	path, _ := f.createKey()
	assert.Empty(t, f.Expect(200, "PUT", path, habitKey("write")).Field("consumer_secret"))
	f.Expect(409, "POST", path+"/regenerate-secret", nil)
	f.Expect(200, "POST", path+"/token", nil)
	f.Expect(204, "DELETE", path, nil)
}

func TestKeyShowsWhatTheServerHasRegistered(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{ignoresScope: true, refusesEmptyLists: true})
	path, key := f.createKey()
	assert.Contains(t, key.Body, "scopes: the key manager has registered [] instead of [read]")
	stored := f.Expect(200, "GET", path, nil).JSON
	assert.Empty(t, stored["scopes"])
	assert.Empty(t, stored["redirect_uris"])
}

func TestClientWithoutMachineGrantCanBeLinked(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		habits
		right, wrong int
	}{
		"unauthorized_client":    {habits{}, 201, 400},
		"unsupported_grant_type": {habits{grantFirst: true}, 201, 400},
		"no proof":               {habits{checksNobody: true}, 422, 422},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newHabitFixture(t, tt.habits)
			dev := f.createDeveloper()
			link := func(c *Client, app, secret string) Response {
				body := map[string]any{"key_manager": "corp", "key_type": "PRODUCTION", "consumer_key": "web", "consumer_secret": secret}
				return c.Send("POST", app+"/map-keys", body)
			}
			app := dev.createApp("Web")
			assert.Equal(t, tt.wrong, link(dev, app, "wrong").Status)
			linked := link(dev, app, "web-secret")
			assert.Equal(t, tt.right, linked.Status, linked.Body)
			dev.Send("DELETE", app+"/keys/"+linked.Field("id"), nil)
			assert.Equal(t, 201, link(f.Client, f.app, "").Status, "an administrator needs no proof")
		})
	}
}

func TestClientLinkedWithoutItsSecretGivesNoTestTokens(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{})
	dev := f.createDeveloper()
	app := dev.createApp("Payroll")
	f.Expect(201, "POST", "/admin/v1/clients", map[string]any{"client_id": "payroll", "grant_types": []string{"client_credentials"}})
	body := map[string]any{"key_type": "PRODUCTION", "consumer_key": "payroll"}
	dev.Expect(400, "POST", app+"/map-keys", body)
	key := app + "/keys/" + f.Expect(201, "POST", app+"/map-keys", body).Field("id")
	dev.Expect(409, "POST", key+"/token", nil)
	dev.Expect(403, "POST", key+"/regenerate-secret", nil)
	f.Expect(200, "POST", key+"/regenerate-secret", nil)
	dev.Expect(409, "POST", key+"/token", nil)
}

func TestALinkedClientsNewSecretGivesNoTestTokens(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{})
	dev := f.createDeveloper()
	app, leaked := dev.createApp("Payroll"), f.Expect(201, "POST", "/admin/v1/clients", object{"client_id": "payroll"}).Field("client_secret")
	link := object{"key_type": "PRODUCTION", "consumer_key": "payroll", "consumer_secret": leaked}
	key := app + "/keys/" + dev.Expect(201, "POST", app+"/map-keys", link).Field("id")
	dev.Expect(200, "POST", key+"/token", nil)
	f.Expect(200, "POST", key+"/regenerate-secret", `{"leaked":true}`)
	dev.Expect(409, "POST", key+"/token", nil)
}

func TestKeyManagerSettingsThatCannotWorkAreRefused(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{})
	for patch, field := range map[string]string{
		`{"endpoints":{"introspect":null}}`:                                         "self_validate_jwt",
		`{"connection":{"client_id":null}}`:                                         "connection.client_id",
		`{"connection":{"open_registration":true,"initial_access_token":"x"}}`:      "connection.open_registration",
		`{"connection":{"introspection_scope":"a","introspection_token":"secret"}}`: "connection.introspection_token",
	} {
		assert.Equal(t, field, f.Expect(400, "PATCH", corpManager, patch).Field("field"), patch)
	}
}

func TestAKeyAtAnotherServerKeepsItsLastScope(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{})
	key, _ := f.createKey()
	assert.Equal(t, "scopes", f.Expect(400, "PUT", key, object{"scopes": []string{}}).Field("field"))
	f.Expect(200, "PUT", key, object{"grant_types": []string{"client_credentials"}})
}

func TestABlankSecretLinksNoClient(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	developer := f.As("Bearer " + ownToken(f.createMachine("ci", object{"scope": "keyraft:applications"}), "keyraft:applications"))
	refusal := developer.Expect(400, "POST", developer.createApp("Shop")+"/map-keys", object{
		"key_manager": "world", "key_type": "SANDBOX", "consumer_key": "shop", "consumer_secret": " ",
	})
	assert.Contains(t, refusal.Body, "own secret is needed")
}

func TestANewRedirectURILeavesAKeyItsDefaultGrant(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	keys := f.createApp("Shop") + "/keys"
	made := f.expectJSON(201, "POST", keys, object{"key_manager": "resident", "key_type": "PRODUCTION"})
	f.Expect(200, "PUT", keys+"/"+text(made, "id"), object{"redirect_uris": []string{callback}})
	ownToken(f.As(keyAuth(made)), "")
}

func TestEditingAKeyGivesBackNothingThatItsClientHasLost(t *testing.T) {
	t.Parallel()
	w := newRoleWorld(t)
	_, key, client := w.addApplication(nil)
	settings := object{"jwks_uri": "https://app.example/stolen", "pkceMandatory": "false"}
	id := w.admin.Expect(200, "PUT", key, object{"additional_properties": settings}).Field("consumer_key")
	w.admin.Expect(200, "PATCH", "/admin/v1/clients/"+id, `{"scope":"read","jwks_uri":"https://app.example/new"}`)
	settings["jwks_uri"] = "https://app.example/new"
	assert.JSONEq(t, apitest.ToJSON(settings), apitest.ToJSON(w.admin.Expect(200, "GET", key, nil).JSON["additional_properties"]))
	assert.Equal(t, []any{"read"}, w.admin.Expect(200, "PUT", key, object{"redirect_uris": []string{callback}}).JSON["scopes"])
	client.Expect(400, "POST", "/oauth2/token", "grant_type=client_credentials&scope=pay")
}

func TestNoUpdateOfAKeyOverwritesALaterChangeOfItsClient(t *testing.T) {
	t.Parallel()
	w := newRoleWorld(t)
	_, key, _ := w.addApplication(nil)
	client := "/admin/v1/clients/" + w.admin.Expect(200, "GET", key, nil).Field("consumer_key")
	for range 20 {
		w.admin.Expect(200, "PATCH", client, `{"scope":"read pay"}`)
		var update sync.WaitGroup
		update.Go(func() { w.admin.Send("PUT", key, `{}`) })
		w.admin.Expect(200, "PATCH", client, `{"scope":"read"}`)
		update.Wait()
		require.Equal(t, "read", w.admin.Expect(200, "GET", client, nil).Field("scope"))
	}

	w.admin.Expect(200, "PATCH", client, object{
		"resources": []string{"urn:bank"}, "token_endpoint_auth_method": "tls_client_auth", "tls_client_auth_san_dns": "shop.example",
	})
	w.admin.Await(200, "PUT", key, object{"additional_properties": w.admin.Expect(200, "GET", key, nil).JSON["additional_properties"]})
	assert.Equal(t, "tls_client_auth", w.admin.Expect(200, "GET", client, nil).Field("token_endpoint_auth_method"))
}

func TestReceiptForALeakedSecretIsCompleteOnlyIfThatIsRefused(t *testing.T) {
	t.Parallel()
	for kept, ends := range []bool{true, true, false} {
		f := newHabitFixture(t, habits{renewsSecret: true, keepsSecrets: kept})
		path, key := f.createKey()
		got := f.Expect(200, "POST", path+"/regenerate-secret?wait=gateways", `{"leaked":true}`)
		assert.Equal(t, ends, got.JSON["revocation"].(map[string]any)["complete"], got.Body)
		assert.Equal(t, !ends, f.server.accepts(t, key.Field("consumer_key"), key.Field("consumer_secret")))
		assert.True(t, f.server.accepts(t, key.Field("consumer_key"), got.Field("consumer_secret")))
		f.Expect(200, "POST", path+"/regenerate-secret", nil) // it has the latest registration token
	}
}

func TestRetryNeitherShowsNorSkipsALaterSecret(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{renewsSecret: true})
	id := f.Expect(201, "POST", f.app+"/keys", habitKey("read"), "Idempotency-Key", "create").Field("id")
	rotate := f.app + "/keys/" + id + "/regenerate-secret"
	f.Expect(200, "POST", rotate, `{}`, "Idempotency-Key", "rotate")
	f.Expect(422, "POST", rotate, `{"leaked":true}`, "Idempotency-Key", "rotate")
	f.Expect(409, "POST", f.app+"/keys", habitKey("read"), "Idempotency-Key", "create")
}

func TestADryRunShowsNoStoredSecret(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{})
	secret := f.Expect(201, "POST", f.app+"/keys", habitKey("read"), "Idempotency-Key", "create").Field("consumer_secret")
	require.NotEmpty(t, secret)
	dry := "?dry_run_id=" + f.Expect(201, "POST", "/admin/v1/dry-runs", `{}`).Field("id")
	assert.NotContains(t, f.Expect(201, "POST", f.app+"/keys"+dry, habitKey("read"), "Idempotency-Key", "create").Body, secret)
	assert.Contains(t, f.Expect(201, "POST", f.app+"/keys", habitKey("read"), "Idempotency-Key", "create").Body, secret)
}

func TestKeyGetsNoGrantTypeByDefaultThatIsNotOffered(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	root.Expect(200, "PATCH", "/admin/v1/key-managers/resident", `{"grant_types":["authorization_code"]}`)
	refusal := root.Expect(400, "POST", root.createApp("Shop")+"/keys", `{"key_type":"PRODUCTION","grant_types":[]}`)
	assert.Contains(t, refusal.Body, "name at least one")
}

func TestRedirectURIDoesNotPassForAnAllowedGrantType(t *testing.T) {
	t.Parallel()
	const grant = "urn:ietf:params:oauth:grant-type:token-exchange"
	f := newHabitFixture(t, habits{})
	f.Expect(200, "PATCH", corpManager, `{"grant_types":["client_credentials"]}`)
	path, _ := f.createKey()
	f.Expect(200, "PUT", path, object{"redirect_uris": []string{grant}})
	assert.Contains(t, f.Expect(400, "PUT", path, object{"grant_types": []string{grant}}).Body, "is not offered")
}
