package main

import (
	"crypto/rand"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/contract"
)

func TestMain(m *testing.M) { contract.Main(m, main) }

// TestHydraPluginMeetsConnectorContract runs the connector contract tests against the plug-in. To test a real server, replace the
// fake's URL with the server's.
func TestHydraPluginMeetsConnectorContract(t *testing.T) {
	s := &fakeHydra{t: t}
	h := httptest.NewServer(s.routes())
	t.Cleanup(h.Close)
	contract.Run(t, contract.Subject{
		Vendor: contract.StartPlugin(t, "hydra"), Server: h.URL, Plugin: true, Scopes: []string{"orders"},
		Wrong: keymanagers.Settings{"admin_token": {"wrong-token"}},
		Config: func(base string) keymanagers.Config {
			return keymanagers.Config{
				Settings:  keymanagers.Settings{"plugin": {"hydra"}, "admin_url": {base}, "admin_token": {adminToken}},
				Endpoints: keymanagers.Endpoints{Token: base + "/oauth2/token", Revoke: base + "/oauth2/revoke"},
			}
		},
		Client: keymanagers.Client{
			GrantTypes: []string{"client_credentials", "authorization_code"}, RedirectURIs: []string{"https://app.example/cb"},
			Scopes: []string{"orders"},
		},
		Changed: func(c *keymanagers.Client) { c.RedirectURIs = []string{"https://app.example/cb2"} },
		Foreign: func(_ *testing.T, id string) func() bool {
			return s.clients.WatchField(id, "logo_uri", "https://app.example/logo")
		},
	})
}

const adminToken = "the-token-of-hydras-proxy"

// fakeHydra imitates Hydra 2 as documented by Ory. It serves the admin and public APIs on one port.
type fakeHydra struct {
	contract.OAuth
	t       *testing.T
	clients contract.Table
}

func (s *fakeHydra) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/oauth2/token", s.HandleToken)
	mux.HandleFunc("/oauth2/revoke", s.HandleRevoke)

	mux.HandleFunc("POST /admin/clients", s.requireAdmin(func(w http.ResponseWriter, r *http.Request) {
		body := contract.ReadBody(s.t, r, "client_id!", "client_name!", "grant_types!", "redirect_uris!",
			"scope!", "token_endpoint_auth_method!", "access_token_strategy")
		id := body["client_id"].(string)
		if _, there := s.clients.Get(id); there {
			contract.WriteError(w, http.StatusConflict, "Unable to insert or update resource because a resource with that value exists already", "")
			return
		}

		s.clients.Set(id, body)
		secret := rand.Text()
		s.Put(id, secret)
		body["client_secret"] = secret
		contract.WriteJSON(w, http.StatusCreated, body)
	}))
	mux.HandleFunc("GET /admin/clients/{id}", s.requireAdmin(s.handleGetClient))
	mux.HandleFunc("PATCH /admin/clients/{id}", s.requireAdmin(s.handlePatchClient))
	mux.HandleFunc("DELETE /admin/clients/{id}", s.requireAdmin(func(w http.ResponseWriter, r *http.Request) {
		if !s.clients.Delete(r.PathValue("id")) {
			s.handleGetClient(w, r)
			return
		}
		s.DropClient(r.PathValue("id"))
		w.WriteHeader(http.StatusNoContent)
	}))

	mux.HandleFunc("POST /admin/oauth2/introspect", s.requireAdmin(func(w http.ResponseWriter, r *http.Request) {
		s.Put("proxy", "proxy")
		r.SetBasicAuth("proxy", "proxy")
		s.HandleIntrospect(w, r)
	}))

	mux.Handle("/", contract.FailUnexpected(s.t))
	return mux
}

func (s *fakeHydra) requireAdmin(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer "+adminToken {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		h(w, r)
	}
}

func (s *fakeHydra) handleGetClient(w http.ResponseWriter, r *http.Request) {
	if c, ok := s.clients.Get(r.PathValue("id")); ok {
		contract.WriteJSON(w, http.StatusOK, c)
		return
	}
	contract.WriteError(w, http.StatusNotFound, "Unable to locate the resource", "")
}

func (s *fakeHydra) handlePatchClient(w http.ResponseWriter, r *http.Request) {
	id := r.PathValue("id")
	if _, ok := s.clients.Get(id); !ok {
		s.handleGetClient(w, r)
		return
	}
	for _, op := range contract.List(s.t, r) {
		name := strings.TrimPrefix(op["path"].(string), "/")
		assert.Equal(s.t, "replace", op["op"], "operation %v", op)
		if name == "client_secret" {
			s.Put(id, op["value"].(string))
			continue
		}
		s.clients.Set(id, map[string]any{name: op["value"]})
	}
	s.handleGetClient(w, r)
}
