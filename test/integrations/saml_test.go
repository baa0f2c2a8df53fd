package integrations

import (
	"fmt"
	"html"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testfactor"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

const samlPassword = "a long phrase of mine"

func TestGuideShibbolethSP(t *testing.T) {
	testsuite.Join(t, "saml")
	g := openGuide(t, "shibboleth-sp", 8080)
	g.requireDebian("libapache2-mod-shib", "shibboleth-sp-utils", "apache2-bin")
	// Shibboleth appends its own name to each of these folders.
	g.runScript("cp -n /etc/shibboleth/*.{xml,html,logger} . || true; ln -s . shibboleth")
	for _, name := range []string{"SHIBSP_CFGDIR", "SHIBSP_RUNDIR", "SHIBSP_LOGDIR", "SHIBSP_CACHEDIR"} {
		g.setenv(name, g.dir)
	}
	g.setenv("SHIBSP_LOGGING", "console.logger")
	g.startKeyraftWithUsers()
	g.run("Configure Shibboleth")
	g.startScript("umask 0; exec shibd -F -f")
	g.runScript("until [ -S shibd.sock ]; do sleep 0.2; done")
	g.startApacheWithSAML("mod_shib", "mod_shib.so")
	g.run("Register the application")

	g.checkSAML(samlChecks{greeting: "the wiki", logout: "/Shibboleth.sso/Logout?return=/", checksRole: true})
	g.check("second factor on demand", func(t *testing.T) {
		b := newFormBrowser(t)
		p := b.signIn(b.open("http://"+g.addr(8080)+"/wiki/admin/"), "alice")
		secret := regexp.MustCompile(`<code>([A-Z2-7]{32})</code>`).FindStringSubmatch(p.body)
		require.NotNil(t, secret, "a password alone leads to %s\n%s", p.url, p.body)
		p = b.submit(p, "code", testfactor.CodeAt(t, secret[1], time.Now()))
		next := regexp.MustCompile(`href="([^"]+)">I have saved the codes<`).FindStringSubmatch(p.body)
		require.NotNil(t, next, "the setup shows no recovery codes: %d at %s\n%s", p.status, p.url, p.body)
		p = b.open(p.url.Scheme + "://" + p.url.Host + html.UnescapeString(next[1]))
		assert.Contains(t, p.body, "the admin page", "%d %s", p.status, p.url)
	})
}

func TestGuideModAuthMellon(t *testing.T) {
	testsuite.Join(t, "saml")
	g := openGuide(t, "mod-auth-mellon", 8080)
	g.requireDebian("libapache2-mod-auth-mellon", "apache2-bin", "openssl")
	g.replace("/etc/apache2/mellon", g.dir)
	g.startKeyraftWithUsers()
	g.run("Create the keys and metadata")
	g.startApacheWithSAML("auth_mellon_module", "mod_auth_mellon.so", "MellonLockFile "+g.dir+"/mellon.lock")
	g.checkSAML(samlChecks{greeting: "the wiki", logout: "/mellon/logout?ReturnTo=/", checksRole: true})
}

func TestGuideSimpleSAMLphp(t *testing.T) {
	testsuite.Join(t, "saml")
	g := openGuide(t, "simplesamlphp", 8080)
	g.requireDebian("simplesamlphp", "php-cli", "php-sqlite3", "php-xml", "php-mbstring", "openssl")
	g.replace("/etc/simplesamlphp", g.dir)
	g.replace("/var/lib/simplesamlphp", g.dir)
	g.writeFile("www/index.html", "the home page")
	g.writeFile("settings.php", `$config['secretsalt'] = 'a salt for this test'; $config['logging.handler'] = 'errorlog'; $config['tempdir'] = __DIR__;
		require __DIR__ . '/keyraft.php';`)
	g.runScript("grep -v secrets.inc.php /etc/simplesamlphp/config.php | cat - settings.php >config.php; ln -s /usr/share/simplesamlphp/www www/simplesaml")
	g.setenv("SIMPLESAMLPHP_CONFIG_DIR", g.dir)
	g.startKeyraftWithUsers()
	g.run("Configure SimpleSAMLphp")
	g.startScript("exec php -S "+g.addr(8080)+" -t www", 8080)
	g.run("Register the application")
	g.checkSAML(samlChecks{greeting: "Hello alice", logout: "/wiki/?logout"})
}

func TestGuidePysaml2(t *testing.T) {
	testsuite.Join(t, "saml")
	g := openGuide(t, "pysaml2", 8080)
	g.setVersion("7.5.5")
	g.requireDebian("xmlsec1", "openssl")
	packages := g.installOnce("python3.14", "python3.14 -m pip install -q --target . pysaml2==7.5.5") // its elementpath fails on 3.15
	g.addToPath(packages + "/bin")
	g.setenv("PYTHONPATH", packages+":"+g.dir)
	app, err := filepath.Abs("testdata/pysaml2/app.py")
	require.NoError(t, err)
	startApp := fmt.Sprintf("exec python3.14 %q %d", app, g.ports[8080])
	g.startKeyraftWithUsers()
	g.run("Configure pysaml2")
	plain := g.startScript(startApp, 8080)
	g.check("login with default settings", func(t *testing.T) {
		b := newFormBrowser(t)
		expectText(t, b.signIn(b.open("http://"+g.addr(8080)+"/wiki/"), "alice").body, "Hello alice") // uid arrives
	})
	plain.Terminate(10 * time.Second)

	g.run("Add logout")
	g.startScript(startApp, 8080)
	g.checkSAML(samlChecks{greeting: "Hello alice", logout: "/logout"})
}

// startKeyraftWithUsers starts a node with alice, who has the role staff, and bob, who has no role.
func (g *guide) startKeyraftWithUsers() {
	g.t.Helper()
	g.startKeyraft()
	g.writeFile("user.password", samlPassword)
	g.runScript(`keyraft role create staff
		keyraft user create alice --role staff --password-file user.password
		keyraft user create bob --password-file user.password
		curl -sf --retry 20 -o /dev/null "$KEYRAFT_ADDR/saml/metadata"`) // creates the SAML key, which is slow on a busy machine
}

// startApacheWithSAML starts an Apache instance with a SAML module and the page's wiki.conf.
func (g *guide) startApacheWithSAML(module, file string, settings ...string) {
	g.t.Helper()
	g.writeFile("www/index.html", "the home page")
	g.writeFile("www/wiki/index.html", "the wiki")
	g.writeFile("www/wiki/admin/index.html", "the admin page")
	var modules string
	for _, name := range []string{"mpm_event", "authn_core", "authz_core", "authz_user", "dir"} {
		modules += fmt.Sprintf("LoadModule %s_module /usr/lib/apache2/modules/mod_%[1]s.so\n", name)
	}
	g.writeFile("apache.conf", modules+fmt.Sprintf(`LoadModule %s /usr/lib/apache2/modules/%s
		Listen %s
		ServerName %[3]s
		User www-data
		Group www-data
		PidFile apache.pid
		DefaultRuntimeDir .
		ErrorLog /dev/stderr
		DocumentRoot www
		Include wiki.conf
		%s`, module, file, g.addr(8080), strings.Join(settings, "\n")))
	g.startScript(`exec apache2 -d "$PWD" -f apache.conf -DFOREGROUND`, 8080)
}

// samlChecks describes a SAML application whose protected page is /wiki/.
type samlChecks struct {
	greeting   string // text of the protected page
	logout     string // path that starts a logout
	checksRole bool   // only users with the role staff may open the page
}

// checkSAML checks login, logout in both directions, and a revocation.
func (g *guide) checkSAML(c samlChecks) {
	g.t.Helper()

	site := "http://" + g.addr(8080)
	enter := func(t *testing.T) *formBrowser {
		b := newFormBrowser(t)
		p := b.signIn(b.open(site+"/wiki/"), "alice")
		require.Contains(t, p.body, c.greeting, "%d %s", p.status, p.url)
		return b
	}
	isSignedIn := func(b *formBrowser) bool { return strings.Contains(b.open(site+"/wiki/").body, c.greeting) }

	g.check("login", func(t *testing.T) { enter(t) })

	g.check("forged response refused", func(t *testing.T) {
		b := newFormBrowser(t)
		b.forge = true
		p := b.signIn(b.open(site+"/wiki/"), "alice")
		assert.True(t, b.forged, "a changed response leads to %d at %s", p.status, p.url)
		assert.NotContains(t, p.body, c.greeting)
	})

	if c.checksRole {
		g.check("user without the role refused", func(t *testing.T) {
			b := newFormBrowser(t)
			if p := b.signIn(b.open(site+"/wiki/"), "bob"); p.status != http.StatusUnauthorized && p.status != http.StatusForbidden {
				t.Errorf("%d at %s\n%s", p.status, p.url, p.body)
			}
		})
	}

	g.check("logout at the application", func(t *testing.T) {
		b := enter(t)
		p := b.open(site + c.logout)
		assert.False(t, isSignedIn(b), "the user is still signed in after %d at %s\n%s", p.status, p.url, p.body)
	})

	g.check("logout at Keyraft", func(t *testing.T) {
		browsers := []*formBrowser{enter(t), enter(t), enter(t)} // the middle session is neither the oldest nor the newest
		b := browsers[1]
		b.loadFrames(b.submit(b.open(g.node.URL+"/oauth2/logout"), "confirm", "yes"))
		for _, other := range browsers {
			assert.NotEqual(t, other == b, other.hasSession(site+"/wiki/"), "the logout has not ended exactly the session of its own browser")
		}
	})

	g.check("session outlives a revocation", func(t *testing.T) {
		b := enter(t)
		g.runScript("keyraft user end-logins --yes @alice")
		assert.True(t, isSignedIn(b), "the page is wrong about revocations")
	})
}
