package state

import "slices"

// IsOffline reports whether the API admits nobody, because it is disabled, has never been confirmed, or still lacks the blocks of
// its earlier version.
func (a *API) IsOffline() bool { return !a.holdsRoutes() || a.GetCopying() }

func (a *API) holdsRoutes() bool { return !a.GetDisabled() && !a.GetUnconfirmed() }

// AudiencesInForce returns the API's normalized audiences, or none while it has never been confirmed. So a new version does not keep
// the callers of the old one from their tokens before that. A deleted API has none either.
func (a *API) AudiencesInForce() []string {
	if a.GetUnconfirmed() || a.GetDeleting() {
		return nil
	}
	return a.GetNormalAudience()
}

// AwaitsConfirmation reports whether an administrator has yet to confirm the API, or its draft.
func (a *API) AwaitsConfirmation() bool { return a.GetUnconfirmed() || a.GetDraft() != nil }

// AwaitsSubscribers reports whether the API succeeds another whose subscriptions it has yet to get.
func (a *API) AwaitsSubscribers() bool {
	return a.GetSucceeds() != "" && a.GetSucceeds() != a.GetCopiedFrom()
}

// Accepts reports whether the API takes the tokens of the key manager with this ID, which is 0 for the built-in one.
func (a *API) Accepts(manager uint64) bool {
	return a.GetEveryKeyManager() || slices.ContainsFunc(a.GetKeyManagers(), func(ref *KeyManagerRef) bool { return ref.GetId() == manager })
}

// IsConfirmedFor reports whether Keyraft may give the API's audiences and scopes to clients at another server. All tenants share
// these names at a global key manager, so there an operator must have confirmed them.
func (a *API) IsConfirmedFor(m *KeyManager) bool {
	if m.GetGlobal() {
		return slices.Contains(a.GetConfirmedFor(), m.GetId())
	}
	return !a.GetUnconfirmed()
}

// HasNamesBeyond reports whether the API has an audience or a scope that other, which may be nil, lacks.
func (a *API) HasNamesBeyond(other *API) bool {
	added := func(audience string) bool { return !slices.Contains(other.GetAudience(), audience) }
	return slices.ContainsFunc(a.GetAudience(), added) || hasScopeBeyond(a.AllScopes(), other.AllScopes())
}

// hasScopeBeyond reports whether one of the scopes is not in known, which must be sorted.
func hasScopeBeyond(scopes, known []string) bool {
	return slices.ContainsFunc(scopes, func(name string) bool {
		_, isKnown := slices.BinarySearch(known, name)
		return !isKnown
	})
}

// AwaitsConfirmationFor reports whether the API takes the tokens of another server, and has an audience or a scope that is not
// confirmed for it.
func (a *API) AwaitsConfirmationFor(m *KeyManager) bool {
	if m.GetName() == ResidentKeyManager || !a.Accepts(m.GetId()) || a.IsConfirmedFor(m) {
		return false
	}
	return len(a.GetAudience())+len(a.AllScopes()) > 0
}
