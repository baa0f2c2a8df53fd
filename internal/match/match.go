// Package match decides which key manager a token belongs to, whether an API accepts it, and which scopes it
// needs. Nodes and gateways share this code, so they decide alike.
//
// A JWT belongs to the tenant's or global key manager whose issuer exactly equals iss. Different tenants may
// use the same issuer. A token without an issuer is matched by the token handling rules, in order. A key
// manager without such rules never receives these tokens.
//
// A Table is immutable and safe for concurrent use. WithChange derives a new table and shares the unchanged
// parts. The cost of a lookup does not depend on the table's size.
//
// Errors: New rejects an ambiguous table. Checks return a Verdict, whose values are part of the public
// contract.
package match

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/keyraft/keyraft/internal/outside"
)

// Resident is the name of the built-in key manager of every tenant.
const Resident = "resident"

// Verdict says whether a token may be used at an API, and if not, why.
type Verdict string

// The verdicts. All but Allowed are refusals.
const (
	Allowed            Verdict = ""
	UnknownIssuer      Verdict = "unknown_issuer"
	UnknownAPI         Verdict = "unknown_api"
	APIDisabled        Verdict = "api_disabled"
	APIUnsupported     Verdict = "api_unsupported" // the API requires a feature that the gateway lacks
	KeyManagerDisabled Verdict = "key_manager_disabled"
	KeyManagerNotAtAPI Verdict = "key_manager_not_at_api"
	ExchangeNeeded     Verdict = "exchange_needed"   // the token must first be exchanged for a Keyraft token
	AmbiguousPath      Verdict = "ambiguous_path"    // servers could read the path as different operations
	UnknownOperation   Verdict = "unknown_operation" // the request matches none of the API's operations
	InsufficientScope  Verdict = "insufficient_scope"
	UsersOnly          Verdict = "users_only" // the operation needs a token that stands for a user
)

// Manager describes a key manager (authorization server), so that tokens can be attributed to it. The Own
// field is true if the key manager is this Keyraft cluster itself.
type Manager struct {
	Tenant    string
	Name      string // Resident for the built-in one
	ID        uint64 // 0 for the built-in key manager; changes if the name is recreated
	Issuers   []string
	Own       bool
	Global    bool // applies to every tenant
	Disabled  bool
	Exchanged bool // its tokens are valid only for token exchange
	NamedOnly bool // no API is open to its clients unless API.OpenTo names it
	Handling  []Handling
	// JWTsWithoutIss gives it the JWTs that have no iss.
	JWTsWithoutIss bool
	// DefaultAudience is the tenant's audience for tokens whose client names none. It is empty if the issuer
	// serves as that audience, and for other servers' key managers.
	DefaultAudience string
	// OwnClientID is the client ID that Keyraft has at another server, or "". A token with this audience is
	// meant for Keyraft. The Keycloak connector adds this audience to every client that it creates.
	OwnClientID string
}

// API describes a protected API and its requirements for tokens.
type API struct {
	Tenant      string // "" for a gateway's own API, which accepts any tenant's built-in key manager
	Name        string
	Address     string // the URL at which clients call it, if known
	Disabled    bool
	Unsupported bool        // it is disabled because it requires a feature that the gateway lacks
	KeyManagers []string    // names; empty: all
	IDs         []uint64    // IDs of KeyManagers, in the same order; empty: match by name only
	Audience    []string    // a token needs one of these audiences; empty: see AcceptsAudience
	Scopes      []string    // a token must have all of them
	Context     string      // path below which it is served
	Operations  []Operation // empty: every path is allowed
	Keys        APIKeyRule

	Succeeds    string // the name of its earlier version, unless it is hidden from some developers
	Deprecation Deprecation

	HiddenSucceeds string // instead of Succeeds if it is hidden, so that a line of versions goes on behind it

	Version string
	Token   TokenSource
	Backend Backend
	CORS    CORS

	ChecksPreflights bool // a preflight needs a token, unless the proxy takes the data out of the backend's answer

	Subscription SubscriptionRule
	OpenTo       *OpenTo  // of an open API; nil: every key manager that is not NamedOnly
	AssignedOnly []string // scopes that count for an application only if its subscription lists them
	Plans        Plans
	CreatedAt    int64 // in Unix milliseconds; tells its usage from that of other APIs of its name

	MCP *MCPServer // nil unless the API is an MCP server

	routes *routes
}

// AllowsManager reports whether the API accepts tokens from the key manager m.
func (a *API) AllowsManager(m *Manager) bool {
	if len(a.KeyManagers) == 0 {
		return true
	}
	for i, n := range a.KeyManagers {
		if n == m.Name && (len(a.IDs) == 0 || a.IDs[i] == m.ID) {
			return true
		}
	}
	return false
}

