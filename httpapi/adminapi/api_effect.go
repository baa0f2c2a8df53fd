package adminapi

import (
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/match"
)

// Methods against which those of a rule are checked for typing errors. Extensions may define others.
const (
	httpMethods = "GET HEAD POST PUT PATCH DELETE OPTIONS TRACE CONNECT QUERY"
	mcpMethods  = "initialize ping server/discover tools/call tools/list prompts/get prompts/list resources/read resources/list " +
		"resources/templates/list resources/subscribe resources/unsubscribe subscriptions/listen completion/complete logging/setLevel " +
		"tasks/get tasks/list tasks/result tasks/cancel roots/list"
)

// possibleParameter matches text that is common in literal paths, as in /$metadata and /users:search, but that some
// routers take for a parameter.
var possibleParameter = lazyregexp.New(`\$\pL|[\pL\pN]:\pL`)

// checkEffect refuses the settings of an API that look like a restriction, but would never apply. old is the
// stored API, or nil.
func checkEffect(old, next *state.API) error {
	if old != nil && next.GetDisabled() { // an API can always be closed
		return nil
	}
	if len(next.GetAudience()) == 0 && next.GetAccessTokenTyp() != "" {
		return invalidField("access_token_typ", "this applies to tokens for the API's audience, and the API has none; set audience")
	}
	if next.GetVersion() == "" && strings.Contains(next.GetContext(), "{version}") {
		return invalidField("version", "the context contains {version}; set a version")
	}
	return checkRulesMatch(next)
}

// checkRulesMatch refuses an operation that would miss the requests it is meant for, and leave them to a weaker one.
func checkRulesMatch(a *state.API) error {
	shapes := map[string][]string{} // to methods
	for i, x := range a.GetOperations() {
		field := fmt.Sprintf("operations[%d]", i)
		if suggestion := findMistyped(x.GetMethod(), httpMethods) + findMistyped(x.GetMcpMethod(), mcpMethods); suggestion != "" {
			return invalidField(field, "no request has this method; did you mean %s?", suggestion)
		}
		if x.GetPath() == "" {
			continue
		}
		shape := match.Shape(x.GetPath())
		if slices.Contains(shapes[shape], x.GetMethod()) {
			return invalidField(field, "this method and path appear twice")
		}
		shapes[shape] = append(shapes[shape], x.GetMethod())
	}
	for i, x := range a.GetOperations() {
		if suggestion := withoutContext(a, x); suggestion != "" && shapes[match.Shape("/*")] != nil && shapes[match.Shape(suggestion)] == nil {
			return invalidField(fmt.Sprintf("operations[%d]", i), "paths are relative to the context, so write %s; if the context really appears twice, add an operation for that path too", suggestion)
		}
	}
	return nil
}

// withoutContext returns the rest of an operation's path if it begins with the API's context, and "" otherwise.
func withoutContext(a *state.API, x *state.Operation) string {
	rest, repeats := strings.CutPrefix(x.GetPath()+"/", a.ExpandedContext()+"/")
	if !repeats || a.ExpandedContext() == "" {
		return ""
	}
	return "/" + strings.TrimSuffix(rest, "/")
}

// findMistyped returns the one of the space-separated names that word misses by its case, by one character or by
// two swapped ones. It returns "" if word is one of the names, or far from all.
func findMistyped(word, names string) string {
	known := strings.Fields(names)
	if word == "" || slices.Contains(known, word) {
		return ""
	}
	for _, name := range known {
		a, b := strings.ToLower(word), strings.ToLower(name)
		for a != "" && b != "" && a[0] == b[0] {
			a, b = a[1:], b[1:]
		}
		for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
			a, b = a[:len(a)-1], b[:len(b)-1]
		}
		if max(len(a), len(b)) <= 1 || len(a) == 2 && b == a[1:]+a[:1] {
			return name
		}
	}
	return ""
}

// warnOfAPI returns the warnings about an API's rules that are valid, but probably not what was meant.
func warnOfAPI(a *state.API) (warnings []string) {
	if a.IsMCP() && len(a.GetScopes()) == 0 {
		warnings = append(warnings, "scopes: without a server-wide scope, many MCP clients ask users for every scope of the issuer, including phone and address; give the server a scope")
	}
	mayHaveParameter := func(x *state.Operation) bool { return possibleParameter.MatchString(x.GetPath()) }
	if i := slices.IndexFunc(a.GetOperations(), mayHaveParameter); i >= 0 {
		warnings = append(warnings, fmt.Sprintf("operations: in %s, the word after : or $ matches only itself; write a parameter as {id}", a.GetOperations()[i].GetPath()))
	}
	for _, x := range a.GetOperations() {
		if suggestion := withoutContext(a, x); suggestion != "" {
			return append(warnings, fmt.Sprintf("operations: paths are relative to the context, so %s matches %s; you may mean %s", x.GetPath(), a.ExpandedContext()+x.GetPath(), suggestion))
		}
	}
	return warnings
}
