package integrations

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

func TestGuideMinIO(t *testing.T) {
	testsuite.Join(t, "platforms")
	g := openGuide(t, "minio", 9000)
	g.requireProgram("openssl")
	g.installConda("minio-server", "2025.01.20.14.49.07")
	g.setenv("PYTHONPATH", g.installOnce("python3", "python3 -m pip install -q --target . minio==7.2.20 requests==2.34.2"))
	g.setenv("HOME", g.dir)
	g.startKeyraft()
	g.run("Set up Keyraft")
	g.start("Start MinIO", 9000)

	issue := func() string {
		return g.runScript("keyraft token issue --client-id backup --client-secret-file backup.secret")
	}
	assumeRole := func(token string) string { // MinIO answers 503 until it has started
		return g.runScript("curl -s --retry 120 --retry-delay 1 -d Action=AssumeRoleWithWebIdentity -d Version=2011-06-15" +
			" -d WebIdentityToken=" + token + " http://" + g.addr(9000))
	}
	require.Contains(t, assumeRole(issue()), "<SessionToken>")
	g.check("each client has its own policy", func(t *testing.T) {
		assert.Contains(t, g.runScript("keyraft token preview backup"), "readwrite")
		assert.Equal(t, "order 5", g.run("Connect"))
		_, err := g.tryScript(`python3 -c 'import storage; storage.connect("reports").fput_object("orders", "6", "order.txt")'`)
		assert.ErrorContains(t, err, "AccessDenied")
	})
	g.check("no role or another audience refused", func(t *testing.T) {
		const issueOther = "keyraft token issue --client-id other --client-secret-file other.secret"
		g.runScript("keyraft client create --id other --scope minio --resource elsewhere --secret-out other.secret")
		assert.Contains(t, assumeRole(g.runScript(issueOther)), "policy claim missing")
		g.runScript("keyraft client update other --fixed-claim policy=readonly")
		assert.Contains(t, assumeRole(g.runScript(issueOther)), "<SessionToken>")
		assert.Contains(t, assumeRole(g.runScript(issueOther+" --audience elsewhere")), "must match configured OpenID Client ID")
	})
	g.check("credentials renewed", func(t *testing.T) {
		script, err := os.ReadFile("testdata/minio/renew.py")
		require.NoError(t, err)
		g.writeFile("renew.py", string(script))
		g.runScript("keyraft client update reports --token-lifetime 20s")
		assert.Equal(t, "renewed", g.runScript("python3 renew.py"))
	})
	accepts := func(_ *testing.T, token string) bool { return strings.Contains(assumeRole(token), "<SessionToken>") }
	g.checkTokens(tokenChecks{clientID: "backup", issue: issue, accepts: accepts, ignoresRevocation: true})
}
