package verify_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/verify"
)

func TestGoodTokensOfEveryAlgorithm(t *testing.T) {
	t.Parallel()
	for _, alg := range algs {
		t.Run(alg, func(t *testing.T) {
			t.Parallel()
			got, err := validateToken(validToken(t, alg), key(alg))
			require.NoError(t, err)
			want := verify.Claims{
				Type: "at+jwt", Alg: alg, KeyID: "k1", Issuer: "https://as.example", Subject: "alice", ClientID: "orders",
				JTI: "n1-b2-3", Audience: []string{"https://api.example"}, Scope: "read write", IssuedAt: 1699999990, Expires: 1700000300,
				Own: true, Epoch: 3, Head: 41, Grant: "g7", Root: "r1", Application: "shop", Raw: testPayload,
			}
			c := exportedFields(got.Claims)
			assert.Equal(t, want, c)
			assert.Equal(t, verify.Header{Alg: alg, Type: "at+jwt", KeyID: "k1"}, got.Header)
		})
	}
}

// exportedFields returns c without its unexported fields.
func exportedFields(c verify.Claims) (out verify.Claims) {
	from, to := reflect.ValueOf(c), reflect.ValueOf(&out).Elem()
	for i := range to.NumField() {
		if to.Field(i).CanSet() {
			to.Field(i).Set(from.Field(i))
		}
	}
	return out
}

