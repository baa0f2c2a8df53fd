package interop

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/keycloak"
	"github.com/keyraft/keyraft/keymanagers/connectors/oidc"
	"github.com/keyraft/keyraft/keymanagers/contract"
	"github.com/keyraft/keyraft/loadtest/peers"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestKeycloak starts one real Keycloak for all subtests.
func TestKeycloak(t *testing.T) {
	testsuite.Join(t, "keycloak")
	requirePrograms(t, "java", "mvn")
	t.Parallel() // with OpenAM, because both mostly wait

	r := startPeer(t, peers.NewKeycloak())
	server := &keycloakRealm{URL: r.URL, secret: r.ClientSecret()}

	t.Run("the check tells the truth", func(t *testing.T) { // first, while the realm has its default scopes
		p, web := server.thirdParty(), server.prepareProof(t)
		server.addUser(t, "ann")
		newScenario(t).prove(candidate{
			name: "Keycloak 26.7.3", kind: p.kind, issuer: p.issuer, connection: p.connection, web: web,
			login: &login{"ann", url.Values{"username": {"ann"}, "password": {storyPassword}, "accept": {"Yes"}}},
		})
	})

	t.Run("the connector holds its contract", func(t *testing.T) { contract.Run(t, server.subject(t)) })
	t.Run("so does the generic one, by the standards alone", func(t *testing.T) { contract.Run(t, server.genericSubject(t)) })
	t.Run("a private key takes the place of the secret", server.testPrivateKey)
	t.Run("a key gets no more than it was given", server.testKeys)
	t.Run("a subscription is all that a key needs", server.testPreparation)

	t.Run("one story at the built-in key manager", func(t *testing.T) {
		s := newScenario(t)
		s.tellStory(s.builtIn())
	})

	t.Run("the same story at Keycloak", func(t *testing.T) {
		s := newScenario(t)
		s.tellStory(server.addTo(s))
	})

	t.Run("a new version costs the callers of the old one nothing", func(t *testing.T) {
		s := newScenario(t)
		s.tellVersionStory(s.builtIn(), server.addTo(s))
	})

	t.Run("a short folder sets it up", server.testFolder)
	t.Run("it is both identity provider and key manager", server.testBothRoles)
	t.Run("a revocation needs no right to its users", server.testWithoutRights)
	t.Run("from its URL to the last client", func(t *testing.T) { newScenario(t).testLifecycle(server.thirdParty()) })

	env := []string{"KEYCLOAK_URL=" + r.URL, "KEYCLOAK_SECRET=" + server.secret.Reveal(), "KEYRAFT_BIN=" + testsuite.Keyraft(t)}
	t.Run("its users sign in here, and ours there", func(t *testing.T) {
		requirePrograms(t, "node", chromium())
		requireNodeModules(t, "browser")
		runNode(t, "browser", append(start(t).env(), env...), "keycloak.mjs")
	})

	t.Run("three roles publish an API, subscribe to it and call it", func(t *testing.T) {
		requirePrograms(t, "node", chromium())
		requireNodeModules(t, "browser")
		runNode(t, "browser", append(startWithMail(t), env...), "three-roles.mjs")
	})
}

// startPeer starts another vendor's server. Downloads are cached for all clones of the repository.
func startPeer(t *testing.T, peer *peers.Peer) *peers.Running {
	t.Helper()
	cache, err := os.UserCacheDir()
	require.NoError(t, err)
	from := peers.Folders{Source: "../../loadtest/peers", Cache: filepath.Join(cache, "keyraft", "peers"), Data: t.TempDir()}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()
	require.NoError(t, peer.Prepare(ctx, from))
	r, err := peer.Start(ctx, from, -1)
	require.NoError(t, err)
	t.Cleanup(func() {
		r.Stop()
		if !t.Failed() {
			_, _ = os.Remove(r.Log), os.Remove(r.Log+".out")
		}
	})
	return r
}

// keycloakRealm is the realm defined in loadtest/peers/keycloak/keyraft-realm.json.
type keycloakRealm struct {
	URL    string
	secret seal.Secret // of the client keyraft
}

const realmPath = "/realms/keyraft"

