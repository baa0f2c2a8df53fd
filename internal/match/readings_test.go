package match_test

import (
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/match"
)

func newFilesAPI(t *testing.T) *match.API {
	t.Helper()
	return mustBuildTable(t, nil, []match.API{{Name: "files", Context: "/v1", Operations: []match.Operation{
		{Path: "/files/*", Scopes: []string{"read"}},
		{Path: "/files/secret/*", Scopes: []string{"admin"}},
		{Method: "GET", Path: "/items/{id}", Scopes: []string{"read"}},
		{Method: "GET", Path: "/docs/*", Public: true},
		{Path: "/docs/drafts/*", Scopes: []string{"admin"}},
		{Path: "/health", Public: true},
		{Method: "OPTIONS", Path: "/dav", Scopes: []string{"read"}},
		{Method: "GET", Path: "/me"},
	}}}).API("default", "files")
}

// TestAmbiguityMattersOnlyWhereVerdictsDiffer checks that a path is refused only if servers could read it as
// operations with different verdicts.
func TestAmbiguityMattersOnlyWhereVerdictsDiffer(t *testing.T) {
	t.Parallel()
	api := newFilesAPI(t)
	for _, tt := range []struct {
		scope, url string
		want       match.Verdict
	}{
		{"read", "/v1/files/a%2Fb", match.Allowed},
		{"read", "/v1/files/a%2fb%2Fc.txt?x=1", match.Allowed},
		{"read", "/v1/files/https%3A%2F%2Fexample.org%2Fa", match.Allowed},
		{"read", "/v1/files/a;version=2", match.Allowed},
		{"read", "/v1/files/a%3Bb", match.Allowed},
		{"read", "/v1/files/a%5Cb", match.Allowed},
		{"read", "/v1/files/a//b", match.Allowed},
		{"read", "/v1/files/a/./b", match.AmbiguousPath},
		{"read", "/v1/files/a/../b", match.AmbiguousPath},
		{"read", "/v1/files/a%2520b", match.Allowed},
		{"read", "/v1/items/5;jsessionid=1", match.Allowed},
		{"read admin", "/v1/files/secret%2Fa", match.Allowed},
		{"", "/v1/files/a%2Fb", match.InsufficientScope},
		{"read", "/v1/none%2Fb", match.UnknownOperation},

		{"read", "/v1/files/secret%2Fa", match.AmbiguousPath},
		{"read", "/v1/files/SECRET%2Fa", match.AmbiguousPath},
		{"read", "/v1/files/secret%252Fa", match.AmbiguousPath},
		{"read", "/v1/files/secret%25252Fa", match.AmbiguousPath},
		{"read", "/v1/files/%25%37%33ecret/a", match.AmbiguousPath},
		{"read", "/v1/files/secret%5Ca", match.AmbiguousPath},
		{"read", "/v1/files/secret;x/a", match.AmbiguousPath},
		{"read", "/v1/files/secret%3Bx/a", match.AmbiguousPath},
		{"read", "/v1/files//secret/a", match.AmbiguousPath},
		{"read", "/v1/files/;/secret/a", match.AmbiguousPath},
		{"read", "/v1/files/a/..;/secret/a", match.AmbiguousPath},
		{"read", "/v1/files/a%2F..%2Fsecret", match.AmbiguousPath},
		{"read", "/v1/files/a/%2e%2E/secret", match.AmbiguousPath},
		{"read", "/v1/files/a%2Fb/../secret", match.AmbiguousPath},
		{"read", "/v1/files/a//../secret", match.AmbiguousPath},
		{"read", "/v1/files/secret/../a", match.AmbiguousPath},
		{"read", "/v1/files/../../v2/files/a", match.AmbiguousPath},
		{"read", "/v1/files/../../../v1/files/a", match.AmbiguousPath},
		{"read", "/v1/items/a%2Fb", match.AmbiguousPath}, // one reading is no operation of the API
		{"read", "/v1/files/caf%C3%A9", match.Allowed},
		{"read", "/v1/files/100%25acrylic", match.Allowed},
		{"read", "/v1/files/café", match.Allowed},
		{"read", "/v1/files/caf%E9", match.AmbiguousPath},
		{"read", "/v1/files/caf\xe9", match.AmbiguousPath},
		{"read", "/v1/files/voil%C3%A0", match.Allowed},
		{"read", "/v1/files/voilà", match.AmbiguousPath}, // its last byte is a space in Latin-1
		{"read", "/v1/files/a%00", match.AmbiguousPath},
		{"read", "/v1/files/a%2500", match.AmbiguousPath},
		{"read", "/v1/files/a%zz", match.AmbiguousPath},
		{"read", "/v1/files/a%2F" + strings.Repeat("b", 4000), match.AmbiguousPath},
		{"read", "https://api.example?/v1/files/secret", match.AmbiguousPath},
		{"read", "no/scheme://api.example/v1/files/a", match.AmbiguousPath},
		{"read", "https, http://api.example/v1/files/a", match.Allowed}, // two proxies have named their protocol
	} {
		_, got := api.CheckScopes(tt.scope, match.Request{Method: "GET", URL: tt.url})
		assert.Equal(t, tt.want, got, "%.60s with %q", tt.url, tt.scope)
	}
}

