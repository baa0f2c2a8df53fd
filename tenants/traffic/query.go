package traffic

import (
	"context"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/refusals"
)

// Query asks a node what it has seen. Zero fields ask nothing.
type Query struct {
	Refusals *refusals.Filter
	Tenant   refusals.Tenant // for its counts
	Client   Credential      // for its counts
	Uses     []Credential
}

// Report answers a Query.
type Report struct {
	Refusals  []*refusals.Record
	Intervals []Interval
	LastToken int64
	UsedAt    []int64 // for each of Query.Uses; 0 if the node remembers none
}

// Report returns what this node knows about q.
func (t *Tracker) Report(q *Query) *Report {
	r := &Report{}
	if q.Refusals != nil {
		r.Refusals = t.recent.Find(*q.Refusals)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if s, found := t.tenants[q.Tenant]; found {
		r.Intervals, r.LastToken = s.read(tenantStep)
	}
	if s, found := t.clients[q.Client]; found && q.Client.Client != "" {
		r.Intervals, r.LastToken = s.read(clientStep)
	}
	for _, c := range q.Uses {
		r.UsedAt = append(r.UsedAt, t.uses[c].at)
	}
	return r
}

// collect merges the reports of all nodes that answer.
func (t *Tracker) collect(ctx context.Context, q *Query) (all *Report, complete bool) {
	all = t.Report(q)
	others, complete := t.cfg.AskOthers(ctx, q)
	for _, r := range others {
		all.Refusals = append(all.Refusals, r.Refusals...)
		all.Intervals = append(all.Intervals, r.Intervals...)
		all.LastToken = max(all.LastToken, r.LastToken)
		for i := range min(len(all.UsedAt), len(r.UsedAt)) {
			all.UsedAt[i] = max(all.UsedAt[i], r.UsedAt[i])
		}
	}
	if q.Refusals != nil {
		all.Refusals = refusals.KeepNewest(all.Refusals, q.Refusals.Limit)
	}
	return all, complete
}

// Refusals is a list of refused requests, newest first.
type Refusals struct {
	Items    []*refusals.Record `json:"items"`
	Complete bool               `json:"complete"` // all nodes have answered
}

// FindRefusals returns the matching refusals of all nodes.
func (t *Tracker) FindRefusals(ctx context.Context, f refusals.Filter) Refusals {
	all, complete := t.collect(ctx, &Query{Refusals: &f})
	return Refusals{all.Refusals, complete}
}

// Summary holds the counts of the last 24 hours, in sum and by interval.
type Summary struct {
	Counts
	Step      int64      `json:"interval_seconds"`
	Intervals []Interval `json:"intervals"` // oldest first, without gaps
	Complete  bool       `json:"complete"`  // all nodes have answered
}

func (t *Tracker) summarize(r *Report, step int64, complete bool) Summary {
	s := Summary{Step: step, Intervals: make([]Interval, span/step), Complete: complete}
	first := t.cfg.Now().Unix()/step*step + step - span
	for i := range s.Intervals {
		s.Intervals[i].Start = first + int64(i)*step
	}
	for _, in := range r.Intervals {
		if in.Start >= first {
			s.Intervals[min(in.Start-first, span-1)/step].add(in.Counts) // another node's clock may be ahead
			s.add(in.Counts)
		}
	}
	return s
}

// DescribeTenant returns the counts of a tenant at all nodes.
func (t *Tracker) DescribeTenant(ctx context.Context, tenant *state.Tenant) Summary {
	all, complete := t.collect(ctx, &Query{Tenant: KeyOfTenant(tenant)})
	return t.summarize(all, tenantStep, complete)
}

// ClientUsage says how much a client is used, and when it and its secrets were last used.
type ClientUsage struct {
	LastUsedAt int64              `json:"last_used_at,omitempty"`
	Secrets    []SecretUsage      `json:"secrets"`
	Refusals   []*refusals.Record `json:"refusals"` // the latest, newest first
	Summary
}

// SecretUsage describes one secret of a client.
type SecretUsage struct {
	State      string `json:"state"` // current, previous or expired
	CreatedAt  int64  `json:"created_at"`
	ExpiresAt  int64  `json:"expires_at,omitempty"`
	LastUsedAt int64  `json:"last_used_at,omitempty"`
}

// DescribeClient returns the use of a client at all nodes. It fails only if the store cannot be read.
func (t *Tracker) DescribeClient(ctx context.Context, v *state.View, client *state.Client) (*ClientUsage, error) {
	tenant := v.Tenant(client.GetTenant())
	q := &Query{Client: credentialOf(client, ""), Refusals: &refusals.Filter{Owner: KeyOfTenant(tenant), Client: client.GetId(), Limit: 10}}
	for _, s := range client.GetSecrets() {
		q.Uses = append(q.Uses, credentialOf(client, s.GetId()))
	}
	q.Uses = append(q.Uses, q.Client)
	all, complete := t.collect(ctx, q)

	saved, err := v.LastUse(client.GetTenant(), state.UseOfClient, client.GetId())
	if err != nil {
		return nil, err
	}
	if saved.GetCreatedAt() != client.GetCreatedAt() {
		saved = nil
	}

	usage := &ClientUsage{
		LastUsedAt: max(saved.GetUsedAt(), all.LastToken, slices.Max(all.UsedAt)) / 1000,
		Secrets:    []SecretUsage{}, Refusals: all.Refusals, Summary: t.summarize(all, clientStep, complete),
	}
	for i, s := range client.GetSecrets() {
		secret := SecretUsage{"current", s.GetCreatedAt() / 1000, s.GetExpiresAt() / 1000, max(saved.OfSecret(s.GetId()), all.UsedAt[i]) / 1000}
		if s.GetExpiresAt() != 0 && s.GetExpiresAt() <= t.cfg.Now().UnixMilli() {
			secret.State = "expired"
		} else if i > 0 {
			secret.State = "previous"
		}
		usage.Secrets = append(usage.Secrets, secret)
	}
	return usage, nil
}

// FindClientUses is FindAPIKeyUses for clients.
func (t *Tracker) FindClientUses(ctx context.Context, v *state.View, clients []*state.Client) ([]int64, error) {
	q, starts := &Query{}, []int{0}
	for _, c := range clients {
		q.Uses = append(q.Uses, credentialOf(c, ""))
		for _, s := range c.GetSecrets() {
			q.Uses = append(q.Uses, credentialOf(c, s.GetId()))
		}
		starts = append(starts, len(q.Uses))
	}
	all, _ := t.collect(ctx, q) // for a silent node, what it has saved must do

	times := make([]int64, len(clients))
	for i, c := range clients {
		saved, err := v.LastUse(c.GetTenant(), state.UseOfClient, c.GetId())
		if err != nil {
			return nil, err
		}
		if saved.GetCreatedAt() != c.GetCreatedAt() {
			saved = nil
		}
		times[i] = max(saved.GetUsedAt(), slices.Max(all.UsedAt[starts[i]:starts[i+1]])) / 1000
	}
	return times, nil
}

// FindAPIKeyUses returns when each API key was last used, in Unix seconds, or 0. It fails only if the
// store cannot be read.
func (t *Tracker) FindAPIKeyUses(ctx context.Context, v *state.View, keys []*state.APIKey) ([]int64, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	q := &Query{}
	for _, k := range keys {
		q.Uses = append(q.Uses, Credential{Tenant: k.GetTenant(), ID: k.GetId()})
	}
	all, _ := t.collect(ctx, q) // for a silent node, what it has saved must do
	for i, k := range keys {
		saved, err := v.LastUse(k.GetTenant(), state.UseOfAPIKey, k.GetId())
		if err != nil {
			return nil, err
		}
		all.UsedAt[i] = max(all.UsedAt[i], saved.GetUsedAt()) / 1000
	}
	return all.UsedAt, nil
}
