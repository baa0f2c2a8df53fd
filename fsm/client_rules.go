package fsm

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
)

// detachRules takes a deleted client out of the trusted issuers and disables its cross-app rules, so that whoever gets the
// same ID inherits nothing. A client by document is the same one when it returns.
func (s step) detachRules(c *state.Client) {
	if c.HasDocument() {
		return
	}
	for _, old := range s.TrustedIssuers(c.GetTenant()) {
		if next := withoutClient(old, c.GetId()); next != nil {
			next.Generation = s.index
			s.PutTrustedIssuer(next)
		}
	}
	rules, err := s.CrossAppRulesOf(c.GetTenant(), c.GetId())
	s.Fail(err)
	for _, rule := range rules {
		rule.Disabled, rule.Generation = true, s.index
		s.PutCrossAppRule(rule, rule)
	}
}

// withoutClient returns a copy of an issuer in which a client is marked as deleted, or nil if it does not name that client. The
// entries stay, because an empty list allows every client, and the JWTs of a removed rule would go to the next one.
func withoutClient(old *state.TrustedIssuer, id string) *state.TrustedIssuer {
	if old.GetClientId() != id && !old.HasRuleFor(id) && !slices.Contains(old.GetClients(), id) {
		return nil
	}
	mark := func(named string) string {
		if named == id {
			return state.DeletedClientID(id)
		}
		return named
	}
	next := cloneOf(old)
	next.ClientId, next.Clients = mark(old.GetClientId()), nil
	for _, rule := range next.GetClientMapping() {
		rule.ClientId = mark(rule.GetClientId())
	}
	for _, named := range old.GetClients() {
		if !slices.Contains(next.GetClients(), mark(named)) {
			next.Clients = append(next.Clients, mark(named))
		}
	}
	return next
}

// detachRemovedClients is detachRules for the clients that a merge removes, or replaces with an earlier one of the same ID.
func (r *rewrite) detachRemovedClients() error {
	table := tableOf[*state.Client]()
	return table.EachPair(r.backup, r.running, func(pair state.RowPair) error {
		if r.plan.Exact || !pair.Differs() || !r.continues(table.TenantOf(pair.Key)) {
			return nil
		}
		_, newer, err := decodePair(table, pair)
		if err != nil || !exists(newer) {
			return err
		}
		c := newer.(*state.Client)
		if restored, ok := r.Client(c.GetTenant(), c.GetId()); restored.GetCreatedAt() != c.GetCreatedAt() {
			r.detachRules(c)
			if ok {
				r.warn("the client %q of the tenant %q replaces a later one, and gets none of its rules, applications, APIs or scopes",
					c.GetId(), c.GetTenant())
			}
		}
		return nil
	})
}

// warnOfDetachedIssuers names the trusted issuers that a deleted client of the backup comes back without.
func (p *recordPlan) warnOfDetachedIssuers(id string) {
	for _, i := range p.running.TrustedIssuers(p.tenant) {
		if withoutClient(i, state.DeletedClientID(id)) != nil {
			p.warn("the trusted issuer %q has the client %q marked as deleted; name it there again if it should use that issuer", i.RecordName(), id)
		}
	}
}
