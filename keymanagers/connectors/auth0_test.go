package connectors_test

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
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
// and pages are numbered. It follows the recorded exchanges of auth0/go-auth0 at commit d5be7536, and for
// subject_type and is_first_party the API's reference.
type fakeAuth0 struct {
	contract.OAuth
	t       *testing.T
	clients contract.Table
	grants  contract.Table
	ended   contract.Table // sessions and refresh-tokens, once those of auth0User are deleted

	afterUpdate func() // of a client
}

const auth0API, auth0User = "https://api.example/orders", "auth0|65f1c0de"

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
		for _, g := range a.grantsOf(r.PathValue("id")) {
			a.grants.Delete(g["id"].(string))
		}
		a.DropClient(r.PathValue("id"))
		w.WriteHeader(http.StatusNoContent) // for an unknown one too
	}))
	mux.HandleFunc("POST /api/v2/clients/{id}/rotate-secret", a.requireAdmin(a.rotateSecret))

	mux.HandleFunc("GET /api/v2/client-grants", a.requireAdmin(a.listGrants))
	mux.HandleFunc("POST /api/v2/client-grants", a.requireAdmin(a.createGrant))
	mux.HandleFunc("PATCH /api/v2/client-grants/{id}", a.requireAdmin(func(w http.ResponseWriter, r *http.Request) {
		a.grants.Set(r.PathValue("id"), contract.ReadBody(t, r, "scope!"))
		contract.WriteJSON(w, http.StatusOK, map[string]any{"id": r.PathValue("id")})
	}))
	mux.HandleFunc("DELETE /api/v2/client-grants/{id}", a.requireAdmin(func(w http.ResponseWriter, r *http.Request) {
		a.grants.Delete(r.PathValue("id"))
		w.WriteHeader(http.StatusNoContent)
	}))

	a.serveUser(mux)
	mux.Handle("/", contract.FailUnexpected(t))

	h := httptest.NewServer(mux)
	t.Cleanup(h.Close)
	return a, h.URL
}

// serveUser adds the API of one user, as its reference describes it.
func (a *fakeAuth0) serveUser(mux *http.ServeMux) {
	erin := map[string]any{"user_id": auth0User}
	search := func(parameter, hers string) http.HandlerFunc {
		return a.requireAdmin(func(w http.ResponseWriter, r *http.Request) {
			found := []any{}
			if r.URL.Query().Get(parameter) == hers {
				found = append(found, erin)
			}
			contract.WriteJSON(w, http.StatusOK, found)
		})
	}
	mux.HandleFunc("GET /api/v2/users-by-email", search("email", "erin@corp.example"))
	mux.HandleFunc("GET /api/v2/users", search("q", `username:"erin"`))
	mux.HandleFunc("GET /api/v2/users/{id}", a.requireAdmin(func(w http.ResponseWriter, r *http.Request) {
		if r.PathValue("id") != auth0User {
			writeAuth0Error(w, http.StatusNotFound, "The user does not exist.", "inexistent_user")
			return
		}
		contract.WriteJSON(w, http.StatusOK, erin)
	}))
	for _, what := range []string{"sessions", "refresh-tokens"} {
		mux.HandleFunc("DELETE /api/v2/users/"+auth0User+"/"+what, a.requireAdmin(func(w http.ResponseWriter, _ *http.Request) {
			a.ended.Set(what, map[string]any{})
			w.WriteHeader(http.StatusAccepted)
		}))
	}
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
	granted := slices.ContainsFunc(a.grantsOf(id), func(g map[string]any) bool {
		return g["audience"] == audience && g["subject_type"] == "client"
	})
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
	"name!", "app_type", "callbacks!", "grant_types!", "token_endpoint_auth_method", "description", "logo_uri", "is_first_party",
}

