package integrations

import (
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

func TestGuideSquid(t *testing.T) {
	testsuite.Join(t, "platforms")
	g := openGuide(t, "squid", 3128, 8080)
	g.requireDebian("squid")
	g.replace("/etc/squid", g.dir)

	// One server plays an issuer, a backend and the node's front. Only Squid finds it as example.com.
	keys, mux := testproof.New(t).JWKS(t, "k1"), http.NewServeMux()
	mux.HandleFunc("/keys", func(w http.ResponseWriter, _ *http.Request) { w.Write(keys) })
	mux.HandleFunc("/orders/", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "an order") })
	mux.Handle("/", httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: g.addr(9763)}))
	site := httptest.NewTLSServer(mux)
	t.Cleanup(site.Close)
	g.setenv("SITE", strings.Replace(site.URL, "127.0.0.1", "example.com", 1))
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: site.Certificate().Raw})
	g.setenv("SSL_CERT_FILE", g.writeFile("site.pem", string(certificate)))
	g.startScript(`echo "keyraft:$(openssl passwd -apr1 proxy-password)" >passwords
		echo 127.0.0.1 example.com >hosts
		printf '%s\n' "hosts_file $PWD/hosts" 'pid_filename none' 'access_log none' 'cache_log /dev/null' 'pinger_enable off' \
			'shutdown_lifetime 0 seconds' 'max_filedescriptors 1024' >>squid.conf
		exec squid -N -d 1 -n guide$$ -f $PWD/squid.conf`, 3128)
	g.run("Set up Keyraft")
	g.startKeyraft()

	checkKeys := func(name, server string) (string, error) {
		return g.tryScript("keyraft trusted-issuer create " + name + " --jwks-uri " + server + "/keys; keyraft trusted-issuer check " + name)
	}
	g.check("node fetches keys", func(t *testing.T) {
		report, err := checkKeys("partner", "$SITE")
		require.NoError(t, err, report)
		assert.Contains(t, report, "its keys can be read")
	})
	g.check("proxy's refusal explained", func(t *testing.T) {
		report, _ := checkKeys("stranger", "https://93.184.216.34")
		assert.Contains(t, report, "the forward proxy answered 403")
	})
	g.check("private address refused", func(t *testing.T) {
		_, err := checkKeys("inside", "https://192.168.0.1")
		assert.ErrorContains(t, err, "outbound_allow")
	})
	g.check("gateway reaches node and backend", func(t *testing.T) {
		g.runScript(`keyraft gateway register edge --credential-out gateway.cred
			keyraft api create orders --subscription open --context /orders --key-manager resident --operation "GET /*=read"
			keyraft client create --id shop --scope read --secret-out shop.secret
			TOKEN=$(curl -s -u "shop:$(cat shop.secret)" -d grant_type=client_credentials $KEYRAFT_ADDR/oauth2/token | jq -r .access_token)`)
		g.startScript("exec keyraft gateway --nodes $SITE --credential-file gateway.cred --backend orders=$SITE --listen "+g.addr(9768)+
			" --proxy-listen "+g.addr(8080), 8080)
		assert.Contains(t, g.runScript(`curl -s --retry 7 -H "Authorization: Bearer $TOKEN" http://`+g.addr(8080)+"/orders/1"), "an order")
	})
}
