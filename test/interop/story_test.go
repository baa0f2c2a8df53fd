package interop

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/html"

	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// storyServer is a key manager of a scenario, with all that differs from one to the next.
type storyServer struct {
	name             string
	authorize, token string // its endpoints
	addUser          func(name string)
}

const (
	storyPassword = "a long phrase of hers"
	storyAudience = "https://invoices.example"
	storyCallback = "https://shop.example/callback"
)

func (s *scenario) builtIn() storyServer {
	return storyServer{
		name: "resident", authorize: s.api.Base + "/oauth2/authorize", token: s.api.Base + "/oauth2/token",
		addUser: func(name string) {
			s.do(http.MethodPost, "/admin/v1/users", map[string]any{"username": name, "password": storyPassword}, nil)
		},
	}
}

// subscriber is an application that is subscribed to the API invoices, and has a key.
type subscriber struct {
	*scenario
	at           storyServer
	key          preparedKey
	keyPath      string
	subscription string // its path
}

// subscribe publishes an API with an audience and scopes, and subscribes an application to it.
// Only users may call /mine, and the key lacks the scope for /all.
func (s *scenario) subscribe(at storyServer) *subscriber {
	s.do(http.MethodPost, "/admin/v1/scopes", map[string]any{"name": "invoices:read"}, nil)
	s.do(http.MethodPost, "/admin/v1/scopes", map[string]any{"name": "invoices:audit"}, nil)
	s.do(http.MethodPost, "/admin/v1/apis", map[string]any{
		"name": "invoices", "audience": storyAudience, "operations": []map[string]any{
			{"path": "/open", "scopes": []string{"invoices:read"}},
			{"path": "/mine", "scopes": []string{"invoices:read"}, "users_only": true},
			{"path": "/all", "scopes": []string{"invoices:audit"}},
		},
	}, nil)
	var app, subscription struct{ ID string }
	s.do(http.MethodPost, "/devportal/v1/applications", map[string]any{"name": "Shop"}, &app)
	s.do(http.MethodPost, "/admin/v1/subscriptions", map[string]any{"api": "invoices", "application": app.ID}, &subscription)
	p := &subscriber{scenario: s, at: at, subscription: "/admin/v1/subscriptions/" + subscription.ID}
	keys := "/devportal/v1/applications/" + app.ID + "/keys"
	s.do(http.MethodPost, keys, map[string]any{
		"key_manager": at.name, "key_type": "PRODUCTION", "scopes": []string{"invoices:read"}, "redirect_uris": []string{storyCallback},
		"grant_types": []string{"client_credentials", "authorization_code", "refresh_token"},
	}, &p.key)
	require.Equal(s.t, "created", p.key.State, p.key.Error)
	require.Empty(s.t, p.key.NotReady)
	p.keyPath = keys + "/" + p.key.ID
	return p
}

// tellStory follows an application from its subscription to its deletion. Nothing in it may depend on the key manager.
func (s *scenario) tellStory(at storyServer) {
	t, p := s.t, s.subscribe(at)
	s.do(http.MethodPost, "/admin/v1/apis",
		map[string]any{"name": "payroll", "audience": "https://payroll.example", "subscription": "open"}, nil)
	machine := p.getMachineToken()
	p.await("204", machine, "/open", "a machine's token")
	p.expect("403 users_only", machine, "/mine", "a machine's token")
	p.expect("403 insufficient_scope", machine, "/all", "a machine's token")
	s.awaitStatus("a machine's token at an API with another audience", machine, "payroll", http.StatusUnauthorized)

	name := newUserName("erin")
	at.addUser(name)
	at.addUser(name + "a")
	erin, colleague := p.signIn(name), p.signIn(name+"a")
	p.expect("204", erin.Access, "/mine", "a user's token")
	p.expect("403 insufficient_scope", erin.Access, "/all", "a user's token")
	erin, refusal := p.refresh(erin)
	require.Empty(t, refusal)
	p.expect("204", erin.Access, "/mine", "her refreshed token")

	answer := s.revoke(map[string]any{"key_manager": at.name, "subject": strings.ToUpper(name)})
	assert.Empty(t, answer.Warnings)
	p.expect("401 revoked", erin.Access, "/mine", "her token after the revocation")
	_, refusal = p.refresh(erin)
	assert.Equal(t, "invalid_grant", refusal, "her refresh token after the revocation")
	p.expect("204", colleague.Access, "/mine", "her colleague's token")
	p.expect("204", machine, "/open", "the machine's token")
	p.awaitNew("her next login", func() string { return p.signIn(name).Access })

	old := p.key
	s.do(http.MethodPost, p.keyPath+"/regenerate-secret", nil, &p.key)
	_, refusal = p.requestTokens(old.appKey, url.Values{"grant_type": {"client_credentials"}})
	assert.NotEmpty(t, refusal, "the old secret")
	machine = p.getMachineToken()
	p.expect("204", machine, "/open", "a token for the new secret")

	s.do(http.MethodPatch, p.subscription+"?wait=gateways&timeout=1m", map[string]any{"state": "blocked"}, nil)
	p.expectRefusal(machine, "a machine's token during the block")
	p.expectRefusal(colleague.Access, "a user's token during the block")
	s.do(http.MethodPatch, p.subscription+"?wait=gateways&timeout=1m", map[string]any{"state": "active"}, nil)
	machine = p.awaitNew("a token after the block", p.getMachineToken)
	user := p.awaitNew("a login after the block", func() string { return p.signIn(name).Access })

	s.do(http.MethodDelete, p.keyPath, nil, nil)
	s.awaitReceipt()
	p.expect("401 revoked", machine, "/open", "a machine's token after the deletion")
	p.expect("401 revoked", user, "/mine", "a user's token after the deletion")
	_, refusal = p.requestTokens(p.key.appKey, url.Values{"grant_type": {"client_credentials"}})
	assert.NotEmpty(t, refusal, "the secret of the deleted key")
}

