package state

import "slices"

// A developer's list of operations counts whole, or waits whole (ADR 25). In doubt it waits.

// operationsWait reports whether a list that the API's developer has written needs an administrator. hasCredential says that
// a gateway gives the API's backend a credential.
func (a *API) operationsWait(written []*Operation, hasCredential bool) bool {
	before, after := indexOperations(a.GetOperations()), indexOperations(written)
	scopes := a.AllScopes()
	needsNewScope := func(o *Operation) bool { return hasScopeBeyond(o.allScopes(), scopes) }
	if slices.ContainsFunc(written, needsNewScope) || mayMakePublic(before, after) || mayPassBudget(before, after) {
		return true
	}

	own := slices.Sorted(slices.Values(a.GetClosedByDeveloper()))
	staysClosed := func(o *Operation) bool {
		_, isHers := slices.BinarySearch(own, o.Key())
		return o.GetClosed() && (hasCredential || !isHers)
	}
	closed := slices.DeleteFunc(slices.Clone(a.GetOperations()), func(o *Operation) bool { return !staysClosed(o) })
	return mayOpen(closed, before, after) || hasCredential && (mayReachMore(before, after) || mayNeedLess(before, after))
}

func (o *Operation) isPublic() bool { return o.GetPublic() && !o.GetClosed() }

// isOpen reports whether an operation, which may be nil, lets any request through.
func (o *Operation) isOpen() bool { return o != nil && !o.GetClosed() }

func (index operationIndex) has(fits func(*Operation) bool) bool {
	return slices.ContainsFunc(index, func(o keyedOperation) bool { return fits(o.operation) })
}

// hasPaths is false for an API that allows every path.
func (index operationIndex) hasPaths() bool {
	return len(index) > 0 && index[0].operation.GetPath() != ""
}

// mayMakePublic reports whether a request may need a credential by the list before, but not by the list after. Which requests a
// dropped guard hands to a public operation depends on how gateways read paths, so each counts.
func mayMakePublic(before, after operationIndex) bool {
	opensMore := func(o *Operation) bool {
		was := before.find(o.Key())
		lifts := was.GetNoWebsocket() && !o.GetNoWebsocket() || was.GetWithoutSlash() && !o.GetWithoutSlash()
		return o.isPublic() && (!was.isPublic() || lifts)
	}
	if after.has(opensMore) {
		return true
	}

	allowsUpgrade := after.has(func(o *Operation) bool { return o.isPublic() && !o.GetNoWebsocket() })
	dropsGuard := func(was *Operation) bool {
		isGuard := !was.isPublic() || was.GetNoWebsocket() && allowsUpgrade
		next := after.find(was.Key())
		return was.GetPath() != "" && isGuard && (next == nil || next.GetWithoutSlash() && !was.GetWithoutSlash())
	}
	return after.has((*Operation).isPublic) && before.has(dropsGuard)
}

// mayPassBudget reports whether a request may be beyond the budget by the list after, but not by the list before. As with a public
// operation, a marked one may get the requests of any that is dropped.
func mayPassBudget(before, after operationIndex) bool {
	gainsMark := func(o *Operation) bool { return o.GetBeyondBudget() && !before.find(o.Key()).GetBeyondBudget() }
	isDropped := func(was *Operation) bool { return !was.GetBeyondBudget() && after.find(was.Key()) == nil }
	return after.has(gainsMark) || after.has((*Operation).GetBeyondBudget) && before.has(isDropped)
}

// mayOpen reports whether the list after may let a request through that one of the closed operations of the list before refuses.
func mayOpen(closed []*Operation, before, after operationIndex) bool {
	lifted := func(was *Operation) bool {
		next := after.find(was.Key())
		return !next.GetClosed() || next.GetWithoutSlash() && !was.GetWithoutSlash()
	}
	if slices.ContainsFunc(closed, lifted) {
		return true
	}

	paths := newPatternSet(closed, (*Operation).GetClosed)
	return len(closed) > 0 && after.has(func(o *Operation) bool {
		switch {
		case o.GetClosed() || before.find(o.Key()).isOpen():
			return false
		case o.GetPath() == "":
			return len(paths.patterns) < len(closed) // an MCP rule is closed
		}
		return paths.hasGuardedBy(patternOf(o))
	})
}

