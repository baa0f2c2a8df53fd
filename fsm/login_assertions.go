package fsm

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
)

// stopLoginAssertions refuses the assertions of a user's logins up to issuedBefore (Unix seconds), or up to now if that is 0. Her
// record says the same, but it goes with her deletion, or with a restore of an older backup. It reads her links, so call it before
// they are removed.
func (s step) stopLoginAssertions(u *state.User, issuedBefore int64) {
	tenant := u.GetTenant()
	if !slices.ContainsFunc(s.IdentityProviders(tenant), (*state.IdentityProvider).TakesAssertions) {
		return
	}

	for _, link := range s.KeysAtProviders(u, s.CredentialsOf(tenant, u.GetId()), nil) {
		if link.Subject != "" && s.IdentityProviderByID(tenant, link.Provider).TakesAssertions() {
			marker := state.UnlinkingMarker(state.LinkedAccountID(link.Provider, link.Subject))
			s.NoteEndedLogins(tenant, marker, cmp.Or(issuedBefore, s.now/1000), state.KeptForGood)
			s.endFormerMarker(tenant, marker, issuedBefore)
		}
	}
}

// unlistAssertionClient takes a deleted client off the providers' assertion_clients.
func (s step) unlistAssertionClient(c *state.Client) {
	for _, p := range s.IdentityProviders(c.GetTenant()) {
		if slices.Contains(p.GetAssertionClients(), c.GetId()) {
			next := cloneOf(p)
			next.AssertionClients = without(p.GetAssertionClients(), []string{c.GetId()})
			next.Generation = s.index
			s.PutIdentityProvider(next)
		}
	}
}

// assertionParts returns the places that unlistAssertionClient takes from a client.
func (s step) assertionParts(c *state.Client) (parts []*state.BinPart) {
	for _, p := range s.IdentityProviders(c.GetTenant()) {
		if slices.Contains(p.GetAssertionClients(), c.GetId()) {
			place := &state.AssertionPlace{ClientId: c.GetId(), Provider: p.GetName(), ProviderId: p.GetId()}
			parts = append(parts, &state.BinPart{AssertionPlace: place})
		}
	}
	return parts
}

// returnToProvider gives a client its place in assertion_clients back. The provider may be in the bin by now.
func (s step) returnToProvider(c *state.Client, place *state.AssertionPlace) {
	relist := func(p *state.IdentityProvider) bool {
		if p == nil || p.GetId() != place.GetProviderId() || slices.Contains(p.GetAssertionClients(), c.GetId()) {
			return false
		}
		p.AssertionClients = append(p.AssertionClients, c.GetId())
		return true
	}

	name := place.GetProvider()
	if old := s.IdentityProvider(c.GetTenant(), name); old != nil {
		if next := cloneOf(old); relist(next) {
			next.Generation = s.index
			s.PutIdentityProvider(next)
		}
	}
	for _, e := range s.BinEntries(c.GetTenant(), state.BinIdentityProvider, name) {
		if relist(e.GetIdentityProvider()) {
			s.RewriteInBin(e)
		}
	}
}
