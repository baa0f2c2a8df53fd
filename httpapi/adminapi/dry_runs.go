package adminapi

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/accesschange"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tenants/audit"
)

const (
	dryRunsPath = "/admin/v1/dry-runs"
	// dryRunParam is no header, because a route that does not know it must refuse the request.
	dryRunParam = "dry_run_id"

	dryRunIdleTime = 2 * time.Minute
	dryRunLifetime = time.Hour

	maxDryRuns            = 48 // on a node; the cluster's operators may exceed it
	maxDryRunsOfAdmins    = 16 // of one tenant
	maxDryRunsOfGroup     = 8  // for its readers, for its API developers, and for its other developers
	maxDryRunsOfDeveloper = 3
	maxDryRunBytes        = 128 << 20
	assuredDryRunBytes    = 256 << 10 // each may write this much, whatever the others do
)

// managementScopes lists the scopes with which a caller can make a dry run.
var managementScopes = access.Scopes(true, oauth.ScopeAPIs, oauth.ScopeApplications)

var (
	errNoDryRun = httpapi.NewProblem(fasthttp.StatusGone, "dry_run_unknown", "",
		"this node has no such dry run of yours; start a new one, and send all its requests to the same node")
	errDryRunTooLarge = httpapi.NewProblem(fasthttp.StatusTooManyRequests, "dry_run_too_large", "",
		"the dry runs on this node have used up their memory; split the work into smaller parts")
	errTooManyDryRuns = oauth.TemporarilyUnavailable.With("too many dry runs are open on this node; end one, or try again shortly").
				WithRetryAfter(1)
)

// Fork is a second set of handlers, whose writes stay in a private copy of the state.
type Fork struct {
	Routes  []httpapi.Route
	Propose command.Propose
	View    func() *state.View
	Close   func()

	Original *state.View          // the state from which it began
	Writes   *accesschange.Writes // since then
}

// DryRuns holds the open dry runs of a node (ADR 42). Fork, View and Callers are required.
// It is safe for concurrent use.
type DryRuns struct {
	// IsInFork says that the API itself serves a dry run, whose state cannot be copied again.
	IsInFork bool
	// ForkWrites belongs to that dry run.
	ForkWrites *accesschange.Writes
	// Fork copies the node's current state. The copy calls admit before each write.
	Fork    func(ctx context.Context, admit func() error) (*Fork, error)
	View    state.ViewFunc
	Callers access.Authenticator
	// MaxBytes limits what all dry runs write together. The default is 128 MiB.
	MaxBytes int64

	mu   sync.Mutex
	open []*dryRun

	developersTurn sync.Mutex // see compare
}

type dryRun struct {
	*Fork
	id, tenant    string
	owner         dryRunOwner
	group         dryRunGroup
	started, used time.Time
}

// dryRunOwner includes the scope, so that a caller who loses rights cannot go on with those that the fork remembers.
type dryRunOwner struct{ id, tenant, scope string }

// dryRunGroup names the callers who share a limit.
type dryRunGroup struct {
	tenant string
	scope  string // the widest of their management scopes
}

func dryRunGroupOf(c *access.Caller) dryRunGroup {
	switch {
	case c.IsReader():
		return dryRunGroup{c.Tenant, oauth.ScopeRead}
	case c.IsAdmin():
		return dryRunGroup{c.Tenant, oauth.ScopeAdmin}
	case c.HasScope(oauth.ScopeAPIs):
		return dryRunGroup{c.Tenant, oauth.ScopeAPIs}
	}
	return dryRunGroup{c.Tenant, oauth.ScopeApplications}
}

// hasRoomFor reports whether a further dry run stays within the limits. The caller must hold d.mu.
func (d *DryRuns) hasRoomFor(run *dryRun) bool {
	if len(d.open) >= maxDryRuns && run.group.tenant != "" {
		return false
	}
	ofGroup := slices.DeleteFunc(slices.Clone(d.open), func(other *dryRun) bool { return other.group != run.group })
	if run.group.scope == oauth.ScopeAdmin {
		return len(ofGroup) < maxDryRunsOfAdmins
	}
	if run.group.scope == oauth.ScopeRead { // the jobs of all pull requests share one token
		return len(ofGroup) < maxDryRunsOfGroup
	}
	isOthers := func(other *dryRun) bool { return other.owner.id != run.owner.id }
	return len(ofGroup) < maxDryRunsOfGroup && len(slices.DeleteFunc(ofGroup, isOthers)) < maxDryRunsOfDeveloper
}

