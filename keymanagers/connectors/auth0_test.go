package connectors_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/auth0"
	"github.com/keyraft/keyraft/keymanagers/contract"
)

// fakeAuth0 imitates Auth0's Management API v2. Tokens have one audience, applications need a client grant,
// and pages are numbered. It follows the recorded exchanges of auth0/go-auth0 at commit d5be7536.
type fakeAuth0 struct {
	contract.OAuth
	t       *testing.T
	clients contract.Table
	grants  contract.Table
}

const auth0API = "https://api.example/orders"

func startAuth0(t *testing.T) (*fakeAuth0, string) {
	a := &fakeAuth0{t: t}
	a.Put("keyraft", "the-secret-of-keyraft")
	a.clients.Set("AAglobal", map[string]any{"client_id": "AAglobal", "name": "All Applications", "global": true})
	for i := range 100 { // so that the list has a second page
		id := "app" + strconv.Itoa(100+i)
		a.clients.Set(id, map[string]any{"client_id": id, "name": "Application " + strconv.Itoa(i), "global": false})
	}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /oauth/token", a.token)
	mux.HandleFunc("GET /api/v2/clients", a.requireAdmin(a.list))
	mux.HandleFunc("POST /api/v2/clients", a.requireAdmin(a.create))
	mux.HandleFunc("GET /api/v2/clients/{id}", a.requireAdmin(a.getClient))
	mux.HandleFunc("PATCH /api/v2/clients/{id}", a.requireAdmin(a.updateClient))
	mux.HandleFunc("DELETE /api/v2/clients/{id}", a.requireAdmin(func(w http.ResponseWriter, r *http.Request) {
		a.clients.Delete(r.PathValue("id"))
		a.grants.Delete(r.PathValue("id"))
		a.DropClient(r.PathValue("id"))
		w.WriteHeader(http.StatusNoContent) // for an unknown one too
	}))
	mux.HandleFunc("POST /api/v2/clients/{id}/rotate-secret", a.requireAdmin(a.rotateSecret))
	mux.HandleFunc("GET /api/v2/client-grants", a.requireAdmin(a.listGrants))
	mux.HandleFunc("POST /api/v2/client-grants", a.requireAdmin(a.createGrant))
	mux.HandleFunc("PATCH /api/v2/client-grants/{id}", a.requireAdmin(func(w http.ResponseWriter, r *http.Request) {
		id := strings.TrimPrefix(r.PathValue("id"), "cgr_")
		a.grants.Set(id, contract.ReadBody(t, r, "scope!"))
		contract.WriteJSON(w, http.StatusOK, map[string]any{"id": r.PathValue("id")})
	}))
	mux.Handle("/", contract.FailUnexpected(t))
	h := httptest.NewServer(mux)
	t.Cleanup(h.Close)
	return a, h.URL
}

func writeAuth0Error(w http.ResponseWriter, status int, message, code string) {
	contract.WriteJSON(w, status, map[string]any{
		"statusCode": status, "error": http.StatusText(status), "message": message, "errorCode": code,
	})
}

// token issues Management API tokens to Keyraft's client, and API tokens to clients with a grant.
func (a *fakeAuth0) token(w http.ResponseWriter, r *http.Request) {
	audience, id := r.PostFormValue("audience"), r.PostFormValue("client_id")
	if basic, _, ok := r.BasicAuth(); ok {
		id = basic
	}
	_, granted := a.grants.Get(id)
	isAuthorized := id != "keyraft" && audience == auth0API && granted
	if strings.HasSuffix(audience, "/api/v2/") {
		isAuthorized = id == "keyraft"
	}
	if !isAuthorized {
		contract.WriteError(w, http.StatusForbidden, "access_denied", "Client is not authorized to access "+strconv.Quote(audience))
		return
	}
	a.HandleToken(w, r)
}

func (a *fakeAuth0) requireAdmin(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if client, _, ok := a.LookupBearer(r); !ok || client != "keyraft" {
			writeAuth0Error(w, http.StatusUnauthorized, "Invalid token", "invalid_token")
			return
		}
		h(w, r)
	}
}

var auth0ClientFields = []string{
	"name!", "app_type", "callbacks!", "grant_types!", "token_endpoint_auth_method", "description", "logo_uri",
}

func (a *fakeAuth0) create(w http.ResponseWriter, r *http.Request) {
	body := contract.ReadBody(a.t, r, append([]string{"app_type!", "oidc_conformant!", "jwt_configuration!"}, auth0ClientFields...)...)
	id, secret := seal.NewSecret().Reveal()[:32], seal.NewSecret().Reveal()
	body["client_id"], body["client_secret"], body["global"] = id, secret, false
	a.clients.Set(id, body)
	a.Put(id, secret)
	contract.WriteJSON(w, http.StatusCreated, body)
}

