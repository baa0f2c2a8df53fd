package match

import (
	"slices"
	"strings"
	"unsafe"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
)

// The verdicts of CheckSubscription.
const (
	NotSubscribed       = Verdict(subscription.NotSubscribed)
	SubscriptionBlocked = Verdict(subscription.IsBlocked)
	NoSandbox           = Verdict(subscription.NoSandbox) // a sandbox key, at an API that has no sandbox
)

// SubscriptionRule says whether an API needs a subscription, and whether it takes sandbox keys.
type SubscriptionRule = subscription.Rule

// Access is what a subscription gives: 0 for nothing, 1 for sandbox keys, 2 for all keys, and 3 if it is blocked.
type Access = subscription.Access

// SubscriptionScopes says for which scopes a subscription counts. The zero value follows the API.
type SubscriptionScopes = subscription.Scopes

// Subscription says what an application or a client may do at an API.
type Subscription struct {
	Tenant string `json:"-"`
	Name   string `json:"-"` // of the API and the holder
	Access Access `json:"access"`
	SubscriptionScopes
	Inactive bool `json:"inactive,omitempty"` // it waits for its approval, or was declined

	Plan    string `json:"plan,omitempty"`     // counts instead of the default, if the API offers it
	ResetAt int64  `json:"reset_at,omitempty"` // see Table.PlanOf
	ByOwner bool   `json:"by_owner,omitempty"` // no approver has decided, so the limits are those of the application's owner
}

// Subscriber describes a client that is a key of an application, or an agent that another has started. One with an Owner describes
// an application, and has that holder as its Name.
type Subscriber struct {
	Tenant  string `json:"-"`
	Name    string `json:"-"`      // its key manager's ID, a slash and its own ID
	Holder  string `json:"holder"` // its application, or the agent at the top of its tree
	Sandbox bool   `json:"sandbox,omitempty"`
	Owner   string `json:"owner,omitempty"`

	OfPartner bool `json:"of_partner,omitempty"` // the Owner is a partner

	// These are set only for another key manager's client, whose server knows nothing of our rules.
	Suspended bool     `json:"suspended,omitempty"` // its application is
	Limited   bool     `json:"limited,omitempty"`   // its tokens count only for Scopes
	Scopes    []string `json:"scopes,omitempty"`
	Withheld  []string `json:"withheld,omitempty"`  // its tokens do not count for these
	ForUsers  []string `json:"for_users,omitempty"` // and for these only if they stand for a user
}

// Allows reports whether the client's tokens count for a scope. Those of OpenID Connect come without being asked for.
func (s *Subscriber) Allows(scope string, isUser bool) bool {
	named := !s.Limited || slices.Contains(s.Scopes, scope) || oauth.IsStandardScope(scope)
	lacksUser := !isUser && slices.Contains(s.ForUsers, scope)
	return named && !lacksUser && !slices.Contains(s.Withheld, scope)
}

// Token holds the claims of a valid token that decide about its Caller.
type Token struct {
	ClientID, Scope string
	// Behind holds the other clients that it comes from, in the form of RootClient. At another key manager, these are the other
	// names of its client.
	Behind []string

	// These count only for the built-in key manager.
	RootClient string // the client whose token was exchanged for this one
	APIKeyOf   string // the application whose API key was exchanged for it
	Hops       string // the markers of the hops in its origin, with spaces between them
}

// Caller says who calls with a token or an API key. Equal values mean the same.
type Caller struct {
	Application string // its ID, or ""
	Scope       string // the token's scopes that count
	IsSandbox   bool
	IsSuspended bool // another key manager has issued the token to a suspended application

	hasUnnamedSource bool // it was issued for a token that names no client
	stranger         stranger

	holders [4]string // whose subscriptions count; the rest is empty
	// behind lists the holders of whom only a block counts, each followed by a NUL byte, and then Token.Hops. One string for both keeps
	// a gateway's cached tokens in their size class.
	behind string
}

func (c *Caller) splitBehind() (holders, hops string) {
	end := strings.LastIndexByte(c.behind, 0) + 1
	return c.behind[:end], c.behind[end:]
}

// hasHopTo reports whether the token's client has got it by a hop to the API. Such a token has no scope but the hop's.
func (c *Caller) hasHopTo(a *API) bool {
	_, hops := c.splitBehind()
	return subscription.HasHop(hops, c.holders[0], a.Name)
}

