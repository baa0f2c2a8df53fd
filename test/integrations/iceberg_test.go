package integrations

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

func TestGuideIceberg(t *testing.T) {
	testsuite.Join(t, "platforms")
	g := openGuide(t, "iceberg", 8080, 8181)
	g.runScript("ln -s " + g.startIcebergCatalog(8181) + "/lib lib")
	g.startKeyraft()
	g.run("Set up Keyraft")
	g.replace("--proxy-listen", "--clock-skew 1s --proxy-listen") // or an expired token would pass for another minute
	g.start("Start the gateway", 8080)
	// createAround creates two namespaces in one JVM, and runs a command between them.
	createAround := func(name, command string) (string, error) {
		return g.tryScript(`{ echo ` + name + `1; timeout 200 sh -c 'until grep -qs ` + name + `1 out; do sleep 0.2; done'
			` + command + ` >&2; echo ` + name + `2; } | java -cp "lib/*" Namespaces.java | tee out`)
	}

	g.check("namespace created", func(t *testing.T) {
		assert.Equal(t, "[sales]", g.run("Use the catalog"))
	})
	g.check("revoked token refused", func(t *testing.T) {
		out, err := createAround("revoked", "keyraft token revoke --client-id etl --wait gateways")
		assert.Contains(t, out, "revoked1")
		assert.ErrorContains(t, err, "NotAuthorizedException")
	})
	g.check("token renewed", func(t *testing.T) {
		g.runScript("keyraft client update etl --set access_token_lifetime=40")
		out, err := createAround("renewed", "sleep 42")
		assert.NoError(t, err)
		assert.Contains(t, out, "renewed2")
	})
}
