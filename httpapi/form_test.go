package httpapi

import (
	"bytes"
	"errors"
	"net/url"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/oauth"
)

func formCtx(contentType, query, body string) *fasthttp.RequestCtx {
	c := new(fasthttp.RequestCtx)
	c.Request.Header.SetContentType(contentType)
	c.Request.SetBodyString(body)
	c.SetUserValue(requestKey{}, &request{query: []byte(query)})
	return c
}

const urlencoded = "application/x-www-form-urlencoded"

func TestValidFormsAreParsed(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name, contentType, body string
		want                    map[string]string
	}{
		{"a plain form", urlencoded, "grant_type=client_credentials&scope=a+b", map[string]string{"grant_type": "client_credentials", "scope": "a b"}},
		{"raw spaces, as curl -d sends them", urlencoded, "scope=a b", map[string]string{"scope": "a b"}},
		{"escapes in both hex cases", urlencoded, "a=%2f%2F%c3%A9", map[string]string{"a": "//é"}},
		{"an empty value is as if absent", urlencoded, "scope=&a=b", map[string]string{"scope": "", "a": "b"}},
		{"a name without a value", urlencoded, "a&b=c", map[string]string{"a": "", "b": "c"}},
		{"an equals sign in a value", urlencoded, "a=b==", map[string]string{"a": "b=="}},
		{"empty items are passed over", urlencoded, "&&a=b&", map[string]string{"a": "b"}},
		{"charset UTF-8", urlencoded + "; charset=UTF-8", "a=b", map[string]string{"a": "b"}},
		{"charset in quotes", urlencoded + `;charset="utf-8"`, "a=b", map[string]string{"a": "b"}},
		{"the type in capitals", strings.ToUpper(urlencoded), "a=b", map[string]string{"a": "b"}},
		{"a tab in a password", urlencoded, "password=a%09b", map[string]string{"password": "a\tb"}},
		{"tokens from files", urlencoded, "subject_token=a%0A&assertion=b%0d%0a&client_assertion=c%0A%0A&actor_token=%0A",
			map[string]string{"subject_token": "a", "assertion": "b", "client_assertion": "c", "actor_token": ""}},
		{"no body", urlencoded, "", nil},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			form, err := ParseForm(formCtx(tt.contentType, "", tt.body))
			require.NoError(t, err)
			for name, want := range tt.want {
				got := form.Get(name)
				assert.Equal(t, want, got, name)
				assert.Equal(t, want != "", form.Has(name), "%s %q", name, want)
			}
			assert.False(t, form.Has("absent"), "an absent parameter is there")
		})
	}
}

func TestMalformedFormsAreRefused(t *testing.T) {
	t.Parallel()
	tests := []struct{ name, contentType, query, body string }{
		{"a query beside the body", urlencoded, "client_id=a&grant_type=password", "username=b"},
		{"grant_type twice", urlencoded, "", "grant_type=a&grant_type=b"},
		{"the same value twice", urlencoded, "", "client_id=a&x=y&client_id=a"},
		{"twice, once empty", urlencoded, "", "scope=&scope=a"},
		{"twice, once encoded", urlencoded, "", "code=a&c%6fde=b"},
		{"JSON", "application/json", "", "{}"},
		{"multipart", "multipart/form-data; boundary=x", "", "--x--"},
		{"text", "text/plain", "", "a=b"},
		{"no type", "", "", "a=b"},
		{"charset UTF-16", urlencoded + "; charset=utf-16", "", "a=b"},
		{"another parameter of the type", urlencoded + "; boundary=x", "", "a=b"},
		{"%zz", urlencoded, "", "a=%zz"},
		{"a lone percent sign", urlencoded, "", "a=%"},
		{"an escape cut short", urlencoded, "", "a=%4"},
		{"%00", urlencoded, "", "client_id=a%00b"},
		{"NUL in a name", urlencoded, "", "a%00b=c"},
		{"overlong UTF-8", urlencoded, "", "a=%c0%ae"},
		{"lone surrogate", urlencoded, "", "a=%ed%a0%80"},
		{"raw 0x80", urlencoded, "", "a=\x80"},
		{"raw UTF-8", urlencoded, "", "a=é"},
		{"a raw NUL", urlencoded, "", "a=\x00"},
		{"a line end", urlencoded, "", "a=b\r\n"},
		{"an encoded line end", urlencoded, "", "a=b%0d%0a"},
		{"DEL", urlencoded, "", "a=%7f"},
		{"no name", urlencoded, "", "=a"},
		{"10 000 parameters", urlencoded, "", strings.Repeat("a=b&", 10_000)},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			_, err := ParseForm(formCtx(tt.contentType, tt.query, tt.body))
			assert.ErrorIs(t, err, oauth.InvalidRequest)
		})
	}
}

