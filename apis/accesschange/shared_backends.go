package accesschange

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
)

// A new API or version is a grant, and needs no yes for its own sake. It does if it is a way round the rules of another.

// confirmSharedBackend adds the APIs that guard what a written one now serves, from the very same backend, to callers without a
// subscription. old may be nil.
func (x *comparison) confirmSharedBackend(old, next *state.API) error {
	if mountOf(next, false).Backend == nil || next.GetBackend() == old.GetBackend() && next.ExpandedContext() == old.ExpandedContext() {
		return nil
	}
	served, err := x.after.listServed()
	if err != nil {
		return err
	}

	for _, api := range served {
		isShared := sharesServer(api, next) && listBackendPaths(mountOf(api, false))[0] == listBackendPaths(mountOf(next, false))[0]
		if api.GetName() == next.GetName() || !isShared || !admitsMore(next, api) {
			continue
		}
		r, err := x.compareRules(api, next)
		if err != nil {
			return err
		}

		opens := func(op sample) bool {
			losesSubscription := next.IsOpen() && !api.IsOpen() && r.after.knows(op)
			return r.before.knows(op) && !r.before.rules.IsPublic(op.request) && (losesSubscription || r.after.rules.IsPublic(op.request))
		}
		if r != nil && slices.ContainsFunc(slices.Concat(r.samples, r.after.public), opens) {
			x.confirm(Confirmation{Reason: pathOpens, Kind: state.BinAPI, Name: next.GetName(), About: x.nameToAdmin(api)})
		}
	}
	return nil
}

// confirmReopenedByVersion adds an operation that is closed at an API, and open at the version which now succeeds it. Each may be nil.
func (x *comparison) confirmReopenedByVersion(old, next *state.API) error {
	if next.GetSucceeds() == "" || next.GetSucceeds() == old.GetSucceeds() {
		return nil
	}
	earlier, err := x.after.readAPI(next.GetSucceeds())
	if earlier == nil {
		return err
	}

	r, err := x.compareRules(earlier, next)
	if r == nil || err != nil {
		return err
	}
	if op, reopens := r.findReopened(); reopens {
		x.confirm(Confirmation{Reason: operationOpens, Kind: state.BinAPI, Name: next.GetName(), About: op.operation})
	}
	return nil
}

// compareRules treats one API as a revision of another. The result is nil if that is not in force.
func (x *comparison) compareRules(other, next *state.API) (*revision, error) {
	before, err := x.after.newVersion(other)
	if err != nil {
		return nil, err
	}
	after, err := x.after.newVersion(next)
	if err != nil {
		return nil, err
	}
	return newRevision(&apiPair{before: before, after: after})
}
