package wire

import "github.com/keyraft/keyraft/sdk/match"

// KindSubscriber is the event kind that describes a client or an application for the rules of APIs. Event.Data
// holds a match.Subscriber, or null after a deletion. Gateways request this kind with ParamAlso.
const KindSubscriber = "subscriber"

// Subscription holds the rule of an API that admits only some callers. Such an API is sent as disabled, so a
// gateway that does not know the rule refuses all requests for it.
type Subscription struct {
	Enabled bool `json:"enabled"` // replaces API.Enabled and MCP.Enabled
	match.SubscriptionRule
}

// RequireSubscription adds a rule to an otherwise complete definition. It does nothing if rule is nil.
func (a *API) RequireSubscription(rule *match.SubscriptionRule) {
	if rule == nil {
		return
	}
	enabled := &a.Enabled
	if a.MCP != nil {
		enabled = &a.MCP.Enabled
	}
	a.Subscription = &Subscription{Enabled: *enabled, SubscriptionRule: *rule}
	*enabled = false
}

func (a *API) addSubscription(out *match.API) {
	if a.Subscription != nil {
		out.Subscription = &a.Subscription.SubscriptionRule
	}
}
