package gateway

import (
	"encoding/json"
	"log/slog"

	"github.com/keyraft/keyraft/sdk/gateway/wire"
	"github.com/keyraft/keyraft/sdk/match"
	"github.com/keyraft/keyraft/sdk/verify"
)

// RoleUnchecked refuses a user's token that was issued before the API's audience_access was narrowed.
const RoleUnchecked = Reason(match.RoleUnchecked)

// CallerOf returns those claims of a valid token that decide about its subscription.
func CallerOf(c *verify.Claims) match.Caller {
	return match.Caller{
		ClientID: c.ClientID, RootClient: c.RootClient, Application: c.Application,
		IsClient: c.Principal() == verify.PrincipalClient, Head: c.Head,
	}
}

// applySubscriber adds, updates or removes a subscriber according to an event.
func (c *change) applySubscriber(e *wire.Event, log *slog.Logger) {
	subscriber := &match.Subscriber{Tenant: e.Tenant, Name: e.Target}
	if err := json.Unmarshal(e.Data, subscriber); err != nil {
		log.Error("a node sent an invalid subscriber; it loses its subscriptions", "tenant", e.Tenant, "name", e.Target)
		subscriber = &match.Subscriber{Tenant: e.Tenant, Name: e.Target}
	}
	c.Subscribers = append(c.Subscribers, subscriber)
}

// putSubscribers passes each subscriber to put as an event for the cache file. It returns false if put does.
func (k *keyring) putSubscribers(put func(wire.Event) bool) bool {
	for s := range k.table.EachSubscriber {
		if data, ok := wire.EncodeData(s); ok && !put(wire.Event{Tenant: s.Tenant, Kind: wire.KindSubscriber, Target: s.Name, Data: data}) {
			return false
		}
	}
	return true
}
