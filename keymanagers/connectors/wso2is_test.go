package connectors_test

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/wso2is"
	"github.com/keyraft/keyraft/keymanagers/contract"
)

// fakeWSO2IS imitates WSO2's keymanager-operations.yaml and scope API. Callers may choose IDs of 15 to 30
// characters, and several redirect URIs become one pattern. Errors have a code, message and description.
type fakeWSO2IS struct {
	contract.OAuth
	t       *testing.T
	clients contract.Table
	scopes  contract.Table
}

const wso2isPassword = "admin-of-wso2"

func startWSO2IS(t *testing.T) (*fakeWSO2IS, string) {
	s := &fakeWSO2IS{t: t}
	mux := http.NewServeMux()
	mux.HandleFunc("/oauth2/token", s.HandleToken)
	mux.HandleFunc("/oauth2/revoke", s.HandleRevoke)
	mux.HandleFunc("POST /oauth2/introspect", s.requireAdmin(func(w http.ResponseWriter, r *http.Request) {
		s.Put("user", "user") // this endpoint authenticates users, but the shared fake knows only clients
		r.SetBasicAuth("user", "user")
		s.HandleIntrospect(w, r)
	}))
	const dcr = "/keymanager-operations/dcr/register"
	mux.HandleFunc("POST "+dcr, s.requireAdmin(s.register))
	mux.HandleFunc("GET "+dcr+"/{id}", s.requireAdmin(s.getClient))
	mux.HandleFunc("PUT "+dcr+"/{id}", s.requireAdmin(s.update))
	mux.HandleFunc("DELETE "+dcr+"/{id}", s.requireAdmin(s.remove))
	mux.HandleFunc("POST "+dcr+"/{id}/regenerate-consumer-secret", s.requireAdmin(s.rotateSecret))
	const scopes = "/api/identity/oauth2/v1.0/scopes"
	mux.HandleFunc("GET "+scopes, s.requireAdmin(func(w http.ResponseWriter, _ *http.Request) {
		contract.WriteJSON(w, http.StatusOK, s.scopes.All())
	}))
	mux.HandleFunc("POST "+scopes, s.requireAdmin(s.addScope))
	mux.HandleFunc("PUT "+scopes+"/name/{name}", s.requireAdmin(s.changeScope))
	mux.HandleFunc("DELETE "+scopes+"/name/{name}", s.requireAdmin(func(w http.ResponseWriter, r *http.Request) {
		if !s.scopes.Delete(r.PathValue("name")) {
			writeWSO2ISError(w, http.StatusNotFound, "41003", "Scope not found")
			return
		}
		w.WriteHeader(http.StatusNoContent)
	}))
	mux.Handle("/", contract.FailUnexpected(t))
	h := httptest.NewServer(mux)
	t.Cleanup(h.Close)
	return s, h.URL
}

func writeWSO2ISError(w http.ResponseWriter, status int, code, message string) {
	contract.WriteJSON(w, status, map[string]any{"code": code, "message": message, "description": ""})
}

func (s *fakeWSO2IS) requireAdmin(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if user, pass, ok := r.BasicAuth(); !ok || user != "admin@corp.example" || pass != wso2isPassword {
			w.Header().Set("WWW-Authenticate", "Basic realm=WSO2")
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		h(w, r)
	}
}

// wso2isClientFields lists the fields of RegistrationRequest and UpdateRequest that connectors may send.
var wso2isClientFields = []string{
	"client_name!", "redirect_uris!", "grant_types", "ext_application_owner", "ext_application_token_lifetime",
	"ext_user_token_lifetime", "ext_refresh_token_lifetime",
	"ext_id_token_lifetime", "pkceMandatory", "pkceSupportPlain", "bypassClientCredentials",
	"application_scopes", "backchannel_logout_uri", "token_type_extension",
}

// storeClient stores a client as the server does: several redirect URIs are one pattern.
func (s *fakeWSO2IS) storeClient(id string, body map[string]any) {
	delete(body, "ext_param_client_id")
	body["client_id"] = id
	if uris := body["redirect_uris"].([]any); len(uris) > 1 {
		all := make([]string, 0, len(uris))
		for _, u := range uris {
			all = append(all, u.(string))
		}
		body["redirect_uris"] = []any{"regexp=(" + strings.Join(all, "|") + ")"}
	}
	s.clients.Set(id, body)
}

