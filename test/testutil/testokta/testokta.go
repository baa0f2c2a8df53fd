// Package testokta provides a fake Okta organisation for tests that need a third-party key manager. It
// enforces the rules of okta/okta-management-openapi-spec at commit fdda229.
package testokta

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/keymanagers/contract"
)

// Organisation is a fake of Okta's client registration and authorization server APIs. It returns two items
// per page, reveals secrets only once, and requires a complete client in a PUT.
type Organisation struct {
	contract.OAuth
	URL     string
	Clients contract.Table // by client_id, as their API shows them
	t       testing.TB
	scopes  contract.Table
	users   contract.Table
	limited atomic.Bool
}

// ThrottleNext makes the next management API call fail with status 429.
func (o *Organisation) ThrottleNext() { o.limited.Store(true) }

// Credentials for the fake organisation. The client may introspect tokens.
const (
	APIKey       = "00QCjAl4MlV-WPXM"
	ClientID     = "keyraft"
	ClientSecret = "the-secret-of-keyraft"
)

// Start runs a fake Okta server until the test ends.
func Start(t testing.TB) *Organisation {
	o := &Organisation{t: t}
	o.Put(ClientID, ClientSecret)
	o.Clients.Set("0oaOther", map[string]any{"client_id": "0oaOther", "client_name": "Payroll", "application_type": "web"})

	mux := http.NewServeMux()
	mux.HandleFunc("/oauth2/default/v1/token", o.HandleToken)
	mux.HandleFunc("/oauth2/default/v1/introspect", o.HandleIntrospect)
	mux.HandleFunc("/oauth2/default/v1/revoke", o.HandleRevoke)
	mux.HandleFunc("GET /oauth2/v1/clients", o.handleList)
	mux.HandleFunc("POST /oauth2/v1/clients", o.handleCreate)
	mux.HandleFunc("GET /oauth2/v1/clients/{id}", o.handleGet)
	mux.HandleFunc("PUT /oauth2/v1/clients/{id}", o.handleUpdate)
	mux.HandleFunc("DELETE /oauth2/v1/clients/{id}", o.handleDelete)
	mux.HandleFunc("POST /oauth2/v1/clients/{id}/lifecycle/newSecret", o.handleNewSecret)
	mux.HandleFunc("GET /api/v1/authorizationServers/default/scopes",
		func(w http.ResponseWriter, _ *http.Request) { contract.WriteJSON(w, http.StatusOK, o.scopes.All()) })
	mux.HandleFunc("POST /api/v1/authorizationServers/default/scopes", o.handlePutScope)
	mux.HandleFunc("PUT /api/v1/authorizationServers/default/scopes/{id}", o.handlePutScope)
	mux.HandleFunc("DELETE /api/v1/authorizationServers/default/scopes/{id}", func(w http.ResponseWriter, r *http.Request) {
		o.scopes.Delete(r.PathValue("id"))
		w.WriteHeader(http.StatusNoContent)
	})
	mux.HandleFunc("GET /api/v1/users/{id}", o.handleGetUser)
	mux.HandleFunc("DELETE /api/v1/users/{id}/sessions", func(w http.ResponseWriter, r *http.Request) {
		o.users.Set(r.PathValue("id"), map[string]any{"signed_in": r.URL.Query().Get("oauthTokens") != "true"})
		w.WriteHeader(http.StatusNoContent)
	})
	mux.Handle("/", contract.FailUnexpected(t))

	h := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasPrefix(r.URL.Path, "/oauth2/default/"):
		case r.Header.Get("Authorization") != "SSWS "+APIKey:
			writeError(w, http.StatusUnauthorized, "E0000011", "Invalid token provided")
			return
		case o.limited.CompareAndSwap(true, false):
			w.Header().Set("X-Rate-Limit-Reset", strconv.FormatInt(time.Now().Unix(), 10))
			writeError(w, http.StatusTooManyRequests, "E0000047", "API call exceeded rate limit due to too many requests.")
			return
		}
		mux.ServeHTTP(w, r)
	}))
	t.Cleanup(h.Close)
	o.URL = h.URL
	return o
}

// AddUser adds a user who is signed in, and has a refresh token. login has the form of an address.
func (o *Organisation) AddUser(login string) contract.User {
	id := "00u" + seal.NewSecret().Reveal()[:17]
	short, _, _ := strings.Cut(login, "@")
	o.users.Set(id, map[string]any{"id": id, "names": []string{id, login, short}, "signed_in": true})
	return contract.User{ID: id, Names: []string{login, short}, IsSignedIn: func() bool {
		user, _ := o.users.Get(id)
		return user["signed_in"] == true
	}}
}

func (o *Organisation) handleGetUser(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("id")
	if name == "me" {
		contract.WriteJSON(w, http.StatusOK, map[string]any{"id": "00uOwnerOfTheToken"})
		return
	}
	for _, user := range o.users.All() {
		if slices.ContainsFunc(user["names"].([]string), func(hers string) bool { return strings.EqualFold(hers, name) }) {
			contract.WriteJSON(w, http.StatusOK, map[string]any{"id": user["id"], "status": "ACTIVE"})
			return
		}
	}
	writeError(w, http.StatusNotFound, "E0000007", "Not found: Resource not found: "+name+" (User)")
}

