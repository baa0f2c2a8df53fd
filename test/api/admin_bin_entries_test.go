package api

import (
	"net/http"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// listEntries returns the IDs of the bin's entries of one kind.
func (c *Client) listEntries(kind string) (entries []string) {
	c.t.Helper()
	for _, item := range c.Await(200, "GET", "/admin/v1/bin?kind="+kind, nil).JSON["items"].([]any) {
		entries = append(entries, text(item.(object), "entry"))
	}
	return entries
}

func TestPurgingAnEntryNeverTouchesARecordInUse(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	paths := s.createOneOfEachKind(t)
	stale := map[string]string{}
	for kind, at := range paths {
		s.Await(204, "DELETE", at, nil)
		stale[kind] = s.listEntries(kind)[0]

		s.undelete(at) // by a colleague
		s.Expect(404, "DELETE", "/admin/v1/bin/"+stale[kind], nil)
		s.Expect(200, "GET", at, nil)

		s.Await(204, "DELETE", at, nil)
		s.Expect(404, "DELETE", "/admin/v1/bin/"+stale[kind], nil)
		s.Expect(404, "POST", at+"/undelete?entry="+stale[kind], nil)
		require.Len(t, s.listEntries(kind), 1, kind)
	}

	s.create("apis", object{"name": "it"})
	s.create("clients", object{"client_id": "it"})
	for _, kind := range []string{"api", "client"} {
		s.Expect(204, "DELETE", "/admin/v1/bin/"+s.listEntries(kind)[0], nil)
		s.Expect(200, "GET", paths[kind], nil)
		assert.Empty(t, s.listEntries(kind))
	}
	s.Expect(404, "DELETE", "/devportal/v1/bin/"+s.listEntries("user")[0], nil)
	s.Expect(404, "DELETE", "/admin/v1/bin/it", nil)
}

func TestNoDeletionPushesAnotherEntryOut(t *testing.T) {
	t.Parallel()
	const billing = "/admin/v1/clients/billing"
	s := newFixture(t)
	var clients []*Client
	for range 3 {
		clients = append(clients, s.createMachine("billing", object{}))
		s.Await(204, "DELETE", billing, nil)
	}
	entries := s.listEntries("client")
	require.Len(t, entries, 3)
	next := s.Expect(200, "GET", "/admin/v1/bin?limit=2", nil).Field("next_cursor")
	assert.Equal(t, []string{"client billing"}, s.listBin("/admin/v1/bin?limit=2&cursor="+next))
	s.Expect(409, "DELETE", billing+"?purge=true", nil)

	for _, step := range []struct {
		query string
		want  *Client
	}{{"?entry=" + entries[0], clients[0]}, {"", clients[2]}, {"", clients[1]}} {
		s.Await(200, "POST", billing+"/undelete"+step.query, nil)
		s.Await(200, "PATCH", billing, object{"enabled": true})
		step.want.Await(200, "POST", "/oauth2/token", "grant_type=client_credentials")
		s.Await(204, "DELETE", billing+"?purge=true", nil)
	}
	assert.Empty(t, s.listEntries("client"))
}

func TestEachEntryOfAnAPIKeepsItsOwnSubscriptions(t *testing.T) {
	t.Parallel()
	const stock = "/admin/v1/apis/stock"
	s := newFixture(t)
	for _, client := range []string{"first", "second"} {
		s.createMachine(client, object{})
		s.create("apis", object{"name": "stock"})
		s.create("subscriptions", object{"api": "stock", "client_id": client})
		s.Await(204, "DELETE", stock, nil)
	}

	entries := s.listEntries("api")
	for i, client := range map[int]string{0: "first", 1: "second"} {
		s.Await(200, "POST", stock+"/undelete?entry="+entries[i], nil)
		subscriptions := s.Expect(200, "GET", "/admin/v1/subscriptions?api=stock", nil).JSON["items"].([]any)
		require.Len(t, subscriptions, 1)
		assert.Equal(t, client, text(subscriptions[0].(object), "client_id"))
		s.Await(204, "DELETE", stock+"?purge=true", nil)
	}
}

func TestADeveloperTakesOnlyHerOwnEntry(t *testing.T) {
	t.Parallel()
	const stock = "/admin/v1/apis/stock"
	s := newFixture(t)
	ann := s.createAPIDeveloper("ann")
	s.create("apis", object{"name": "stock"})
	s.Await(204, "DELETE", stock, nil)
	s.create("apis", object{"name": "stock", "owner": s.userID("ann")})
	ann.Await(204, "DELETE", stock, nil)
	entries := s.listEntries("api")

	ann.Expect(404, "POST", stock+"/undelete?entry="+entries[0], nil)
	ann.Expect(404, "DELETE", "/admin/v1/bin/"+entries[0], nil)
	ann.Expect(204, "DELETE", "/admin/v1/bin/"+entries[1], nil)
	assert.Equal(t, entries[:1], s.listEntries("api"))
}

// getAtHost is getCurrent for /v1/x with this Host header.
func (s *fixture) getAtHost(proxy *Client, host string) string {
	s.t.Helper()
	s.awaitTenantReceipt()
	request := proxy.NewRequest("GET", "/v1/x", nil)
	request.Host = host
	got, err := proxy.Do(request)
	require.NoError(s.t, err)
	if got.Status != http.StatusOK {
		return got.Header.Get("X-Keyraft-Reason")
	}
	return got.Body
}

func TestAnAPIInTheBinKeepsItsRequestsFromOthers(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	flags := func() map[string]string {
		return map[string]string{"proxy-listen": "127.0.0.1:0", "allow-backend": "http://127.0.0.1:*"}
	}
	proxy := s.runGateway(flags())["proxy_listen"]
	publish := func(name, host string) {
		s.create("apis", object{
			"name": name, "context": "/v1", "address": "https://" + host + "/v1", "backend": startBackend(t, name),
			"operations": []object{{"path": "/*", "public": true}},
		})
	}
	publish("pay", "pay.example")
	publish("blog", "blog.example")
	require.Equal(t, "pay /v1/x ", s.getAtHost(proxy, "pay.example"))

	bearer := "Bearer " + ownToken(s.createMachine("shop", object{}), "")
	s.Await(204, "DELETE", "/admin/v1/apis/pay", nil)
	for _, at := range []*Client{proxy, s.runGateway(flags())["proxy_listen"]} {
		assert.Equal(t, "api_disabled", s.getAtHost(at.As(bearer), "pay.example"))
		assert.Equal(t, "blog /v1/x ", s.getAtHost(at, "blog.example"))
	}
	findOpens := func() any {
		return s.Expect(200, "GET", "/admin/v1/bin", nil).JSON["items"].([]any)[0].(object)["opens"]
	}
	assert.Equal(t, []any{"blog"}, findOpens())

	publish("pay2", "pay.example")
	assert.Equal(t, "pay2 /v1/x ", s.getAtHost(proxy, "pay.example"))
	assert.Nil(t, findOpens())

	s.Await(204, "DELETE", "/admin/v1/apis/pay2?purge=true", nil)
	s.Await(204, "DELETE", "/admin/v1/bin/"+s.listEntries("api")[0], nil)
	assert.Equal(t, "blog /v1/x ", s.getAtHost(proxy, "pay.example"))
}

func TestAnAPIThatKeepsAPathClosedDoesNotExpire(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	backend := startBackend(t, "web")
	s.create("apis", object{"name": "admin", "context": "/manage", "backend": backend + "/admin"})
	s.create("apis", object{"name": "alone", "context": "/alone", "backend": "http://alone.internal"})
	for _, name := range []string{"admin", "alone"} {
		s.Await(204, "DELETE", "/admin/v1/apis/"+name, nil)
	}
	public := []object{{"path": "/*", "public": true}}
	s.create("apis", object{"name": "site", "context": "/site", "backend": backend + "/", "operations": public})

	s.clock.putForward((state.BinRetention + 3600) * time.Second)
	var left []any
	require.True(t, testwait.Poll(func() bool {
		left, _ = s.Send("GET", "/admin/v1/bin", nil).JSON["items"].([]any)
		return len(left) == 1
	}), "the bin has %v", left)
	assert.Equal(t, "admin", left[0].(object)["id"])
	assert.NotContains(t, left[0], "expires_at")

	proxy := s.runGateway(map[string]string{"proxy-listen": "127.0.0.1:0", "allow-backend": backend})["proxy_listen"]
	proxy.Await(200, "GET", "/site/index", nil)
	assert.NotEqual(t, 200, proxy.Send("GET", "/site/admin/users", nil).Status)
	s.Await(204, "DELETE", "/admin/v1/apis/admin?purge=true", nil)
	s.awaitTenantReceipt()
	proxy.Expect(200, "GET", "/site/admin/users", nil)
}

func TestTheNameOfADeletedAPIGivesItsRequestsToNoOtherAPI(t *testing.T) {
	t.Parallel()
	const apis = "/admin/v1/apis"
	s := newFixture(t)
	at := func(name, context string) object {
		return object{"name": name, "context": context, "backend": "http://backend.example" + context}
	}
	s.create("apis", at("adm", "/site/admin"))
	s.Await(204, "DELETE", apis+"/adm", nil)
	assert.Contains(t, s.Await(201, "POST", apis, at("site", "/site")).Body, "the deleted API adm until you purge it")

	for _, namesake := range []object{at("adm", "/elsewhere"), {"name": "adm"}} {
		assert.Contains(t, s.Await(409, "POST", apis, namesake).Body, "keeps its requests from another API")
	}
	s.Await(200, "POST", apis+"/adm/undelete", nil)
	s.Await(204, "DELETE", apis+"/adm", nil)
	s.create("apis", at("adm", "/site/admin"))

	s.create("apis", at("alone", "/alone"))
	s.Await(204, "DELETE", apis+"/alone", nil)
	s.create("apis", at("alone", "/elsewhere"))
}

func TestARestoreLosesNoRecordThatTheBackupsBinHeld(t *testing.T) {
	t.Parallel()
	for name, leave := range map[string]func(s *fixture, at string){
		"undeleted":     func(s *fixture, at string) { s.undelete(at) },
		"purged":        func(s *fixture, at string) { s.Await(204, "DELETE", at+"?purge=true", nil) },
		"deleted again": func(s *fixture, at string) { s.undelete(at); s.Await(204, "DELETE", at, nil) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newFixture(t)
			paths := s.createOneOfEachKind(t)
			for _, at := range paths {
				s.Await(204, "DELETE", at, nil)
			}
			held, backup := s.listBin("/admin/v1/bin"), s.takeBackup()
			for _, at := range paths {
				leave(s, at)
			}

			s.restoreBackup(backup, "")
			assert.Equal(t, held, s.listBin("/admin/v1/bin"))
			for _, at := range paths {
				s.undelete(at)
			}
		})
	}
}

