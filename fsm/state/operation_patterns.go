package state

import (
	"net/url"
	"slices"
	"strings"
)

// This file tells whether an operation keeps requests from a public one. In doubt it says yes, which only makes a change wait.

// segmentKind lists the kinds of a path's segments in the order in which a gateway tries them.
type segmentKind int

const (
	endOfPath segmentKind = iota
	literalSegment
	partialSegment // {id}:cancel
	anySegment     // {id}
	restOfPath     // a final *
)

type patternSegment struct {
	kind segmentKind
	text string // decoded and in one case, since some backends ignore case
}

// operationPattern is an operation with its path in segments. The last is endOfPath or restOfPath.
type operationPattern struct {
	operation *Operation
	segments  []patternSegment
}

func patternOf(o *Operation) operationPattern {
	path, hasRest := strings.CutSuffix(pathParameter.ReplaceAllString(o.GetPath(), "{}"), "/*")

	p := operationPattern{operation: o}
	for text := range strings.FieldsFuncSeq(path, func(c rune) bool { return c == '/' }) {
		kind := literalSegment
		if text == "*" || text == "{}" {
			kind = anySegment
		} else if strings.Contains(text, "{") {
			kind = partialSegment
		}
		if decoded, err := url.PathUnescape(text); err == nil {
			text = decoded
		}
		p.segments = append(p.segments, patternSegment{kind, strings.ToLower(strings.ToUpper(text))})
	}

	last := patternSegment{kind: endOfPath}
	if hasRest {
		last.kind = restOfPath
	}
	p.segments = append(p.segments, last)
	return p
}

// overlaps reports whether some request may fit both patterns.
func (p operationPattern) overlaps(other operationPattern) bool {
	reads := func(method string) bool { return method == "GET" || method == "HEAD" }
	mine, theirs := p.operation.GetMethod(), other.operation.GetMethod()
	alike := mine == theirs || reads(mine) && reads(theirs)
	if !alike && mine != "" && theirs != "" {
		return false
	}

	for i := 0; ; i++ {
		switch a, b := p.segments[i], other.segments[i]; {
		case a.kind == restOfPath, b.kind == restOfPath:
			return true
		case a.kind == endOfPath, b.kind == endOfPath:
			return a.kind == b.kind
		case a.kind == literalSegment && b.kind == literalSegment && a.text != b.text:
			return false
		}
	}
}

// precedes reports whether p is sure to get the requests that fit both patterns.
func (p operationPattern) precedes(other operationPattern) bool {
	for i := range min(len(p.segments), len(other.segments)) {
		switch a, b := p.segments[i], other.segments[i]; {
		case a.kind != b.kind:
			return a.kind < b.kind
		case a.kind == partialSegment && a.text != b.text:
			return false
		}
	}

	mine, theirs := p.operation, other.operation
	return mine.GetPath() == theirs.GetPath() && mine.GetMethod() != "" && theirs.GetMethod() == ""
}

// guards reports whether p may get requests that would otherwise be those of public.
func (p operationPattern) guards(public operationPattern) bool {
	return p.overlaps(public) && !public.precedes(p)
}

// maxComparisons limits the work of a patternSet, which the state machine does. Beyond it, every search finds something.
const maxComparisons = 1 << 20

type patternSet struct {
	patterns    []operationPattern
	comparisons int
}

// newPatternSet returns the patterns of the wanted operations that have a path.
func newPatternSet(all []*Operation, isWanted func(*Operation) bool) *patternSet {
	set := &patternSet{}
	for _, o := range all {
		if o.GetPath() != "" && isWanted(o) {
			set.patterns = append(set.patterns, patternOf(o))
		}
	}
	return set
}

func (set *patternSet) has(fits func(operationPattern) bool) bool {
	set.comparisons += len(set.patterns)
	return set.comparisons > maxComparisons || slices.ContainsFunc(set.patterns, fits)
}

// hasGuardOf reports whether one of the set may keep some requests for o from the public operation wider.
func (set *patternSet) hasGuardOf(o, wider *Operation) bool {
	inner, outer := patternOf(o), patternOf(wider)
	return set.has(func(guard operationPattern) bool { return guard.overlaps(inner) && guard.guards(outer) })
}

// hasGuardedBy reports whether one of the set may get requests of guard, once that is gone.
func (set *patternSet) hasGuardedBy(guard operationPattern) bool { return set.has(guard.guards) }
