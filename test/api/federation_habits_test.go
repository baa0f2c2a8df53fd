package api

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsaml"
)

// brokerFixture is a node whose provider "corp" answers at userinfo as the test says, and records how it is called.
type brokerFixture struct {
	*fixture
	corp   *testpeer.Provider // signs the tokens
	issuer string             // of the provider

	mu            sync.Mutex
	idTokens      map[string]string // by code
	userinfo      int               // its status
	userinfoCalls int
	tokenRequest  *http.Request // the last
}

// atBothLevels runs a test at the newest feature level, and at the one that older nodes share.
func atBothLevels(t *testing.T, test func(t *testing.T, f *fixture)) {
	t.Run("newest level", func(t *testing.T) { test(t, newFixture(t)) })
	t.Run("level 2", func(t *testing.T) { test(t, newLevel2Fixture(t)) })
}

func newLevel2Fixture(t *testing.T) *fixture {
	t.Helper()
	f := newFixtureWith(t, apitest.DevAtLevel(2), http.DefaultClient)
	require.EqualValues(t, 2, f.node.LocalView().Counters().Level)
	return f
}

func newBrokerFixture(t *testing.T, node *fixture, members object) *brokerFixture {
	t.Helper()
	f := &brokerFixture{fixture: node, corp: testpeer.NewProvider(t), idTokens: map[string]string{}, userinfo: http.StatusOK}
	server := httptest.NewServer(f)
	t.Cleanup(server.Close)
	f.issuer = server.URL

	body := object{"name": "corp", "issuer": f.issuer, "client_id": "keyraft", "client_secret": "s3cret", "provision": true}
	maps.Copy(body, members)
	f.create("identity-providers", body)
	return f
}

func (f *brokerFixture) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	var answer object
	switch r.URL.Path {
	case "/.well-known/openid-configuration":
		answer = object{
			"issuer": f.issuer, "authorization_endpoint": f.issuer + "/authorize", "token_endpoint": f.issuer + "/token",
			"jwks_uri": f.corp.URL + "/jwks", "userinfo_endpoint": f.issuer + "/userinfo", "end_session_endpoint": f.issuer + "/logout",
			"token_endpoint_auth_methods_supported": []string{"client_secret_basic", "client_secret_post", "private_key_jwt"},
		}
	case "/token":
		answer = object{"id_token": f.idTokens[r.PostFormValue("code")], "access_token": "x", "token_type": "Bearer"}
		f.tokenRequest = r
	case "/userinfo":
		f.userinfoCalls++
		w.WriteHeader(f.userinfo)
		answer = object{"sub": "ada", "name": "Ada by userinfo"}
	}
	_ = json.NewEncoder(w).Encode(answer) // the client detects a failed write
}

func (f *brokerFixture) locked(use func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	use()
}

// leave clicks the provider's button on a login page, and returns the parameters with which the provider answers.
func (f *brokerFixture) leave(login *testbrowser.Page, claims object) url.Values {
	f.t.Helper()
	away := f.Open(f.t, findLink(f.t, login, "provider=corp"))
	require.NotNil(f.t, away.ExternalURL, "%d: %s", away.Status, away.Text)
	request := away.ExternalURL.Query()

	all := object{"iss": f.issuer, "aud": "keyraft", "azp": nil, "sub": "ada", "nonce": request.Get("nonce")}
	maps.Copy(all, claims)
	f.locked(func() { f.idTokens[request.Get("nonce")] = f.corp.Token("k1", all) })
	return url.Values{"state": {request.Get("state")}, "code": {request.Get("nonce")}}
}

func (f *brokerFixture) comeBack(answer url.Values) *testbrowser.Page {
	f.t.Helper()
	return f.Open(f.t, "/login/callback/corp?"+answer.Encode())
}

// signInAtCorp returns the page that follows a login in a new browser. pairs change the authorization request.
func (f *brokerFixture) signInAtCorp(claims object, pairs ...string) *testbrowser.Page {
	f.t.Helper()
	f.Browser = f.newBrowser()
	return f.comeBack(f.leave(f.Open(f.t, authorizePath(pairs...)), claims))
}

func (f *brokerFixture) checkReport() string {
	return f.Expect(200, "POST", "/admin/v1/identity-providers/corp/check", nil).Body
}

func expectConsentPage(t *testing.T, p *testbrowser.Page) {
	t.Helper()
	require.Contains(t, p.Text, `name="decision"`, "%d at %s", p.Status, p.URL)
}

