package routes

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"

	"github.com/keyraft/keyraft/internal/match"
)

// Marks stand for what is no fixed text in a path or an expanded pattern. No real path has control characters.
const (
	AnySegment = "\x00" // a segment that no route names, or a part of one
	AnyRest    = "\x01" // the rest of a path; in a pattern, .*
	SomeRest   = "\x02" // .+
	AnyChar    = "\x03" // a dot without a backslash
	Start      = "\x04" // ^
	End        = "\x05" // $
)

const (
	maxExpansions = 64   // of one pattern
	maxShapes     = 2000 // of one API
)

// IndexMark returns the index of the first mark in a text, or -1.
func IndexMark(text string) int { return strings.IndexFunc(text, unicode.IsControl) }

// Expand lists the texts that a regular expression matches, with marks. It returns nil if there are too many, or the marks do not do.
func Expand(pattern string) []string {
	tree, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return nil
	}
	return expand(tree)
}

func expand(tree *syntax.Regexp) []string {
	switch tree.Op {
	case syntax.OpEmptyMatch:
		return []string{""}
	case syntax.OpBeginText:
		return []string{Start}
	case syntax.OpEndText:
		return []string{End}
	case syntax.OpAnyCharNotNL:
		return []string{AnyChar}
	case syntax.OpLiteral:
		if tree.Flags&syntax.FoldCase != 0 || IndexMark(string(tree.Rune)) >= 0 {
			return nil
		}
		return []string{string(tree.Rune)}
	case syntax.OpCharClass:
		return expandClass(tree.Rune)
	case syntax.OpCapture:
		return expand(tree.Sub[0])
	case syntax.OpStar, syntax.OpPlus:
		return expandRepetition(tree)
	case syntax.OpQuest:
		return expandChoice([]*syntax.Regexp{tree.Sub[0], {Op: syntax.OpEmptyMatch}})
	case syntax.OpAlternate:
		return expandChoice(tree.Sub)
	case syntax.OpConcat:
		return expandSequence(tree.Sub)
	default:
		return nil
	}
}

// expandClass lists the characters of a small class, given as the bounds of its ranges. The parser makes one of v1|v2.
func expandClass(bounds []rune) (texts []string) {
	const maxClass = 8
	for span := range slices.Chunk(bounds, 2) {
		for c := span[0]; c <= span[1]; c++ {
			if len(texts) == maxClass || unicode.IsControl(c) {
				return nil
			}
			texts = append(texts, string(c))
		}
	}
	return texts
}

// segmentClasses are the ways to say "any character of a segment", as the parser prints them.
var segmentClasses = []string{`[^/]`, `[^/\?]`, `[^#/]`, `[^#/\?]`}

func expandRepetition(tree *syntax.Regexp) []string {
	switch item := tree.Sub[0]; {
	case item.Op == syntax.OpAnyCharNotNL && tree.Op == syntax.OpStar:
		return []string{AnyRest}
	case item.Op == syntax.OpAnyCharNotNL:
		return []string{SomeRest}
	case tree.Op == syntax.OpPlus && slices.Contains(segmentClasses, item.String()):
		return []string{AnySegment}
	}
	return nil
}

func expandChoice(choices []*syntax.Regexp) (texts []string) {
	for _, choice := range choices {
		more := expand(choice)
		if more == nil || len(texts)+len(more) > maxExpansions {
			return nil
		}
		texts = append(texts, more...)
	}
	return texts
}

func expandSequence(parts []*syntax.Regexp) []string {
	texts := []string{""}
	for _, part := range parts {
		ends := expand(part)
		if ends == nil || len(texts)*len(ends) > maxExpansions {
			return nil
		}

		var longer []string
		for _, text := range texts {
			for _, end := range ends {
				longer = append(longer, text+end)
			}
		}
		texts = longer
	}
	return texts
}