func (s *fakeWSO2IS) register(w http.ResponseWriter, r *http.Request) {
	body := contract.ReadBody(s.t, r, append(wso2isClientFields, "ext_param_client_id!")...)
	id := body["ext_param_client_id"].(string)
	if !regexp.MustCompile(`^[a-zA-Z0-9_]{15,30}$`).MatchString(id) {
		writeWSO2ISError(w, http.StatusBadRequest, "invalid_client_metadata", "The client ID must match the pattern")
		return
	}
	if _, ok := s.clients.Get(id); ok {
		writeWSO2ISError(w, http.StatusConflict, "conflict", "Client id already exists")
		return
	}
	secret := seal.NewSecret().Reveal()
	s.Put(id, secret)
	body["client_secret"], body["client_secret_expires_at"] = secret, 0
	s.storeClient(id, body)
	s.writeClient(w, http.StatusCreated, id)
}

func (s *fakeWSO2IS) writeClient(w http.ResponseWriter, status int, id string) {
	client, ok := s.clients.Get(id)
	if !ok {
		writeWSO2ISError(w, http.StatusNotFound, "not_found", "Application not available for given client key: "+id)
		return
	}
	contract.WriteJSON(w, status, client)
}

func (s *fakeWSO2IS) getClient(w http.ResponseWriter, r *http.Request) {
	s.writeClient(w, http.StatusOK, r.PathValue("id"))
}

func (s *fakeWSO2IS) update(w http.ResponseWriter, r *http.Request) {
	id := r.PathValue("id")
	if _, ok := s.clients.Get(id); ok {
		s.storeClient(id, contract.ReadBody(s.t, r, append(wso2isClientFields, "client_id!", "client_secret")...))
	}
	s.getClient(w, r)
}

func (s *fakeWSO2IS) remove(w http.ResponseWriter, r *http.Request) {
	if !s.clients.Delete(r.PathValue("id")) {
		s.getClient(w, r)
		return
	}
	s.DropClient(r.PathValue("id"))
	w.WriteHeader(http.StatusNoContent)
}

func (s *fakeWSO2IS) rotateSecret(w http.ResponseWriter, r *http.Request) {
	id := r.PathValue("id")
	if _, ok := s.clients.Get(id); ok {
		secret := seal.NewSecret().Reveal()
		s.Put(id, secret)
		s.clients.Set(id, map[string]any{"client_secret": secret})
	}
	s.getClient(w, r)
}

func (s *fakeWSO2IS) addScope(w http.ResponseWriter, r *http.Request) {
	body := contract.ReadBody(s.t, r, "name!", "displayName!", "description", "bindings")
	if _, ok := s.scopes.Get(body["name"].(string)); ok {
		writeWSO2ISError(w, http.StatusConflict, "41002", "Scope already exists")
		return
	}
	s.scopes.Set(body["name"].(string), body)
	contract.WriteJSON(w, http.StatusCreated, body)
}

func (s *fakeWSO2IS) changeScope(w http.ResponseWriter, r *http.Request) {
	body := contract.ReadBody(s.t, r, "displayName!", "description", "bindings")
	if _, ok := s.scopes.Get(r.PathValue("name")); !ok {
		writeWSO2ISError(w, http.StatusNotFound, "41003", "Scope not found")
		return
	}
	s.scopes.Set(r.PathValue("name"), body)
	contract.WriteJSON(w, http.StatusOK, body)
}

func TestWSO2ISContract(t *testing.T) {
	t.Parallel()
	s, url := startWSO2IS(t)
	contract.Run(t, contract.Subject{
		Vendor: wso2is.Vendor5(), Server: url, Wrong: keymanagers.Settings{"Password": {"wrong-password"}},
		Scopes: []string{"orders"}, Roles: []string{"Internal/buyer"},
		Config: func(base string) keymanagers.Config {
			return keymanagers.Config{
				Issuer: base + "/oauth2/token", Settings: keymanagers.Settings{
					"Username": {"admin@corp.example"}, "Password": {wso2isPassword}, "enable_application_scopes": {"true"},
				},
				Endpoints: keymanagers.Endpoints{
					Token: base + "/oauth2/token", Introspect: base + "/oauth2/introspect", Revoke: base + "/oauth2/revoke",
					Register: base + "/keymanager-operations/dcr/register",
				},
			}
		},
		Client: keymanagers.Client{
			GrantTypes:   []string{"client_credentials", "authorization_code"},
			RedirectURIs: []string{"https://app.example/cb", "https://app.example/cb2"}, Scopes: []string{"orders"},
			Settings: keymanagers.Settings{"ext_application_token_lifetime": {"900"}, "pkceMandatory": {"true"}},
		},
		Changed: func(c *keymanagers.Client) { c.RedirectURIs = []string{"https://app.example/cb3"} },
		Foreign: func(_ *testing.T, id string) func() bool {
			return s.clients.WatchField(id, "backchannel_logout_uri", "https://app.example/out")
		},
	})
}