// TestMalformedTokensAreRefused checks that malformed tokens are rejected even with a valid signature.
func TestMalformedTokensAreRefused(t *testing.T) {
	t.Parallel()
	claims := func(member string) string { return strings.TrimSuffix(testPayload, "}") + "," + member + "}" }
	without := func(cut, put string) string {
		s := strings.Replace(testPayload, cut, put, 1)
		require.NotEqual(t, testPayload, s, "%q is not in the payload", cut)
		return s
	}
	h := header(verify.ES256)
	head := func(member string) string { return strings.TrimSuffix(h, "}") + "," + member + "}" }
	deep := func(n int) string { return `"x":` + strings.Repeat("[", n) + strings.Repeat("]", n) }
	many := func(n int, one string) string { return strings.TrimSuffix(strings.Repeat(one+",", n), ",") }

	tests := []struct{ name, header, payload string }{
		{"alg none", header("none"), testPayload},
		{"alg None", header("None"), testPayload},
		{"alg missing", `{"typ":"at+jwt","kid":"k1"}`, testPayload},
		{"alg empty", header(""), testPayload},
		{"alg an array", `{"alg":["ES256"],"kid":"k1"}`, testPayload},
		{"alg a number", `{"alg":256,"kid":"k1"}`, testPayload},
		{"alg HS256", header("HS256"), testPayload},
		{"kid a number", `{"alg":"ES256","kid":1}`, testPayload},
		{"kid with a NUL", `{"alg":"ES256","kid":"k1\u0000"}`, testPayload},
		{"crit with b64", head(`"crit":["b64"],"b64":false`), testPayload},
		{"crit unknown", head(`"crit":["x"],"x":1`), testPayload},
		{"crit empty", head(`"crit":[]`), testPayload},
		{"b64 true", head(`"b64":true`), testPayload},
		{"alg twice", head(`"alg":"ES256"`), testPayload},
		{"ALG", head(`"ALG":"none"`), testPayload},
		{"unknown header member twice", head(`"x":1,"x":1`), testPayload},
		{"sub twice", h, claims(`"sub":"admin"`)},
		{"sub twice, once escaped", h, claims(`"s\u0075b":"admin"`)},
		{"Sub", h, claims(`"Sub":"admin"`)},
		{"Sub by escape", h, claims(`"\u0053ub":"admin"`)},
		{"ſub, which folds to sub", h, claims(`"ſub":"admin"`)},
		{"custom member twice", h, claims(`"x":1,"x":2`)},
		{"duplicate in depth", h, claims(`"x":[{"y":{"z":1,"z":2}}]`)},
		{"duplicate in cnf", h, claims(`"cnf":{"jkt":"a","jkt":"b"}`)},
		{"payload not UTF-8", h, claims("\"x\":\"\xff\"")},
		{"overlong UTF-8", h, claims("\"x\":\"\xc0\xaf\"")},
		{"BOM", h, "\ufeff" + testPayload},
		{"BOM in the header", "\ufeff" + h, testPayload},
		{"bytes after the JSON", h, testPayload + "x"},
		{"two objects", h, testPayload + testPayload},
		{"NUL after the header", h + "\x00", testPayload},
		{"top level array", h, "[" + testPayload + "]"},
		{"top level string", h, `"x"`},
		{"empty object header", "{}", testPayload},
		{"no JSON", h, "sub=alice"},
		{"nested seventeen deep", h, claims(deep(16))},
		{"nested 5000 deep", h, claims(deep(5000))},
		{"unclosed nesting", h, claims(`"x":` + strings.Repeat("[", 5000))},
		{"100 000 digits", h, claims(`"x":` + strings.Repeat("9", 100_000))},
		{"65 digits", h, claims(`"x":` + strings.Repeat("9", 65))},
		{"1e400", h, claims(`"x":1e400`)},
		{"1000 claims", h, claims(manyJSONFields(1000))},
		{"string of 900 KiB", h, claims(`"x":"` + strings.Repeat("a", 900<<10) + `"`)},
		{"exp a string", h, without(`"exp":1700000300`, `"exp":"1700000300"`)},
		{"iat 1e20", h, without(`"iat":1699999990`, `"iat":1e20`)},
		{"exp negative", h, without(`"exp":1700000300`, `"exp":-1`)},
		{"exp minus zero", h, without(`"exp":1700000300`, `"exp":-0`)},
		{"exp NaN", h, without(`"exp":1700000300`, `"exp":NaN`)},
		{"exp null", h, without(`"exp":1700000300`, `"exp":null`)},
		{"iat 2^63", h, without(`"iat":1699999990`, `"iat":9223372036854775808`)},
		{"iat 2^64 and some", h, without(`"iat":1699999990`, `"iat":18446744075409551916`)},
		{"iat in the year 9999", h, without(`"iat":1699999990`, `"iat":253402300799`)},
		{"exp missing", h, without(`"exp":1700000300,`, ``)},
		{"exp zero", h, without(`"exp":1700000300`, `"exp":0`)},
		{"exp with a leading zero", h, without(`"exp":1700000300`, `"exp":01700000300`)},
		{"nbf true", h, claims(`"nbf":true`)},
		{"iat an object", h, without(`"iat":1699999990`, `"iat":{}`)},
		{"iat far ahead", h, without(`"iat":1699999990`, `"iat":1700000061`)},
		{"an ID token's typ", `{"alg":"ES256","typ":"JWT","kid":"k1"}`, testPayload},
		{"no typ", `{"alg":"ES256","kid":"k1"}`, testPayload},
		{"typ with at+jwt at its end", `{"alg":"ES256","typ":"xat+jwt","kid":"k1"}`, testPayload},
		{"typ with another prefix", `{"alg":"ES256","typ":"applicatiom/at+jwt","kid":"k1"}`, testPayload},
		{"iss with a slash", h, without(`as.example"`, `as.example/"`)},
		{"iss in capitals", h, without(`https://as`, `HTTPS://as`)},
		{"iss with the default port", h, without(`as.example"`, `as.example:443"`)},
		{"iss missing", h, without(`"iss":"https://as.example",`, ``)},
		{"aud missing", h, without(`"aud":"https://api.example",`, ``)},
		{"aud empty", h, without(`"https://api.example"`, `[]`)},
		{"aud with null", h, without(`"https://api.example"`, `["https://api.example",null]`)},
		{"aud nested", h, without(`"https://api.example"`, `[["https://api.example"]]`)},
		{"aud with 1000 values", h, without(`"https://api.example"`, `[`+many(999, `"a"`)+`,"https://api.example"]`)},
		{"aud longer than ours", h, without(`api.example"`, `api.example.evil"`)},
		{"aud shorter than ours", h, without(`api.example"`, `api"`)},
		{"aud an object", h, without(`"https://api.example"`, `{"https://api.example":1}`)},
		{"sub a number", h, without(`"alice"`, `1`)},
		{"cnf a string", h, claims(`"cnf":"jkt"`)},
		{"cnf with an empty jkt", h, claims(`"cnf":{"jkt":""}`)},
		{"cnf with JKT", h, claims(`"cnf":{"JKT":"a"}`)},
		{"scope array with a space in a name", h, without(`"read write"`, `["read write"]`)},
		{"half a surrogate pair", h, claims(`"x":"\ud800"`)},
		{"surrogates in the wrong order", h, claims(`"x":"\udc00\ud800"`)},
		{"a bad escape", h, claims(`"x":"\q"`)},
		{"a cut escape", h, `{"x":"\u00`},
		{"a raw line break in a string", h, claims("\"x\":\"a\nb\"")},
		{"a trailing comma", h, testPayload[:len(testPayload)-1] + ",}"},
		{"a missing comma", h, strings.Replace(testPayload, `,"sub"`, `"sub"`, 1)},
		{"a leading comma", h, `{,` + testPayload[1:]},
		{"a comment", h, `/**/` + testPayload},
		{"a bare word", h, claims(`"x":nul`)},
		{"a number with a bare point", h, claims(`"x":1.`)},
		{"a hexadecimal number", h, claims(`"x":0x1`)},
		{"our own issuer without ev", h, without(`"ev":"3.41",`, ``)},
		{"our own issuer with a bad ev", h, without(`"3.41"`, `"3.041"`)},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			got, err := validateToken(mint(t, verify.ES256, tt.header, tt.payload), key(verify.ES256))
			require.Error(t, err, "accepted: %+v", got)
			for _, leak := range []string{"alice", "admin", "n1-b2-3", "orders"} {
				assert.NotContains(t, err.Error(), leak, "the error shows a claim")
			}
		})
	}
}