// mayReachMore reports whether the list after may let requests through for which the list before has no operation.
func mayReachMore(before, after operationIndex) bool {
	if !before.hasPaths() {
		return false
	}
	return !after.hasPaths() || after.has(func(o *Operation) bool {
		wider := before.findNearest(o)
		return o.GetPath() != "" && o.isOpen() && (!wider.isOpen() || wider.GetWithoutSlash() && !o.GetWithoutSlash())
	})
}

// mayNeedLess reports whether the list after may ask less of some request's token than the list before.
func mayNeedLess(before, after operationIndex) bool {
	var restricted, mcpRules []*Operation
	for _, was := range before {
		if o := was.operation; o.isOpen() && (o.GetUsersOnly() || len(o.listSufficientScopes()) > 0) {
			restricted = append(restricted, o)
			if o.GetPath() == "" {
				mcpRules = append(mcpRules, o)
			}
		}
	}
	if slices.ContainsFunc(mcpRules, func(was *Operation) bool { return after.find(was.Key()) == nil }) {
		return true
	}

	guards := newPatternSet(restricted, (*Operation).isOpen)
	return after.has(func(o *Operation) bool {
		was := before.find(o.Key())
		switch {
		case !o.isOpen():
			return false
		case was.isOpen() && o.needsLessThan(was):
			return true
		case o.GetPath() == "":
			return was == nil && slices.ContainsFunc(mcpRules, o.needsLessThan)
		}

		own := patternOf(o)
		return guards.has(func(guard operationPattern) bool {
			if !guard.overlaps(own) || !o.needsLessThan(guard.operation) {
				return false
			}
			if after.find(guard.operation.Key()) == nil {
				return was == nil || !own.precedes(guard)
			}
			return was == nil && !guard.precedes(own)
		})
	})
}

// listSufficientScopes returns the sets of scopes of which a token needs one. It is empty if it needs no scope.
func (o *Operation) listSufficientScopes() (sets [][]string) {
	if o.GetPath() == "" && len(o.GetScopes()) > 0 { // an MCP rule needs all of its scopes
		return [][]string{o.GetScopes()}
	}
	for _, scope := range o.GetScopes() {
		sets = append(sets, []string{scope})
	}
	return append(sets, o.ListScopeSets()...)
}

// needsLessThan reports whether some token passes o, but not other.
func (o *Operation) needsLessThan(other *Operation) bool {
	if other.GetUsersOnly() && !o.GetUsersOnly() {
		return true
	}

	mine, theirs := o.listSufficientScopes(), other.listSufficientScopes()
	failsOther := func(held []string) bool {
		held = slices.Sorted(slices.Values(held))
		return !slices.ContainsFunc(theirs, func(needed []string) bool { return !hasScopeBeyond(needed, held) })
	}
	return len(theirs) > 0 && (len(mine) == 0 || slices.ContainsFunc(mine, failsOther))
}

// ListClosedByDeveloper returns ClosedByDeveloper for next, which replaces the API a. That may be nil. byDeveloper says whether she
// has put next's operations in force by herself.
func (a *API) ListClosedByDeveloper(next *API, byDeveloper bool) (keys []string) {
	before, own := indexOperations(a.GetOperations()), slices.Sorted(slices.Values(a.GetClosedByDeveloper()))
	for _, o := range next.GetOperations() {
		if !o.GetClosed() {
			continue
		}
		_, wasHers := slices.BinarySearch(own, o.Key())
		if wasHers || byDeveloper && !before.find(o.Key()).GetClosed() {
			keys = append(keys, o.Key())
		}
	}
	return keys
}
