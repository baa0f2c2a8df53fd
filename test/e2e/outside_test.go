package e2e

import (
	"encoding/base64"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testsaml"
)

const samlGrant = "urn:ietf:params:oauth:grant-type:saml2-bearer"

// startExternalLogin selects the provider "corp" on the login page and returns the redirect URL.
func (v *loginClient) startExternalLogin(t *testing.T) *url.URL {
	t.Helper()
	page := v.Open(t, v.authorizeURL()+"&prompt=login")
	_, to, _ := strings.Cut(page.Text, `href="/login/provider`)
	to, _, _ = strings.Cut(to, `"`)
	providerPage := v.Open(t, "/login/provider"+strings.ReplaceAll(to, "&amp;", "&")).ExternalURL
	if providerPage == nil {
		t.Fatalf("the login page leads to no provider:\n%s", page.Text)
	}
	return providerPage
}

// postSAMLResponse posts a SAML response, with the original browser's cookies, to a node that may die during
// the request.
func (v *loginClient) postSAMLResponse(t *testing.T, at *node, cookies map[string]string, response, relay string) attemptResult {
	form := url.Values{"SAMLResponse": {response}, "RelayState": {relay}, "again": {"yes"}}
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, at.Base+"/saml/acs", strings.NewReader(form.Encode()))
	if err != nil {
		t.Error(err)
		return attemptResult{outcome: unknown}
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Header.Set("Sec-Fetch-Site", "same-origin")
	for name, value := range cookies {
		req.AddCookie(&http.Cookie{Name: name, Value: value})
	}
	resp, err := v.w.http.Do(req)
	if err != nil {
		return attemptResult{outcome: unknown}
	}
	defer func() { _ = resp.Body.Close() }() // not read
	switch {
	case resp.StatusCode == http.StatusServiceUnavailable:
		return attemptResult{outcome: unknown}
	case resp.StatusCode == http.StatusBadRequest:
		return attemptResult{outcome: refused}
	case resp.StatusCode != http.StatusSeeOther && resp.StatusCode != http.StatusOK:
		t.Errorf("%s: %d", at.name, resp.StatusCode)
	}
	return attemptResult{outcome: won}
}

