package match

import (
	"slices"
	"strconv"
	"unsafe"

	"github.com/keyraft/keyraft/internal/oauth"
)

// The verdicts of a SubscriptionRule.
const (
	NotSubscribed Verdict = "not_subscribed"
	RoleUnchecked Verdict = "role_unchecked" // a user's token is older than the rule; a new one may pass
)

// SubscriptionRule says who may call an API. One match in any of its lists is enough.
type SubscriptionRule struct {
	Applications []string `json:"applications,omitempty"`
	Roles        []string `json:"roles,omitempty"`
	Audiences    []string `json:"audiences,omitempty"` // the API's own, normalized
	// RolesHead and ApplicationsHead are the events with which the rule last shut out a role and an application.
	RolesHead        uint64 `json:"roles_head"`
	ApplicationsHead uint64 `json:"applications_head,omitempty"`
}

// Subscriber describes a client or an application. The name of a client is its key manager's ID, a slash and its
// own ID. That of an application is "app/" and its ID.
type Subscriber struct {
	Tenant      string   `json:"-"`
	Name        string   `json:"-"`
	Application string   `json:"application,omitempty"` // of a client
	Audiences   []string `json:"audiences,omitempty"`   // that an administrator has assigned to a client
	Roles       []string `json:"roles,omitempty"`       // of an application's owner
	Suspended   bool     `json:"suspended,omitempty"`   // the client is another key manager's, and its application is suspended
}

func (s *Subscriber) isEmpty() bool {
	return s.Application == "" && len(s.Audiences)+len(s.Roles) == 0 && !s.Suspended
}

// Caller holds the claims of a valid token that decide about its subscription.
type Caller struct {
	ClientID string

	// The other fields count only for tokens of the built-in key manager.
	RootClient  string // the client whose token was exchanged for this one
	Application string // of the client when the token was issued
	IsClient    bool   // the subject is a client, and no user or workload
	Head        uint64 // the last event before the token was issued
}

// CheckSubscription decides whether the API admits a token of the key manager m. a.Subscription must be set.
func (t *Table) CheckSubscription(a *API, m *Manager, c Caller) Verdict {
	rule := a.Subscription
	// A gateway does not know users' roles. The token endpoint has checked them, by the rule of that time.
	needsUserRole := m.Own && !c.IsClient && len(rule.Roles) > 0
	client := t.findClient(a, m, c.ClientID)
	switch {
	case slices.Contains(rule.Applications, client.Application):
		return Allowed
	case !needsUserRole:
		if t.admitsClient(a, client) || m.Own && t.admitsClient(a, t.findClient(a, m, c.RootClient)) {
			return Allowed
		}
		return NotSubscribed
	case len(rule.Audiences) == 0, slices.Contains(rule.Applications, c.Application): // the client has left it
		return NotSubscribed
	case oauth.ShareAudience(rule.Audiences, m.Issuers): // tokens for the issuer need no role
		return NotSubscribed
	case c.Head < rule.RolesHead, c.Application != "" && c.Head < rule.ApplicationsHead:
		return RoleUnchecked
	}
	return Allowed
}

// IsSuspended reports whether a client of the key manager m belongs to a suspended application of the tenant. Another key
// manager goes on issuing tokens to such a client, which no revocation covers.
func (t *Table) IsSuspended(tenant string, m *Manager, client string) bool {
	var digits [20]byte
	return !m.Own && t.findSubscriber(tenant, strconv.AppendUint(digits[:0], m.ID, 10), client).Suspended
}

func (t *Table) admitsClient(a *API, client *Subscriber) bool {
	rule := a.Subscription
	return slices.Contains(rule.Applications, client.Application) || oauth.ShareAudience(rule.Audiences, client.Audiences) ||
		sharesItem(rule.Roles, t.findSubscriber(a.Tenant, []byte("app"), client.Application).Roles)
}

func sharesItem(a, b []string) bool {
	return slices.ContainsFunc(a, func(item string) bool { return slices.Contains(b, item) })
}

func (t *Table) findClient(a *API, m *Manager, id string) *Subscriber {
	var digits [20]byte
	return t.findSubscriber(a.Tenant, strconv.AppendUint(digits[:0], m.ID, 10), id)
}

var noSubscriber Subscriber

// findSubscriber returns an empty subscriber if there is none. It does not allocate for a name of usual length.
func (t *Table) findSubscriber(tenant string, prefix []byte, id string) *Subscriber {
	var buf [160]byte
	name := append(append(append(buf[:0], prefix...), '/'), id...)
	if s, ok := t.subscribers.get(key{tenant, unsafe.String(unsafe.SliceData(name), len(name))}); ok {
		return s
	}
	return &noSubscriber
}

func withSubscribers(old index[*Subscriber], changed []*Subscriber) index[*Subscriber] {
	next := old.newEditor()
	for _, s := range changed {
		if s.isEmpty() {
			next.delete(key{s.Tenant, s.Name})
		} else {
			next.put(key{s.Tenant, s.Name}, s)
		}
	}
	return next.done()
}

// EachSubscriber calls fn for each subscriber in unspecified order, until fn returns false.
func (t *Table) EachSubscriber(fn func(*Subscriber) bool) { t.subscribers.each(fn) }
