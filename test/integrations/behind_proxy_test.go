package integrations

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// proxyCertificates creates the proxy's certificate, a CA for clients and the certificate of one client.
const proxyCertificates = `
new() { name=$1; shift; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -keyout $name.key -out $name.pem "$@"; }
new server -subj /CN=localhost -addext subjectAltName=DNS:localhost
new clients-ca -subj /CN=clients
new machine -subj /CN=machine -CA clients-ca.pem -CAkey clients-ca.key -addext basicConstraints=CA:false -addext extendedKeyUsage=clientAuth
cat server.pem server.key >both.pem`

// apacheConfig returns a main configuration file that loads the given modules and includes keyraft.conf.
func (g *guide) apacheConfig(port int, modules ...string) string {
	text := fmt.Sprintf("ServerName localhost\nListen %s\nPidFile apache.pid\nErrorLog /dev/stderr\nDefaultRuntimeDir .\nUser nobody\nGroup nogroup\n", g.addr(port))
	for _, name := range append([]string{"mpm_event", "authz_core"}, modules...) {
		text += fmt.Sprintf("LoadModule %s_module /usr/lib/apache2/modules/mod_%[1]s.so\n", name)
	}
	return text + "Include keyraft.conf\n"
}

const startApache = `exec apache2 -d "$PWD" -f apache.conf -DFOREGROUND`

// checkBehindProxy checks a running proxy on the page's port 8443 in front of a node with the issuer path
// /auth. header is the name of the proxy's certificate header.
func (g *guide) checkBehindProxy(proxy, header string) {
	issuer := fmt.Sprintf("https://localhost:%d/auth", g.ports[8443])
	curl := "curl -sS --cacert server.pem -d client_id=machine -d grant_type=client_credentials " + issuer + "/oauth2/token "
	testwait.Within(g.t, patience, proxy+" forwards requests", func() bool {
		_, err := g.tryScript("curl -sf --cacert server.pem " + issuer + "/oauth2/jwks")
		return err == nil
	})
	g.check(proxy+"login below the path", func(t *testing.T) {
		v := g.newVisitor("server.pem")
		expectText(t, v.signIn(t, issuer+"/portal/login", "alice").body, `<div id="root">`)
		expectText(t, v.open(t, issuer+"/portal/session", "X-Keyraft-Portal", "1").body, `"name":"alice"`)
	})
	g.check(proxy+"client certificate accepted", func(t *testing.T) {
		expectText(t, g.runScript(curl+"--cert machine.pem --key machine.key"), "access_token")
	})
	g.check(proxy+"forged header refused", func(t *testing.T) {
		forged := fmt.Sprintf(`-H "%s: $(openssl x509 -in machine.pem -outform DER | openssl base64 -A)"`, header)
		expectText(t, g.runScript(curl+forged), "invalid_client")
	})
}

