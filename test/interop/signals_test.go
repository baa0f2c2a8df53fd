package interop

import (
	"cmp"
	"crypto/rand"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/loadtest/peers"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestKeycloakEndsAccessHere starts one Keycloak. Each case has its own node and gateway, and its own clients and users there.
func TestKeycloakEndsAccessHere(t *testing.T) {
	testsuite.Join(t, "signals")
	requirePrograms(t, "java", "mvn")
	r := startPeer(t, peers.NewKeycloakTransmitter())
	realm := &keycloakRealm{URL: r.URL, secret: r.ClientSecret()}
	realm.call(t, http.MethodPut, "", map[string]any{
		"revokeRefreshToken": true, "accessTokenLifespan": 3600, "attributes": map[string]string{"ssf.transmitterEnabled": "true"},
	}, nil)

	for _, way := range []string{"logout token", "poll", "push"} {
		t.Run("an administrator signs her out, by "+way, func(t *testing.T) {
			c := newCorp(t, realm, way)
			her, him := c.signIn(), c.signIn()
			began := time.Now()
			realm.call(t, http.MethodPost, her.path+"/logout", nil, nil)
			c.awaitRefusal(her.ours)
			c.awaitRefusal(her.theirs)
			t.Logf("the gateway refuses both tokens after %s", time.Since(began).Round(time.Millisecond))
			assert.Equal(t, "invalid_grant", c.refresh(her).Field("error"))
			c.awaitStatus("another user's token", him.ours, "", http.StatusNoContent)
			c.awaitStatus("another user's token from Keycloak", him.theirs, "", http.StatusNoContent)
			assert.Equal(t, 200, c.refresh(him).Status)
		})
	}

	t.Run("a disabled or deleted user stops refreshing", func(t *testing.T) {
		c := newCorp(t, realm, "recheck")
		disabled, deleted := c.signIn(), c.signIn()
		for range 3 { // Keycloak replaces its refresh token each time
			time.Sleep(time.Second)
			require.Equal(t, 200, c.refresh(disabled).Status)
		}
		realm.call(t, http.MethodPut, disabled.path, map[string]any{"enabled": false}, nil)
		c.awaitEnd(disabled)
		assert.False(t, c.isEnabled(disabled))
		realm.call(t, http.MethodDelete, deleted.path, nil, nil)
		c.awaitEnd(deleted)
		assert.True(t, c.isEnabled(deleted), "Keycloak's refusal is that of an ended session")

		c.admin.Await(200, "PATCH", "/admin/v1/identity-providers/corp", apitest.MergePatch(`{"recheck_disables":true}`))
		deleted = c.signIn()
		realm.call(t, http.MethodDelete, deleted.path, nil, nil)
		c.awaitEnd(deleted)
		assert.False(t, c.isEnabled(deleted))
	})
}

// corp is a node that has a Keycloak both as identity provider and as key manager.
type corp struct {
	*scenario
	realm           *keycloakRealm
	admin, web, app *apitest.Client // app is a client of Keycloak
}

// employee is a signed-in user with an offline grant here, and an access token of Keycloak.
type employee struct{ name, path, ours, theirs, refreshToken string }

const corpSecret = "the secret of all clients and users"

func newCorp(t *testing.T, realm *keycloakRealm, way string) *corp {
	c := &corp{scenario: newScenario(t), realm: realm}
	base, issuer := c.api.Base, realm.URL+realmPath
	c.admin = apitest.NewClient(t, base, "Bearer "+c.api.Token)
	c.web = c.admin.AsClient("web", c.admin.Await(201, "POST", "/admin/v1/clients", map[string]any{
		"client_id": "web", "grant_types": []string{"authorization_code", "refresh_token"}, "redirect_uris": []string{"https://app.example/cb"},
		"scope": "openid offline_access",
	}).Field("client_secret"))

	provider := map[string]any{"name": "corp", "issuer": issuer, "client_secret": corpSecret, "provision": true}
	manager := map[string]any{
		"name": "corp", "type": "oidc", "issuer": issuer, "endpoints": map[string]string{"jwks": issuer + "/protocol/openid-connect/certs"},
		"registration": false, "token_generation": false,
	}

	var ourLogout, theirLogout string
	switch way {
	case "logout token":
		ourLogout, theirLogout = base+"/login/ended/corp", base+"/signals/key-managers/corp/logout"
		manager["signals"] = map[string]any{"logout_audiences": []string{"*"}}
	case "recheck":
		provider["recheck_after"] = "1s"
		provider["max_unconfirmed"] = 0 // so that an ended session counts at once too
	default:
		provider["signals"], manager["signals"] = c.createReceiver(way), c.createReceiver(way)
	}

	provider["client_id"] = c.createClient(ourLogout)
	c.app = apitest.NewClient(t, issuer, apitest.BasicAuth(c.createClient(theirLogout), corpSecret))

	for path, body := range map[string]any{"/admin/v1/identity-providers": provider, "/admin/v1/key-managers": manager} {
		c.admin.Await(201, "POST", path, body)
		if provider["signals"] == nil {
			continue
		}

		var status apitest.Response
		isVerified := testwait.Poll(func() bool {
			status = c.admin.Await(200, "GET", path+"/corp/signals", nil)
			return status.Field("state") == "enabled" && status.JSON["verified_at"] != nil
		})
		require.True(t, isVerified, status.Body)
	}
	return c
}

func (c *corp) createClient(logoutURL string) (id string) {
	id = rand.Text()
	c.realm.call(c.t, http.MethodPost, "/clients", map[string]any{
		"clientId": id, "secret": corpSecret, "directAccessGrantsEnabled": true, "redirectUris": []string{c.api.Base + "/login/callback/corp"},
		"attributes": map[string]string{
			"backchannel.logout.url": logoutURL, "backchannel.logout.session.required": "true", "backchannel.logout.revoke.offline.tokens": "true",
		},
	}, nil)
	return id
}

// createReceiver creates a client that may have a stream, and returns the member "signals" for it.
func (c *corp) createReceiver(delivery string) map[string]string {
	id := rand.Text()
	c.realm.call(c.t, http.MethodPost, "/clients", map[string]any{
		"clientId": id, "secret": corpSecret, "serviceAccountsEnabled": true, "optionalClientScopes": []string{"ssf.read", "ssf.manage"},
		"attributes": map[string]string{"ssf.enabled": "true", "ssf.defaultSubjects": "ALL", "ssf.validPushUrls": c.api.Base + "/signals/*"},
	}, nil)
	return map[string]string{"delivery": delivery, "client_id": id, "client_secret": corpSecret}
}

// signIn creates a user at Keycloak, and gets her tokens.
func (c *corp) signIn() *employee {
	t, e := c.t, &employee{name: strings.ToLower(rand.Text())}
	c.realm.call(t, http.MethodPost, "/users", map[string]any{
		"username": e.name, "enabled": true, "email": e.name + "@corp.example", "firstName": "A", "lastName": "B",
		"credentials": []any{map[string]any{"type": "password", "value": corpSecret}},
	}, nil)
	var found []struct{ ID string }
	c.realm.call(t, http.MethodGet, "/users?username="+e.name, nil, &found)
	require.Len(t, found, 1)
	e.path = "/users/" + found[0].ID
	credentials := url.Values{"grant_type": {"password"}, "username": {e.name}, "password": {corpSecret}}
	e.theirs = c.app.Expect(200, "POST", "/protocol/openid-connect/token", credentials).Field("access_token")

	const verifier, challenge = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk", "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM" // RFC 7636 B
	findURL := func(start, page string) string {
		return html.UnescapeString(regexp.MustCompile(start + `[^"]+`).FindString(page))
	}
	browser := testbrowser.New(http.DefaultClient, c.api.Base, func() string { return c.api.Base })
	page := browser.Open(t, "/oauth2/authorize?response_type=code&client_id=web&scope=openid+offline_access&prompt=consent"+
		"&redirect_uri=https://app.example/cb&code_challenge_method=S256&code_challenge="+challenge)
	there := apitest.NewClient(t, c.realm.URL, "")
	login := there.Expect(200, "GET", browser.Open(t, findURL("/login/provider", page.Text)).ExternalURL.RequestURI(), nil)
	cookiesOf := func(r apitest.Response) string {
		var cookies []string
		for _, line := range r.Header.Values("Set-Cookie") {
			cookies = append(cookies, strings.Split(line, ";")[0])
		}
		return strings.Join(cookies, "; ")
	}
	action := findURL(realmPath+"/login-actions/authenticate", login.Body)
	signedIn := there.Expect(302, "POST", action, credentials, "Cookie", cookiesOf(login))
	back := signedIn.Header.Get("Location")
	page = browser.Open(t, strings.TrimPrefix(back, c.api.Base))
	if again := page.ExternalURL; again != nil { // for an offline token
		back = there.Expect(302, "GET", again.RequestURI(), nil, "Cookie", cookiesOf(signedIn)).Header.Get("Location")
		page = browser.Open(t, strings.TrimPrefix(back, c.api.Base))
	}
	page = browser.SubmitForm(t, page, "decision", "allow")
	got := c.web.Await(200, "POST", "/oauth2/token", url.Values{
		"grant_type": {"authorization_code"}, "code": page.RedirectQuery(t)["code"],
		"redirect_uri": {"https://app.example/cb"}, "code_verifier": {verifier},
	})
	require.Contains(t, got.Field("scope"), "offline_access")
	e.ours = got.Field("access_token")
	e.refreshToken = got.Field("refresh_token")
	c.awaitStatus("our token", e.ours, "", http.StatusNoContent)
	c.awaitStatus("Keycloak's token", e.theirs, "", http.StatusNoContent)
	return e
}

func (c *corp) refresh(e *employee) apitest.Response {
	got := c.web.Send("POST", "/oauth2/token", url.Values{"grant_type": {"refresh_token"}, "refresh_token": {e.refreshToken}})
	e.refreshToken = cmp.Or(got.Field("refresh_token"), e.refreshToken)
	return got
}

func (c *corp) awaitRefusal(token string) {
	c.t.Helper()
	testwait.Within(c.t, 2*time.Minute, "the gateway's refusal", func() bool {
		_, reason, _ := c.validateToken(c.t.Context(), token, "")
		return reason == "revoked"
	})
}

func (c *corp) awaitEnd(e *employee) {
	c.t.Helper()
	testwait.Until(c.t, "a refused refresh", func() bool { return c.refresh(e).Field("error") == "invalid_grant" })
	c.awaitRefusal(e.ours)
}

func (c *corp) isEnabled(e *employee) bool {
	claims, err := verify.Parse(e.ours)
	require.NoError(c.t, err)
	return c.admin.Await(200, "GET", "/admin/v1/users/"+claims.Claims.Subject, nil).JSON["enabled"] == true
}
