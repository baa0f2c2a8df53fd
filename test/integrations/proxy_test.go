package integrations

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

// Ports that the pages about proxies share.
const (
	proxyPort    = 8080
	apiPort      = 9000
	gatewayPort  = 9768
	extAuthzPort = 9769
	grpcPort     = 9770
)

var identityHeaders = []string{
	"X-Keyraft-Subject", "X-Keyraft-Client", "X-Keyraft-Scope", "X-Keyraft-Issuer", "X-Keyraft-Principal", "X-Keyraft-Actors",
}

// furtherHeaders also reach the API, which repeats them in its response.
var furtherHeaders = []string{
	"X-Keyraft-Application", "X-Keyraft-Key-Type", "X-Keyraft-Assertion", "X-JWT-Assertion", "X-Keyraft-Claim-Org",
}

// proxyGuide is a page about a proxy that asks `keyraft gateway`. All such pages protect the same API.
type proxyGuide struct {
	*guide
	gateway *proc.Process
	// fronts are the ports of the proxy. Every check runs against each of them.
	fronts []int
	// dropsRetryAfter lists the fronts that replace the gateway's 503 with their own.
	dropsRetryAfter []int
	// dropsPort is set for a proxy that tells the gateway the host without the port.
	dropsPort bool
	// listsHeaders is set for a proxy that neither shows the gateway nor removes a header that is not on its lists.
	listsHeaders bool
	// removesOverrides is set for a proxy that removes method override headers instead of showing them to the gateway.
	removesOverrides bool
	// passesWebSockets is set if the page's configuration lets a handshake through.
	passesWebSockets bool
	// refusesChunks is set for a proxy that cannot drop trailers, and answers a chunked upload with 411.
	refusesChunks bool
	// dropsFigures is set for a proxy that cannot add X-RateLimit-* to the API's answer.
	dropsFigures bool
	// addsFigures lists the fronts that leave the API's own X-RateLimit-* beside the gateway's.
	addsFigures []int
	// dropsBodies is set for a proxy that replaces the body of a refusal.
	dropsBodies bool
	// answersNoPreflights is set if the part of the page that handles CORS is not in effect during checkProxy.
	answersNoPreflights bool
	// refusesHTTP2 is set for a proxy that no gRPC client can call.
	refusesHTTP2 bool
	// grpcFront is the port for HTTP/2 without TLS, if the fronts do not speak it.
	grpcFront int
}

// startProxyGuide starts the node, the gateway and the API of a page. The caller starts the proxy.
func startProxyGuide(g *guide) *proxyGuide {
	p := &proxyGuide{guide: g, fronts: []int{proxyPort}}
	g.startKeyraft()
	g.run("Set up Keyraft")
	g.setenv("KEYRAFT_GATEWAY_CLOCK_SKEW", "1s") // the check of an expired token waits for this time
	p.startGateway()

	g.serve(apiPort, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Reached-Api", r.Method+" "+r.RequestURI)
		if r.URL.Query().Has("own-figures") {
			w.Header().Set("X-RateLimit-Limit", "999")
			w.Header().Set("Access-Control-Expose-Headers", "X-Total")
		}
		if r.URL.Query().Has("own-cors") {
			w.Header().Set("Access-Control-Allow-Origin", r.Header.Get("Origin"))
			w.Header().Set("Access-Control-Allow-Credentials", "true")
		}

		body, _ := io.ReadAll(r.Body) // trailers follow the body
		w.Header().Set("Got-Body", string(body))
		w.Header().Set("Got-Trailers", fmt.Sprint(r.Trailer))
		w.Header().Set("Got-Upgrade", r.Header.Get("Upgrade"))
		w.Header().Set("Got-Connection", strings.ToLower(strings.Join(r.Header.Values("Connection"), ",")))
		r.Header.Del("X-Padding") // too long to repeat
		w.Header().Set("Got-All", fmt.Sprint(r.Header))
		for _, name := range furtherHeaders {
			w.Header().Set("Got-"+name, strings.Join(r.Header.Values(name), ","))
		}
		for _, name := range identityHeaders {
			fmt.Fprint(w, strings.Join(r.Header.Values(name), ","), "|")
		}
	})

	return p
}

func (p *proxyGuide) startGateway() {
	p.gateway = p.startScript("exec "+p.commands("Start the gateway"), gatewayPort)
	testwait.Within(p.t, patience, "the gateway is ready", func() bool {
		return send(p.t, "GET", "http://"+p.addr(gatewayPort)+"/readyz", "").status == http.StatusOK
	})
}

