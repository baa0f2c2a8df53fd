package integration

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

// FuzzRequestObject checks that an accepted request object meets RFC 9101 when parsed with encoding/json. It
// must have the right client and audience, a near expiry and no nested request. Only signed parameters may be
// used.
func FuzzRequestObject(f *testing.F) {
	w, key := newTestEnv(f), testproof.New(f)
	w.MustPropose(f, &command.PutClient{Client: &state.Client{
		Tenant: "default", Id: "signed", AuthMethod: "none", GrantTypes: []string{"authorization_code"}, RedirectUris: []string{callback},
		Scopes: []string{"openid", "read"}, Jwks: key.JWKS(f, "k1"), RequestObjectAlg: "ES256",
	}})

	const header = `{"alg":"ES256","kid":"k1","typ":"oauth-authz-req+jwt"}`
	add := func(change map[string]any) {
		f.Add(header, string(must(json.Marshal(w.requestObject(change)))(f)), true)
	}

	add(nil)
	f.Add(header, string(must(json.Marshal(w.requestObject(nil)))(f)), false)
	for name, values := range map[string][]any{
		"aud": {"https://other.example", []string{"https://other.example", testnode.Issuer}, nil}, "iss": {"spa"},
		"client_id": {"spa", nil}, "sub": {"signed"},
		"exp": {nil, 1, 1 << 60}, "nbf": {1}, "request": {"x"}, "request_uri": {"urn:x"},
		"redirect_uri": {"https://evil.example"}, "state": {7}, "claims": {map[string]any{"userinfo": nil}},
	} {
		for _, value := range values {
			add(map[string]any{name: value})
		}
	}
	f.Add(`{"alg":"none"}`, `{}`, false)

	f.Fuzz(func(t *testing.T, header, payload string, signed bool) {
		text := key.SignRaw(t, header, payload)
		if !signed {
			last := byte('A')
			if text[len(text)-5] == last {
				last = 'B'
			}
			text = text[:len(text)-5] + string(last) + text[len(text)-4:]
		}

		outside := form{
			"client_id": {"signed"}, "request": {text}, "scope": {"read"}, "redirect_uri": {callback}, "state": {"outside"}, "prompt": {"none"},
		}
		r, err := w.svc.Engine.Parse(t.Context(), w.FSM.View(), "default", outside)
		var failure *authorize.Failure
		if err != nil {
			assert.ErrorAs(t, err, &failure, payload)
			return
		}

		var said map[string]any
		require.NoError(t, json.Unmarshal([]byte(payload), &said), "%s %s is taken (signed", header, payload)
		require.True(t, signed, "%s %s is taken (signed", header, payload)
		has := func(name, value string) bool {
			switch v := said[name].(type) {
			case string:
				return v == value
			case []any:
				return slices.Contains(v, any(value))
			}
			return false
		}

		end, _ := said["exp"].(float64)
		now := float64(w.Now().Unix())
		assert.Equal(t, "signed", said["iss"], "%s is taken", payload)
		assert.Equal(t, "signed", said["client_id"])
		assert.True(t, has("aud", testnode.Issuer))
		assert.NotEqual(t, "signed", said["sub"])
		assert.GreaterOrEqual(t, end, now-120)
		assert.LessOrEqual(t, end, now+3700)
		assert.False(t, has("request", "x"))
		assert.False(t, has("request_uri", "urn:x"))

		if r.GetState() == "outside" {
			assert.Equal(t, "outside", said["state"], "state was taken from outside %s", payload)
		}
		assert.True(t, clients.RedirectMatches([]string{callback}, r.GetRedirectUri()), "unregistered redirect URI %q", r.GetRedirectUri())
		if slices.Contains(r.GetPrompt(), "none") {
			assert.True(t, has("prompt", "none"), "prompt was taken from outside %s", payload)
		}
	})
}
