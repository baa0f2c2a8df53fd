package apiimport

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/internal/match"
)

// EarlierVersion is the API that an imported one succeeds.
type EarlierVersion struct {
	Operations []match.Operation
	Baseline   []byte // from its last import
}

func nameOperation(r match.Operation) string { return cmp.Or(r.Method, "*") + " " + r.Path }

// keepRestrictions undoes for a new version what would open an operation that somebody has closed, deleted or guarded by hand at the
// earlier one. A guard yields to a document that has changed that operation too.
func (m *merger) keepRestrictions(earlier *EarlierVersion) {
	imported := parseBaseline(earlier.Baseline)
	asImported := func(r match.Operation) bool { return imported[hash(keyOf(r.Method, r.Path))] == hash(Describe(r)) }
	table := newRuleTable(earlier.Operations)

	var kept []match.Operation
	byHand, isInDocument := map[string]string{}, map[string]bool{} // the first has the rule that stays, by the operation's name
	for _, wanted := range m.Operations {
		key := keyOf(wanted.Method, wanted.Path)
		isInDocument[key] = true
		own, hasOwn := table.byKey[key]
		closing, isClosed := table.findClosing(wanted)

		stays := wanted
		switch {
		case isClosed && !asImported(closing):
			stays = match.Operation{Method: wanted.Method, Path: wanted.Path, Closed: true}
		case !hasOwn && imported[hash(key)] != "":
			stays = match.Operation{}
		case hasOwn && asImported(wanted) && (own.UsersOnly || len(own.Scopes)+len(own.ScopeSets) > 0 || wanted.Public && !own.Public):
			stays = own
		}
		if Describe(stays) == Describe(wanted) {
			stays = wanted
		} else {
			byHand[nameOperation(wanted)] = Describe(stays)
		}
		if stays.Path != "" {
			kept = append(kept, stays)
		}
	}

	for i, change := range m.Changes {
		if before, isKept := byHand[change.Name]; isKept && change.Kind == "operation" {
			m.Changes[i].Action, m.Changes[i].Before = "keep", before
		}
	}
	for _, r := range table.closed { // a wider operation of the document may reach its requests
		if !isInDocument[keyOf(r.Method, r.Path)] && !asImported(r) && !isForAll(r) {
			kept = append(kept, r)
			m.Changes = append(m.Changes, Change{Action: "keep", Kind: "operation", Name: nameOperation(r), Before: Describe(r)})
		}
	}
	m.Operations = kept
}

// ListReopened returns the names of the operations that are closed in earlier, and whose requests next lets pass.
func ListReopened(earlier, next []match.Operation) (names []string) {
	before, after := newRuleTable(earlier), newRuleTable(next)
	for _, r := range next {
		if _, wasClosed := before.findClosing(r); wasClosed && !r.Closed && r.Path != "" {
			names = append(names, nameOperation(r))
		}
	}

	for _, r := range before.closed {
		_, isNamed := after.byKey[keyOf(r.Method, r.Path)]
		_, isClosed := after.findClosing(r)
		if !isNamed && !isClosed && (len(next) == 0 || slices.ContainsFunc(next, func(wider match.Operation) bool { return covers(wider, r) })) {
			names = append(names, nameOperation(r))
		}
	}
	return names
}

// ruleTable finds the operation of an API that decides about the requests of another API's.
type ruleTable struct {
	byKey  map[string]match.Operation
	closed []match.Operation
	open   []match.Operation
}

func newRuleTable(all []match.Operation) ruleTable {
	t := ruleTable{byKey: map[string]match.Operation{}}
	for _, r := range all {
		switch {
		case r.Path == "": // an MCP rule
			continue
		case r.Closed:
			t.closed = append(t.closed, r)
		default:
			t.open = append(t.open, r)
		}
		t.byKey[keyOf(r.Method, r.Path)] = r
	}
	return t
}

// findClosing returns the closed operation that refuses all requests of r, if there is one. One for every method and path only says
// what holds anyway for an operation that is not listed, so it closes none in particular.
func (t ruleTable) findClosing(r match.Operation) (closing match.Operation, isClosed bool) {
	if own, hasOwn := t.byKey[keyOf(r.Method, r.Path)]; hasOwn {
		return own, own.Closed
	}

	for _, closed := range t.closed {
		isException := func(open match.Operation) bool { return covers(open, r) && covers(closed, open) }
		if !isForAll(closed) && covers(closed, r) && !slices.ContainsFunc(t.open, isException) {
			return closed, true
		}
	}
	return match.Operation{}, false
}

func isForAll(r match.Operation) bool { return r.Method == "" && r.Path == "/*" }

func covers(wider, r match.Operation) bool {
	return (wider.Method == "" || wider.Method == r.Method) && parsePattern(wider.Path).covers(parsePattern(r.Path))
}
