package connectors_test

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/entra"
	"github.com/keyraft/keyraft/keymanagers/contract"
)

// fakeGraph imitates Microsoft Graph v1.0, including eventual consistency. A change becomes visible on the
// third read after it. The answers of a lagging server are those that hashicorp/terraform-provider-azuread retries
// at commit f0169e0e.
type fakeGraph struct {
	contract.OAuth
	t  *testing.T
	mu sync.Mutex
	// apps holds the applications by appId. seen is the lagging copy that reads use.
	apps, seen map[string]map[string]any
	behind     map[string]int // reads until seen catches up
	principals map[string]bool
	refusals   map[string]int // of a service principal, by appId

	isSignedOut atomic.Bool // of entraUser
}

const entraClient, entraSecret = "11111111-2222-3333-4444-555555555555", "the~secret.of-keyraft"

func startEntra(t *testing.T) (*fakeGraph, string) {
	e := &fakeGraph{
		t: t, apps: map[string]map[string]any{}, seen: map[string]map[string]any{}, behind: map[string]int{}, principals: map[string]bool{},
		refusals: map[string]int{},
	}
	e.Put(entraClient, entraSecret)
	h := httptest.NewServer(http.HandlerFunc(e.serve))
	t.Cleanup(h.Close)
	return e, h.URL
}

func writeEntraError(w http.ResponseWriter, status int, code, message string) {
	contract.WriteJSON(w, status, map[string]any{
		"error": map[string]any{"code": code, "message": message, "innerError": map[string]any{"request-id": "x"}},
	})
}

var graphPath = regexp.MustCompile(`^/v1\.0/(applications|servicePrincipals)(?:\((appId|uniqueName)='([\w-]+)'\))?(?:/(addPassword|removePassword))?$`)

func (e *fakeGraph) serve(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/corp/oauth2/v2.0/token" {
		e.token(w, r)
		return
	}

	client, scope, ok := e.LookupBearer(r)
	isGraphScope := strings.HasSuffix(scope, "/.default") && !strings.HasPrefix(scope, "api:")
	if !ok || client != entraClient || !isGraphScope {
		writeEntraError(w, http.StatusUnauthorized, "InvalidAuthenticationToken", "Access token is empty or of another audience.")
		return
	}

	if name, ok := strings.CutPrefix(r.URL.Path, "/v1.0/users/"); ok {
		e.serveUser(w, r.Method, name)
		return
	}

	at := graphPath.FindStringSubmatch(r.URL.Path)
	if at == nil {
		contract.FailUnexpected(e.t)(w, r)
		return
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	call := r.Method + " " + at[1] + " " + at[2] + " " + at[4]
	switch call {
	case "GET applications  ":
		e.list(w, r)
	case "GET applications appId ", "GET applications uniqueName ":
		if app := e.findApp(at[2], at[3]); app != nil {
			contract.WriteJSON(w, http.StatusOK, app)
			return
		}
		writeEntraNotFound(w, at[3])
	case "PATCH applications appId ", "PATCH applications uniqueName ":
		e.updateApp(w, r, at[2], at[3])
	case "DELETE applications appId ":
		if e.findApp("appId", at[3]) == nil || e.apps[at[3]] == nil {
			writeEntraNotFound(w, at[3])
			return
		}
		delete(e.apps, at[3])
		e.behind[at[3]] = 2
		e.DropClient(at[3])
		w.WriteHeader(http.StatusNoContent)
	case "PATCH servicePrincipals appId ":
		contract.ReadBody(e.t, r, "displayName")
		if r.Header.Get("Prefer") != "create-if-missing" || e.findApp("appId", at[3]) == nil {
			writeEntraNotFound(w, at[3])
			return
		}
		e.addPrincipal(w, at[3])
	case "POST applications appId addPassword", "POST applications appId removePassword":
		e.changeSecret(w, r, at[3], at[4] == "addPassword")
	default:
		contract.FailUnexpected(e.t)(w, r)
	}
}

const entraUser = "87d349ed-44d7-43e1-9a83-5f2406dee5bd"

