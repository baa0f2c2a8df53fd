package api

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/keyraft/keyraft/keymanagers/contract"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// habits are the ways in which a habitServer departs from the plain reading of RFC 7591, 7592 and 7662. Each names
// where it was seen; the suite key-managers runs most of those servers.
type habits struct {
	noManagement      bool // no registration_client_uri, and 404 there: better-auth 1.7.30
	refusesEmptyLists bool // Spring Authorization Server 7.2.0
	needsRedirectURI  bool // Glewlwyd 2.7.5
	renewsSecret      bool // on each update: Glewlwyd 2.7.5
	refusesBearer     bool // at an open registration endpoint: better-auth 1.7.30
	ownTokensOnly     bool // unless the caller's token has the scope introspect: Glewlwyd 2.7.5
	ignoresScope      bool // each client may have all scopes: django-oauth-toolkit 3.4.2
	refusesScope      bool // it answers a scope that the client lacks with invalid_scope: Ory Hydra 2.3.0
	secretExpires     bool // idpyoidc 5.0.0
	grantFirst        bool // it refuses the client credentials grant before it looks at the secret: Gitea 1.25.5
	keepsSecrets      int  // how many replaced secrets go on working: one at Entra ID
	keepsToken        bool // an update leaves the registration token as it is, which RFC 7592 §2.2 allows
	wantsAudience     bool // the parameter audience gives a token one of those in its client's member audience: Ory Hydra 2.3.0

	tokenPrefix string // of its tokens: CAS 6.6.12

	// These are faults that any server or proxy may have.
	keepsDeleted      bool // it answers a deletion with 204, and does nothing
	masksSecret       bool // an update's answer has stars for the secret
	postOnly          bool // it registers client_secret_basic, but takes the secret of a new client only in the form
	needsScope        bool // it answers a token request without scope with a bare 403
	failsAfterStoring int  // the status with which it answers a registration that it has stored
	failsToManage     bool // it answers 500 to every call about a client: Canaille 0.3.6
	checksNobody      bool // it answers a wrong secret like a right one
}

// habitServer is an authorization server with opaque tokens. Like django-oauth-toolkit 3.4.2, it names registration and
// introspection only in its document of RFC 8414, and replaces a client's registration token on each update.
type habitServer struct {
	habits
	URL string

	mu         sync.Mutex
	clients    map[string]map[string]any
	tokens     map[string]map[string]any
	replaced   []any // the secrets that still work
	firewall   int   // the status of every answer, or 0
	isDown     bool  // for updates
	losesReply bool  // of the next update

	beforeUpdate atomic.Pointer[func()] // runs once, while other requests are served
	beforeAnswer sync.Map               // by "METHOD PATH", a func() that runs once, after that request has taken effect
}

func startHabitServer(t *testing.T, h habits) *habitServer {
	s := &habitServer{habits: h, tokens: map[string]map[string]any{}, clients: map[string]map[string]any{
		"keyraft": {"client_secret": "keyraft-secret", "grant_types": []any{"client_credentials"}, "scope": "introspect"},
		"web":     {"client_secret": "web-secret", "grant_types": []any{"authorization_code"}},
	}}

	mux := http.NewServeMux()
	mux.HandleFunc("GET /.well-known/{document}", s.describe)
	mux.HandleFunc("POST /register", s.register)
	mux.HandleFunc("/register/{id}", s.manage)
	mux.HandleFunc("POST /token", s.issue)
	mux.HandleFunc("POST /introspect", s.introspect)
	mux.HandleFunc("POST /revoke", func(_ http.ResponseWriter, r *http.Request) { delete(s.tokens, r.FormValue("token")) })

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			if run := s.beforeUpdate.Swap(nil); run != nil {
				(*run)()
			}
		}
		s.change(func() {
			if s.firewall != 0 {
				w.WriteHeader(s.firewall)
				return
			}
			mux.ServeHTTP(w, r)
		})
		if run, ok := s.beforeAnswer.LoadAndDelete(r.Method + " " + r.URL.Path); ok {
			run.(func())()
		}
	}))

	t.Cleanup(server.Close)
	s.URL = server.URL
	return s
}