func (a *fakeAuth0) create(w http.ResponseWriter, r *http.Request) {
	body := contract.ReadBody(a.t, r, append([]string{"app_type!", "oidc_conformant!", "jwt_configuration!"}, auth0ClientFields...)...)
	id, secret := seal.NewSecret().Reveal()[:32], seal.NewSecret().Reveal()
	body["client_id"], body["client_secret"], body["global"] = id, secret, false
	body["is_first_party"] = body["is_first_party"] != false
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
		if a.afterUpdate != nil {
			a.afterUpdate()
		}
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

func (a *fakeAuth0) grantsOf(client string) []map[string]any {
	return slices.DeleteFunc(a.grants.All(), func(g map[string]any) bool { return g["client_id"] != client })
}

// describeGrants returns a line for each grant of a client.
func (a *fakeAuth0) describeGrants(client string) (lines []string) {
	for _, g := range a.grantsOf(client) {
		lines = append(lines, fmt.Sprint(g["subject_type"], " ", g["audience"], " ", g["scope"]))
	}
	return lines
}

func (a *fakeAuth0) listGrants(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	all := slices.DeleteFunc(a.grantsOf(q.Get("client_id")), func(g map[string]any) bool {
		return q.Has("audience") && g["audience"] != q.Get("audience")
	})
	page, _ := strconv.Atoi(q.Get("page"))
	size, _ := strconv.Atoi(cmp.Or(q.Get("per_page"), "50"))
	contract.WriteJSON(w, http.StatusOK, all[min(page*size, len(all)):min((page+1)*size, len(all))])
}

func (a *fakeAuth0) createGrant(w http.ResponseWriter, r *http.Request) {
	body := contract.ReadBody(a.t, r, "client_id!", "audience!", "scope!", "subject_type")
	body["subject_type"] = cmp.Or(body["subject_type"], "client")
	if slices.ContainsFunc(a.grantsOf(body["client_id"].(string)), func(g map[string]any) bool {
		return g["audience"] == body["audience"] && g["subject_type"] == body["subject_type"]
	}) {
		writeAuth0Error(w, http.StatusConflict, "A resource server with the same identifier already exists", "conflict")
		return
	}
	id := "cgr_" + seal.NewSecret().Reveal()[:16]
	body["id"] = id
	a.grants.Set(id, body)
	contract.WriteJSON(w, http.StatusCreated, body)
}

func (a *fakeAuth0) addGrant(id, client, audience string) {
	a.grants.Set(id, map[string]any{"id": id, "client_id": client, "audience": audience, "subject_type": "client", "scope": []any{}})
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
		NewUser: func(*testing.T) contract.User {
			isSignedIn := func() bool { return len(a.ended.All()) < 2 }
			return contract.User{ID: auth0User, Names: []string{"Erin", "Erin@corp.example"}, IsSignedIn: isSignedIn}
		},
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

// createAtAuth0 returns a client as Keyraft would send it in an update.
func createAtAuth0(t *testing.T, change func(*keymanagers.Client)) (*fakeAuth0, keymanagers.Connector, keymanagers.Client) {
	a, at := startAuth0(t)
	s := auth0Subject(a, at)
	c, want := connect(t, s, s.Config(at)), s.Client
	want.Name = "quiz"
	change(&want)
	client, err := c.Create(t.Context(), want)
	require.NoError(t, err)
	want.ID = client.ID
	return a, c, want
}

func TestAuth0ClientKeepsOnlyTheGrantThatItsKeyShows(t *testing.T) {
	t.Parallel()
	a, c, want := createAtAuth0(t, func(*keymanagers.Client) {})
	for i := range 120 { // more than a page
		a.addGrant("cgr_"+strconv.Itoa(i), want.ID, "https://api.example/"+strconv.Itoa(i))
	}
	want.Settings = keymanagers.Settings{"audience_of_api": {"https://next.example"}}
	_, err := c.Update(t.Context(), want)
	require.NoError(t, err)
	assert.Equal(t, []string{"client https://next.example [read:orders]"}, a.describeGrants(want.ID))

	want.Settings = nil
	_, err = c.Update(t.Context(), want)
	require.NoError(t, err)
	assert.Empty(t, a.describeGrants(want.ID))
}

func TestAuth0NarrowsAGrantBeforeTheClientChanges(t *testing.T) {
	t.Parallel()
	a, c, want := createAtAuth0(t, func(c *keymanagers.Client) { c.GrantTypes, c.Scopes = []string{"password"}, []string{"read", "pay"} })
	between := make(chan []string, 1)
	a.afterUpdate = func() { between <- a.describeGrants(want.ID) }
	want.GrantTypes = []string{"client_credentials"}
	want.Scopes = []string{"read", "write"}
	_, err := c.Update(t.Context(), want)
	require.NoError(t, err)
	assert.Equal(t, []string{"client " + auth0API + " [read]"}, <-between)
	assert.Equal(t, []string{"client " + auth0API + " [read write]"}, a.describeGrants(want.ID))
}

func TestAuth0MappedClientLosesOnlyTheGrantThatKeyraftWrote(t *testing.T) {
	t.Parallel()
	a, c, _ := createAtAuth0(t, func(*keymanagers.Client) {})
	a.addGrant("cgr_own", "app100", "https://own.example")
	want := keymanagers.Client{ID: "app100", Mapped: true, RedirectURIs: []string{"https://app.example/cb"}}
	for _, audience := range []string{"https://first.example", "https://second.example", ""} {
		want.Settings = keymanagers.Settings{"audience_of_api": {audience}}
		answer, err := c.Update(t.Context(), want)
		require.NoError(t, err)
		want = want.WithAnswer(answer)
	}
	assert.Equal(t, []string{"client https://own.example []"}, a.describeGrants(want.ID))
	client, _ := a.clients.Get(want.ID)
	assert.Nil(t, client["is_first_party"])
}

func TestAuth0AsksForConsentUnlessAnAdministratorSkipsIt(t *testing.T) {
	t.Parallel()
	signIn := func(c *keymanagers.Client) {
		c.GrantTypes, c.RedirectURIs = []string{"authorization_code"}, []string{"https://app.example/cb"}
	}
	isFirstParty := func(a *fakeAuth0, id string) any {
		client, _ := a.clients.Get(id)
		return client["is_first_party"]
	}
	a, _, want := createAtAuth0(t, signIn)
	assert.Equal(t, false, isFirstParty(a, want.ID), "a developer's")
	assert.Contains(t, a.describeGrants(want.ID), "user "+auth0API+" [read:orders]")

	a, c, want := createAtAuth0(t, func(c *keymanagers.Client) { signIn(c); c.ApprovedBy = "root" })
	assert.Equal(t, false, isFirstParty(a, want.ID), "that of one tenant's administrator")
	for _, skips := range []bool{true, false} {
		want.Settings["skip_consent"] = []string{strconv.FormatBool(skips)}
		_, err := c.Update(t.Context(), want)
		require.NoError(t, err)
		assert.Equal(t, skips, isFirstParty(a, want.ID))
	}
}
