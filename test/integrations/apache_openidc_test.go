package integrations

import (
	"fmt"
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestGuideApacheOpenIDC(t *testing.T) {
	testsuite.Join(t, "proxies")
	g := openGuide(t, "apache-openidc", 8080, 9000)
	g.requireDebian("libapache2-mod-auth-openidc", "apache2-bin")
	g.startKeyraft("--dev-tls --outbound-allow 127.0.0.0/8")
	g.runScript("install -m 644 keyraft-data/dev-tls.pem keyraft-ca.pem; KEYRAFT_CACERT=keyraft-ca.pem")
	g.run("Set up Keyraft")
	g.createPasswordUser("alice", "")
	g.serve(9000, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "hello ", r.Header.Get("OIDC_CLAIM_preferred_username"))
	})
	g.writeFile("apache.conf", g.apacheConfig(8080, "auth_openidc", "authn_core", "authz_user", "proxy", "proxy_http"))
	g.startScript(startApache, 8080)
	site := g.localhostURL(8080)

	v := g.newVisitor("keyraft-ca.pem")
	g.check("login", func(t *testing.T) { expectText(t, v.signIn(t, site+"/app/", "alice").body, "hello alice") })
	g.check("logout", func(t *testing.T) {
		v.open(t, site+"/app/callback?logout="+site+"/bye")
		assert.Equal(t, site+"/bye", v.at.String())
		assert.True(t, isLoginPage(v.open(t, site+"/app/")), "the user is still signed in")
	})
	g.check("back-channel logout", func(t *testing.T) {
		expectText(t, v.signIn(t, site+"/app/", "alice").body, "hello alice")
		v.submit(t, v.open(t, g.node.URL+"/oauth2/logout"), url.Values{})
		testwait.Until(t, "Apache asks for a new login", func() bool { return isLoginPage(v.open(t, site+"/app/")) })
	})
	g.check("sandbox key refused", func(t *testing.T) {
		g.runScript(`keyraft api create orders --subscription open --sandbox --operation "* /*=read" --create-missing --yes`)
		assert.Equal(t, http.StatusOK, send(t, "GET", site+"/api/orders", g.issueByKey("PRODUCTION", "--scope read")).status)
		assert.Equal(t, http.StatusUnauthorized, send(t, "GET", site+"/api/orders", g.issueByKey("SANDBOX", "--scope read")).status)
	})
	g.checkTokens(tokenChecks{
		clientID: "shop",
		issue: func() string {
			g.run("Get a token")
			return g.getenv("TOKEN")
		},
		accepts: func(t *testing.T, token string) bool {
			return send(t, "GET", site+"/api/orders", token).status == http.StatusOK
		},
	})
}
