package match_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/match"
)

func apiWith(t testing.TB, operations ...match.Operation) *match.API {
	table, err := match.New(nil, []match.API{{Name: "a", Operations: operations}})
	assert.NoError(t, err)
	return table.API("", "a")
}

func TestPartialSegmentsSelectTheirRule(t *testing.T) {
	t.Parallel()
	var operations []match.Operation
	for path, scope := range map[string]string{
		"/{id}": "id", "/{id}:cancel": "cancel", "/all:cancel": "all", "/{name}.{ext}": "file", "/{name}.json": "json", "/v{n}/x": "v",
	} {
		operations = append(operations, match.Operation{Path: path, Scopes: []string{scope}})
	}
	api := apiWith(t, operations...)

	for _, tt := range []struct {
		url, scope string
		want       match.Verdict
	}{
		{"/5", "id", match.Allowed},
		{"/5:cancel", "cancel", match.Allowed},
		{"/5:cancel", "id", match.InsufficientScope},
		{"/5:cancel/", "id", match.InsufficientScope},
		{"/5:CANCEL", "id", match.InsufficientScope},
		{"/5%3acancel", "id", match.InsufficientScope},
		{"/5%3acancel", "cancel", match.AmbiguousPath},
		{"/5%3acancel", "id cancel", match.Allowed},
		{"/a%40b:cancel", "cancel", match.Allowed},
		{"/5:cancel;x", "id", match.AmbiguousPath},
		{"/5;:cancel", "cancel", match.AmbiguousPath},
		{"/5:cancelled", "cancel", match.InsufficientScope},
		{"/all:cancel", "cancel", match.InsufficientScope},
		{"/a.tar.gz", "file", match.Allowed},
		{"/.profile", "file", match.InsufficientScope},
		{"/.profile", "id", match.InsufficientScope},
		{"/.profile", "id file", match.Allowed},
		{"/a.json", "json", match.Allowed},
		{"/a.json", "file", match.InsufficientScope},
		{"/a.b:cancel", "file", match.InsufficientScope},
		{"/a.b:cancel", "cancel", match.InsufficientScope},
		{"/a.b:cancel", "file cancel", match.Allowed},
		{"/v1.2/x", "v", match.Allowed},
		{"/v/x", "v", match.UnknownOperation},
	} {
		_, got := api.CheckScopes(tt.scope, match.Request{Method: "POST", URL: tt.url})
		assert.Equal(t, tt.want, got, "%q at %s", tt.scope, tt.url)
	}
}

func TestAnOverrideGetsTheVerdictOfItsMethod(t *testing.T) {
	t.Parallel()
	api := apiWith(t, match.Operation{Path: "/{id}:cancel"}, match.Operation{Method: "GET", Path: "/{id}", Scopes: []string{"id"}})
	for url, want := range map[string]match.Verdict{"/5:cancel": match.Allowed, "/5%3acancel": match.AmbiguousPath} {
		for _, request := range []match.Request{{Method: "GET", URL: url}, {Method: "POST", Override: "GET", URL: url}} {
			_, got := api.CheckScopes("", request)
			assert.Equal(t, want, got, request)
		}
	}
}

func TestATokenNeedsOneWholeScopeSet(t *testing.T) {
	t.Parallel()
	api := apiWith(t, match.Operation{Method: "GET", Path: "/a", ScopeSets: [][]string{{"a", "b"}, {"c", "d"}}})
	for scope, want := range map[string][]string{"b a": nil, "c d": nil, "": {"a", "b"}, "a d": {"a", "b"}, "d": {"c", "d"}} {
		for _, request := range []match.Request{{Method: "GET", URL: "/a"}, {URL: "/a"}, {}} {
			needs, verdict := api.CheckScopes(scope, request)
			assert.Equal(t, want, needs, "%q with %v", scope, request)
			assert.Equal(t, want == nil, verdict == match.Allowed, "%q with %v", scope, request)
		}
	}
}

func TestAClosedOperationOverrulesWiderOnes(t *testing.T) {
	t.Parallel()
	api := apiWith(t, match.Operation{Path: "/*", Public: true}, match.Operation{Method: "GET", Path: "/a", Closed: true})
	for _, request := range []match.Request{
		{Method: "GET", URL: "/a"}, {Method: "HEAD", URL: "/A"}, {Method: "POST", Override: "GET", URL: "/a"}, {URL: "/a"}, {},
	} {
		_, verdict := api.CheckScopes("any", request)
		assert.Equal(t, match.UnknownOperation, verdict, "%v", request)
		assert.False(t, api.IsPublic(request), "%v", request)
	}
}

// FuzzPartialSegment compares the matching of a segment with that of a regular expression.
func FuzzPartialSegment(f *testing.F) {
	f.Add("{p}:a", "b:a:a")
	f.Add("a{p}a", "aa")
	f.Add("{p}:{p}:{p}", ":::::")
	f.Add("{p}:{p}:{p}", "a::b")
	valid := regexp.MustCompile(`^([a-z:]|\{p\})+ [a-z:]+$`)
	f.Fuzz(func(t *testing.T, template, segment string) {
		operation := match.Operation{Path: "/" + template}
		if !valid.MatchString(template+" "+segment) || operation.Check() != nil {
			return
		}
		_, verdict := apiWith(t, operation).CheckScopes("", match.Request{Method: "GET", URL: "/" + segment})
		assert.Equal(t, regexp.MustCompile("^"+strings.ReplaceAll(template, "{p}", ".+")+"$").MatchString(segment), verdict == match.Allowed)
	})
}

func BenchmarkThousandsOfOperations(b *testing.B) {
	var operations []match.Operation
	for i := range 2000 {
		operations = append(operations, match.Operation{Path: fmt.Sprintf("/r%d/{id}:do%d", i/5, i%5), ScopeSets: [][]string{{"a", "b"}}})
	}
	api := apiWith(b, operations...)
	b.ReportAllocs()
	for b.Loop() {
		api.CheckScopes("a b", match.Request{Method: "POST", URL: "/r399/5:do4"})
	}
}
