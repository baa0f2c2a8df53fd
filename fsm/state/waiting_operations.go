package state

import "slices"

// A developer's list of operations counts whole, or waits whole (ADR 25). In doubt it waits.

// operationsWait reports whether a list that the API's developer has written needs an administrator. hasCredential says that
// a gateway gives the API's backend a credential.
func (a *API) operationsWait(written []*Operation, hasCredential bool) bool {
	before, after := indexOperations(a.GetOperations()), indexOperations(written)
	scopes := a.AllScopes()
	needsNewScope := func(o *Operation) bool { return hasScopeBeyond(o.allScopes(), scopes) }
	if slices.ContainsFunc(written, needsNewScope) || mayMakePublic(before, after) {
		return true
	}

	own := slices.Sorted(slices.Values(a.GetClosedByDeveloper()))
	staysClosed := func(o *Operation) bool {
		_, isHers := slices.BinarySearch(own, o.Key())
		return o.GetClosed() && (hasCredential || !isHers)
	}
	closed := slices.DeleteFunc(slices.Clone(a.GetOperations()), func(o *Operation) bool { return !staysClosed(o) })
	return mayOpen(closed, before, after) || hasCredential && mayReachMore(before, after)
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
