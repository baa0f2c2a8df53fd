package integrations

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

func TestGuideRabbitMQ(t *testing.T) {
	testsuite.Join(t, "guides")
	const epmd, distribution = 4369, 25672
	g := openGuide(t, "rabbitmq", 5672, 15672, epmd, distribution)
	g.requireProgram("openssl")
	g.installConda("rabbitmq-server", "4.2.5")
	g.requireDebian("chromium")
	g.setenv("PYTHONPATH", g.installOnce("python3", "python3 -m pip install -q --target . pika==1.5.2"))
	playwright := g.installOnce("npm", "npm install --silent --prefix . playwright-core@1.66.1")

	g.runScript(`key="-newkey rsa:2048 -nodes -days 2"
		openssl req -x509 $key -subj /CN=ca -keyout ca.key -out ca.pem
		openssl req -x509 $key -subj /CN=localhost -CA ca.pem -CAkey ca.key -keyout node.key -out node.pem \
			-addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:localhost,IP:127.0.0.1`)
	g.replace("/etc/rabbitmq", g.dir)
	g.setenv("KEYRAFT_CACERT", filepath.Join(g.dir, "ca.pem"))
	g.startKeyraft("--tls-cert-file node.pem --tls-key-file node.key", fmt.Sprintf("--issuer https://localhost:%d", g.ports[9763]))
	g.run("Set up Keyraft")
	g.createAlice("--role broker-admin")

	g.writeFile("plugins", "[rabbitmq_auth_backend_oauth2,rabbitmq_management].")
	g.runScript(fmt.Sprintf("ERL_EPMD_ADDRESS=127.0.0.1 ERL_EPMD_PORT=%d RABBITMQ_DIST_PORT=%d", g.ports[epmd], g.ports[distribution]))
	g.startScript("exec epmd", epmd) // otherwise Erlang starts one that outlives the test
	g.startScript(`HOME=$PWD RABBITMQ_NODENAME=guide@localhost RABBITMQ_CONFIG_FILE=$PWD/rabbitmq.conf RABBITMQ_ENABLED_PLUGINS_FILE=$PWD/plugins
		RABBITMQ_MNESIA_BASE=$PWD/rabbitmq-data RABBITMQ_LOG_BASE=$PWD RABBITMQ_LOGS=-
		RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS="+S 1 -kernel inet_dist_use_interface {127,0,0,1}"
		exec rabbitmq-server`, 5672, 15672)

	accepts := func(t *testing.T, token string) bool {
		g.setenv("TOKEN", token)
		out, err := g.tryScript(g.commands("Connect"))
		// A token that expires right after the login is refused at the virtual host, with NOT_ALLOWED.
		if err != nil && !strings.Contains(err.Error(), "ACCESS_REFUSED") && !strings.Contains(err.Error(), "token has expired") {
			t.Fatal(err)
		}
		return out == "order 5"
	}
	g.check("scope and audience checked", func(t *testing.T) {
		const issue = "keyraft token issue --client-id shop --client-secret-file shop.secret "
		assert.True(t, accepts(t, g.runScript(issue)), "a subscriber's plain token cannot publish")
		g.runScript("keyraft api create billing --audience billing && keyraft subscription create billing --client-id shop")
		const allScopes = "--scope 'rabbitmq.configure:*/orders rabbitmq.read:*/orders rabbitmq.write:*/*'"
		forBilling := g.runScript(issue + "--audience billing " + allScopes)
		claims, err := base64.RawURLEncoding.DecodeString(strings.Split(forBilling, ".")[1])
		require.NoError(t, err)
		require.Contains(t, string(claims), "rabbitmq.write:*/*", "RabbitMQ would refuse it for its scopes")
		assert.False(t, accepts(t, forBilling), "a token for another audience can publish")
		assert.False(t, accepts(t, g.runScript(issue+"--audience rabbitmq --scope 'rabbitmq.read:*/orders'")), "a token for another audience, or only for reading, can publish")
		_, err = g.tryScript(issue + "--resource rabbitmq")
		assert.ErrorContains(t, err, "audience=rabbitmq", "resource=rabbitmq")
	})
	g.check("UI signs in, in Chromium", func(t *testing.T) {
		script, err := os.ReadFile("testdata/rabbitmq/sign-in.mjs")
		require.NoError(t, err)
		g.writeFile("sign-in.mjs", string(script))
		output := g.runScript(fmt.Sprintf("CHROMIUM=$(command -v chromium) node sign-in.mjs %s http://%s alice %q", playwright, g.addr(15672), alicePhrase))
		assert.Equal(t, "alice", output)
	})
	g.checkTokens(tokenChecks{clientID: "shop", issue: g.issueByPage, accepts: accepts, ignoresRevocation: true})
}
