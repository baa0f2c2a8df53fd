// Package outage decides whether a node that reaches no leader may serve a request from its own state (ADR 13).
//
// A Gate stands between the services and the node. A request first takes its usual way. If the cluster fails it, and
// its route and its tenant allow that, the request enters outage mode and stays there: all its reads get the node's
// own state, one-time values are used up on this node only, and every other write fails at once. The services run
// the same checks in both modes.
package outage

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/cluster/space"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// patience is how long a request that may enter outage mode waits for the cluster.
const patience = 3 * time.Second

// ErrNeedsLeader refuses what outage mode cannot do. It wraps command.ErrUnavailable.
var ErrNeedsLeader = fmt.Errorf("outage mode: %w", command.ErrUnavailable)

// Node is what a Gate needs of cluster.Node, which documents these methods.
type Node interface {
	LocalView() *state.View
	View(ctx context.Context, f state.Freshness) (*state.View, error)
	Propose(ctx context.Context, c command.Command) (command.Result, error)
	IsCutOff() bool
	AgedView(ctx context.Context) (*state.View, time.Duration, error)
}

// Config configures a Gate.
type Config struct {
	Node     Node
	Dir      string        // for what must survive a restart; it is created when needed. "": nothing survives
	CacheFor time.Duration // how long others may cache public documents
	Now      func() time.Time
	Log      *slog.Logger
}

// Gate passes reads and writes to the node, or serves them in outage mode. It is safe for concurrent use.
type Gate struct {
	cfg       Config
	used      usedValues
	entered   atomic.Uint64
	lastEntry atomic.Int64 // Unix milliseconds
}

// NewGate returns a Gate. It needs no cleanup.
func NewGate(cfg Config) *Gate {
	g := &Gate{cfg: cfg}
	if cfg.Dir != "" {
		g.used.path = filepath.Join(cfg.Dir, "used")
	}
	return g
}

// Rule says what a route does while its node is cut off.
type Rule uint8

// The rules of routes.
const (
	Refuse  Rule = iota // it fails, and does so at once for a tenant in outage mode
	Serve               // it is served within the tenant's bound
	Publish             // the same, but at least for the time for which its response may be cached
)

// Request is one request's standing with the Gate. A nil Request never enters outage mode.
type Request struct {
	tenant      string
	rule        Rule
	forgone     atomic.Bool
	active      atomic.Bool
	confirmedAt atomic.Int64 // see ConfirmedAt
}

// Key is the key of the *Request in a request's context.
type Key struct{}

// Begin returns the standing of a new request. tenantOf is called only if the tenant matters, and returns "" for a
// request that belongs to none. g may be nil.
func (g *Gate) Begin(rule Rule, tenantOf func(*state.View) string) *Request {
	if g == nil {
		return nil
	}

	v := g.cfg.Node.LocalView()
	if rule != Publish && !v.UsesOutageMode() || rule == Refuse && !g.cfg.Node.IsCutOff() {
		return nil
	}

	tenant := tenantOf(v)
	if g.bound(v, tenant, rule) == 0 {
		return nil
	}
	return &Request{tenant: tenant, rule: rule}
}

func requestOf(ctx context.Context) *Request {
	r, _ := ctx.Value(Key{}).(*Request)
	return r
}

// IsActive reports whether the request has entered outage mode. Each of its reads and writes can make it do so.
func IsActive(ctx context.Context) bool {
	r := requestOf(ctx)
	return r != nil && r.active.Load()
}

// ConfirmedAt returns the Unix millisecond at which a leader last confirmed the state. IsActive must be true.
func ConfirmedAt(ctx context.Context) int64 { return requestOf(ctx).confirmedAt.Load() }

// Forgo keeps a request out of outage mode, although its route allows it. It returns ErrNeedsLeader if it is too late.
func Forgo(ctx context.Context) error {
	r := requestOf(ctx)
	if r == nil {
		return nil
	}
	if r.forgone.Store(true); r.active.Load() {
		return ErrNeedsLeader
	}
	return nil
}

func (r *Request) mayEnter() bool { return r != nil && r.rule != Refuse && !r.forgone.Load() }

func boundOf(t *state.Tenant) time.Duration {
	return time.Duration(t.GetSettings().GetOutageBound()) * time.Second
}

// bound returns up to which age of v a rule applies to a tenant, or 0.
func (g *Gate) bound(v *state.View, tenant string, rule Rule) (bound time.Duration) {
	if tenant == "" && rule == Refuse {
		for _, t := range v.Tenants() {
			bound = max(bound, boundOf(t))
		}
		return bound
	}
	t := v.Tenant(tenant)
	if t != nil && rule == Publish {
		return max(boundOf(t), g.cfg.CacheFor)
	}
	return boundOf(t)
}

