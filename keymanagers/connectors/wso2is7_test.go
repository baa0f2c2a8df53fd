package connectors_test

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/wso2is"
	"github.com/keyraft/keyraft/keymanagers/contract"
)

// fakeWSO2IS7 imitates WSO2 Identity Server 7: dynamic registration 1.1, the application and API resource
// APIs, and SCIM roles. Updates replace all of a role's permissions. Registration follows
// wso2-extensions/identity-inbound-auth-oauth at commit c4c32bb3, and the rest the calls of WSO2's own connector in
// wso2-extensions/apim-km-wso2is at commit d133710d.
type fakeWSO2IS7 struct {
	contract.OAuth
	t                                *testing.T
	clients, resources, scopes, role contract.Table
}

const wso2is7Password = "admin-of-wso2"

func startWSO2IS7(t *testing.T) (*fakeWSO2IS7, string) {
	s := &fakeWSO2IS7{t: t}
	s.role.Set("r1", map[string]any{"id": "r1", "displayName": "buyer", "permissions": []any{map[string]any{"value": "internal_login"}}})

	mux := http.NewServeMux()
	mux.HandleFunc("/oauth2/token", s.HandleToken)
	mux.HandleFunc("/oauth2/revoke", s.HandleRevoke)
	mux.HandleFunc("POST /oauth2/introspect", s.requireAdmin(func(w http.ResponseWriter, r *http.Request) {
		s.Put("user", "user") // this endpoint authenticates users, but the shared fake knows only clients
		r.SetBasicAuth("user", "user")
		s.HandleIntrospect(w, r)
	}))

	const dcr = "/api/identity/oauth2/dcr/v1.1/register"
	mux.HandleFunc("POST "+dcr, s.requireAdmin(s.register))
	mux.HandleFunc("GET "+dcr+"/{id}", s.requireAdmin(s.getClient))
	mux.HandleFunc("PUT "+dcr+"/{id}", s.requireAdmin(s.update))
	mux.HandleFunc("DELETE "+dcr+"/{id}", s.requireAdmin(s.remove))

	const api = "/api/server/v1"
	mux.HandleFunc("GET "+api+"/applications", s.requireAdmin(s.listApplications))
	mux.HandleFunc("POST "+api+"/applications/{id}/inbound-protocols/oidc/regenerate-secret", s.requireAdmin(s.rotateSecret))
	mux.HandleFunc("GET "+api+"/api-resources", s.requireAdmin(func(w http.ResponseWriter, r *http.Request) {
		assert.Equal(t, "identifier eq User-defined-oauth2-resource", r.URL.Query().Get("filter"))
		contract.WriteJSON(w, http.StatusOK, map[string]any{"totalResults": 1, "apiResources": s.resources.All()})
	}))
	mux.HandleFunc("POST "+api+"/api-resources", s.requireAdmin(func(w http.ResponseWriter, r *http.Request) {
		body := contract.ReadBody(t, r, "name!", "identifier!", "description", "requiresAuthorization", "scopes")
		body["id"] = "res-1"
		s.resources.Set("res-1", body)
		contract.WriteJSON(w, http.StatusCreated, body)
	}))
	mux.HandleFunc("PATCH "+api+"/api-resources/res-1", s.requireAdmin(s.addScopes))
	mux.HandleFunc("GET "+api+"/api-resources/res-1/scopes",
		s.requireAdmin(func(w http.ResponseWriter, _ *http.Request) { contract.WriteJSON(w, http.StatusOK, s.scopes.All()) }))
	mux.HandleFunc("PATCH "+api+"/api-resources/res-1/scopes/{name}", s.requireAdmin(func(w http.ResponseWriter, r *http.Request) {
		s.scopes.Set(r.PathValue("name"), contract.ReadBody(t, r, "displayName", "description"))
		w.WriteHeader(http.StatusNoContent)
	}))
	mux.HandleFunc("DELETE "+api+"/api-resources/res-1/scopes/{name}", s.requireAdmin(func(w http.ResponseWriter, r *http.Request) {
		s.scopes.Delete(r.PathValue("name"))
		w.WriteHeader(http.StatusNoContent)
	}))

	mux.HandleFunc("GET /scim2/v2/Roles", s.requireAdmin(s.listRoles))
	mux.HandleFunc("GET /scim2/v2/Roles/{id}", s.requireAdmin(func(w http.ResponseWriter, r *http.Request) {
		item, _ := s.role.Get(r.PathValue("id"))
		contract.WriteJSON(w, http.StatusOK, item)
	}))
	mux.HandleFunc("PATCH /scim2/v2/Roles/{id}", s.requireAdmin(s.patchRole))
	mux.Handle("/", contract.FailUnexpected(t))

	h := httptest.NewServer(mux)
	t.Cleanup(h.Close)
	return s, h.URL
}