// SetTemplate is SetPath for a path in which AnySegment may stand for parameters.
func (r *Route) SetTemplate(template string, isExact bool) {
	prefix, _, hasParameter := strings.Cut(template, AnySegment)
	if !hasParameter {
		r.SetPath(template, isExact)
		return
	}

	operation := match.Operation{Path: formatShape(template)}
	if !isPlain(strings.ReplaceAll(template, AnySegment, "0")) || operation.Check() != nil {
		r.SetPattern(prefix)
		return
	}

	r.SetPath(prefix[:strings.LastIndex(prefix, "/")+1], isExact)
	r.template = template
	r.pattern = compileTemplate(template, isExact)
}

func compileTemplate(template string, isExact bool) *regexp.Regexp {
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(template), AnySegment, "[^/"+AnyRest+"]+")
	if isExact {
		pattern += "$"
	}
	return regexp.MustCompile(pattern)
}

// A shape is a path with the marks AnySegment and AnyRest. It becomes the path of an operation, and is also a sample of its requests.

// formatShape returns the operation's path for a shape.
func formatShape(shape string) string {
	shape = strings.Replace(shape, AnySegment, "{id}", 1)
	for number := 2; strings.Contains(shape, AnySegment); number++ {
		shape = strings.Replace(shape, AnySegment, fmt.Sprintf("{id%d}", number), 1)
	}
	return strings.Replace(shape, AnyRest, "*", 1)
}

// listShapes returns the shapes that together cover the requests of the route's template.
func (r *Route) listShapes() []string {
	const below = "/" + AnyRest
	switch path := strings.TrimSuffix(r.template, "/"); {
	case r.template == "":
		return nil
	case r.IsExact:
		return []string{r.template}
	case path != r.template, strings.HasSuffix(path, AnySegment):
		return []string{path, path + below}
	default: // it may end within a segment
		return []string{path, path + below, path + AnySegment, path + AnySegment + below}
	}
}

// listShapes returns the shapes of the templates below the API's context, and those where two overlap. So a gateway, which takes the
// most specific operation, finds one that knows of all routes that match a request. isWhole is false if there are too many.
func (a *api) listShapes() (shapes []string, isWhole bool) {
	everything := a.context + "/" + AnyRest
	known := map[string]bool{everything: true, a.context + "/": true}
	add := func(x, y string) {
		if shape, overlap := intersectShapes(x, y); overlap && !known[shape] {
			known[shape] = true
			shapes = append(shapes, shape)
		}
	}

	for _, r := range a.routes {
		for _, shape := range r.listShapes() {
			add(shape, everything)
		}
	}
	for i := 0; i < len(shapes); i++ {
		if len(shapes) > maxShapes {
			return nil, false
		}
		for _, earlier := range shapes[:i] {
			add(shapes[i], earlier)
		}
	}

	return slices.DeleteFunc(shapes, func(shape string) bool {
		return slices.ContainsFunc(a.routes, func(r *Route) bool { // that has an API of its own
			return len(r.context()) > len(a.context) && match.IsBelow(shape, r.context())
		})
	}), true
}

// intersectShapes returns the shape of the requests that fit both shapes.
func intersectShapes(x, y string) (shape string, overlap bool) {
	left, right := strings.Split(x, "/"), strings.Split(y, "/")
	var common []string
	for i := range min(len(left), len(right)) {
		switch {
		case left[i] == AnyRest:
			return strings.Join(append(common, right[i:]...), "/"), true
		case right[i] == AnyRest:
			return strings.Join(append(common, left[i:]...), "/"), true
		case coversSegment(left[i], right[i]):
			common = append(common, right[i])
		case coversSegment(right[i], left[i]):
			common = append(common, left[i])
		default:
			return "", false
		}
	}
	return strings.Join(common, "/"), len(left) == len(right)
}

func coversSegment(wide, narrow string) bool {
	switch {
	case wide == AnySegment:
		return narrow != ""
	case strings.Contains(wide, AnySegment):
		return compileTemplate(wide, true).MatchString(narrow)
	}
	return wide == narrow
}
