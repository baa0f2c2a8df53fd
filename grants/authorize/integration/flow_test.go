package integration

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/test/testutil/testserver"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

const (
	callback = "https://app.example/cb"
	verifier = "a-verifier-of-forty-three-characters-or-more-0123456789"
)

func pkceChallenge() string {
	sum := sha256.Sum256([]byte(verifier))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

// testEnv is a node with the authorization engine, the token pipeline, a logged-in user and two public
// clients.
type testEnv struct {
	*testnode.Node
	t       testing.TB
	svc     *testserver.Services
	who     authorize.CurrentLogin
	fetched string // content of a client's request_uri; empty makes the fetch fail
}

func newTestEnv(t testing.TB) *testEnv {
	t.Helper()
	n := testnode.New(t, testnode.Options{})
	w := &testEnv{Node: n, t: t}
	w.svc = must(testserver.Assemble(n, testserver.Config{Now: n.Now, Fetch: w.fetch}))(t)
	for _, alg := range []string{"ES256", "RS256"} {
		must(w.svc.SigningKeys.EnsureKey(t.Context(), "default", alg))(t)
	}
	for _, id := range []string{"spa", "other"} {
		n.MustPropose(t, &command.PutClient{Client: &state.Client{
			Tenant: "default", Id: id, AuthMethod: "none", GrantTypes: []string{"authorization_code", "refresh_token"},
			RedirectUris: []string{callback, "http://127.0.0.1/cb", "com.example.app:/cb"},
			Scopes:       []string{"openid", "offline_access", "read"}, SkipConsent: true,
			Approval: &state.Approval{By: "ops"},
		}})
	}
	w.signIn()
	return w
}

func (w *testEnv) fetch(context.Context, string, int64) ([]byte, error) {
	if w.fetched == "" {
		return nil, errors.New("nothing is fetched")
	}
	return []byte(w.fetched), nil
}

// signIn creates a user and a session.
func (w *testEnv) signIn() {
	w.t.Helper()
	w.MustPropose(w.t, &command.PutUser{User: &state.User{Tenant: "default", Id: "u1", Username: "alice", Key: "alice"}})
	user, err := w.FSM.View().User("default", "u1")
	require.NoError(w.t, err)
	require.NotNil(w.t, user)
	w.MustPropose(w.t, &command.PutSession{UserGeneration: user.GetGeneration(), Session: &state.Session{
		Tenant: "default", Id: "s1", User: "u1", Secret: make([]byte, 32), AuthTime: w.Now().Unix(),
		Amr: []string{"pwd"}, Acr: authorize.ACRPassword, ExpiresAt: w.Now().Unix() + 7200,
	}})
	w.who = authorize.CurrentLogin{Session: must(teststate.Required(w.FSM.View().Session("default", "s1")))(w.t), User: user}
}

func must[T any](value T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		require.NoError(t, err)
		return value
	}
}

type form url.Values

func (f form) Get(name string) string   { return url.Values(f).Get(name) }
func (f form) All(name string) []string { return f[name] }

// validRequest returns a valid authorization request, modified by name/value pairs. An empty value removes
// the parameter.
func validRequest(pairs ...string) form {
	f := url.Values{
		"client_id": {"spa"}, "redirect_uri": {callback}, "response_type": {"code"}, "scope": {"openid offline_access read"}, "state": {"s&t"},
		"nonce": {"n1"}, "code_challenge": {pkceChallenge()}, "code_challenge_method": {"S256"},
	}
	for i := 0; i < len(pairs); i += 2 {
		f.Del(pairs[i])
		if pairs[i+1] != "" {
			f.Set(pairs[i], pairs[i+1])
		}
	}
	return form(f)
}

// mustGetCode completes an authorization request and returns its code.
func (w *testEnv) mustGetCode(pairs ...string) string {
	w.t.Helper()
	v := w.FSM.View()
	r := must(w.svc.Engine.Parse(w.t.Context(), v, "default", validRequest(pairs...)))(w.t)
	require.Equal(w.t, authorize.Done, must(w.svc.Engine.Next(v, r, w.who))(w.t))
	a := must(w.svc.Engine.FinishRequest(w.t.Context(), v, r, w.who))(w.t)
	u := must(url.Parse(a.RedirectURL()))(w.t)
	assert.Equal(w.t, testnode.Issuer, u.Query().Get("iss"))
	assert.Equal(w.t, "s&t", u.Query().Get("state"))
	return u.Query().Get("code")
}

