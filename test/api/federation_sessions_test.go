package api

import (
	"bytes"
	"compress/flate"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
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

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testsaml"
)

// fakeProvider is an OpenID Connect provider whose claims the test chooses.
type fakeProvider struct {
	*fixture
	*httptest.Server
	key *ecdsa.PrivateKey

	mu            sync.Mutex
	claims        map[string]any // of the next ID token
	extraUserinfo map[string]any // userinfo claims other than sub
}

// newFakeProvider starts a provider and registers it as "corp" at a new node.
func newFakeProvider(t *testing.T, members map[string]any) *fakeProvider {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	p := &fakeProvider{fixture: newFixture(t), key: key}

	mux := http.NewServeMux()
	answer := func(path string, body func() any) {
		mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(body()) // the client detects a failed write
		})
	}
	answer("/.well-known/openid-configuration", func() any {
		return map[string]any{
			"issuer": p.URL, "authorization_endpoint": p.URL + "/authorize", "token_endpoint": p.URL + "/token",
			"jwks_uri": p.URL + "/jwks", "userinfo_endpoint": p.URL + "/userinfo",
		}
	})
	answer("/userinfo", func() any {
		p.mu.Lock()
		defer p.mu.Unlock()
		claims := map[string]any{"sub": p.claims["sub"]}
		maps.Copy(claims, p.extraUserinfo)
		return claims
	})
	answer("/jwks", func() any {
		point, err := key.PublicKey.Bytes()
		if err != nil {
			return nil
		}
		text := base64.RawURLEncoding.EncodeToString
		return map[string]any{
			"keys": []any{
				map[string]any{"kty": "EC", "crv": "P-256", "kid": "k", "alg": "ES256", "use": "sig", "x": text(point[1:33]), "y": text(point[33:])},
			},
		}
	})
	answer("/token", func() any {
		p.mu.Lock()
		defer p.mu.Unlock()
		return map[string]any{"id_token": p.sign(p.claims), "access_token": "x", "token_type": "Bearer"}
	})

	p.Server = httptest.NewServer(mux)
	t.Cleanup(p.Close)

	body := map[string]any{"name": "corp", "issuer": p.URL, "client_id": "keyraft", "provision": true}
	maps.Copy(body, members)
	p.create("identity-providers", body)
	return p
}

