package core

import (
	"maps"
	"slices"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/verify"
)

// For a tenant in outage mode, the tenant's bound takes the place of Config.MaxStaleness (ADR 13).

// noteEvery is how often a gateway with such a tenant stores the age of its data. A crash adds that much to the age.
const noteEvery = 2 * time.Second

// outageLease lets a fail-closed gateway go on with old data. It is immutable.
//
// Its bounds never come from a later state than the gateway's revocations, as its keys may. Otherwise a new bound
// could open a gateway again that an earlier receipt has counted as closed.
type outageLease struct {
	from   instant                  // when the data was up to date
	bounds map[string]time.Duration // by tenant
	keys   *keyring                 // from which bounds was taken
}

// outageTimes is what the process file keeps of a lease, in Unix milliseconds. The cache file has the bounds.
type outageTimes struct {
	FreshAt int64 `json:"fresh_at,omitempty"`
	SeenAt  int64 `json:"seen_at,omitempty"` // the clock has shown this time
}

func (l *outageLease) allBounds() map[string]time.Duration {
	if l == nil {
		return nil
	}
	return l.bounds
}

func (k *keyring) outageBounds() map[string]time.Duration {
	bounds := make(map[string]time.Duration)
	for _, p := range k.verifiers {
		if p.outageBound > 0 && p.manager.Own {
			bounds[p.manager.Tenant] = p.outageBound
		}
	}
	return bounds
}

// renewLease follows a poll that has confirmed the gateway's data. The caller must hold g.mu.
func (g *Gateway) renewLease() {
	v, old := g.view.Load(), g.lease.Load()
	if g.cfg.FailMode == FailOpen || v.keys.at > v.head {
		return
	}
	next := &outageLease{from: *g.freshAt.Load(), bounds: old.allBounds(), keys: v.keys}
	if old == nil || old.keys != v.keys {
		if next.bounds = v.keys.outageBounds(); !maps.Equal(next.bounds, old.allBounds()) {
			g.unsaved = unsaved{whole: true}
		}
	}
	g.lease.Store(next)
}

// resumeLease takes over the lease of the process that has left the cache file, which held v and saved.
func (g *Gateway) resumeLease(v *view, saved *wire.Keys) {
	stored, now := g.process.stored, g.cfg.Clock.readInstant()
	if stored.FreshAt == 0 || v.head < stored.Head || g.cfg.FailMode == FailOpen {
		return
	}
	if now.wall.UnixMilli() < stored.SeenAt {
		g.cfg.Logger.Warn("the clock went back, so the age of the cache file is unknown; outage mode needs a node first")
		return
	}
	l := &outageLease{from: now.minus(now.wall.Sub(time.UnixMilli(stored.FreshAt))), bounds: make(map[string]time.Duration)}
	for _, s := range saved.Issuers {
		if s.OutageBound > 0 {
			l.bounds[s.Tenant] = time.Duration(s.OutageBound) * time.Second
		}
	}
	g.lease.Store(l)
	g.admission.Store(resuming)
}

// leaseAge returns the age of the data under l. The wall clock counts too, because a restart has only that.
func (g *Gateway) leaseAge(l *outageLease, now time.Time) time.Duration {
	return max(g.cfg.Clock.elapsedSince(l.from, now), now.Round(0).Sub(l.from.wall))
}

// timesOf returns what a restart needs to know of l, which may be nil.
func (g *Gateway) timesOf(l *outageLease) outageTimes {
	if len(l.allBounds()) == 0 {
		return outageTimes{}
	}
	now := g.cfg.Clock.Now()
	return outageTimes{FreshAt: now.Add(-g.leaseAge(l, now)).UnixMilli(), SeenAt: now.UnixMilli()}
}

// servesInOutage reports whether the gateway may decide for the tenant although its data is out of date.
func (g *Gateway) servesInOutage(tenant string, now time.Time) bool {
	l := g.lease.Load()
	if admission := g.admission.Load(); l == nil || admission != admitted && admission != resuming {
		return false
	}
	p := g.view.Load().keys.residentVerifier(tenant)
	return p != nil && g.leaseAge(l, now) < min(l.bounds[tenant], p.outageBound)
}

// checkTenantFreshness is checkFreshness for a request that concerns only the tenant that it names or implies.
func (g *Gateway) checkTenantFreshness(requested string, now time.Time, hasToken bool) Reason {
	outdated := g.checkFreshness(now, hasToken)
	if outdated == "" {
		return ""
	}
	if tenant, _ := g.resolveTenant(g.view.Load().keys, requested); g.servesInOutage(tenant, now) {
		return ""
	}
	return outdated
}

// countOutageTenants returns for how many tenants servesInOutage is true.
func (g *Gateway) countOutageTenants(now time.Time) (n int) {
	for tenant := range g.lease.Load().allBounds() {
		if g.servesInOutage(tenant, now) {
			n++
		}
	}
	return n
}

// decidesInOutage reports whether all the tenants whose data decides u are within their bounds. A gateway that is open
// to all tenants also needs the one that a JWT names. The signature is checked against that tenant's keys later.
func (g *Gateway) decidesInOutage(u *resolvedRequest, v *view) bool {
	if len(g.lease.Load().allBounds()) == 0 {
		return false
	}

	owner := u.tenant
	if t, err := verify.Parse(u.Token); err == nil {
		if m := v.keys.table.ByIssuer(u.tenant, t.Claims.Issuer); m != nil && m.Own {
			owner = m.Tenant
		}
	}

	tenantless := u.open && (u.API == "" || u.api != nil && u.api.Tenant == "")
	return g.servesInOutage(owner, u.now) && (tenantless || g.servesInOutage(u.tenant, u.now))
}

// introspectionNodes returns the nodes to ask about a token. In an outage every poll fails, so the gateway's usual
// order says nothing about which nodes are on its side.
func (g *Gateway) introspectionNodes() []string {
	nodes := g.nodes.preferredURLs(3)
	near := g.cutOffNode.Load()
	if near == nil || len(g.lease.Load().allBounds()) == 0 {
		return nodes
	}
	return slices.Insert(slices.DeleteFunc(nodes, func(n string) bool { return n == *near }), 0, *near)
}