// serveUser follows Graph's reference for "Get a user" and "revokeSignInSessions".
func (e *fakeGraph) serveUser(w http.ResponseWriter, method, name string) {
	switch method + " " + strings.ToLower(name) {
	case "GET " + entraUser, "GET erin@corp.example":
		contract.WriteJSON(w, http.StatusOK, map[string]any{"id": entraUser})
	case "POST " + entraUser + "/revokesigninsessions":
		e.isSignedOut.Store(true)
		contract.WriteJSON(w, http.StatusOK, map[string]any{"value": true})
	default:
		writeEntraNotFound(w, name)
	}
}

// addPrincipal first refuses in both ways of a server that has not yet heard of the application.
func (e *fakeGraph) addPrincipal(w http.ResponseWriter, id string) {
	switch e.refusals[id]++; e.refusals[id] {
	case 1:
		writeEntraError(w, http.StatusBadRequest, "Request_BadRequest",
			"The appId '"+id+"' of the service principal does not reference a valid application object.")
	case 2:
		writeEntraError(w, http.StatusForbidden, "Authorization_RequestDenied",
			"When using this permission, the backing application of the service principal being created must in the local tenant")
	default:
		e.principals[id] = true
		w.WriteHeader(http.StatusNoContent)
	}
}

func writeEntraNotFound(w http.ResponseWriter, id string) {
	writeEntraError(w, http.StatusNotFound, "Request_ResourceNotFound", "Resource '"+id+"' does not exist or one of its queried reference-property objects are not present.")
}

// findApp looks up an application in the lagging copy, and advances that copy.
func (e *fakeGraph) findApp(key, value string) map[string]any {
	for id := range maps.Clone(e.behind) {
		if e.behind[id]--; e.behind[id] <= 0 {
			delete(e.behind, id)
			if app := e.apps[id]; app != nil {
				e.seen[id] = maps.Clone(app)
			} else {
				delete(e.seen, id)
			}
		}
	}
	for _, app := range e.seen {
		if app[key] == value {
			return app
		}
	}
	return nil
}

func (e *fakeGraph) updateApp(w http.ResponseWriter, r *http.Request, key, value string) {
	body := contract.ReadBody(e.t, r, "displayName", "tags", "web", "api", "identifierUris")
	for id, app := range e.apps { // writes use the current data, not the lagging copy
		if app[key] == value {
			maps.Copy(app, body)
			e.behind[id] = 3
			w.WriteHeader(http.StatusNoContent)
			return
		}
	}
	if key != "uniqueName" || r.Header.Get("Prefer") != "create-if-missing" {
		writeEntraNotFound(w, value)
		return
	}
	id := strings.ToLower(seal.NewSecret().Reveal()[:8]) + "-0000-4000-8000-000000000000"
	id = strings.Map(func(r rune) rune {
		if r == '_' {
			return '-'
		}
		return r
	}, id)
	body["appId"], body["id"], body["uniqueName"], body["passwordCredentials"] = id, "object-"+id, value, []any{}
	e.apps[id] = body
	e.behind[id] = 3
	contract.WriteJSON(w, http.StatusCreated, body)
}

// changeSecret adds or removes a secret. This tenant's policy allows at most two.
func (e *fakeGraph) changeSecret(w http.ResponseWriter, r *http.Request, id string, add bool) {
	app := e.apps[id]
	if app == nil || e.findApp("appId", id) == nil {
		writeEntraNotFound(w, id)
		return
	}

	current := app["passwordCredentials"].([]any)
	if add {
		body := contract.ReadBody(e.t, r, "passwordCredential!")["passwordCredential"].(map[string]any)
		if len(current) >= 2 {
			writeEntraError(w, http.StatusBadRequest, "CredentialLimitExceeded", "The credential limit has been reached.")
			return
		}

		text := seal.NewSecret().Reveal()
		item := map[string]any{
			"keyId": "key-" + text[:8], "displayName": body["displayName"], "hint": text[:3],
			"startDateTime": time.Now().UTC(), "endDateTime": time.Now().UTC().AddDate(2, 0, 0), "text": text,
		}
		app["passwordCredentials"] = append(slices.Clone(current), item)

		resp := maps.Clone(item)
		delete(resp, "text")
		resp["secretText"] = text
		contract.WriteJSON(w, http.StatusOK, resp)
	} else {
		key := contract.ReadBody(e.t, r, "keyId!")["keyId"]
		app["passwordCredentials"] = slices.DeleteFunc(slices.Clone(current), func(p any) bool { return p.(map[string]any)["keyId"] == key })
		w.WriteHeader(http.StatusNoContent)
	}

	var live []string
	for _, p := range app["passwordCredentials"].([]any) {
		live = append(live, p.(map[string]any)["text"].(string))
	}
	e.Put(id, live...)
	e.behind[id] = 1
}

