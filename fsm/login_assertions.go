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