// newUserName returns a name in lower case that no other test has used at the same server.
func newUserName(first string) string { return first + "-" + strings.ToLower(rand.Text()[:8]) }

// revoke returns once the gateway has confirmed.
func (s *scenario) revoke(target map[string]any) (answer admin.Revocation) {
	s.t.Helper()
	s.do(http.MethodPost, "/admin/v1/revocations?wait=gateways&timeout=1m", target, &answer)
	require.True(s.t, *answer.Complete, "the receipt: %+v", answer)
	return answer
}

func (s *scenario) awaitReceipt() {
	s.t.Helper()
	var answer admin.Revocation
	s.do(http.MethodGet, "/admin/v1/receipt?timeout=1m", nil, &answer)
	require.True(s.t, *answer.Complete, "the receipt: %+v", answer)
}

// askGateway returns the gateway's verdict on a GET request for a path of an API.
func (s *scenario) askGateway(token, api, path string) (status int, reason string) {
	req, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, s.gateway.Base+"/validate", nil)
	require.NoError(s.t, err)
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("X-Keyraft-Api", api)
	req.Header.Set("X-Forwarded-Method", http.MethodGet)
	req.Header.Set("X-Forwarded-Uri", path)
	resp, err := s.gateway.HTTP.Do(req)
	require.NoError(s.t, err)
	require.NoError(s.t, resp.Body.Close())
	return resp.StatusCode, resp.Header.Get("X-Keyraft-Reason")
}

// call returns the gateway's status at the API invoices, followed by its reason for a refusal.
func (p *subscriber) call(token, path string) string {
	status, reason := p.askGateway(token, "invoices", path)
	return strings.TrimSpace(fmt.Sprint(status, " ", reason))
}

func (p *subscriber) expect(want, token, path, what string) {
	p.t.Helper()
	assert.Equal(p.t, want, p.call(token, path), "%s at %s", what, path)
}

// expectRefusal takes either reason, since a block also revokes the tokens that Keyraft has issued itself.
func (p *subscriber) expectRefusal(token, what string) {
	p.t.Helper()
	assert.Contains(p.t, []string{"403 subscription_blocked", "401 revoked"}, p.call(token, "/open"), what)
}

// await is expect after a change without a receipt.
func (p *subscriber) await(want, token, path, what string) {
	p.t.Helper()
	testwait.Poll(func() bool { return p.call(token, path) == want })
	require.Equal(p.t, want, p.call(token, path), "%s at %s", what, path)
}

// awaitNew returns a new token that passes. The first may not, because a revocation covers its whole second at another server.
func (p *subscriber) awaitNew(what string, get func() string) (token string) {
	p.t.Helper()
	testwait.Poll(func() bool {
		token = get()
		return p.call(token, "/open") == "204"
	})
	require.Equal(p.t, "204", p.call(token, "/open"), what)
	return token
}

type userTokens struct {
	Access  string `json:"access_token"`
	Refresh string `json:"refresh_token"`
}

// requestTokens calls the token endpoint, and returns its error code if it refuses.
func (p *subscriber) requestTokens(k appKey, form url.Values) (got userTokens, refusal string) {
	return requestTokens(p.t, p.at.token, k, form)
}