func (p *fakeProvider) sign(claims map[string]any) string {
	body, err := json.Marshal(claims)
	if err != nil {
		return ""
	}
	text := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"ES256","kid":"k"}`)) + "." + base64.RawURLEncoding.EncodeToString(body)
	sum := sha256.Sum256([]byte(text))
	r, s, err := ecdsa.Sign(rand.Reader, p.key, sum[:])
	if err != nil {
		return ""
	}
	return text + "." + base64.RawURLEncoding.EncodeToString(append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...))
}

// followButton clicks the provider's button. The provider responds immediately with claims. query is
// the request that it received.
func (p *fakeProvider) followButton(from *testbrowser.Page, claims map[string]any) (returnPage *testbrowser.Page, query url.Values) {
	p.t.Helper()
	return p.respond(p.Open(p.t, findLink(p.t, from, "provider=corp")), claims)
}

func (p *fakeProvider) respond(at *testbrowser.Page, claims map[string]any) (returnPage *testbrowser.Page, query url.Values) {
	p.t.Helper()
	if at.ExternalURL == nil {
		p.t.Fatalf("the browser does not go to the provider: %d\n%s", at.Status, at.Text)
	}
	query = at.ExternalURL.Query()
	now := time.Now().Unix()
	token := map[string]any{"iss": p.URL, "aud": "keyraft", "nonce": query.Get("nonce"), "iat": now, "exp": now + 300, "sub": "ada"}
	maps.Copy(token, claims)
	p.mu.Lock()
	p.claims = token
	p.mu.Unlock()
	return p.Open(p.t, "/login/callback/corp?"+url.Values{"state": {query.Get("state")}, "code": {"c"}}.Encode()), query
}

// login signs in with a new browser and returns the ID token's claims.
func (p *fakeProvider) login(claims map[string]any) map[string]any {
	p.t.Helper()
	p.Browser = p.newBrowser()
	page, _ := p.followButton(p.Open(p.t, authorizePath()), claims)
	return idTokenClaims(p.t, p.redeem(200, p.obtainCode(page)))
}

// obtainCode gives consent if necessary and returns the authorization code.
func (p *fakeProvider) obtainCode(page *testbrowser.Page) string {
	p.t.Helper()
	if page.ExternalURL == nil {
		page = p.SubmitForm(p.t, page, "decision", "allow")
	}
	return callbackParams(p.t, page).Get("code")
}

func asksPassword(p *testbrowser.Page) bool {
	return p.ExternalURL == nil && strings.Contains(p.Text, `name="password"`)
}

// TestExternalLoginUsesTheProvidersAuthTime checks that an external login uses the provider's auth_time. An
// old login does not satisfy a request for a fresh login.
func TestExternalLoginUsesTheProvidersAuthTime(t *testing.T) {
	t.Parallel()

	p := newFakeProvider(t, nil)
	now := time.Now().Unix()
	hourAgo := map[string]any{"auth_time": now - 3600}

	got := p.login(hourAgo)["auth_time"].(float64)
	assert.GreaterOrEqual(t, int64(got), now-3605, "auth_time of a login an hour ago is %v, now %d", got, now)
	assert.LessOrEqual(t, int64(got), now-3550)

	if got := p.login(map[string]any{"auth_time": now + 3600})["auth_time"]; got != nil {
		t.Errorf("a login in the future has the auth_time %v", got)
	}
	if got := p.login(nil)["auth_time"]; got != nil {
		t.Errorf("a login of which nothing is said has the auth_time %v", got)
	}

	for _, c := range []struct {
		name          string
		pairs         []string
		prompt, age   string
		claims        map[string]any
		good, wantNew bool
	}{
		{name: "max_age and an old login", pairs: []string{"max_age", "300"}, age: "300", claims: hourAgo},
		{name: "max_age and no auth_time", pairs: []string{"max_age", "300"}, age: "300"},
		{name: "max_age and a login in the future", pairs: []string{"max_age", "300"}, age: "300", claims: map[string]any{"auth_time": now + 3600}},
		{
			name: "max_age and a login that is recent enough", pairs: []string{"max_age", "300"}, age: "300",
			claims: map[string]any{"auth_time": now - 100}, good: true,
		},
		{
			name: "prompt=login and the same", pairs: []string{"prompt", "login"}, prompt: "login", age: "0",
			claims: map[string]any{"auth_time": now - 100},
		},
		{
			name: "max_age=0 and the same", pairs: []string{"max_age", "0"}, prompt: "login", age: "0",
			claims: map[string]any{"auth_time": now - 100},
		},
		{name: "prompt=login and a new login", pairs: []string{"prompt", "login"}, prompt: "login", age: "0", good: true, wantNew: true},
		{
			name: "select_account needs no new login", pairs: []string{"prompt", "select_account"}, prompt: "select_account", claims: hourAgo, good: true,
		},
	} {
		p.Browser = p.newBrowser()
		if c.wantNew {
			c.claims = map[string]any{"auth_time": time.Now().Unix() + 1}
		}

		page, query := p.followButton(p.Open(t, authorizePath(c.pairs...)), c.claims)
		assert.Equal(t, c.prompt, query.Get("prompt"), c.name)
		if c.age != "" {
			assert.Equal(t, c.age, query.Get("max_age"), c.name)
		}
		if asksPassword(page) == c.good {
			t.Errorf("%s: %d at %s\n%s", c.name, page.Status, page.URL, page.Text)
		}

		if c.good {
			p.obtainCode(page)
		} else if again := p.Open(t, authorizePath("prompt", "none")); again.ExternalURL.Query().Get("error") != "login_required" {
			t.Errorf("%s: a session has begun: %v", c.name, again.ExternalURL)
		}

		// If the provider omits auth_time, signing in again cannot help.
		report := p.Send("POST", "/admin/v1/identity-providers/corp/check", nil).Body
		assert.Equal(t, c.name == "max_age and no auth_time" || c.name == "max_age and a login in the future",
			strings.Contains(report, "trust_auth_time"), "%s: the check tells %s", c.name, report)
	}
}

// TestOldProviderSessionCannotChangeCredentials checks that an old session at a provider is not enough to change the
// user's credentials.
func TestOldProviderSessionCannotChangeCredentials(t *testing.T) {
	t.Parallel()

	p := newFakeProvider(t, nil)
	old := map[string]any{"auth_time": time.Now().Unix() - 3600}
	p.login(old)

	for _, path := range []string{"/account/authenticator", "/account/password"} {
		firstPage := p.Open(t, path)
		if !asksPassword(firstPage) {
			t.Fatalf("%s: %d\n%s", path, firstPage.Status, firstPage.Text)
		}

		nextPage, query := p.followButton(firstPage, old)
		assert.True(t, asksPassword(nextPage), "%s must ask for the password:\n%s", path, nextPage.Text)
		assert.Equal(t, "login", query.Get("prompt"), path)

		page, _ := p.followButton(firstPage, map[string]any{"auth_time": time.Now().Unix()})
		if asksPassword(page) {
			t.Errorf("%s after a new login there: %d at %s\n%s", path, page.Status, page.URL, page.Text)
		}

		p.login(old)
	}

	// Enrolling a required second factor needs a fresh login.
	p.patchUser("corp/ada", map[string]any{"second_factor": true})
	p.Browser = p.newBrowser()
	page, _ := p.followButton(p.Open(t, authorizePath()), old)
	assert.True(t, asksPassword(page), "a second factor is offered after an old login: %d", page.Status)
	assert.NotContains(t, page.Text, "enrolment", "a second factor is offered after an old login")
	page, query := p.followButton(page, map[string]any{"auth_time": time.Now().Unix()})
	assert.Contains(t, page.Text, "enrolment", "a second factor after a new login, asked with %v: %d", query, page.Status)
	assert.Equal(t, "600", query.Get("max_age"), "a second factor after a new login, asked with %v", query)

	// Linking an external account needs a fresh login.
	p.Browser = p.newBrowser()
	expectAccountPage(t, p.openAccount(p.Browser))
	firstPage := p.Open(t, findLink(t, p.Open(t, "/account"), "/account/connect"))
	leaves := p.Open(t, findLink(t, firstPage, "token="))
	page, _ = p.respond(leaves, map[string]any{"sub": "eve", "auth_time": time.Now().Unix() - 3600})
	assert.Contains(t, page.Text, "did not ask you to sign in again", "an account is connected by an old login: %d at %s", page.Status, page.URL)
}

// inflateMessage returns the XML of a message in the redirect binding.
func inflateMessage(t *testing.T, value string) string {
	t.Helper()
	packed, err := base64.StdEncoding.DecodeString(value)
	require.NoError(t, err)
	text, err := io.ReadAll(flate.NewReader(bytes.NewReader(packed)))
	require.NoError(t, err)
	return string(text)
}

// TestSAMLLoginUsesForceAuthnAndAuthnInstant checks that the server sends ForceAuthn and uses AuthnInstant.
func TestSAMLLoginUsesForceAuthnAndAuthnInstant(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	x := testsaml.New(t, "https://idp.example")
	s.create("identity-providers", map[string]any{"name": "corp", "kind": "saml", "metadata": x.MetadataAsIDP(t), "provision": true})

	comes := func(at int64, pairs ...string) (*testbrowser.Page, string) {
		t.Helper()
		s.Browser = s.newBrowser()
		to := s.Open(t, findLink(t, s.Open(t, authorizePath(pairs...)), "provider=corp"))
		id := to.ExternalURL.Query().Get("RelayState")
		g := x.NewGrant(s.issuer, id)
		g.Login.At = at
		page := s.PostCrossSite(t, "/saml/acs", url.Values{"SAMLResponse": {x.EncodeResponse(t, g)}, "RelayState": {id}})
		return s.SubmitForm(t, page), inflateMessage(t, to.ExternalURL.Query().Get("SAMLRequest"))
	}

	now := time.Now().Unix()
	page, request := comes(now - 3600)
	require.False(t, asksPassword(page), "a plain login needs no password")
	require.NotContains(t, request, `ForceAuthn="true"`)

	got := idTokenClaims(t, s.redeem(200, callbackParams(t, s.SubmitForm(t, page, "decision", "allow")).Get("code")))
	authTime, _ := got["auth_time"].(float64)
	assert.GreaterOrEqual(t, int64(authTime), now-3605, "the login was an hour ago")
	assert.LessOrEqual(t, int64(authTime), now-3550, "the login was an hour ago")

	for _, pairs := range [][]string{{"prompt", "login"}, {"max_age", "300"}, {"max_age", "0"}} {
		page, request := comes(now-3600, pairs...)
		assert.True(t, asksPassword(page), "%v must refuse an old login: %d at %s", pairs, page.Status, page.URL)
		assert.Contains(t, request, `ForceAuthn="true"`, "%v", pairs)
		if page, _ := comes(time.Now().Unix()+1, pairs...); asksPassword(page) {
			t.Errorf("%v and a new login: %d at %s\n%s", pairs, page.Status, page.URL, page.Text)
		}
	}
}

func TestASessionEndsWhenItsSAMLProviderSaysSo(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	x := testsaml.New(t, "https://idp.example")
	s.create("identity-providers", map[string]any{"name": "corp", "kind": "saml", "metadata": x.MetadataAsIDP(t), "provision": true})
	signIn := func(lasts int64) *testbrowser.Page {
		s.Browser = s.newBrowser()
		id := s.Open(t, findLink(t, s.Open(t, authorizePath("prompt", "consent")), "provider=corp")).ExternalURL.Query().Get("RelayState")
		g := x.NewGrant(s.issuer, id)
		g.Login.Ends = time.Now().Unix() + lasts
		return s.SubmitForm(t, s.PostCrossSite(t, "/saml/acs", url.Values{"SAMLResponse": {x.EncodeResponse(t, g)}, "RelayState": {id}}))
	}
	for lasts, want := range map[int64]int64{1800: 1800, 48 * 3600: 12 * 3600} {
		tokens := s.redeem(200, callbackParams(t, s.SubmitForm(t, signIn(lasts), "decision", "allow")).Get("code"))
		session, err := s.node.LocalView().Session("default", text(idTokenClaims(t, tokens), "sid"))
		require.NoError(t, err)
		require.NotNil(t, session)
		assert.InDelta(t, want, session.GetExpiresAt()-session.GetCreatedAt()/1000, 600)
		assert.LessOrEqual(t, jwtClaims(t, tokens["access_token"])["exp"], float64(session.GetExpiresAt()), "no logout could reach it")
	}
	assert.Equal(t, 400, signIn(-5).Status, "it has ended, though within the clocks' tolerance")
}

// TestUnverifiedEmailIsWithheldFromSAMLAndWSO2 checks that SAML applications and WSO2 clients never receive an
// unverified email address. OpenID Connect clients receive it only with email_verified.
func TestUnverifiedEmailIsWithheldFromSAMLAndWSO2(t *testing.T) {
	t.Parallel()

	const ceo = "ceo@corp.example"
	p := newFakeProvider(t, nil)
	p.patch("clients/web", 200,
		`{"scope":"openid profile email offline_access read","claim_rules":[{"claim":"mail","source":"email"}]}`)
	wiki, other := testsaml.New(t, "https://wiki.example"), testsaml.New(t, "https://other.example")
	p.create("service-providers", map[string]any{"entity_id": wiki.ID, "metadata": wiki.MetadataAsSP(t, false), "name_format": "email"})
	p.create("service-providers", map[string]any{"entity_id": other.ID, "metadata": other.MetadataAsSP(t, false)})
	wants := unsignedRedirect(t, `<samlp:AuthnRequest xmlns:samlp="urn:oasis:names:tc:SAML:2.0:protocol" xmlns:saml="urn:oasis:names:tc:SAML:2.0:assertion" ID="_1" Version="2.0" IssueInstant="`+
		time.Now().UTC().Format(time.RFC3339)+`"><saml:Issuer>`+other.ID+`</saml:Issuer><samlp:NameIDPolicy Format="urn:oasis:names:tc:SAML:1.1:nameid-format:emailAddress"/></samlp:AuthnRequest>`)

	for _, c := range []struct {
		name     string
		verified any
		told     bool
	}{{"false", false, false}, {"missing", nil, false}, {"true", true, true}} {
		claims := map[string]any{"preferred_username": "ada", "email": ceo, "auth_time": time.Now().Unix()}
		if c.verified != nil {
			claims["email_verified"] = c.verified
		}

		p.Browser = p.newBrowser()
		page, _ := p.followButton(p.Open(t, authorizePath("claims", `{"id_token":{"email":null}}`, "scope", "openid profile email")), claims)
		answer := p.redeem(200, p.obtainCode(page))

		id := idTokenClaims(t, answer)
		assert.Equal(t, ceo, id["email"], c.name)
		if id["email_verified"] != nil || !c.told {
			assert.Equal(t, c.told, id["email_verified"], c.name)
		}

		access := idTokenClaims(t, map[string]any{"id_token": answer["access_token"]})
		if (access["mail"] == ceo) != c.told {
			t.Errorf("%s: the access token says %v", c.name, access["mail"])
		}

		for what, enter := range map[string]string{
			"an application that knows addresses": wiki.LoginURL(t), "an unsigned request for one": wants,
			"an application that gets attributes": other.LoginURL(t),
		} {
			text := responseIn(t, p.Open(t, enter))
			assert.Equal(t, c.told, strings.Contains(text, ceo), "%s: %s is told:\n%s", c.name, what, text)
		}

		text := p.Send("GET", "/keymanager-operations/user-info/claims?username=corp%2Fada", nil).Body
		assert.Equal(t, c.told, strings.Contains(text, ceo), "%s: WSO2's clients are told %s", c.name, text)
	}

	// A new address does not inherit the old address's verification.
	assert.Contains(t, p.Expect(404, "GET", "/admin/v1/users/ada", nil).Body, "did you mean corp/ada?")
	p.patchUser("corp/ada", map[string]any{"email": "boss@corp.example"})
	assert.NotEqual(t, true, p.getUser("corp/ada")["email_verified"], "a new address is verified at once")

	// An unverified address is not used as a username either.
	p.login(map[string]any{"sub": "eve", "email": "root@corp.example"})
	users := p.Send("GET", "/admin/v1/users?username="+url.QueryEscape("corp/root@corp.example"), nil)
	assert.NotContains(t, users.Body, `"username":"corp/root@corp.example"`, "an unverified address must not become a user name")
}