// requestToken sends a request to the token pipeline.
func (w *testEnv) requestToken(client, grant string, pairs ...string) (*grants.Response, error) {
	f := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		f.Set(pairs[i], pairs[i+1])
	}
	out := new(grants.Response)
	err := w.svc.Pipeline.Token(context.Background(), w.FSM.View(), &grants.Request{
		Credentials: clients.Request{Tenant: "default", ID: client}, GrantType: grant, Scope: f.Get("scope"), Form: form(f),
	}, out)
	return out, err
}

func (w *testEnv) redeem(client, code string, pairs ...string) (*grants.Response, error) {
	all := append([]string{"code", code, "redirect_uri", callback, "code_verifier", verifier}, pairs...)
	return w.requestToken(client, "authorization_code", all...)
}

func (w *testEnv) refresh(client, token string) (*grants.Response, error) {
	return w.requestToken(client, "refresh_token", "refresh_token", token)
}

func (w *testEnv) assertError(what string, err error, code oauth.Code) {
	w.t.Helper()
	assert.ErrorIs(w.t, err, code, what)
}

// TestRequestParametersAreValidated checks request validation. Errors go to the client only if the redirect URI is
// verified, and otherwise to the user.
func TestRequestParametersAreValidated(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)

	tests := []struct {
		name   string
		form   form
		told   bool // the error is sent to the client
		code   oauth.Code
		passes bool
	}{
		{name: "a good request", form: validRequest(), passes: true},
		{name: "a loopback port", form: validRequest("redirect_uri", "http://127.0.0.1:51004/cb"), passes: true},
		{name: "no client", form: validRequest("client_id", ""), code: oauth.InvalidRequest},
		{name: "an unknown client", form: validRequest("client_id", "nobody"), code: oauth.InvalidRequest},
		{name: "no redirect URI of several", form: validRequest("redirect_uri", ""), code: oauth.InvalidRequest},
		{name: "a path more", form: validRequest("redirect_uri", callback+"/"), code: oauth.InvalidRequest},
		{name: "another case", form: validRequest("redirect_uri", "https://app.example/CB"), code: oauth.InvalidRequest},
		{name: "a user before the host", form: validRequest("redirect_uri", "https://app.example@evil.example/cb"), code: oauth.InvalidRequest},
		{name: "another loopback address", form: validRequest("redirect_uri", "http://127.0.0.2/cb"), code: oauth.InvalidRequest},
		{name: "a token response", form: validRequest("response_type", "token"), told: true, code: oauth.UnsupportedResponseType},
		{name: "no response type", form: validRequest("response_type", ""), told: true, code: oauth.InvalidRequest},
		{name: "an unknown mode", form: validRequest("response_mode", "web_message"), told: true, code: oauth.InvalidRequest},
		{
			name: "no challenge of a public client", form: validRequest("code_challenge", "", "code_challenge_method",
				""), told: true, code: oauth.InvalidRequest,
		},
		{name: "a short challenge", form: validRequest("code_challenge", "abc"), told: true, code: oauth.InvalidRequest},
		{name: "plain", form: validRequest("code_challenge_method", "plain"), told: true, code: oauth.InvalidRequest},
		{name: "no method, which means plain", form: validRequest("code_challenge_method", ""), told: true, code: oauth.InvalidRequest},
		{name: "another spelling", form: validRequest("code_challenge_method", "s256"), told: true, code: oauth.InvalidRequest},
		{name: "a long state", form: validRequest("state", strings.Repeat("s", 64<<10)), told: true, code: oauth.InvalidRequest},
		{name: "none and login", form: validRequest("prompt", "none login"), told: true, code: oauth.InvalidRequest},
		{name: "an unknown prompt", form: validRequest("prompt", "create"), told: true, code: oauth.InvalidRequest},
		{name: "max_age that is no number", form: validRequest("max_age", "-1"), told: true, code: oauth.InvalidRequest},
		{name: "a request object", form: validRequest("request", "e30.e30."), told: true, code: oauth.RequestNotSupported},
		{name: "claims that are no object", form: validRequest("claims", "[]"), told: true, code: oauth.InvalidRequest},
		{
			name: "deep claims", form: validRequest("claims", `{"a":`+strings.Repeat("[", 50)+strings.Repeat("]", 50)+"}"),
			told: true, code: oauth.InvalidRequest,
		},
		{name: "a scope beyond", form: validRequest("scope", "openid admin"), told: true, code: oauth.InvalidScope},
		{name: "an unregistered resource", form: validRequest("resource", "https://api.example"), told: true, code: oauth.InvalidTarget},
		{name: "details", form: validRequest("authorization_details", "[]"), told: true, code: oauth.InvalidAuthorizationDetails},
		{
			name: "a form post to an application's own scheme is no page", form: validRequest("redirect_uri",
				"com.example.app:/cb", "response_mode", "form_post"), told: true, code: oauth.InvalidRequest,
		},
		{name: "a request_uri of nobody's", form: validRequest("request_uri", "urn:ietf:params:oauth:request_uri:x"), code: oauth.InvalidRequestURI},
	}

	for _, tt := range tests {
		r, err := w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default", tt.form)
		var failure *authorize.Failure
		switch {
		case tt.passes:
			require.NoError(t, err, tt.name)
			assert.NotNil(t, r, tt.name)
		case !errors.As(err, &failure) || !errors.Is(err, tt.code) || (failure.Request != nil) != tt.told:
			t.Errorf("%s: %v (told %v), want %s (told %v)", tt.name, err, failure != nil && failure.Request != nil, tt.code, tt.told)
		}
	}
}