func (e *fakeGraph) list(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	if q.Has("$filter") && (r.Header.Get("ConsistencyLevel") != "eventual" || q.Get("$count") != "true") {
		writeEntraError(w, http.StatusBadRequest, "Request_UnsupportedQuery", "Unsupported or invalid query filter clause specified for property 'tags'.")
		return
	}
	e.findApp("", "")
	ids := slices.Sorted(maps.Keys(e.apps))
	from, _ := slices.BinarySearch(ids, q.Get("$skiptoken"))
	answer := map[string]any{"value": []any{}}
	if from < len(ids) {
		answer["value"] = []any{e.apps[ids[from]]}
	}
	if from+1 < len(ids) {
		q.Set("$skiptoken", ids[from+1])
		answer["@odata.nextLink"] = "http://" + r.Host + r.URL.Path + "?" + q.Encode()
	}
	contract.WriteJSON(w, http.StatusOK, answer)
}

// token requires a service principal, and the /.default scope of the application or of Graph.
func (e *fakeGraph) token(w http.ResponseWriter, r *http.Request) {
	id, scope := r.PostFormValue("client_id"), r.PostFormValue("scope")
	e.mu.Lock()
	known := id == entraClient || e.principals[id] && scope == "api://"+id+"/.default"
	e.mu.Unlock()
	if !known {
		contract.WriteError(w, http.StatusBadRequest, "invalid_request", "AADSTS500011: The resource principal was not found in the tenant")
		return
	}
	e.HandleToken(w, r)
}

func TestEntraContract(t *testing.T) {
	t.Parallel()
	contract.Run(t, entraSubject(startEntra(t)))
}

func entraSubject(e *fakeGraph, url string) contract.Subject {
	return contract.Subject{
		Vendor: entra.Vendor(), Server: url, Wrong: keymanagers.Settings{"azure_ad_client_secret": {"wrong-secret"}}, OldSecret: true,
		Config: func(base string) keymanagers.Config {
			return keymanagers.Config{
				Issuer: base + "/corp/v2.0", Endpoints: keymanagers.Endpoints{Token: base + "/corp/oauth2/v2.0/token"},
				Settings: keymanagers.Settings{
					"azure_ad_client_id": {entraClient}, "azure_ad_client_secret": {entraSecret}, "microsoft_graph_api_endpoint": {base},
					"polling_initial_delay_ms": {"1"}, "polling_max_wait_time_ms": {"500"},
				},
			}
		},
		Client:  keymanagers.Client{GrantTypes: []string{"client_credentials"}, RedirectURIs: []string{"https://app.example/cb"}},
		Changed: func(c *keymanagers.Client) { c.RedirectURIs = []string{"https://app.example/cb2"} },
		NewUser: func(*testing.T) contract.User {
			return contract.User{ID: entraUser, Names: []string{"Erin@corp.example"}, IsSignedIn: func() bool { return !e.isSignedOut.Load() }}
		},
		Foreign: func(_ *testing.T, id string) func() bool {
			e.mu.Lock()
			defer e.mu.Unlock()
			e.apps[id]["notes"] = "of the administrator"
			return func() bool {
				e.mu.Lock()
				defer e.mu.Unlock()
				return e.apps[id]["notes"] == "of the administrator"
			}
		},
	}
}
