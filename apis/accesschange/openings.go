package accesschange

import (
	"errors"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
)

// revision is an API that has been in force, before and after the writes. Both sides count as enabled, since enabling asks nothing:
// what opens in a disabled API is confirmed when it is written.
type revision struct {
	before, after *version
	unclosed      *version // before, if none of its operations were closed
	samples       []sample
	isChanged     bool
}

// newRevision returns nil for an API that is new or deleted.
func newRevision(p *apiPair) (*revision, error) {
	old, next := p.before.api, p.after.api
	if old == nil || next == nil || old.GetUnconfirmed() {
		return nil, nil
	}

	r := &revision{before: p.before, after: p.after, isChanged: !isHarmless(asEnabled(old), asEnabled(next))}
	var errBefore, errAfter, errUnclosed error
	if old.GetDisabled() {
		r.before, errBefore = p.before.newVersion(asEnabled(old))
	}
	if next.GetDisabled() {
		r.after, errAfter = p.after.newVersion(asEnabled(next))
	}

	r.unclosed = r.before
	if r.isChanged && slices.ContainsFunc(old.GetOperations(), (*state.Operation).GetClosed) {
		unclosed := proto.CloneOf(r.before.api)
		for _, op := range unclosed.GetOperations() {
			op.Closed = false
		}
		r.unclosed, errUnclosed = p.before.newVersion(unclosed)
	}

	r.samples = slices.Concat(r.before.guarded, r.after.guarded)
	return r, errors.Join(errBefore, errAfter, errUnclosed)
}

// knows reports whether a request would pass for a user who has all scopes.
func (s *version) knows(op sample) bool {
	_, passes := s.allows(rights{userScope: s.allScopes, forUser: true}, op)
	return passes
}

// findOpened returns the first operation that a caller could not call with the rights had, and can call with has, or nil.
// A grant covers a new operation that only reads one path.
func (r *revision) findOpened(had, has rights) *change {
	for _, op := range r.samples {
		if narrows(r.after, has, r.before, had, op) && !r.after.rules.IsPublic(op.request) && (!op.onlyReads() || r.unclosed.knows(op)) {
			return &change{Operation: op.operation}
		}
	}
	return nil
}

func (s sample) onlyReads() bool {
	method, path, _ := strings.Cut(s.operation, " ")
	return (method == "GET" || method == "HEAD") && !strings.HasSuffix(path, "/*")
}

// openings holds what a caller gains without having been granted it. Each may be nil.
type openings struct {
	byRules    *change // even if its rights had stayed
	byAnything *change
}

// findOpenings returns what opens for a caller whose rights before and after the writes are had and has.
func (p *apiPair) findOpenings(c caller, known []string, had, has rights) (_ openings, err error) {
	r := p.revision
	if r == nil {
		return openings{}, nil
	}
	if r.before != p.before || r.after != p.after {
		if !r.isChanged {
			return openings{}, nil
		}
		if has, err = r.after.findRights(c, known); err != nil {
			return openings{}, err
		}
		if had.refusal == apiDisabled { // a disabled API gives no scopes, so only its rules can be compared
			had = has
		}
	}

	found, ok := p.openings[[2]rights{had, has}]
	if !ok {
		found = r.compare(had, has)
		p.openings[[2]rights{had, has}] = found
	}
	return found, nil
}

func (r *revision) compare(had, has rights) (found openings) {
	switch {
	case has.refusal != "", isSwitchedOn(had.refusal):
	case had.refusal != "":
		if r.after.allowsAny(has) {
			found.byAnything = &change{}
		}
	case had == has && !r.isChanged:
	default:
		if found.byAnything = r.findOpened(had, has); found.byAnything != nil {
			found.byRules = r.findOpened(had, had)
		}
	}
	return found
}

// confirmOpenedRules adds what opens at an API for callers that it may not have yet.
func (x *comparison) confirmOpenedRules(pair *apiPair) {
	r := pair.revision
	if r == nil || !r.isChanged || r.after.api.HasEnded(r.after.now) {
		return
	}
	confirm := func(reason, about string) {
		x.confirm(Confirmation{Reason: reason, Kind: state.BinAPI, Name: pair.name, About: about})
	}

	hadEnded := r.before.api.HasEnded(r.before.now)
	all := slices.Concat(r.samples, r.after.public)
	for _, op := range all {
		if r.after.rules.IsPublic(op.request) && (hadEnded || !r.before.rules.IsPublic(op.request)) {
			x.add(&x.report.Gains, pair, anonymous, &change{Operation: op.operation})
			confirm(operationIsBared, op.operation)
			break
		}
	}

	if op, reopens := r.findReopened(); reopens {
		confirm(operationOpens, op.operation)
	}
	if r.after.api.IsOpen() && !r.before.api.IsOpen() {
		confirm(apiOpens, "")
	}
	if path, widens := findWiderBackend(r.before.api, r.after.api); widens {
		confirm(backendWidens, path+"/")
	}
}

// findReopened returns a request that only a closed operation has refused, and that passes now.
func (r *revision) findReopened() (_ sample, reopens bool) {
	for _, op := range slices.Concat(r.samples, r.after.public) {
		if !r.before.knows(op) && r.unclosed.knows(op) && r.after.knows(op) {
			return op, true
		}
	}
	return sample{}, false
}

// findWiderBackend returns the path of an API's backend, if that has moved up at the same server.
func findWiderBackend(old, next *state.API) (path string, widens bool) {
	if !sharesServer(old, next) {
		return "", false
	}
	from, to := listBackendPaths(mountOf(old, false))[0], listBackendPaths(mountOf(next, false))[0]
	return to, from != to && match.IsBelow(from, to)
}

// confirmOpenedScope adds a scope that only some users could get, and that all can get now.
func (x *comparison) confirmOpenedScope(name string) {
	next := x.after.v.Scope(x.tenant, name)
	if next != nil && len(next.GetRoles()) == 0 && len(x.before.v.Scope(x.tenant, name).GetRoles()) > 0 {
		x.confirm(Confirmation{Reason: scopeOpens, Kind: kindScope, Name: name})
	}
}