// TestNextChoosesTheLoginStep checks that an earlier login does not satisfy a request for a fresh login, and that
// prompt=none never shows a page.
func TestNextChoosesTheLoginStep(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.MustPropose(t, &command.PutClient{
		Client: &state.Client{
			Tenant: "default", Id: "asks", AuthMethod: "none", GrantTypes: []string{"authorization_code"},
			RedirectUris: []string{callback}, Scopes: []string{"read"},
		},
	})
	w.AdvanceClock(10 * time.Minute)

	next := func(who authorize.CurrentLogin, pairs ...string) (authorize.Step, error) {
		v := w.FSM.View()
		r := must(w.svc.Engine.Parse(t.Context(), v, "default", validRequest(pairs...)))(t)
		return w.svc.Engine.Next(v, r, who)
	}
	young := w.who
	young.Session = proto.CloneOf(w.who.Session)
	young.Session.AuthTime = w.Now().Unix()

	tests := []struct {
		name  string
		who   authorize.CurrentLogin
		pairs []string
		step  authorize.Step
		code  oauth.Code
	}{
		{name: "somebody who is signed in", who: w.who, step: authorize.Done},
		{name: "nobody", step: authorize.Login},
		{name: "nobody, and no page", pairs: []string{"prompt", "none"}, code: oauth.LoginRequired},
		{name: "a fresh login", who: w.who, pairs: []string{"prompt", "login"}, step: authorize.Login},
		{name: "an old login", who: w.who, pairs: []string{"max_age", "60"}, step: authorize.Login},
		{name: "a login that is young enough", who: w.who, pairs: []string{"max_age", "3600"}, step: authorize.Done},
		{name: "a login of this very second, and max_age=0", who: young, pairs: []string{"max_age", "0"}, step: authorize.Login},
		{name: "an old login, and no page", who: w.who, pairs: []string{"max_age", "60", "prompt", "none"}, code: oauth.LoginRequired},
		{name: "a second factor", who: w.who, pairs: []string{"acr_values", authorize.ACRFactors}, step: authorize.Factor},
		{name: "consent asked anew", who: w.who, pairs: []string{"prompt", "consent"}, step: authorize.Consent},
		{name: "a client that needs consent", who: w.who, pairs: []string{"client_id", "asks", "scope", "read"}, step: authorize.Consent},
		{
			name: "consent, and no page", who: w.who, pairs: []string{"client_id", "asks", "scope", "read", "prompt", "none"},
			code: oauth.ConsentRequired,
		},
	}

	for _, tt := range tests {
		step, err := next(tt.who, tt.pairs...)
		assert.Equal(t, tt.step, step, tt.name)
		if tt.code == "" {
			assert.NoError(t, err, tt.name)
		} else {
			assert.ErrorIs(t, err, tt.code, tt.name)
		}
	}
}