func TestWhatStaysInUseAfterARestoreHasItsPartsFromTheBackupsBin(t *testing.T) {
	t.Parallel()
	const stock, billing = "/admin/v1/apis/stock", "/admin/v1/clients/billing"
	for _, deleted := range [][]string{{"api"}, {"client"}, {"application"}, {"client", "application", "api"}} {
		t.Run(strings.Join(deleted, "+"), func(t *testing.T) {
			t.Parallel()
			s := newFixture(t)
			app := s.createApp("Shop")
			key := s.As(keyAuth(s.Await(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION")).JSON))
			s.createMachine("billing", object{})
			s.create("apis", object{"name": "stock"})
			s.create("subscriptions", object{"api": "stock", "client_id": "billing"})
			s.create("subscriptions", object{"api": "stock", "application": path.Base(app)})

			paths := map[string]string{"api": stock, "client": billing, "application": app}
			for _, kind := range deleted {
				s.Await(204, "DELETE", paths[kind], nil)
			}
			backup := s.takeBackup()
			for _, kind := range deleted {
				s.Await(200, "POST", paths[kind]+"/undelete", nil)
			}

			s.restoreBackup(backup, "")
			assert.Empty(t, s.listBin("/admin/v1/bin"))
			for _, kind := range deleted {
				assert.Equal(t, false, s.Await(200, "GET", paths[kind], nil).JSON["enabled"], kind)
				s.Await(200, "PATCH", paths[kind], object{"enabled": true})
			}
			assert.Len(t, s.Expect(200, "GET", "/admin/v1/subscriptions?api=stock", nil).JSON["items"], 2)
			assert.Len(t, s.Expect(200, "GET", app+"/keys", nil).JSON["items"], 1)
			key.Await(200, "POST", "/oauth2/token", "grant_type=client_credentials")
		})
	}
}

func TestWhatReturnsToTheBinHasNoReplacedSecret(t *testing.T) {
	t.Parallel()
	const billing = "/admin/v1/clients/billing"
	root := adminOf(t, apitest.StartDev(t))
	old := root.Await(201, "POST", "/admin/v1/clients", object{"client_id": "billing"}).Field("client_secret")
	app := root.createApp("Shop", object{})
	leaked := root.Await(201, "POST", app+"/api-keys", object{"name": "leaked"}).Field("id")
	root.Await(201, "POST", app+"/api-keys", object{"name": "sound"})
	root.Await(204, "DELETE", billing, nil)
	root.Await(204, "DELETE", app, nil)
	backup := root.takeBackup()

	root.undelete(billing)
	root.undelete(app)
	newer := root.Expect(200, "POST", billing+"/secret", `{"keep":0}`).Field("client_secret")
	require.Less(t, root.Send("DELETE", app+"/api-keys/"+leaked, nil).Status, 300)
	root.restoreBackup(backup, "")
	root.undelete(billing)
	root.undelete(app)

	root.AsClient("billing", newer).Await(200, "POST", "/oauth2/token", "grant_type=client_credentials")
	root.AsClient("billing", old).Expect(401, "POST", "/oauth2/token", "grant_type=client_credentials")
	keys := root.Expect(200, "GET", app+"/api-keys", nil).JSON["items"].([]any)
	require.Len(t, keys, 1)
	assert.Equal(t, "sound", text(keys[0].(object), "name"))
}