// TestPublicOperationsNeedNoToken checks which requests need no token.
func TestPublicOperationsNeedNoToken(t *testing.T) {
	t.Parallel()
	api := newFilesAPI(t)
	for _, tt := range []struct {
		r                 match.Request
		public, preflight bool
	}{
		{match.Request{Method: "GET", URL: "/v1/docs/a"}, true, true},
		{match.Request{Method: "HEAD", URL: "https://api.example/v1/docs/a?b"}, true, true},
		{match.Request{Method: "GET", URL: "/v1/docs/a%2Fb"}, true, true},
		{match.Request{Method: "POST", URL: "/v1/health"}, true, true},
		{match.Request{URL: "/v1/health"}, true, true},
		{match.Request{URL: "/v1/docs/a"}, false, true},
		{match.Request{Method: "POST", URL: "/v1/docs/a"}, false, true},
		{match.Request{Method: "GET", Override: "DELETE", URL: "/v1/docs/a"}, false, true},
		{match.Request{Method: "GET", URL: "/v1/docs/drafts/a"}, false, true},
		{match.Request{Method: "GET", URL: "/v1/docs/Drafts/a"}, false, true},
		{match.Request{Method: "GET", URL: "/v1/docs/drafts%2Fa"}, false, true},
		{match.Request{Method: "GET", URL: "/v1/docs/../files/a"}, false, false},
		{match.Request{Method: "GET", URL: "/v1/docs/..;/me"}, false, false},
		{match.Request{Method: "GET", URL: "/v1/me"}, false, true}, // it needs no scope, but it needs a token
		{match.Request{Method: "OPTIONS", URL: "/v1/dav"}, false, false},
		{match.Request{Method: "GET", URL: "/v1/none"}, false, false},
		{match.Request{Method: "GET", URL: "/health"}, false, false},
		{match.Request{Method: "GET"}, false, false},
	} {
		assert.Equal(t, tt.public, api.IsPublic(tt.r), "%+v", tt.r)
		assert.Equal(t, tt.preflight, api.AllowsPreflight(tt.r), "%+v", tt.r)
	}

	api.Disabled = true
	r := (match.Request{Method: "GET", URL: "/v1/health"})
	assert.False(t, api.IsPublic(r), "a disabled API has a public operation")
	assert.False(t, api.AllowsPreflight(r), "a disabled API has a public operation")
}

func TestAPathNeedsEveryRuleThatAPartOfItFitsInAnotherCase(t *testing.T) {
	t.Parallel()
	api := apiWith(t, match.Operation{Path: "/*", Public: true}, match.Operation{Path: "/menu/*", Scopes: []string{"read"}},
		match.Operation{Path: "/menu/café", Public: true}, match.Operation{Path: "/menu/open/*", Public: true})
	for path, isPublic := range map[string]bool{
		"/menu/café": true, "/menu/open/Tea": true, "/École": true, "/Menu/cafÉ": false, "/Menu/Open/tea": false,
	} {
		r := match.Request{Method: "GET", URL: path}
		assert.Equal(t, isPublic, api.IsPublic(r), path)
		_, verdict := api.CheckScopes("read", r)
		assert.Equal(t, match.Allowed, verdict, path)
	}
}

