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

	defaults []string // the optional scopes that the realm gives every new client

	mu     sync.Mutex
	roles  []string            // roles that the connection may bind
	bound  map[string][]string // bound roles, by scope ID
	refuse string              // method and path of calls that fail from now on
	open   bool                // set if a scope included in tokens ever had no role
	states []map[string]any    // the clients after each call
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
	mux.HandleFunc("GET "+keycloakBase+"/default-optional-client-scopes", func(w http.ResponseWriter, _ *http.Request) {
		all := []any{}
		for _, name := range r.defaults {
			all = append(all, map[string]any{"name": name})
		}
		contract.WriteJSON(w, http.StatusOK, all)
	})

	mux.HandleFunc("GET "+keycloakBase+"/clients", func(w http.ResponseWriter, _ *http.Request) {
		contract.WriteJSON(w, http.StatusOK, r.clients.All())
	})
	mux.HandleFunc("POST "+keycloakBase+"/clients", r.createClient)
	mux.HandleFunc("PUT "+keycloakBase+"/clients/{id}", r.changeClient)
	mux.HandleFunc(keycloakBase+"/clients/{id}/optional-client-scopes/{scope}", r.changeOptionalScope)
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
		r.mu.Lock()
		defer r.mu.Unlock()
		r.states = append(r.states, r.clients.All()...)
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

var keycloakClientFields = []string{
	"clientId!", "name", "description", "protocol", "protocolMappers", "publicClient", "clientAuthenticatorType", "standardFlowEnabled",
	"implicitFlowEnabled", "directAccessGrantsEnabled", "serviceAccountsEnabled", "redirectUris", "webOrigins", "attributes",
	"consentRequired", "fullScopeAllowed",
}

// createClient gives a client the full scope unless it requires consent or says otherwise.
func (r *fakeKeycloak) createClient(w http.ResponseWriter, req *http.Request) {
	body := contract.ReadBody(r.t, req, keycloakClientFields...)
	id := body["clientId"].(string)
	if _, exists := r.clients.Get(id); exists {
		w.WriteHeader(http.StatusConflict)
		return
	}
	r.clients.Set(id, map[string]any{"id": id, "consentRequired": false, "fullScopeAllowed": body["consentRequired"] != true})
	r.clients.Set(id, map[string]any{"optionalClientScopes": r.defaults})
	r.clients.Set(id, body)
	w.WriteHeader(http.StatusCreated)
}

func (r *fakeKeycloak) changeOptionalScope(w http.ResponseWriter, req *http.Request) {
	client, _ := r.clients.Get(req.PathValue("id"))
	scope, _ := r.scopes.Get(req.PathValue("scope"))
	names, _ := client["optionalClientScopes"].([]string)
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == scope["name"] })
	if req.Method == http.MethodPut {
		names = append(names, scope["name"].(string))
	}
	r.clients.Set(req.PathValue("id"), map[string]any{"optionalClientScopes": names})
	w.WriteHeader(http.StatusNoContent)
}

// takeStates returns the states that clients have been in since the last call.
func (r *fakeKeycloak) takeStates() (states []map[string]any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	states, r.states = r.states, nil
	return states
}