func writeError(w http.ResponseWriter, status int, code, summary string) {
	contract.WriteJSON(w, status, map[string]any{
		"errorCode": code, "errorSummary": summary, "errorLink": code, "errorId": "oae", "errorCauses": []any{},
	})
}

// clientFields lists the client fields that Okta accepts in a request. "!" marks a required field.
var clientFields = []string{
	"client_name!", "client_uri", "logo_uri", "application_type!", "redirect_uris!", "response_types!",
	"grant_types!", "token_endpoint_auth_method!", "initiate_login_uri",
}

func (o *Organisation) readClient(w http.ResponseWriter, r *http.Request, more ...string) (map[string]any, bool) {
	body := contract.ReadBody(o.t, r, append(more, clientFields...)...)
	for _, grant := range body["grant_types"].([]any) {
		if !slices.Contains([]any{"authorization_code", "implicit", "password", "refresh_token", "client_credentials"}, grant) {
			writeError(w, http.StatusBadRequest, "invalid_client_metadata", "grant_types")
			return nil, false
		}
	}
	return body, true
}

func (o *Organisation) handleCreate(w http.ResponseWriter, r *http.Request) {
	body, ok := o.readClient(w, r)
	if !ok {
		return
	}
	id, secret := "0oa"+seal.NewSecret().Reveal()[:17], seal.NewSecret().Reveal()
	body["client_id"] = id
	body["client_id_issued_at"] = 1453913425
	body["_links"] = map[string]any{}
	o.Clients.Set(id, body)
	o.Put(id, secret)
	body = maps.Clone(body)
	body["client_secret"], body["client_secret_expires_at"] = secret, 0
	contract.WriteJSON(w, http.StatusCreated, body)
}

func (o *Organisation) handleList(w http.ResponseWriter, r *http.Request) {
	all := slices.DeleteFunc(o.Clients.All(), func(c map[string]any) bool {
		return !strings.HasPrefix(c["client_name"].(string), r.URL.Query().Get("q"))
	})
	from := slices.IndexFunc(all, func(c map[string]any) bool { return c["client_id"] == r.URL.Query().Get("after") }) + 1
	to := min(from+2, len(all))
	w.Header().Add("Link", `<http://`+r.Host+r.URL.Path+`>; rel="self"`)
	if to < len(all) {
		query := r.URL.Query()
		query.Set("after", all[to-1]["client_id"].(string))
		w.Header().Add("Link", `<http://`+r.Host+r.URL.Path+`?`+query.Encode()+`>; rel="next"`)
	}
	contract.WriteJSON(w, http.StatusOK, all[from:to])
}

func (o *Organisation) handleGet(w http.ResponseWriter, r *http.Request) {
	client, ok := o.Clients.Get(r.PathValue("id"))
	if !ok {
		writeError(w, http.StatusNotFound, "E0000007", "Not found: Resource not found: "+r.PathValue("id")+" (PublicClientApp)")
		return
	}
	contract.WriteJSON(w, http.StatusOK, client)
}

func (o *Organisation) handleUpdate(w http.ResponseWriter, r *http.Request) {
	id := r.PathValue("id")
	old, ok := o.Clients.Get(id)
	if !ok {
		o.handleGet(w, r)
		return
	}
	body, ok := o.readClient(w, r, "client_id!")
	if !ok {
		return
	}
	if body["application_type"] != old["application_type"] || body["client_id"] != id {
		writeError(w, http.StatusBadRequest, "invalid_client_metadata", "application_type can't be changed")
		return
	}
	body["client_id_issued_at"], body["_links"] = old["client_id_issued_at"], old["_links"]
	o.Clients.Replace(id, body)
	o.handleGet(w, r)
}

func (o *Organisation) handleDelete(w http.ResponseWriter, r *http.Request) {
	if !o.Clients.Delete(r.PathValue("id")) {
		o.handleGet(w, r)
		return
	}
	o.DropClient(r.PathValue("id"))
	w.WriteHeader(http.StatusNoContent)
}

func (o *Organisation) handleNewSecret(w http.ResponseWriter, r *http.Request) {
	client, ok := o.Clients.Get(r.PathValue("id"))
	if !ok {
		o.handleGet(w, r)
		return
	}
	secret := seal.NewSecret().Reveal()
	o.Put(r.PathValue("id"), secret)
	client["client_secret"] = secret
	contract.WriteJSON(w, http.StatusOK, client)
}

func (o *Organisation) handlePutScope(w http.ResponseWriter, r *http.Request) {
	body := contract.ReadBody(o.t, r, "name!", "description", "consent", "displayName", "default", "metadataPublish")
	if strings.HasPrefix(body["name"].(string), "okta.") { // reserved by Okta
		writeError(w, http.StatusForbidden, "E0000006", "You do not have permission to perform the requested action")
		return
	}
	id := r.PathValue("id")
	if id == "" {
		id = "scp" + body["name"].(string)
	}
	body["id"], body["system"] = id, false
	o.scopes.Replace(id, body)
	contract.WriteJSON(w, http.StatusOK, body)
}

// ConsentOf returns a scope's setting for consent, or nil.
func (o *Organisation) ConsentOf(name string) any {
	scope, _ := o.scopes.Get("scp" + name)
	return scope["consent"]
}

// DescriptionOf returns a scope's description, or nil.
func (o *Organisation) DescriptionOf(name string) any {
	scope, _ := o.scopes.Get("scp" + name)
	return scope["description"]
}
