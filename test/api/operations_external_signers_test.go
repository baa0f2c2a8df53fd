package api

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testsigner"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// signerFlags returns the flags of a node with the signer hsm, for the default tenant.
func signerFlags(d *testsigner.Device, more map[string]string) map[string]string {
	flags := map[string]string{
		"dev": "true", "keys-signers": "hsm=" + d.URI, "keys-signer-program": d.Program, "keys-signer-timeout": "1m",
	}
	maps.Copy(flags, more)
	return flags
}

type listedKey struct {
	KID, Alg, State, Signer string
	DeviceID                string `json:"device_id"`
}

// findKey returns the signing key with the algorithm and state, or the zero value.
func (c *Client) findKey(alg, state string) listedKey {
	c.t.Helper()
	var list struct{ Items []listedKey }
	require.NoError(c.t, json.Unmarshal([]byte(c.Await(200, "GET", "/admin/v1/keys", nil).Body), &list))
	for _, k := range list.Items {
		if k.Alg == alg && k.State == state {
			return k
		}
	}
	return listedKey{}
}

// classicAlgs are the algorithms that every tenant allows.
var classicAlgs = new(state.Tenant).AllowedAlgs()

// awaitKeys gives the default tenant an active key for each of classicAlgs. Nobody may have fetched its keys yet.
func (c *Client) awaitKeys() {
	c.t.Helper()
	for _, alg := range classicAlgs {
		if alg != state.DefaultAlg && c.findKey(alg, "active").KID == "" {
			c.rotateKey(200, alg, "", false)
		}
		testwait.Until(c.t, "a key for "+alg, func() bool { return c.findKey(alg, "active").KID != "" })
	}
}

func (c *Client) rotateKey(status int, alg, signer string, emergency bool) Response {
	c.t.Helper()
	return c.Await(status, "POST", "/admin/v1/keys/rotate", map[string]any{"alg": alg, "signer": signer, "emergency": emergency})
}

// newSigningClient registers a client whose access tokens use alg, and returns its Authorization header.
func (c *Client) newSigningClient(alg string) string {
	c.t.Helper()
	client := c.Await(201, "POST", "/admin/v1/clients", map[string]any{"client_name": alg, "access_token_signed_response_alg": alg})
	return apitest.BasicAuth(client.Field("client_id"), client.Field("client_secret"))
}

// expectSigned gets an access token and verifies it with the published keys.
func (c *Client) expectSigned(auth, alg string) string {
	c.t.Helper()
	token := c.As(auth).Await(200, "POST", "/oauth2/token", "grant_type=client_credentials").Field("access_token")
	verifyJWT(c.t, token, alg, "", c.Expect(200, "GET", "/oauth2/jwks", nil).Body)
	return token
}

// awaitMetric waits until /metrics has a line that starts with the text.
func (c *Client) awaitMetric(text string) {
	c.t.Helper()
	testwait.Until(c.t, text, func() bool { return strings.Contains(c.Send("GET", "/metrics", nil).Body, "\n"+text) })
}

