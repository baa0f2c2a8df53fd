package kong

import (
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer/routes"
)

// The parts of a route's rank, from the weakest, as in get_priority of kong/router/transform.lua. Below them lies regex_priority.
const (
	rankOfPattern = 1 << (33 + iota)
	rankOfPlainHosts
	rankOfCondition
)

var (
	// unmarkedPrefix matches a path that is no regular expression in the formats before 3.
	unmarkedPrefix = regexp.MustCompile(`^[\w.~/%-]*$`)
	// simpleExpression matches an expression that asks only for a path or its beginning.
	simpleExpression = regexp.MustCompile(`^\(?http\.path *(==|\^=) *"([^"\\]*)"\)?$`)
	// pathForm splits an expanded pattern into a path with parameters, and the marks that end it.
	pathForm = regexp.MustCompile("^" + routes.Start + "+(/[[:print:]" + routes.AnySegment + "]*)" +
		"(" + routes.AnyRest + "?)(" + routes.End + "*)$")
)

// rankByConditions returns the rank of a route. Kong prefers the one with more kinds of conditions, even to one with a longer path.
func rankByConditions(r *routes.Route, paths []string) (rank int64) {
	for _, condition := range [][]string{r.Methods, r.Hosts, paths} {
		if len(condition) > 0 {
			rank += rankOfCondition
		}
	}
	if r.HasPlainHosts() {
		rank += rankOfPlainHosts
	}
	return rank
}

// forwarding says how a route makes the backend's path.
type forwarding struct {
	base      string // the service's path
	strips    bool
	isV1      bool   // this path handling adds no slash after the service's path
	fixedPath string // set by a plugin, or ""
}

// rewrite returns the backend's path for a request, of which rest follows what the route has matched. It follows get_upstream_uri_v0 of
// kong/router/utils.lua.
func (w forwarding) rewrite(request, rest string) string {
	if w.fixedPath != "" {
		return w.fixedPath
	}
	if !w.strips {
		rest = strings.TrimPrefix(request, "/")
	}

	trimmed := strings.TrimSuffix(w.base, "/")
	keepsBase := w.isV1 || request == "/" || w.base == "/"
	switch {
	case rest == "" && keepsBase:
		return w.base
	case rest == "" && !strings.HasSuffix(request, "/"):
		return trimmed
	case w.isV1 && trimmed == w.base:
		return w.base + rest
	}
	return trimmed + "/" + strings.TrimPrefix(rest, "/")
}

func (f *file) addPrefix(r routes.Route, path string, way forwarding) {
	r.SetPath(path, false)
	r.Rewrite = func(request string) string { return way.rewrite(request, strings.TrimPrefix(request, r.Path)) }
	f.Routes = append(f.Routes, &r)
}

func (f *file) addExpression(r routes.Route, expression string, way forwarding) {
	r.Doubt = "it is an expression"
	r.SetPath("/", false)
	if found := simpleExpression.FindStringSubmatch(strings.TrimSpace(expression)); found != nil {
		r.SetPath(found[2], found[1] == "==")
	}
	r.Rewrite = way.rewriteUnknown
	f.Routes = append(f.Routes, &r)
}

// rewriteUnknown is rewrite for a route of which it is unknown how much of a path it matches.
func (w forwarding) rewriteUnknown(request string) string {
	if w.strips && w.fixedPath == "" {
		return ""
	}
	return w.rewrite(request, "")
}

// addPattern adds a route for each path or template that a regular expression spells out, or else one that opens nothing.
func (f *file) addPattern(r routes.Route, pattern string, priority int64, way forwarding) {
	pattern = "^" + pattern // as in Kong, this does not bind a second alternative
	r.Rank += rankOfPattern + priority
	r.IsUnordered = true
	r.Rewrite = way.rewriteUnknown

	texts := routes.Expand(pattern)
	if texts == nil || slices.ContainsFunc(texts, func(text string) bool { return !pathForm.MatchString(text) }) {
		r.SetPattern(findPrefix(pattern))
		f.Routes = append(f.Routes, &r)
		return
	}

	for _, text := range texts {
		parts := pathForm.FindStringSubmatch(text)
		path, takesRest, hasEnd := parts[1], parts[2] != "", parts[3] != ""

		one := r
		one.SetTemplate(path, hasEnd && !takesRest)
		switch {
		case hasEnd:
			one.Rewrite = func(request string) string { return way.rewrite(request, "") }
		case len(texts) == 1 && !takesRest && path == one.Path:
			one.Rewrite = func(request string) string { return way.rewrite(request, strings.TrimPrefix(request, path)) }
		}
		f.Routes = append(f.Routes, &one)
	}
}

// findPrefix returns a text with which each match of a regular expression begins.
func findPrefix(pattern string) string {
	tree, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil || tree.Op == syntax.OpAlternate {
		return ""
	}

	compiled, err := regexp.Compile(strings.TrimLeft(pattern, "^"))
	if err != nil {
		return ""
	}
	prefix, _ := compiled.LiteralPrefix()
	return prefix
}
