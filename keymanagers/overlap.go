package keymanagers

import (
	"errors"
	"fmt"
	"regexp/syntax"
	"slices"
)

// tokenCharacters lists the characters allowed in a bearer token (RFC 6750 §2.1).
const tokenCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.~+/="

const (
	// maxProgram is the maximum number of instructions in a compiled pattern. It allows counted repetitions
	// of a few hundred characters.
	maxProgram = 1000
	// maxSteps limits the overlap search when a key manager is saved, to some tens of milliseconds.
	maxSteps = 2_000_000
)

// Errors for invalid token patterns.
var (
	errPattern   = errors.New("the pattern is not a valid RE2 pattern (https://github.com/google/re2/wiki/Syntax); look-around and backreferences are not supported")
	errLong      = fmt.Errorf("a pattern must have 1 to %d bytes, and counted repetitions of at most a few hundred characters", maxPattern)
	errEmpty     = errors.New("the pattern matches the empty text; a token is never empty")
	errNothing   = errors.New("the pattern matches no token: tokens consist of letters, digits and - _ . ~ + / =")
	errAssertion = errors.New("the whole token is always matched; use ^ and $ only at the ends, and don't use \\b")
	errCompare   = errors.New("the patterns are too large to be compared with those of the other key managers; make them simpler")
)

// program is a regular expression compiled to an automaton (NFA). It is used to find out whether two patterns
// can match the same token.
type program struct {
	inst []syntax.Inst
	next [][]uint32 // per instruction: the result of walkClosure
}

// parsePattern compiles an administrator's token pattern. It rejects patterns that match the empty string or
// no valid token.
func parsePattern(text string) (*program, error) {
	if text == "" || len(text) > maxPattern {
		return nil, errLong
	}
	p, err := compilePattern(text)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(p.next[p.start()], func(i uint32) bool { return p.inst[i].Op == syntax.InstMatch }) {
		return nil, errEmpty
	}
	budget := maxSteps
	if example, err := p.findOverlap(p, &budget); err != nil || example == "" {
		return nil, errors.Join(err, errNothing)
	}
	return p, nil
}

// compilePattern compiles a regular expression to an NFA. It ignores a leading ^ and a trailing $.
func compilePattern(text string) (*program, error) {
	re, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return nil, errPattern
	}
	compiled, err := syntax.Compile(trimAnchors(re).Simplify())
	if err != nil {
		return nil, errPattern
	}
	if len(compiled.Inst) > maxProgram {
		return nil, errLong
	}
	for _, i := range compiled.Inst {
		if i.Op == syntax.InstEmptyWidth {
			return nil, errAssertion
		}
	}
	// Append a jump to Start, so that the last instruction is the entry point.
	p := &program{inst: append(compiled.Inst, syntax.Inst{Op: syntax.InstNop, Out: uint32(compiled.Start)})}
	p.next = make([][]uint32, len(p.inst))
	for i := range p.inst {
		p.walkClosure(uint32(i), func(to uint32) { p.next[i] = append(p.next[i], to) })
	}
	return p, nil
}

func trimAnchors(re *syntax.Regexp) *syntax.Regexp {
	begins := func(op syntax.Op) bool { return op == syntax.OpBeginText || op == syntax.OpBeginLine }
	ends := func(op syntax.Op) bool { return op == syntax.OpEndText || op == syntax.OpEndLine }
	if re.Op != syntax.OpConcat {
		return re
	}
	if begins(re.Sub[0].Op) {
		re.Sub = re.Sub[1:]
	}
	if n := len(re.Sub); n > 0 && ends(re.Sub[n-1].Op) {
		re.Sub = re.Sub[:n-1]
	}
	if len(re.Sub) == 0 {
		return &syntax.Regexp{Op: syntax.OpEmptyMatch}
	}
	return re
}

func (p *program) start() uint32 { return uint32(len(p.inst) - 1) }

// walkClosure calls fn for each NFA character or match instruction reachable from i without reading input.
func (p *program) walkClosure(i uint32, fn func(uint32)) {
	seen := make([]bool, len(p.inst))
	var walk func(uint32)
	walk = func(i uint32) {
		if seen[i] {
			return
		}
		seen[i] = true
		switch p.inst[i].Op {
		case syntax.InstAlt, syntax.InstAltMatch:
			walk(p.inst[i].Out)
			walk(p.inst[i].Arg)
		case syntax.InstCapture, syntax.InstNop:
			walk(p.inst[i].Out)
		case syntax.InstFail:
		default:
			fn(i)
		}
	}
	walk(i)
}

// pair is one step in the search for a string that two regular expressions both match. a and b are the states
// of their NFAs after reading the same input. `with` is the byte that led here from the previous step.
type pair struct {
	a, b uint32
	from int // index of the pair before; -1: the start
	with byte
}

// findOverlap returns the shortest string that both regular expressions p and q match, or "" if there is
// none. Each search step decrements budget, and the search fails with an error when budget runs out.
func (p *program) findOverlap(q *program, budget *int) (string, error) {
	seen := make([]bool, len(p.inst)*len(q.inst))
	queue := []pair{{p.start(), q.start(), -1, 0}}
	for n := 0; n < len(queue); n++ {
		at := queue[n]
		for _, a := range p.next[at.a] {
			for _, b := range q.next[at.b] {
				if *budget--; *budget < 0 {
					return "", errCompare
				}
				x, y := &p.inst[a], &q.inst[b]
				if x.Op == syntax.InstMatch && y.Op == syntax.InstMatch {
					return buildExample(queue, n), nil
				}
				if x.Op == syntax.InstMatch || y.Op == syntax.InstMatch || seen[int(x.Out)*len(q.inst)+int(y.Out)] {
					continue
				}
				if c := sharedChar(x, y); c != 0 {
					seen[int(x.Out)*len(q.inst)+int(y.Out)] = true
					queue = append(queue, pair{x.Out, y.Out, n, c})
				}
			}
		}
	}
	return "", nil
}

// sharedChar returns a character that both compiled regexp instructions x and y accept and that is valid in a
// bearer token. It returns 0 if there is none.
func sharedChar(x, y *syntax.Inst) byte {
	for i := range len(tokenCharacters) {
		if c := rune(tokenCharacters[i]); x.MatchRune(c) && y.MatchRune(c) {
			return tokenCharacters[i]
		}
	}
	return 0
}

func buildExample(queue []pair, n int) string {
	var out []byte
	for ; queue[n].from >= 0; n = queue[n].from {
		out = append(out, queue[n].with)
	}
	slices.Reverse(out)
	return string(out)
}
