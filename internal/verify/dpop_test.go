package verify_test

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/verify"
)

const tokenURL = "https://as.example/oauth2/token"

// signProof signs a valid proof with alg's key, after applying header and payload overrides. An empty value
// removes a field.
func signProof(t testing.TB, alg string, header, payload map[string]any) string {
	t.Helper()
	h := map[string]any{"typ": "dpop+jwt", "alg": alg, "jwk": json.RawMessage(jwkOf(t, alg, map[string]any{"alg": "", "use": "", "kid": ""}))}
	p := map[string]any{"jti": "j1", "htm": "POST", "htu": tokenURL, "iat": testNow}
	for _, both := range [...][2]map[string]any{{h, header}, {p, payload}} {
		for name, value := range both[1] {
			if value == "" {
				delete(both[0], name)
			} else {
				both[0][name] = value
			}
		}
	}
	headerText, err1 := json.Marshal(h)
	payloadText, err2 := json.Marshal(p)
	require.NoError(t, errors.Join(err1, err2))
	return mint(t, alg, string(headerText), string(payloadText))
}

func tokenEndpointExpect() verify.ProofExpect {
	return verify.ProofExpect{Method: "POST", URL: tokenURL, Now: testNow}
}

func checkProof(text string, e verify.ProofExpect) error {
	p, err := verify.ParseProof(text)
	if err != nil {
		return err
	}
	return p.Check(e)
}

func TestProofOfEachAlgorithm(t *testing.T) {
	t.Parallel()
	for _, alg := range algs {
		p, err := verify.ParseProof(signProof(t, alg, nil, map[string]any{"nonce": "n1"}))
		require.NoError(t, err, alg)
		assert.NoError(t, p.Check(tokenEndpointExpect()), alg)
		other := jose.JSONWebKey{Key: signers()[alg].Public()}
		want, err := other.Thumbprint(5) // crypto.SHA256
		require.NoError(t, err)
		assert.Equal(t, b64.EncodeToString(want), p.Thumbprint, alg)
		assert.Equal(t, "n1", p.Nonce, alg)
		assert.Equal(t, "j1", p.JTI, alg)
	}
}

func TestProofIsRefused(t *testing.T) {
	t.Parallel()
	with := func(name string, value any) map[string]any { return map[string]any{name: value} }
	jwk := func(alg string, change map[string]any) map[string]any {
		return with("jwk", json.RawMessage(jwkOf(t, alg, change)))
	}
	es := verify.ES256
	good := signProof(t, es, nil, nil)
	parts := strings.Split(good, ".")
	hs, none := b64.EncodeToString([]byte(`{"typ":"dpop+jwt","alg":"HS256"}`)), b64.EncodeToString([]byte(`{"typ":"dpop+jwt","alg":"none"}`))

	tests := []struct{ name, proof string }{
		{"without typ", signProof(t, es, with("typ", ""), nil)},
		{"with the typ of an access token", signProof(t, es, with("typ", "at+jwt"), nil)},
		{"alg none", none + "." + parts[1] + "." + parts[2]},
		{"alg HS256", hs + "." + parts[1] + "." + parts[2]},
		{"no jwk", signProof(t, es, with("jwk", ""), nil)},
		{"jwk with private d", signProof(t, es, jwk(es, with("d", "AAAA")), nil)},
		{"symmetric jwk", signProof(t, es, with("jwk", map[string]any{"kty": "oct", "k": "AAAA"}), nil)},
		{"jwk of another key", signProof(t, es, jwk(verify.ES384, with("alg", "")), nil)},
		{"jwk that is for encryption", signProof(t, es, jwk(es, with("use", "enc")), nil)},
		{"jwk whose alg is another", signProof(t, verify.PS256, jwk(verify.RS256, nil), nil)},
		{"bad signature", parts[0] + "." + parts[1] + "." + b64.EncodeToString(make([]byte, 64))},
		{"payload of another proof", parts[0] + "." + strings.Split(signProof(t, es, nil, with("jti", "j2")), ".")[1] + "." + parts[2]},
		{"no jti", signProof(t, es, nil, with("jti", ""))},
		{"no htm", signProof(t, es, nil, with("htm", ""))},
		{"no htu", signProof(t, es, nil, with("htu", ""))},
		{"no iat", signProof(t, es, nil, with("iat", ""))},
		{"iat that is text", signProof(t, es, nil, with("iat", "1700000000"))},
		{"jti twice", mint(t, es, headerOf(t, good), `{"jti":"a","jti":"b","htm":"POST","htu":"`+tokenURL+`","iat":1700000000}`)},
		{"Htu in another case", signProof(t, es, nil, with("HTU", tokenURL))},
		{"crit", signProof(t, es, with("crit", []string{"x"}), nil)},
		{"two in one header", good + ", " + good},
		{"jti of 129 bytes", signProof(t, es, nil, with("jti", strings.Repeat("j", 129)))},
		{"longer than 16 KiB", signProof(t, es, nil, with("x", strings.Repeat("x", 12<<10)))},
		{"point that is not on the curve",
			signProof(t, es, jwk(es, map[string]any{
				"alg": "", "x": b64.EncodeToString(make([]byte, 32)), "y": b64.EncodeToString(make([]byte, 32)),
			}), nil)},
		{"RSA exponent 1", signProof(t, verify.RS256, jwk(verify.RS256, with("e", "AQ")), nil)},
		{"RSA of 512 bits", signProof(t, verify.RS256,
			jwk(verify.RS256, with("n", b64.EncodeToString([]byte(strings.Repeat("\xff", 64))))), nil)},
		{"another host", signProof(t, es, nil, with("htu", "https://rs.example/oauth2/token"))},
		{"another tenant", signProof(t, es, nil, with("htu", "https://as.example/t/acme/oauth2/token"))},
		{"another port", signProof(t, es, nil, with("htu", "https://as.example:8443/oauth2/token"))},
		{"http", signProof(t, es, nil, with("htu", "http://as.example/oauth2/token"))},
		{"http with the port of https", signProof(t, es, nil, with("htu", "http://as.example:443/oauth2/token"))},
		{"a letter percent-encoded", signProof(t, es, nil, with("htu", "https://as.example/oauth2/%74oken"))},
		{"trailing slash", signProof(t, es, nil, with("htu", tokenURL+"/"))},
		{"path in another case", signProof(t, es, nil, with("htu", "https://as.example/OAuth2/token"))},
		{"a user before the host", signProof(t, es, nil, with("htu", "https://a@as.example/oauth2/token"))},
		{"a path alone", signProof(t, es, nil, with("htu", "/oauth2/token"))},
		{"htm in another case", signProof(t, es, nil, with("htm", "post"))},
		{"htm of another method", signProof(t, es, nil, with("htm", "GET"))},
		{"iat 61 seconds ago", signProof(t, es, nil, with("iat", testNow-61))},
		{"iat 61 seconds ahead", signProof(t, es, nil, with("iat", testNow+61))},
		{"exp has passed", signProof(t, es, nil, with("exp", testNow-60))},
		{"nbf lies ahead", signProof(t, es, nil, with("nbf", testNow+61))},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			err := checkProof(tt.proof, tokenEndpointExpect())
			require.ErrorIs(t, err, verify.ErrProof)
			assert.NotContains(t, err.Error(), parts[2], "the error tells the proof")
		})
	}
}

