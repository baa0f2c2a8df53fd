package integrations

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

func TestGuideMSAL(t *testing.T) {
	testsuite.Join(t, "platforms")
	const version = "1.40.0"
	g := openGuide(t, "msal")
	g.requireProgram("openssl")
	g.setVersion(version)
	g.setenv("PYTHONPATH", g.installOnce("python3", "python3 -m pip install -q --no-compile --target . msal=="+version))
	g.runScript(`openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -keyout node.key -out node.pem \
			-addext subjectAltName=DNS:localhost,IP:127.0.0.1
		KEYRAFT_CACERT=$PWD/node.pem REQUESTS_CA_BUNDLE=$PWD/node.pem`)
	g.startKeyraft("--tls-cert-file node.pem --tls-key-file node.key", fmt.Sprintf("--issuer https://localhost:%d", g.ports[9763]))
	g.run("With a secret")
	g.run("With a certificate")

	// askAgain runs Python code that imports a program of the page, and then asks for another token. It returns the
	// program's token, and the second token or the error.
	askAgain := func(code string) (first, second string) {
		g.writeFile("again.py", code+`
answer = app.acquire_token_for_client(["read"])
print(answer.get("access_token") or answer["error_description"])`)
		first, second, _ = strings.Cut(g.runScript("python3 again.py"), "\n")
		return first, second
	}
	expectRenewal := func(t *testing.T, code string) {
		first, second := askAgain(code)
		require.NotContains(t, second, " ")
		assert.NotEqual(t, first, second)
		assert.Regexp(t, `active\W+true`, g.runScript("keyraft token introspect -- "+second))
	}
	g.check("token cached until it is removed", func(t *testing.T) {
		first, second := askAgain("from with_secret import app")
		assert.Equal(t, first, second)
		expectRenewal(t, "from with_secret import app\napp.remove_tokens_for_client()")
	})
	g.runScript("for id in shop billing; do keyraft client update $id --token-lifetime 290; done") // due for renewal at once
	g.check("renewed with a secret", func(t *testing.T) { expectRenewal(t, "from with_secret import app") })
	g.check("renewed with a certificate", func(t *testing.T) {
		// The first request seems to be nine minutes ago, so the test need not wait for MSAL's next assertion.
		expectRenewal(t, `import time, msal, jwt, unittest.mock
with unittest.mock.patch("time.time", lambda: time.time_ns() / 1e9 - 541):
    from with_certificate import app`)
	})
	g.check("repeated assertion refused", func(t *testing.T) {
		_, second := askAgain("from with_certificate import app")
		assert.Contains(t, second, "used before")
	})
	g.check("renewed with own assertions", func(t *testing.T) { expectRenewal(t, "from with_assertions import app") })
	g.check("wrong algorithm explained", func(t *testing.T) {
		g.runScript("keyraft client update billing --set token_endpoint_auth_signing_alg=null")
		_, err := g.tryScript("python3 with_certificate.py")
		require.Error(t, err)
		g.runScript("grep -r 'signed with PS256, but its key is registered for RS256' logs")
	})
}