// KeyType returns PRODUCTION or SANDBOX.
func (c *Caller) KeyType() string { return subscription.KeyType(c.IsSandbox) }

// IsUnnamed reports whether the token, or one that it was issued for, names no client, so that it could be anybody's.
func (c *Caller) IsUnnamed() bool { return c.holders[0] == "" || c.hasUnnamedSource }

// FindCaller follows a token of the key manager m to its application, as the tenant knows it. It calls isUser only if
// that decides about a scope.
func (t *Table) FindCaller(tenant string, m *Manager, token Token, isUser func() bool) Caller {
	c := t.findHolders(tenant, m, token, isUser)
	c.hasUnnamedSource = subscription.IsUnnamed(c.holders[2])
	if !m.Own && c.Application == "" {
		c.stranger = stranger{is: true, namedOnly: m.NamedOnly, manager: m.ID}
	}
	if m.Own && token.APIKeyOf != "" {
		token.Behind = append(slices.Clip(token.Behind), token.ClientID)
	}
	for _, client := range token.Behind {
		name := subscription.OfRootClient(client)
		if !m.Own {
			name = subscription.OfClient(m.ID, client)
		}
		c.behind += name + "\x00"
		c.hasUnnamedSource = c.hasUnnamedSource || subscription.IsUnnamed(name)
		if s, ok := t.subscribers.get(key{tenant, name}); ok {
			c.behind += s.Holder + "\x00"
			c.IsSandbox = c.IsSandbox || s.Sandbox
			if !m.Own { // it is a further name of the token's client
				c.limitTo(s, isUser)
			}
		}
	}
	if m.Own {
		c.behind += token.Hops
	}
	return c
}

func (t *Table) findHolders(tenant string, m *Manager, token Token, isUser func() bool) Caller {
	if m.Own && token.APIKeyOf != "" {
		return callerOfKey(token.APIKeyOf, token.Scope, false)
	}
	c := Caller{Scope: token.Scope}
	if token.ClientID == "" {
		return c
	}
	c.holders[0] = subscription.OfClient(m.ID, token.ClientID)
	if s, ok := t.subscribers.get(key{tenant, c.holders[0]}); ok {
		c.holders[1] = s.Holder
		_, c.Application = subscription.ApplicationIn(s.Holder)
		c.limitTo(s, isUser)
	}
	if !m.Own || token.RootClient == "" {
		return c
	}
	c.holders[2] = subscription.OfRootClient(token.RootClient)
	if s, ok := t.subscribers.get(key{tenant, c.holders[2]}); ok {
		c.holders[3], c.IsSandbox = s.Holder, c.IsSandbox || s.Sandbox
	}
	return c
}

// limitTo adds the limits of a key that the token belongs to.
func (c *Caller) limitTo(s *Subscriber, isUser func() bool) {
	c.IsSandbox = c.IsSandbox || s.Sandbox
	c.IsSuspended = c.IsSuspended || s.Suspended
	if s.Limited || len(s.Withheld)+len(s.ForUsers) > 0 {
		denied := func(scope string) bool { return !s.Allows(scope, slices.Contains(s.ForUsers, scope) && isUser()) }
		c.Scope = strings.Join(slices.DeleteFunc(strings.Fields(c.Scope), denied), " ")
	}
}

func callerOfKey(application, scope string, isSandbox bool) Caller {
	holder := subscription.OfApplication("", application)
	return Caller{Application: application, Scope: scope, IsSandbox: isSandbox, holders: [4]string{holder}}
}

// Holders returns the clients and applications that decide about the caller, in the form in which subscriptions and subscribers name them.
func (c *Caller) Holders() []string {
	behind, _ := c.splitBehind()
	all := slices.Concat(c.holders[:], strings.Split(behind, "\x00"))
	return slices.DeleteFunc(all, func(holder string) bool { return holder == "" })
}

// SubscriptionNames returns the names of the subscriptions to an API that CheckSubscription would look for.
func (c *Caller) SubscriptionNames(api string) (names []string) {
	for _, holder := range c.Holders() {
		names = append(names, subscription.Name(api, holder))
	}
	return names
}