func (r *keycloakRealm) config(base string) keymanagers.Config {
	at := base + realmPath + "/protocol/openid-connect"
	return keymanagers.Config{
		Issuer: base + realmPath, Settings: keymanagers.Settings{"client_id": {"keyraft"}, "client_secret": {r.secret.Reveal()}},
		Endpoints: keymanagers.Endpoints{
			Token: at + "/token", Introspect: at + "/token/introspect", Revoke: at + "/revoke",
			Register: base + realmPath + "/clients-registrations/openid-connect",
		},
	}
}

func (r *keycloakRealm) thirdParty() thirdParty {
	return thirdParty{
		kind: "keycloak", issuer: r.URL + realmPath, connection: map[string]any{"client_id": "keyraft", "client_secret": r.secret.Reveal()},
		rotate: func(t *testing.T) bool {
			r.call(t, http.MethodPost, "/components", map[string]any{
				"name": "next", "providerId": "rsa-generated", "providerType": "org.keycloak.keys.KeyProvider",
				"config": map[string][]string{"priority": {"1000"}, "algorithm": {"RS256"}, "keySize": {"2048"}},
			}, nil)
			return true
		},
	}
}

func (r *keycloakRealm) subject(t *testing.T) contract.Subject {
	return contract.Subject{
		Vendor: keycloak.Vendor(), Server: r.URL, Wrong: keymanagers.Settings{"client_secret": {"wrong-secret"}}, Config: r.config,
		Client: keymanagers.Client{
			GrantTypes: []string{"authorization_code", "client_credentials"}, RedirectURIs: []string{"https://app.example/cb"},
			Scopes:   []string{r.ensureAudienceScope(t)},
			Settings: keymanagers.Settings{"token_endpoint_auth_method": {"client_secret_basic"}},
		},
		Changed: func(c *keymanagers.Client) {
			c.GrantTypes, c.RedirectURIs, c.Scopes = []string{"client_credentials"}, []string{"https://app.example/cb2"}, nil
			c.Settings = keymanagers.Settings{"tls_client_certificate_bound_access_tokens": {"true"}}
		},
		Foreign: r.changeExternally,
		NewUser: r.addOfflineUser,
		Roles:   []string{"buyer"},
		NoRole:  "clerk",
	}
}

// genericSubject tests Keycloak with the generic OIDC connector. Its clients request a scope that lets
// Keyraft introspect their tokens. Keycloak also enables refresh tokens for every client that uses codes.
func (r *keycloakRealm) genericSubject(t *testing.T) contract.Subject {
	x := r.subject(t)
	x.Vendor = oidc.Vendor()
	x.Nameless = true
	x.Roles = nil
	x.NoRole = ""
	x.Scopes = x.Client.Scopes
	r.addOptionalScope(t, x.Scopes[0])
	x.Client.GrantTypes = []string{"authorization_code", "client_credentials", "refresh_token"}
	x.Client.Settings = keymanagers.Settings{"token_endpoint_auth_method": {"client_secret_post"}}
	x.Changed = func(c *keymanagers.Client) { c.RedirectURIs = []string{"https://app.example/cb2"} }
	return x
}

// testPrivateKey introspects as a client with the authenticator "Signed JWT".
func (r *keycloakRealm) testPrivateKey(t *testing.T) {
	var keys [2]jose.JSONWebKey
	for i := range keys {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		require.NoError(t, err)
		keys[i] = jose.JSONWebKey{Key: key, KeyID: "k1", Use: "sig", Algorithm: "ES256"}
	}

	public, err := keys[0].Public().MarshalJSON()
	require.NoError(t, err)
	r.call(t, http.MethodPost, "/clients", map[string]any{
		"clientId": "signer", "clientAuthenticatorType": "client-jwt", "serviceAccountsEnabled": true,
		"attributes": map[string]string{"use.jwks.string": "true", "jwks.string": `{"keys":[` + string(public) + `]}`},
	}, nil)

	for i, key := range keys {
		private, err := key.MarshalJSON()
		require.NoError(t, err)
		cfg := r.config(r.URL)
		cfg.HTTP = contract.NewHTTP(t)
		cfg.Settings = keymanagers.Settings{"client_id": {"signer"}, "private_key": {string(private)}}
		c, err := keycloak.Vendor().New(cfg)
		require.NoError(t, err)

		_, err = c.(keymanagers.Introspector).IntrospectToken(t.Context(), "unknown")
		require.Equal(t, i == 0, err == nil, "introspection with key %d: %v", i, err)

		server := oidc.Server{HTTP: cfg.HTTP, Endpoints: cfg.Endpoints}
		_, err = server.Token(t.Context(), oidc.OwnLogin(cfg, "client_id", "client_secret"), nil, nil)
		require.Equal(t, i == 0, err == nil, "a token with key %d: %v", i, err)
	}
}