// TestAFlowBelongsToItsBrowser checks that a flow is bound to the browser that started it.
func TestAFlowBelongsToItsBrowser(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	v := w.FSM.View()
	r := must(w.svc.Engine.Parse(t.Context(), v, "default", validRequest()))(t)
	flow := must(w.svc.Engine.SealFlow(v, r, "mine"))(t)
	back := must(w.svc.Engine.OpenFlow(v, "default", flow, "mine"))(t)
	assert.Equal(t, callback, back.GetRedirectUri())
	code := w.mustGetCode()
	for name, try := range map[string][3]string{
		"another browser": {"default", flow, "theirs"}, "another tenant": {"acme", flow, "mine"},
		"a code": {"default", code, "mine"}, "nothing": {"default", "", "mine"},
	} {
		_, err := w.svc.Engine.OpenFlow(v, try[0], try[1], try[2])
		assert.Error(t, err, "%s opens it", name)
	}
}

// TestPushedRequestWorksOnceForItsClient checks that a pushed request can be used once, by its own client, before it expires.
func TestPushedRequestWorksOnceForItsClient(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	v := w.FSM.View()
	client := v.Client("default", "spa")
	r := must(w.svc.Engine.Push(t.Context(), v, client, validRequest()))(t)
	uri := must(w.svc.Engine.SealPushed(v, r))(t)
	back := must(w.svc.Engine.Parse(t.Context(), v, "default", form{"client_id": {"spa"}, "request_uri": {uri}, "scope": {"admin"}}))(t)
	assert.Equal(t, r.GetScope(), back.GetScope(), "what the browser brought besides counts")
	must(w.svc.Engine.FinishRequest(t.Context(), v, back, w.who))(t)
	_, err := w.svc.Engine.FinishRequest(t.Context(), v, back, w.who)
	w.assertError("a second answer", err, oauth.InvalidRequestURI)
	_, err = w.svc.Engine.Parse(t.Context(), v, "default", form{"client_id": {"other"}, "request_uri": {uri}})
	w.assertError("another client", err, oauth.InvalidRequestURI)
	_, err = w.svc.Engine.Push(t.Context(), v, client, validRequest("request_uri", uri))
	w.assertError("a pushed request_uri", err, oauth.InvalidRequest)
	unused := form{
		"client_id":   {"spa"},
		"request_uri": {must(w.svc.Engine.SealPushed(v, must(w.svc.Engine.Push(t.Context(), v, client, validRequest()))(t)))(t)},
	}
	w.AdvanceClock((authorize.PushedLifetime - 1) * time.Second)
	must(w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default", unused))(t)
	w.AdvanceClock(time.Second)
	_, err = w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default", unused)
	w.assertError("exactly after expires_in", err, oauth.InvalidRequestURI)
}

// TestCodeWorksOnceAndReuseRevokes checks that a rejected request does not consume the code. A code gives tokens once, and a second
// use revokes them.
func TestCodeWorksOnceAndReuseRevokes(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	code := w.mustGetCode()

	_, err := w.redeem("other", code)
	w.assertError("another client", err, oauth.InvalidGrant)
	_, err = w.redeem("spa", code, "redirect_uri", callback+"/")
	w.assertError("another redirect URI", err, oauth.InvalidGrant)
	_, err = w.redeem("spa", code, "redirect_uri", "")
	w.assertError("no redirect URI", err, oauth.InvalidGrant)
	_, err = w.redeem("spa", code, "code_verifier", verifier+"x")
	w.assertError("a wrong verifier", err, oauth.InvalidGrant)
	_, err = w.redeem("spa", code, "code_verifier", verifier[:42])
	w.assertError("a short verifier", err, oauth.InvalidRequest)
	_, err = w.redeem("spa", code, "code_verifier", pkceChallenge()+"=")
	w.assertError("the challenge itself", err, oauth.InvalidGrant)
	_, err = w.redeem("spa", code, "code_verifier", "")
	w.assertError("no verifier", err, oauth.InvalidGrant)

	for name, other := range map[string]string{
		"cut": code[:len(code)-1], "longer": code + "A", "with a line end": code + "\n", "empty inside": code[:10] + code[11:],
	} {
		_, err = w.redeem("spa", other)
		w.assertError("a code "+name, err, oauth.InvalidGrant)
	}

	got := must(w.redeem("spa", code))(t)
	require.NotEmpty(t, got.Token, "%q", got.ID)
	require.NotEmpty(t, got.Refresh)
	assert.Equal(t, 2, strings.Count(string(got.ID), "."))
	assert.Equal(t, "openid offline_access read", got.Scope)

	_, err = w.redeem("spa", code)
	w.assertError("a second use", err, oauth.InvalidGrant)
	_, err = w.refresh("spa", string(got.Refresh))
	w.assertError("the family of a code that was used twice", err, oauth.InvalidGrant)

	late := w.mustGetCode()
	w.AdvanceClock(60 * time.Second) // exactly the lifetime
	_, err = w.redeem("spa", late)
	w.assertError("a code whose time is over", err, oauth.InvalidGrant)
}

// TestCodeIsInvalidForRecreatedClient checks that a client recreated with the same ID cannot redeem an older code.
func TestCodeIsInvalidForRecreatedClient(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	code := w.mustGetCode()
	old := w.FSM.View().Client("default", "spa")
	w.MustPropose(t, &command.DeleteClient{Tenant: "default", Id: "spa"})
	w.AdvanceClock(time.Second)
	w.MustPropose(t, &command.PutClient{
		Client: &state.Client{
			Tenant: "default", Id: "spa", AuthMethod: "none", GrantTypes: old.GetGrantTypes(),
			RedirectUris: old.GetRedirectUris(), Scopes: old.GetScopes(), SkipConsent: true,
			Approval: &state.Approval{By: "ops"},
		},
	})
	_, err := w.redeem("spa", code)
	w.assertError("a code of the earlier client", err, oauth.InvalidGrant)
}

// TestVerifierWithoutChallengeIsRefused checks that a verifier is rejected for a code that has no challenge.
func TestVerifierWithoutChallengeIsRefused(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	v := w.FSM.View()
	r := must(w.svc.Engine.Parse(t.Context(), v, "default", validRequest()))(t)
	r.Challenge = "" // like a confidential client without PKCE
	a := must(w.svc.Engine.FinishRequest(t.Context(), v, r, w.who))(t)
	_, err := w.redeem("spa", a.Params[0][1])
	w.assertError("a verifier without a challenge", err, oauth.InvalidRequest)
}

// TestRefresh tests the refresh grant through the token pipeline.
func TestRefresh(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	first := string(must(w.redeem("spa", w.mustGetCode()))(t).Refresh)
	_, err := w.refresh("other", first)
	w.assertError("another client", err, oauth.InvalidGrant)
	_, err = w.requestToken("spa", "refresh_token", "refresh_token", first, "scope", "openid read admin")
	w.assertError("a wider scope", err, oauth.InvalidScope)
	for name, other := range map[string]string{"cut": first[:len(first)-1], "longer": first + "A", "another kind": w.mustGetCode()} {
		_, err = w.refresh("spa", other)
		w.assertError("a refresh token "+name, err, oauth.InvalidGrant)
	}
	narrow := must(w.requestToken("spa", "refresh_token", "refresh_token", first, "scope", "read"))(t)
	assert.Equal(t, "read", narrow.Scope)
	assert.Empty(t, narrow.ID)
	second := string(narrow.Refresh)
	again := must(w.refresh("spa", first))(t)
	assert.Equal(t, second, string(again.Refresh), "within the window another branch was made")
	third := must(w.refresh("spa", second))(t)
	assert.Equal(t, "openid offline_access read", third.Scope, "the grant has changed")
	assert.NotEmpty(t, third.ID, "the grant has changed")
	w.AdvanceClock(grants.DefaultRefreshGrace * time.Second)
	_, err = w.refresh("spa", first)
	w.assertError("a token of two rotations ago", err, oauth.InvalidGrant)
	_, err = w.refresh("spa", string(third.Refresh))
	w.assertError("the family after a reuse", err, oauth.InvalidGrant)
}

// TestRefreshAfterTheUserHasChanged checks that refresh fails once the user is disabled or all logins are
// revoked. Only offline grants survive the end of a session.
func TestRefreshAfterTheUserHasChanged(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	offline := string(must(w.redeem("spa", w.mustGetCode()))(t).Refresh)
	online := string(must(w.redeem("spa", w.mustGetCode("scope", "openid read")))(t).Refresh)
	w.MustPropose(t, &command.EndSession{Tenant: "default", Id: "s1"})
	_, err := w.refresh("spa", online)
	w.assertError("a session that has ended", err, oauth.InvalidGrant)
	offline = string(must(w.refresh("spa", offline))(t).Refresh)
	w.AdvanceClock(time.Second)
	user := must(teststate.Required(w.FSM.View().User("default", "u1")))(t)
	w.MustPropose(t, &command.PutUser{User: user, Expect: user.GetGeneration(), EndLogins: true})
	_, err = w.refresh("spa", offline)
	w.assertError("all logins ended", err, oauth.InvalidGrant)
}

// TestCodeOfDisabledUserIsRefused checks that a disabled user's code cannot be redeemed.
func TestCodeOfDisabledUserIsRefused(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	code := w.mustGetCode()
	user := must(teststate.Required(w.FSM.View().User("default", "u1")))(t)
	user.Disabled = true
	w.MustPropose(t, &command.PutUser{User: user, Expect: user.GetGeneration()})
	_, err := w.redeem("spa", code)
	w.assertError("a code of a disabled user", err, oauth.InvalidGrant)
}

// TestConsentIsHeldToItsScope checks that a scope is not granted if consent was withdrawn or never given.
func TestConsentIsHeldToItsScope(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	spa := w.FSM.View().Client("default", "spa")
	asks := &state.Client{
		Tenant: "default", Id: "spa", AuthMethod: "none", GrantTypes: spa.GetGrantTypes(),
		RedirectUris: spa.GetRedirectUris(), Scopes: spa.GetScopes(),
	}
	code := w.mustGetCode()
	w.MustPropose(t, &command.PutClient{Client: asks, Expect: spa.GetGeneration()})
	_, err := w.redeem("spa", code)
	w.assertError("no consent", err, oauth.InvalidGrant)
	w.MustPropose(t, &command.PutConsent{
		Consent: &state.Consent{Tenant: "default", User: "u1", ClientId: "spa", Scopes: []string{"openid", "offline_access", "read"}},
	})
	token := string(must(w.redeem("spa", w.mustGetCode()))(t).Refresh)
	w.MustPropose(t, &command.DeleteConsent{Tenant: "default", User: "u1", ClientId: "spa"})
	_, err = w.refresh("spa", token)
	w.assertError("consent withdrawn", err, oauth.InvalidGrant)
}

func FuzzParse(f *testing.F) {
	f.Add("client_id=spa&redirect_uri=https%3A%2F%2Fapp.example%2Fcb&response_type=code&claims=%7B%7D&prompt=none")
	f.Add("client_id=spa&request_uri=urn:ietf:params:oauth:request_uri:AAAA")
	f.Add("claims={\"a\":\"\\\"[\"}&max_age=0")
	w := newTestEnv(f)
	f.Fuzz(func(t *testing.T, query string) {
		q, err := url.ParseQuery(query)
		if err != nil {
			return // the form decoder refuses it first
		}
		r, err := w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default", form(q))
		var failure *authorize.Failure
		switch {
		case err != nil && !errors.As(err, &failure):
			t.Errorf("%q: %v is no refusal", query, err)
		case err == nil && !clients.RedirectMatches([]string{callback, "http://127.0.0.1/cb", "com.example.app:/cb"}, r.GetRedirectUri()):
			t.Errorf("%q leads to %q", query, r.GetRedirectUri())
		}
	})
}