func (s *habitServer) change(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

// created returns the IDs of the clients that were registered and still exist.
func (s *habitServer) created() (ids []string) {
	s.change(func() { ids = slices.Collect(maps.Keys(s.clients)) })
	return slices.DeleteFunc(ids, func(id string) bool { return id == "keyraft" || id == "web" })
}

func (s *habitServer) accepts(t *testing.T, id, secret string) bool {
	return apitest.NewClient(t, s.URL, apitest.BasicAuth(id, secret)).
		Send("POST", "/token", newForm("grant_type", "client_credentials")).Status == http.StatusOK
}

func (s *habitServer) describe(w http.ResponseWriter, r *http.Request) {
	at := "http://" + r.Host
	doc := map[string]any{"issuer": at, "token_endpoint": at + "/token", "scopes_supported": []string{"read", "write", "introspect"}}
	if r.PathValue("document") == "oauth-authorization-server" {
		doc["registration_endpoint"], doc["introspection_endpoint"], doc["revocation_endpoint"] = at+"/register", at+"/introspect", at+"/revoke"
	}
	contract.WriteJSON(w, http.StatusOK, doc)
}

func (s *habitServer) readMetadata(w http.ResponseWriter, r *http.Request) (client map[string]any, ok bool) {
	_ = json.NewDecoder(r.Body).Decode(&client)
	uris, hasList := client["redirect_uris"].([]any)
	refusesList := s.refusesEmptyLists && hasList
	if len(uris) == 0 && (s.needsRedirectURI || refusesList) {
		contract.WriteError(w, http.StatusBadRequest, "invalid_redirect_uri", "")
		return nil, false
	}
	if s.ignoresScope {
		delete(client, "scope")
	}
	if s.secretExpires {
		client["client_secret_expires_at"] = 4102444800
	}
	if !s.noManagement {
		client["registration_access_token"] = rand.Text()
	}
	return client, true
}

func (s *habitServer) register(w http.ResponseWriter, r *http.Request) {
	if s.refusesBearer && r.Header.Get("Authorization") != "" {
		contract.WriteError(w, http.StatusUnauthorized, "invalid_token", "")
	} else if client, ok := s.readMetadata(w, r); ok {
		id := rand.Text()
		client["client_id"], client["client_secret"], s.clients[id] = id, rand.Text(), client
		if !s.noManagement {
			client["registration_client_uri"] = "http://" + r.Host + "/register/" + id
		}
		contract.WriteJSON(w, cmp.Or(s.failsAfterStoring, http.StatusCreated), client)
	}
}

func (s *habitServer) manage(w http.ResponseWriter, r *http.Request) {
	id := r.PathValue("id")
	old := s.clients[id]
	switch token, _ := old["registration_access_token"].(string); {
	case s.noManagement:
		http.NotFound(w, r)
	case s.failsToManage:
		w.WriteHeader(http.StatusInternalServerError)
	case s.isDown:
		w.WriteHeader(http.StatusTooManyRequests)
	case token == "" || r.Header.Get("Authorization") != "Bearer "+token:
		contract.WriteError(w, http.StatusUnauthorized, "invalid_token", "")
	case r.Method == http.MethodGet:
		contract.WriteJSON(w, http.StatusOK, old)
	case r.Method == http.MethodDelete:
		if w.WriteHeader(http.StatusNoContent); !s.keepsDeleted {
			delete(s.clients, id)
		}
	default:
		s.update(w, r, id)
	}
}

func (s *habitServer) update(w http.ResponseWriter, r *http.Request, id string) {
	client, ok := s.readMetadata(w, r)
	if !ok {
		return
	}
	if s.keepsToken {
		client["registration_access_token"] = s.clients[id]["registration_access_token"]
	}
	client["client_secret"], s.clients[id] = s.clients[id]["client_secret"], client
	if s.renewsSecret {
		s.replaced = append(s.replaced, client["client_secret"])
		s.replaced = s.replaced[max(len(s.replaced)-s.keepsSecrets, 0):]
		client["client_secret"] = rand.Text()
	}
	answer := maps.Clone(client)
	if s.masksSecret {
		answer["client_secret"] = "********"
	}
	if s.losesReply {
		s.losesReply = false
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	contract.WriteJSON(w, http.StatusOK, answer)
}

func (s *habitServer) authenticate(w http.ResponseWriter, r *http.Request) (id string, ok bool) {
	id, secret, _ := r.BasicAuth()
	if s.postOnly && id != "keyraft" {
		id, secret = r.FormValue("client_id"), r.FormValue("client_secret")
	}
	if s.needsScope && id != "keyraft" && r.FormValue("scope") == "" {
		w.WriteHeader(http.StatusForbidden)
		return id, false
	}
	if ok = s.clients[id]["client_secret"] == secret || s.checksNobody || slices.Contains(s.replaced, any(secret)); !ok {
		contract.WriteError(w, http.StatusUnauthorized, "invalid_client", "")
	}
	return id, ok
}

func (s *habitServer) issue(w http.ResponseWriter, r *http.Request) {
	grant := r.FormValue("grant_type")
	if s.grantFirst && grant == "client_credentials" {
		contract.WriteError(w, http.StatusBadRequest, "unsupported_grant_type", "")
		return
	}

	id, ok := s.authenticate(w, r)
	if !ok {
		return
	}
	if grants, _ := s.clients[id]["grant_types"].([]any); grant != "client_credentials" || !slices.Contains(grants, any(grant)) {
		contract.WriteError(w, http.StatusBadRequest, "unauthorized_client", "")
		return
	}

	allowed, _ := s.clients[id]["scope"].(string)
	if s.ignoresScope {
		allowed = "read write"
	}
	scopes := slices.DeleteFunc(strings.Fields(r.FormValue("scope")), func(scope string) bool { return !strings.Contains(allowed, scope) })
	if s.refusesScope && len(scopes) < len(strings.Fields(r.FormValue("scope"))) {
		contract.WriteError(w, http.StatusBadRequest, "invalid_scope", "")
		return
	}

	token := s.tokenPrefix + rand.Text()
	s.tokens[token] = map[string]any{"active": true, "client_id": id, "scope": strings.Join(scopes, " "), "token_type": "Bearer"}
	if audiences, _ := s.clients[id]["audience"].([]any); s.wantsAudience && slices.Contains(audiences, any(r.FormValue("audience"))) {
		s.tokens[token]["aud"] = r.FormValue("audience")
	}
	contract.WriteJSON(w, http.StatusOK, map[string]any{"access_token": token, "token_type": "Bearer"})
}

func (s *habitServer) introspect(w http.ResponseWriter, r *http.Request) {
	found := s.tokens[r.FormValue("token")]
	if s.tokens[strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")]["scope"] != "introspect" {
		id, ok := s.authenticate(w, r)
		if !ok {
			return
		}
		if s.ownTokensOnly && found["client_id"] != id {
			found = nil
		}
	}
	if found == nil {
		found = map[string]any{"active": false}
	}
	contract.WriteJSON(w, http.StatusOK, found)
}