func TestAPathNeedsAllRulesThatDifferOnlyInCase(t *testing.T) {
	t.Parallel()
	read := []string{"read"}
	api := apiWith(t, match.Operation{Path: "/*", Public: true},
		match.Operation{Path: "/README/{a}", Public: true}, match.Operation{Path: "/readme/{b}", Scopes: read},
		match.Operation{Method: "GET", Path: "/users/{userId}", Public: true}, match.Operation{Path: "/users/{userID}", Scopes: read})
	assert.False(t, api.IsPublic(match.Request{Method: "GET", URL: "/Readme/1"}))
	assert.True(t, api.IsPublic(match.Request{Method: "GET", URL: "/users/Ann"}), "the names of placeholders do not count")
}

// The test tries all sets of one protected and three open rules from a small family. No rule has a z, so its case must not matter.
func TestCapitalLettersAvoidNoRuleAndAddNone(t *testing.T) {
	t.Parallel()
	patterns := []string{"/*", "/a", "/a/", "/a/*", "/a/b", "/a/b/", "/a/{x}", "/a/{x}/", "/{x}", "/{x}/", "/{x}/b", "/{x}/{y}", "/{x}/b/{y}"}
	for _, pattern := range patterns {
		for _, method := range []string{"", "GET"} {
			protected := match.Operation{Method: method, Path: pattern, Scopes: []string{"admin"}}
			for i, first := range patterns {
				for j, second := range patterns[:i] {
					for _, third := range patterns[:j] {
						checkCapitalLetters(t, protected, match.Operation{Method: "GET", Path: first},
							match.Operation{Method: "GET", Path: second}, match.Operation{Method: "GET", Path: third})
					}
				}
			}
		}
	}
}

func checkCapitalLetters(t *testing.T, rules ...match.Operation) {
	api := apiWith(t, rules...)
	check := func(path string) match.Verdict {
		_, verdict := api.CheckScopes("", match.Request{Method: "GET", URL: path})
		return verdict
	}
	isProtected := func(path string) bool { return check(path) == match.InsufficientScope }
	for path, lower := range map[string][]string{
		"/A": {"/a"}, "/A/": {"/a/"}, "/A/B": {"/a/B", "/A/b", "/a/b"}, "/A/B/": {"/a/B/", "/A/b/", "/a/b/"}, "/A/b": {"/a/b"}, "/a/B": {"/a/b"},
	} {
		if check(path) == match.Allowed && slices.ContainsFunc(lower, isProtected) {
			t.Fatalf("%s avoids a rule of %v", path, rules)
		}
	}
	for _, path := range []string{"/Z", "/Z/", "/a/Z", "/a/Z/", "/Z/b", "/Z/b/"} {
		if check(path) != check(strings.ToLower(path)) {
			t.Fatalf("the case of %s matters under %v", path, rules)
		}
	}
}

// FuzzReadings compares the check with Go's own reading of a path: a request without a token must never be
// allowed if a Go server would serve it from outside the public folder.
func FuzzReadings(f *testing.F) {
	for _, seed := range []string{"a", "a%2Fb", "../files", "%2e%2e%2ffiles", "a//../../me", "x/../drafts/a", "a;b/..", "%25%32%65"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, rest string) {
		target := "/v1/docs/" + rest
		if !newFilesAPI(t).IsPublic(match.Request{Method: "GET", URL: target}) {
			return
		}
		u, err := url.ParseRequestURI(target)
		if err != nil {
			return
		}
		served := path.Clean(u.Path) + "/"
		isPublished := strings.HasPrefix(served, "/v1/docs/") && !strings.HasPrefix(served, "/v1/docs/drafts/")
		if served != "/v1/health/" && !isPublished {
			t.Fatalf("%q is public, but a server reads it as %q", target, served)
		}
	})
}

func TestNoPreflightReachesAPathThatIsClosedToAll(t *testing.T) {
	t.Parallel()
	api := apiWith(t, []match.Operation{
		{Path: "/*"}, {Path: "/internal/*", Closed: true}, {Method: "GET", Path: "/internal/status"},
		{Method: "OPTIONS", Path: "/dav", Closed: true}, {Method: "DELETE", Path: "/orders", Closed: true},
	}...)
	for path, want := range map[string]bool{"/internal/keys": false, "/internal/status": true, "/dav": false, "/orders": true} {
		assert.Equal(t, want, api.AllowsPreflight(match.Request{Method: "OPTIONS", URL: path}), path)
	}
}