func manyJSONFields(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, `"m%d":1,`, i)
	}
	return strings.TrimSuffix(b.String(), ",")
}

// TestUnusualValidTokensAreAccepted checks that strict parsing still accepts tokens from legitimate issuers.
func TestUnusualValidTokensAreAccepted(t *testing.T) {
	t.Parallel()
	more := func(member string) string { return strings.TrimSuffix(testPayload, "}") + "," + member + "}" }
	h := header(verify.ES256)

	tests := []struct {
		name, header, payload string
		want                  func(c *verify.Claims) bool
	}{
		{"typ with its prefix in capitals", `{"alg":"ES256","typ":"Application/AT+JWT","kid":"k1"}`, testPayload, nil},
		{"JSON with spaces and line breaks", " {\r\n \"alg\" : \"ES256\",\t\"typ\":\"at+jwt\"} ", " " + testPayload + "\n", nil},
		{"key material in the header is ignored", `{"alg":"ES256","typ":"at+jwt","kid":"k1","jku":"https://evil.example/jwks","x5u":"https://evil.example","jwk":{"kty":"oct","k":"AA"},"x5c":["AA"]}`, testPayload, nil},
		{"aud among several", h, strings.Replace(testPayload, `"https://api.example"`, `["https://a.example","https://api.example"]`, 1),
			func(c *verify.Claims) bool { return len(c.Audience) == 2 }},
		{"escapes and surrogate pairs", h, strings.Replace(testPayload, `"alice"`, `"al\u0069ce \ud83d\ude00 \"\\\/"`, 1),
			func(c *verify.Claims) bool { return c.Subject == "alice 😀 \"\\/" }},
		{"scope as an array", h, strings.Replace(testPayload, `"read write"`, `["read","write"]`, 1),
			func(c *verify.Claims) bool { return c.Scope == "read write" }},
		{"nested sixteen deep in all", h, more(`"x":` + strings.Repeat("[", 15) + strings.Repeat("]", 15)), nil},
		{"every kind of value", h, more(`"a":null,"b":true,"c":false,"d":-1.5e-3,"e":0,"f":[1,"2",{"g":{}}],"h":{},"i":[],"j":1E+2,"k":12345678901234567890`), nil},
		{"equal names in different objects", h, more(`"x":{"sub":1,"Sub":2},"y":[{"sub":1},{"sub":2}]`), nil},
		{"our private names with other types", h,
			strings.NewReplacer(`"gid":"g7"`, `"gid":1000`, `"app":"shop"`, `"app":{"id":1}`, `"root":"r1"`, `"root":null`).Replace(testPayload),
			func(c *verify.Claims) bool { return c.Grant == "" && c.Application == "" && c.Root == "" }},
		{"bound to a DPoP key and a certificate", h, more(`"cnf":{"jkt":"thumb","x5t#S256":"print"}`),
			func(c *verify.Claims) bool { return c.Bound && c.JKT == "thumb" && c.X5T == "print" }},
		{"null members", `{"alg":"ES256","typ":"at+jwt","kid":"k1","cty":null}`, more(`"cnf":null`),
			func(c *verify.Claims) bool { return !c.Bound }},
		{"a null key stays bound", h, more(`"cnf":{"jkt":null}`), func(c *verify.Claims) bool { return c.Bound && c.JKT == "" }},
		{"bound to something unknown stays bound", h, more(`"cnf":{"kid":"x"}`),
			func(c *verify.Claims) bool { return c.Bound && c.JKT == "" && c.X5T == "" }},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			got, err := validateToken(mint(t, verify.ES256, tt.header, tt.payload), key(verify.ES256))
			require.NoError(t, err)
			if tt.want != nil && !tt.want(&got.Claims) {
				t.Errorf("claims %+v", got.Claims)
			}
		})
	}
}

