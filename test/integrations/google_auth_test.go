package integrations

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

func TestGuideGoogleAuth(t *testing.T) {
	testsuite.Join(t, "platforms")
	const version = "2.63.9"
	g := openGuide(t, "google-auth", 8080)
	g.setVersion(version)
	g.setenv("PYTHONPATH", g.installOnce("python3", "python3 -m pip install -q --target . requests==2.34.2 google-auth=="+version))
	g.startKeyraft()
	g.writeFile("sign.py", `import os, sys, time
from google.auth import crypt, jwt
now = int(time.time())
claims = {"iss": "https://platform.example", "sub": sys.argv[1], "aud": os.environ["KEYRAFT_ADDR"], "iat": now, "exp": now + 3600}
print(jwt.encode(crypt.RSASigner.from_string(open("platform.key").read()), claims).decode())  # with a line break
`)
	g.runScript(`openssl genrsa -out platform.key 2048; openssl rsa -in platform.key -pubout -out platform.pem
		python3 sign.py nightly-report >workload.jwt`)
	g.run("Set up Keyraft")
	g.serve(8080, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
	})
	introspect := func(token string) string {
		return g.runScript(`curl -s -H "Authorization: Bearer $KEYRAFT_TOKEN" -d token=` + token + ` $KEYRAFT_ADDR/oauth2/introspect |
			jq -r '"\(.active) \(.sub) \(.aud)"'`)
	}

	g.check("workload gets a token", func(t *testing.T) {
		assert.Equal(t, "true nightly-report https://orders.example", introspect(g.run("Get a token")))
	})
	g.check("token renewed", func(t *testing.T) {
		g.runScript("keyraft client update reports --set access_token_lifetime=230")
		tokens := strings.Fields(g.runScript(`{ cat orders.py; echo 'import time; time.sleep(6)'; tail -1 orders.py; } | python3 -`))
		require.Len(t, tokens, 2)
		assert.NotEqual(t, tokens[0], tokens[1])
		assert.Equal(t, "true nightly-report https://orders.example", introspect(tokens[1]))
	})
	g.check("issuer as audience", func(t *testing.T) {
		g.replace("https://orders.example", g.node.URL)
		assert.Equal(t, "true nightly-report "+g.node.URL, introspect(g.run("Get a token")))
	})
	g.check("another workload refused", func(t *testing.T) {
		_, err := g.tryScript("python3 sign.py stranger >workload.jwt; python3 orders.py")
		assert.ErrorContains(t, err, "bound_claims")
	})
}