// enter is the only way into outage mode. It returns nil unless the request may be served from local state now.
func (g *Gate) enter(ctx context.Context, r *Request) *state.View {
	if ctx.Err() != nil && !IsActive(ctx) && !g.cfg.Node.IsCutOff() {
		return nil // the caller has used up the request's time, which says nothing about the cluster
	}
	v, age, err := g.cfg.Node.AgedView(ctx)
	if err != nil || !r.mayEnter() || age >= g.bound(v, r.tenant, r.rule) {
		return nil
	}
	r.confirmedAt.Store(g.cfg.Now().Add(-age).UnixMilli())
	if !r.active.Swap(true) && r.rule == Serve {
		g.entered.Add(1)
		g.lastEntry.Store(g.cfg.Now().UnixMilli())
	}
	return v
}

// View is a state.ViewFunc. In outage mode, the view is as old as the tenant allows, whatever f asks for.
func (g *Gate) View(ctx context.Context, f state.Freshness) (*state.View, error) {
	r := requestOf(ctx)
	if r == nil || f.IsStale() {
		return g.cfg.Node.View(ctx, f)
	}
	v, err := g.viewAsUsual(ctx, r, f)
	if err != nil && !f.IsPrompt() { // a prompt reader can do without
		if own := g.enter(ctx, r); own != nil {
			return own, nil
		}
	}
	return v, err
}

func (g *Gate) viewAsUsual(ctx context.Context, r *Request, f state.Freshness) (*state.View, error) {
	node := g.cfg.Node
	if r.active.Load() || f.IsLinearizable() && g.skipsLeader(ctx, r) {
		return nil, ErrNeedsLeader
	}
	v, err := node.View(ctx, f)
	if err == nil || f.IsLinearizable() || node.IsCutOff() {
		return v, err
	}
	if _, _, unusable := node.AgedView(ctx); unusable != nil || !r.mayEnter() {
		return v, err
	}
	return node.View(ctx, state.Linearizable) // a node that has just started must give the leader a chance
}

// skipsLeader reports whether the request should not wait for a leader. One that has no other way waits until the
// node is stale, and so outlasts a slow election.
func (g *Gate) skipsLeader(ctx context.Context, r *Request) bool {
	if !g.cfg.Node.IsCutOff() {
		return false
	}
	_, stale := g.cfg.Node.View(ctx, state.Local)
	return r.mayEnter() || stale != nil
}

// Propose is a command.Propose. If it fails because the request has entered outage mode, the caller may decide again.
func (g *Gate) Propose(ctx context.Context, c command.Command) (command.Result, error) {
	r := requestOf(ctx)
	if use := oneTimeValueOf(c); use != nil && g.cfg.Node.LocalView().UsesOutageMode() {
		return g.consume(ctx, r, c, use)
	}
	return g.proposeOrEnter(ctx, r, c)
}

func (g *Gate) proposeOrEnter(ctx context.Context, r *Request, c command.Command) (result command.Result, err error) {
	node := g.cfg.Node
	switch {
	case r != nil && (r.active.Load() || g.skipsLeader(ctx, r)):
		err = ErrNeedsLeader
	case !r.mayEnter():
		return node.Propose(ctx, c)
	default:
		brief, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		result, err = node.Propose(brief, c)
	}

	failed := errors.Is(err, command.ErrUnavailable) || errors.Is(err, command.ErrOutcomeUnknown)
	// The leader keeps confirming a node that only lacks disk space or waits for a restore, so no bound would ever end.
	if failed && !errors.Is(err, space.ErrNoSpace) && !errors.Is(err, command.ErrRestoring) {
		g.enter(ctx, r)
	}
	return result, err
}

// Status describes what a node serves while it is cut off. It is the zero value otherwise.
type Status struct {
	Age       time.Duration // since the last confirmation
	Publishes bool          // it serves the keys and discovery of every tenant
	Tenants   int           // how many it serves in outage mode
	Left      time.Duration // until the first of their bounds ends
	Err       error         // why it can serve nothing, whatever the bounds are
}

// ReadStatus returns the node's current Status.
func (g *Gate) ReadStatus(ctx context.Context) Status {
	if !g.cfg.Node.IsCutOff() {
		return Status{}
	}
	v, age, err := g.cfg.Node.AgedView(ctx)
	if err != nil {
		return Status{Err: err}
	}
	s := Status{Age: age, Publishes: age < g.cfg.CacheFor}
	for _, t := range v.Tenants() {
		if left := boundOf(t) - age; left > 0 {
			if s.Tenants++; s.Tenants == 1 || left < s.Left {
				s.Left = left
			}
		}
	}
	return s
}

// CountRequests returns how many requests have entered outage mode, without those for public documents.
func (g *Gate) CountRequests() uint64 { return g.entered.Load() }
