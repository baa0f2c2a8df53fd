package interop

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/forgerock"
	"github.com/keyraft/keyraft/keymanagers/connectors/openam"
	"github.com/keyraft/keyraft/keymanagers/contract"
	"github.com/keyraft/keyraft/loadtest/peers"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestOpenAM sets up a real OpenAM, as its own configuration tool does.
func TestOpenAM(t *testing.T) {
	testsuite.Join(t, "keycloak")
	requirePrograms(t, "java", "mvn")
	t.Parallel()
	r := startPeer(t, peers.NewOpenAM())
	am := &openAM{url: r.URL, secret: r.ClientSecret()}
	am.setUp(t)
	t.Run("the connector holds its contract", func(t *testing.T) { contract.Run(t, am.subject()) })
	t.Run("the connector for ForgeRock works as far as OpenAM goes", am.testForgeRock)
	t.Run("from its URL to the last client", func(t *testing.T) { newScenario(t).testLifecycle(am.thirdParty()) })
	t.Run("the check tells the truth", func(t *testing.T) {
		p := am.thirdParty()
		newScenario(t).prove(candidate{name: "OpenAM 16.0.5", kind: p.kind, issuer: p.issuer, connection: p.connection})
	})
}

type openAM struct {
	url     string      // http://127.0.0.1:port/openam
	secret  seal.Secret // its administrator's password
	session string
}

const openAMRealm = "/json/realms/root/realm-config"

func (o *openAM) setUp(t *testing.T) {
	t.Helper()
	password := o.secret.Reveal()
	form := url.Values{
		"acceptLicense": {"true"}, "SERVER_URL": {strings.TrimSuffix(o.url, "/openam")}, "DEPLOYMENT_URI": {"/openam"},
		"BASE_DIR": {filepath.Join(t.TempDir(), "openam")},
		"locale":   {"en_US"}, "PLATFORM_LOCALE": {"en_US"}, "AM_ENC_KEY": {seal.NewSecret().Reveal()},
		"ADMIN_PWD": {password}, "ADMIN_CONFIRM_PWD": {password}, "AMLDAPUSERPASSWD": {password + "2"},
		"AMLDAPUSERPASSWD_CONFIRM": {password + "2"},
		"DATA_STORE":               {"embedded"}, "DIRECTORY_SSL": {"SIMPLE"}, "DIRECTORY_SERVER": {"localhost"},
		"ROOT_SUFFIX": {"dc=openam,dc=example"},
		"DS_DIRMGRDN": {"cn=Directory Manager"}, "DS_DIRMGRPASSWD": {password},
	}
	freePorts(t, form, "DIRECTORY_PORT", "DIRECTORY_ADMIN_PORT", "DIRECTORY_JMX_PORT")
	o.configure(t, form)

	h := contract.NewHTTP(t)
	var login struct{ TokenID string }
	err := h.Do(t.Context(), keymanagers.Call{
		Method: http.MethodPost, URL: o.url + "/json/authenticate", JSON: struct{}{},
		Header: map[string]string{
			"X-OpenAM-Username": "amadmin", "X-OpenAM-Password": password, "Accept-API-Version": "protocol=1.0,resource=2.0",
		},
	}, &login)
	require.NoError(t, err)
	o.session = login.TokenID
	o.call(t, http.MethodPost, "/services/oauth-oidc?_action=create", map[string]any{
		"coreOAuth2Config":     map[string]any{"statelessTokensEnabled": true},
		"advancedOAuth2Config": map[string]any{"tokenSigningAlgorithm": "RS256", "supportedScopes": []string{"read", "write"}},
	}, nil)
}

// freePorts sets the named form fields to unused ports.
func freePorts(t *testing.T, form url.Values, names ...string) {
	t.Helper()
	for _, name := range names {
		free, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer func() { _ = free.Close() }() // stays open until all ports are chosen
		form.Set(name, strconv.Itoa(free.Addr().(*net.TCPAddr).Port))
	}
}

// configure submits OpenAM's initial setup form. It takes half a minute.
func (o *openAM) configure(t *testing.T, form url.Values) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, o.url+"/config/configurator", strings.NewReader(form.Encode()))
	require.NoError(t, err)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err, "set up OpenAM")
	require.Equal(t, http.StatusOK, resp.StatusCode, "set up OpenAM")
	require.Contains(t, string(body), "Configuration complete", "set up OpenAM")
}

