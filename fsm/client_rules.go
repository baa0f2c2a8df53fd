package fsm

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
)

// detachClients takes from deleted clients what was given to their IDs, so that whoever gets the same ID inherits nothing.
// A client by document is the same one when it returns.
func (s step) detachClients(deleted []*state.Client) {
	deleted = slices.DeleteFunc(deleted, func(c *state.Client) bool { return c.HasDocument() || !s.isLive(c.GetTenant()) })
	for _, c := range deleted {
		// The entries stay, because an empty list allows every client, and the JWTs of a removed rule would go to the next one.
		for _, issuer := range s.TrustedIssuers(c.GetTenant()) {
			s.renameInIssuer(issuer, c.GetId(), state.DeletedClientID(c.GetId()))
		}
		s.unlistAssertionClient(c)
		s.unsubscribeURL(c.GetTenant(), c.GetId())
		s.disableCrossAppRules(c.GetTenant(), c.GetId())
	}
}

func (s step) disableCrossAppRules(tenant, client string) {
	for _, name := range s.LookUp(tenant, state.CrossAppRulesByClient, client) {
		rule := s.CrossAppRule(tenant, name)
		if rule != nil {
			rule.Disabled = true
			rule.Generation = s.index
			s.PutCrossAppRule(rule, rule)
		}
	}
}

// unsubscribeURL leaves only its blocks to a client ID that is a URL. Such an ID can have subscriptions without a client,
// so they would pass to whoever publishes a document there.
func (s step) unsubscribeURL(tenant, client string) {
	if state.DocumentHost(client) == "" {
		return
	}
	all := s.SubscriptionsOf(tenant, subscription.OfClient(0, client))
	for _, old := range slices.DeleteFunc(all, (*state.Subscription).IsBlock) {
		s.dropSubscription(old)
	}
}

func namesClient(i *state.TrustedIssuer, id string) bool {
	return i.GetClientId() == id || i.HasRuleFor(id) || slices.Contains(i.GetClients(), id)
}

// renameInIssuer replaces a client ID wherever a trusted issuer names it.
func (s step) renameInIssuer(old *state.TrustedIssuer, from, to string) {
	if !namesClient(old, from) {
		return
	}
	rename := func(named string) string {
		if named == from {
			return to
		}
		return named
	}
	next := cloneOf(old)
	next.ClientId = rename(old.GetClientId())
	next.Clients = nil
	next.Generation = s.index
	for _, rule := range next.GetClientMapping() {
		rule.ClientId = rename(rule.GetClientId())
	}
	for _, named := range old.GetClients() {
		if !slices.Contains(next.GetClients(), rename(named)) {
			next.Clients = append(next.Clients, rename(named))
		}
	}
	s.PutTrustedIssuer(next)
}
