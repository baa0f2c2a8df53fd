package integration

import (
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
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
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

// updateClient applies change to a client's stored record.
func (w *testEnv) updateClient(id string, change func(*state.Client)) {
	w.t.Helper()
	have := w.FSM.View().Client("default", id)
	next := proto.CloneOf(have)
	change(next)
	w.MustPropose(w.t, &command.PutClient{Client: next, Expect: have.GetGeneration()})
}

// alteredEncodings returns variants of a sealed or random value, all of which must be rejected.
func alteredEncodings(value string) map[string]string {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	last := strings.IndexByte(alphabet, value[len(value)-1])
	out := map[string]string{
		"without its end": value[:len(value)-1], "without its beginning": value[1:], "with a space": value + " ",
		"with a space before": " " + value, "with a line end": value + "\n",
		"with a line end inside": value[:20] + "\n" + value[20:], "padded": value + "=",
		"in upper case": strings.ToUpper(value), "in lower case": strings.ToLower(value), "twice": value + value,
		"with a bit flipped":          value[:30] + string(alphabet[(strings.IndexByte(alphabet, value[30])+1)%64]) + value[31:],
		"with other last bits":        value[:len(value)-1] + string(alphabet[last^1]),
		"with another last character": value[:len(value)-1] + string(alphabet[last^32]),
	}
	for name, text := range out {
		if text == value {
			delete(out, name)
		}
	}
	return out
}

// TestReencodedCodesAndRefreshTokensAreRefused checks that codes and refresh tokens are accepted only as issued, not in another
// encoding of the same bytes.
func TestReencodedCodesAndRefreshTokensAreRefused(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	code := w.mustGetCode()
	for name, text := range alteredEncodings(code) {
		_, err := w.redeem("spa", text)
		w.assertError("a code "+name, err, oauth.InvalidGrant)
	}
	refresh := string(must(w.redeem("spa", code))(t).Refresh)
	for name, text := range alteredEncodings(refresh) {
		_, err := w.refresh("spa", text)
		w.assertError("a refresh token "+name, err, oauth.InvalidGrant)
	}
	must(w.refresh("spa", refresh))(t)
}

// TestRedemptionMustMatchTheRequest checks that the redirect URI, or its absence, must match
// exactly. The verifier must be well-formed and not the challenge itself.
func TestRedemptionMustMatchTheRequest(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	code := w.mustGetCode()

	for _, other := range []string{
		"https://app.example/CB", "https://app.example/c%62", "HTTPS://app.example/cb", callback + "?", callback + "#", "http://127.0.0.1/cb",
	} {
		_, err := w.redeem("spa", code, "redirect_uri", other)
		w.assertError(other, err, oauth.InvalidGrant)
	}

	for _, bad := range []string{
		verifier[:42], strings.Repeat("v", 129), verifier + "*", verifier + "\n", verifier + " ",
		verifier[:50] + " " + verifier[51:], verifier[:50] + "é",
	} {
		_, err := w.redeem("spa", code, "code_verifier", bad)
		w.assertError(bad, err, oauth.InvalidRequest)
	}

	for _, wrong := range []string{pkceChallenge(), strings.ToUpper(verifier), verifier + "x", verifier + "=", verifier[1:]} {
		_, err := w.redeem("spa", code, "code_verifier", wrong)
		w.assertError(wrong, err, oauth.InvalidGrant)
	}
	must(w.redeem("spa", code))(t) // nothing was used up

	w.MustPropose(t, &command.PutClient{Client: &state.Client{
		Tenant: "default", Id: "one", AuthMethod: "none", GrantTypes: []string{"authorization_code"},
		RedirectUris: []string{callback}, Scopes: []string{"read"}, SkipConsent: true,
		Approval: &state.Approval{By: "ops"},
	}})
	without := w.mustGetCode("client_id", "one", "redirect_uri", "", "scope", "read")
	_, err := w.redeem("one", without)
	w.assertError("the request had none, the redemption has one", err, oauth.InvalidGrant)
	must(w.redeem("one", without, "redirect_uri", ""))(t)

	for _, method := range []string{"none", "S256 ", "sha256", "plain"} {
		_, err := w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default", validRequest("code_challenge_method", method))
		w.assertError(method, err, oauth.InvalidRequest)
	}
}

// TestNothingCrossesTenants checks that codes, pushed requests and refresh tokens are invalid in another
// tenant with the same client and user.
func TestNothingCrossesTenants(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.MustPropose(t, &command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	spa := w.FSM.View().Client("default", "spa")
	twin := proto.CloneOf(spa)
	twin.Tenant = "acme"
	w.MustPropose(t, &command.PutClient{Client: twin})
	there := func(grant string, pairs ...string) error {
		f := url.Values{}
		for i := 0; i < len(pairs); i += 2 {
			f.Set(pairs[i], pairs[i+1])
		}
		return w.svc.Pipeline.Token(t.Context(), w.FSM.View(),
			&grants.Request{Credentials: clients.Request{Tenant: "acme", ID: "spa"}, GrantType: grant, Form: form(f)}, new(grants.Response))
	}
	code := w.mustGetCode()
	w.assertError("a code", there("authorization_code", "code", code, "redirect_uri", callback, "code_verifier", verifier), oauth.InvalidGrant)
	refresh := string(must(w.redeem("spa", code))(t).Refresh)
	w.assertError("a refresh token", there("refresh_token", "refresh_token", refresh), oauth.InvalidGrant)
	must(w.refresh("spa", refresh))(t)
	v := w.FSM.View()
	client := v.Client("default", "spa")
	uri := must(w.svc.Engine.SealPushed(v, must(w.svc.Engine.Push(t.Context(), v, client, validRequest()))(t)))(t)
	_, err := w.svc.Engine.Parse(t.Context(), v, "acme", form{"client_id": {"spa"}, "request_uri": {uri}})
	w.assertError("a pushed request", err, oauth.InvalidRequestURI)
}

// TestRefreshCannotWidenTheGrant checks that a refresh for a resource that was not granted fails and leaves
// the family unchanged.
func TestRefreshCannotWidenTheGrant(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.updateClient("spa", func(c *state.Client) { c.Resources = []string{"https://a.example", "https://b.example"} })
	first := string(must(w.redeem("spa", w.mustGetCode("resource", "https://a.example")))(t).Refresh)
	_, err := w.requestToken("spa", "refresh_token", "refresh_token", first, "resource", "https://b.example")
	w.assertError("another resource", err, oauth.InvalidTarget)
	_, err = w.requestToken("spa", "refresh_token", "refresh_token", first, "audience", "https://c.example")
	w.assertError("an unknown one", err, oauth.InvalidTarget)
	for _, wider := range []string{"openid read write", "admin", "READ"} {
		_, err = w.requestToken("spa", "refresh_token", "refresh_token", first, "scope", wider)
		w.assertError("the scope "+wider, err, oauth.InvalidScope)
	}
	got := must(w.requestToken("spa", "refresh_token", "refresh_token", first, "resource", "https://a.example"))(t)
	said := must(verify.Parse(string(got.Token)))(t).Claims
	require.Len(t, said.Audience, 1)
	assert.Equal(t, "https://a.example", said.Audience[0])
	assert.Equal(t, "openid offline_access read", got.Scope)
}

// TestEveryAnswerNamesItsIssuer checks that success and error responses contain the issuer in every
// response mode.
func TestEveryAnswerNamesItsIssuer(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	v := w.FSM.View()
	of := func(a *authorize.Response, name string) (value string, count int) {
		for _, p := range a.Params {
			if p[0] == name {
				value = p[1]
				count++
			}
			if p[0] == "response" {
				said := map[string]any{}
				require.NoError(t, json.Unmarshal([]byte(must(verify.Parse(p[1]))(t).Claims.Raw), &said))
				if text, ok := said[name].(string); ok {
					return text, 1
				}
			}
		}
		return value, count
	}

	for _, mode := range authorize.ResponseModes() {
		r := must(w.svc.Engine.Parse(t.Context(), v, "default", validRequest("response_mode", mode)))(t)
		good := must(w.svc.Engine.FinishRequest(t.Context(), v, r, w.who))(t)

		_, err := w.svc.Engine.Parse(t.Context(), v, "default", validRequest("response_mode", mode, "scope", "admin"))
		var failure *authorize.Failure
		require.ErrorAs(t, err, &failure)
		require.NotNil(t, failure.Request)
		bad := must(w.svc.Engine.ErrorResponse(t.Context(), v, failure.Request, failure.Err))(t)

		for what, a := range map[string]*authorize.Response{"code": good, "error": bad} {
			iss, times := of(a, "iss")
			state, _ := of(a, "state")
			value, _ := of(a, what)
			assert.NotEmpty(t, value, "%s, %s", mode, what)
			assert.Equal(t, testnode.Issuer, iss, "%s, %s", mode, what)
			assert.Equal(t, 1, times, "%s, %s: number of iss parameters", mode, what)
			assert.Equal(t, "s&t", state, "%s, %s", mode, what)
		}
	}
}

// TestPromptNoneShowsNoStepUpPage tests prompt=none for a request that would need a second factor.
func TestPromptNoneShowsNoStepUpPage(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	r := must(w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default", validRequest("prompt", "none", "acr_values", authorize.ACRFactors)))(t)
	_, err := w.svc.Engine.Next(w.FSM.View(), r, w.who)
	w.assertError("a step up", err, oauth.InteractionRequired)
}

// TestPushedRequestEndsWithItsClient checks that a pushed request is invalid after its client is
// recreated, its redirect URI is removed, or a backup is restored.
func TestPushedRequestEndsWithItsClient(t *testing.T) {
	t.Parallel()
	for name, happens := range map[string]func(w *testEnv, backup []byte){
		"the client was made anew": func(w *testEnv, _ []byte) {
			old := w.FSM.View().Client("default", "spa")
			w.MustPropose(t, &command.DeleteClient{Tenant: "default", Id: "spa"})
			w.AdvanceClock(time.Second)
			again := proto.CloneOf(old)
			again.CreatedAt = 0
			again.Generation = 0
			w.MustPropose(t, &command.PutClient{Client: again})
		},
		"its address is gone": func(w *testEnv, _ []byte) {
			w.updateClient("spa", func(c *state.Client) { c.RedirectUris = []string{"https://app.example/new"} })
		},
		"a backup was restored":  func(w *testEnv, backup []byte) { w.Restore(t, backup) },
		"the client is disabled": func(w *testEnv, _ []byte) { w.updateClient("spa", func(c *state.Client) { c.Disabled = true }) },
	} {
		w := newTestEnv(t)
		backup := w.Backup(t)

		v := w.FSM.View()
		client := v.Client("default", "spa")
		uri := must(w.svc.Engine.SealPushed(v, must(w.svc.Engine.Push(t.Context(), v, client, validRequest()))(t)))(t)
		flow := must(w.svc.Engine.Parse(t.Context(), v, "default", validRequest()))(t)
		must(w.svc.Engine.Parse(t.Context(), v, "default", form{"client_id": {"spa"}, "request_uri": {uri}}))(t)

		happens(w, backup)
		params := form{"client_id": {"spa"}, "request_uri": {uri}}
		if _, err := w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default", params); !errors.Is(err, oauth.InvalidRequest) {
			assert.ErrorIs(t, err, oauth.InvalidRequestURI, name)
		}

		if name == "its address is gone" { // a flow that has started may finish
			continue
		}
		_, err := w.svc.Engine.Next(w.FSM.View(), flow, w.who)
		assert.ErrorIs(t, err, oauth.InvalidRequest, name)
	}
}

// TestAnObjectIsSignedAsRegistered checks that a request object from any source is rejected if it is
// unsigned, or signed with the client's secret or another key type.
func TestAnObjectIsSignedAsRegistered(t *testing.T) {
	t.Parallel()
	w, key := newTestEnv(t), newSigner(t)
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	const secret, at = "a-secret-of-the-client-0123456789", "https://app.example/object"
	w.putSigningClient(t, key, func(c *state.Client) {
		c.Jwks = verify.AppendJWKS(nil, []verify.Key{
			{ID: "k1", Alg: verify.ES256, Public: key.key.Public()}, {ID: "k2", Alg: verify.EdDSA, Public: public},
		})
		c.RequestUris = []string{at}
	})

	parse := func(f form) error {
		_, err := w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default", f)
		return err
	}

	object := w.requestObject(nil)
	other := encodeSegment(t, map[string]any{"alg": "EdDSA", "kid": "k2", "typ": "oauth-authz-req+jwt"}) + "." + encodeSegment(t, object)
	other += "." + base64.RawURLEncoding.EncodeToString(ed25519.Sign(private, []byte(other)))
	bySecret := encodeSegment(t, map[string]any{"alg": "HS256", "typ": "oauth-authz-req+jwt"}) + "." + encodeSegment(t, object)
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(bySecret))
	bySecret += "." + base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
	unsigned := encodeSegment(t, map[string]any{"alg": "none"}) + "." + encodeSegment(t, object) + "."

	for name, text := range map[string]string{"by another key of the client": other, "by its secret": bySecret, "unsigned": unsigned} {
		w.assertError(name, parse(form{"client_id": {"signed"}, "request": {text}}), oauth.InvalidRequestObject)
		w.fetched = text
		w.assertError(name+", fetched", parse(form{"client_id": {"signed"}, "request_uri": {at}}), oauth.InvalidRequestObject)
	}

	w.updateClient("signed", func(c *state.Client) { c.RequestObjectAlg, c.RequireRequestObject = "", true })
	w.fetched = other
	err = parse(form{"client_id": {"signed"}, "request_uri": {at}})
	assert.NoError(t, err, "any key of the client, where none is named")

	w.fetched = unsigned
	w.assertError("unsigned and fetched, of a client that must sign", parse(form{"client_id": {"signed"}, "request_uri": {at}}), oauth.RequestNotSupported)

	w.updateClient("signed", func(c *state.Client) { c.RequireRequestObject = false })
	assert.NoError(t, parse(form{"client_id": {"signed"}, "request_uri": {at}}), "unsigned and fetched")
}

// TestConsentCoversWhatIsAsked checks that a new resource or claim requires consent, regardless of earlier
// consents.
func TestConsentCoversWhatIsAsked(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.updateClient("spa", func(c *state.Client) { c.SkipConsent, c.Resources = false, []string{"https://a.example"} })
	user := must(teststate.Required(w.FSM.View().User("default", "u1")))(t)
	known := proto.CloneOf(user)
	known.Email = "alice@example.com"
	w.MustPropose(t, &command.PutUser{User: known, Expect: user.GetGeneration()})
	w.who.User = must(teststate.Required(w.FSM.View().User("default", "u1")))(t)
	w.MustPropose(t, &command.PutConsent{
		Consent: &state.Consent{Tenant: "default", User: "u1", ClientId: "spa", Scopes: []string{"openid", "offline_access", "read"}},
	})

	for _, tt := range []struct {
		name  string
		pairs []string
		want  authorize.Step
	}{
		{"what was allowed", nil, authorize.Done},
		{"a resource", []string{"resource", "https://a.example"}, authorize.Consent},
		{"a claim by its name", []string{"claims", `{"userinfo":{"email":{"essential":true}}}`}, authorize.Consent},
		{"a claim that nobody knows of them", []string{"claims", `{"userinfo":{"zoneinfo":null}}`}, authorize.Done},
	} {
		r := must(w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default", validRequest(tt.pairs...)))(t)
		step, err := w.svc.Engine.Next(w.FSM.View(), r, w.who)
		require.NoError(t, err, tt.name)
		assert.Equal(t, tt.want, step, tt.name)
	}
}

// TestClientRequirementsAreEnforced checks the per-client requirements for PAR, signed requests and PKCE, also for
// confidential clients. Client and tenant must be enabled.
func TestClientRequirementsAreEnforced(t *testing.T) {
	t.Parallel()
	w, key := newTestEnv(t), newSigner(t)
	w.putSigningClient(t, key, nil)
	object := key.signJWT(t, nil, w.requestObject(nil))

	for _, tt := range []struct {
		name   string
		change func(*state.Client)
		form   form
		told   bool
	}{
		{"a plain request of a client that must push", func(c *state.Client) { c.RequirePar = true },
			validRequest("client_id", "signed", "scope", "openid"), true},
		{"a signed one", func(c *state.Client) { c.RequirePar = true }, form{"client_id": {"signed"}, "request": {object}}, false},
		{"no PKCE of one that must use it", func(c *state.Client) { c.RequirePkce, c.AuthMethod = true, "client_secret_basic" },
			validRequest("client_id", "signed", "scope", "openid", "code_challenge", "", "code_challenge_method", ""), true},
		{"a disabled client", func(c *state.Client) { c.Disabled = true }, validRequest("client_id", "signed", "scope", "openid"), false},
	} {
		w.updateClient("signed", func(c *state.Client) {
			c.RequirePar = false
			c.RequirePkce = false
			c.Disabled = false
			c.AuthMethod = "client_secret_basic"
		})
		if _, err := w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default", tt.form); err != nil && !strings.HasPrefix(tt.name, "a disabled") {
			t.Errorf("%s: without it: %v", tt.name, err)
		}

		w.updateClient("signed", tt.change)
		_, err := w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default", tt.form)
		var failure *authorize.Failure
		require.ErrorAs(t, err, &failure, tt.name)
		assert.ErrorIs(t, err, oauth.InvalidRequest, tt.name)
		assert.Equal(t, tt.told, failure.Request != nil, tt.name)
	}

	tenant := w.FSM.View().Tenant("default")
	suspended := proto.CloneOf(tenant)
	suspended.Disabled = true
	w.MustPropose(t, &command.PutTenant{Tenant: suspended, Expect: tenant.GetGeneration()})
	_, err := w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default", validRequest())
	w.assertError("a suspended tenant", err, oauth.InvalidRequest)
}

// TestCodeFromBeforeRestoreIsInvalid checks that codes from before a restore are invalid, because the record of their
// use may be lost.
func TestCodeFromBeforeRestoreIsInvalid(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.signInAgain()
	used, unused := w.mustGetCode(), w.mustGetCode()
	backup := w.Backup(t)
	must(w.redeem("spa", used))(t)
	w.Restore(t, backup)
	for what, code := range map[string]string{"used since": used, "never used": unused} {
		_, err := w.redeem("spa", code)
		w.assertError("a code "+what, err, oauth.InvalidGrant)
	}
}

// TestAGrantEndsWithItsLogin checks that revoking a user's logins invalidates older codes, and that
// session-bound grants expire with the session.
func TestAGrantEndsWithItsLogin(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	code := w.mustGetCode()
	w.AdvanceClock(time.Second)
	user := must(teststate.Required(w.FSM.View().User("default", "u1")))(t)
	w.MustPropose(t, &command.PutUser{User: user, Expect: user.GetGeneration(), EndLogins: true})
	_, err := w.redeem("spa", code)
	w.assertError("a code of before all logins ended", err, oauth.InvalidGrant)

	w = newTestEnv(t)
	online := string(must(w.redeem("spa", w.mustGetCode("scope", "openid read")))(t).Refresh)
	offline := string(must(w.redeem("spa", w.mustGetCode()))(t).Refresh)
	w.AdvanceClock(2*time.Hour + time.Second) // the session's end
	_, err = w.refresh("spa", online)
	w.assertError("a session that is over", err, oauth.InvalidGrant)
	must(w.refresh("spa", offline))(t)
}

// TestRemovedRedirectURIEndsLogins checks that a login in progress sends nothing to a redirect URI that the client
// has lost since the login began.
func TestRemovedRedirectURIEndsLogins(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	r := must(w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default", validRequest()))(t)
	w.updateClient("spa", func(c *state.Client) { c.RedirectUris = []string{"https://new.example/cb"} })
	step, err := w.svc.Engine.Next(w.FSM.View(), r, w.who)
	var failure *authorize.Failure
	require.ErrorAs(t, err, &failure, "%d", step)
	assert.Nil(t, failure.Request)
}

// TestAVerifierMayBePlainBase64 uses a verifier as git-credential-oauth 0.4.2 makes it.
func TestAVerifierMayBePlainBase64(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	plain := strings.Repeat("a+/", 14) + "A="
	sum := sha256.Sum256([]byte(plain))
	code := w.mustGetCode("code_challenge", base64.RawURLEncoding.EncodeToString(sum[:]))
	must(w.redeem("spa", code, "code_verifier", plain))(t)
}

func TestAGrantThatSkippedConsentEndsWhenItsClientHasToAsk(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	login, code := must(w.redeem("spa", w.mustGetCode()))(t), w.mustGetCode()
	w.updateClient("spa", func(c *state.Client) { c.SkipConsent = false })
	w.MustPropose(t, &command.PutConsent{Consent: &state.Consent{
		Tenant: "default", User: "u1", ClientId: "spa", Scopes: []string{"openid", "offline_access", "read"},
	}})
	_, err := w.refresh("spa", string(login.Refresh))
	w.assertError("its refresh token", err, oauth.InvalidGrant)
	_, err = w.redeem("spa", code)
	w.assertError("its code", err, oauth.InvalidGrant)
	login = must(w.redeem("spa", w.mustGetCode()))(t)
	must(w.refresh("spa", string(login.Refresh)))(t)
	w.updateClient("spa", func(c *state.Client) { c.SkipConsent = true })
	must(w.redeem("spa", code))(t) // the refusal did not consume it
}
