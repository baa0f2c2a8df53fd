package clients

import (
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/validation"
)

func TestARedirectURIMatchesByteForByte(t *testing.T) {
	t.Parallel()
	const registered = "https://app.example/cb"
	assert.True(t, RedirectMatches([]string{"https://other.example", registered}, registered), "the registered URI itself is refused")
	for _, asked := range []string{
		"", registered + "/../x", registered + "?x", registered + "#f", "https://app.example/CB", registered + "/", "//app.example/cb",
		"https://app.example:443/cb", "https://app.example/%63b", "https://app.example./cb", "https://APP.example/cb", "HTTPS://app.example/cb",
		"https://app.example@evil.example/cb", `https://evil.example\@app.example/cb`, "https://app.example%00.evil", "https:app.example",
		"https://app.example/\tcb", "https://app.example/cb\n", "javascript:alert(1)", "data:text/html,x", "vbscript:x", "http://app.example/cb",
	} {
		assert.False(t, RedirectMatches([]string{registered}, asked), "%q passes for %q", asked, registered)
	}
	assert.False(t, RedirectMatches([]string{""}, ""), "nothing matches something")
	assert.False(t, RedirectMatches(nil, ""), "nothing matches something")
}

// TestTheLoopbackPortIsFree checks that a loopback redirect URI matches with any port (RFC 8252
// §7.3).
func TestTheLoopbackPortIsFree(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		registered, asked string
		want              bool
	}{
		{"http://127.0.0.1/cb", "http://127.0.0.1:51004/cb", true},
		{"http://127.0.0.1:9/cb", "http://127.0.0.1:51004/cb", true},
		{"http://127.0.0.1:9/cb", "http://127.0.0.1/cb", true},
		{"http://[::1]/cb", "http://[::1]:65535/cb", true},
		{"http://127.0.0.1/cb?a=1", "http://127.0.0.1:8/cb?a=1", true},
		{"http://127.0.0.1", "http://127.0.0.1:8", true},
		{"http://127.0.0.1/cb", "http://127.0.0.2:51004/cb", false},
		{"http://127.0.0.1/cb", "http://localhost:51004/cb", false},
		{"http://localhost/cb", "http://localhost:51004/cb", true},
		{"http://localhost:8000/cb", "http://localhost:51004/cb", true},
		{"http://localhost:8000/cb", "http://localhost/cb", true},
		{"http://localhost:8000/cb", "http://127.0.0.1:8000/cb", false},
		{"http://localhost/cb", "http://localhost.evil.test:8000/cb", false},
		{"http://localhost/cb", "http://localhost:8@evil.test/cb", false},
		{"http://localhost/cb", "http://[localhost]:8/cb", false},
		{"https://localhost/cb", "https://localhost:8443/cb", false},
		{"http://127.0.0.1/cb", "http://[::ffff:127.0.0.1]:51004/cb", false},
		{"http://127.0.0.1/cb", "http://[::1]:51004/cb", false},
		{"http://127.0.0.1/cb", "http://127.1:51004/cb", false},
		{"http://127.0.0.1/cb", "http://2130706433:51004/cb", false},
		{"http://127.0.0.1/cb", "https://127.0.0.1:51004/cb", false},
		{"https://127.0.0.1/cb", "https://127.0.0.1:51004/cb", false},
		{"http://127.0.0.1/cb", "http://127.0.0.1:51004/other", false},
		{"http://127.0.0.1/cb", "http://127.0.0.1:51004/cb/", false},
		{"http://127.0.0.1/cb", "http://127.0.0.1:99999/cb", false},
		{"http://127.0.0.1/cb", "http://127.0.0.1:0/cb", false},
		{"http://127.0.0.1/cb", "http://127.0.0.1:080/cb", false},
		{"http://127.0.0.1/cb", "http://127.0.0.1:/cb", false},
		{"http://127.0.0.1/cb", "http://127.0.0.1:8:9/cb", false},
		{"http://127.0.0.1/cb", "http://127.0.0.1.evil.test/cb", false},
		{"http://127.0.0.1/cb", "http://127.0.0.1:8@evil.test/cb", false},
		{"http://127.0.0.1/cb", "http://u@127.0.0.1:8/cb", false},
		{"http://127.0.0.1/cb", "http://127.0.0.1:51004\\@evil.test/cb", false},
		{"http://127.0.0.1/cb", "HTTP://127.0.0.1:51004/cb", false},
		{"http://127.0.0.1/cb", "http://127.0.0.1:51004/cb#f", false},
		{"http://192.0.2.1/cb", "http://192.0.2.1:51004/cb", false},
	} {
		got := RedirectMatches([]string{tt.registered}, tt.asked)
		assert.Equal(t, tt.want, got, "registered %q, asked %q", tt.registered, tt.asked)
	}
}