func TestALoginIsFreshAlthoughItsIDTokenIsBackdated(t *testing.T) {
	t.Parallel()
	f := newBrokerFixture(t, newFixture(t), nil)
	for _, pairs := range [][]string{{"prompt", "login"}, {"max_age", "0"}, {"max_age", "120"}} {
		f.Browser = f.newBrowser()
		login := f.Open(t, authorizePath(pairs...))
		answer := f.leave(login, nil)
		now := time.Now().Unix()
		f.locked(func() {
			f.idTokens[answer.Get("code")] = f.corp.Token("k1", object{
				"iss": f.issuer, "aud": "keyraft", "azp": nil, "sub": "ada", "nonce": answer.Get("code"), "iat": now - 300, "auth_time": now,
			})
		})
		expectConsentPage(t, f.comeBack(answer))
	}

	// Correcting by iat would make this one look fresh.
	now := time.Now().Unix()
	page := f.signInAtCorp(object{"iat": now - 300, "auth_time": now - 300}, "max_age", "270")
	assert.Contains(t, page.Text, "reused your old one")
}

func TestUserinfoIsAskedOnlyForAMissingClaim(t *testing.T) {
	t.Parallel()
	f := newBrokerFixture(t, newFixture(t), nil)
	expectConsentPage(t, f.signInAtCorp(object{
		"name": "Ada L.", "given_name": "Ada", "family_name": "L.", "preferred_username": "ada",
		"email": "ada@corp.example", "email_verified": true,
	}))
	f.locked(func() { assert.Zero(t, f.userinfoCalls) })

	expectConsentPage(t, f.signInAtCorp(nil))
	assert.Equal(t, "Ada by userinfo", f.getUser("corp/ada")["name"])
}

func TestALoginGoesOnIfUserinfoRefusesAndCanBeRepeatedIfItFails(t *testing.T) {
	t.Parallel()
	f := newBrokerFixture(t, newFixture(t), object{"username_claim": "upn"})
	f.locked(func() { f.userinfo = http.StatusUnauthorized })
	expectConsentPage(t, f.signInAtCorp(object{"upn": "ada@corp.example"}))
	assert.NotNil(t, f.getUser("corp/ada@corp.example"))

	f.locked(func() { f.userinfo = http.StatusServiceUnavailable })
	page := f.signInAtCorp(nil)
	assert.Contains(t, page.Text, "Try again shortly")
	assert.Contains(t, f.checkReport(), "userinfo: it answers 503")

	f.locked(func() { f.userinfo = http.StatusOK })
	expectConsentPage(t, f.comeBack(f.leave(page, nil)))
}

func TestALoginWithTooManyGroupsNamesTheCauseAndKeepsTheRoles(t *testing.T) {
	t.Parallel()
	node := newFixture(t)
	node.create("roles", object{"name": "buyer"})
	f := newBrokerFixture(t, node, object{"roles_claim": "groups", "role_mapping": []object{{"remote": "g1", "local": "buyer"}}})
	expectConsentPage(t, f.signInAtCorp(object{"groups": []string{"g1"}}))

	overage := object{"_claim_names": object{"groups": "src1"}, "_claim_sources": object{"src1": object{"endpoint": f.issuer + "/groups"}}}
	assert.Contains(t, f.signInAtCorp(overage).Text, "You are in too many groups")
	assert.Contains(t, f.checkReport(), "Groups assigned to the application")
	assert.NotContains(t, f.checkReport(), "correct roles_claim")
	assert.Equal(t, []any{"buyer"}, f.getUser("corp/ada")["roles"])

	f.patch("identity-providers/corp", 200, `{"roles_claim":"roles"}`)
	expectConsentPage(t, f.signInAtCorp(overage))
}

func TestALargeIDTokenIsTheHintOfALogout(t *testing.T) {
	t.Parallel()
	f := newBrokerFixture(t, newFixture(t), nil)
	for _, count := range []int{0, 35, 75} {
		var groups []string
		for i := range count {
			id := sha256.Sum256([]byte{byte(i)})
			groups = append(groups, fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:16]))
		}
		f.Browser = f.newBrowser()
		answer := f.leave(f.Open(t, authorizePath()), object{"groups": groups})
		expectConsentPage(t, f.comeBack(answer))

		to, err := url.Parse(findLink(t, f.SubmitForm(t, f.Open(t, "/oauth2/logout"), "confirm", "yes"), f.issuer+"/logout"))
		require.NoError(t, err)
		f.locked(func() {
			assert.Equal(t, f.idTokens[answer.Get("code")], to.Query().Get("id_token_hint"), "%d groups", count)
		})
	}
}

