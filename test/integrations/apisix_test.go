package integrations

import (
	"bufio"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"
	"go.yaml.in/yaml/v4"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

// apisixPlugin holds the settings of APISIX's plugins forward-auth and proxy-rewrite that the page uses.
type apisixPlugin struct {
	URI             string                    `yaml:"uri"`
	StatusOnError   int                       `yaml:"status_on_error"`
	RequestHeaders  []string                  `yaml:"request_headers"`
	UpstreamHeaders []string                  `yaml:"upstream_headers"`
	ClientHeaders   []string                  `yaml:"client_headers"`
	Headers         struct{ Remove []string } `yaml:"headers"`
}

// TestGuideAPISIX sends the gateway the requests that APISIX's plugin makes for the page's route. APISIX has
// no package that can be installed here.
func TestGuideAPISIX(t *testing.T) {
	testsuite.Join(t, "proxies")

	g := openGuide(t, "apisix", proxyPort, apiPort)
	g.setVersion("3.18.0, by recorded requests")
	p := startProxyGuide(g)

	var config struct {
		Routes []struct {
			Plugins map[string]apisixPlugin `yaml:"plugins"`
		} `yaml:"routes"`
	}
	require.NoError(t, yaml.Unmarshal([]byte(p.readFile("apisix.yaml")), &config))
	plugin := config.Routes[0].Plugins["forward-auth"]

	upstream := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: g.addr(apiPort)})
	g.serve(proxyPort, func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del("Connection") // APISIX sets both itself
		r.Header.Del("Upgrade")
		for _, name := range config.Routes[0].Plugins["proxy-rewrite"].Headers.Remove {
			r.Header.Del(name)
		}

		answer, err := plugin.askGateway(r)
		switch {
		case err != nil:
			w.WriteHeader(plugin.StatusOnError)
		case answer.StatusCode >= 300:
			copyHeaders(w.Header(), answer.Header, plugin.ClientHeaders)
			w.WriteHeader(answer.StatusCode)
		default:
			copyHeaders(r.Header, answer.Header, plugin.UpstreamHeaders)
			upstream.ServeHTTP(w, r)
		}
	})

	p.dropsPort = true
	p.listsHeaders = true
	p.removesOverrides = true
	p.dropsFigures, p.dropsBodies = true, true // the plugin passes the body on, but not this model of it
	p.refusesHTTP2 = true
	p.answersNoPreflights = true

	p.runScript("keyraft api update orders --pass-preflights") // one of the recorded requests is a preflight
	testwait.Within(t, patience, "the gateway lets preflights pass", func() bool {
		return sendPreflight(t, "http://"+g.addr(proxyPort), "https://app.example").status == http.StatusOK
	})
	p.replayAPISIX()
	p.runScript("keyraft api update orders --pass-preflights=false --yes")
	testwait.Within(t, patience, "the gateway refuses preflights", func() bool {
		return sendPreflight(t, "http://"+g.addr(proxyPort), "https://app.example").status == http.StatusUnauthorized
	})
	p.checkProxy()
}

// replayAPISIX sends the gateway recorded requests, byte for byte. They come from the plugin of APISIX 3.18.0,
// which ran in nginx 1.22.1 with ngx_lua 0.10.23. TOKEN stands for a token with the scope read.
func (p *proxyGuide) replayAPISIX() {
	var recorded []struct {
		Status  int
		Request []string
	}
	raw, err := os.ReadFile("testdata/apisix/requests.json")
	require.NoError(p.t, err)
	require.NoError(p.t, json.Unmarshal(raw, &recorded))
	token := p.issue("read")
	p.check("recorded requests answered", func(t *testing.T) {
		conn, err := net.Dial("tcp", p.addr(gatewayPort))
		require.NoError(t, err)
		defer conn.Close()
		answers := bufio.NewReader(conn)
		for _, r := range recorded {
			_, err := io.WriteString(conn, strings.ReplaceAll(strings.Join(r.Request, "\r\n"), "TOKEN", token)+"\r\n\r\n")
			require.NoError(t, err)
			var answer fasthttp.Response
			require.NoError(t, answer.Read(answers))
			assert.Equal(t, r.Status, answer.StatusCode(), "%q", r.Request)
		}
	})
}

// askGateway sends the plugin's request: a GET with five fixed headers and the listed headers of the client.
func (plugin apisixPlugin) askGateway(r *http.Request) (*http.Response, error) {
	ask, err := http.NewRequestWithContext(r.Context(), http.MethodGet, plugin.URI, nil)
	if err != nil {
		return nil, err
	}
	copyHeaders(ask.Header, r.Header, plugin.RequestHeaders)
	host, _, _ := net.SplitHostPort(r.Host)
	ask.Header.Set("X-Forwarded-Proto", "http")
	ask.Header.Set("X-Forwarded-Method", r.Method)
	ask.Header.Set("X-Forwarded-Host", host)
	ask.Header.Set("X-Forwarded-Uri", r.URL.RequestURI())
	ask.Header.Set("X-Forwarded-For", "127.0.0.1")
	ask.Close = true
	answer, err := proc.NewHTTP().Do(ask)
	if err != nil {
		return nil, err
	}
	return answer, answer.Body.Close()
}

// copyHeaders replaces the named headers in `to` with their values in `from`.
func copyHeaders(to, from http.Header, names []string) {
	for _, name := range names {
		to.Del(name)
		for _, value := range from.Values(name) {
			to.Add(name, value)
		}
	}
}
