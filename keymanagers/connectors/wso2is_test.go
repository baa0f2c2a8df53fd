package connectors_test

import (
	"crypto/rand"
	"encoding/base64"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/wso2is"
	"github.com/keyraft/keyraft/keymanagers/contract"
)

// fakeWSO2IS imitates the extension keymanager-operations (wso2-extensions/apim-km-wso2is, commit 0346eea) and the
// scope API (wso2-extensions/identity-inbound-auth-oauth, commit c4c32bb3). Comments name the class behind an answer.
type fakeWSO2IS struct {
	contract.OAuth
	t       *testing.T
	clients contract.Table
	scopes  contract.Table
	secrets contract.Table // by their ID

	hasPlainIDs    bool // as before version 1.2.26
	hasManySecrets bool // OAuth.MultipleClientSecrets
}

const wso2isPassword = "admin-of-wso2"

func startWSO2IS(t *testing.T, s *fakeWSO2IS) string {
	s.t = t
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
	mux.HandleFunc("GET "+dcr+"/{id}/secrets", s.requireAdmin(func(w http.ResponseWriter, _ *http.Request) {
		contract.WriteJSON(w, http.StatusOK, map[string]any{"count": len(s.secrets.All()), "list": s.secrets.All()})
	}))
	mux.HandleFunc("POST "+dcr+"/{id}/generate-secret", s.requireAdmin(func(w http.ResponseWriter, r *http.Request) {
		contract.WriteJSON(w, http.StatusCreated, s.addSecret(r.PathValue("id")))
	}))
	mux.HandleFunc("DELETE "+dcr+"/{id}/secrets/{secret}", s.requireAdmin(func(w http.ResponseWriter, r *http.Request) {
		id, _ := base64.URLEncoding.DecodeString(r.PathValue("secret"))
		assert.True(t, s.secrets.Delete(string(id)))
		s.acceptSecrets(r.PathValue("id"))
		w.WriteHeader(http.StatusNoContent)
	}))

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
	return h.URL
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
		if !s.hasPlainIDs { // DcrApiServiceImpl
			id, _ := base64.URLEncoding.DecodeString(r.PathValue("id"))
			r.SetPathValue("id", string(id))
		}
		h(w, r)
	}
}

func (s *fakeWSO2IS) addSecret(client string) map[string]any {
	secret := map[string]any{"id": rand.Text(), "client_id": client, "client_secret": seal.NewSecret().Reveal()}
	s.secrets.Set(secret["id"].(string), secret)
	s.acceptSecrets(client)
	return secret
}

func (s *fakeWSO2IS) acceptSecrets(client string) {
	var all []string
	for _, secret := range s.secrets.All() {
		all = append(all, secret["client_secret"].(string))
	}
	s.Put(client, all...)
}

// wso2isClientFields lists the fields of RegistrationRequest and UpdateRequest that connectors may send.
var wso2isClientFields = []string{
	"client_name!", "redirect_uris!", "grant_types", "ext_application_owner", "ext_application_token_lifetime",
	"ext_user_token_lifetime", "ext_refresh_token_lifetime",
	"ext_id_token_lifetime", "pkceMandatory", "pkceSupportPlain", "bypassClientCredentials",
	"application_scopes", "backchannel_logout_uri", "token_type_extension",
}

// storeClient stores a client as DCRMService does: several redirect URIs are one pattern, and none is an empty one.
func (s *fakeWSO2IS) storeClient(id string, body map[string]any) {
	delete(body, "ext_param_client_id")
	body["client_id"] = id
	if uris := body["redirect_uris"].([]any); len(uris) > 1 {
		all := make([]string, 0, len(uris))
		for _, u := range uris {
			all = append(all, u.(string))
		}
		body["redirect_uris"] = []any{"regexp=(" + strings.Join(all, "|") + ")"}
	} else if len(uris) == 0 {
		body["redirect_uris"] = []any{""}
	}
	s.clients.Set(id, body)
}

