package tokens

import (
	"sync"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/limit/bounded"
)

// maxLifetimeCache caches the longest token lifetime of each tenant, which determines how long revocations
// are stored. It examines only changed clients, because a tenant may have a million. A cached value never
// decreases, so revocations never expire too early. The zero value is ready to use and safe for concurrent
// use.
type maxLifetimeCache struct {
	mu   sync.Mutex
	seen bounded.Map[string, tenantLifetime]
}

type tenantLifetime struct {
	view    *state.View // last view that was examined
	longest int64       // seconds
}

// forTenant returns the longest possible lifetime of the tenant's tokens in v, in seconds.
func (l *maxLifetimeCache) forTenant(v *state.View, tenant string) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	previous, _ := l.seen.Load(tenant)
	if previous.view == nil {
		previous.longest = v.LongestTenantLifetime(tenant)
	} else {
		t, _ := v.Tenant(tenant)
		previous.longest = max(previous.longest, state.LongestLifetime(t, nil))
		v.ClientsSince(previous.view, tenant, func(c *state.Client) { previous.longest = max(previous.longest, state.LongestLifetime(t, c)) })
	}
	if _, ok := v.Tenant(tenant); !ok {
		return previous.longest // do not cache unknown tenants, which could exhaust memory
	}
	if previous.view == nil || v.Index() > previous.view.Index() {
		previous.view = v
	}
	l.seen.Store(tenant, previous)
	l.seen.Sweep(v.HasTenant) // the entry of a deleted tenant keeps an old view in memory
	return previous.longest
}