// TestNonCanonicalEncodingsAreRefused checks that other encodings of a valid token are rejected. It also
// runs go-jose, to show where that library is too lenient.
func TestNonCanonicalEncodingsAreRefused(t *testing.T) {
	t.Parallel()
	token := validToken(t, verify.ES256)
	part := strings.Split(token, ".")
	tail := token[len(token)-1]
	other := func() string { // same upper bits, other tail bits
		const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
		return token[:len(token)-1] + string(alphabet[strings.IndexByte(alphabet, tail)^1])
	}()
	flattened := fmt.Sprintf(`{"protected":%q,"payload":%q,"signature":%q}`, part[0], part[1], part[2])
	general := fmt.Sprintf(`{"payload":%q,"signatures":[{"protected":%q,"signature":%q},{"protected":%q,"signature":"AA"}]}`, part[1], part[0], part[2], part[0])
	std := strings.NewReplacer("-", "+", "_", "/")

	tests := []struct {
		name, token string
		joseTakes   bool // go-jose 4.1.9 verifies this spelling
	}{
		{"a line break inside the payload", part[0] + "." + part[1][:8] + "\n" + part[1][8:] + "." + part[2], true},
		{"CRLF at the end", token + "\r\n", true},
		{"a trailing space", token + " ", true},
		{"other tail bits in the signature", other, true},
		{"flattened JSON", flattened, true},
		{"general JSON with a bad second signature", general, false},
		{"padding", token + "==", false},
		{"standard alphabet", std.Replace(part[0] + "." + part[1] + "." + part[2][:80] + "+/"), false},
		{"a leading space", " " + token, true},
		{"a fourth part", token + ".AA", false},
		{"a fourth part, empty", token + ".", false},
		{"four dots, as a JWE has", token + "..", false},
		{"100 000 dots", strings.Repeat(".", 100_000), false},
		{"16 000 dots", strings.Repeat(".", 16_000), false},
		{"one dot", part[0] + "." + part[1], false},
		{"no signature", part[0] + "." + part[1] + ".", false},
		{"no payload", part[0] + ".." + part[2], false},
		{"no header", "." + part[1] + "." + part[2], false},
		{"nothing", "", false},
		{"percent-encoded", strings.Replace(token, ".", "%2E", 1), false},
		{"a non-ASCII letter", token + "é", false},
		{"a length that base64 cannot have", token[:len(token)-1], false},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			_, err := validateToken(tt.token, key(verify.ES256))
			assert.ErrorIs(t, err, verify.ErrMalformed)
			assert.Equal(t, tt.joseTakes, joseVerifies(tt.token, verify.ES256), "go-jose verifies it")
		})
	}
}

func joseVerifies(token, alg string) bool {
	j, err := jose.ParseSigned(token, []jose.SignatureAlgorithm{jose.SignatureAlgorithm(alg)})
	if err != nil {
		return false
	}
	_, err = j.Verify(signers()[alg].Public())
	return err == nil
}

// TestJoseAgrees checks that go-jose and this package verify each other's tokens.
func TestJoseAgrees(t *testing.T) {
	t.Parallel()
	for _, alg := range []string{verify.ES256, verify.ES384, verify.ES512, verify.EdDSA, verify.RS256, verify.PS256} {
		t.Run(alg, func(t *testing.T) {
			t.Parallel()
			opts := (&jose.SignerOptions{}).WithType("at+jwt").WithHeader("kid", "k1")
			signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(alg), Key: signers()[alg]}, opts)
			require.NoError(t, err)
			j, err := signer.Sign([]byte(testPayload))
			require.NoError(t, err)
			token, err := j.CompactSerialize()
			require.NoError(t, err)
			_, err = validateToken(token, key(alg))
			assert.NoError(t, err, "go-jose's token")
			assert.True(t, joseVerifies(validToken(t, alg), alg), "go-jose refuses ours")
		})
	}
}

