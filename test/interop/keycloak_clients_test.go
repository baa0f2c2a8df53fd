package interop

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/keycloak"
	"github.com/keyraft/keyraft/keymanagers/connectors/oidc"
	"github.com/keyraft/keyraft/keymanagers/contract"
)

const (
	keycloakCallback = "https://app.example/cb"
	keycloakPassword = "correct horse"
)

// keycloakKeys makes clients with the connector, and looks at what Keycloak lets them do.
type keycloakKeys struct {
	*keycloakRealm
	*keycloak.Connector
}

func (r *keycloakRealm) testKeys(t *testing.T) {
	for name, test := range map[string]func(*keycloakKeys, *testing.T){
		"users are asked for consent":            (*keycloakKeys).testConsent,
		"tokens have only the roles of scopes":   (*keycloakKeys).testRoles,
		"a password does not end consent":        (*keycloakKeys).testPassword,
		"a mapped client keeps its own settings": (*keycloakKeys).testMapped,
		"a failed update gives nothing":          (*keycloakKeys).testFailedUpdate,
		"removed settings are gone":              (*keycloakKeys).testRemovals,
	} {
		t.Run(name, func(t *testing.T) {
			cfg := r.config(r.URL)
			cfg.HTTP = contract.NewHTTP(t)
			c, err := keycloak.New(cfg)
			require.NoError(t, err)
			test(&keycloakKeys{r, c.(*keycloak.Connector)}, t)
		})
	}
}

func (k *keycloakKeys) create(t *testing.T, scopes []string, grants ...string) keymanagers.Client {
	t.Helper()
	want := keymanagers.Client{Name: "key_" + rand.Text(), GrantTypes: grants, RedirectURIs: []string{keycloakCallback}, Scopes: scopes}
	got, err := k.Create(t.Context(), want)
	require.NoError(t, err)
	want.ID = got.ID
	want.Secret = got.Secret
	t.Cleanup(func() { assert.NoError(t, k.Delete(context.WithoutCancel(t.Context()), want)) })
	return want
}

func (k *keycloakKeys) update(t *testing.T, want keymanagers.Client) {
	t.Helper()
	_, err := k.Update(t.Context(), want)
	require.NoError(t, err)
}

func (k *keycloakKeys) readClient(t *testing.T, id string) map[string]any {
	t.Helper()
	var found []map[string]any
	k.call(t, http.MethodGet, "/clients?clientId="+url.QueryEscape(id), nil, &found)
	require.Len(t, found, 1)
	return found[0]
}

// addUser makes a user with realm roles, who may also read the realm's clients. It returns her name and her ID.
func (k *keycloakKeys) addUser(t *testing.T, roles ...string) (name, id string) {
	t.Helper()
	name = strings.ToLower(rand.Text())
	k.call(t, http.MethodPost, "/users", map[string]any{
		"username": name, "enabled": true, "email": name + "@example.com", "firstName": "A", "lastName": "B",
		"credentials": []any{map[string]any{"type": "password", "value": keycloakPassword}},
	}, nil)
	var users []struct{ ID string }
	k.call(t, http.MethodGet, "/users?username="+name, nil, &users)
	require.Len(t, users, 1)
	give := func(from, to string) {
		var role map[string]any
		k.call(t, http.MethodGet, from, nil, &role)
		k.call(t, http.MethodPost, "/users/"+users[0].ID+"/role-mappings"+to, []any{role}, nil)
	}
	management := "/clients/" + k.readClient(t, "realm-management")["id"].(string)
	give(management+"/roles/view-clients", management)
	for _, role := range roles {
		give("/roles/"+role, "/realm")
	}
	return name, users[0].ID
}

// keycloakBrowser keeps a user's cookies, and stops at the client's redirect URI.
type keycloakBrowser struct {
	http.Client
	realm string
}

// secureJar sends secure cookies without TLS, as browsers do on a loopback address.
type secureJar struct{ http.CookieJar }

func (j secureJar) Cookies(u *url.URL) []*http.Cookie {
	secure := *u
	secure.Scheme = "https"
	return j.CookieJar.Cookies(&secure)
}