// awaitProxy waits until the proxy has loaded its routes and reaches the gateway.
func (p *proxyGuide) awaitProxy() {
	for _, port := range p.fronts {
		testwait.Within(p.t, patience, "the proxy asks the gateway", func() bool {
			return send(p.t, "GET", "http://"+p.addr(port)+"/orders/5", "").status == http.StatusUnauthorized
		})
	}
}

func (p *proxyGuide) issue(scope string) string {
	return p.runScript("keyraft token issue --client-id shop --client-secret-file shop.secret --scope " + scope)
}

// checkFronts runs a check against each front. base is the front's URL.
func (p *proxyGuide) checkFronts(name string, test func(t *testing.T, base string)) {
	p.check(name, func(t *testing.T) {
		for _, port := range p.fronts {
			test(t, "http://"+p.addr(port))
		}
	})
}

// assertPassed checks that a request has reached the API with the given identity headers.
func assertPassed(t *testing.T, r response, request, identity string) {
	t.Helper()
	assert.Equal(t, http.StatusOK, r.status, "%v %q", r.header, r.body)
	assert.Equal(t, request, r.header.Get("X-Reached-Api"))
	assert.Equal(t, identity, r.body)
}

// assertRefused checks that a request has not reached the API, and that the client learns the reason.
func assertRefused(t *testing.T, r response, status int, challenge string) {
	t.Helper()
	got := r.header.Values("WWW-Authenticate")
	assert.Equal(t, status, r.status, "%v", r.header)
	assert.Empty(t, r.header.Get("X-Reached-Api"))
	require.Len(t, got, 1)
	assert.Contains(t, got[0], challenge)
}

// checkProxy checks everything that the pages about proxies promise.
func (p *proxyGuide) checkProxy() {
	p.awaitProxy()
	p.checkRules()
	p.checkRequestID()
	p.checkForgedHeaders()
	p.checkCredentials()
	p.checkBackendHeaders()
	p.checkForwarding()
	p.checkUpgrades()
	p.checkClientAddress()
	p.checkDPoP()
	p.checkPlans()
	p.checkDeprecation()
	p.checkSandbox()
	p.checkOutage()
	p.checkTokens(tokenChecks{
		clientID: "shop",
		issue:    func() string { return p.issue("read") },
		accepts: func(t *testing.T, token string) bool {
			accepted := false
			for _, port := range p.fronts {
				accepted = accepted || send(t, "GET", "http://"+p.addr(port)+"/orders/5", token).status == http.StatusOK
			}
			return accepted
		},
	})
}

// checkSandbox checks that a sandbox key passes only once the API says that the proxy routes it, and that no key gets the scope admin.
func (p *proxyGuide) checkSandbox() {
	p.runScript("keyraft api update orders --sandbox --yes")
	defer p.runScript(`keyraft api update orders --sandbox=false --sandbox-backend "" --yes`)
	token := p.issueByKey("SANDBOX", "--scope read")
	await := func(t *testing.T, base string, isExpected func(response) bool) {
		testwait.Within(t, patience, "the gateway knows the change", func() bool { return isExpected(send(t, "GET", base+"/orders/5", token)) })
	}

	p.checkFronts("sandbox key refused", func(t *testing.T, base string) {
		await(t, base, func(r response) bool {
			return strings.Contains(r.header.Get("WWW-Authenticate"), "keeps a sandbox key from production")
		})
		assertRefused(t, send(t, "GET", base+"/orders/5", token), http.StatusForbidden, "sandbox_backend")
	})
	p.runScript("keyraft api update orders --sandbox-backend proxy --yes")
	p.checkFronts("sandbox key passed to a proxy that routes it", func(t *testing.T, base string) {
		await(t, base, func(r response) bool { return r.status == http.StatusOK })
	})
	p.check("admin is assigned only", func(t *testing.T) {
		_, err := p.tryScript("keyraft token issue --client-id $(jq -r .consumer_key key.json) --client-secret-file key.secret --scope admin")
		assert.Error(t, err)
	})
}

func (p *proxyGuide) checkRequestID() {
	p.checkFronts("the caller's request ID finds the refusal", func(t *testing.T, base string) {
		id := send(t, "GET", base+"/orders/5", "nonsense").header.Get("X-Request-Id")
		require.NotEmpty(t, id)
		testwait.Within(t, patience, "the gateway's report", func() bool {
			return strings.Contains(p.runScript("keyraft refusals "+id), "malformed")
		})
	})
}

