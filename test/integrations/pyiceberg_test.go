package integrations

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestGuidePyIceberg(t *testing.T) {
	testsuite.Join(t, "platforms")
	const version = "0.12.0"
	g := openGuide(t, "pyiceberg", 8080, 8181)
	g.setVersion(version)
	g.setenv("PYTHONPATH", g.installOnce("python3", "python3 -m pip install -q --no-compile --target . pyiceberg=="+version))
	g.startIcebergCatalog(8181)
	g.startKeyraft()
	g.run("Set up Keyraft")
	g.start("Start the gateway", 8080)
	token := g.runScript("keyraft token issue --client-id etl --client-secret-file etl.secret")
	testwait.Within(t, patience, "the gateway is ready", func() bool {
		return send(t, "GET", "http://"+g.addr(8080)+"/v1/config", token).status == http.StatusOK
	})

	// callAfterRefusal runs the page's program and a command, waits until the gateway refuses the program's token, and
	// calls the catalog again.
	callAfterRefusal := func(command string) (string, error) {
		g.writeFile("again.py", `import subprocess, sys, time
from lake import catalog
subprocess.run(sys.argv[1:], check=True, stdout=sys.stderr)
while catalog._session.get(catalog.url("namespaces")).status_code != 401:
    time.sleep(0.5)
print("again", catalog.list_namespaces())`)
		return g.tryScript("python3 again.py " + command)
	}
	expectRenewal := func(t *testing.T, command string) {
		out, err := callAfterRefusal(command)
		assert.NoError(t, err)
		assert.Contains(t, out, "again [('sales',)]")
	}
	g.check("namespace created", func(t *testing.T) { assert.Equal(t, "[('sales',)]", g.run("Use the catalog")) })
	g.check("revoked token replaced", func(t *testing.T) { expectRenewal(t, "keyraft token revoke --client-id etl") })
	g.check("expired token renewed", func(t *testing.T) {
		g.runScript("keyraft client update etl --token-lifetime 20")
		expectRenewal(t, "true")
	})
	g.check("disabled client refused", func(t *testing.T) {
		_, err := callAfterRefusal("keyraft client update etl --enabled=false")
		assert.ErrorContains(t, err, "invalid_client")
	})
}
