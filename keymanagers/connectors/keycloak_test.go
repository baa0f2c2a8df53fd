package connectors_test

import (
	"context"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/keycloak"
	"github.com/keyraft/keyraft/keymanagers/contract"
)

// fakeKeycloak imitates Keycloak's admin API for client scopes, their roles, and clients. test/interop/keycloak_test.go runs
// the full contract against a real Keycloak.
type fakeKeycloak struct {
	contract.OAuth
	t               *testing.T
	scopes, clients contract.Table

	mu     sync.Mutex
	roles  []string            // roles that the connection may bind
	bound  map[string][]string // bound roles, by scope ID
	refuse string              // method and path of calls that fail from now on
	open   bool                // set if a scope included in tokens ever had no role
}

const keycloakBase = "/admin/realms/main"

func startKeycloak(t *testing.T) (*fakeKeycloak, *keycloak.Connector) {
	r := &fakeKeycloak{t: t, roles: []string{"buyer", "seller"}, bound: map[string][]string{}}
	r.Put("keyraft", "wrench")
	r.scopes.Set("s-profile", map[string]any{"id": "s-profile", "name": "profile"})
	mux := http.NewServeMux()
	mux.HandleFunc("/realms/main/protocol/openid-connect/token", r.HandleToken)
	mux.HandleFunc("GET "+keycloakBase+"/client-scopes", func(w http.ResponseWriter, _ *http.Request) {
		contract.WriteJSON(w, http.StatusOK, r.scopes.All())
	})
	mux.HandleFunc("POST "+keycloakBase+"/client-scopes", r.createScope)
	mux.HandleFunc("PUT "+keycloakBase+"/client-scopes/{id}", func(w http.ResponseWriter, req *http.Request) {
		r.scopes.Set(req.PathValue("id"), contract.ReadBody(t, req, "id", "name!", "description", "protocol", "attributes"))
		w.WriteHeader(http.StatusNoContent)
	})
	mux.HandleFunc("DELETE "+keycloakBase+"/client-scopes/{id}", func(w http.ResponseWriter, req *http.Request) {
		r.scopes.Delete(req.PathValue("id"))
		w.WriteHeader(http.StatusNoContent)
	})
	mux.HandleFunc(keycloakBase+"/client-scopes/{id}/scope-mappings/realm", r.handleRoleBindings)
	mux.HandleFunc("GET "+keycloakBase+"/client-scopes/{id}/scope-mappings/realm/available", func(w http.ResponseWriter, req *http.Request) {
		r.writeRoles(w, func(name string) bool { return !slices.Contains(r.bound[req.PathValue("id")], name) })
	})
	mux.HandleFunc("GET "+keycloakBase+"/default-optional-client-scopes",
		func(w http.ResponseWriter, _ *http.Request) { contract.WriteJSON(w, http.StatusOK, []any{}) })
	mux.HandleFunc("GET "+keycloakBase+"/clients", func(w http.ResponseWriter, _ *http.Request) {
		contract.WriteJSON(w, http.StatusOK, r.clients.All())
	})
	mux.HandleFunc("PUT "+keycloakBase+"/clients/{id}", r.changeClient)
	mux.Handle("/", contract.FailUnexpected(t))
	h := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		r.mu.Lock()
		refused := r.refuse != "" && strings.HasPrefix(req.Method+" "+req.URL.Path, r.refuse)
		r.mu.Unlock()
		if refused {
			contract.WriteJSON(w, http.StatusForbidden, map[string]any{"error": "unknown_error"})
			return
		}
		mux.ServeHTTP(w, req)
		r.detectUnguardedScope()
	}))
	t.Cleanup(h.Close)
	c, err := keycloak.New(keymanagers.Config{
		Name: "corp", Issuer: h.URL + "/realms/main", HTTP: contract.NewHTTP(t),
		Settings: keymanagers.Settings{"client_id": {"keyraft"}, "client_secret": {"wrench"}},
	})
	require.NoError(t, err)
	return r, c.(*keycloak.Connector)
}

// detectUnguardedScope records whether any scope included in tokens has no role.
func (r *fakeKeycloak) detectUnguardedScope() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.scopes.All() {
		attributes, _ := s["attributes"].(map[string]any)
		r.open = r.open || attributes["include.in.token.scope"] == "true" && len(r.bound[s["id"].(string)]) == 0
	}
}

func (r *fakeKeycloak) createScope(w http.ResponseWriter, req *http.Request) {
	body := contract.ReadBody(r.t, req, "name!", "description", "protocol!", "attributes")
	body["id"] = "s-" + body["name"].(string)
	r.scopes.Set(body["id"].(string), body)
	w.WriteHeader(http.StatusCreated)
}

func (r *fakeKeycloak) writeRoles(w http.ResponseWriter, has func(string) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := []any{}
	for _, name := range r.roles {
		if has(name) {
			out = append(out, map[string]any{"id": "r-" + name, "name": name})
		}
	}
	contract.WriteJSON(w, http.StatusOK, out)
}