func (s *fakeWSO2IS) register(w http.ResponseWriter, r *http.Request) {
	body := contract.ReadBody(s.t, r, append(wso2isClientFields, "ext_param_client_id!")...)
	assert.Equal(s.t, "nobody", body["ext_application_owner"], "a client has the permissions of its owner")
	assert.Equal(s.t, "JWT", body["token_type_extension"], "the server's default is opaque")
	id := body["ext_param_client_id"].(string)
	if !regexp.MustCompile(`^[a-zA-Z0-9_]{15,30}$`).MatchString(id) {
		writeWSO2ISError(w, http.StatusBadRequest, "invalid_client_metadata", "The client ID must match the pattern")
		return
	}
	if _, ok := s.clients.Get(id); ok { // ExtendedDCRMUtils maps every conflict to 400
		writeWSO2ISError(w, http.StatusBadRequest, "invalid_client_metadata", "Client id already exists")
		return
	}
	secret := seal.NewSecret().Reveal()
	s.Put(id, secret)
	if s.hasManySecrets {
		secret = s.addSecret(id)["client_secret"].(string)
	}
	body["client_secret"], body["client_secret_expires_at"] = secret, 0
	s.storeClient(id, body)
	s.writeClient(w, http.StatusCreated, id)
}

func (s *fakeWSO2IS) writeClient(w http.ResponseWriter, status int, id string) {
	client, ok := s.clients.Get(id)
	if !ok { // ExtendedDCRMUtils maps every code that starts with NOT_FOUND_ to 401
		w.WriteHeader(http.StatusUnauthorized)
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

// rotateSecret answers as DcrApiServiceImpl does.
func (s *fakeWSO2IS) rotateSecret(w http.ResponseWriter, r *http.Request) {
	id := r.PathValue("id")
	switch _, ok := s.clients.Get(id); {
	case s.hasManySecrets:
		writeWSO2ISError(w, http.StatusBadRequest, "60101", "Several client secrets are enabled")
	case !ok:
		w.WriteHeader(http.StatusInternalServerError)
	default:
		secret := seal.NewSecret().Reveal()
		s.Put(id, secret)
		s.clients.Set(id, map[string]any{"client_secret": secret})
		s.getClient(w, r)
	}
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
	for name, s := range map[string]*fakeWSO2IS{"encoded IDs": {}, "plain IDs": {hasPlainIDs: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			contract.Run(t, wso2isSubject(s, startWSO2IS(t, s)))
		})
	}
}

func TestWSO2ISRotationLeavesOneOfSeveralSecrets(t *testing.T) {
	t.Parallel()
	s := &fakeWSO2IS{hasManySecrets: true}
	subject := wso2isSubject(s, startWSO2IS(t, s))
	c := connect(t, subject, subject.Config(subject.Server))
	client, err := c.Create(t.Context(), keymanagers.Client{Name: "quiz", GrantTypes: []string{"client_credentials"}})
	require.NoError(t, err)
	next, err := c.(keymanagers.SecretRotator).RotateSecret(t.Context(), client)
	require.NoError(t, err)
	_, err = c.(keymanagers.TokenIssuer).Token(t.Context(), next, nil)
	require.NoError(t, err)
	_, err = c.(keymanagers.TokenIssuer).Token(t.Context(), client, nil)
	assert.Error(t, err, "the old secret")
}

func wso2isSubject(s *fakeWSO2IS, url string) contract.Subject {
	return contract.Subject{
		Vendor: wso2is.Vendor5(), Server: url, Wrong: keymanagers.Settings{"Password": {"wrong-password"}},
		Scopes: []string{"orders"}, Roles: []string{"Internal/buyer"},
		Config: func(base string) keymanagers.Config {
			return keymanagers.Config{
				Issuer: base + "/oauth2/token", Settings: keymanagers.Settings{
					"Username": {"admin@corp.example"}, "Password": {wso2isPassword}, "enable_application_scopes": {"true"},
					"client_owner": {"nobody@carbon.super"},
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
	}
}

// ExtendedDCRMUtils copies a client's application_scopes into every answer.
func TestWSO2ISShowsThatAClientHasLostItsScopes(t *testing.T) {
	t.Parallel()
	s := &fakeWSO2IS{}
	subject := wso2isSubject(s, startWSO2IS(t, s))
	c := connect(t, subject, subject.Config(subject.Server))
	client, err := c.Create(t.Context(), keymanagers.Client{Name: "quiz", GrantTypes: []string{"client_credentials"}})
	require.NoError(t, err)
	for _, scopes := range [][]string{{"orders"}, {}} {
		s.clients.Set(client.ID, map[string]any{"application_scopes": scopes})
		read, err := c.Read(t.Context(), client)
		require.NoError(t, err)
		assert.Equal(t, scopes, read.Scopes)
	}
}