// changeClient keeps the fields and attributes that a PUT omits, and removes empty attributes. The response has no body; a GET
// returns the secret.
func (r *fakeKeycloak) changeClient(w http.ResponseWriter, req *http.Request) {
	body := contract.ReadBody(r.t, req, keycloakClientFields...)
	current, _ := r.clients.Get(req.PathValue("id"))
	attributes := map[string]any{}
	for _, from := range []map[string]any{current, body} {
		more, _ := from["attributes"].(map[string]any)
		maps.Copy(attributes, more)
	}
	maps.DeleteFunc(attributes, func(_ string, value any) bool { return value == "" })
	maps.Copy(current, body)
	current["attributes"] = attributes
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

func TestKeycloakClientsAskForConsentAndGetNoRoles(t *testing.T) {
	t.Parallel()
	for grant, asks := range map[string]bool{
		"authorization_code": true, "implicit": true, "urn:ietf:params:oauth:grant-type:device_code": true,
		"urn:openid:params:grant-type:ciba": true, "urn:ietf:params:oauth:grant-type:token-exchange": true,
		"password": false, "client_credentials": false,
	} {
		r, c := startKeycloak(t)
		client, err := c.Create(t.Context(), keymanagers.Client{Name: "new", GrantTypes: []string{grant}})
		require.NoError(t, err)
		for _, row := range r.takeStates() {
			assert.Equal(t, asks, row["consentRequired"], grant)
			assert.Equal(t, false, row["fullScopeAllowed"], grant)
		}

		client.GrantTypes = []string{"client_credentials"}
		_, err = c.Update(t.Context(), client)
		require.NoError(t, err)
		narrowed, _ := r.clients.Get(client.ID)
		assert.Equal(t, asks, narrowed["consentRequired"], "after %s", grant)

		client.GrantTypes = []string{"authorization_code", "password"}
		_, err = c.Update(t.Context(), client)
		assert.ErrorAs(t, err, new(*validation.FieldError), grant)

		client.Settings = keymanagers.Settings{"skip_consent": {"true"}}
		_, err = c.Update(t.Context(), client)
		require.NoError(t, err)
		row, _ := r.clients.Get(client.ID)
		assert.Equal(t, false, row["consentRequired"], grant)
		assert.Equal(t, false, row["fullScopeAllowed"], grant)

		client.GrantTypes = []string{"client_credentials", "refresh_token"}
		client.Settings = nil
		_, err = c.Update(t.Context(), client)
		require.NoError(t, err)
		row, _ = r.clients.Get(client.ID)
		assert.Equal(t, true, row["consentRequired"], "without skip_consent, after %s", grant)
	}
}

func TestOnlyAdministratorsSkipConsentAtKeycloak(t *testing.T) {
	t.Parallel()
	assert.Error(t, keycloak.Vendor().CheckUnprivileged(nil, nil, keymanagers.Settings{"skip_consent": {"true"}}))
	assert.NoError(t, keycloak.Vendor().CheckUnprivileged(nil, nil, keymanagers.Settings{"skip_consent": {"false"}}))
}

func TestMappedKeycloakClientsKeepTheirSettingsUntilWidened(t *testing.T) {
	t.Parallel()
	type client = keymanagers.Client
	for name, tt := range map[string]struct {
		change            func(*client)
		asked, asks, full bool
	}{
		"nothing":        {change: func(*client) {}, full: true},
		"fewer grants":   {change: func(c *client) { c.GrantTypes = []string{"client_credentials"} }, asked: true, asks: true, full: true},
		"refresh tokens": {change: func(c *client) { c.GrantTypes = append(c.GrantTypes, "refresh_token") }, full: true},
		"a machine's scope": {
			change: func(c *client) { c.GrantTypes, c.Scopes = []string{"client_credentials"}, []string{"profile"} }, full: true,
		},
		"consent":        {change: func(c *client) { c.Settings["skip_consent"] = []string{"false"} }, asks: true, full: true},
		"no consent":     {change: func(c *client) { c.Settings["skip_consent"] = []string{"true"} }, asked: true, full: true},
		"a grant":        {change: func(c *client) { c.GrantTypes = append(c.GrantTypes, "implicit") }, asks: true},
		"a redirect URI": {change: func(c *client) { c.RedirectURIs = []string{"https://other.example/cb"} }, asks: true},
		"a scope":        {change: func(c *client) { c.Scopes = []string{"profile"} }, asks: true},
		"no secret":      {change: func(c *client) { c.Settings["token_endpoint_auth_method"] = []string{"none"} }, asks: true},
		"token exchange": {
			change: func(c *client) { c.GrantTypes = []string{"urn:ietf:params:oauth:grant-type:token-exchange"} }, asked: true, asks: true,
		},
	} {
		r, c := startKeycloak(t)
		r.clients.Set("1", map[string]any{
			"id": "1", "clientId": "shop", "standardFlowEnabled": true, "serviceAccountsEnabled": true,
			"redirectUris": []string{"https://shop.example/cb"}, "consentRequired": tt.asked, "fullScopeAllowed": true,
		})

		want, err := c.Read(t.Context(), client{ID: "shop"})
		require.NoError(t, err)
		require.NoError(t, keycloak.Vendor().CheckUnprivileged(nil, nil, want.Settings), "a developer can send back what was read")

		want.Mapped = true
		tt.change(&want)
		_, err = c.Update(t.Context(), want)
		require.NoError(t, err, name)

		row, _ := r.clients.Get("1")
		assert.Equal(t, tt.asks, row["consentRequired"], name)
		assert.Equal(t, tt.full, row["fullScopeAllowed"], name)
	}
}

// TestKeycloakKeysCannotChooseTheirSubjects protects revocation by subject, which misses tokens with another sub.
func TestKeycloakKeysCannotChooseTheirSubjects(t *testing.T) {
	t.Parallel()
	for _, f := range keycloak.Vendor().Application {
		assert.NotEqual(t, "subject_type", f.Name)
	}
}

func TestKeycloakKeyShowsNoneOfTheRealmsDefaultScopes(t *testing.T) {
	t.Parallel()
	r, c := startKeycloak(t)
	r.defaults = []string{"address", "microprofile-jwt"}
	want := keymanagers.Client{Name: "app", GrantTypes: []string{"client_credentials"}}
	got, err := c.Create(t.Context(), want)
	require.NoError(t, err)
	assert.Empty(t, got.Scopes)

	want.ID = got.ID
	want.Scopes = []string{"profile"}
	got, err = c.Update(t.Context(), want)
	require.NoError(t, err)
	assert.Equal(t, want.Scopes, got.Scopes)
}

// TestKeycloakNeverMixesOldAndNewRights looks at every state in which a change could fail. Create changes a client, too, if an
// earlier attempt has left one.
func TestKeycloakNeverMixesOldAndNewRights(t *testing.T) {
	t.Parallel()
	r, c := startKeycloak(t)
	r.scopes.Set("s-payroll", map[string]any{"id": "s-payroll", "name": "payroll"})
	machine := keymanagers.Client{Name: "app", GrantTypes: []string{"client_credentials"}, Scopes: []string{"profile"}}
	web := keymanagers.Client{Name: "app", GrantTypes: []string{"authorization_code"}, Scopes: []string{"payroll"}}
	var id string
	for _, change := range []func(context.Context, keymanagers.Client) (keymanagers.Client, error){c.Create, c.Update} {
		var got keymanagers.Client
		for _, want := range []keymanagers.Client{machine, web, machine} {
			var err error
			want.ID = id
			got, err = change(t.Context(), want)
			require.NoError(t, err)
			assert.Equal(t, want.Scopes, got.Scopes)
		}
		id = got.ID
	}
	for _, row := range r.takeStates() {
		scopes, _ := row["optionalClientScopes"].([]string)
		assert.False(t, row["serviceAccountsEnabled"] == true && slices.Contains(scopes, "payroll"), "a machine has the scope of users")
		assert.False(t, row["standardFlowEnabled"] == true && slices.Contains(scopes, "profile"), "users have the scope of a machine")
	}

	web.ID = id
	web.Scopes = []string{"nowhere"}
	before, _ := r.clients.Get(id)
	_, err := c.Update(t.Context(), web)
	assert.ErrorAs(t, err, new(*validation.FieldError))
	after, _ := r.clients.Get(id)
	assert.Equal(t, before, after, "an unknown scope changes nothing")
}

func TestRemovedSettingsReachKeycloak(t *testing.T) {
	t.Parallel()
	r, c := startKeycloak(t)
	client, err := c.Create(t.Context(), keymanagers.Client{Name: "app", Settings: keymanagers.Settings{
		"token_endpoint_auth_method": {"private_key_jwt"}, "jwks_uri": {"https://app.example/keys"},
		"tls_client_certificate_bound_access_tokens": {"true"},
	}})
	require.NoError(t, err)
	client.Settings = nil
	client, err = c.Update(t.Context(), client)
	require.NoError(t, err)
	assert.Equal(t, keymanagers.Settings{"tls_client_certificate_bound_access_tokens": {"false"}}, client.Settings)
	row, _ := r.clients.Get(client.ID)
	assert.NotContains(t, row["attributes"], "jwks.url")

	r.clients.Set(client.ID, map[string]any{"attributes": map[string]any{"use.jwks.url": "false", "jwks.url": "https://old.example"}})
	client, err = c.Read(t.Context(), client)
	require.NoError(t, err)
	assert.Empty(t, client.Settings["jwks_uri"], "an update would switch this URL on again")
}

func TestKeycloakShowsThatAClientHasLostItsLastGrantType(t *testing.T) {
	t.Parallel()
	r, c := startKeycloak(t)
	client, err := c.Create(t.Context(), keymanagers.Client{Name: "new", GrantTypes: []string{"client_credentials"}})
	require.NoError(t, err)
	r.clients.Set(client.ID, map[string]any{"serviceAccountsEnabled": false})
	read, err := c.Read(t.Context(), client)
	require.NoError(t, err)
	assert.Empty(t, client.WithAnswer(read).GrantTypes)
}

func TestAMappedKeycloakClientAsksForConsentAgainWhenItsExemptionIsRemoved(t *testing.T) {
	t.Parallel()
	r, c := startKeycloak(t)
	client, err := c.Create(t.Context(), keymanagers.Client{
		Name: "new", GrantTypes: []string{"authorization_code"}, Settings: keymanagers.Settings{"skip_consent": {"true"}},
	})
	require.NoError(t, err)
	client.Mapped = true
	client.Settings = keymanagers.Settings{"skip_consent": nil}
	_, err = c.Update(t.Context(), client)
	require.NoError(t, err)
	row, _ := r.clients.Get(client.ID)
	assert.Equal(t, true, row["consentRequired"])
}
