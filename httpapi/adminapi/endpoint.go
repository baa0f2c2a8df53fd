package adminapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/accesschange"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// endpoint declares one admin API endpoint. buildRoute converts it to an httpapi.Route.
type endpoint struct {
	method, path string
	tenanted     bool // belongs to a tenant; otherwise to the whole cluster
	ownTenant    bool // administrators of the tenant in {id} may also call it
	stale        bool // needs no leader: uses this node's applied state
	offersStale  bool // accepts ?consistency=stale
	anyClock     bool // also works while the cluster time is wrong
	anyLevel     bool // also works while the feature level is too old to be served
	stream       bool
	poll         bool          // see httpapi.Route.Poll
	maxBody      int           // see httpapi.Route.MaxBody
	timeout      time.Duration // for the whole request; 0 uses the write timeout
	query        []string      // allowed query parameters
	idempotent   bool          // its commands use the request's Idempotency-Key
	password     bool          // also accepts the token as a Basic auth password
	apiScope     bool          // the scope oauth.ScopeAPIs is sufficient
	anyScope     bool          // any of managementScopes is sufficient
	backupToken  bool          // a backup-only token is sufficient
	revokers     bool          // the scope oauth.ScopeRevoke is sufficient, and so is a token that only revokes
	onlyReads    bool          // it changes nothing although it is no GET, so readers may call it
	revokes      bool          // see httpapi.Route.Revokes
	serve        func(r *request) error

	cost          httpapi.Cost // see httpapi.Route.Cost
	joinsDryRun   bool         // see httpapi.Route.JoinsDryRun
	changesAccess bool         // it can change who may call an API, so it has tryParam and listParam
	mayNeedYes    bool         // it changes no access to an API, but can need a yes, so it has tryParam
	imported      bool         // imports create records with it, so it has access.OnceParam
}

// request is an admin API request with its authenticated caller and the view of the state that it uses.
type request struct {
	*fasthttp.RequestCtx
	ctx       context.Context
	endpoint  *endpoint
	view      *state.View
	presented *tokens.Presented
	caller    *access.Caller
	tenant    string
	query     httpapi.Values
	now       func() time.Time
	trial     *accesschange.Writes // nil unless it is part of a dry run

	warnings   []string        // about parts of the body that were ignored
	shownOnce  map[string]any  // generated secrets, which a collection adds to its response
	beforePart func() error    // if set, runs before each part of a streamed response is sent
	served     *servedBackends // read once for all rows of a list
}

const appliedIndex = "X-Keyraft-Applied-Index"

func (a *api) buildRoute(e endpoint) httpapi.Route {
	timeout := cmp.Or(e.timeout, a.WriteTimeout)
	return httpapi.Route{
		Method: e.method, Path: e.path, Tenanted: e.tenanted, Class: httpapi.Admin, Timeout: timeout,
		NoView: true, // serve obtains the view, with its own timeout
		Stream: e.stream, Poll: e.poll, Revokes: e.revokes, MaxBody: e.maxBody,
		Cost: e.cost, JoinsDryRun: e.joinsDryRun, CanBeTried: e.changesAccess || e.mayNeedYes,
		Serve: func(c *fasthttp.RequestCtx, _ *state.View) error {
			r := &request{RequestCtx: c, ctx: httpapi.Context(c), tenant: httpapi.TenantID(c), now: a.Now, trial: a.DryRuns.ForkWrites}
			return access.MapError(a.serve(&e, r))
		},
	}
}

// acceptedScopes returns the scopes that give access to the endpoint. Any one of them is enough.
func (a *api) acceptedScopes(e *endpoint) []string {
	if e.anyScope {
		return managementScopes
	}
	admitsReaders := e.method == "GET" && !e.backupToken || e.onlyReads || a.DryRuns.IsInFork
	if e.apiScope {
		return access.Scopes(admitsReaders, oauth.ScopeAPIs)
	}
	if e.revokers && !a.DryRuns.IsInFork {
		return access.Scopes(admitsReaders, oauth.ScopeRevoke)
	}
	return access.Scopes(admitsReaders)
}

func (a *api) serve(e *endpoint, r *request) error {
	if e.password {
		passwordAsToken(r.RequestCtx)
	}
	presented, err := access.PresentedToken(r.RequestCtx)
	if err != nil {
		return err
	}
	r.endpoint = e
	r.presented = presented
	if err := r.parseQuery(e); err != nil {
		return err
	}

	freshness := state.Linearizable
	if e.anyClock {
		freshness = state.LinearizableAnyClock
	}
	if e.anyLevel {
		freshness = state.LinearizableAnyLevel
	}
	if e.stale || e.offersStale && r.query.Get("consistency") == "stale" {
		freshness = state.Stale
	}
	if r.view, err = access.AwaitView(r.ctx, a.View, freshness); err != nil {
		return err
	}

	if r.caller, err = a.authenticateCaller(r, presented, freshness.IsLinearizable(), e); err != nil {
		return err
	}
	callers := a.newAuthenticator()
	r.ctx = callers.WithCaller(r.ctx, r.RequestCtx, r.tenant, r.caller)
	if err := r.checkTenantAccess(e); err != nil {
		return err
	}

	if err := a.awaitPlace(r); err != nil {
		return err
	}
	err = httpapi.ReadLargeBody(r.RequestCtx, func() error {
		if err := a.recheckAccess(r); err != nil {
			return err
		}
		r.ctx = callers.WithCaller(r.ctx, r.RequestCtx, r.tenant, r.caller)
		return nil
	})
	if err != nil {
		return err
	}

	if err := r.useIdempotencyKey(e); err != nil {
		return err
	}
	if e.method == "GET" {
		r.Response.Header.Set(appliedIndex, strconv.FormatUint(r.view.Index(), 10))
	}
	if err := e.serve(r); err != nil {
		return err
	}
	if r.caller.IsReader() && strings.HasPrefix(e.path, clientsPath) {
		return access.HideStatements(r.RequestCtx)
	}
	return nil
}