func (s *fakeWSO2IS7) requireAdmin(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if user, pass, ok := r.BasicAuth(); !ok || user != "admin" || pass != wso2is7Password {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		h(w, r)
	}
}

var wso2is7ClientFields = []string{
	"client_name!", "redirect_uris!", "grant_types!", "ext_application_token_lifetime", "ext_user_token_lifetime", "ext_refresh_token_lifetime",
	"ext_id_token_lifetime", "ext_pkce_mandatory", "ext_pkce_support_plain", "ext_public_client", "backchannel_logout_uri",
	"token_type_extension",
}

func (s *fakeWSO2IS7) register(w http.ResponseWriter, r *http.Request) {
	body := contract.ReadBody(s.t, r, append(wso2is7ClientFields, "ext_param_client_id!", "ext_allowed_audience!")...)
	assert.Equal(s.t, "JWT", body["token_type_extension"], "the server's default is opaque")
	body["ext_token_type"] = body["token_type_extension"] // ApplicationDTO
	delete(body, "token_type_extension")
	id := body["ext_param_client_id"].(string)
	if _, ok := s.clients.Get(id); ok { // DCRMUtils maps every conflict to 400
		contract.WriteError(w, http.StatusBadRequest, "invalid_client_metadata", "Application with the client id already exist in the system")
		return
	}
	secret := seal.NewSecret().Reveal()
	s.Put(id, secret)
	delete(body, "ext_param_client_id")
	body["client_id"], body["client_secret"], body["client_secret_expires_at"] = id, secret, 0
	s.clients.Set(id, body)
	contract.WriteJSON(w, http.StatusCreated, body)
}

func (s *fakeWSO2IS7) getClient(w http.ResponseWriter, r *http.Request) {
	if c, ok := s.clients.Get(r.PathValue("id")); ok {
		contract.WriteJSON(w, http.StatusOK, c)
		return
	}
	w.WriteHeader(http.StatusUnauthorized) // DCRMUtils maps every code that starts with NOT_FOUND_ to this, without a body
}

func (s *fakeWSO2IS7) update(w http.ResponseWriter, r *http.Request) {
	if _, ok := s.clients.Get(r.PathValue("id")); ok {
		s.clients.Set(r.PathValue("id"), contract.ReadBody(s.t, r, append(wso2is7ClientFields, "client_id!", "client_secret")...))
	}
	s.getClient(w, r)
}

func (s *fakeWSO2IS7) remove(w http.ResponseWriter, r *http.Request) {
	if !s.clients.Delete(r.PathValue("id")) {
		s.getClient(w, r)
		return
	}
	s.DropClient(r.PathValue("id"))
	w.WriteHeader(http.StatusNoContent)
}

func (s *fakeWSO2IS7) listApplications(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	all := []map[string]any{{"id": "console", "name": "Console"}} // not created by Keyraft
	for _, c := range s.clients.All() {
		all = append(all, map[string]any{"id": "app-" + c["client_id"].(string), "name": c["client_name"], "clientId": c["client_id"]})
	}
	if wanted, ok := strings.CutPrefix(q.Get("filter"), "clientId eq "); ok {
		all = slices.DeleteFunc(all, func(a map[string]any) bool { return a["clientId"] != wanted })
	}
	limit, err := strconv.Atoi(q.Get("limit"))
	require.NoError(s.t, err)
	assert.Equal(s.t, "clientId", q.Get("attributes"))
	offset, _ := strconv.Atoi(q.Get("offset"))
	page := all[min(offset, len(all)):min(offset+limit, len(all))]
	contract.WriteJSON(w, http.StatusOK, map[string]any{
		"totalResults": len(all), "startIndex": offset + 1, "count": len(page), "applications": page,
	})
}