// signIn returns a browser in which the user has a session.
func (k *keycloakKeys) signIn(t *testing.T, user string) *keycloakBrowser {
	t.Helper()
	jar, err := cookiejar.New(nil)
	require.NoError(t, err)
	b := &keycloakBrowser{realm: k.URL + realmPath}
	b.Jar = secureJar{jar}
	b.CheckRedirect = func(r *http.Request, _ []*http.Request) error {
		if !strings.HasPrefix(r.URL.String(), k.URL) {
			return http.ErrUseLastResponse
		}
		return nil
	}
	first := rand.Text()
	k.call(t, http.MethodPost, "/clients", map[string]any{"clientId": first, "redirectUris": []string{keycloakCallback}}, nil)
	_, page := b.authorize(t, first, "openid", "login")
	require.NotEmpty(t, b.submit(t, page, url.Values{"username": {user}, "password": {keycloakPassword}}).Get("code"))
	return b
}

// authorize returns the parameters that reach the redirect URI, or else the page that the user sees.
func (b *keycloakBrowser) authorize(t *testing.T, client, scope, prompt string) (answer url.Values, page string) {
	t.Helper()
	query := url.Values{
		"client_id": {client}, "response_type": {"code"}, "redirect_uri": {keycloakCallback}, "scope": {scope}, "prompt": {prompt},
	}
	return b.send(t, http.MethodGet, b.realm+"/protocol/openid-connect/auth?"+query.Encode(), nil)
}

func (b *keycloakBrowser) submit(t *testing.T, page string, form url.Values) url.Values {
	t.Helper()
	action := regexp.MustCompile(`action="[^"]*(/login-actions/[^"]+)"`).FindStringSubmatch(page)
	require.NotNil(t, action, "no form in the page %q", page)
	answer, _ := b.send(t, http.MethodPost, b.realm+html.UnescapeString(action[1]), form)
	return answer
}

func (b *keycloakBrowser) send(t *testing.T, method, at string, form url.Values) (answer url.Values, page string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, at, strings.NewReader(form.Encode()))
	require.NoError(t, err)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	resp, err := b.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	to, err := url.Parse(resp.Header.Get("Location"))
	require.NoError(t, err)
	return to.Query(), string(body)
}

func (b *keycloakBrowser) needsConsent(t *testing.T, c keymanagers.Client) bool {
	t.Helper()
	answer, _ := b.authorize(t, c.ID, "openid", "none")
	if answer.Has("code") {
		return false
	}
	require.Contains(t, []string{"consent_required", "interaction_required"}, answer.Get("error"))
	return true
}

// keycloakToken is an access token with its claims.
type keycloakToken struct {
	raw   string
	Sub   string       `json:"sub"`
	Azp   string       `json:"azp"`
	Scope string       `json:"scope"`
	Aud   jwt.Audience `json:"aud"`
	Realm struct {
		Roles []string `json:"roles"`
	} `json:"realm_access"`
	Origins []string `json:"allowed-origins"`
}

func (k *keycloakKeys) getToken(t *testing.T, c keymanagers.Client, form url.Values) (token keycloakToken) {
	t.Helper()
	form.Set("client_id", c.ID)
	form.Set("client_secret", c.Secret.Reveal())
	_, body := (&keycloakBrowser{}).send(t, http.MethodPost, k.config(k.URL).Endpoints.Token, form)
	var answer struct {
		Token string `json:"access_token"`
	}
	require.NoError(t, json.Unmarshal([]byte(body), &answer))
	parsed, err := jwt.ParseSigned(answer.Token, []jose.SignatureAlgorithm{jose.RS256})
	require.NoError(t, err, body)
	require.NoError(t, parsed.UnsafeClaimsWithoutVerification(&token))
	token.raw = answer.Token
	return token
}

