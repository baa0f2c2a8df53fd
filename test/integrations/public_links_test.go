package integrations

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testjava"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const pythonFrameworks = "django==6.1.4 djangorestframework==3.18.4 gunicorn==27.0.1 fastapi==0.173.0 uvicorn==1.0.0"

// startFrameworks starts a backend in each framework, with the settings of the page.
func (g *guide) startFrameworks() {
	sources, err := filepath.Abs("testdata/links")
	require.NoError(g.t, err)
	python := g.installOnce("python3", "python3 -m pip install -q --target . "+pythonFrameworks)
	g.setenv("PYTHONPATH", python)
	g.addToPath(filepath.Join(python, "bin"))
	spring := g.buildMaven("links/spring", testjava.SpringVersion, testjava.CopyJars)
	g.runScript(fmt.Sprintf(`cp %s/*.py .; ln -s %s/lib lib; javac -proc:none -cp "lib/*" -d classes %[2]s/Songs.java`, sources, spring))

	// By default, gunicorn itself believes a proxy on its own machine, and Django's setting would not be tested.
	g.startScript("exec gunicorn books --forwarded-allow-ips 192.0.2.1 --bind "+g.addr(8001), 8001)
	g.startScript("exec bash start-films.sh", 8002)
	g.startScript(fmt.Sprint(`exec java -cp "classes:lib/*" example.Songs --server.address=127.0.0.1 --server.port=`, g.ports[8003]), 8003)
}

// followLinks opens a URL with curl, and returns the page of a list at which it ends.
func (g *guide) followLinks(t *testing.T, url string) (endsAt string, results []int, next string) {
	t.Helper()
	out := g.runScript(`curl -sS --fail-with-body --cacert server.pem --location --max-redirs 2 -H "Authorization: Bearer $TOKEN" ` +
		`--write-out '\n%{url_effective}' '` + url + `'`)
	body, endsAt, _ := strings.Cut(out, "\n")

	var page struct {
		Results []int
		Next    string
	}
	require.NoError(t, json.Unmarshal([]byte(body), &page), out)
	return endsAt, page.Results, page.Next
}

func TestLinksOfFrameworksLeadBackThroughNginxAndTheGateway(t *testing.T) {
	testsuite.Join(t, "guides")
	g := openPage(t, "../../docs/guides/apis/public-links.md", 8443, 8080, 8001, 8002, 8003)
	g.requireDebian("nginx", "openssl", "curl")
	g.startFrameworks()

	g.runScript(proxyCertificates)
	g.writeFile("nginx.conf", `daemon off; pid nginx.pid; error_log stderr; events {}
		http { access_log off; client_body_temp_path body; proxy_temp_path proxy; include gateway.conf; }`)
	g.startScript(`nginx -p "$PWD" -c nginx.conf`, 8443)

	g.startKeyraft()
	g.setenv("KEYRAFT_GATEWAY_LISTEN", g.addr(9768))
	g.start("Start the gateway", 8080)
	g.runScript("keyraft client create --id reader --secret-out reader.secret")
	const issue = "TOKEN=$(keyraft token issue --client-id reader --client-secret-file reader.secret)"

	for _, c := range []struct{ framework, api string }{{"Django", "books"}, {"FastAPI", "films"}, {"Spring Boot", "songs"}} {
		g.run(c.framework)
		g.runScript("keyraft subscription create " + c.api + " --client-id reader")
		g.runScript(issue)
		testwait.Within(t, patience, "the gateway serves "+c.api, func() bool {
			return send(t, "GET", "http://"+g.addr(8080)+"/"+c.api+"/items/", g.getenv("TOKEN")).header.Get("X-Keyraft-Reason") == ""
		})

		list := fmt.Sprintf("https://localhost:%d/%s/items", g.ports[8443], c.api)
		checkLinks := func(t *testing.T) {
			endsAt, results, next := g.followLinks(t, list)
			assert.Equal(t, list+"/", endsAt, "the redirect")
			assert.Equal(t, []int{1}, results)
			require.Equal(t, list+"/?page=2", next, "the paging link")

			_, results, _ = g.followLinks(t, next)
			assert.Equal(t, []int{2}, results)
		}
		g.check(c.framework+" with an address", checkLinks)

		// A gateway that has confirmed a revocation knows all earlier changes.
		g.runScript("keyraft api update " + c.api + ` --address "" --yes
			keyraft token revoke --wait gateways -- "$TOKEN"`)
		g.runScript(issue)
		g.check(c.framework+" by what nginx reports", checkLinks)
	}
}
