package integrations

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"net/http"
	"net/url"
	"os"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
)

const devicePassword = "a long phrase for the guides"

// createDeviceUser creates the user alice. flags are further flags of "keyraft user create".
func (g *guide) createDeviceUser(flags string) {
	g.writeFile("alice.password", devicePassword)
	g.runScript("keyraft user create alice --password-file alice.password " + flags)
}

// newNodeClient returns an HTTP client that trusts the certificate in KEYRAFT_CACERT, if that variable is set.
func (g *guide) newNodeClient() *http.Client {
	roots := x509.NewCertPool()
	if file := g.getenv("KEYRAFT_CACERT"); file != "" {
		text, err := os.ReadFile(file)
		require.NoError(g.t, err)
		roots.AppendCertsFromPEM(text)
	}
	return &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
}

// approveDevice signs in as alice and approves the device request with this user code.
func (g *guide) approveDevice(userCode string) {
	t := g.t
	b := testbrowser.New(g.newNodeClient(), g.node.Issuer, func() string { return g.node.URL })
	login := b.SubmitForm(t, b.Open(t, "/device"), "user_code", userCode)
	question := b.SubmitForm(t, login, "username", "alice", "password", devicePassword)
	done := b.SubmitForm(t, question, "decision", "allow")
	require.Contains(t, done.Text, "Access allowed", "the device is not allowed")
}

// issueByDeviceFlow returns an access token of alice for a public client.
func (g *guide) issueByDeviceFlow(clientID string) string {
	post := func(path string, form url.Values) (fields map[string]any) {
		form.Set("client_id", clientID)
		resp, err := g.newNodeClient().PostForm(g.node.URL+path, form)
		require.NoError(g.t, err)
		defer resp.Body.Close()
		require.NoError(g.t, json.NewDecoder(resp.Body).Decode(&fields))
		require.Equal(g.t, http.StatusOK, resp.StatusCode, "%s answers %v", path, fields)
		return fields
	}
	started := post("/oauth2/device_authorization", url.Values{"scope": {"openid"}})
	g.approveDevice(started["user_code"].(string))
	issued := post("/oauth2/token", url.Values{
		"grant_type": {string(oauth.GrantDeviceCode)}, "device_code": {started["device_code"].(string)},
	})
	return issued["access_token"].(string)
}

// issueForOtherAudience returns an access token that alice has given to an unrelated application.
func (g *guide) issueForOtherAudience() string {
	g.runScript("keyraft client create --id game --auth-method none --scope openid --grant " + string(oauth.GrantDeviceCode))
	return g.issueByDeviceFlow("game")
}
