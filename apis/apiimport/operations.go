package apiimport

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
)

// rule says who may call an operation. The zero value admits nobody.
type rule struct {
	public bool
	sets   [][]string // a token needs all scopes of one
}

var (
	public   = rule{public: true}
	anyToken = rule{sets: [][]string{{}}}
	anyUser  = rule{sets: [][]string{{ofUser}}}
)

// ofUser is in the sets that only a user's token can meet. It is no valid scope, and sorts before them all.
const ofUser = " user"

// allOf returns the rule that requires all of the scopes.
func allOf(at value, scopes ...string) rule {
	for _, scope := range scopes {
		if !oauth.ValidScope(scope) || len(scope) > maxName {
			at.note(fmt.Sprintf("no token can have the scope %.100q, so this requirement admits nobody", scope))
			return rule{}
		}
	}
	return simplify(at, [][]string{scopes})
}

func (r rule) or(at value, other rule) rule {
	if r.public || other.public {
		return public
	}
	return simplify(at, slices.Concat(r.sets, other.sets))
}

func (r rule) and(at value, other rule) rule {
	switch {
	case r.public:
		return other
	case other.public:
		return r
	}
	var sets [][]string
	for _, a := range r.sets {
		for _, b := range other.sets {
			sets = append(sets, slices.Concat(a, b))
		}
	}
	return simplify(at, sets)
}

// simplify sorts the sets, so that the document's order makes no difference, and drops each that contains another.
func simplify(at value, sets [][]string) (out rule) {
	for i, set := range sets {
		sets[i] = slices.Compact(slices.Sorted(slices.Values(set)))
	}
	slices.SortFunc(sets, func(a, b []string) int { return cmp.Or(len(a)-len(b), slices.Compare(a, b)) })

	for _, set := range sets {
		missing := func(scope string) bool { _, found := slices.BinarySearch(set, scope); return !found }
		if !slices.ContainsFunc(out.sets, func(smaller []string) bool { return !slices.ContainsFunc(smaller, missing) }) {
			out.sets = append(out.sets, set)
		}
		if len(out.sets) > maxList || len(set) > maxList {
			at.fail(fmt.Sprintf("an operation can have at most %d alternatives, with as many scopes in each", maxList))
		}
		if !at.spend(1 + len(set)) {
			return rule{}
		}
	}
	return out
}

// requireStandIn returns the rule for a security scheme that gateways cannot check.
func (c *converter) requireStandIn(at value, scheme string) rule {
	scope, found := c.standIns[scheme]
	if !found {
		at.note(fmt.Sprintf("gateways cannot check the scheme %.100s, so an operation that has no alternative to it is closed; "+
			"Keyraft's API keys pass where a token with their scopes would; "+
			"to accept both in place of the scheme, use the option schemes %.100s=SCOPE", scheme, scheme))
		return rule{}
	}
	return allOf(at, strings.Fields(scope)...)
}

type operation struct {
	at     value
	item   value  // its path item in an OpenAPI document
	method string // "": any
	template
	rule
}

// template is a converted path.
type template struct {
	path          string
	isNarrower    bool   // it may miss requests that the document's path matches
	isWider       bool   // it matches requests that the document's path does not
	bare          string // the document's path without its last parameter, if that may be left out
	isConstrained bool   // a parameter has lost the pattern that limits its values
	meant         string // a path for all requests that the document's path may stand for
}

// restSegments matches one segment or more.
const restSegments = "/{path}/*"