// TestMutationsNeverVerify changes good tokens at random: bytes swapped, put in,
// cut out, doubled. None may verify.
func TestMutationsNeverVerify(t *testing.T) {
	t.Parallel()
	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.=+/ \n\r\x00\"{}é"
	for i, alg := range []string{verify.ES256, verify.EdDSA, verify.PS256, verify.RS256} {
		t.Run(alg, func(t *testing.T) {
			t.Parallel()
			rng := rand.New(rand.NewPCG(7, uint64(i)))
			token, k := validToken(t, alg), key(alg)
			for n := range 3000 {
				b := []byte(token)
				for range 1 + rng.IntN(3) {
					at, c := rng.IntN(len(b)), letters[rng.IntN(len(letters))]
					switch rng.IntN(5) {
					case 0, 1:
						b[at] = c
					case 2:
						b = append(b[:at], append([]byte{c}, b[at:]...)...)
					case 3:
						b = append(b[:at], b[at+1:]...)
					case 4:
						b = append(b[:at], b[min(at+rng.IntN(9), len(b)):]...)
					}
					if len(b) == 0 {
						b = []byte{c}
					}
				}

				if string(b) == token {
					continue
				}
				got, err := validateToken(string(b), k)
				require.Error(t, err, "mutation %d verifies:\n%s\n%+v", n, b, got)
			}
		})
	}
}

func FuzzParse(f *testing.F) {
	for _, alg := range algs {
		f.Add(validToken(f, alg))
	}
	enc := func(h, p string) string {
		return b64.EncodeToString([]byte(h)) + "." + b64.EncodeToString([]byte(p)) + ".AAAA"
	}
	f.Add(enc(`{"alg":"ES256"}`, `{"aud":["a","b"],"cnf":{"jkt":"x"},"x":[{"y":"\ud83d\ude00"},-1.5e3]}`))
	f.Add(enc(`{"alg":"ES256","crit":[]}`, `{"s\u0075b":"a","sub":"b"}`))
	f.Add("..")

	f.Fuzz(func(t *testing.T, token string) {
		got, err := verify.Parse(token)
		if err != nil {
			require.ErrorIs(t, err, verify.ErrMalformed)
			return
		}

		// An accepted token has a canonical encoding and is valid JSON for other parsers.
		part := strings.Split(token, ".")
		raw := got.Claims.Raw
		require.Equal(t, part[1], b64.EncodeToString([]byte(raw)), "the payload has another spelling")

		var seen struct {
			Issuer  string  `json:"iss"`
			Subject string  `json:"sub"`
			Expires float64 `json:"exp"`
		}
		if err := json.Unmarshal([]byte(got.Claims.Raw), &seen); err != nil {
			t.Fatalf("encoding/json refuses %q: %v", got.Claims.Raw, err)
		}
		require.Equal(t, got.Claims.Issuer, seen.Issuer, "%q", got.Claims.Raw)
		require.Equal(t, got.Claims.Subject, seen.Subject)
		require.Equal(t, got.Claims.Expires, int64(seen.Expires))
	})
}

func TestNullClaimsDoNotMakeAnAccessToken(t *testing.T) {
	t.Parallel()
	claims, err := verify.ParseClaims(`{"sub":"ann","aud":"app","nonce":"n","scope":null,"client_id":null,"jti":null}`)
	require.NoError(t, err)
	assert.Equal(t, verify.IDToken, claims.Kind())
}

func TestRenamingSubKeepsTheSubject(t *testing.T) {
	t.Parallel()
	claims, err := verify.ParseClaims(`{"sub":"ann"}`)
	require.NoError(t, err)
	mapping := verify.ClaimMapping{Renamed: []verify.Rename{{Remote: "sub", Local: "http://wso2.org/claims/enduser"}}}
	subject, err := mapping.Apply(claims)
	require.NoError(t, err)
	assert.Equal(t, "ann", subject)
}
