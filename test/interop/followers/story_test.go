package followers

import (
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	password      = "a long walk by the harbour"
	callback      = "https://shop.example.com/callback"
	exchangeGrant = "urn:ietf:params:oauth:grant-type:token-exchange"
)

func TestDeactivationBySCIMEndsEverythingEverywhere(t *testing.T) {
	testsuite.Join(t, "followers")
	s := startStory(t)
	ann, bob := s.hire("ann"), s.hire("bob")
	s.launch(map[string]launcher{"spring": launchSpring, "fastapi": launchFastAPI})
	s.awaitAccess(ann)

	var answer struct {
		Receipt receipt `json:"urn:keyraft:scim:Receipt"`
	}
	require.NoError(t, s.scim.Call(s.step(), "PUT", "/Users/"+ann.id+"?wait=gateways&timeout=25s", scimUser("ann", false), &answer))
	require.True(t, answer.Receipt.Complete)
	assert.Equal(t, map[string]int64{"edge": 0, "spring": 0, "fastapi": 0}, answer.Receipt.confirmed())

	for origin, token := range ann.tokens {
		s.assertRefused("the token of her "+origin, token)
	}
	_, err := s.services["edge"].Accepts(ann.key)
	assert.ErrorContains(t, err, "api_key_suspended")
	for origin, renew := range ann.renewals {
		_, err := renew()
		assert.Contains(t, []int{http.StatusBadRequest, http.StatusUnauthorized}, proc.StatusOf(err), "a new token for her %s", origin)
	}
	assert.Equal(t, "login_required", ann.browser.Open(t, s.authorizePath("read")+"&prompt=none").RedirectQuery(t).Get("error"))
	s.awaitAccess(bob)
	assert.Contains(t, s.cli("token", "receipt", "--timeout", "25s"), "spring")
}

// story is a rig with a SCIM source, the API orders, a Go gateway, and a client that signs people in and exchanges API keys.
type story struct {
	*rig
	scim proc.API
	shop proc.Client
}

type person struct {
	id, key  string
	browser  *testbrowser.Browser
	tokens   map[string]string                 // access tokens, by their origin
	renewals map[string]func() (string, error) // how to get another
}

func startStory(t *testing.T) *story {
	s := &story{rig: startRig(t)}
	var source struct{ Token, URL string }
	s.call("POST", "/admin/v1/scim-sources", object{"name": "hr"}, nil)
	s.call("POST", "/admin/v1/scim-sources/hr/token", nil, &source)
	s.scim = proc.API{Base: source.URL, Token: source.Token, HTTP: s.HTTP}
	s.call("POST", "/admin/v1/apis", object{"name": "orders", "audience": audience, "subscription": "open"}, nil)
	s.call("POST", "/admin/v1/clients", object{
		"grant_types": []string{"authorization_code", "refresh_token", exchangeGrant}, "redirect_uris": []string{callback},
		"scope": "read offline_access", "default_audience": audience, "token_exchange_subjects": []string{audience},
	}, &s.shop)

	file, address := filepath.Join(t.TempDir(), "credential"), "127.0.0.1:"+freePort(t)
	s.cli("gateway", "register", "edge", "--credential-out", file)
	gateway := startProgram(t, proc.Spec{Bin: s.Bin, Args: []string{
		"gateway", "--allow-unnamed-api", "--nodes", s.Nodes[1].Base, "--credential-file", file, "--listen", address, "--name", "edge",
	}})
	s.services["edge"] = httpService(t, gateway, "http://"+address+"/validate?api=orders")
	return s
}

func scimUser(name string, active bool) object {
	user := object{"schemas": []string{"urn:ietf:params:scim:schemas:core:2.0:User"}, "userName": name, "active": active}
	if active {
		user["password"] = password
	}
	return user
}

// hire creates a person with a session, a refresh token, an API key and an agent.
func (s *story) hire(name string) *person {
	var user, application, key struct{ ID, Key string }
	var agent proc.Client
	node := s.Nodes[0]
	require.NoError(s.t, s.scim.Call(s.step(), "POST", "/Users", scimUser(name, true), &user))
	s.call("POST", "/devportal/v1/applications", object{"name": name, "owner": user.ID}, &application)
	s.call("POST", "/devportal/v1/applications/"+application.ID+"/api-keys", object{"apis": []string{"orders"}}, &key)
	s.call("POST", "/admin/v1/agents", object{
		"name": name, "owner": name, "purpose": "Orders supplies", "expires_at": time.Now().Unix() + 86_400,
		"scope": "read", "default_audience": audience,
	}, &agent)

	p := &person{id: user.ID, key: key.Key, browser: testbrowser.New(s.HTTP, node.Ready.Issuer, func() string { return node.Base })}
	p.browser.SubmitForm(s.t, p.browser.Open(s.t, "/account"), "username", name, "password", password)
	p.tokens = map[string]string{"session": s.authorize(p, "read").Access}
	offline := s.authorize(p, "read offline_access")
	p.renewals = map[string]func() (string, error){
		"agent": func() (string, error) { return node.IssueToken(s.step(), agent, "read") },
		"refresh token": func() (string, error) {
			got, err := node.RequestTokens(s.step(), s.shop, url.Values{"grant_type": {"refresh_token"}, "refresh_token": {offline.Refresh}})
			if got.Refresh != "" {
				offline = got
			}
			return got.Access, err
		},
		"API key": func() (string, error) {
			return node.RequestToken(s.step(), s.shop, url.Values{
				"grant_type": {exchangeGrant}, "subject_token": {p.key}, "subject_token_type": {"urn:keyraft:params:oauth:token-type:api-key"},
			})
		},
	}
	return p
}

// awaitAccess renews a person's tokens, and waits until every service has accepted each.
func (s *story) awaitAccess(p *person) {
	for origin, renew := range p.renewals {
		token, err := renew()
		require.NoError(s.t, err, origin)
		p.tokens[origin] = token
	}
	for _, token := range p.tokens {
		s.awaitAccepted(token)
	}
	accepted, err := s.services["edge"].Accepts(p.key)
	require.NoError(s.t, err)
	require.True(s.t, accepted, "the gateway refuses a good API key")
}

var codeVerifier = strings.Repeat("v", 43)

func (s *story) authorizePath(scope string) string {
	challenge := sha256.Sum256([]byte(codeVerifier))
	return "/oauth2/authorize?" + url.Values{
		"client_id": {s.shop.ID}, "response_type": {"code"}, "redirect_uri": {callback}, "scope": {scope},
		"code_challenge": {base64.RawURLEncoding.EncodeToString(challenge[:])}, "code_challenge_method": {"S256"},
	}.Encode()
}

func (s *story) authorize(p *person, scope string) proc.Tokens {
	consent := p.browser.Open(s.t, s.authorizePath(scope)+"&prompt=consent")
	code := p.browser.SubmitForm(s.t, consent, "decision", "allow").RedirectQuery(s.t).Get("code")
	got, err := s.Nodes[0].RequestTokens(s.step(), s.shop, url.Values{
		"grant_type": {"authorization_code"}, "code": {code}, "redirect_uri": {callback}, "code_verifier": {codeVerifier},
	})
	require.NoError(s.t, err)
	return got
}