func dryRunOwnerOf(c *access.Caller) dryRunOwner {
	owner := dryRunOwner{id: c.ID, tenant: c.Tenant}
	if c.Token != nil {
		owner.scope = c.Token.Scope
	}
	return owner
}

func (a *api) dryRunEndpoints() []endpoint {
	return []endpoint{
		{method: "POST", path: dryRunsPath, tenanted: true, anyScope: true, serve: a.createDryRun},
		{method: "DELETE", path: dryRunsPath + "/{id}", tenanted: true, anyScope: true, serve: a.deleteDryRun},
		{
			method: "GET", path: dryRunsPath + "/{id}/access-changes", tenanted: true, anyScope: true, timeout: checkTimeout,
			serve: a.getAccessChanges,
		},
	}
}

func (a *api) createDryRun(r *request) error {
	if err := r.decodeOptional(&struct{}{}); err != nil {
		return err
	}
	run, err := a.DryRuns.start(r.ctx, r.tenant, r.caller)
	if err != nil {
		return err
	}
	if err := audit.RecordAction(r.ctx, a.Propose, "start", "dry run", ""); err != nil {
		a.DryRuns.end(run.tenant, run.id)
		return err
	}
	return r.writeJSON(fasthttp.StatusCreated, map[string]string{"id": run.id})
}

func (a *api) deleteDryRun(r *request) error {
	if !a.DryRuns.end(r.tenant, httpapi.PathParam(r.RequestCtx, "id")) {
		return notFound("this node has no such dry run")
	}
	return httpapi.NoContentOr(r.RequestCtx, nil)
}

// tryCommand returns who would lose or gain an API by c, or the error that committing it would cause. known lists what
// the handler has found to need a yes.
func (a *api) tryCommand(r *request, c command.Command, known ...accesschange.Confirmation) (*accesschange.Report, error) {
	run, err := a.DryRuns.start(r.ctx, r.tenant, r.caller)
	if err != nil {
		return nil, err
	}
	defer a.DryRuns.end(run.tenant, run.id)
	if err := run.Propose.Commit(r.ctx, c); err != nil {
		return nil, err
	}

	for _, confirmation := range known {
		run.Writes.Confirm(confirmation)
	}
	return a.DryRuns.findAccessChanges(r.ctx, run, r.caller)
}

func (d *DryRuns) start(ctx context.Context, tenant string, caller *access.Caller) (_ *dryRun, err error) {
	now := d.Callers.Now()
	run := &dryRun{
		id: rand.Text(), tenant: tenant, owner: dryRunOwnerOf(caller), group: dryRunGroupOf(caller), started: now, used: now,
	}
	d.endIf(d.isOver)
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.hasRoomFor(run) {
		return nil, errTooManyDryRuns
	}
	if run.Fork, err = d.Fork(ctx, func() error { return d.admitWrite(run) }); err != nil {
		return nil, err
	}
	d.open = append(d.open, run)
	return run, nil
}

func (d *DryRuns) admitWrite(run *dryRun) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	var total int64
	for _, other := range d.open {
		total += other.View().ForkedBytes()
	}
	if total > cmp.Or(d.MaxBytes, maxDryRunBytes) && run.View().ForkedBytes() > assuredDryRunBytes {
		return errDryRunTooLarge
	}
	return nil
}

func (d *DryRuns) isOver(run *dryRun) bool {
	now := d.Callers.Now()
	return now.Sub(run.used) > dryRunIdleTime || now.Sub(run.started) > dryRunLifetime
}

func (d *DryRuns) end(tenant, id string) bool {
	return d.endIf(func(run *dryRun) bool { return run.id == id && run.tenant == tenant })
}

func (d *DryRuns) endIf(shouldEnd func(*dryRun) bool) (found bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.open = slices.DeleteFunc(d.open, func(run *dryRun) bool {
		if !shouldEnd(run) {
			return false
		}
		run.Close()
		found = true
		return true
	})
	return found
}

