package logins

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/loadtest/peers"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testjava"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

// The real providers must give the same rows as their stand-ins.

func TestStoriesAtARealKeycloak(t *testing.T) {
	testsuite.Join(t, "signals")
	c, f := newClock(), newFront(t)
	k := startKeycloak(t, c, f)
	tellStories(t, "Keycloak", c, f, k, 0)

	s := newSite(t, c, f, k, nodeOptions{})
	k.addUser(t, "ada")
	expectSingleSignOn(t, s, k.issuer+"/protocol/openid-connect/auth", k.clientID)
}

func TestStoriesAtARealOIDCProvider(t *testing.T) {
	testsuite.Join(t, "signals")
	c, f := newClock(), newFront(t)
	tellStories(t, "oidc-provider", c, f, &oidcProvider{clock: c, front: f}, 0)
}

// expectSingleSignOn checks that ada is still signed in at a provider after her first login has led to an offline grant.
func expectSingleSignOn(t *testing.T, s *site, endpoint, client string) {
	b := newBrowser(t, "ada")
	s.newGrant(b, "phone", offline)
	query := url.Values{"response_type": {"code"}, "client_id": {client}, "scope": {"openid"}, "redirect_uri": {callback}, "prompt": {"none"}}
	assert.NotEmpty(t, b.visit(endpoint+"?"+query.Encode()).Get("code"))
}

func freePort(t *testing.T) string {
	free, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = free.Close() }() // only reserved
	_, port, err := net.SplitHostPort(free.Addr().String())
	require.NoError(t, err)
	return port
}

// keycloak is the realm keyraft of a real Keycloak, whose sessions and tokens have their default lifetimes.
type keycloak struct {
	running          *peers.Running
	issuer, clientID string
	ids              map[string]string // of its users, by name
}

func startKeycloak(t *testing.T, c *clock, f *front) *keycloak {
	testsuite.Program(t, "mvn", "maven")
	files, err := filepath.Abs("testdata")
	require.NoError(t, err)
	agent := testsuite.InstallOnce(t, `javac -d . "$FILES/Clock.java" && echo 'Premain-Class: logins.Clock' > manifest
		jar --create --file clock.jar --manifest manifest logins # `+testjava.HashSources(t, "testdata/Clock.java"), "FILES="+files)

	cache, err := os.UserCacheDir()
	require.NoError(t, err)
	from := peers.Folders{Source: "../../loadtest/peers", Cache: filepath.Join(cache, "keyraft", "peers"), Data: t.TempDir()}
	port := freePort(t)
	peer := peers.NewKeycloakTransmitter().WithJavaOption("-javaagent:" + filepath.Join(agent, "clock.jar") + "=" + port)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()
	require.NoError(t, peer.Prepare(ctx, from))
	running, err := peer.Start(ctx, from, -1)
	require.NoError(t, err)
	t.Cleanup(running.Stop)

	f.leadTo(t, running.URL)
	c.follows = followAt(t, "http://127.0.0.1:"+port)
	k := &keycloak{running: running, issuer: f.URL + "/realms/keyraft", ids: map[string]string{}}
	k.admin(t).Expect(201, "POST", "/roles", object{"name": "approvers"})
	return k
}

// followAt returns a function that puts the clock of the program at base forward.
func followAt(t *testing.T, base string) func(time.Duration) {
	control := apitest.NewClient(t, base, "")
	return func(ahead time.Duration) {
		control.Expect(204, "POST", "/clock?"+strconv.Itoa(int(ahead.Seconds())), nil)
	}
}

// admin returns a client of the admin API with a new token, since the clock may have jumped.
func (k *keycloak) admin(t *testing.T) *apitest.Client {
	own := apitest.NewClient(t, k.running.URL+"/realms/keyraft", apitest.BasicAuth("keyraft", k.running.ClientSecret().Reveal()))
	token := own.Expect(200, "POST", "/protocol/openid-connect/token", "grant_type=client_credentials").Field("access_token")
	return apitest.NewClient(t, k.running.URL+"/admin/realms/keyraft", "Bearer "+token)
}

func (k *keycloak) register(t *testing.T, n *node) object {
	k.clientID = "site-" + strconv.Itoa(len(k.ids))
	k.admin(t).Expect(201, "POST", "/clients", object{
		"clientId": k.clientID, "secret": password, "redirectUris": []string{n.url + "/login/callback/corp", callback},
	})
	return object{"issuer": k.issuer, "client_id": k.clientID, "client_secret": password, "roles_claim": "realm_access.roles"}
}

func (k *keycloak) addUser(t *testing.T, name string) {
	admin := k.admin(t)
	k.ids[name] = filepath.Base(admin.Expect(201, "POST", "/users", object{
		"username": name, "enabled": true, "email": name + "@corp.example", "firstName": "A", "lastName": "B",
		"credentials": []object{{"type": "password", "value": password}},
	}).Header.Get("Location"))
	admin.Expect(204, "POST", "/users/"+k.ids[name]+"/role-mappings/realm", k.approvers(admin))
}

func (*keycloak) approvers(admin *apitest.Client) []object {
	return []object{admin.Expect(200, "GET", "/roles/approvers", nil).JSON}
}

func (k *keycloak) change(t *testing.T, name string, f fate) {
	switch admin, path := k.admin(t), "/users/"+k.ids[name]; f {
	case disabled:
		admin.Expect(204, "PUT", path, object{"enabled": false})
	case deleted:
		admin.Expect(204, "DELETE", path, nil)
	case ungrouped:
		admin.Expect(204, "DELETE", path+"/role-mappings/realm", k.approvers(admin))
	case stays:
	}
}

// oidcProvider is the real library for Node.js. It starts once it knows its client.
type oidcProvider struct {
	clock   *clock
	front   *front
	control *apitest.Client
}

func (o *oidcProvider) register(t *testing.T, n *node) object {
	testsuite.Program(t, "npm", "npm")
	root := testsuite.InstallOnce(t, "npm install --prefix . --silent --ignore-scripts --no-audit --no-fund oidc-provider@9.16.1")
	script, err := os.ReadFile("testdata/oidc-provider.mjs")
	require.NoError(t, err)

	port := freePort(t)
	p, err := proc.Start(proc.Spec{
		Bin: "node", Args: []string{"--input-type=module", "--eval", string(script)}, Dir: root, Log: filepath.Join(t.TempDir(), "server.log"),
		Env: []string{"PORT=" + port, "ISSUER=" + o.front.URL, "CALLBACK=" + n.url + "/login/callback/corp"},
	})
	require.NoError(t, err)
	t.Cleanup(p.Kill)

	base := "http://127.0.0.1:" + port
	o.control = apitest.NewClient(t, base, "")
	testwait.Until(t, "oidc-provider answers", func() bool {
		_, err := o.control.Do(o.control.NewRequest(http.MethodGet, "/jwks", nil))
		return err == nil
	})
	o.front.leadTo(t, base)
	o.clock.follows = followAt(t, base)
	return object{"issuer": o.front.URL, "client_id": "keyraft", "client_secret": "s3cret"}
}

func (*oidcProvider) addUser(*testing.T, string) {} // its login page takes any name

func (o *oidcProvider) change(_ *testing.T, name string, f fate) {
	o.control.Expect(204, "POST", "/fate?"+url.Values{name: {string(f)}}.Encode(), nil)
}