func (k *keycloakKeys) testConsent(t *testing.T) {
	user, _ := k.addUser(t)
	b := k.signIn(t, user)
	assert.True(t, b.needsConsent(t, k.create(t, nil, "authorization_code")), "a new key")

	c := k.create(t, nil, "client_credentials")
	c.GrantTypes = []string{"authorization_code", "client_credentials"}
	k.update(t, c)
	assert.True(t, b.needsConsent(t, c), "after an update has added the grant")
	k.getToken(t, c, url.Values{"grant_type": {"client_credentials"}})

	c.Settings = keymanagers.Settings{"skip_consent": {"true"}}
	k.update(t, c)
	assert.False(t, b.needsConsent(t, c), "with skip_consent")
	c.Settings = nil
	k.update(t, c)
	assert.True(t, b.needsConsent(t, c), "after skip_consent is removed")

	// Keycloak 26.7.3 shows the page only if it has something to list (AuthenticationManager.getClientScopesToApproveOnConsentScreen).
	at := "/clients/" + k.readClient(t, c.ID)["id"].(string) + "/default-client-scopes"
	var defaults []struct{ ID string }
	k.call(t, http.MethodGet, at, nil, &defaults)
	for _, scope := range defaults {
		k.call(t, http.MethodDelete, at+"/"+scope.ID, nil, nil)
	}
	assert.True(t, b.needsConsent(t, c), "without default scopes")
}

// Keycloak 26.7.3 gives a new client all roles of its users unless it is told otherwise ("Full scope allowed" in the Server
// Administration Guide).
func (k *keycloakKeys) testRoles(t *testing.T) {
	require.NoError(t, k.PutScope(t.Context(), "purchase", "Buy", []string{"buyer"}))
	c := k.create(t, []string{"purchase"}, "authorization_code")
	for _, roles := range [][]string{{"buyer"}, nil} {
		user, id := k.addUser(t, roles...)
		b := k.signIn(t, user)
		answer, page := b.authorize(t, c.ID, "openid purchase", "")
		if !answer.Has("code") {
			code := regexp.MustCompile(`name="code" value="([^"]+)"`).FindStringSubmatch(page)
			require.NotNil(t, code, page)
			answer = b.submit(t, page, url.Values{"code": {code[1]}, "accept": {"Yes"}})
		}
		token := k.getToken(t, c, url.Values{"grant_type": {"authorization_code"}, "code": answer["code"], "redirect_uri": {keycloakCallback}})
		assert.Equal(t, roles != nil, slices.Contains(strings.Fields(token.Scope), "purchase"), "scope %q for the roles %q", token.Scope, roles)
		assert.Equal(t, roles, token.Realm.Roles)
		assert.Equal(t, jwt.Audience{"keyraft"}, token.Aud)
		assert.Equal(t, c.ID, token.Azp)
		assert.Equal(t, id, token.Sub)
		about, err := k.IntrospectToken(t.Context(), token.raw)
		require.NoError(t, err)
		assert.Equal(t, token.Scope, about.Claims["scope"])

		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, k.URL+"/admin"+realmPath+"/clients", nil)
		require.NoError(t, err)
		req.Header.Set("Authorization", "Bearer "+token.raw)
		resp, err := b.Do(req)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		assert.Equal(t, http.StatusForbidden, resp.StatusCode, "the admin API")
	}
}

// Keycloak 26.7.3 refuses the password grant to a client that requires consent (ResourceOwnerPasswordCredentialsGrantType).
func (k *keycloakKeys) testPassword(t *testing.T) {
	user, _ := k.addUser(t)
	login := url.Values{"grant_type": {"password"}, "username": {user}, "password": {keycloakPassword}}
	assert.Empty(t, k.getToken(t, k.create(t, nil, "password"), login).Realm.Roles)

	c := k.create(t, nil, "authorization_code")
	c.GrantTypes = []string{"authorization_code", "password"}
	_, err := k.Update(t.Context(), c)
	assert.ErrorAs(t, err, new(*validation.FieldError))
	assert.True(t, k.signIn(t, user).needsConsent(t, c))

	c.GrantTypes = []string{"password"}
	_, err = k.Update(t.Context(), c)
	assert.ErrorAs(t, err, new(*validation.FieldError), "logins under way would lose the consent page")
	c.Settings = keymanagers.Settings{"skip_consent": {"true"}}
	k.update(t, c)
	k.getToken(t, c, login)
}

