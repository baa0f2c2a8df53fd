// Package traffic knows how clients and API keys are used, and which requests were refused (ADR 41). Each node
// counts in its own memory, and a query asks all nodes. Only the times of last use are replicated, in batches.
//
// Times are Unix milliseconds, except in the results for the admin API, where they are seconds.
package traffic

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/refusals"
)

// Config holds what a Tracker needs of its node. All fields are required.
type Config struct {
	View    func() *state.View
	Propose command.Propose
	Now     func() time.Time
	// AskOthers has every other node answer q with Tracker.Report. complete is false if one did not answer.
	AskOthers func(ctx context.Context, q *Query) (reports []*Report, complete bool)
}

// Tracker counts the traffic of one node. It is safe for concurrent use.
type Tracker struct {
	cfg    Config
	recent refusals.Recent

	mu      sync.Mutex
	tenants map[refusals.Tenant]*series
	clients map[Credential]*series
	uses    map[Credential]lastUse
	wasUsed bool          // since the last batch
	wake    chan struct{} // for Run
}

// Credential identifies a client, one of its secrets, or an API key.
type Credential struct {
	Tenant    string
	Client    string // "" for an API key
	CreatedAt int64  // of the client, so that it inherits nothing from a deleted one
	ID        string // of the secret or API key; "" for the client itself
}

func credentialOf(c *state.Client, secretID string) Credential {
	return Credential{c.GetTenant(), c.GetId(), c.GetCreatedAt(), secretID}
}

// KeyOfTenant returns what identifies t in records and queries. It is zero if t is nil.
func KeyOfTenant(t *state.Tenant) refusals.Tenant {
	return refusals.Tenant{ID: t.GetId(), CreatedAt: t.GetCreatedAt()}
}

// New returns a Tracker. Call Run to have the times of last use saved.
func New(cfg Config) *Tracker {
	return &Tracker{
		cfg: cfg, wake: make(chan struct{}, 1),
		tenants: map[refusals.Tenant]*series{}, clients: map[Credential]*series{}, uses: map[Credential]lastUse{},
	}
}

// CountToken counts a successful token request. isNoted means that NoteClient was called for it.
func (t *Tracker) CountToken(tenant *state.Tenant, client *state.Client, isNoted bool) {
	if !isNoted {
		t.NoteClient(client, "")
	}
	t.count(KeyOfTenant(tenant), client, Counts{Tokens: 1})
}

// AddRefusal completes and cleans a record, counts it and keeps it. The caller must not change it afterwards.
// byOutsider hides it from the tenant's administrators, because the cause may speak of other tenants.
func (t *Tracker) AddRefusal(r *refusals.Record, byOutsider bool) {
	v := t.cfg.View()
	tenant := v.Tenant(r.Tenant)
	var client *state.Client
	if !byOutsider {
		r.Owner = KeyOfTenant(tenant)
		client = v.Client(r.Tenant, r.Client)
		r.IsRegistered = client != nil
	}
	r.At = t.cfg.Now().UnixMilli()
	r.Clean()
	t.recent.Add(r)
	if r.Owner.ID != "" && !r.IsMistake {
		t.count(r.Owner, client, Counts{Refused: 1})
	}
}

// AddReportedRefusal keeps the cleaned record of what a gateway has refused some time ago. It is not counted, because
// a gateway under a flood reports only a part. The caller must not change it afterwards.
func (t *Tracker) AddReportedRefusal(r *refusals.Record, ago time.Duration) {
	r.At = t.cfg.Now().Add(-ago).UnixMilli()
	t.recent.AddReported(r)
}

// count adds to the series of a tenant and a client. Unknown clients share one that nobody reads, so that they
// take as long as known ones.
func (t *Tracker) count(tenant refusals.Tenant, client *state.Client, c Counts) {
	now := t.cfg.Now().UnixMilli()
	t.mu.Lock()
	defer t.mu.Unlock()
	seriesOf(t.tenants, tenant).add(now, tenantStep, c)
	seriesOf(t.clients, credentialOf(client, "")).add(now, clientStep, c)
}

// maxSeries limits the clients, and the tenants, that have counts.
const maxSeries = 110_000

// seriesOf returns the series for key. A full map loses the longest idle of a few. A bounded.Map would choose better,
// but its upkeep adds two percent to the cost of a JWT.
func seriesOf[K comparable](all map[K]*series, key K) *series {
	if s := all[key]; s != nil {
		return s
	}
	if len(all) >= maxSeries {
		var sample []K
		for other := range all {
			if sample = append(sample, other); len(sample) == 8 {
				break
			}
		}
		delete(all, slices.MinFunc(sample, func(a, b K) int { return cmp.Compare(all[a].lastToken, all[b].lastToken) }))
	}
	all[key] = new(series)
	return all[key]
}