func TestTheLongestStateOfAClientSurvivesALoginAtAProvider(t *testing.T) {
	t.Parallel()
	atBothLevels(t, func(t *testing.T, node *fixture) {
		f, state := newBrokerFixture(t, node, nil), strings.Repeat("s", 2048)
		login := f.Open(t, authorizePath("state", state, "nonce", strings.Repeat("n", 512)))
		answer := f.leave(login, nil)
		for name, value := range f.Cookies {
			assert.Less(t, len(name)+len(value), 4096, "a browser would drop the cookie %s", name)
		}

		done := f.SubmitForm(t, f.comeBack(answer), "decision", "allow")
		assert.Equal(t, state, done.ExternalURL.Query().Get("state"))
		assert.NotContains(t, fmt.Sprint(f.Cookies), "keyraft-away")
	})
}

func TestEachTabFinishesItsLoginAtAProvider(t *testing.T) {
	t.Parallel()
	atBothLevels(t, func(t *testing.T, node *fixture) {
		f := newBrokerFixture(t, node, nil)
		var answers []url.Values
		for range 4 {
			answers = append(answers, f.leave(f.Open(t, authorizePath()), nil))
		}
		for _, answer := range answers {
			expectConsentPage(t, f.comeBack(answer))
		}
	})
}

func TestAbandonedLoginsDoNotFillABrowsersHeaders(t *testing.T) {
	t.Parallel()
	f := newBrokerFixture(t, newFixture(t), nil)
	for range 30 {
		f.leave(f.Open(t, authorizePath()), nil)
	}
	assert.Less(t, len(fmt.Sprint(f.Cookies)), 8192)
	expectConsentPage(t, f.comeBack(f.leave(f.Open(t, authorizePath()), nil)))
}

func TestLoginPagesThatABrowserRestoresAtOnceAllWork(t *testing.T) {
	t.Parallel()
	f := newBrokerFixture(t, newFixture(t), nil)
	var pages []*testbrowser.Page
	for range 4 { // none of the requests has the cookies that the others get
		tab := f.newBrowser()
		pages = append(pages, tab.Open(t, authorizePath()))
		maps.Copy(f.Cookies, tab.Cookies)
	}

	expectConsentPage(t, f.comeBack(f.leave(pages[0], nil)))
	expectConsentPage(t, f.signIn(pages[1]))

	f.SubmitForm(t, f.Open(t, "/oauth2/logout"), "confirm", "yes")
	f.Open(t, authorizePath())
	assert.Equal(t, 400, f.signIn(pages[2]).Status, "a logout ends the unfinished logins of all tabs")
}

func TestAProviderMayAnswerByFormPost(t *testing.T) {
	t.Parallel()
	f := newBrokerFixture(t, newFixture(t), nil)
	answer := f.leave(f.Open(t, authorizePath()), nil)
	assert.Equal(t, 400, f.newBrowser().PostCrossSite(t, "/login/callback/corp", answer).Status, "in another browser")
	expectConsentPage(t, f.PostCrossSite(t, "/login/callback/corp", answer))
}

func TestAnAddressInTheNameIDStandsInForAMissingAttribute(t *testing.T) {
	t.Parallel()
	s, x := newFixture(t), testsaml.New(t, "https://idp.example")
	s.create("identity-providers", object{"name": "corp", "kind": "saml", "metadata": x.MetadataAsIDP(t), "provision": true})
	for _, c := range []struct {
		name, format string
		attributes   []saml.Attribute
		want         any
	}{
		{"ann@corp.example", saml.NameEmail, nil, "ann@corp.example"},
		{"bob@corp.example", saml.NameUnspecified, nil, "bob@corp.example"},
		{"cat@corp.example", saml.NameEmail, []saml.Attribute{{Name: "mail", Values: []string{"c@corp.example"}}}, "c@corp.example"},
		{"4711@corp.example", saml.NamePersistent, nil, nil},
		{"eve", saml.NameUnspecified, nil, nil},
	} {
		s.Browser = s.newBrowser()
		id := s.Open(t, findLink(t, s.Open(t, authorizePath()), "provider=corp")).ExternalURL.Query().Get("RelayState")
		g := x.NewGrant(s.issuer, id)
		g.Subject = saml.Name{Value: c.name, Format: c.format}
		g.Attributes = c.attributes
		repost := s.PostCrossSite(t, "/saml/acs", url.Values{"SAMLResponse": {x.EncodeResponse(t, g)}, "RelayState": {id}})
		expectConsentPage(t, s.SubmitForm(t, repost))

		user := s.getUser("corp/" + c.name)
		assert.Equal(t, c.want, user["email"], c.name)
		assert.NotEqual(t, true, user["email_verified"], c.name)
	}
}