// Run frees abandoned dry runs until ctx ends, and then all others.
func (d *DryRuns) Run(ctx context.Context) {
	for {
		select {
		case <-time.After(dryRunIdleTime):
			d.endIf(d.isOver)
		case <-ctx.Done():
			d.endIf(func(*dryRun) bool { return true })
			return
		}
	}
}

// Divert changes the routes that a dry run can reach, so that a request which names one, or asks for one, goes to its handlers.
func (d *DryRuns) Divert(routes []httpapi.Route) {
	for i, route := range routes {
		if !route.JoinsDryRun && !route.CanBeTried {
			continue
		}
		routes[i].Serve = func(c *fasthttp.RequestCtx, v *state.View) error {
			switch args := c.QueryArgs(); {
			case route.JoinsDryRun && args.Has(dryRunParam):
				return access.MapError(d.serve(c, &route))
			case route.CanBeTried && args.Has(tryParam):
				return access.MapError(d.try(c, &route))
			}
			return route.Serve(c, v)
		}
	}
}

// admitCaller finds the caller of a dry run, and waits for its turn.
func (d *DryRuns) admitCaller(c *fasthttp.RequestCtx) (*access.Caller, *state.View, error) {
	caller, v, err := d.findCaller(c, state.Linearizable)
	if err != nil {
		return nil, nil, err
	}
	err = httpapi.AwaitDryRunPlace(c, caller.Tenant, caller.ID, func() (err error) {
		caller, v, err = d.findCaller(c, state.Stale)
		return err
	})
	return caller, v, err
}

// findCaller checks the token against the real state, where it may have been revoked since a fork. The fork's handler
// then authenticates the caller as usual, with the proof of possession.
func (d *DryRuns) findCaller(c *fasthttp.RequestCtx, freshness state.Freshness) (*access.Caller, *state.View, error) {
	presented, err := access.PresentedToken(c)
	if err != nil {
		return nil, nil, err
	}
	v, err := access.AwaitView(httpapi.Context(c), d.View, freshness)
	if err != nil {
		return nil, nil, err
	}
	caller, err := d.Callers.RecheckCaller(v, presented, managementScopes...)
	if err != nil {
		return nil, nil, err
	}
	if caller == nil {
		return nil, nil, refuseToken(d.Callers.Introspector, v, presented)
	}
	if err := caller.CheckNetwork(c); err != nil { // before a fork is made for it
		return nil, nil, err
	}
	if home := v.Tenant(caller.Tenant); home.GetDisabled() {
		return nil, nil, access.ErrSuspended
	}
	return caller, v, nil
}

func (d *DryRuns) serve(c *fasthttp.RequestCtx, route *httpapi.Route) error {
	caller, v, err := d.admitCaller(c)
	if err != nil {
		return err
	}
	run := d.find(string(c.QueryArgs().Peek(dryRunParam)), caller)
	if run == nil || run.View().Epoch() != v.Epoch() {
		c.SetConnectionClose() // a load balancer may lead the next connection to the right node
		return errNoDryRun
	}
	c.QueryArgs().Del(dryRunParam)
	if err := run.serve(c, route); err != nil {
		return err
	}
	if route.Method == "DELETE" && !strings.HasPrefix(route.Path, "/admin/v1/ownerships") { // files name no deletion
		run.Writes.Confirm(accesschange.Confirmation{Reason: accesschange.Pruned, Count: 1})
	}
	if caller.IsReader() && route.Method != "GET" {
		return access.HideGeneratedSecrets(c)
	}
	return nil
}

// serve passes a request to the fork's handler for the route.
func (run *dryRun) serve(c *fasthttp.RequestCtx, route *httpapi.Route) error {
	i := slices.IndexFunc(run.Routes, func(r httpapi.Route) bool { return r.Method == route.Method && r.Path == route.Path })
	err := run.Routes[i].Serve(c, nil)
	if errors.Is(err, state.ErrClosed) {
		return errNoDryRun
	}
	return err
}

func (d *DryRuns) find(id string, caller *access.Caller) *dryRun {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, run := range d.open {
		if run.id == id && run.owner == dryRunOwnerOf(caller) && !d.isOver(run) {
			run.used = d.Callers.Now()
			return run
		}
	}
	return nil
}