func headerOf(t testing.TB, proof string) string {
	t.Helper()
	text, err := b64.DecodeString(strings.Split(proof, ".")[0])
	require.NoError(t, err)
	return string(text)
}

func TestProofIsTakenInEachSpelling(t *testing.T) {
	t.Parallel()
	for _, htu := range []string{
		tokenURL, "HTTPS://AS.Example/oauth2/token", "https://as.example:443/oauth2/token",
		tokenURL + "?a=b", tokenURL + "#f", tokenURL + "?a#b?c",
	} {
		err := checkProof(signProof(t, verify.ES256, nil, map[string]any{"htu": htu}), tokenEndpointExpect())
		assert.NoError(t, err, "htu %q", htu)
	}
	for _, iat := range []int{testNow - 60, testNow + 60} {
		err := checkProof(signProof(t, verify.ES256, nil, map[string]any{"iat": iat}), tokenEndpointExpect())
		assert.NoError(t, err, "iat %d", iat)
	}
	root := verify.ProofExpect{Method: "GET", URL: "http://rs.example/", Now: testNow}
	err := checkProof(signProof(t, verify.ES256, map[string]any{"typ": "application/DPoP+JWT"},
		map[string]any{"htm": "GET", "htu": "http://rs.example:80"}), root)
	assert.NoError(t, err, "an empty path is the root")
}

func TestProofOfAnAccessToken(t *testing.T) {
	t.Parallel()
	const token = "kr1_token"
	ath := func(s string) string { sum := sha256.Sum256([]byte(s)); return b64.EncodeToString(sum[:]) }
	e := tokenEndpointExpect()
	e.Token = token
	for name, value := range map[string]string{
		"no ath": "", "ath of another token": ath("other"), "ath of a prefix": ath(token[:5]),
		"a prefix of ath": ath(token)[:20], "the token itself": token,
	} {
		err := checkProof(signProof(t, verify.ES256, nil, map[string]any{"ath": value}), e)
		assert.ErrorIs(t, err, verify.ErrProof, name)
	}
	err := checkProof(signProof(t, verify.ES256, nil, map[string]any{"ath": ath(token)}), e)
	assert.NoError(t, err, "the right ath")
}