const anonymous = "||||||"

// identity returns the identity headers that the API gets for a token of the page's client.
func (p *proxyGuide) identity(scope string) string {
	return "shop|shop|" + scope + "|" + p.node.Issuer + "|client||"
}

func (p *proxyGuide) checkRules() {
	reader := p.issue("read")
	admin := p.issue("admin")
	p.check("identity reaches the API", func(t *testing.T) {
		out := p.run("Call the API")
		assert.Equal(t, p.identity("read"), out)
	})
	p.checkFronts("scopes by method", func(t *testing.T, base string) {
		assertPassed(t, send(t, "DELETE", base+"/orders/5", admin), "DELETE /orders/5", p.identity("admin"))
		assertRefused(t, send(t, "DELETE", base+"/orders/5", reader), 403, `scope="admin"`)
		assertRefused(t, send(t, "POST", base+"/orders/5", admin), 403, "unknown_operation")
		assertRefused(t, send(t, "GET", base+"/orders/5", ""), 401, `Bearer realm="keyraft"`)
		assertPassed(t, send(t, "GET", base+"/orders/a%2Fb?api=other", reader), "GET /orders/a%2Fb?api=other", p.identity("read"))
	})
	p.runScript("keyraft client update shop --resource https://other.example")
	foreign := p.runScript(`curl -sf -u "shop:$(cat shop.secret)" -d grant_type=client_credentials -d scope=read -d resource=https://other.example ` +
		`"$KEYRAFT_ADDR/oauth2/token" | sed 's/.*"access_token":"\([^"]*\)".*/\1/'`)
	p.checkFronts("other audience refused", func(t *testing.T, base string) {
		assertRefused(t, send(t, "GET", base+"/orders/5", foreign), 401, "wrong_audience")
	})
	p.checkFronts("public path and preflight", func(t *testing.T, base string) {
		assertPassed(t, send(t, "GET", base+"/orders/health", ""), "GET /orders/health", anonymous)
		assert.Empty(t, sendPreflight(t, base, "https://app.example").header.Get("X-Reached-Api"))
		assertRefused(t, send(t, "OPTIONS", base+"/orders/5", ""), 401, "Bearer")
	})
	if !p.answersNoPreflights {
		p.checkCORS()
	}
}

func (p *proxyGuide) checkCORS() {
	reader := p.issue("read")
	p.checkFronts("the proxy handles CORS", func(t *testing.T, base string) {
		const page = "https://shop.example"
		preflight := sendPreflight(t, base, page)
		assert.Less(t, preflight.status, 300)
		assert.Empty(t, preflight.header.Get("X-Reached-Api"))
		assert.Contains(t, preflight.header.Get("Access-Control-Allow-Methods"), "DELETE")
		assert.Contains(t, preflight.header.Get("Access-Control-Allow-Headers"), "Authorization")

		passed, refused := send(t, "GET", base+"/orders/5", reader, "Origin", page), send(t, "GET", base+"/orders/5", "", "Origin", page)
		for _, r := range []response{preflight, passed, refused} {
			assert.Equal(t, []string{page}, r.header.Values("Access-Control-Allow-Origin"), r.status)
		}
	})
}

func sendPreflight(t *testing.T, base, origin string) response {
	return send(t, "OPTIONS", base+"/orders/5", "", "Origin", origin,
		"Access-Control-Request-Method", "DELETE", "Access-Control-Request-Headers", "Authorization")
}

// checkCredentials checks that the API gets the caller's token only if it asks for it, and never a key or Keyraft's cookies.
func (p *proxyGuide) checkCredentials() {
	token := p.issue("read")
	p.checkFronts("credentials stay with the proxy", func(t *testing.T, base string) {
		r := send(t, "GET", base+"/orders/5", token, "ApiKey", "unwanted", "X-API-Key", "unwanted",
			"Cookie", `keyraft-session=unwanted; cart="1,2"; __Host-keyraft-portal=unwanted; theme=dark`)
		require.Equal(t, http.StatusOK, r.status)
		assert.NotContains(t, r.header.Get("Got-All"), token)
		assert.NotContains(t, r.header.Get("Got-All"), "unwanted")
		assert.Contains(t, r.header.Get("Got-All"), `Cookie:[cart="1,2"; theme=dark]`)

		assert.NotContains(t, send(t, "GET", base+"/orders/5", token, "Cookie", "keyraft-session=unwanted").header.Get("Got-All"), "unwanted")
	})

	p.runScript("keyraft api update orders --pass-token")
	defer p.runScript("keyraft api update orders --pass-token=false --yes")
	p.checkFronts("token passed on request", func(t *testing.T, base string) {
		testwait.Within(t, patience, "the token arrives", func() bool {
			return strings.Contains(send(t, "GET", base+"/orders/5", token).header.Get("Got-All"), "Authorization:[Bearer "+token+"]")
		})
	})
}

