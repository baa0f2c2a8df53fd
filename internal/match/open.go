package match

import "slices"

// OpenTo names the other key managers whose every client may call an open API.
type OpenTo struct {
	KeyManagerIDs []uint64 `json:"key_manager_ids,omitempty"`
}

// stranger describes a client of another key manager that is no key of the tenant's applications. It is zero for any other caller.
type stranger struct {
	is        bool
	namedOnly bool // of its key manager
	manager   uint64
}

// ruleFor returns what an API asks of one caller. An open one requires a subscription of the strangers and partners that it does not name.
func (t *Table) ruleFor(a *API, c *Caller) SubscriptionRule {
	rule := a.Subscription
	switch {
	case rule.Required:
	case c.stranger.is && a.OpenTo == nil:
		rule.Required = c.stranger.namedOnly
	case c.stranger.is:
		rule.Required = !slices.Contains(a.OpenTo.KeyManagerIDs, c.stranger.manager)
	case rule.NoPartners && c.Application != "":
		holder, _ := c.Holder()
		application, _ := t.subscribers.get(key{a.Tenant, holder})
		rule.Required = application != nil && application.OfPartner
	}
	return rule
}

// ExplainOutsider says why an open API has given the caller the verdict NotSubscribed, and what would admit it.
func (c *Caller) ExplainOutsider() string {
	if c.stranger.is {
		return "this API is not open to every client of the token's key manager; " +
			"ask its developer to subscribe the client, or to name that key manager in the API's open_to"
	}
	return "this API is not open to partners; ask an administrator for a subscription, or to turn on the API's setting partners"
}