// key identifies a key manager, API or issuer within a tenant.
type key struct{ tenant, name string }

// everyone is the pseudo-tenant under which global key managers are indexed. It is not a valid tenant name.
const everyone = "*"

// Table looks up key managers by issuer or token format, and APIs by name.
type Table struct {
	subscribers   index[*Subscriber]   // by tenant and name
	subscriptions index[*Subscription] // by tenant and name
	blocks        index[int]           // how many of them are blocked, by tenant and API

	managers index[*Manager]  // by tenant (or global) and name
	issuers  index[*Manager]  // external key managers, by tenant (or global) and issuer
	own      index[*Manager]  // built-in ones: by issuer
	options  index[[]*option] // by tenant (or global), in configured order
	apis     index[*API]      // by tenant and name
	mcp      *mcpIndex

	successors *successorIndex
}

// New builds a Table for looking up the given key managers and APIs. It rejects duplicate names and issuers
// within a tenant, because lookups would then depend on list order.
func New(managers []Manager, apis []API) (*Table, error) {
	var c Change
	seen := make(map[key]string)
	named := make(map[key]bool)
	for i := range managers {
		m := &managers[i]
		if m.Tenant == "" || m.Name == "" || len(m.indexedIssuers()) == 0 {
			return nil, fmt.Errorf("key manager %d: tenant, name and issuer must be set", i)
		}
		if named[m.key()] {
			return nil, fmt.Errorf("key manager %s/%s is listed twice: names must be unique", m.Tenant, m.Name)
		}
		named[m.key()] = true

		for _, issuer := range m.indexedIssuers() {
			k := key{m.indexTenant(), issuer}
			if m.Own {
				k.tenant = ""
			}
			if other := seen[k]; other != "" {
				return nil, fmt.Errorf("issuer %q belongs to two key managers, %s and %s/%s: give one of them another issuer", issuer, other, m.Tenant, m.Name)
			}
			seen[k] = m.Tenant + "/" + m.Name
		}
		c.Managers = append(c.Managers, m)
	}

	for i := range apis {
		a := &apis[i]
		if a.Name == "" {
			return nil, fmt.Errorf("API %d has no name", i)
		}
		if k := (key{"api/" + a.Tenant, a.Name}); named[k] {
			return nil, fmt.Errorf("API %q is listed twice: names must be unique", a.Name)
		} else {
			named[k] = true
		}
		c.APIs = append(c.APIs, a)
	}
	return new(Table).WithChange(c)
}

// IssuerOf returns the issuer to report for a token of another key manager that has this iss. Only one of Issuers is taken as it is,
// because an introspection response may name anybody. A key manager without an issuer gets one that is made from its name.
func (m *Manager) IssuerOf(iss string) string {
	switch {
	case slices.Contains(m.Issuers, iss):
		return iss
	case len(m.Issuers) > 0:
		return m.Issuers[0]
	}
	return outside.Reserved + "key-manager:" + m.Name
}

// indexedIssuers returns the values of iss by which a table finds the key manager, with "" for a missing one.
func (m *Manager) indexedIssuers() []string {
	if m.JWTsWithoutIss && !m.Own {
		return append(slices.Clip(m.Issuers), "")
	}
	return m.Issuers
}

// indexTenant returns the tenant under which the key manager is indexed, or "*" if it is global.
func (m *Manager) indexTenant() string {
	if m.Global {
		return everyone
	}
	return m.Tenant
}

func (m *Manager) key() key { return key{m.indexTenant(), m.Name} }

// Change lists the entries to put into and remove from a Table. An entry replaces any entry with the same
// tenant and name. The table takes ownership of the values.
type Change struct {
	Managers []*Manager
	APIs     []*API
	// Entries to remove, as tenant and name. A global key manager has the tenant "".
	GoneManagers, GoneAPIs [][2]string
	// A subscriber or subscription that has only a tenant and a name is removed.
	Subscribers   []*Subscriber
	Subscriptions []*Subscription
}