// TestDeviceSignsEverything starts a cluster whose keys are all in SoftHSM, and then takes the token away.
func TestDeviceSignsEverything(t *testing.T) {
	testsuite.Join(t, "signers")
	t.Parallel()
	d := testsigner.New(t)
	p := newRelyingPartyAt(t, newFixtureWith(t, signerFlags(d, map[string]string{"keys-default-signer": "hsm"}), http.DefaultClient))
	p.awaitKeys()
	inDevice := d.RunTool("--list-objects")
	assert.Equal(t, 4, strings.Count(inDevice, "never extractable, local"), inDevice)
	clients := map[string]string{}
	for _, alg := range classicAlgs {
		k := p.findKey(alg, "active")
		assert.Equal(t, "hsm", k.Signer)
		assert.NotEmpty(t, k.DeviceID)
		assert.Contains(t, inDevice, k.DeviceID)
		clients[alg] = p.newSigningClient(alg)
		p.expectSigned(clients[alg], alg)
	}

	p.registerByAdmin(map[string]any{
		"backchannel_logout_uri": p.at.URL + "/logout", "userinfo_signed_response_alg": "PS256", "authorization_signed_response_alg": "EdDSA",
	})
	keys := p.Expect(200, "GET", "/oauth2/jwks", nil).Body
	params, _ := p.authResponse(p.completeLogin(p.openAuthorize(p.authParams("response_mode", "jwt"))))
	verifyJWT(t, params.Get("response"), "EdDSA", "", keys)
	got := p.requestTokens(200, p.codeForm(fmt.Sprint(jwtClaims(t, params.Get("response"))["code"])))
	access, id := fmt.Sprint(got["access_token"]), fmt.Sprint(got["id_token"])
	verifyJWT(t, id, "RS256", "", keys)
	verifyJWT(t, p.As("Bearer "+access).Expect(200, "GET", "/oauth2/userinfo", nil).Body, "PS256", "", keys)
	party := p.AsClient(p.id, p.secret)
	introspection := party.Expect(200, "POST", "/oauth2/introspect", "token="+access, "Accept", "application/token-introspection+jwt")
	verifyJWT(t, introspection.Body, "RS256", "", keys)
	p.endSession("id_token_hint", id)
	testwait.Until(t, "a logout token", func() bool { return len(p.requestsTo("/logout")) > 0 })
	verifyJWT(t, p.requestsTo("/logout")[0].PostForm.Get("logout_token"), "RS256", "", keys)

	earlier := p.expectSigned(clients["ES256"], "ES256")
	access = fmt.Sprint(p.requestTokens(200, p.codeForm(p.runFlow(p.authParams()).Get("code")))["access_token"])
	// with and without an ID token
	codes := []string{p.runFlow(p.authParams()).Get("code"), p.runFlow(p.authParams("scope", "profile")).Get("code")}
	plugIn := d.Unplug()
	p.awaitMetric(`keyraft_signer_up{signer="hsm"} 0`)
	refused := p.As(clients["RS256"]).Expect(503, "POST", "/oauth2/token", "grant_type=client_credentials")
	assert.Equal(t, "temporarily_unavailable", refused.Field("error"), "the refusal is %s", refused.Body)
	assert.NotEmpty(t, refused.Header.Get("Retry-After"))
	for _, code := range codes {
		p.requestTokens(503, p.codeForm(code))
	}
	p.As("Bearer "+access).Expect(503, "GET", "/oauth2/userinfo", nil)
	party.Expect(503, "POST", "/oauth2/introspect", "token="+access, "Accept", "application/token-introspection+jwt")
	page := p.openAuthorize(p.authParams("response_mode", "jwt"))
	assert.Equal(t, 503, page.Status, "a signed authorization response without its key: %v", page.ExternalURL)
	r := p.As(clients["ES256"]).Expect(200, "POST", "/oauth2/introspect", "token="+earlier)
	assert.Equal(t, true, r.JSON["active"], "an earlier token: %s", r.Body)
	p.Expect(200, "GET", "/readyz", nil)
	status := p.Expect(200, "GET", "/admin/v1/cluster/status", nil).Body
	assert.Contains(t, status, "the signer hsm is down", "the status has no warning")
	p.rotateKey(503, "EdDSA", "", true)
	p.rotateKey(200, "EdDSA", "builtin", true)
	p.expectSigned(clients["EdDSA"], "EdDSA")

	plugIn()
	for alg, want := range map[string]string{"ES256": "hsm", "EdDSA": "builtin", "PS256": "hsm", "RS256": "hsm"} {
		p.expectSigned(clients[alg], alg)
		k := p.findKey(alg, "active")
		assert.Equal(t, want, k.Signer)
		assert.NotContains(t, keys, k.KID)
	}
	for _, code := range codes {
		p.requestTokens(200, p.codeForm(code)) // the refusal has not used it up
	}
}

