package api

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testpeer"
)

// deletionWorld has records of many kinds, and callers whom some of them refuse.
type deletionWorld struct {
	*fixture
	proxy   *Client
	callers map[string]func() string // each returns her credential, or "" if she gets none
	records []string                 // their paths
}

// add creates a record that the test will delete, and returns its path.
func (w *deletionWorld) add(collection string, body object) string {
	w.t.Helper()
	created := w.Await(201, "POST", "/admin/v1/"+collection, body)
	at := created.Header.Get("Location")
	require.NotEmpty(w.t, at, collection)
	w.records = append(w.records, at)

	if secret := created.Field("client_secret"); secret != "" {
		w.addClient(created.Field("client_id"), secret)
	}
	return at
}

// block creates the only kind of record that the test does not delete, because all that it does is to forbid.
func (w *deletionWorld) block(body object) {
	body["state"] = "blocked"
	w.create("subscriptions", body)
}

func (w *deletionWorld) addClient(id, secret string) {
	ask := func(form ...string) func() string {
		return func() string {
			return w.AsClient(id, secret).Send("POST", "/oauth2/token", newForm(form...)).Field("access_token")
		}
	}
	for _, scope := range []string{"", "read", "write"} {
		if id != "tool" && id != "staff-tool" {
			w.callers[id+" "+scope] = ask("grant_type", "client_credentials", "scope", scope)
			continue
		}
		for _, user := range []string{"ann", "bob", "carl"} {
			w.callers[id+" "+user+" "+scope] = ask("grant_type", "password", "username", user, "password", phrase, "scope", scope)
		}
	}
}

func (w *deletionWorld) addAPIs() {
	shared := startBackend(w.t, "shared")
	guarded := []object{{"method": "GET", "path": "/*", "scopes": []string{"read"}}, {"path": "/*", "scopes": []string{"write"}}}
	public := []object{{"path": "/*", "public": true}}
	for _, api := range []object{
		{"name": "pay", "context": "/v1", "address": "https://pay.example/v1", "operations": guarded},
		{"name": "blog", "context": "/v1", "address": "https://blog.example/v1", "operations": public},
		{"name": "shop", "context": "/shop", "operations": public},
		{"name": "till", "context": "/shop/till", "operations": guarded},
		{"name": "files", "context": "/files", "backend": shared + "/", "operations": public},
		{"name": "vault", "context": "/vault", "backend": shared + "/vault", "operations": guarded},
		{"name": "news", "context": "/news", "subscription": "open", "operations": guarded},
	} {
		if api["backend"] == nil {
			api["backend"] = startBackend(w.t, text(api, "name"))
		}
		w.add("apis", api)
	}
}

func newDeletionWorld(t *testing.T) *deletionWorld {
	w := &deletionWorld{fixture: newFixture(t), callers: map[string]func() string{}}
	w.Await(200, "PATCH", "/admin/v1/tenants/default", object{"grant_types": []string{"password", "client_credentials"}})
	w.add("roles", object{"name": "staff"})
	w.add("groups", object{"name": "clerks", "roles": []string{"staff"}})
	w.add("scopes", object{"name": "read"})
	w.add("scopes", object{"name": "write", "roles": []string{"staff"}})
	w.add("users", object{"username": "ann", "password": phrase, "groups": []string{"clerks"}})
	w.add("users", object{"username": "bob", "password": phrase})
	w.add("users", object{"username": "carl", "password": phrase, "roles": []string{"staff"}, "enabled": false})
	w.addAPIs()

	password := []string{"password"}
	w.add("clients", object{"client_id": "tool", "grant_types": password, "scope": "read write", "skip_consent": true})
	w.add("clients", object{"client_id": "staff-tool", "grant_types": password, "scope": "read", "only_roles": []string{"staff"}})
	for _, id := range []string{"narrowed", "blocked", "stranger"} {
		w.add("clients", object{"client_id": id, "scope": "read write"})
	}
	w.add("subscriptions", object{"api": "pay", "client_id": "narrowed", "scopes": []string{"read"}})
	w.add("subscriptions", object{"api": "vault", "client_id": "tool"})
	w.block(object{"api": "news", "client_id": "blocked"})

	app := w.createApp("Shop", object{})
	id := app[strings.LastIndex(app, "/")+1:]
	w.add("subscriptions", object{"api": "till", "application": id, "scopes": []string{"read"}})
	w.block(object{"api": "news", "application": id})
	apiKey := w.Await(201, "POST", app+"/api-keys", object{})
	key := w.Await(201, "POST", app+"/keys", keyRequest("resident", "PRODUCTION"))
	w.callers["api key"] = func() string { return apiKey.Field("key") }
	w.addClient(key.Field("consumer_key"), key.Field("consumer_secret"))
	w.records = append(w.records, app, app+"/api-keys/"+apiKey.Field("id"), app+"/keys/"+key.Field("id"))

	other := testpeer.NewIssuer(t, "other", "other_.+")
	w.add("key-managers", other.KeyManager(object{"kind": "reference", "value": "other_"}))
	w.block(object{"api": "news", "client_id": "shop", "key_manager": "other"})
	w.callers["a blocked client of another server"] = func() string { return other.Token("k1", nil) }
	w.proxy = w.runGateway(map[string]string{"proxy-listen": "127.0.0.1:0", "allow-backend": "http://127.0.0.1:*"})["proxy_listen"]
	return w
}

// listAdmitted returns who gets a token, and which of her calls reaches which backend.
func (w *deletionWorld) listAdmitted() (admitted []string) {
	w.awaitTenantReceipt()
	for caller, getCredential := range w.callers {
		credential := getCredential()
		if credential != "" {
			admitted = append(admitted, caller)
		}

		for _, call := range []string{
			"GET pay.example/v1/x", "POST pay.example/v1/x", "GET a/shop/till/x", "POST a/shop/till/x", "GET a/files/vault/x",
			"GET a/vault/x", "POST a/vault/x", "GET a/news/x", "POST a/news/x",
		} {
			method, address, _ := strings.Cut(call, " ")
			host, path, _ := strings.Cut(address, "/")
			request := w.proxy.As("Bearer "+credential).NewRequest(method, "/"+path, nil)
			request.Host = host
			got, err := w.proxy.Do(request)
			require.NoError(w.t, err)
			if got.Status == http.StatusOK {
				admitted = append(admitted, fmt.Sprintf("%s: %s at %s", caller, call, strings.Fields(got.Body)[0]))
			}
		}
	}
	return admitted
}

func TestNoDeletionAdmitsWhomItRefused(t *testing.T) {
	t.Parallel()
	for seed := range uint64(3) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			w := newDeletionWorld(t)
			before := w.listAdmitted()
			require.Contains(t, before, "narrowed read: GET pay.example/v1/x at pay")
			require.Contains(t, before, "api key: GET a/shop/till/x at till")
			require.Contains(t, before, "tool ann write: POST a/vault/x at shared")

			deletions := 0
			dice := rand.New(rand.NewPCG(seed, 0))
			for range 2 { // a record that is in use may be free the second time
				for _, i := range dice.Perm(len(w.records)) {
					answer := w.Send("DELETE", w.records[i], nil)
					if answer.Status == http.StatusConflict {
						answer = w.Send("DELETE", w.records[i]+"?force=true", nil)
					}
					require.Less(t, answer.Status, 500, answer.Body)
					if answer.Status >= 300 {
						continue
					}

					after := w.listAdmitted()
					require.Subset(t, before, after, "after the deletion of %s", w.records[i])
					before = after
					deletions++
				}
			}
			assert.Greater(t, deletions, len(w.records)/2)
		})
	}
}
