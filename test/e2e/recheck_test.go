package e2e

import (
	"cmp"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// The provider's refresh tokens work once, so a second use, or a lost successor, would end the login.
func TestNodesShareOneRecheckAndPutItOffInAnOutage(t *testing.T) {
	t.Parallel()
	w, corp := newTestEnv(t), testpeer.NewProvider(t)
	home := w.bootstrapNode("n1")
	far := w.prepareJoin(home, "n2", "nonvoter").run()
	admin := apitest.NewClient(t, home.Base, "Bearer "+home.Token)
	admin.Await(201, "POST", "/admin/v1/identity-providers", map[string]any{
		"name": "corp", "issuer": corp.URL, "client_id": "keyraft", "client_secret": "s3cret", "provision": true,
	})
	require.Zero(t, w.cli(home, "", "identity-provider", "update", "corp", "--recheck-after", "1s", "--max-unconfirmed", "0").code)
	secret := admin.Await(201, "POST", "/admin/v1/clients", map[string]any{
		"client_id": "web", "grant_types": []string{"authorization_code", "refresh_token"}, "redirect_uris": []string{"https://app.example/cb"},
		"scope": "openid", "skip_consent": true,
	}).Field("client_secret")
	post := func(n *node, form url.Values) apitest.Response {
		client := apitest.NewClient(t, n.Base, apitest.BasicAuth("web", secret))
		return apitest.RetryUnavailable(200, func() apitest.Response { return client.Send("POST", "/oauth2/token", form) })
	}

	const verifier, challenge = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk", "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM" // RFC 7636 B
	const authorize = "/oauth2/authorize?response_type=code&client_id=web&scope=openid&redirect_uri=https://app.example/cb" +
		"&code_challenge_method=S256&code_challenge=" + challenge
	issuer := admin.Await(200, "GET", "/.well-known/openid-configuration", nil).Field("issuer")
	browser := testbrowser.New(http.DefaultClient, issuer, func() string { return home.Base })
	button := html.UnescapeString(regexp.MustCompile(`/login/provider[^"]+`).FindString(browser.Open(t, authorize).Text))
	browser.Open(t, corp.Authorize(browser.Open(t, button).RedirectQuery(t), nil))
	grants := make([]string, 6)
	for i := range grants {
		grants[i] = post(home, url.Values{
			"grant_type": {"authorization_code"}, "code": browser.Open(t, authorize).RedirectQuery(t)["code"],
			"redirect_uri": {"https://app.example/cb"}, "code_verifier": {verifier},
		}).Field("refresh_token")
	}
	refresh := func(n *node, i int) int {
		got := post(n, url.Values{"grant_type": {"refresh_token"}, "refresh_token": {grants[i]}})
		grants[i] = cmp.Or(got.Field("refresh_token"), grants[i])
		return got.Status
	}

	for range 3 {
		time.Sleep(time.Second) // until a recheck is due
		var all sync.WaitGroup
		for i := range grants {
			all.Go(func() { assert.Equal(t, 200, refresh([]*node{home, far}[i%2], i)) })
		}
		all.Wait()
	}
	asked := corp.State().Refreshes
	require.GreaterOrEqual(t, asked, 2)

	require.Zero(t, w.cli(far, "", "tenant", "set", "default", "outage_bound=1h").code)
	home.kill()
	w.awaitCutOff(far)
	time.Sleep(time.Second)
	assert.Equal(t, 200, refresh(far, 0))
	assert.Equal(t, asked, corp.State().Refreshes, "the provider's next token could not be stored")

	home.run()
	testwait.Until(t, "the next recheck", func() bool { return refresh(far, 0) == 200 && corp.State().Refreshes > asked })
	corp.Change(func(s *testpeer.ProviderState) { s.Refusal = map[string]string{"error": "invalid_grant"} })
	testwait.Until(t, "the refusal", func() bool { return refresh(far, 0) == 400 })
	assert.Equal(t, 400, refresh(home, 1))
}