// TestAssertionWorksOnceWhileTheLeaderDies checks that an assertion is accepted once per cluster, by browser or token
// endpoint, while the leader is killed (I3). A login must complete on another node after its first node dies.
func TestAssertionWorksOnceWhileTheLeaderDies(t *testing.T) {
	t.Parallel()
	w, nodes := startQuickCluster(t)
	v := newLoginClient(t, w, nodes, samlGrant)
	corp := testsaml.New(t, "https://corp.example")
	for path, record := range map[string]map[string]any{
		"identity-providers": {"name": "corp", "kind": "saml", "provision": true},
		"trusted-issuers":    {"kind": "saml", "scopes": []string{"openid"}},
	} {
		record["issuer"], record["metadata"] = corp.ID, corp.MetadataAsIDP(t)
		require.NoError(t, nodes[0].Write(w.stepContext(), http.MethodPost, "/admin/v1/"+path, record, nil))
	}

	t.Run("the node at which it began is dead", func(t *testing.T) {
		defer w.useSubtest(t)()
		r := newAttemptHistory(v)
		v.Browser = testbrowser.New(w.http, v.Issuer, func() string { return v.nextNode().Base })
		id := v.startExternalLogin(t).Query().Get("RelayState")
		leader := w.awaitLeader(nodes...)
		leader.kill()
		rest := without(nodes, leader)
		v.nodes.Store(&rest)
		w.awaitLeader(rest...)
		page := v.SubmitForm(t, v.PostCrossSite(t, "/saml/acs", url.Values{
			"SAMLResponse": {corp.EncodeResponse(t, corp.NewGrant(v.Issuer, id))}, "RelayState": {id},
		}))
		assert.Contains(t, page.Text, "corp/ada", "%d at %s", page.Status, page.URL)
		r.restartNodes(t, nodes)
	})

	t.Run("applications hear of a logout from nodes at which nobody signed in to them", func(t *testing.T) {
		defer w.useSubtest(t)()
		r := newAttemptHistory(v)
		v.Browser = testbrowser.New(w.http, v.Issuer, func() string { return v.nextNode().Base })
		v.signIn(t)
		wiki, shop := testsaml.New(t, "https://wiki.example"), testsaml.New(t, "https://shop.example")
		for _, x := range []*testsaml.Server{wiki, shop} {
			record := map[string]any{"entity_id": x.ID, "metadata": x.MetadataAsSP(t, true), "name_format": "username"}
			require.NoError(t, nodes[0].Write(w.stepContext(), http.MethodPost, "/admin/v1/service-providers", record, nil))
		}
		enter := func(x *testsaml.Server) {
			t.Helper()
			p := v.Open(t, x.LoginURL(t))
			require.NotEmpty(t, p.Forms, "%d at %s:\n%s", p.Status, p.URL, p.Text)
			require.Equal(t, x.ID+"/acs", p.Forms[0].Action, "%d at %s", p.Status, p.URL)
		}
		enter(wiki)
		cost := v.newWriteChecker(t)
		enter(shop)
		cost("the first login of a session at an application of SAML", map[string]int{"JoinSession": 1})
		enter(shop)
		cost("the next ones", nil)
		leader := w.awaitLeader(nodes...)
		leader.kill()
		rest := without(nodes, leader)
		v.nodes.Store(&rest)
		w.awaitLeader(rest...)
		p := v.Open(t, wiki.LogoutURL(t, "alice"))
		assert.Contains(t, p.Text, `<iframe src="`+shop.ID+`/slo?SAMLRequest=`, "%d at %s", p.Status, p.URL)
		r.restartNodes(t, nodes)
	})

	for _, kind := range []struct {
		name      string
		killAfter int
		begin     func(t *testing.T) (value string, try func(*node) attemptResult)
	}{
		{"a response, the leader dies at once", 1, func(t *testing.T) (string, func(*node) attemptResult) {
			v.Browser = testbrowser.New(w.http, v.Issuer, func() string { return v.nextNode().Base })
			id := v.startExternalLogin(t).Query().Get("RelayState")
			answer := corp.EncodeResponse(t, corp.NewGrant(v.Issuer, id))
			return id, func(at *node) attemptResult { return v.postSAMLResponse(t, at, v.Cookies, answer, id) }
		}},
		{"an assertion at the token endpoint, the leader dies among the answers", 20, func(t *testing.T) (string, func(*node) attemptResult) {
			g := corp.NewGrant(v.Issuer, "")
			g.Audience = v.Issuer
			g.Recipient = v.Issuer + "/oauth2/token"
			assertion, err := corp.SignAssertion(g)
			require.NoError(t, err)
			value := base64.RawURLEncoding.EncodeToString(assertion)
			return value, func(at *node) attemptResult { return v.tryToken(t, at, "grant_type", samlGrant, "assertion", value) }
		}},
	} {
		t.Run(kind.name, func(t *testing.T) {
			defer w.useSubtest(t)()
			value, try := kind.begin(t)
			r := newAttemptHistory(v)
			wins := r.attemptConcurrently(t, value, kind.killAfter, try)
			w.awaitLeader(*v.nodes.Load()...)
			for _, a := range r.replayOnAllNodes(value, try) {
				if a.outcome == won {
					wins = append(wins, a)
				}
			}
			assert.LessOrEqual(t, len(wins), 1, "I3")
			r.restartNodes(t, nodes)
			for _, a := range r.replayOnAllNodes(value, try) {
				assert.Equal(t, refused, a.outcome, "after all a try ends with %d", a.outcome)
			}
			r.check(t, singleUseModel(false, len(wins) > 0))
		})
	}
}

// TestALoginAtAnOpenIDProvider checks that a login started on the leader completes on another node after the
// leader dies. The provider's response is accepted only once.
func TestALoginAtAnOpenIDProvider(t *testing.T) {
	t.Parallel()

	w, nodes := startCluster(t)
	v := newLoginClient(t, w, nodes)
	elsewhere := newTestEnv(t)
	idp := elsewhere.bootstrapNode("idp")
	providerClient := newLoginClient(t, elsewhere, []*node{idp, idp})

	known := must(idp.CreateClient(w.stepContext(), map[string]any{
		"grant_types": []string{"authorization_code"}, "response_types": []string{"code"},
		"redirect_uris": []string{v.Issuer + "/login/callback/corp"},
		"scope":         "openid profile", "skip_consent": true, "id_token_signed_response_alg": "ES256",
	}))(t)
	err := nodes[0].Write(w.stepContext(), http.MethodPost, "/admin/v1/identity-providers", map[string]any{
		"name": "corp", "issuer": providerClient.Issuer, "client_id": known.ID, "client_secret": known.Secret,
		"scope": "openid profile", "provision": true,
	}, nil)
	require.NoError(t, err)

	page := providerClient.Open(t, v.startExternalLogin(t).RequestURI())
	if page = providerClient.SubmitForm(t, page, "username", "alice", "password", testPassword); page.ExternalURL == nil {
		t.Fatalf("the provider: %d at %s:\n%s", page.Status, page.URL, page.Text)
	}

	leader := w.awaitLeader(nodes...)
	leader.kill()
	rest := without(nodes, leader)
	v.nodes.Store(&rest)
	w.awaitLeader(rest...)

	p := v.Open(t, page.ExternalURL.RequestURI())
	assert.Contains(t, p.Text, "corp/alice", "%d at %s", p.Status, p.URL)

	p = v.Open(t, page.ExternalURL.RequestURI())
	assert.Equal(t, http.StatusBadRequest, p.Status, "the same answer once more: %s", p.URL)
}