func TestProofIDIsOfKeyJTIAndURL(t *testing.T) {
	t.Parallel()
	id := func(alg string, payload map[string]any) verify.ProofID {
		p, err := verify.ParseProof(signProof(t, alg, nil, payload))
		require.NoError(t, err)
		return p.ID()
	}
	first := id(verify.ES256, nil)
	// also another signature
	again := id(verify.ES256, map[string]any{"nonce": "n"})
	assert.Equal(t, first, again, "the same jti, key and htu gave another id")
	for name, other := range map[string]verify.ProofID{
		"key": id(verify.ES384, nil), "jti": id(verify.ES256, map[string]any{"jti": "j2"}), "htu": id(verify.ES256,
			map[string]any{"htu": tokenURL + "2"}),
	} {
		assert.NotEqual(t, first, other, "another %s gave the same id", name)
	}
}

func TestReplayCacheRefusesUsedProofs(t *testing.T) {
	t.Parallel()
	id := func(n int) verify.ProofID { return verify.ProofID{byte(n), byte(n >> 8), byte(n >> 16)} }

	t.Run("a second use is refused until its time is over", func(t *testing.T) {
		r := verify.NewReplayCache(8)
		require.NoError(t, r.MarkUsed(id(1), 120, 0))
		for _, now := range []int64{0, 60, 120} {
			assert.ErrorIs(t, r.MarkUsed(id(1), 120, now), verify.ErrReplayed, "at %d", now)
		}
	})

	t.Run("a full memory refuses new ones and forgets no old one", func(t *testing.T) {
		r := verify.NewReplayCache(100)
		for n := range 100 {
			require.NoError(t, r.MarkUsed(id(n), 100+int64(n%7), 0))
		}

		err := r.MarkUsed(id(100), 100, 0)
		assert.ErrorIs(t, err, verify.ErrFull)
		assert.NotErrorIs(t, err, verify.ErrProof)

		for n := range 100 {
			require.ErrorIs(t, r.MarkUsed(id(n), 100+int64(n%7), 99), verify.ErrReplayed, "proof %d was forgotten", n)
		}
		assert.Equal(t, 100, r.Len())
	})

	t.Run("what has ended makes room", func(t *testing.T) {
		r := verify.NewReplayCache(100)
		for n := range 1000 {
			require.NoError(t, r.MarkUsed(id(n), int64(n)+60, int64(n)))
		}
		assert.LessOrEqual(t, r.Len(), 61)
	})

	t.Run("a clock that goes back brings no proof back", func(t *testing.T) {
		r := verify.NewReplayCache(100)
		require.NoError(t, errors.Join(r.MarkUsed(id(1), 120, 0), r.MarkUsed(id(2), 5000, 4900)))
		assert.ErrorIs(t, r.MarkUsed(id(1), 120, 0), verify.ErrReplayed)
	})

	t.Run("an end that is earlier than others is swept too", func(t *testing.T) {
		r := verify.NewReplayCache(2)
		require.NoError(t, errors.Join(r.MarkUsed(id(1), 200, 0), r.MarkUsed(id(2), 100, 0), r.MarkUsed(id(3), 300, 150)))
	})
}

// TestReplayCacheAcceptsOneOfConcurrentUses checks that only one of many concurrent uses of a proof succeeds.
func TestReplayCacheAcceptsOneOfConcurrentUses(t *testing.T) {
	t.Parallel()
	r := verify.NewReplayCache(0)
	taken := make(chan error, 64)
	for range cap(taken) {
		go func() { taken <- r.MarkUsed(verify.ProofID{1}, 120, 0) }()
	}
	good := 0
	for range cap(taken) {
		if err := <-taken; err == nil {
			good++
		} else if !errors.Is(err, verify.ErrReplayed) {
			t.Error(err)
		}
	}
	assert.Equal(t, 1, good, "%d uses of one proof were taken", good)
}

func FuzzParseProof(f *testing.F) {
	for _, alg := range algs {
		f.Add(signProof(f, alg, nil, nil))
	}
	for _, htu := range []string{"https://a:443", "http://[::1]:80/x?y#z", "://", "https:///p"} {
		f.Add(signProof(f, verify.ES256, nil, map[string]any{"htu": htu, "ath": "a", "nonce": "n", "exp": testNow}))
	}
	f.Add("e30.e30.AA")
	f.Fuzz(func(t *testing.T, text string) {
		p, err := verify.ParseProof(text)
		if err != nil {
			require.ErrorIs(t, err, verify.ErrProof)
			return
		}
		require.Len(t, p.Thumbprint, 43)
		require.NotEmpty(t, p.JTI)
		require.LessOrEqual(t, len(p.JTI), 128)
		require.NotEmpty(t, p.Method)
		require.NotEmpty(t, p.URL)
		if err := p.Check(verify.ProofExpect{Method: p.Method, URL: p.URL, Now: p.IssuedAt}); err != nil && !errors.Is(err, verify.ErrProof) {
			t.Fatal(err)
		}
	})
}