// call uses the admin API as an administrator would.
func (r *keycloakRealm) call(t *testing.T, method, path string, body, out any) {
	t.Helper()
	h := contract.NewHTTP(t)
	server := oidc.Server{HTTP: h, Endpoints: r.config(r.URL).Endpoints}
	access := server.TokenAuth(oidc.Login{ID: "keyraft", Secret: r.secret}, nil, nil)
	err := h.Do(t.Context(), keymanagers.Call{Method: method, URL: r.URL + "/admin" + realmPath + path, Auth: access, JSON: body}, out)
	require.NoError(t, err, "%s %s at Keycloak", method, path)
}

// ensureAudienceScope makes a client scope that names Keyraft's client in the audience of tokens.
func (r *keycloakRealm) ensureAudienceScope(t *testing.T) string {
	t.Helper()
	const name = "asked-about"
	var all []struct{ Name string }
	r.call(t, http.MethodGet, "/client-scopes", nil, &all)
	if slices.ContainsFunc(all, func(s struct{ Name string }) bool { return s.Name == name }) {
		return name
	}
	r.call(t, http.MethodPost, "/client-scopes", map[string]any{
		"name": name, "protocol": "openid-connect", "attributes": map[string]string{"include.in.token.scope": "true"},
		"protocolMappers": []any{map[string]any{
			"name": "audience", "protocol": "openid-connect", "protocolMapper": "oidc-audience-mapper",
			"config": map[string]string{"included.client.audience": "keyraft", "access.token.claim": "true", "introspection.token.claim": "true"},
		}},
	}, nil)
	return name
}

// addOptionalScope makes a scope available to all clients. The registration service rejects other scopes.
func (r *keycloakRealm) addOptionalScope(t *testing.T, name string) {
	t.Helper()
	var all []struct{ ID, Name string }
	r.call(t, http.MethodGet, "/client-scopes", nil, &all)
	for _, s := range all {
		if s.Name == name {
			r.call(t, http.MethodPut, "/default-optional-client-scopes/"+s.ID, nil, nil)
		}
	}
}

// changeExternally changes a client's home page directly in Keycloak.
func (r *keycloakRealm) changeExternally(t *testing.T, id string) (still func() bool) {
	t.Helper()
	type client struct {
		ID      string `json:"id"`
		Client  string `json:"clientId"`
		BaseURL string `json:"baseUrl"`
	}
	read := func() client {
		t.Helper()
		var found []client
		r.call(t, http.MethodGet, "/clients?clientId="+url.QueryEscape(id), nil, &found)
		require.Len(t, found, 1, "client %q", id)
		return found[0]
	}
	c := read()
	c.BaseURL = "https://app.example/home"
	r.call(t, http.MethodPut, "/clients/"+c.ID, c, nil)
	return func() bool { return read().BaseURL == "https://app.example/home" }
}

// prepareProof makes the scopes of a candidate, and returns a client that only signs users in.
func (r *keycloakRealm) prepareProof(t *testing.T) appKey {
	t.Helper()
	var all []struct{ Name string }
	r.call(t, http.MethodGet, "/client-scopes", nil, &all)
	for _, name := range []string{"read", "write"} {
		if !slices.Contains(all, struct{ Name string }{name}) {
			r.call(t, http.MethodPost, "/client-scopes", map[string]any{"name": name, "protocol": "openid-connect"}, nil)
		}
	}
	web := appKey{Client: "only-for-users", Secret: seal.NewSecret().Reveal()}
	r.call(t, http.MethodPost, "/clients", map[string]any{"clientId": web.Client, "secret": web.Secret, "publicClient": false}, nil)
	return web
}