// CheckSubscription decides whether the API admits the caller. An API of the gateway's own admits everybody. It does not
// allocate for names of usual length.
func (t *Table) CheckSubscription(a *API, c *Caller) Verdict {
	if a.Tenant == "" {
		return Allowed
	}
	if c.IsUnnamed() {
		if _, hasBlocks := t.blocks.get(key{a.Tenant, a.Name}); hasBlocks {
			return SubscriptionBlocked
		}
	}
	behind, _ := c.splitBehind()
	for holder := range strings.SplitSeq(behind, "\x00") {
		if t.findAccess(a, holder) == subscription.Blocked {
			return SubscriptionBlocked
		}
	}
	access := subscription.None
	if c.hasHopTo(a) {
		access = subscription.AllKeys
	}
	for _, holder := range c.holders {
		access = max(access, t.findAccess(a, holder))
	}
	return Verdict(t.ruleFor(a, c).Decide(access, c.IsSandbox))
}

// CountScopes returns those of the caller's scopes that count at an API which has admitted it: the scopes of its subscriptions, or
// all at an API that is open to it. It allocates only if one does not count.
func (t *Table) CountScopes(a *API, c *Caller) string {
	if a.Tenant == "" || c.Scope == "" || !t.ruleFor(a, c).Required || c.hasHopTo(a) {
		return c.Scope
	}
	var found [len(c.holders)]*Subscription
	for i, holder := range c.holders {
		if s := t.findSubscription(a, holder); s != nil && s.Access.Covers(c.IsSandbox) {
			found[i] = s
		}
	}
	return subscription.Keep(c.Scope, func(name string) bool {
		for _, s := range found {
			if s != nil && s.Has(name, slices.Contains(a.AssignedOnly, name)) {
				return true
			}
		}
		return false
	})
}

// findAccess returns what the subscription of a holder, which may be "", gives at an API.
func (t *Table) findAccess(a *API, holder string) Access {
	if s := t.findSubscription(a, holder); s != nil {
		return min(s.Access, subscription.Blocked)
	}
	return subscription.None
}

// HasInactive reports whether the caller has asked for a subscription to the API that is not approved.
func (t *Table) HasInactive(a *API, c *Caller) bool {
	return slices.ContainsFunc(c.holders[:], func(holder string) bool {
		s := t.findAnySubscription(a, holder)
		return s != nil && s.Inactive
	})
}

// findSubscription returns the active or blocked subscription of a holder, or nil.
func (t *Table) findSubscription(a *API, holder string) *Subscription {
	if s := t.findAnySubscription(a, holder); s != nil && s.Access != subscription.None {
		return s
	}
	return nil
}

func (t *Table) findAnySubscription(a *API, holder string) *Subscription {
	if holder == "" {
		return nil
	}
	var buf [192]byte
	name := subscription.AppendName(buf[:0], a.Name, holder)
	s, _ := t.subscriptions.get(key{a.Tenant, unsafe.String(unsafe.SliceData(name), len(name))})
	return s
}

func withSubscribers(old index[*Subscriber], changed []*Subscriber) index[*Subscriber] {
	next := old.newEditor()
	for _, s := range changed {
		if s.Holder == "" && !s.Suspended {
			next.delete(key{s.Tenant, s.Name})
		} else {
			next.put(key{s.Tenant, s.Name}, s)
		}
	}
	return next.done()
}

func (t *Table) withSubscriptions(changed []*Subscription) (index[*Subscription], index[int]) {
	all, blocks := t.subscriptions.newEditor(), t.blocks.newEditor()
	count := func(s *Subscription, more int) {
		if s == nil || s.Access < subscription.Blocked {
			return
		}
		api, _ := subscription.SplitName(s.Name)
		if n, _ := blocks.get(key{s.Tenant, api}); n+more > 0 {
			blocks.put(key{s.Tenant, api}, n+more)
		} else {
			blocks.delete(key{s.Tenant, api})
		}
	}
	for _, s := range changed {
		old, _ := all.get(key{s.Tenant, s.Name})
		count(old, -1)
		count(s, 1)
		if s.Access == subscription.None && !s.Inactive {
			all.delete(key{s.Tenant, s.Name})
		} else {
			all.put(key{s.Tenant, s.Name}, s)
		}
	}
	return all.done(), blocks.done()
}

// EachSubscriber calls fn for each subscriber in unspecified order, until fn returns false.
func (t *Table) EachSubscriber(fn func(*Subscriber) bool) { t.subscribers.each(fn) }

// EachSubscription calls fn for each subscription in unspecified order, until fn returns false.
func (t *Table) EachSubscription(fn func(*Subscription) bool) { t.subscriptions.each(fn) }
