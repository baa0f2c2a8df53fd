package integrations

import (
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testjava"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const alicePhrase = "a long phrase of mine"

// buildMaven runs Maven goals on a copy of testdata/PROJECT and returns the copy's folder. The project's
// pom.xml takes the program's version from the property program.version.
func (g *guide) buildMaven(project, version, goals string) string {
	g.t.Helper()
	g.requireProgram("javac")
	g.setVersion(version)
	g.setenv("JAVA_TOOL_OPTIONS", testjava.QuickJVM)
	source, err := filepath.Abs(filepath.Join("testdata", project))
	require.NoError(g.t, err)
	g.t.Setenv("PROJECT", source)
	script := fmt.Sprintf(`cp -r "$PROJECT"/. . && MAVEN_OPTS=%q mvn -q -B -Dprogram.version=%s %s`, testjava.QuickJVM, version, goals)
	return g.installOnce("mvn", script+" # "+testjava.HashSources(g.t, source)) // a changed source file needs a new build
}

// installJava is testjava.Install for a page about the given version of Spring Boot or Kafka.
func (g *guide) installJava(version string) string {
	g.t.Helper()
	g.requireProgram("mvn")
	g.requireProgram("javac")
	g.setVersion(version)
	g.setenv("JAVA_TOOL_OPTIONS", testjava.QuickJVM)
	return testjava.Install(g.t)
}

// createAlice creates the user alice. flags are further options of "keyraft user create".
func (g *guide) createAlice(flags string) {
	g.t.Helper()
	g.writeFile("alice.password", alicePhrase)
	g.runScript("keyraft user create alice --password-file alice.password " + flags)
}

// signInAlice opens a page of a web application, signs in at Keyraft and consents. It returns the text of the
// page on which the browser ends.
func (g *guide) signInAlice(t *testing.T, url string) string {
	t.Helper()

	jar, err := cookiejar.New(nil)
	require.NoError(t, err)
	app := &http.Client{Jar: jar, Timeout: patience, CheckRedirect: func(r *http.Request, _ []*http.Request) error {
		if r.URL.Host == g.addr(9763) {
			return http.ErrUseLastResponse
		}
		return nil
	}}

	open := func(url string) (location, text string) {
		req, err := http.NewRequestWithContext(t.Context(), "GET", url, nil)
		require.NoError(t, err)
		req.Header.Set("Accept", "text/html")
		resp, err := app.Do(req)
		require.NoError(t, err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		return resp.Header.Get("Location"), string(body)
	}

	location, text := open(url)
	path, ok := strings.CutPrefix(location, g.node.URL)
	require.True(t, ok, "the application does not send the browser to Keyraft: %s %s", location, text)

	b := testbrowser.New(http.DefaultClient, g.node.URL, func() string { return g.node.URL })
	page := b.SubmitForm(t, b.Open(t, path), "username", "alice", "password", alicePhrase)
	if page = b.SubmitForm(t, page, "decision", "allow"); page.ExternalURL == nil {
		t.Fatalf("the browser stays at Keyraft: %s", page.Text)
	}

	_, text = open(page.ExternalURL.String())
	return text
}

// issueByPage runs the page's section "Get a token" and returns the token.
func (g *guide) issueByPage() string {
	g.run("Get a token")
	return g.getenv("TOKEN")
}

func TestGuideSpring(t *testing.T) {
	testsuite.Join(t, "guides")
	g := openGuide(t, "spring", 8080, 8081)
	project := g.installJava(testjava.SpringVersion) + "/spring"
	g.startKeyraft()
	g.run("Set up Keyraft")
	g.createAlice("")
	// Each application gets only the starter that the page names.
	g.runScript(`mkdir api/lib web/lib plain
		ln -s ` + project + `/lib/* api/lib; rm api/lib/{*oauth2-client*,keyraft-*}
		ln -s ` + project + `/lib/* web/lib; rm web/lib/{*oauth2-resource-server*,keyraft-*}
		javac -proc:none -cp "` + project + `/lib/*" -d classes ` + project + `/*.java AccessTokenType.java
		grep issuer-uri api/application.properties >plain/application.properties; ln -s ../api/lib plain/lib`)
	startAPI := func(folder, flags string) (stop func()) {
		p := g.startScript(fmt.Sprintf(`cd %s; exec java -cp "../classes:lib/*" example.Api --server.address=127.0.0.1 --server.port=%d %s`, folder, g.ports[8080], flags), 8080)
		return func() { p.Terminate(10 * time.Second) }
	}
	accepts := func(t *testing.T, token string) bool {
		return send(t, "GET", "http://"+g.addr(8080)+"/orders", token).status == http.StatusOK
	}

	var userToken, idToken string
	web := g.startScript(`cd web; exec java -cp "../classes:lib/*" example.Web --server.address=127.0.0.1`, 8081)
	g.check("user signs in", func(t *testing.T) {
		fields := strings.Fields(g.signInAlice(t, "http://"+g.addr(8081)+"/"))
		require.Len(t, fields, 3)
		require.Equal(t, "alice", fields[0])
		userToken = fields[1]
		idToken = fields[2]
	})
	web.Terminate(10 * time.Second)

	g.runScript("keyraft api update orders --token-typ at+jwt --yes")
	standard := g.issueByPage()
	g.runScript("keyraft api update orders --token-typ JWT --yes")
	stop := startAPI("plain", "")
	g.check("default settings accept typ JWT", func(t *testing.T) {
		assert.True(t, accepts(t, g.issueByPage()), "the page is wrong about an API that has only issuer-uri")
		assert.False(t, accepts(t, standard), "the page is wrong about an API that has only issuer-uri")
		assert.True(t, accepts(t, idToken), "the page is wrong about an API that has only issuer-uri")
	})
	stop()

	stop = startAPI("api", "--spring.main.sources=example.AccessTokenType")
	g.check("at+jwt accepted with one bean", func(t *testing.T) {
		assert.True(t, accepts(t, standard), "the page's class does not work")
		assert.False(t, accepts(t, idToken), "the page's class does not work")
	})
	stop()

	stop = startAPI("api", "")
	g.check("ID token refused", func(t *testing.T) {
		g.run("Get a token")
		out := g.run("Call the API")
		assert.Equal(t, "orders of shop", out)
		assert.True(t, accepts(t, userToken))
		assert.False(t, accepts(t, idToken))
	})
	stop()

	g.run("Refuse revoked tokens")
	g.runScript("ln -s " + project + "/lib/keyraft-* api/lib")
	startAPI("api", "")
	g.check("both types accepted with the library", func(t *testing.T) {
		testwait.Until(t, "at+jwt is accepted", func() bool { return accepts(t, standard) })
		assert.True(t, accepts(t, userToken))
	})
	g.checkTokens(tokenChecks{clientID: "shop", issue: g.issueByPage, accepts: accepts})
	g.check("503 without fresh revocations", func(t *testing.T) {
		g.runScript("keyraft gateway delete orders --yes")
		testwait.Within(t, patience, "the API answers 503", func() bool {
			return send(t, "GET", "http://"+g.addr(8080)+"/orders", standard).status == http.StatusServiceUnavailable
		})
	})
}

func TestGuideQuarkus(t *testing.T) {
	testsuite.Join(t, "guides")
	g := openGuide(t, "quarkus", 8080)
	project := g.buildMaven("quarkus", "3.33.2", "compile quarkus:build")
	g.startKeyraft()
	g.run("Set up Keyraft")
	g.createAlice("")
	start := func(folder, flags string) (stop func()) {
		p := g.startScript(fmt.Sprintf(`cd %s; exec java -Dquarkus.http.host=127.0.0.1 -Dquarkus.http.port=%d %s -jar %s/target/quarkus-app/quarkus-run.jar`, folder, g.ports[8080], flags, project), 8080)
		return func() { p.Terminate(10 * time.Second) }
	}
	status := func(t *testing.T, token string) int {
		return send(t, "GET", "http://"+g.addr(8080)+"/orders", token).status
	}
	accepts := func(t *testing.T, token string) bool { return status(t, token) == http.StatusOK }
	const issue = "keyraft token issue --client-id shop --client-secret-file shop.secret "

	stop := start("web", "")
	g.check("user signs in", func(t *testing.T) {
		assert.Equal(t, "signed in as alice", g.signInAlice(t, "http://"+g.addr(8080)+"/me"))
	})
	stop()

	stop = start("api", "-Dquarkus.oidc.token.require-jwt-introspection-only=false")
	g.check("revocation needs introspection", func(t *testing.T) {
		token := g.issueByPage()
		g.runScript("keyraft token revoke -- " + token)
		assert.True(t, accepts(t, token), "the page is wrong about an API without introspection")
	})
	stop()

	start("api", "")
	g.check("scope and audience checked", func(t *testing.T) {
		g.run("Get a token")
		assert.Equal(t, "orders", g.run("Call the API"))
		got := status(t, g.runScript(issue+"--scope write --resource https://orders.example"))
		assert.Equal(t, http.StatusForbidden, got, "another scope")
		assert.Equal(t, http.StatusUnauthorized, status(t, g.runScript(issue+"--scope read")), "another audience")
	})
	g.checkTokens(tokenChecks{clientID: "shop", issue: g.issueByPage, accepts: accepts})
}

func TestGuideNimbus(t *testing.T) {
	testsuite.Join(t, "guides")
	g := openGuide(t, "nimbus")
	project := g.buildMaven("nimbus", "11.39.1", testjava.CopyJars)
	g.startKeyraft()
	g.run("Set up Keyraft")
	g.runScript(`ln -s ` + project + `/lib lib; javac -proc:none -cp "lib/*" -d . ` + project + `/Checks.java`)
	const checks = `java -cp ".:lib/*" Checks `

	g.check("metadata and keys parse", func(*testing.T) {
		g.runScript(checks + g.node.URL)
		g.runScript("keyraft tenant create acme; " + checks + g.node.URL + "/t/acme")
	})
	g.check("token issued and introspected", func(t *testing.T) {
		assert.Equal(t, "true", g.runScript(checks+g.node.URL+" "+g.issueByPage()))
	})
	g.check("revoked token inactive", func(t *testing.T) {
		g.runScript(`keyraft token revoke -- "$TOKEN"`)
		assert.Equal(t, "false", g.runScript(checks+g.node.URL+` "$TOKEN"`))
	})
}
