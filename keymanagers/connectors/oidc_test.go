package connectors_test

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/oidc"
	"github.com/keyraft/keyraft/keymanagers/contract"
)

// fakeOIDC strictly implements RFC 7591 and RFC 7592. It rotates the registration access token in each
// response. A PUT drops omitted fields and must not contain server-managed fields.
type fakeOIDC struct {
	contract.OAuth
	t                  *testing.T
	mu                 sync.Mutex
	clients            map[string]map[string]any
	registrationTokens map[string]string // registration access token of a client
}

const initialAccessToken = "initial-access-token"

func startOIDC(t *testing.T) (*fakeOIDC, string) {
	s := &fakeOIDC{t: t, clients: map[string]map[string]any{}, registrationTokens: map[string]string{}}
	s.Put("keyraft", "keyraft's secret: +/&")
	mux := http.NewServeMux()
	mux.HandleFunc("/token", s.HandleToken)
	mux.HandleFunc("/introspect", s.HandleIntrospect)
	mux.HandleFunc("/revoke", s.HandleRevoke)
	mux.HandleFunc("POST /register", s.register)
	mux.HandleFunc("/register/{id}", s.manageClient)
	mux.Handle("/", contract.FailUnexpected(t))
	h := httptest.NewServer(mux)
	t.Cleanup(h.Close)
	return s, h.URL
}

func (s *fakeOIDC) register(w http.ResponseWriter, r *http.Request) {
	if _, scope, ok := s.LookupBearer(r); r.Header.Get("Authorization") != "Bearer "+initialAccessToken && (!ok || scope != "register") {
		contract.WriteError(w, http.StatusUnauthorized, "invalid_token", "Registration needs an initial access token")
		return
	}
	client := contract.ReadBody(s.t, r, "client_name!", "grant_types!", "redirect_uris!", "response_types!",
		"scope", "token_endpoint_auth_method", "application_type", "jwks_uri")
	id, secret := "c-"+seal.NewSecret().Reveal()[:10], seal.NewSecret().Reveal()
	client["client_id"], client["client_secret"], client["client_secret_expires_at"] = id, secret, 0
	s.mu.Lock()
	s.clients[id] = client
	s.mu.Unlock()
	s.Put(id, secret)
	s.writeClient(w, r, http.StatusCreated, id)
}

func (s *fakeOIDC) writeClient(w http.ResponseWriter, r *http.Request, status int, id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	answer := maps.Clone(s.clients[id])
	s.registrationTokens[id] = seal.NewSecret().Reveal()
	answer["registration_access_token"], answer["registration_client_uri"] = s.registrationTokens[id], "http://"+r.Host+"/register/"+id
	contract.WriteJSON(w, status, answer)
}

func (s *fakeOIDC) manageClient(w http.ResponseWriter, r *http.Request) {
	id := r.PathValue("id")
	s.mu.Lock()
	own, old := s.registrationTokens[id], s.clients[id]
	s.mu.Unlock()
	if own == "" || r.Header.Get("Authorization") != "Bearer "+own {
		contract.WriteError(w, http.StatusUnauthorized, "invalid_token", "")
		return
	}

	switch r.Method {
	case http.MethodGet:
	case http.MethodDelete:
		s.mu.Lock()
		delete(s.clients, id)
		delete(s.registrationTokens, id)
		s.mu.Unlock()
		s.DropClient(id)
		w.WriteHeader(http.StatusNoContent)
		return
	case http.MethodPut:
		next := contract.ReadBody(s.t, r, "client_id!", "client_secret", "client_name!", "grant_types!",
			"redirect_uris!", "response_types!", "scope", "token_endpoint_auth_method", "application_type", "jwks_uri", "logo_uri")
		if next["client_id"] != id || next["client_secret"] != nil && next["client_secret"] != old["client_secret"] {
			contract.WriteError(w, http.StatusBadRequest, "invalid_client_metadata", "not the values of this client")
			return
		}

		next["client_secret"] = old["client_secret"]
		s.mu.Lock()
		s.clients[id] = next
		s.mu.Unlock()
	default:
		w.WriteHeader(http.StatusMethodNotAllowed)
		return
	}

	s.writeClient(w, r, http.StatusOK, id)
}

func (s *fakeOIDC) changeExternally(_ *testing.T, id string) func() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clients[id]["logo_uri"] = "https://app.example/logo.png"
	return func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.clients[id]["logo_uri"] == "https://app.example/logo.png"
	}
}

func oidcSubject(s *fakeOIDC, url string, settings, badSettings keymanagers.Settings) contract.Subject {
	return contract.Subject{
		Vendor: oidc.Vendor(), Server: url, Wrong: badSettings, Foreign: s.changeExternally, Nameless: true, Scopes: []string{"read"},
		Config: func(base string) keymanagers.Config {
			return keymanagers.Config{Settings: settings, Endpoints: keymanagers.Endpoints{
				Token: base + "/token", Introspect: base + "/introspect", Revoke: base + "/revoke", Register: base + "/register",
			}}
		},
		Client: keymanagers.Client{
			GrantTypes: []string{"client_credentials", "authorization_code"}, RedirectURIs: []string{"https://app.example/cb"},
			Scopes:   []string{"read"},
			Settings: keymanagers.Settings{"token_endpoint_auth_method": {"client_secret_post"}},
		},
		Changed: func(c *keymanagers.Client) { c.RedirectURIs = append(c.RedirectURIs, "https://app.example/cb2") },
	}
}

// TestOIDCContract runs the contract with a connection client that registers others using its own token.
func TestOIDCContract(t *testing.T) {
	t.Parallel()
	s, url := startOIDC(t)
	contract.Run(t, oidcSubject(s, url,
		keymanagers.Settings{"client_id": {"keyraft"}, "client_secret": {"keyraft's secret: +/&"}, "registration_scope": {"register"}},
		keymanagers.Settings{"client_secret": {"wrong-secret"}}))
}

// TestOIDCInitialAccessToken runs the contract with an initial access token for registration.
func TestOIDCInitialAccessToken(t *testing.T) {
	t.Parallel()
	s, url := startOIDC(t)
	x := oidcSubject(s, url, keymanagers.Settings{
		"initial_access_token": {initialAccessToken}, "client_id": {"keyraft"}, "client_secret": {"keyraft's secret: +/&"},
	}, nil)
	contract.Run(t, x)
}

func TestOIDCSecondsAreParsedLeniently(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]oidc.Seconds{
		`300`: 300, `"3599"`: 3599, `299.5`: 299, `null`: 0, `-1`: 0, `1e30`: 366 * 86400, `"soon"`: 0, `"NaN"`: 0,
	} {
		var got oidc.Seconds
		err := got.UnmarshalJSON([]byte(text))
		require.NoError(t, err, text)
		assert.Equal(t, want, got, text)
	}
	assert.True(t, strings.HasPrefix(oidc.Seconds(60).Duration().String(), "1m"), "sixty seconds are a minute")
}

func TestAnEmptyListInAnAnswerEmptiesTheClients(t *testing.T) {
	t.Parallel()
	had := keymanagers.Client{Scopes: []string{"pay"}, Settings: keymanagers.Settings{"default_scopes": {"pay"}}}
	fields := []keymanagers.Field{{Name: "default_scopes", Multiple: true}}
	left := had.WithAnswer(oidc.Metadata{"scope": "", "default_scopes": []any{}}.ToClient(fields))
	assert.Empty(t, left.Scopes)
	assert.Empty(t, left.Settings["default_scopes"])
	assert.Equal(t, had, had.WithAnswer(oidc.Metadata{}.ToClient(fields)), "an answer without them says nothing")
}
