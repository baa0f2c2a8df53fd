package api

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"html"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
)

// The conformance tests reproduce the requests and checks of the OpenID Foundation's test plans.
// docs/security/conformance.md lists the modules.

// relyingParty is an OAuth client with its own HTTP server.
type relyingParty struct {
	*fixture
	*callbackServer
	id, secret, redirect string
}

// callbackServer publishes a relying party's documents and records the requests that it receives.
type callbackServer struct {
	at     *httptest.Server
	mu     sync.Mutex
	serves map[string]string // by path
	calls  []*http.Request   // with parsed forms
}

// newRelyingParty starts a node that allows all response types and has a user "bob" with all standard
// claims.
func newRelyingParty(t *testing.T) *relyingParty {
	t.Helper()
	return newRelyingPartyAt(t, newFixture(t))
}

func newRelyingPartyAt(t *testing.T, s *fixture) *relyingParty {
	t.Helper()
	p := &relyingParty{fixture: s, callbackServer: &callbackServer{serves: map[string]string{}}}
	p.at = httptest.NewServer(http.HandlerFunc(p.serve))
	t.Cleanup(p.at.Close)
	p.redirect = p.at.URL + "/callback"
	p.Await(200, "PATCH", "/admin/v1/tenants/default",
		`{"grant_types":["authorization_code","refresh_token","client_credentials","implicit"]}`)
	p.create("users", map[string]any{
		"username": "bob", "password": phrase, "name": "Bob Builder", "given_name": "Bob", "family_name": "Builder", "locale": "en-GB",
		"email": "bob@example.com", "email_verified": true, "phone_number": "+44 20 7946 0000", "phone_number_verified": true,
		"claims": map[string]any{
			"middle_name": "B", "nickname": "bobby", "profile": "https://bob.example/",
			"picture": "https://bob.example/b.png", "website": "https://bob.example/",
			"gender": "male", "birthdate": "1980-12-31", "zoneinfo": "Europe/London",
			"address": map[string]any{
				"formatted": "1 High Street\nLondon", "street_address": "1 High Street", "locality": "London", "postal_code": "N1", "country": "GB",
			},
		},
	})
	return p
}

func (p *callbackServer) serve(w http.ResponseWriter, r *http.Request) {
	_ = r.ParseForm()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.calls = append(p.calls, r)
	body, ok := p.serves[r.URL.Path]
	if !ok {
		w.WriteHeader(http.StatusOK)
		return
	}
	media := "application/json"
	if strings.HasPrefix(r.URL.Path, "/requesturi/") {
		media = "application/jose"
	}
	w.Header().Set("Content-Type", media)
	_, _ = w.Write([]byte(body))
}

func (p *callbackServer) publish(path, body string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.serves[path] = body
}

// requestsTo returns the recorded requests for a path.
func (p *callbackServer) requestsTo(path string) (all []*http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range p.calls {
		if r.URL.Path == path {
			all = append(all, r)
		}
	}
	return all
}

// registerByAdmin registers the relying party through the admin API.
func (p *relyingParty) registerByAdmin(change map[string]any) {
	p.t.Helper()
	members := map[string]any{
		"client_name": "Party", "grant_types": []string{"authorization_code", "refresh_token"}, "response_types": []string{"code"},
		"redirect_uris": []string{p.redirect}, "scope": "openid profile email address phone offline_access",
	}
	maps.Copy(members, change)
	client := p.create("clients", members)
	p.id, _ = client["client_id"].(string)
	p.secret, _ = client["client_secret"].(string)
}

// authParams returns an authorization request without PKCE, as the conformance plans send it.
func (p *relyingParty) authParams(pairs ...string) url.Values {
	q := url.Values{
		"client_id": {p.id}, "redirect_uri": {p.redirect}, "response_type": {"code"}, "scope": {"openid"},
		"state": {rand.Text()}, "nonce": {rand.Text()},
	}
	return overrideForm(q, pairs)
}

// openAuthorize opens an authorization request in the browser.
func (p *relyingParty) openAuthorize(q url.Values) *testbrowser.Page {
	p.t.Helper()
	return p.Open(p.t, "/oauth2/authorize?"+q.Encode())
}

// completeLogin submits the login and consent pages, if they appear.
func (p *relyingParty) completeLogin(page *testbrowser.Page) *testbrowser.Page {
	p.t.Helper()
	for range 3 {
		if page.ExternalURL != nil || len(page.Forms) == 0 || page.Forms[0].Action == p.redirect {
			break
		}
		if strings.HasSuffix(page.Forms[0].Action, "/login") {
			page = p.SubmitForm(p.t, page, "username", "bob", "password", phrase)
		} else {
			page = p.SubmitForm(p.t, page, "decision", "allow")
		}
	}
	return page
}