func (p *proxyGuide) checkForgedHeaders() {
	reader := p.issue("read")
	p.runScript(`keyraft api create open --subscription open --public "* /*"`)
	testwait.Within(p.t, patience, "the gateway knows the open API", func() bool {
		return send(p.t, "GET", "http://"+p.addr(gatewayPort)+"/validate?api=open", "", "X-Forwarded-Uri", "/").status == http.StatusNoContent
	})
	var forged []string
	for _, name := range identityHeaders {
		forged = append(forged, name, "root", name, "root")
	}
	p.checkFronts("forged headers ignored", func(t *testing.T, base string) {
		assertPassed(t, send(t, "GET", base+"/orders/5", reader, forged...), "GET /orders/5", p.identity("read"))
		assertPassed(t, send(t, "GET", base+"/orders/health", "", forged...), "GET /orders/health", anonymous)
		for _, headers := range [][]string{
			{"X-Keyraft-Api", "open"},
			{"X-Forwarded-Uri", "/orders/health"},
			{"X-Forwarded-Host", "a/orders/health?"},
			{"X-Forwarded-Proto", "http://a/orders/health?"},
			{"X-Forwarded-Method", "OPTIONS", "Origin", "https://app.example", "Access-Control-Request-Method", "GET"},
		} {
			assertRefused(t, send(t, "GET", base+"/orders/5", "", headers...), 401, "Bearer")
		}
		assertRefused(t, send(t, "GET", base+"/orders/5?api=open", ""), 401, "Bearer")
	})
}

func (p *proxyGuide) checkBackendHeaders() {
	p.runScript("keyraft api update orders --claim-header org,team --backend-jwt")
	withoutClaim := p.issue("read")
	p.runScript("keyraft client update shop --fixed-claim org=Müller")
	withClaim := p.issue("read")

	var forged []string
	for _, name := range furtherHeaders {
		if name != "X-Keyraft-Claim-Org" { // some proxies remove it, and behind the others the request is refused
			forged = append(forged, name, "forged", name, "forged")
		}
	}

	p.checkFronts("claims and JWT reach the API", func(t *testing.T, base string) {
		testwait.Within(t, patience, "the claim arrives", func() bool {
			return send(t, "GET", base+"/orders/5", withClaim).header.Get("Got-X-Keyraft-Claim-Org") == "M%C3%BCller"
		})
		assert.True(t, strings.HasPrefix(send(t, "GET", base+"/orders/5", withClaim).header.Get("Got-X-Keyraft-Assertion"), "eyJ"))

		for _, token := range []string{withClaim, withoutClaim, ""} {
			r := send(t, "GET", base+"/orders/health", token, forged...)
			assert.Equal(t, http.StatusOK, r.status)
			assert.NotContains(t, fmt.Sprint(r.header), "forged")
			assert.NotContains(t, fmt.Sprint(r.header), "{http.", "a placeholder of Caddy")
		}

		assert.NotContains(t, send(t, "GET", base+"/orders/5", withoutClaim, "X-Keyraft-Claim-Org", "forged").header.Get("Got-All"), "forged")
		if p.listsHeaders {
			return
		}
		for _, name := range []string{
			"X-Keyraft-Claim-Team", "X-Keyraft-Claim-Admin",
			"X_Keyraft_Subject", "X-Keyraft-Key_Type", "X-Keyraft_Claim-Org", "X_JWT_Assertion", "Server_Software",
		} {
			assert.NotContains(t, send(t, "GET", base+"/orders/5", withoutClaim, name, "forged").header.Get("Got-All"), "forged", name)
		}
	})
}