func TestAControlCharacterPassesWhereAllOperationsHaveOneRule(t *testing.T) {
	t.Parallel()
	read := []string{"read", "write"}
	namespace := match.Operation{Method: "GET", Path: "/namespaces/{name}", Scopes: read}
	alike := apiWith(t, namespace, match.Operation{Path: "/config", ScopeSets: [][]string{{"write"}, {"read"}}})
	check := func(api *match.API, url string) match.Verdict {
		_, verdict := api.CheckScopes("read", match.Request{Method: "GET", URL: url})
		return verdict
	}

	for _, api := range []*match.API{alike, apiWith(t), apiWith(t, match.Operation{Method: "*", Path: "/*", Scopes: read})} {
		for _, code := range []string{"01", "02", "03", "04", "09", "1F", "1f", "7F", "251F"} {
			assert.Equal(t, match.Allowed, check(api, "/namespaces/sales%"+code+"europe"), code)
		}
		for _, value := range []string{"a%00b", "a%0Ab", "a%0db", "a%250Ab", "a%250%09Ab", "a\x1fb", ".%09.", "..%1F", "%252%09e."} {
			assert.Equal(t, match.AmbiguousPath, check(api, "/namespaces/"+value), value)
		}
	}
	assert.Equal(t, match.AmbiguousPath, check(alike, "/con%09fig"), "only a backend that drops the tab finds an operation")

	for _, other := range []match.Operation{
		{Scopes: read[:1]}, {ScopeSets: [][]string{read}}, {Public: true}, {Scopes: read, Closed: true}, {Scopes: read, UsersOnly: true},
	} {
		other.Path = "/config"
		assert.Equal(t, match.AmbiguousPath, check(apiWith(t, namespace, other), "/namespaces/sales%1Feurope"), "%+v", other)
	}
}

func TestABackendThatSplitsFirstTakesEncodedSlashes(t *testing.T) {
	t.Parallel()
	build := func(encodedSlashes bool) *match.API {
		return mustBuildTable(t, nil, []match.API{{
			Name: "registry", Context: "/v1", Backend: match.Backend{EncodedSlashes: encodedSlashes}, Operations: []match.Operation{
				{Path: "/repositories/{name}/tags", Scopes: []string{"read"}},
				{Path: "/repositories/{name}", Scopes: []string{"admin"}},
				{Path: "/repositories/secret/tags", Scopes: []string{"admin"}},
				{Path: "/files/*", Scopes: []string{"read"}},
				{Path: "/repos/{name}", Scopes: []string{"read"}},
				{Path: "/repos/{name}/secrets", Closed: true},
				{Path: "/repos/{name}/settings", Scopes: []string{"admin"}},
				{Path: "/repos/{name}/issues", Scopes: []string{"read"}},
			},
		}}).API("default", "registry")
	}
	plain, splitting := build(false), build(true)

	const ambiguous = match.AmbiguousPath
	for path, want := range map[string][2]match.Verdict{ // without the setting, and with it
		"/repositories/team%2Fapp/tags":   {ambiguous, match.Allowed},
		"/repositories/team%252Fapp/tags": {ambiguous, match.Allowed},
		"/repositories/a%3Bb%5Cc/tags":    {ambiguous, match.Allowed},
		"/repositories/a%1Fb/tags":        {ambiguous, match.Allowed},
		"/repositories/team%2Ftags":       {ambiguous, match.InsufficientScope},
		"/repositories/%73ecret/tags":     {match.InsufficientScope, match.InsufficientScope},
		"/repositories/secret;a/tags":     {ambiguous, ambiguous},
		"/repositories/secret%09/tags":    {ambiguous, ambiguous},
		"/repositories/..%2Fapp/tags":     {ambiguous, ambiguous},
		"/repositories/a%0Ab/tags":        {ambiguous, ambiguous},
		"/repos/app%2Fsecrets":            {ambiguous, ambiguous},
		"/repos/app%252fsecrets":          {ambiguous, ambiguous},
		"/repos/app%2FSecrets":            {ambiguous, ambiguous},
		"/repos/app%2Fsettings":           {ambiguous, ambiguous},
		"/repos/app%2Fissues":             {match.Allowed, match.Allowed},
		"/repos/team%2Fapp":               {ambiguous, match.Allowed},
		"/files/a%2Fb;c//d":               {match.Allowed, match.Allowed},
	} {
		for i, api := range []*match.API{plain, splitting} {
			_, got := api.CheckScopes("read", match.Request{Method: "GET", URL: "/v1" + path})
			assert.Equal(t, want[i], got, "%s, encoded_slashes: %t", path, api.Backend.EncodedSlashes)
		}
	}
}