// call uses the administrators' API of the realm.
func (o *openAM) call(t *testing.T, method, path string, body, out any) {
	t.Helper()
	err := contract.NewHTTP(t).Do(t.Context(), keymanagers.Call{
		Method: method, URL: o.url + openAMRealm + path, JSON: body, Header: map[string]string{
			"iPlanetDirectoryPro": o.session, "Accept-API-Version": "protocol=1.0,resource=1.0",
		},
	}, out)
	require.NoError(t, err, "%s %s at OpenAM", method, path)
}

func (o *openAM) connection() map[string]any {
	return map[string]any{"username": "amadmin", "password": o.secret.Reveal()}
}

func (o *openAM) subject() contract.Subject {
	settings := keymanagers.Settings{}
	for name, value := range o.connection() {
		settings[name] = []string{value.(string)}
	}
	return contract.Subject{
		Vendor: openam.Vendor(), Server: strings.TrimSuffix(o.url, "/openam"), Wrong: keymanagers.Settings{"password": {"wrong-password"}},
		Config: func(base string) keymanagers.Config {
			return keymanagers.Config{Settings: settings, Endpoints: keymanagers.Endpoints{Token: base + "/openam/oauth2/access_token"}}
		},
		Client: keymanagers.Client{
			GrantTypes: []string{"authorization_code", "client_credentials"}, RedirectURIs: []string{"https://app.example/cb"},
			Scopes:   []string{"read", "write"},
			Settings: keymanagers.Settings{"token_endpoint_auth_method": {"client_secret_basic"}, "access_token_lifetime": {"600"}},
		},
		Scopes: []string{"read"},
		Changed: func(c *keymanagers.Client) {
			c.RedirectURIs, c.Scopes = []string{"https://app.example/cb2", "https://app.example/cb3"}, []string{"write"}
			c.Settings = keymanagers.Settings{"token_endpoint_auth_method": {"client_secret_post"}, "access_token_lifetime": {"60"}}
		},
		Foreign: o.changeExternally,
	}
}

// testForgeRock uses what OpenAM 16.0.5 shares with ForgeRock's later versions. It has no update or deletion (RFC 7592),
// and a client that it has registered gets no token for the scopes in the request.
func (o *openAM) testForgeRock(t *testing.T) {
	cfg := o.subject().Config(o.subject().Server)
	cfg.HTTP = contract.NewHTTP(t)
	admin, err := openam.Vendor().New(cfg)
	require.NoError(t, err)
	machine := []string{"client_credentials"}
	registrar := keymanagers.Client{Name: "registrar", GrantTypes: machine, Scopes: []string{"dynamic_client_registration"}}
	own, err := admin.Create(t.Context(), registrar)
	require.NoError(t, err)

	cfg.Settings = keymanagers.Settings{"client_id": {own.ID}, "client_secret": {own.Secret.Reveal()}}
	cfg.Endpoints.Register = o.url + "/oauth2/connect/register"
	cfg.Endpoints.Introspect = o.url + "/oauth2/introspect"
	c, err := forgerock.Vendor().New(cfg)
	require.NoError(t, err)
	require.NoError(t, c.(keymanagers.Prober).ProbeConnection(t.Context()))
	client, err := c.Create(t.Context(), keymanagers.Client{Name: "quiz", GrantTypes: machine, Scopes: []string{"read"}})
	require.NoError(t, err)
	token, err := c.(keymanagers.TokenIssuer).Token(t.Context(), own, registrar.Scopes)
	require.NoError(t, err)
	require.NotEmpty(t, token)
	read, err := c.Read(t.Context(), client)
	require.NoError(t, err)
	require.Equal(t, client.ID, read.ID)
	require.Error(t, c.Delete(t.Context(), client), "the client is still there")
}

// changeExternally disables a client's consent prompt directly in OpenAM.
func (o *openAM) changeExternally(t *testing.T, id string) (still func() bool) {
	t.Helper()
	const member = "isConsentImplied"
	at := "/agents/OAuth2Client/" + url.PathEscape(id)
	o.call(t, http.MethodPut, at, map[string]any{member: true}, nil)
	return func() bool {
		var client map[string]any
		o.call(t, http.MethodGet, at, nil, &client)
		return client[member] == true
	}
}

func (o *openAM) thirdParty() thirdParty {
	return thirdParty{
		kind: "openam", issuer: o.url + "/oauth2", connection: o.connection(), scopes: []string{"read"},
		rotate: func(t *testing.T) bool {
			// a second key that ships with OpenAM
			o.call(t, http.MethodPut, "/services/oauth-oidc",
				map[string]any{"advancedOAuth2Config": map[string]any{"keypairName": "rsajwtsigningkey"}}, nil)
			return false
		},
	}
}