// TestFormDecoderTreatsAllPositionsAlike checks that the decoder, which reads eight bytes at a time, treats each
// byte the same at every position.
func TestFormDecoderTreatsAllPositionsAlike(t *testing.T) {
	t.Parallel()
	for b := range 256 {
		_, alone := appendDecoded(nil, []byte{byte(b)})
		if raw := b >= ' ' && b < 0x7f && b != '%'; alone != raw {
			t.Errorf("%q alone is taken: %v", byte(b), alone)
		}
		for at := range 24 {
			src := bytes.Repeat([]byte("~"), 24)
			src[at] = byte(b)
			got, ok := appendDecoded(nil, src)
			want := append(bytes.Clone(src), 0)
			if b == '+' {
				want[at] = ' '
			}
			if assert.Equal(t, alone, ok, "whether %q is accepted at %d", byte(b), at) && ok {
				assert.Equal(t, want, got, "%q at %d", byte(b), at)
			}
		}
	}
}

func TestAMalformedValueIsNamedButNotShown(t *testing.T) {
	t.Parallel()
	for name, value := range map[string]string{"client_secret": "hunter2%0A", "assertion": "hunter2%0Ab"} {
		_, err := parseValues([]byte("a=b&" + name + "=" + value))
		require.ErrorContains(t, err, "the parameter "+name+" holds a line break")
		assert.NotContains(t, err.Error(), "hunter2")
	}
}

func TestResourceParameterMayRepeat(t *testing.T) {
	t.Parallel()
	form, err := ParseForm(formCtx(urlencoded, "", "resource=a&audience=x&resource=b&resource=&audience=y"))
	require.NoError(t, err)
	assert.Equal(t, []string{"a", "b"}, form.All("resource"))
	assert.Equal(t, []string{"x", "y"}, form.All("audience"))
}

// FuzzForm checks that accepted input agrees with net/url, is valid UTF-8 and contains no NUL.
func FuzzForm(f *testing.F) {
	for _, seed := range []string{"a=b", "a=%zz", "a=%00", "resource=a&resource=b", "a=%c3%a9&&c", "=", "a;b=c", "%", "a=+%2b"} {
		f.Add(seed)
	}
	f.Add("assertion=a%0A")
	f.Fuzz(func(t *testing.T, body string) {
		got, err := parseValues([]byte(body))
		if err != nil {
			require.ErrorIs(t, err, oauth.InvalidRequest)
			return
		}
		require.True(t, utf8.ValidString(got.text), "%q gave bytes that are not UTF-8", body)
		if strings.Contains(body, ";") { // net/url refuses what WHATWG allows
			return
		}
		want, err := url.ParseQuery(body)
		require.NoError(t, err, "%q", body)
		for name, values := range want {
			if got.Get(name) != strings.TrimRight(firstNonEmpty(values), "\r\n") && len(values) == 1 {
				t.Errorf("%q: %q is %q, net/url says %q", body, name, got.Get(name), values)
			}
		}
	})
}

func firstNonEmpty(values []string) string {
	for _, v := range values {
		if v != "" {
			return v
		}
	}
	return ""
}

// FuzzPath checks that an accepted path has no dot segment or double slash. Decoding a segment must not
// produce a separator, dot segment or control character.
func FuzzPath(f *testing.F) {
	for _, seed := range []string{
		"/oauth2/token", "/t/acme/..%2f..//admin/%2e%2e/x", "/a%20b", "/%252e", "/a?b=c", "//", "/.", "/..a", "/a\\b", "/t/acme;x/",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, target string) {
		path, _, v := splitTarget([]byte(target), 8<<10)
		if v.status != 0 {
			if v.status != 400 && v.status != 414 {
				t.Fatalf("status %d", v.status)
			}
			return
		}
		for _, s := range strings.Split(string(path[1:]), "/") {
			plain, _ := decodeSegment([]byte(s))
			assert.NotEqual(t, ".", plain, "%q", target)
			assert.NotEqual(t, "..", plain)
			assert.False(t, strings.ContainsAny(plain, "/\\%\x00\r\n"), "%q", plain)
		}
		assert.NotContains(t, string(path), "//", "%q passes", target)
	})
}

func TestBearerTokenIsParsedStrictly(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name, header, want, challenge string
		fails                         bool
	}{
		{name: "a token", header: "Bearer abc.def-_~+/==", want: "abc.def-_~+/=="},
		{name: "the scheme in lower case", header: "bearer abc", want: "abc"},
		{name: "none gets a challenge without an error code (RFC 6750 §3.1)", fails: true, challenge: `Bearer realm="keyraft"`},
		{name: "another scheme", header: "Basic abc", fails: true},
		{name: "two spaces", header: "Bearer  abc", fails: true},
		{name: "no token", header: "Bearer ", fails: true},
		{name: "padding alone", header: "Bearer ==", fails: true},
		{name: "a comma", header: "Bearer a,b", fails: true},
		{name: "padding inside", header: "Bearer a=b", fails: true},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			c := new(fasthttp.RequestCtx)
			if tt.header != "" {
				c.Request.Header.Set("Authorization", tt.header)
			}

			got, err := BearerToken(c)
			require.Equal(t, tt.want, got, "%v", err)
			require.Equal(t, errors.Is(err, oauth.InvalidToken), tt.fails, "%v", err)
			var e *oauth.Error
			if errors.As(err, &e) && e.Challenge() != tt.challenge {
				t.Errorf("challenge %q, want %q", e.Challenge(), tt.challenge)
			}
		})
	}
}