var (
	// The forms of RFC 6570, WSO2 and Google's HTTP rules, beside OpenAPI's {name}.
	queryVariables = lazyregexp.New(`(\{[?&][^{}]*\}|[?&][^=&{}]+=\{[^{}]+\})+$`)
	restVariable   = lazyregexp.New(`/\{(\w+\+|\*\*?\w+|\w+=\*\*|\w+\.\.\.)\}$`)
	namedSegments  = lazyregexp.New(`\{[\w.]+=((?:[\w.-]+|\*)(?:/(?:[\w.-]+|\*))*)\}`)
	// Google's {name=operations} looks like ASP.NET's default value.
	defaultValue     = lazyregexp.New(`\{(\w+)=[\w.-]+\}`)
	optionalTail     = lazyregexp.New(`(/\{([^{}]+\?|\w+:\w+=[^{}]+|\*\*?\w+|\w+=\*\*|\w+\.\.\.)\}|/:\w+\?|\{[/.][^{}]+\}|\[/.+\])/?$`)
	optionalSegments = lazyregexp.New(`(\[/.+\]|\{/[^{}]+\})/?$`)
	oddVariable      = lazyregexp.New(`\{[^{}]*(?:[^\pL\pN_.{}-]|\.\.)(?:[^{}]|\{[^{}]*\})*\}`)
	variableRun      = lazyregexp.New(`(\{[^{}]+\})(\{[^{}]+\})+`)
	notRouted        = lazyregexp.New(`\?.*|;[^/]*`)
	slashes          = lazyregexp.New(`//+`)
)

func (c *converter) convertPath(at value, path string) (t template) {
	if !strings.HasPrefix(path, "/") || len(path) > maxText {
		at.fail("a path must begin with / and have at most 1000 bytes")
		return t
	}

	path = defaultValue.ReplaceAllStringFunc(queryVariables.ReplaceAllString(path, ""), func(variable string) string {
		if strings.HasPrefix(variable, "{name=") || strings.HasPrefix(variable, "{parent=") {
			return variable
		}
		return defaultValue.ReplaceAllString(variable, "{$1?}")
	})
	if optionalTail.MatchString(path) {
		t.bare = cmp.Or(optionalTail.ReplaceAllString(path, ""), "/")
	}
	path = strings.ReplaceAll(path, "{.", ".{")
	path = namedSegments.ReplaceAllStringFunc(path, func(variable string) string {
		return strings.ReplaceAll(namedSegments.FindStringSubmatch(variable)[1], "*", "{id}")
	})

	rest := ""
	if restVariable.MatchString(path) {
		path, rest = restVariable.ReplaceAllString(path, ""), restSegments
	} else if c.isWSO2 && strings.HasSuffix(path, "/*") {
		path, rest = strings.TrimSuffix(path, "/*"), "/*"
	}
	t.meant = widenPath(optionalSegments.ReplaceAllString(path+rest, "/*"))

	path = oddVariable.ReplaceAllStringFunc(path, func(variable string) string {
		at.note("this parameter matches any one segment, and no value with a slash")
		t.isNarrower = true
		t.isConstrained = t.isConstrained || strings.ContainsAny(variable, ":=")
		name, _, _ := strings.Cut(nameOf(variable), "-")
		if name = strings.Trim(name, "."); !match.IsPlainName(name) {
			name = "id"
		}
		return "{" + name + "}"
	})

	path, _, _ = strings.Cut(variableRun.ReplaceAllString(path, "$1"), "#") // clients send no fragment
	if plain := slashes.ReplaceAllString(notRouted.ReplaceAllString(path, ""), "/"); plain != path {
		at.note("rules cannot depend on a query, a semicolon or an empty segment, so this is closed unless the document has the plain path too")
		path, t.isWider = plain, true
	}

	path = strings.ReplaceAll(path, " ", "%20")
	for i := findForeignSyntax(path); i >= 0 && at.spend(1+len(path)/16); i = findForeignSyntax(path) {
		at.note(fmt.Sprintf("%c matches only itself in OpenAPI; write a parameter as {id}, and the rest of a path as {path+}", path[i]))
		t.isNarrower = true
		path = fmt.Sprintf("%s%%%X%s", path[:i], path[i], path[i+1:])
	}

	t.path = path + rest
	return t
}

// findForeignSyntax is match.FindForeignSyntax for a path in which * is no wildcard either.
func findForeignSyntax(path string) int {
	return max(match.FindForeignSyntax(path), strings.IndexByte(path, '*'))
}

func (c *converter) addOperation(o operation) {
	if err := (&match.Operation{Method: o.method, Path: o.path}).Check(); err != nil {
		o.at.fail(err.Error())
	}
	if len(c.operations) == MaxOperations {
		o.at.fail(fmt.Sprintf("an API can have at most %d operations; split the document", MaxOperations))
	}
	// Operations can share a rule, but each stores it.
	if o.at.spend(len(fmt.Sprint(o.sets)) / 4) {
		c.operations = append(c.operations, o)
	}
}

