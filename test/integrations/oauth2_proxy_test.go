package integrations

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestGuideOAuth2Proxy also provokes each failure that the page lists, and checks that Keyraft names the cause.
func TestGuideOAuth2Proxy(t *testing.T) {
	testsuite.Join(t, "proxies")
	g := openGuide(t, "oauth2-proxy", 4180, 9000)
	g.installConda("oauth2-proxy", "7.15.1")
	g.startKeyraft()
	g.createPasswordUser("alice", "")
	g.run("Set up Keyraft")
	g.serve(9000, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "hello ", r.Header.Get("X-Forwarded-Email"))
	})
	g.replace("--cookie-refresh 1m", "--cookie-refresh 2s --backend-logout-url "+g.node.URL+"/oauth2/logout?id_token_hint={id_token}")
	proxy := g.start("Start oauth2-proxy", 4180)
	app := g.localhostURL(4180)
	const greeting = "hello alice@example.com"
	expectStatus := func(t *testing.T, user string, status int) string {
		t.Helper()
		page := g.newVisitor().signIn(t, app, user)
		assert.Equal(t, status, page.status, "%s gets %d, want %d: %s", user, page.status, status, page.body)
		return page.body
	}

	g.check("member signs in", func(t *testing.T) { expectText(t, expectStatus(t, "alice", 200), greeting) })
	g.check("unverified address explained", func(t *testing.T) {
		expectText(t, g.createPasswordUser("bob", "--email bob@example.com --group staff"), "is not verified")
		expectStatus(t, "bob", 500)
	})
	g.check("unregistered group explained", func(t *testing.T) {
		expectText(t, g.createPasswordUser("carol", "--email carol@example.com --set email_verified=true --group stuff"), "create these groups")
		expectStatus(t, "carol", 403)
	})
	g.check("sign-out", func(t *testing.T) {
		v := g.newVisitor()
		v.signIn(t, app, "alice")
		expectText(t, v.open(t, app+"/oauth2/sign_out").body, greeting)
		testwait.Until(t, "the proxy logs that its own logout call failed", func() bool {
			return strings.Contains(proxy.LogTail(200), "backend logout")
		})
		v.submit(t, v.open(t, app+"/oauth2/sign_out?rd="+g.node.URL+"/oauth2/logout"), url.Values{})
		assert.True(t, isLoginPage(v.open(t, app)), "the user is still signed in")
	})
	g.check("revoked user signed out when the ID token expires", func(t *testing.T) {
		g.runScript("keyraft client update proxy --set id_token_lifetime=20s")
		v := g.newVisitor()
		expectText(t, v.signIn(t, app, "alice").body, greeting)
		g.runScript("keyraft token revoke --yes --subject alice")
		testwait.Within(t, patience, "the proxy asks for a new login", func() bool { return isLoginPage(v.open(t, app)) })
	})
	g.check("missing scope explained", func(t *testing.T) {
		g.runScript("keyraft scope delete groups --yes && keyraft client update proxy --scope groups") // a deleted one leaves its clients
		expectText(t, g.runScript("keyraft client get proxy"), "create the scope groups with the claim groups")
		expectStatus(t, "alice", 403)
		g.runScript(`keyraft client update proxy --replace-scope "openid email profile" --yes`)
		v := g.newVisitor()
		v.open(t, app)
		expectText(t, v.at.Query().Get("error_description"), "create the scope groups with the claim groups")
	})
}