func BenchmarkProof(b *testing.B) {
	text := signProof(b, verify.ES256, nil, map[string]any{"nonce": strings.Repeat("n", 120)})
	r := verify.NewReplayCache(0)
	b.ReportAllocs()
	for b.Loop() {
		p, err := verify.ParseProof(text)
		if err != nil {
			b.Fatal(err)
		}
		if err := p.Check(tokenEndpointExpect()); err != nil {
			b.Fatal(err)
		}
		if err := r.MarkUsed(p.ID(), p.KeepUntil(), testNow); err != nil && !errors.Is(err, verify.ErrReplayed) {
			b.Fatal(err)
		}
	}
}

func ExampleParseProof() {
	_, err := verify.ParseProof("not a proof")
	fmt.Println(errors.Is(err, verify.ErrProof))
	// Output: true
}

// FuzzProofMembers checks that an accepted proof has the fields of RFC 9449 §4.2 when parsed with
// encoding/json. It must be valid only for its own method, URL and time.
func FuzzProofMembers(f *testing.F) {
	jwk := jwkOf(f, verify.ES256, map[string]any{"alg": "", "use": "", "kid": ""})
	header := `{"typ":"dpop+jwt","alg":"ES256","jwk":` + jwk + `}`
	payload := fmt.Sprintf(`{"jti":"j1","htm":"POST","htu":"%s","iat":%d}`, tokenURL, testNow)
	f.Add(header, payload)
	for _, change := range [][2]string{
		{`"POST"`, `"post"`}, {`"POST"`, `null`}, {tokenURL, tokenURL + "?x=1#y"}, {tokenURL,
			strings.ToUpper(tokenURL)}, {tokenURL, "https://other.example/oauth2/token"},
		{`"j1"`, `""`}, {`"j1"`, `"` + strings.Repeat("j", 200) + `"`}, {fmt.Sprint(testNow),
			fmt.Sprint(testNow + 4000)}, {fmt.Sprint(testNow), `"1"`}, {`{`, `{"htm":"GET",`}, {`{`, `{"ath":"x","nonce":"n",`},
	} {
		f.Add(header, strings.Replace(payload, change[0], change[1], 1))
	}
	for _, change := range [][2]string{
		{`"dpop+jwt"`, `"JWT"`}, {`"ES256"`, `"none"`}, {`"kty"`, `"d":"AA","kty"`}, {`"typ"`,
			`"crit":["b64"],"typ"`}, {`"typ"`, `"kid":"k","typ"`},
	} {
		f.Add(strings.Replace(header, change[0], change[1], 1), payload)
	}

	f.Fuzz(func(t *testing.T, header, payload string) {
		text := mint(t, verify.ES256, header, payload)
		p, err := verify.ParseProof(text)
		if err != nil {
			return
		}

		var head struct {
			Typ, Alg string
			JWK      map[string]any
		}
		var claims struct {
			JTI string
			HTM string
			HTU string
			IAT int64
		}
		require.NoError(t, json.Unmarshal([]byte(header), &head), "%s %s is taken", header, payload)
		require.NoError(t, json.Unmarshal([]byte(payload), &claims))

		assert.True(t, strings.EqualFold(strings.TrimPrefix(strings.ToLower(head.Typ), "application/"), "dpop+jwt"),
			"%s %s is taken as %+v", header, payload, p)
		assert.Equal(t, "ES256", head.Alg)
		assert.Nil(t, head.JWK["d"])
		assert.Equal(t, p.JTI, claims.JTI)
		assert.NotEmpty(t, p.JTI)
		assert.Equal(t, p.Method, claims.HTM)
		assert.NotEmpty(t, p.Method)
		assert.Equal(t, p.IssuedAt, claims.IAT)

		if p.Check(verify.ProofExpect{Method: "POST", URL: tokenURL, Now: testNow}) == nil {
			assert.Equal(t, "POST", claims.HTM)
			assert.InDelta(t, testNow, claims.IAT, 120)
			assert.Regexp(t, "(?i)^https://", claims.HTU)
		}

		for _, e := range []verify.ProofExpect{
			{Method: "POST", URL: tokenURL + "/x", Now: p.IssuedAt}, {Method: "GET", URL: tokenURL, Now: p.IssuedAt},
			{Method: "POST", URL: tokenURL, Now: testNow, Token: "t"},
		} {
			if claims.HTM == "POST" && claims.HTU == tokenURL && !strings.Contains(payload, `ath`) {
				assert.Error(t, p.Check(e), "%s is accepted for %+v", payload, e)
			}
		}
	})
}