// combineOperations sets c.Operations. A request that may be meant for several operations must satisfy them all.
func (c *converter) combineOperations() {
	var distinct []operation
	positions := map[string]int{}
	for _, o := range c.operations {
		if o.public {
			o.at.note("the document makes this operation public, so it needs no token")
		}

		key := keyOf(o.method, o.path)
		if i, found := positions[key]; !found {
			positions[key] = len(distinct)
			distinct = append(distinct, o)
		} else if c.err == nil {
			o.at.note("this operation matches the same requests as an earlier one, so these must meet the requirements of both")
			distinct[i].rule = distinct[i].and(o.at, o.rule)
			distinct[i].isWider = distinct[i].isWider && o.isWider
			distinct[i].isConstrained = distinct[i].isConstrained || o.isConstrained
		}
	}

	meanings := make([]pattern, len(c.operations))
	for i, o := range c.operations {
		meanings[i] = parsePattern(o.meant)
	}

	for _, o := range distinct {
		o.rule = c.tightenOverlap(o, meanings)
		if o.isWider {
			o.rule = rule{}
		}
		if strings.HasSuffix(o.path, "/*") {
			o.rule = c.tightenWildcard(o)
		}
		c.Operations = append(c.Operations, o.toOperation())
	}

	c.closeBarePaths(positions)
}

// closeBarePaths closes /admin for a protected /admin/{*rest}, unless it is among the known keys. Spring and ASP.NET route
// it to that operation and others do not, so neither its rule nor that of a wider path is safe.
func (c *converter) closeBarePaths(known map[string]int) {
	for _, o := range c.operations {
		for t := o.template; t.bare != "" && !o.public && o.at.spend(1+len(t.bare)/16); {
			t = c.convertPath(o.at, t.bare)
			_, hasMethod := known[keyOf(o.method, t.path)]
			if _, hasAny := known[keyOf("", t.path)]; !hasMethod && !hasAny {
				o.at.note("this path is closed without its last parameter; to open it, list it in the document")
				known[keyOf(o.method, t.path)] = len(c.Operations)
				c.Operations = append(c.Operations, match.Operation{Method: o.method, Path: t.path, Closed: true})
			}
		}
	}
}

// tightenWildcard adds the rules of the narrowed paths to that of a wildcard which would get the requests they miss.
func (c *converter) tightenWildcard(wildcard operation) rule {
	prefixOf := func(path string) string { return path[:strings.IndexAny(path+"{", "{*%")] }
	for _, o := range c.operations {
		if !o.isNarrower || !o.sharesMethod(&wildcard) || !o.at.spend(1) {
			continue
		}
		if a, b := prefixOf(o.path), prefixOf(wildcard.path); strings.HasPrefix(a, b) || strings.HasPrefix(b, a) {
			wildcard.at.note("this also gets requests for paths that were not converted exactly, so it has their requirements too")
			wildcard.rule = wildcard.and(o.at, o.rule)
		}
	}
	return wildcard.rule
}

// toOperation uses scope sets only where a plain list of scopes cannot say the same.
func (o operation) toOperation() match.Operation {
	out := match.Operation{Method: o.method, Path: o.path, Public: o.public, Closed: !o.public && len(o.sets) == 0}
	var ofUsers, ofAll [][]string
	for _, set := range o.sets {
		if len(set) > 0 && set[0] == ofUser {
			ofUsers = append(ofUsers, set[1:])
		} else {
			ofAll = append(ofAll, set)
		}
	}
	switch o.sets = ofAll; {
	case len(ofUsers) == 0:
	case len(ofAll) == 0:
		o.sets = ofUsers
		out.UsersOnly = true
	default:
		o.at.note("an operation is either for users only or for all, so this one loses the alternatives that only users can meet; to keep them for all, use the option schemes NAME=")
	}
	if slices.ContainsFunc(o.sets, func(set []string) bool { return len(set) > 1 }) {
		out.ScopeSets = o.sets
	} else {
		out.Scopes = slices.Concat(o.sets...)
	}
	return out
}
