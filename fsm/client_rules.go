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
	var tenants []string
	for _, c := range deleted {
		s.markInIssuers(c.GetTenant(), c.GetId())
		s.unsubscribeURL(c.GetTenant(), c.GetId())
		tenants = append(tenants, c.GetTenant())
	}
	slices.Sort(tenants)
	for _, tenant := range slices.Compact(tenants) { // the rules are on disk, and many clients can expire at once
		s.disableCrossAppRules(tenant, deleted)
	}
}

func (s step) disableCrossAppRules(tenant string, deleted []*state.Client) {
	rules, err := s.CrossAppRules(tenant)
	s.Fail(err)
	for _, rule := range rules {
		isNamed := func(c *state.Client) bool {
			return c.GetTenant() == tenant && (c.GetId() == rule.GetClientId() || c.GetId() == rule.GetSsoClientId())
		}
		if slices.ContainsFunc(deleted, isNamed) {
			rule.Disabled, rule.Generation = true, s.index
			s.PutCrossAppRule(rule, rule)
		}
	}
}

func (s step) markInIssuers(tenant, client string) {
	for _, old := range s.TrustedIssuers(tenant) {
		if next := withoutClient(old, client); next != nil {
			next.Generation = s.index
			s.PutTrustedIssuer(next)
		}
	}
}

// unsubscribeURL leaves only its blocks to a client ID that is a URL. Such an ID can have subscriptions without a client,
// so they would pass to whoever publishes a document there.
func (s step) unsubscribeURL(tenant, client string) {
	if state.DocumentHost(client) == "" {
		return
	}
	all, err := s.SubscriptionsOf(tenant, subscription.OfClient(0, client))
	s.Fail(err)
	for _, old := range slices.DeleteFunc(all, (*state.Subscription).IsBlock) {
		s.dropSubscription(old)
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

// detachRemovedClients is detachClients for the clients that a merge removes, or replaces with an earlier one of the same ID.
func (r *rewrite) detachRemovedClients() error {
	table := tableOf[*state.Client]()
	var removed []*state.Client
	err := table.EachPair(r.backup, r.running, func(pair state.RowPair) error {
		if r.plan.Exact || !pair.Differs() || !r.continues(table.TenantOf(pair.Key)) {
			return nil
		}
		_, newer, err := decodePair(table, pair)
		if err != nil || !exists(newer) {
			return err
		}
		c := newer.(*state.Client)
		if restored, ok := r.Client(c.GetTenant(), c.GetId()); restored.GetCreatedAt() != c.GetCreatedAt() {
			removed = append(removed, c)
			if ok {
				r.warn("the client %q of the tenant %q replaces a later one, and gets none of its rules, applications, APIs or scopes",
					c.GetId(), c.GetTenant())
			}
		}
		return nil
	})
	r.detachClients(removed)
	return err
}

// hasLostClient reports whether a registered client of the backup was deleted, even if another one has its ID now.
func (p *recordPlan) hasLostClient(id string) bool {
	older, existed := p.backup.Client(p.tenant, id)
	newer, _ := p.running.Client(p.tenant, id)
	return existed && !older.HasDocument() && older.GetCreatedAt() != newer.GetCreatedAt()
}

// withoutLostClients does to a deleted issuer what the deletion of its clients has done to all others.
func (p *recordPlan) withoutLostClients(i *state.TrustedIssuer) *state.TrustedIssuer {
	named := append([]string{i.GetClientId()}, i.GetClients()...)
	for _, rule := range i.GetClientMapping() {
		named = append(named, rule.GetClientId())
	}
	for _, id := range named {
		if next := withoutClient(i, id); next != nil && p.hasLostClient(id) {
			p.warnOfMark(i, id)
			i = next
		}
	}
	return i
}

// warnOfDetachedIssuers names the trusted issuers that a deleted client of the backup comes back without.
func (p *recordPlan) warnOfDetachedIssuers(id string) {
	for _, i := range p.running.TrustedIssuers(p.tenant) {
		if withoutClient(i, state.DeletedClientID(id)) != nil {
			p.warnOfMark(i, id)
		}
	}
}

func (p *recordPlan) warnOfMark(i *state.TrustedIssuer, client string) {
	p.warn("the trusted issuer %q has the client %q marked as deleted; name it there again if it should use that issuer", i.RecordName(), client)
}