func (a *fakeAuth0) list(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	page, err1 := strconv.Atoi(q.Get("page"))
	size, err2 := strconv.Atoi(q.Get("per_page"))
	if errors.Join(err1, err2) != nil || size > 100 || q.Get("include_fields") != "true" {
		writeAuth0Error(w, http.StatusBadRequest, "Query validation error", "invalid_query_string")
		return
	}
	all, out := a.clients.All(), []map[string]any{}
	for _, c := range all[min(page*size, len(all)):min((page+1)*size, len(all))] {
		item := map[string]any{}
		for _, f := range strings.Split(q.Get("fields"), ",") {
			item[f] = c[f]
		}
		out = append(out, item)
	}
	contract.WriteJSON(w, http.StatusOK, out)
}

func (a *fakeAuth0) getClient(w http.ResponseWriter, r *http.Request) {
	if client, ok := a.clients.Get(r.PathValue("id")); ok {
		contract.WriteJSON(w, http.StatusOK, client)
		return
	}
	writeAuth0Error(w, http.StatusNotFound, "The client does not exist", "inexistent_client")
}

func (a *fakeAuth0) updateClient(w http.ResponseWriter, r *http.Request) {
	if _, ok := a.clients.Get(r.PathValue("id")); ok {
		a.clients.Set(r.PathValue("id"), contract.ReadBody(a.t, r, auth0ClientFields...))
	}
	a.getClient(w, r)
}

func (a *fakeAuth0) rotateSecret(w http.ResponseWriter, r *http.Request) {
	if _, ok := a.clients.Get(r.PathValue("id")); ok {
		secret := seal.NewSecret().Reveal()
		a.Put(r.PathValue("id"), secret)
		a.clients.Set(r.PathValue("id"), map[string]any{"client_secret": secret})
	}
	a.getClient(w, r)
}

func (a *fakeAuth0) listGrants(w http.ResponseWriter, r *http.Request) {
	out := []map[string]any{}
	if g, ok := a.grants.Get(r.URL.Query().Get("client_id")); ok && g["audience"] == r.URL.Query().Get("audience") {
		out = append(out, g)
	}
	contract.WriteJSON(w, http.StatusOK, out)
}

func (a *fakeAuth0) createGrant(w http.ResponseWriter, r *http.Request) {
	body := contract.ReadBody(a.t, r, "client_id!", "audience!", "scope!")
	id := body["client_id"].(string)
	if _, ok := a.grants.Get(id); ok {
		writeAuth0Error(w, http.StatusConflict, "A resource server with the same identifier already exists", "conflict")
		return
	}
	body["id"] = "cgr_" + id
	a.grants.Set(id, body)
	contract.WriteJSON(w, http.StatusCreated, body)
}

func auth0Subject(a *fakeAuth0, at string) contract.Subject {
	return contract.Subject{
		Vendor: auth0.Vendor(), Server: at, Wrong: keymanagers.Settings{"client_secret": {"wrong-secret"}}, Scopes: []string{"read:orders"},
		Config: func(base string) keymanagers.Config {
			return keymanagers.Config{
				Issuer: base + "/", Endpoints: keymanagers.Endpoints{Token: base + "/oauth/token"},
				Settings: keymanagers.Settings{"client_id": {"keyraft"}, "client_secret": {"the-secret-of-keyraft"}, "audience": {base + "/api/v2/"}},
			}
		},
		Client: keymanagers.Client{
			GrantTypes: []string{"client_credentials"}, Scopes: []string{"read:orders"},
			Settings: keymanagers.Settings{"audience_of_api": {auth0API}, "token_endpoint_auth_method": {"client_secret_post"}},
		},
		Changed: func(c *keymanagers.Client) { c.RedirectURIs = []string{"https://app.example/cb"} },
		Foreign: func(_ *testing.T, id string) func() bool {
			return a.clients.WatchField(id, "logo_uri", "https://app.example/logo")
		},
	}
}

func TestAuth0Contract(t *testing.T) {
	t.Parallel()
	a, at := startAuth0(t)
	contract.Run(t, auth0Subject(a, at))
}

// TestAuth0NeedsAnAPI checks that a token request needs an API audience, and that the error names the field.
func TestAuth0NeedsAnAPI(t *testing.T) {
	t.Parallel()
	a, at := startAuth0(t)
	cfg := auth0Subject(a, at).Config(at)
	cfg.HTTP = contract.NewHTTP(t)
	c, err := auth0.New(cfg)
	require.NoError(t, err)
	field := new(validation.FieldError)
	_, err = c.(keymanagers.TokenIssuer).Token(t.Context(), keymanagers.Client{ID: "x"}, nil)
	require.ErrorAs(t, err, &field, "a token without an API")
	assert.True(t, strings.HasSuffix(field.Field, "audience_of_api"), "a token without an API")
	assert.True(t, auth0.Vendor().Recognises("https://acme.eu.auth0.com/"), "Auth0's URLs aren't told from others")
	assert.False(t, auth0.Vendor().Recognises("https://auth0.com.evil.example/"), "Auth0's URLs aren't told from others")
}