func TestATenantAllowsOnlySchemesOfApps(t *testing.T) {
	t.Parallel()
	assert.NoError(t, CheckRedirectSchemes([]string{"cursor", "vscode-insiders"}))
	for name, scheme := range map[string]string{
		"a browser runs it": "javascript", "a browser runs it in any case": "JavaScript", "a browser shows it": "data",
		"it opens local files": "file", "the code would leave the device": "http", "it opens another address": "intent",
		"it has the slashes of a URL": "cursor://", "it is a wildcard": "*", "it is empty": "",
	} {
		assert.ErrorContains(t, CheckRedirectSchemes([]string{"cursor", scheme}), "redirect_schemes: ", name)
	}
}

// TestRedirectURIsAtRegistration checks which redirect URIs can be registered.
func TestRedirectURIsAtRegistration(t *testing.T) {
	t.Parallel()
	for _, s := range []string{
		"https://app.example", "https://app.example:8443/cb?x=1", "https://xn--bcher-kva.example/cb", "https://[2001:db8::1]/cb",
		"http://127.0.0.1/cb", "http://127.0.0.1:8080/cb", "http://[::1]/cb", "http://localhost:3000/cb",
		"com.example.app:/cb", "com.example.app://cb/x",
	} {
		assert.NoError(t, checkRedirectTarget("redirect_uris", s), "%q is refused", s)
	}
	for _, s := range []string{
		"", "/cb", "app.example/cb", "//app.example/cb", "https:app.example", "https:///cb", "https://",
		"https://app.example/cb#", "https://app.example/cb#f",
		"JavaScript:alert(1)", "JaVaScRiPt:alert(1)", "javascript://app.example/%0aalert(1)", "data:text/html,x", "vbscript:x", "file:///etc/passwd",
		"https://*.example/cb", "https://app.*/cb", "https://u@app.example/cb", "https://app.example@evil.example/cb", `https://evil.example\@app.example/cb`,
		"http://localhost.evil.test/cb", "http://127.0.0.1.evil.test/cb", "http://app.example/cb",
		"http://127.1/cb", "http://[::ffff:127.0.0.1]/cb", "http://0x7f.0.0.1/cb",
		"https://bücher.example/cb", "https://аpp.example/cb", "https://app.example%00.evil/cb",
		"https://app%2eexample/cb", "https://app.example./cb", "https://app..example/cb",
		"https://app.example:0/cb", "https://app.example:99999/cb", "https://app.example:/cb",
		"https://app.example/a b", "https://app.example/\ncb",
		"myapp:/cb", "HTTPS://app.example/cb", "Com.Example.App:/cb", "https://[fe80::1%25eth0]/cb", "https://" + strings.Repeat("a", maxURI),
	} {
		var field *validation.FieldError
		assert.ErrorAs(t, checkRedirectTarget("redirect_uris", s), &field, "%q is taken", s)
	}
}

// FuzzRedirectMatches checks that an accepted URI equals a registered URI, or differs only in the port of a
// loopback address.
func FuzzRedirectMatches(f *testing.F) {
	for _, s := range []string{
		"https://app.example/cb", "http://127.0.0.1:51004/cb", "http://[::1]/cb?x", "http://127.0.0.1:8@evil.test/cb", "com.example:/x",
	} {
		f.Add("http://127.0.0.1/cb", s)
		f.Add(s, s)
	}
	f.Fuzz(func(t *testing.T, registered, asked string) {
		if checkRedirectTarget("redirect_uris", registered) != nil || !RedirectMatches([]string{registered}, asked) || registered == asked {
			return
		}
		a, err := url.Parse(registered)
		require.NoError(t, err)
		b, err := url.Parse(asked)
		require.NoError(t, err, "%q passes for %q", asked, registered)
		assert.True(t, isLoopbackHost(b.Hostname()), "%q passes for %q", asked, registered)
		assert.Equal(t, b.Hostname(), a.Hostname())
		assert.Equal(t, "http", b.Scheme)
		assert.Equal(t, "http", a.Scheme)
		assert.Nil(t, b.User)
		assert.Equal(t, b.EscapedPath(), a.EscapedPath())
		assert.Equal(t, b.RawQuery, a.RawQuery)
		assert.Empty(t, b.Fragment)
	})
}

// FuzzTrimAnyPort checks that only the port of a loopback address is ever removed.
func FuzzTrimAnyPort(f *testing.F) {
	for _, seed := range []string{
		"http://localhost:*/cb", "http://[::1]:*", "http://local:*host/cb", "http://localhost:*:80/", "http://localhost/a:*",
		"http://localhost:*@evil.example/", "https://app.example:*/cb", "http://127.0.0.1:*1/",
	} {
		f.Add(seed)
	}
	anyPort := regexp.MustCompile(`^http://(localhost|\[?127[0-9.]+\]?|\[::1\]):\*($|[/?])`)
	f.Fuzz(func(t *testing.T, uri string) {
		if trimAnyPort([]string{uri})[0] != uri {
			assert.Regexp(t, anyPort, uri)
		}
	})
}