// TestProviderGrantsNoAdminRoleWithoutMapping checks that only an administrator or an explicit role mapping can grant an
// admin role.
func TestProviderGrantsNoAdminRoleWithoutMapping(t *testing.T) {
	t.Parallel()

	p := newFakeProvider(t, map[string]any{"roles_claim": "groups", "roles_by_name": true})
	p.create("roles", map[string]any{"name": "ops"})
	p.create("scopes", map[string]any{"name": "keyraft:admin", "roles": []string{"ops"}})
	p.create("scopes", map[string]any{"name": "orders", "roles": []string{"ops"}})
	p.patch("clients/web", 200, `{"scope":"openid keyraft:admin orders","skip_consent":true}`)
	p.patch("tenants/default", 200, `{"narrow_scopes":true}`)

	says := func(what, want string) {
		t.Helper()
		p.Browser = p.newBrowser()
		page, _ := p.followButton(p.Open(t, authorizePath("scope", "openid keyraft:admin orders")),
			map[string]any{"groups": []string{"ops"}, "auth_time": time.Now().Unix()})
		assert.Equal(t, want, p.redeem(200, p.obtainCode(page))["scope"], what)
	}
	only := func(what, want string) {
		t.Helper()
		assert.Equal(t, want, apitest.ToJSON(p.getUser("corp/ada")["provider_roles"]), what)
	}

	says("the provider's own group", "openid orders")
	only("the provider's own group", `["ops"]`)

	p.patch("users/"+p.userID("corp/ada"), 400, `{"roles":[]}`)
	p.login(nil) // without the group
	p.patchUser("corp/ada", map[string]any{"roles": []string{"ops"}})
	says("a role that an administrator gave", "openid keyraft:admin orders")
	only("a role that an administrator gave", "null")

	p.patchUser("corp/ada", map[string]any{"roles": []string{}})
	says("after it was taken away", "openid orders")

	p.patch("identity-providers/corp", 200, `{"role_mapping":[{"remote":"ops","local":"ops"}]}`)
	says("a mapping", "openid keyraft:admin orders")
	p.patch("identity-providers/corp", 200, `{"role_mapping":null}`)
	says("after the mapping", "openid orders")

	for _, member := range []string{"roles", "groups", "entitlements", "email_verified"} {
		p.patch("identity-providers/corp", 400, `{"claim_mapping":[{"remote":"groups","local":"`+member+`"}]}`)
	}
}

