package state

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
)

// Marker returns the marker of the tokens that a client gets by the hop.
func (h *Hop) Marker(client string) string {
	return subscription.HopMarker(subscription.OfClient(0, client), h.GetToApi(), h.GetFromApi(), h.GetFrom(), h.GetTo())
}

// IsSameAs reports whether both hops allow the same.
func (h *Hop) IsSameAs(other *Hop) bool {
	sameScopes := h.GetFrom() == other.GetFrom() && h.GetTo() == other.GetTo()
	return sameScopes && h.GetFromApi() == other.GetFromApi() && h.GetToApi() == other.GetToApi()
}

// MayHaveHops reports whether the client is of a kind that can widen a token: it authenticates, belongs to this tenant, and is no agent.
func (c *Client) MayHaveHops() bool {
	return c.GetAuthMethod() != "none" && c.GetAgent() == nil && c.GetSharedBy() == "" && !c.HasDocument()
}

// HopsInForce returns the hops that the client, which may be nil, can use.
func (c *Client) HopsInForce() []*Hop {
	if len(c.GetHops()) == 0 || !c.MayHaveHops() {
		return nil
	}
	return c.GetHops()
}

// HopsBeyond returns the client's hops in force that other lacks. Either may be nil.
func (c *Client) HopsBeyond(other *Client) (hops []*Hop) {
	for _, h := range c.HopsInForce() {
		if !slices.ContainsFunc(other.HopsInForce(), h.IsSameAs) {
			hops = append(hops, h)
		}
	}
	return hops
}

// HopChange holds the hops that a write or a deletion of a client has added and removed.
type HopChange struct {
	Tenant, Client string
	Added, Removed []*Hop
}

// noteHops adds to the SubscriberChanges what differs between the hops of two versions of a client. Either may be nil.
func (b *Batch) noteHops(tenant, id string, old, next *Client) {
	change := HopChange{Tenant: tenant, Client: id, Added: next.HopsBeyond(old), Removed: old.HopsBeyond(next)}
	if len(change.Added)+len(change.Removed) > 0 {
		b.subscriberChanges.Hops = append(b.subscriberChanges.Hops, change)
	}
}

func (c *Client) listNamesInHops(add func(by Lookup, names ...string)) {
	for _, h := range c.GetHops() {
		add(ClientsByHopAPI, h.GetFromApi(), h.GetToApi())
		add(ClientsByHopScope, h.GetFrom(), h.GetTo())
	}
	for _, h := range c.HopsInForce() {
		add(clientsByHopSource, h.GetFromApi())
	}
}

// HasHopFrom reports whether a client exchanges the tokens of an API's callers by a hop. It reads from disk.
func (v *View) HasHopFrom(tenant, api string) (bool, error) {
	return hasHopFrom(v.db.Scan, tenant, api)
}

// HasHopFrom is View.HasHopFrom for the state of the log.
func (l *Log) HasHopFrom(tenant, api string) (bool, error) {
	return hasHopFrom(l.rows.Scan, tenant, api)
}

func hasHopFrom(scan scanner, tenant, api string) (bool, error) {
	ids, err := lookUp(scan, tenant, clientsByHopSource, 1, api)
	return len(ids) > 0, err
}

// IncludesOwnScope reports whether a scope is one of Keyraft's own, or includes one. No hop gives it.
func (v *View) IncludesOwnScope(tenant, scope string) bool {
	isOwn := func(name string) bool { return strings.HasPrefix(name, oauth.OwnScopes) }
	return slices.ContainsFunc(v.WithIncluded(tenant, []string{scope}), isOwn)
}