// WithChange returns a new table with c applied. It fails if a token handling rule is invalid.
func (t *Table) WithChange(c Change) (*Table, error) {
	next := *t
	managers := t.managers.newEditor()
	issuers := t.issuers.newEditor()
	own := t.own.newEditor()
	options := t.options.newEditor()

	remove := func(k key) {
		old, ok := managers.get(k)
		if !ok {
			return
		}
		managers.delete(k)
		for _, issuer := range old.indexedIssuers() {
			at, issuerKey := &issuers, key{k.tenant, issuer}
			if old.Own {
				at, issuerKey = &own, key{"", issuer}
			}
			if now, _ := at.get(issuerKey); now == old {
				at.delete(issuerKey)
			}
		}
		if len(old.Handling) > 0 {
			all, _ := options.get(key{k.tenant, ""})
			options.put(key{k.tenant, ""}, slices.DeleteFunc(slices.Clone(all), func(o *option) bool { return o.manager == old }))
		}
	}

	for _, removal := range c.GoneManagers {
		remove(key{cmp.Or(removal[0], everyone), removal[1]})
	}
	for _, m := range c.Managers {
		remove(m.key())
	}

	for _, m := range c.Managers {
		added, err := m.compileOptions()
		if err != nil {
			return nil, fmt.Errorf("key manager %s/%s: %w", m.Tenant, m.Name, err)
		}
		managers.put(m.key(), m)
		for _, issuer := range m.indexedIssuers() {
			if m.Own {
				own.put(key{"", issuer}, m)
			} else {
				issuers.put(key{m.indexTenant(), issuer}, m)
			}
		}
		if len(added) > 0 {
			all, _ := options.get(key{m.indexTenant(), ""})
			all = append(slices.Clone(all), added...)
			slices.SortStableFunc(all, (*option).compare)
			options.put(key{m.indexTenant(), ""}, all)
		}
	}

	apis := t.apis.newEditor()
	for _, removal := range c.GoneAPIs {
		apis.delete(key{removal[0], removal[1]})
	}
	for _, a := range c.APIs {
		a.routes = &routes{}
		apis.put(key{a.Tenant, a.Name}, a)
	}

	next.subscribers = withSubscribers(t.subscribers, c.Subscribers)
	next.subscriptions, next.blocks = t.withSubscriptions(c.Subscriptions)
	next.managers = managers.done()
	next.issuers = issuers.done()
	next.own = own.done()
	next.options = options.done()
	next.apis = apis.done()
	if len(c.APIs)+len(c.GoneAPIs) > 0 {
		next.mcp = &mcpIndex{}
		next.successors = &successorIndex{}
	}
	return &next, nil
}

// API returns the named API, or nil. An API configured on the gateway itself takes precedence over the
// tenant's API. The caller must not modify the result.
func (t *Table) API(tenant, name string) *API {
	if a, ok := t.apis.get(key{"", name}); ok {
		return a
	}
	a, _ := t.apis.get(key{tenant, name})
	return a
}

// Manager returns the tenant's key manager of this name, or else the global key manager, or nil. The caller
// must not modify it.
func (t *Table) Manager(tenant, name string) *Manager {
	if m, ok := t.managers.get(key{tenant, name}); ok {
		return m
	}
	m, _ := t.managers.get(key{everyone, name})
	return m
}

// ByIssuer returns the key manager with exactly this issuer (RFC 8414 §3.3), or nil. It searches the tenant's
// key managers, then global ones, then other tenants' built-in ones. The issuer "" finds the one that takes JWTs without
// iss. Do not modify the result.
func (t *Table) ByIssuer(tenant, issuer string) *Manager {
	own, _ := t.own.get(key{"", issuer})
	if own != nil && own.Tenant == tenant {
		return own
	}
	if m, ok := t.issuers.get(key{tenant, issuer}); ok {
		return m
	}
	if m, ok := t.issuers.get(key{everyone, issuer}); ok {
		return m
	}
	return own
}

// CheckAccess decides whether an API accepts tokens from the key manager m. Pass a nil manager if the token's
// issuer is unknown, and a nil API if the request names none.
func (t *Table) CheckAccess(m *Manager, a *API) Verdict {
	verdict := t.checkManager(m, a)
	if verdict == Allowed && a != nil && a.Token.Off {
		return KeyManagerNotAtAPI
	}
	return verdict
}

// checkManager is the part of CheckAccess that also applies to API keys.
func (t *Table) checkManager(m *Manager, a *API) Verdict {
	switch {
	case a != nil && a.Unsupported:
		return APIUnsupported
	case a != nil && a.Disabled:
		return APIDisabled
	case m == nil || !tenantHasManager(a, m):
		return UnknownIssuer
	case m.Disabled:
		return KeyManagerDisabled
	case a != nil && !a.AllowsManager(m):
		return KeyManagerNotAtAPI
	case m.Exchanged:
		return ExchangeNeeded
	}
	return Allowed
}

// tenantHasManager reports whether the key manager m is available to the API's tenant.
func tenantHasManager(a *API, m *Manager) bool {
	if a == nil || a.Tenant == "" {
		return true
	}
	return m.Global || a.Tenant == m.Tenant
}

// HasSameAPIs reports whether no API has changed between two tables, of which one derives from the other. other may be nil.
func (t *Table) HasSameAPIs(other *Table) bool {
	return other != nil && t.apis.parts == other.apis.parts
}

// EachAPI calls fn for each API in unspecified order, until fn returns false.
func (t *Table) EachAPI(fn func(*API) bool) { t.apis.each(fn) }