func TestGuideBehindNginx(t *testing.T) {
	testsuite.Join(t, "nginx")
	g := openGuide(t, "behind-a-proxy", 8443)
	g.requireDebian("nginx", "openssl", "curl")
	g.runScript(proxyCertificates)
	g.startKeyraft("--config keyraft.yaml")
	g.createPasswordUser("alice", "")
	g.writeFile("nginx.conf", `daemon off; pid nginx.pid; error_log stderr; events {}
		http { access_log off; client_body_temp_path body; proxy_temp_path proxy; include keyraft.conf; }`)
	g.startScript(`nginx -p "$PWD" -c nginx.conf`, 8443)
	out := g.run("Use a client certificate")
	g.checkBehindProxy("", "Client-Cert")

	origin := fmt.Sprintf("https://localhost:%d", g.ports[8443])
	g.check("metadata at both addresses", func(t *testing.T) {
		for _, path := range []string{"/auth/.well-known/openid-configuration", "/.well-known/oauth-authorization-server/auth"} {
			expectText(t, g.newVisitor("server.pem").open(t, origin+path).body, `"issuer":"`+origin+`/auth"`)
		}
	})
	g.check("gateway and command line through the proxy", func(t *testing.T) {
		var answer struct {
			Token string `json:"access_token"`
		}
		require.NoError(t, json.Unmarshal([]byte(out[strings.LastIndex(out, `{"access_token"`):]), &answer))
		g.setenv("KEYRAFT_ADDR", origin+"/auth")
		g.setenv("KEYRAFT_CACERT", "server.pem")
		g.runScript("keyraft gateway register edge --credential-out gateway.cred")
		g.startScript("keyraft gateway --allow-unnamed-api --nodes $KEYRAFT_ADDR --cacert server.pem --credential-file gateway.cred --client-cert-header Client-Cert --listen "+g.addr(9768), 9768)
		certificate := g.runScript("openssl x509 -in machine.pem -outform DER | openssl base64 -A")
		accepts := func() bool {
			return send(t, "GET", "http://"+g.addr(9768)+"/validate", answer.Token, "Client-Cert", certificate).status/100 == 2
		}
		testwait.Until(t, "the gateway accepts the token", accepts)
		g.runScript("keyraft token revoke --wait gateways -- " + answer.Token)
		assert.False(t, accepts(), "the gateway accepts a revoked token")
	})
	g.check("a large restore through the proxy", func(t *testing.T) {
		for i := range 30 { // random, so that the backup cannot be compressed
			var addresses []string
			for range 60 {
				path := make([]byte, 1200)
				rand.Read(path)
				addresses = append(addresses, "https://app.example/"+base64.RawURLEncoding.EncodeToString(path))
			}
			client, err := json.Marshal(map[string]any{"client_id": fmt.Sprint("large-", i), "redirect_uris": addresses})
			require.NoError(t, err)
			g.writeFile("large.json", string(client))
			g.runScript("keyraft client create --file large.json >/dev/null")
		}

		g.runScript("keyraft operator snapshot save large.snap && test $(wc -c <large.snap) -gt 1500000")
		g.runScript("keyraft client create --id later && keyraft operator snapshot restore large.snap --yes")
		assert.NotContains(t, g.runScript("keyraft client list"), "later")
	})
}

func TestGuideBehindOtherProxies(t *testing.T) {
	testsuite.Join(t, "proxies")

	g := openGuide(t, "behind-other-proxies", 8443)
	g.setVersion("2.6, 3.7.1, 2.4, 1.40.2")
	g.requireDebian("haproxy", "apache2-bin", "openssl", "curl")
	g.installConda("traefik", "3.7.1")
	installEnvoy(g)
	g.runScript(proxyCertificates)
	g.writeFile("apache.conf", g.apacheConfig(8443, "ssl", "headers", "proxy", "proxy_http"))

	for _, proxy := range []struct{ name, header, start string }{
		{"HAProxy", "Client-Cert", "exec haproxy -db -f haproxy.cfg"},
		{"Traefik", "X-Forwarded-Tls-Client-Cert", "exec traefik --global.checknewversion=false --providers.file.filename=routes.yaml --entrypoints.web.address=" + g.addr(8443)},
		{"Apache", "Client-Cert", startApache},
		{"Envoy", "X-Forwarded-Client-Cert", "exec envoy -c envoy.yaml --disable-hot-restart --concurrency 1 --log-level warn"},
	} {
		parent := g.t
		parent.Run(proxy.name, func(t *testing.T) { // the node and the proxy end with this subtest
			g.t = t
			defer func() { g.t = parent }()

			require.NoError(t, os.RemoveAll(filepath.Join(g.dir, "keyraft-data")))
			g.startKeyraft(fmt.Sprintf("--issuer https://localhost:%d/auth --proxy-trusted 127.0.0.1/32 --proxy-client-cert-header %s --tls-client-ca-file clients-ca.pem", g.ports[8443], proxy.header))
			g.createPasswordUser("alice", "")
			g.runScript("keyraft client create --id machine --auth-method tls_client_auth --grant client_credentials --set tls_client_auth_subject_dn=CN=machine")

			g.startScript(proxy.start, 8443)
			g.checkBehindProxy(proxy.name+": ", proxy.header)
		})
	}
}