// parseQuery parses the query and rejects parameters that the endpoint does not declare. This catches typos
// and tokens sent in the URL.
func (r *request) parseQuery(e *endpoint) error {
	var err error
	if r.query, err = httpapi.ParseQuery(r.RequestCtx); err != nil {
		return err
	}
	for name := range r.QueryArgs().All() {
		known := e.query
		if e.offersStale {
			known = append([]string{"consistency"}, known...)
		}
		if !slices.Contains(known, string(name)) {
			detail := "this call takes no such query parameter"
			if len(known) > 0 {
				detail = fmt.Sprintf("this call accepts only the query parameters %s", strings.Join(known, ", "))
			}
			return invalidField(access.SanitizeName(string(name)), "%s", detail)
		}
	}
	switch r.query.Get("consistency") {
	case "", "stale", "linearizable":
		return nil
	}
	return invalidField("consistency", "must be stale, or omitted for a linearizable read")
}

// checkTenantAccess verifies that the caller may access the endpoint's tenant or the cluster. Another
// tenant's paths always return 404.
func (r *request) checkTenantAccess(e *endpoint) error {
	if e.ownTenant {
		return r.checkOwnTenant()
	}
	if !e.tenanted {
		if r.caller.Tenant != "" {
			if strings.HasPrefix(e.path, tenantsPath+"/") { // do not reveal whether the tenant exists
				return errNoTenant
			}
			return oauth.InsufficientScope.With("this call is for the whole cluster; use the cluster's admin token")
		}
		return nil
	}
	if r.view.Tenant(r.tenant) == nil || r.caller.Tenant != "" && r.caller.Tenant != r.tenant {
		return errNoTenant
	}
	return r.checkNotSuspended(r.tenant)
}

// awaitPlace waits for the caller's turn, if the request is costly. r.view was confirmed before, so this node's own is as recent.
func (a *api) awaitPlace(r *request) error {
	return httpapi.AwaitPlace(r.RequestCtx, r.caller.Tenant, r.caller.ID, func() (err error) {
		if r.view, err = a.View(r.ctx, state.Stale); err != nil {
			return err
		}
		return a.recheckInView(r)
	})
}

// recheckAccess authenticates the caller again after a wait, and updates r.view and r.caller.
func (a *api) recheckAccess(r *request) error {
	if err := a.refreshView(r); err != nil {
		return err
	}
	return a.recheckInView(r)
}

// recheckInView is recheckAccess by r.view as it is.
func (a *api) recheckInView(r *request) (err error) {
	callers := a.newAuthenticator()
	callers.AdmitBackupTokens = r.endpoint.backupToken
	if r.caller, err = callers.RecheckCaller(r.view, r.presented, a.acceptedScopes(r.endpoint)...); err != nil {
		return err
	}
	if r.caller == nil {
		return errToken
	}
	return r.checkTenantAccess(r.endpoint)
}

// watchAccess returns a function that fails once the caller has lost its access, by this node's state. It is cheap enough
// for each part of a stream, and works after the handler has returned. It is not safe for concurrent use.
func (a *api) watchAccess(r *request, read state.Freshness) func() error {
	own, ctx, at := *r, context.WithoutCancel(r.ctx), a.Now()
	return func() error {
		v, err := a.View(ctx, read)
		if err != nil || v.Applied() == own.view.Applied() && a.Now().Sub(at) < time.Second { // tokens also expire
			return err
		}
		own.view, at = v, a.Now()
		return a.recheckInView(&own)
	}
}

// refreshView replaces r.view with a view of the cluster state that includes all committed writes. Handlers
// use it, for example, to retry after a conflict.
func (a *api) refreshView(r *request) error {
	v, err := access.AwaitView(r.ctx, a.View, state.Linearizable)
	if err != nil {
		return err
	}
	r.view = v
	return nil
}

func (r *request) writeJSON(status int, v any) error {
	return httpapi.WriteJSON(r.RequestCtx, status, v)
}

// boolParam parses a boolean query parameter. A missing parameter is false.
func (r *request) boolParam(name string) (bool, error) {
	switch r.query.Get(name) {
	case "":
		return false, nil
	case "true":
		return true, nil
	case "false":
		return false, nil
	}
	return false, invalidField(name, "true or false")
}

// decodeOptional decodes the JSON request body unless it is empty.
func (r *request) decodeOptional(into any) error {
	if strings.TrimSpace(string(r.PostBody())) == "" {
		return nil
	}
	return httpapi.DecodeJSON(r.RequestCtx, into)
}