func requestTokens(t *testing.T, endpoint string, k appKey, form url.Values) (got userTokens, refusal string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, endpoint, strings.NewReader(form.Encode()))
	require.NoError(t, err)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.SetBasicAuth(url.QueryEscape(k.Client), url.QueryEscape(k.Secret))
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer func() { _ = resp.Body.Close() }() // only read
	var answer struct {
		userTokens
		Error string
	}
	require.NoError(t, json.NewDecoder(resp.Body).Decode(&answer))
	return answer.userTokens, answer.Error
}

func (p *subscriber) getMachineToken() string {
	p.t.Helper()
	got, refusal := p.requestTokens(p.key.appKey,
		url.Values{"grant_type": {"client_credentials"}, "scope": {"invoices:read"}, "resource": {storyAudience}})
	require.Empty(p.t, refusal)
	return got.Access
}

func (p *subscriber) refresh(old userTokens) (userTokens, string) {
	return p.requestTokens(p.key.appKey, url.Values{"grant_type": {"refresh_token"}, "refresh_token": {old.Refresh}})
}

// signIn gets a user's tokens by the code flow, in a new browser.
func (p *subscriber) signIn(name string) userTokens {
	p.t.Helper()
	verifier := rand.Text() + rand.Text()
	challenge := sha256.Sum256([]byte(verifier))
	query := url.Values{
		"response_type": {"code"}, "client_id": {p.key.Client}, "redirect_uri": {storyCallback}, "scope": {"invoices:read"},
		"code_challenge": {base64.RawURLEncoding.EncodeToString(challenge[:])}, "code_challenge_method": {"S256"},
		"resource": {storyAudience},
	}
	code := browseToCallback(p.t, p.at.authorize+"?"+query.Encode(), name, "")
	got, refusal := p.requestTokens(p.key.appKey,
		url.Values{"grant_type": {"authorization_code"}, "code": {code}, "redirect_uri": {storyCallback}, "code_verifier": {verifier}})
	require.Empty(p.t, refusal)
	return got
}

// browseToCallback signs a user in and agrees to everything, until storyCallback gets a code. It prefers a link whose address
// contains follow, unless that is "".
func browseToCallback(t *testing.T, address, name, follow string) (code string) {
	t.Helper()

	client := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	cookies := map[string]*http.Cookie{} // a jar would hold back those that Keycloak marks as secure
	at, err := url.Parse(address)
	require.NoError(t, err)

	var form url.Values
	for range 20 {
		if strings.HasPrefix(at.String(), storyCallback) {
			require.NotEmpty(t, at.Query().Get("code"), at.String())
			return at.Query().Get("code")
		}

		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, at.String(), strings.NewReader(form.Encode()))
		require.NoError(t, err)
		if form != nil {
			req.Method = http.MethodPost
			req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
			req.Header.Set("Origin", at.Scheme+"://"+at.Host)
		}
		for _, c := range cookies {
			req.AddCookie(c)
		}

		resp, err := client.Do(req)
		require.NoError(t, err)
		page, err := html.Parse(resp.Body)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		for _, c := range resp.Cookies() {
			cookies[c.Name] = c
		}

		next := resp.Header.Get("Location")
		if form = nil; next == "" {
			next, form = findNextStep(page, name, follow)
		}
		require.NotEmpty(t, next, "%s answers %d, and leads nowhere", at, resp.StatusCode)
		at, err = at.Parse(next)
		require.NoError(t, err)
	}

	require.FailNow(t, "the login does not end", at.String())
	return ""
}

// findNextStep returns the link that contains follow, or else the page's first form, filled in and sent by its first button.
func findNextStep(page *html.Node, name, follow string) (address string, form url.Values) {
	var first *html.Node
	for n := range page.Descendants() {
		if href := attributeOf(n, "href"); follow != "" && strings.Contains(href, follow) {
			return href, nil
		}
		if first == nil && n.Type == html.ElementNode && n.Data == "form" {
			first = n
		}
	}
	if first == nil {
		return "", nil
	}

	form, hasButton := url.Values{}, false
	for n := range first.Descendants() {
		field, isButton := attributeOf(n, "name"), attributeOf(n, "type") == "submit"
		isSent := attributeOf(n, "type") == "hidden" || isButton && !hasButton
		switch hasButton = hasButton || isButton; {
		case field == "username":
			form.Set(field, name)
		case field == "password":
			form.Set(field, storyPassword)
		case field != "" && isSent:
			form.Set(field, attributeOf(n, "value"))
		}
	}
	return attributeOf(first, "action"), form
}

func attributeOf(n *html.Node, name string) string {
	for _, a := range n.Attr {
		if a.Key == name {
			return a.Val
		}
	}
	return ""
}