func (k *keycloakKeys) testMapped(t *testing.T) {
	user, _ := k.addUser(t)
	b, id := k.signIn(t, user), rand.Text()
	uris := []string{keycloakCallback, "https://app.example/old"}
	k.call(t, http.MethodPost, "/clients", map[string]any{"clientId": id, "redirectUris": uris}, nil)
	c, err := k.Read(t.Context(), keymanagers.Client{ID: id})
	require.NoError(t, err)
	c.Mapped = true
	c.RedirectURIs = []string{keycloakCallback}
	k.update(t, c)
	assert.False(t, b.needsConsent(t, c))
	assert.Equal(t, true, k.readClient(t, id)["fullScopeAllowed"])

	c.RedirectURIs = append(c.RedirectURIs, "https://other.example/cb")
	k.update(t, c)
	assert.True(t, b.needsConsent(t, c))
	assert.Equal(t, false, k.readClient(t, id)["fullScopeAllowed"])
}

func (k *keycloakKeys) testFailedUpdate(t *testing.T) {
	require.NoError(t, k.PutScope(t.Context(), "payroll", "Pay", nil))
	c := k.create(t, nil, "client_credentials")
	c.GrantTypes = []string{"authorization_code"}
	c.Scopes = []string{"payroll"}
	c.RedirectURIs = []string{keycloakCallback + "#part"} // Keycloak refuses a fragment
	_, err := k.Update(t.Context(), c)
	require.ErrorIs(t, err, keymanagers.ErrRefused)
	assert.NotContains(t, k.readClient(t, c.ID)["optionalClientScopes"], "payroll")
}

// In Keycloak 26.7.3, a PUT merges attributes, and a new client without web origins gets a fixed copy of those of its redirect
// URIs (RepresentationToModel, OIDCLoginProtocolFactory).
func (k *keycloakKeys) testRemovals(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	jwk := jose.JSONWebKey{Key: key, KeyID: "k1", Use: "sig", Algorithm: "ES256"}
	keys := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		contract.WriteJSON(w, http.StatusOK, jose.JSONWebKeySet{Keys: []jose.JSONWebKey{jwk.Public()}})
	}))
	defer keys.Close()
	private, err := jwk.MarshalJSON()
	require.NoError(t, err)

	c := k.create(t, nil, "client_credentials")
	cfg := k.config(k.URL)
	cfg.HTTP = contract.NewHTTP(t)
	cfg.Settings = keymanagers.Settings{"client_id": {c.ID}, "private_key": {string(private)}}
	useKey := func() error {
		server := oidc.Server{HTTP: cfg.HTTP, Endpoints: cfg.Endpoints}
		_, err := server.Token(t.Context(), oidc.OwnLogin(cfg, "client_id", "client_secret"), nil, nil)
		return err
	}
	c.Settings = keymanagers.Settings{"token_endpoint_auth_method": {"private_key_jwt"}, "jwks_uri": {keys.URL}}
	k.update(t, c)
	require.NoError(t, useKey())
	delete(c.Settings, "jwks_uri")
	k.update(t, c)
	assert.Error(t, useKey(), "the key of the removed key set")
	assert.NotContains(t, k.readClient(t, c.ID)["attributes"], "jwks.url")

	c.Settings = keymanagers.Settings{"tls_client_certificate_bound_access_tokens": {"true"}}
	c.GrantTypes = []string{
		"authorization_code", "implicit", "refresh_token", "urn:ietf:params:oauth:grant-type:device_code",
		"urn:openid:params:grant-type:ciba", "urn:ietf:params:oauth:grant-type:token-exchange",
	}
	k.update(t, c)
	c.Settings = nil
	c.GrantTypes = []string{"client_credentials"}
	c.RedirectURIs = nil
	got, err := k.Update(t.Context(), c)
	require.NoError(t, err)
	assert.Equal(t, c.GrantTypes, got.GrantTypes)
	assert.Empty(t, got.RedirectURIs)
	require.Equal(t, keymanagers.Settings{"tls_client_certificate_bound_access_tokens": {"false"}}, got.Settings)

	c.RedirectURIs = []string{"https://new.example/cb"}
	k.update(t, c)
	assert.Equal(t, []string{"https://new.example"}, k.getToken(t, c, url.Values{"grant_type": {"client_credentials"}}).Origins)
}