// authResponse returns the authorization response and its mode: query, fragment or form_post.
func (p *relyingParty) authResponse(page *testbrowser.Page) (params url.Values, mode string) {
	p.t.Helper()
	switch {
	case page.ExternalURL == nil && len(page.Forms) == 1 && page.Forms[0].Action == p.redirect:
		return page.Forms[0].Values, "form_post"
	case page.ExternalURL == nil && continueLink(page) != nil: // the user follows the link
		page.ExternalURL = continueLink(page)
	}
	switch {
	case page.ExternalURL == nil || !strings.HasPrefix(page.ExternalURL.String(), p.redirect):
		p.t.Fatalf("%d at %s, not with the party:\n%s", page.Status, page.URL, page.Text)
	}
	if page.ExternalURL.Fragment == "" {
		return page.ExternalURL.Query(), "query"
	}
	params, err := url.ParseQuery(page.ExternalURL.EscapedFragment())
	require.NoError(p.t, err, "%s", page.ExternalURL)
	require.NotContains(p.t, page.ExternalURL.Query(), "code")
	require.NotContains(p.t, page.ExternalURL.Query(), "error")
	return params, "fragment"
}

// continueLink returns the target of the link on an error page, or nil.
func continueLink(page *testbrowser.Page) *url.URL {
	found := regexp.MustCompile(`<a href="([^"]+)" rel="noreferrer noopener">`).FindStringSubmatch(page.Text)
	if found == nil {
		return nil
	}
	to, err := url.Parse(html.UnescapeString(found[1]))
	if err != nil {
		return nil
	}
	return to
}

// runFlow completes an authorization request and checks state and iss.
func (p *relyingParty) runFlow(q url.Values) url.Values {
	p.t.Helper()
	params, _ := p.authResponse(p.completeLogin(p.openAuthorize(q)))
	require.Empty(p.t, params.Get("error"))
	require.Equal(p.t, q.Get("state"), params.Get("state"))
	require.Equal(p.t, p.node.URL, params.Get("iss"))
	return params
}

// authError returns the error code of an authorization response.
func (p *relyingParty) authError(page *testbrowser.Page) string {
	p.t.Helper()
	params, _ := p.authResponse(page)
	require.Empty(p.t, params.Get("code"))
	require.Empty(p.t, params.Get("access_token"))
	require.Empty(p.t, params.Get("id_token"))
	return params.Get("error")
}

func (p *relyingParty) requestTokens(status int, f url.Values) map[string]any {
	p.t.Helper()
	return p.AsClient(p.id, p.secret).Await(status, "POST", "/oauth2/token", f).JSON
}

func (p *relyingParty) codeForm(code string) url.Values {
	return url.Values{"grant_type": {"authorization_code"}, "code": {code}, "redirect_uri": {p.redirect}}
}

func (p *relyingParty) userinfo(status int, token string) map[string]any {
	p.t.Helper()
	return p.As("Bearer "+token).Await(status, "GET", "/oauth2/userinfo", nil).JSON
}

// jwtClaims returns the claims of a JWT without verifying the signature.
func jwtClaims(t *testing.T, jwt any) map[string]any {
	t.Helper()
	text, _ := jwt.(string)
	parts := strings.Split(text, ".")
	require.Len(t, parts, 3, "%v is no signed JWT", jwt)
	raw, err := base64.RawURLEncoding.DecodeString(parts[1])
	require.NoError(t, err)
	var out map[string]any
	require.NoError(t, json.Unmarshal(raw, &out))
	return out
}

// checkIDToken checks an ID token against its request and returns its claims.
func (p *relyingParty) checkIDToken(jwt any, q url.Values) map[string]any {
	p.t.Helper()
	c := jwtClaims(p.t, jwt)
	assert.Equal(p.t, p.node.URL, c["iss"])
	assert.Equal(p.t, p.id, c["aud"])
	assert.NotEmpty(p.t, c["sub"])
	assert.Contains(p.t, []any{nil, q.Get("nonce")}, c["nonce"])
	assert.Empty(p.t, missingFields(c, "exp", "iat"))
	return c
}

func missingFields(fields map[string]any, names ...string) []string {
	return slices.DeleteFunc(names, func(n string) bool { return fields[n] != nil })
}

// paramsToClaims converts request parameters to the claims of a request object.
func paramsToClaims(q url.Values) map[string]any {
	out := map[string]any{}
	for name := range q {
		out[name] = q.Get(name)
	}
	return out
}

// signingInput returns the encoded header and payload of a JWT.
func signingInput(t *testing.T, header, payload map[string]any) string {
	t.Helper()
	encode := base64.RawURLEncoding.EncodeToString
	return encode([]byte(apitest.ToJSON(header))) + "." + encode([]byte(apitest.ToJSON(payload)))
}
