package integration

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

// FuzzClientAssertion checks that an assertion is accepted only once, and only if the client signed it.
// Parsed with encoding/json, it must have the client as iss and sub, our issuer as sole audience, a jti and a
// near expiry.
func FuzzClientAssertion(f *testing.F) {
	n, key := start(f), testproof.New(f)
	n.createClient(f, clients.Registration{ClientID: "signer", AuthMethod: "private_key_jwt", JWKS: json.RawMessage(key.JWKS(f, "k1"))})

	const header = `{"alg":"ES256","kid":"k1"}`
	now := n.now().Unix()
	good := fmt.Sprintf(`{"iss":"signer","sub":"signer","aud":"%s","jti":"j","iat":%d,"exp":%d}`, issuer, now, now+60)
	f.Add(header, good, true)
	f.Add(header, good, false)
	for _, change := range [][2]string{
		{`"iss":"signer"`, `"iss":"other"`}, {`"sub":"signer"`, `"sub":"other"`}, {`"sub":"signer",`, ``},
		{`"jti":"j",`, ``}, {`"jti":"j"`, `"jti":""`},
		{`"aud":"` + issuer + `"`, `"aud":["` + issuer + `"]`}, {`"aud":"` + issuer + `"`, `"aud":["` + issuer + `","x"]`},
		{`"aud":"` + issuer, `"aud":"` + issuer + oauthapi.TokenPath}, {`"aud":"` + issuer, `"aud":"` + issuer + `/`},
		{fmt.Sprint(now + 60), fmt.Sprint(now - 600)}, {fmt.Sprint(now + 60), fmt.Sprint(now + 1<<40)},
		{`,"exp"`, `,"nbf":9999999999,"exp"`}, {`{`, `{"sub":"signer",`},
	} {
		f.Add(header, strings.Replace(good, change[0], change[1], 1), true)
	}
	f.Add(`{"alg":"ES256","kid":"k1","typ":"client-authentication+jwt"}`, good, true)
	f.Add(`{"alg":"ES256","kid":"k1","typ":"dpop+jwt"}`, good, true)

	f.Fuzz(func(t *testing.T, header, payload string, signed bool) {
		text := key.SignRaw(t, header, payload)
		if !signed {
			text = text[:len(text)-4] + strings.Map(func(r rune) rune { return map[bool]rune{true: 'B', false: 'A'}[r == 'A'] }, text[len(text)-4:])
		}

		form := "token=x&client_assertion=" + url.QueryEscape(text) + "&client_assertion_type=" + url.QueryEscape("urn:ietf:params:oauth:client-assertion-type:jwt-bearer")
		resp := n.do(t, "POST", oauthapi.RevokePath, form)
		if resp.status != 200 {
			if resp.errorCode() != "invalid_client" && resp.errorCode() != "invalid_request" {
				t.Errorf("%s %s: %d %s", header, payload, resp.status, resp.text)
			}
			return
		}

		var claims map[string]any
		require.NoError(t, json.Unmarshal([]byte(payload), &claims), "%s %s is taken (signed", header, payload)
		require.True(t, signed, "%s %s is taken (signed", header, payload)

		aud, _ := claims["aud"].(string)
		if list, ok := claims["aud"].([]any); ok && len(list) == 1 {
			aud, _ = list[0].(string)
		}
		jti, _ := claims["jti"].(string)
		end, _ := claims["exp"].(float64)
		at := float64(n.now().Unix())

		assert.Equal(t, "signer", claims["iss"], "%s is taken", payload)
		assert.Equal(t, "signer", claims["sub"])
		assert.Equal(t, issuer, aud)
		assert.NotEmpty(t, jti)
		assert.GreaterOrEqual(t, end, at-120)
		assert.LessOrEqual(t, end, at+4000)

		var head map[string]any
		require.NoError(t, json.Unmarshal([]byte(header), &head), "%s is taken", header)
		assert.Equal(t, "ES256", head["alg"])
		assert.True(t, slices.Contains([]any{nil, "", "k1"}, head["kid"]))

		assert.NotEqual(t, 200, n.do(t, "POST", oauthapi.RevokePath, form).status, "%s is taken twice", payload)
	})
}
