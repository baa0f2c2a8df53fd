package state

import "slices"

// ScopesAt returns those of an API's scopes that the terms are for. A nil t is for none.
func (t *Terms) ScopesAt(api *API) []string {
	if t == nil {
		return nil
	}

	all := api.SubscribableScopes()
	if !t.NamesScopes() {
		all = slices.DeleteFunc(all, func(name string) bool { return slices.Contains(api.GetAssignedScopes(), name) })
	}
	if !t.GetLimited() {
		return all
	}
	return slices.DeleteFunc(slices.Clone(t.GetScopes()), func(name string) bool { // in the order in which they were named
		_, found := slices.BinarySearch(all, name)
		return !found
	})
}

// NamesScopes reports whether somebody has chosen the scopes of the terms, which may be nil, instead of taking all of the API's.
func (t *Terms) NamesScopes() bool { return t.GetLimited() && !t.GetUnnamed() }

// ScopesBeyond returns the API's scopes that t is for, and other is not. Either may be nil.
func (t *Terms) ScopesBeyond(api *API, other *Terms) []string {
	given := other.ScopesAt(api)
	return slices.DeleteFunc(t.ScopesAt(api), func(name string) bool { return slices.Contains(given, name) })
}

// HasProduction reports whether the terms, which may be nil, are for production keys.
func (t *Terms) HasProduction() bool { return t != nil && !t.GetSandboxOnly() }

// Covers reports whether t is for every key type and every present scope of the API that other is for. Either may be nil.
func (t *Terms) Covers(api *API, other *Terms) bool {
	switch {
	case other == nil:
		return true
	case t == nil, other.HasProduction() && !t.HasProduction():
		return false
	}
	return len(other.ScopesBeyond(api, t)) == 0
}

// With returns the terms that are for everything in t and in more. Either may be nil, and the result may be one of them.
func (t *Terms) With(api *API, more *Terms) *Terms {
	if t == nil {
		return more
	}
	if more == nil {
		return t
	}

	sum := &Terms{SandboxOnly: t.GetSandboxOnly() && more.GetSandboxOnly()}
	scopes := append(t.ScopesAt(api), more.ScopesBeyond(api, t)...)
	followsAPI := !t.GetLimited() || !more.GetLimited()
	if followsAPI && len(scopes) == len(sum.ScopesAt(api)) {
		return sum
	}

	sum.Limited = true
	sum.Scopes = scopes
	isAssigned := func(name string) bool { return slices.Contains(api.GetAssignedScopes(), name) }
	sum.Unnamed = t.GetUnnamed() && !slices.ContainsFunc(scopes, isAssigned)
	return sum
}