// checkTokenSources is for proxies that send the gateway all headers. If removes is true, the API must not get the token.
func (p *proxyGuide) checkTokenSources(port int, removes bool) {
	p.runScript("keyraft api update orders --token-header X-Token --websocket-token")
	token, address := p.issue("read"), "http://"+p.addr(port)+"/orders/5?a=b"
	p.check("token from other places", func(t *testing.T) {
		testwait.Within(t, patience, "the gateway has the setting", func() bool {
			return send(t, "GET", address, "", "X-Token", token).status == http.StatusOK
		})
		for _, r := range []response{
			send(t, "GET", address, "", "X-Token", token),
			send(t, "GET", address+"&access_token="+token, "", "Sec-WebSocket-Version", "13"),
			send(t, "GET", address+"&access%5Ftoken="+token, "", "Sec-WebSocket-Version", "13"),
			send(t, "GET", address, "", "Sec-WebSocket-Version", "13", "Sec-WebSocket-Protocol", "chat, bearer, "+token),
		} {
			assert.Equal(t, p.identity("read"), r.body)
			assert.Equal(t, removes, !strings.Contains(fmt.Sprint(r.header), token), r.header.Get("X-Reached-Api"))
		}
	})
}

// checkDPoP checks that the proxy tells the gateway the exact method and URL, which a DPoP proof names.
func (p *proxyGuide) checkDPoP() {
	if p.dropsPort {
		return
	}
	key := testproof.New(p.t)
	sign := func(method, url string, more map[string]any) string {
		return key.SignProof(p.t, testproof.WithChanges(testproof.NewClaims(method, url, time.Now().Unix()), more))
	}
	requestToken := func(claims map[string]any, output string) string {
		return p.runScript(`curl -s -u "shop:$(cat shop.secret)" -d grant_type=client_credentials -d scope=read "$KEYRAFT_ADDR/oauth2/token" ` +
			output + " -H 'DPoP: " + sign("POST", p.node.Issuer+"/oauth2/token", claims) + "'")
	}
	nonce := requestToken(nil, "-o /dev/null -w '%header{dpop-nonce}'")
	var issued struct {
		Token string `json:"access_token"`
	}
	require.NoError(p.t, json.Unmarshal([]byte(requestToken(map[string]any{"nonce": nonce}, "")), &issued))
	p.checkFronts("DPoP proof checked", func(t *testing.T, base string) {
		call := func(provedPath string) response {
			proof := sign("GET", base+provedPath, map[string]any{"ath": testproof.Hash(issued.Token)})
			return send(t, "GET", base+"/orders/5", "", "Authorization", "DPoP "+issued.Token, "DPoP", proof)
		}
		assertPassed(t, call("/orders/5"), "GET /orders/5", p.identity("read"))
		assertRefused(t, call("/orders/6"), 401, "invalid_dpop_proof")
	})
}

// checkOutage stops the gateway, and then runs a gateway that cannot reach the cluster.
func (p *proxyGuide) checkOutage() {
	token := p.issue("read")
	code := p.gateway.Terminate(patience)
	assert.Zero(p.t, code, "the gateway ended with the code %d", code)
	list := p.runScript("keyraft gateway list --output json")
	assert.NotContains(p.t, list, `"gw-`, "the stopped gateway is still listed")
	for _, port := range p.fronts {
		r := send(p.t, "GET", "http://"+p.addr(port)+"/orders/5", token)
		assert.GreaterOrEqual(p.t, r.status, 500, "without a gateway: %v", r.header)
		assert.Empty(p.t, r.header.Get("X-Reached-Api"), "without a gateway")
	}
	cutOff := p.startScript("exec "+strings.Replace(p.commands("Start the gateway"), p.addr(9763), "127.0.0.1:1", 1), gatewayPort)
	p.check503(token)
	cutOff.Terminate(patience)
	p.startGateway()
	p.awaitProxy()
}

// check503 checks the response while the gateway cannot decide.
func (p *proxyGuide) check503(token string) {
	p.check("503 in an outage", func(t *testing.T) {
		for _, port := range p.fronts {
			testwait.Within(t, patience, "the proxy answers 503", func() bool {
				r := send(t, "GET", "http://"+p.addr(port)+"/orders/5", token)
				require.Empty(t, r.header.Get("X-Reached-Api"), "a request has reached the API")
				return r.status == http.StatusServiceUnavailable && (r.header.Get("Retry-After") != "" || slices.Contains(p.dropsRetryAfter, port))
			})
		}
	})
}
