package apiimport

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/match"
)

var (
	// spanningVariable matches a parameter whose values may have slashes, such as {+name} or {name:.+}.
	spanningVariable = lazyregexp.New(`^\{[^:]*([+*/]|\.\.)|:.*([./^]|\\[SDW]|path)`)
	spanningTail     = lazyregexp.New(`/([^/]*(\*|<path:|\.\.\.|\.\+)).*`)
	// anySegment is what match.Shape writes for a parameter.
	anySegment = match.Shape("{id}")
)

// widenPath returns a path for all requests that some router would send to the document's path.
func widenPath(path string) string {
	path = oddVariable.ReplaceAllStringFunc(path, func(variable string) string {
		if spanningVariable.MatchString(variable) {
			return "*"
		}
		return "{id}"
	})
	path, _, _ = strings.Cut(variableRun.ReplaceAllString(path, "$1"), "#")
	path = slashes.ReplaceAllString(notRouted.ReplaceAllString(path, ""), "/")
	segments := strings.Split(spanningTail.ReplaceAllString(path, "/*"), "/")
	for i, segment := range segments {
		if match.FindForeignSyntax("/"+segment) >= 0 {
			segments[i] = "{id}"
		}
	}
	return strings.Join(segments, "/")
}

// pattern is a path in a form for comparing.
type pattern struct {
	segments []string // of match.Shape
	isOpen   bool     // any segments may follow
}

func parsePattern(path string) pattern {
	path, isOpen := strings.CutSuffix(path, "/*")
	return pattern{strings.Split(match.Shape(path), "/"), isOpen}
}

// overlaps reports whether a request may match both patterns. In doubt, it says yes.
func (p pattern) overlaps(other pattern) bool {
	if len(p.segments) > len(other.segments) {
		return other.overlaps(p)
	}
	if p.isOpen {
		other.segments = other.segments[:len(p.segments)]
	}
	return slices.EqualFunc(p.segments, other.segments, func(a, b string) bool {
		if !strings.Contains(a, anySegment) || !strings.Contains(b, anySegment) {
			return fitsEnds(a, b) || fitsEnds(b, a)
		}
		return strings.HasSuffix(a, endOf(b)) || strings.HasSuffix(b, endOf(a))
	})
}

func endOf(shape string) string { return shape[strings.LastIndex(shape, anySegment)+1:] }

// fitsEnds reports whether a segment has the texts before and after the parameters of a shape.
func fitsEnds(shape, segment string) bool {
	start, _, hasParameter := strings.Cut(shape, anySegment)
	if !hasParameter {
		return shape == segment
	}
	return strings.HasPrefix(segment, start) && strings.HasSuffix(segment, endOf(shape))
}

// covers reports whether p matches all requests that other does. In doubt, it says no.
func (p pattern) covers(other pattern) bool {
	if p.isOpen && len(other.segments) >= len(p.segments) {
		other = pattern{segments: other.segments[:len(p.segments)]}
	}
	return !other.isOpen && slices.EqualFunc(p.segments, other.segments, func(a, b string) bool { return a == b || a == anySegment })
}

func (p pattern) isSpecialCaseOf(other pattern) bool { return other.covers(p) && !p.covers(other) }

func (o *operation) sharesMethod(other *operation) bool {
	return o.method == other.method || o.method == "" || other.method == ""
}

// tightenOverlap adds the rules of the operations whose requests o gets because one of the two paths is not exact.
// meanings has the meant path of each of c.operations.
func (c *converter) tightenOverlap(o operation, meanings []pattern) rule {
	own := parsePattern(o.path)
	for i, meant := range meanings {
		other := &c.operations[i]
		exact := !o.isConstrained && !other.isNarrower
		if exact || !o.sharesMethod(other) {
			continue
		}
		if !o.at.spend(len(o.path) / 128) { // only long paths take time to compare
			break
		}
		if !own.overlaps(meant) {
			continue
		}

		takesTooMany := o.isConstrained && !meant.isSpecialCaseOf(own)
		getsMissed := other.isNarrower && other.meant != other.path && !own.isSpecialCaseOf(meant)
		if !takesTooMany && !getsMissed {
			continue
		}

		if both := o.and(o.at, other.rule); both.public != o.public || !slices.EqualFunc(both.sets, o.sets, slices.Equal) {
			o.at.note("this also gets requests for paths that were not converted exactly, so it has their requirements too")
			o.rule = both
		}
	}
	return o.rule
}