// TestKeysMoveBetweenSigners follows one algorithm through rotations, a restore and the cleanup of the device.
func TestKeysMoveBetweenSigners(t *testing.T) {
	testsuite.Join(t, "signers")
	t.Parallel()
	d := testsigner.New(t)
	node := apitest.Start(t, signerFlags(d, nil))
	c := adminOf(t, node)
	c.awaitKeys()
	auth := c.newSigningClient("ES256")
	c.rotateKey(200, "ES256", "", false)
	replaced := c.findKey("ES256", "next")
	c.rotateKey(200, "ES256", "hsm", false)
	lost := c.findKey("ES256", "next")
	require.Equal(t, "builtin", replaced.Signer)
	require.Equal(t, "hsm", lost.Signer)
	require.NotContains(t, c.Expect(200, "GET", "/oauth2/jwks", nil).Body, replaced.KID)
	again := c.rotateKey(200, "ES256", "hsm", false).Field("kid")
	assert.Equal(t, lost.KID, again, "a repeated rotation has replaced the next key")

	d.RunTool("--delete-object", "--type", "privkey", "--id", lost.DeviceID)
	c.rotateKey(200, "ES256", "", true)
	first := c.findKey("ES256", "active")
	require.Equal(t, "hsm", first.Signer)
	require.NotEqual(t, lost.KID, first.KID)
	token := c.expectSigned(auth, "ES256")
	backup := c.Expect(200, "GET", "/admin/v1/cluster/snapshot", nil).Body
	c.Await(200, "POST", "/admin/v1/revocations", map[string]any{"key_id": first.KID})
	second := c.findKey("ES256", "active")
	r := c.As(auth).Expect(200, "POST", "/oauth2/introspect", "token="+token)
	require.Equal(t, "hsm", second.Signer, r.Body)
	require.NotEqual(t, first.KID, second.KID)
	require.Equal(t, false, r.JSON["active"])
	c.rotateKey(200, "ES256", "", false)
	next := c.findKey("ES256", "next")

	d.RunTool("--keypairgen", "--key-type", "EC:prime256v1", "--id", "0badcafe", "--label", "keyraft/another-cluster/default")
	now := time.Now()
	for _, after := range []time.Duration{0, 59 * time.Minute, time.Hour} {
		require.NoError(t, node.DeviceSweeper.Run(t.Context(), now.Add(after)))
		objects := d.RunTool("--list-objects", "--type", "privkey")
		for id, want := range map[string]bool{first.DeviceID: after < time.Hour, second.DeviceID: true, next.DeviceID: true, "0badcafe": true} {
			assert.Equal(t, want, strings.Contains(objects, id), "%s %s", after, id)
		}
	}

	c.Expect(200, "POST", "/admin/v1/cluster/snapshot", []byte(backup))
	assert.Equal(t, second, c.findKey("ES256", "active"))
	c.expectSigned(auth, "ES256")
}

// TestSlowDeviceDelaysOnlyItsKeys stops the signer's process while requests wait for it.
func TestSlowDeviceDelaysOnlyItsKeys(t *testing.T) {
	testsuite.Join(t, "signers")
	t.Parallel()
	d := testsigner.New(t)
	c := adminOf(t, apitest.Start(t, signerFlags(d, nil)))
	c.awaitKeys()
	c.rotateKey(200, "ES256", "hsm", true)
	slow, other := c.newSigningClient("ES256"), c.newSigningClient("RS256")
	c.expectSigned(slow, "ES256")
	d.SignalDevice("STOP")
	var waiting sync.WaitGroup
	for range 20 {
		waiting.Go(func() {
			if r := c.As(slow).Send("POST", "/oauth2/token", "grant_type=client_credentials"); r.Status != 200 && r.Status != 503 {
				t.Errorf("%d %s", r.Status, r.Body)
			}
		})
	}
	c.awaitMetric(`keyraft_signer_queued{signer="hsm"} 20`)
	c.expectSigned(other, "RS256")
	d.SignalDevice("CONT")
	waiting.Wait()
}

// TestNodeWithoutSigners joins a node that has neither the device nor OpenSSL.
func TestNodeWithoutSigners(t *testing.T) {
	testsuite.Join(t, "signers")
	t.Parallel()
	d := testsigner.New(t)
	first := adminOf(t, apitest.Start(t, signerFlags(d, nil)))
	first.awaitKeys()
	first.awaitMetric(`keyraft_signer_up{signer="openssl"} 1`)
	first.rotateKey(200, "ES256", "hsm", true)
	device, openssl := first.newSigningClient("ES256"), first.newSigningClient("RS256")
	first.expectSigned(openssl, "RS256")
	first.awaitMetric(`keyraft_signer_signatures_total{result="ok",signer="openssl"} 1`)

	join := first.Await(201, "POST", "/admin/v1/cluster/join-tokens", `{"ttl":"10m","suffrage":"nonvoter"}`).Field("token")
	second := NewClient(t, apitest.Start(t, map[string]string{
		"dev": "true", "join": first.BaseURL, "join-token": join, "non-voter": "true",
	}).URL, first.Auth)
	second.expectSigned(openssl, "RS256")
	second.As(device).Expect(503, "POST", "/oauth2/token", "grant_type=client_credentials")
	r := second.As(device).Await(200, "POST", "/oauth2/introspect", "token="+first.expectSigned(device, "ES256"))
	assert.Equal(t, true, r.JSON["active"], "the other node's token: %s", r.Body)
	second.awaitMetric(`keyraft_signer_up{signer="hsm"} 0`)
	second.rotateKey(503, "ES256", "", true) // it must not leave the device unasked
}