// TestExternalUserCannotTakeAUsedName checks that an external user whose name is in use gets a different name. A
// provider with a different issuer cannot access existing accounts.
func TestExternalUserCannotTakeAUsedName(t *testing.T) {
	t.Parallel()
	p := newFakeProvider(t, nil)
	name := func(sub, username string) (id, name string) {
		t.Helper()
		id = fmt.Sprint(p.login(map[string]any{"sub": sub, "preferred_username": username})["sub"])
		return id, fmt.Sprint(p.Await(200, "GET", "/admin/v1/users/"+id, nil).JSON["username"])
	}
	p.create("users", map[string]any{"username": "corp/root", "password": phrase})
	first, was := name("1", "alice")
	second, another := name("2", "Alice")
	require.Equal(t, "corp/alice", was, "%q", another)
	require.NotEqual(t, second, first)
	require.False(t, strings.EqualFold(another, was), "%q %q", was, another)
	require.True(t, strings.HasPrefix(another, "corp/Alice-"), "%q", another)
	id, now := name("1", "alice")
	assert.Equal(t, first, id)
	assert.Equal(t, was, now)
	_, now = name("3", "root")
	assert.True(t, strings.HasPrefix(now, "corp/root-"), "the name of a built-in user becomes %q", now)
	p.Await(204, "DELETE", "/admin/v1/users/"+first, nil)
	id, now = name("2", "Alice")
	assert.Equal(t, second, id)
	assert.Equal(t, another, now)

	// Subjects of another issuer are different users.
	move := func(members string) {
		t.Helper()
		p.patch(cutOffCorp, 200, members)
	}
	move(`{"issuer":"https://elsewhere.example"}`)
	move(`{"issuer":"` + p.URL + `"}`)
	moved, _ := name("2", "Alice")
	assert.Equal(t, second, moved, "setting the issuer back")
	p.storeProvider("corp", func(p *state.IdentityProvider) { p.Issuer = "https://elsewhere.example" })
	move(`{"issuer":"` + p.URL + `"}`)
	moved, _ = name("2", "Alice")
	assert.NotEqual(t, second, moved, "another issuer's subject opens the account")
	move(`{"subject_claim":"employee","keep_accounts":true}`)
	move(`{"subject_claim":null,"keep_accounts":true}`)
	id, _ = name("2", "Alice")
	assert.Equal(t, moved, id, "the accounts were to stay")
}

// TestReassignedEmailOpensNoLinkedAccount checks that a reassigned email address does not give access to the
// previous owner's linked account.
func TestReassignedEmailOpensNoLinkedAccount(t *testing.T) {
	t.Parallel()
	const address = "ada@corp.example"
	p := newFakeProvider(t, map[string]any{"link_email": true})
	own := p.create("users", map[string]any{"username": address, "password": phrase, "email": address, "email_verified": true})
	claimsOf := func(sub string) map[string]any {
		return map[string]any{"sub": sub, "email": address, "email_verified": true}
	}
	for range 2 {
		assert.Equal(t, own["id"], p.login(claimsOf("1"))["sub"])
	}
	assert.NotEqual(t, own["id"], p.login(claimsOf("2"))["sub"], "the second person gets the account of the first")
}