func (s *fakeWSO2IS7) rotateSecret(w http.ResponseWriter, r *http.Request) {
	id := strings.TrimPrefix(r.PathValue("id"), "app-")
	secret := seal.NewSecret().Reveal()
	s.Put(id, secret)
	s.clients.Set(id, map[string]any{"client_secret": secret})
	contract.WriteJSON(w, http.StatusOK, map[string]any{"clientId": id, "clientSecret": secret, "state": "ACTIVE"})
}

func (s *fakeWSO2IS7) addScopes(w http.ResponseWriter, r *http.Request) {
	for _, item := range contract.ReadBody(s.t, r, "addedScopes!")["addedScopes"].([]any) {
		scope := item.(map[string]any)
		if _, ok := s.scopes.Get(scope["name"].(string)); ok {
			contract.WriteJSON(w, http.StatusConflict, map[string]any{"code": "API-RESOURCE-60011", "message": "Scope already exists"})
			return
		}
		s.scopes.Set(scope["name"].(string), scope)
	}
	w.WriteHeader(http.StatusNoContent)
}

func (s *fakeWSO2IS7) listRoles(w http.ResponseWriter, _ *http.Request) {
	all := s.role.All()
	for _, r := range all {
		delete(r, "permissions")
	}
	contract.WriteJSON(w, http.StatusOK, map[string]any{"totalResults": len(all), "Resources": all})
}

func (s *fakeWSO2IS7) patchRole(w http.ResponseWriter, r *http.Request) {
	body := contract.ReadBody(s.t, r, "schemas!", "Operations!")
	op := body["Operations"].([]any)[0].(map[string]any)
	assert.Equal(s.t, "replace", op["op"])
	assert.Equal(s.t, "permissions", op["path"])
	assert.True(s.t, slices.ContainsFunc(op["value"].([]any), func(p any) bool { return p.(map[string]any)["value"] == "internal_login" }),
		"a role lost a permission that isn't ours")
	s.role.Set(r.PathValue("id"), map[string]any{"permissions": op["value"]})
	w.WriteHeader(http.StatusOK)
}

func TestWSO2IS7Contract(t *testing.T) {
	t.Parallel()
	contract.Run(t, wso2is7Subject(startWSO2IS7(t)))
}

func wso2is7Subject(s *fakeWSO2IS7, url string) contract.Subject {
	return contract.Subject{
		Vendor: wso2is.Vendor7(), Server: url, Wrong: keymanagers.Settings{"Password": {"wrong-password"}},
		Scopes: []string{"orders"}, Roles: []string{"Internal/buyer"}, NoRole: "clerk",
		Config: func(base string) keymanagers.Config {
			return keymanagers.Config{
				Issuer: base + "/oauth2/token", Settings: keymanagers.Settings{"Username": {"admin"}, "Password": {wso2is7Password}},
				Endpoints: keymanagers.Endpoints{
					Token: base + "/oauth2/token", Introspect: base + "/oauth2/introspect", Revoke: base + "/oauth2/revoke",
					Register: base + "/api/identity/oauth2/dcr/v1.1/register",
				},
			}
		},
		Client: keymanagers.Client{
			GrantTypes: []string{"client_credentials", "authorization_code"}, RedirectURIs: []string{"https://app.example/cb"},
			Scopes:   []string{"orders"},
			Settings: keymanagers.Settings{"ext_application_token_lifetime": {"900"}, "ext_pkce_mandatory": {"true"}},
		},
		Changed: func(c *keymanagers.Client) { c.RedirectURIs = []string{"https://app.example/cb2"} },
		Foreign: func(_ *testing.T, id string) func() bool {
			return s.clients.WatchField(id, "backchannel_logout_uri", "https://app.example/out")
		},
	}
}