func TestWithoutOpenSSLTheNodeSignsAndSaysSoOnce(t *testing.T) {
	t.Parallel()
	var log sharedLog
	flags := map[string]string{"dev": "true", "keys-signer-program": "/missing", "log-level": "info"}
	c := adminOf(t, apitest.StartWith(t, flags, func(cfg *server.Config) { cfg.Stderr = &log }))
	c.expectSigned(c.newSigningClient("RS256"), "RS256")
	testwait.Until(t, "the log line", func() bool { return strings.Contains(log.String(), "OpenSSL is not available") })
	assert.Equal(t, 1, strings.Count(log.String(), "/missing:"))
	assert.NotContains(t, c.Expect(200, "GET", "/metrics", nil).Body, "keyraft_signer_up", "an alert would fire")
	assert.NotContains(t, c.Expect(200, "GET", "/admin/v1/cluster/status", nil).Body, "openssl")
}

func TestNoSignatureFailsWhenOpenSSLDies(t *testing.T) {
	testsuite.Join(t, "signers")
	t.Parallel()
	d := testsigner.New(t)
	c := adminOf(t, apitest.Start(t, map[string]string{"dev": "true", "keys-signer-program": d.Program}))
	auth := c.newSigningClient("RS256")
	c.awaitMetric(`keyraft_signer_up{signer="openssl"} 1`)
	d.SignalLatest("KILL")
	for range 20 {
		c.As(auth).Expect(200, "POST", "/oauth2/token", "grant_type=client_credentials")
	}
	c.awaitMetric(`keyraft_signer_starts_total{signer="openssl"} 2`)
	c.awaitMetric(`keyraft_signer_up{signer="openssl"} 1`)
	c.expectSigned(auth, "RS256")
}

// TestTenantReachesOnlyItsSigners checks what a tenant's administrator and the signer's process get to see.
func TestTenantReachesOnlyItsSigners(t *testing.T) {
	testsuite.Join(t, "signers")
	t.Parallel()
	d := testsigner.New(t)
	c := adminOf(

		t, apitest.StartWith(t, signerFlags(d, map[string]string{"keys-default-signer": "hsm"}), func(cfg *server.Config) {
			cfg.Environ = []string{"VENDOR_CONF=/etc/vendor", "KEYRAFT_JOIN_TOKEN=secret"}
		}))

	c.awaitMetric(`keyraft_signer_up{signer="openssl"} 1`)
	env := d.ReadEnviron()
	assert.Contains(t, env, "VENDOR_CONF")
	assert.NotContains(t, env, "KEYRAFT_")
	c.Await(201, "POST", "/admin/v1/tenants", `{"id":"acme"}`)
	admin := c.forTenant("acme").As("Bearer " + c.Await(201, "POST", "/admin/v1/tenants/acme/admin-tokens", `{"name":"a"}`).Field("token"))
	client := admin.newSigningClient("ES256")
	refusal := admin.As(client).Expect(503, "POST", "/oauth2/token", "grant_type=client_credentials").Body
	assert.Contains(t, refusal, "the default signer is not for this tenant")
	assert.NotContains(t, refusal, "hsm")

	admin.rotateKey(200, "ES256", "builtin", false)
	admin.expectSigned(client, "ES256")
	assert.Equal(t, "builtin", admin.findKey("ES256", "active").Signer)
	list := admin.Expect(200, "GET", "/admin/v1/signers", nil).Body
	assert.NotContains(t, list, "hsm")
	unknown := admin.rotateKey(400, "ES256", "nothing", true).Field("detail")
	for _, name := range []string{"hsm", d.URI, "x=" + d.URI} {
		assert.Equal(t, unknown, admin.rotateKey(400, "ES256", name, true).Field("detail"), name)
	}
	for _, path := range []string{"/admin/v1/signers", "/admin/v1/keys", "/admin/v1/audit", "/admin/v1/cluster/status", "/metrics"} {
		body := c.Expect(200, "GET", path, nil).Body
		assert.NotContains(t, body, testsigner.PIN, "%s shows the PIN or its file", path)
		assert.NotContains(t, body, d.PINFile, "%s shows the PIN or its file", path)
	}
}