func (r *fakeKeycloak) handleRoleBindings(w http.ResponseWriter, req *http.Request) {
	id := req.PathValue("id")
	if req.Method == http.MethodGet {
		r.writeRoles(w, func(name string) bool { return slices.Contains(r.bound[id], name) })
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, item := range contract.List(r.t, req) {
		name, _ := item["name"].(string)
		r.bound[id] = slices.DeleteFunc(r.bound[id], func(current string) bool { return current == name })
		if req.Method == http.MethodPost {
			r.bound[id] = append(r.bound[id], name)
		}
	}
	w.WriteHeader(http.StatusNoContent)
}

// changeClient keeps the fields that a PUT omits. The response has no body; a GET returns the secret.
func (r *fakeKeycloak) changeClient(w http.ResponseWriter, req *http.Request) {
	body := contract.ReadBody(r.t, req, "clientId!", "name", "publicClient", "clientAuthenticatorType",
		"standardFlowEnabled", "implicitFlowEnabled", "directAccessGrantsEnabled", "serviceAccountsEnabled", "redirectUris", "attributes")
	current, _ := r.clients.Get(req.PathValue("id"))
	maps.Copy(current, body)
	if current["publicClient"] == false && current["secret"] == nil {
		current["secret"] = "made-by-the-update"
	}
	r.clients.Set(req.PathValue("id"), current)
	w.WriteHeader(http.StatusNoContent)
}

func (r *fakeKeycloak) scopeNames() (out []string) {
	for _, s := range r.scopes.All() {
		out = append(out, s["name"].(string))
	}
	return out
}

// TestKeycloakScopesAreNeverUnguarded checks that a role-restricted scope is never available without its roles, even
// briefly.
func TestKeycloakScopesAreNeverUnguarded(t *testing.T) {
	t.Parallel()
	r, c := startKeycloak(t)
	put := func(name string, good bool, roles ...string) {
		t.Helper()
		err := c.PutScope(context.Background(), name, "Buy", roles)
		assert.Equal(t, err == nil, good, "put %s for %q: %v", name, roles, err)
	}
	set := func(change func()) { r.mu.Lock(); defer r.mu.Unlock(); change() }

	put("buy", false, "clerk")
	put("buy", false, "buyer", "clerk")
	set(func() { r.refuse = "POST " + keycloakBase + "/client-scopes/s-buy/scope-mappings" }) // the connection may not bind it
	put("buy", false, "buyer")
	assert.Equal(t, []string{"profile"}, r.scopeNames())
	set(func() { r.refuse = "" })
	put("buy", true, "buyer")

	// When the role changes, the old role is removed only after the new one is bound.
	put("buy", false, "clerk")
	set(func() { r.refuse = "POST " + keycloakBase + "/client-scopes/s-buy/scope-mappings" })
	put("buy", false, "seller")
	if !slices.Equal(r.bound["s-buy"], []string{"buyer"}) {
		t.Errorf("after changes that failed the scope has the roles %q", r.bound["s-buy"])
	}
	set(func() { r.refuse = "" })
	put("buy", true, "seller")
	assert.Equal(t, []string{"seller"}, r.bound["s-buy"])
	assert.False(t, r.open, "for a moment everybody could have the scope")

	// A scope that can be neither completed nor removed appears in no token until a retry succeeds.
	set(func() { r.refuse = "POST " + keycloakBase + "/client-scopes/s-sell/scope-mappings" })
	r.scopes.Set("s-sell", map[string]any{
		"id": "s-sell", "name": "sell", "attributes": map[string]any{"include.in.token.scope": "false", "keyraft.unfinished": "true"},
	})
	put("sell", false, "seller")
	set(func() { r.refuse = "" })
	put("sell", true, "seller")
	s, _ := r.scopes.Get("s-sell")
	assert.Equal(t, "true", s["attributes"].(map[string]any)["include.in.token.scope"], "the scope stays unfinished, or was open")
	assert.False(t, r.open, "the scope stays unfinished, or was open")
	put("free", true)
}

// TestKeycloakUpdatesRepeatNoSecret checks that an update does not return the secret, which Keycloak shows to any
// reader, and does not clear unknown fields.
func TestKeycloakUpdatesRepeatNoSecret(t *testing.T) {
	t.Parallel()
	r, c := startKeycloak(t)
	r.clients.Set("1", map[string]any{
		"id": "1", "clientId": "payroll", "name": "Payroll", "secret": "of-payroll", "clientAuthenticatorType": "client-jwt",
	})
	r.clients.Set("2", map[string]any{"id": "2", "clientId": "page", "name": "Page", "publicClient": true})
	current, err := c.Read(context.Background(), keymanagers.Client{ID: "payroll"})
	require.NoError(t, err)
	assert.Equal(t, "private_key_jwt", current.Settings.Get("token_endpoint_auth_method"))
	client, err := c.Update(context.Background(), keymanagers.Client{ID: "payroll", GrantTypes: []string{"client_credentials"}})
	assert.NoError(t, err)
	assert.Empty(t, client.Secret.Reveal(), "an update must not return the existing secret")
	row, _ := r.clients.Get("1")
	assert.Equal(t, "Payroll", row["name"])
	client, err = c.Update(context.Background(), keymanagers.Client{ID: "page"})
	assert.NoError(t, err)
	assert.Equal(t, "made-by-the-update", client.Secret.Reveal())
	_, err = c.Create(context.Background(), keymanagers.Client{Name: "new", Scopes: []string{"nowhere"}})
	assert.ErrorAs(t, err, new(*validation.FieldError), "a client with a scope that the realm lacks")
}
