package integrations

import (
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// withMetrics is the flag that countTokenRequests needs.
const withMetrics = "--ops-addr 127.0.0.1:0"

// countTokenRequests returns how many requests of a grant type have had this result at the node.
func (g *guide) countTokenRequests(grant, result string) int {
	metrics := send(g.t, "GET", "http://"+g.node.OpsAddr+"/metrics", "").body
	line := regexp.MustCompile(`keyraft_token_requests_total\{grant="[^"]*` + grant + `",result="` + result + `"\} (\d+)`)
	found := line.FindStringSubmatch(metrics)
	if found == nil {
		return 0
	}
	count, err := strconv.Atoi(found[1])
	require.NoError(g.t, err)
	return count
}

// repeatUntil takes a step twice a second until done is true.
func (g *guide) repeatUntil(description string, step func(), done func() bool) {
	g.t.Helper()
	for deadline := time.Now().Add(patience); !done(); time.Sleep(500 * time.Millisecond) {
		require.False(g.t, time.Now().After(deadline), "still waiting until %s", description)
		step()
	}
}

// expectRenewals takes a step until the node has renewed a token twice, so that the second refresh token has worked too.
func (g *guide) expectRenewals(step func()) {
	g.t.Helper()
	before := g.countTokenRequests("refresh_token", "ok")
	g.repeatUntil("the token is renewed twice", step, func() bool { return g.countTokenRequests("refresh_token", "ok") >= before+2 })
	assert.Zero(g.t, g.countTokenRequests("refresh_token", "invalid_grant"))
}

// greet lets the program call userinfo.
func (c *terminal) greet() string {
	c.enter("")
	return c.readLine()
}

// expectEnd revokes alice's tokens, and waits until the program ends with this text in its log.
func (c *terminal) expectEnd(text string) {
	c.g.runScript("keyraft token revoke --yes --subject alice")
	c.g.repeatUntil("the renewal fails", func() { c.enter("") }, func() bool { return strings.Contains(c.process.ReadLog(), text) })
}

func TestGuideRequestsOAuthlib(t *testing.T) {
	testsuite.Join(t, "platforms")
	const version = "2.0.0"
	g := openGuide(t, "requests-oauthlib", 8400)
	g.setVersion(version)
	g.setenv("PYTHONPATH", g.installOnce("python3", "python3 -m pip install -q --no-compile --target . requests-oauthlib=="+version))
	g.startKeyraft(withMetrics)
	g.createPasswordUser("alice", "")
	g.run("Set up Keyraft")
	g.runScript("keyraft client update notes --set user_access_token_lifetime=5")
	program := g.startTerminal(g.commands("Sign in"))
	g.check("public client signs in", func(t *testing.T) {
		expectText(t, g.newVisitor().signIn(t, program.readLine(), "alice").body, "You are signed in.")
	})
	g.check("token renewed", func(t *testing.T) {
		var greeting string
		g.expectRenewals(func() { greeting = program.greet() })
		assert.Equal(t, "Hello alice", greeting)
	})
	g.check("renewal refused after a revocation", func(*testing.T) { program.expectEnd("InvalidGrantError") })
}

func TestGuideGoOAuth2(t *testing.T) {
	testsuite.Join(t, "platforms")

	g := openGuide(t, "go-oauth2")
	g.setVersion("0.38.0")
	g.run("Build the tool")

	g.startKeyraft(withMetrics)
	g.createDeviceUser("")
	g.run("Set up Keyraft")
	g.runScript(`keyraft tenant set default user_access_token_lifetime=12 # the library renews ten seconds early
		keyraft client create --id job --scope "openid profile" --secret-out job.secret \
			--grant urn:ietf:params:oauth:grant-type:device_code,refresh_token`)

	signIn := func(t *testing.T, program *terminal) {
		words := strings.Fields(program.readLine())
		polls := g.countTokenRequests("device_code", "authorization_pending")
		testwait.Within(t, patience, "the tool has polled twice", func() bool {
			return g.countTokenRequests("device_code", "authorization_pending") >= polls+4 // it sends each poll twice
		})
		g.approveDevice(words[len(words)-1])
		g.expectRenewals(func() { assert.Equal(t, "Hello alice", program.greet()) })
		assert.Zero(t, g.countTokenRequests("device_code", "slow_down"))
		assert.Zero(t, g.countTokenRequests("device_code", "invalid_client"))
	}

	g.check("client with a secret signs in and renews", func(t *testing.T) {
		signIn(t, g.startTerminal("CLIENT_SECRET=$(cat job.secret) ./hello job"))
	})

	public := g.startTerminal(g.commands("Sign in"))
	g.check("public client signs in and renews", func(t *testing.T) { signIn(t, public) })
	g.check("renewal refused after a revocation", func(*testing.T) { public.expectEnd("invalid_grant") })
}

func TestGuideGitea(t *testing.T) {
	testsuite.Join(t, "platforms")
	g := openGuide(t, "gitea", 3000)
	g.installConda("gitea", "1.25.5")
	g.startKeyraft(withMetrics)
	g.createPasswordUser("alice", "")
	g.createPasswordUser("bob", "--email bob@example.com")
	g.run("Set up Keyraft")
	g.runScript("keyraft client update gitea --set user_access_token_lifetime=15") // Gitea's login needs more than ten seconds left
	g.replace("[server]\n", "I_AM_BEING_UNSAFE_RUNNING_AS_ROOT = true\n[database]\nDB_TYPE = sqlite3\n[security]\nINSTALL_LOCK = true\n"+
		"[cron.update_checker]\nENABLED = false\n[server]\nDISABLE_SSH = true\nHTTP_ADDR = 127.0.0.1\nHTTP_PORT = "+strconv.Itoa(g.ports[3000])+"\n")
	g.runScript(`GITEA_WORK_DIR=$PWD GITEA_CUSTOM=$PWD/custom HOME=$PWD
		gitea migrate
		gitea admin user create --admin --username root --email root@example.com --random-password --must-change-password=false`)
	g.run("Set up Gitea")
	g.runScript(`python3 -c 'import sqlite3; db = sqlite3.connect("data/gitea.db")
db.execute("update login_source set is_sync_enabled = 1"); db.commit()'`) // the tick, for which the command has no flag
	server := g.startScript("exec gitea web", 3000)
	gitea := g.localhostURL(3000)
	newToken := func(user string) string {
		lines := strings.Fields(g.runScript("gitea admin user generate-access-token --raw --scopes all --username " + user))
		return lines[len(lines)-1]
	}
	signIn := func(t *testing.T, user string) (status func() int) {
		expectText(t, g.newVisitor().signIn(t, gitea+"/user/oauth2/keyraft", user).body, `href="/`+user+`"`)
		token := newToken(user)
		return func() int { return send(g.t, "GET", gitea+"/api/v1/user", token).status }
	}
	root := newToken("root")
	midnight := func() {
		require.Equal(g.t, http.StatusNoContent, send(g.t, "POST", gitea+"/api/v1/admin/cron/sync_external_users", root).status)
	}

	var alice func() int
	g.check("user signs in", func(t *testing.T) {
		alice = signIn(t, "alice")
		assert.Equal(t, http.StatusOK, alice())
	})
	require.NotNil(t, alice)
	g.check("token renewed after the session has ended", func(t *testing.T) {
		session := regexp.MustCompile(`"s?id": *"([^"]+)"`).FindStringSubmatch(g.runScript("keyraft user sessions list alice -o json"))
		require.NotNil(t, session)
		g.runScript("keyraft user sessions end alice -- " + session[1])
		g.expectRenewals(midnight)
		assert.Equal(t, http.StatusOK, alice())
	})
	g.check("disabled user deactivated", func(*testing.T) {
		g.runScript("keyraft user update alice --enabled=false")
		g.repeatUntil("Gitea refuses her token", midnight, func() bool { return alice() == http.StatusForbidden })
	})
	server.Terminate(patience)
	g.runScript(`gitea admin auth update-oauth --id 1 --scopes "email profile"; keyraft tenant set default session_lifetime=20s`)
	g.startScript("exec gitea web", 3000)
	g.check("deactivated after session_lifetime without offline_access", func(t *testing.T) {
		bob := signIn(t, "bob")
		g.repeatUntil("Gitea refuses his token", midnight, func() bool { return bob() == http.StatusForbidden })
	})
}
