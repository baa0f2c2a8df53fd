package connectors_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/pingfederate"
	"github.com/keyraft/keyraft/keymanagers/contract"
)

// fakePingFederate imitates Ping Identity's OAuth Client Management Service. Clients are wrapped in a list, PUT
// replaces them, and secrets are write-only. The requests are those of WSO2's connector,
// wso2-extensions/apim-km-pingfederate at commit 698a380.
type fakePingFederate struct {
	contract.OAuth
	t       *testing.T
	clients contract.Table
	unknown int // the status for an unknown client
}

const pingFederatePassword = "2FederateM0re"

func startPingFederate(t *testing.T, unknown int) (*fakePingFederate, string) {
	s := &fakePingFederate{t: t, unknown: unknown}
	s.Put("keyraft", "the-secret-of-keyraft")

	mux := http.NewServeMux()
	mux.HandleFunc("/as/token.oauth2", s.HandleToken)
	mux.HandleFunc("/as/introspect.oauth2", s.HandleIntrospect)
	mux.HandleFunc("/as/revoke_token.oauth2", s.HandleRevoke)
	mux.HandleFunc("GET /pf-ws/rest/oauth/clients", s.requireAdmin(func(w http.ResponseWriter, _ *http.Request) {
		contract.WriteJSON(w, http.StatusOK, map[string]any{"client": s.clients.All()})
	}))
	mux.HandleFunc("POST /pf-ws/rest/oauth/clients", s.requireAdmin(s.put))
	mux.HandleFunc("PUT /pf-ws/rest/oauth/clients", s.requireAdmin(s.put))
	mux.HandleFunc("GET /pf-ws/rest/oauth/clients/{id}", s.requireAdmin(func(w http.ResponseWriter, r *http.Request) {
		if c, ok := s.clients.Get(r.PathValue("id")); ok {
			contract.WriteJSON(w, http.StatusOK, map[string]any{"client": []any{c}})
			return
		}
		w.WriteHeader(s.unknown)
	}))
	mux.HandleFunc("DELETE /pf-ws/rest/oauth/clients/{id}", s.requireAdmin(func(w http.ResponseWriter, r *http.Request) {
		s.DropClient(r.PathValue("id"))
		if !s.clients.Delete(r.PathValue("id")) {
			w.WriteHeader(s.unknown)
		}
	}))
	mux.Handle("/", contract.FailUnexpected(t))

	h := httptest.NewServer(mux)
	t.Cleanup(h.Close)
	return s, h.URL
}

func (s *fakePingFederate) requireAdmin(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if user, pass, ok := r.BasicAuth(); !ok || user != "admin" || pass != pingFederatePassword {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		h(w, r)
	}
}

func (s *fakePingFederate) put(w http.ResponseWriter, r *http.Request) {
	body := contract.ReadBody(s.t, r, "client!")
	list, ok := body["client"].([]any)
	if !ok || len(list) != 1 {
		contract.WriteJSON(w, http.StatusBadRequest, map[string]any{"message": "client: one is expected"})
		return
	}

	c := list[0].(map[string]any)
	id, _ := c["clientId"].(string)
	_, exists := s.clients.Get(id)
	secret, _ := c["secret"].(string)
	switch {
	case id == "" || c["name"] == nil || c["grantTypes"] == nil:
		contract.WriteJSON(w, http.StatusBadRequest, map[string]any{"message": "clientId, name and grantTypes are required"})
	case exists && r.Method == http.MethodPost:
		contract.WriteJSON(w, http.StatusBadRequest, map[string]any{"message": "Client with ID " + id + " already exists"})
	case !exists && r.Method == http.MethodPut:
		w.WriteHeader(s.unknown)
	case !exists && (secret == "" || c["clientAuthnType"] != "SECRET"), exists && (secret != "") != (c["forceSecretChange"] == true):
		contract.WriteJSON(w, http.StatusBadRequest, map[string]any{"message": "secret is required, and changes with forceSecretChange alone"})
	default:
		if secret != "" {
			s.Put(id, secret)
		}
		delete(c, "secret")
		delete(c, "forceSecretChange")
		s.clients.Replace(id, c)
		w.WriteHeader(http.StatusOK) // without a body
	}
}

// The server's source is not public, so both statuses that an unknown client could have are tried.
func TestPingFederateContract(t *testing.T) {
	t.Parallel()
	for _, unknown := range []int{http.StatusBadRequest, http.StatusNotFound} {
		t.Run(http.StatusText(unknown), func(t *testing.T) {
			t.Parallel()
			contract.Run(t, pingFederateSubject(startPingFederate(t, unknown)))
		})
	}
}

func pingFederateSubject(s *fakePingFederate, url string) contract.Subject {
	return contract.Subject{
		Vendor: pingfederate.Vendor(), Server: url, Wrong: keymanagers.Settings{"password": {"wrong-password"}}, Scopes: []string{"orders"},
		Config: func(base string) keymanagers.Config {
			return keymanagers.Config{
				Issuer: base, Endpoints: keymanagers.Endpoints{
					Token: base + "/as/token.oauth2", Introspect: base + "/as/introspect.oauth2",
					Revoke: base + "/as/revoke_token.oauth2", Register: base + "/as/clients.oauth2",
				},
				Settings: keymanagers.Settings{
					"username": {"admin"}, "password": {pingFederatePassword}, "client_id": {"keyraft"}, "client_secret": {"the-secret-of-keyraft"},
				},
			}
		},
		Client: keymanagers.Client{
			GrantTypes: []string{"client_credentials", "authorization_code"}, RedirectURIs: []string{"https://app.example/cb"},
			Scopes: []string{"orders"},
		},
		Changed: func(c *keymanagers.Client) { c.RedirectURIs = []string{"https://app.example/cb2"} },
		Foreign: func(_ *testing.T, id string) func() bool {
			return s.clients.WatchField(id, "logoUrl", "https://app.example/logo")
		},
	}
}

// TestPingFederateNoScopesMeansNone checks that a new client without scopes is restricted. PingFederate gives an
// unrestricted client every common scope, including those that need a role in Keyraft.
func TestPingFederateNoScopesMeansNone(t *testing.T) {
	t.Parallel()
	s, url := startPingFederate(t, http.StatusNotFound)
	c, err := pingfederate.New(keymanagers.Config{
		HTTP: contract.NewHTTP(t), Issuer: url, Endpoints: keymanagers.Endpoints{Register: url + "/as/clients.oauth2"},
		Settings: keymanagers.Settings{"username": {"admin"}, "password": {pingFederatePassword}},
	})
	require.NoError(t, err)
	client, err := c.Create(t.Context(), keymanagers.Client{Name: "quiz", GrantTypes: []string{"client_credentials"}})
	require.NoError(t, err)
	stored, _ := s.clients.Get(client.ID)
	assert.Equal(t, true, stored["restrictScopes"], "the client is not restricted")
}
