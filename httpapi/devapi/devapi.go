// Package devapi implements the developer API, which manages applications and their keys at key managers.
//
// Callers present an access token with the scope keyraft:applications, or any token that the admin API
// accepts. Developers see their own applications and those of their groups. Administrators and readers see all of the
// tenant's applications and those shared by other tenants.
//
// Reads are linearizable. Idempotency-Key, cursors, ETag and problem documents work as in the admin API. If a
// key manager takes more than a few seconds, the response is 202 with the state "pending", and the work
// continues in the background. Handlers are safe for concurrent use.
package devapi

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/apis/counts"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/check"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/tenants/traffic"
)

// Deps holds the services that the developer API calls. A field is required unless it documents a default.
type Deps struct {
	View         state.ViewFunc
	Propose      command.Propose
	Applications *applications.Service
	Registry     *keymanagers.Registry
	Callers      access.Authenticator
	Cursors      access.Cursors
	APIKeys      *applications.APIKeys
	Traffic      *traffic.Tracker
	Counts       *counts.Service
	// Judge tells whether a gateway would take a test token. By default, the response does not say.
	Judge check.Judge
	// Receipt waits until the tenant's gateways have confirmed an event, as in the admin API.
	Receipt func(ctx context.Context, r wire.Revocation, timeout time.Duration, progress func([]wire.Confirmation)) ([]wire.Confirmation, bool)
	// WriteTimeout limits requests that call no key manager. The default is 5 s.
	WriteTimeout time.Duration
	// NewAPIKeys limits the API keys that one developer creates in an hour at this node. The default is 1,000.
	NewAPIKeys int
	// DeveloperWrites limits her other writes in the same way, and apart from them her revocations and deletions. The default is 1,000.
	DeveloperWrites int
}

type api struct {
	Deps
	writeLimits map[writeKind]*writeLimit
	documents   *applications.Documents
}

// Path is the URL path of the applications collection.
const Path = "/devportal/v1/applications"

const (
	applicationPath = Path + "/{id}"
	keysPath        = applicationPath + "/keys"
	keyPath         = keysPath + "/{key}"
)

// endpoint declares one developer API endpoint.
type endpoint struct {
	method, path     string
	formerPaths      []string
	isPublic         bool // it also serves requests without credentials, which have no developer
	onlyReads        bool // it changes nothing although it is no GET, so readers may call it
	callsKeyManager  bool
	waitsForGateways bool
	counts           writeKind // optional
	query            []string  // allowed query parameters
	serve            func(r *request) error
	formatError      func(error) error // optional
	errNoToken       error             // optional: the answer to a request with a password, or with no credentials

	cost        httpapi.Cost // see httpapi.Route.Cost
	joinsDryRun bool         // see httpapi.Route.JoinsDryRun
	canBeTried  bool         // see httpapi.Route.CanBeTried
	imported    bool         // imports create records with it, so it has access.OnceParam
}

// keyManagerTimeout limits requests that call a key manager. Unfinished work is reported as pending.
const keyManagerTimeout = 20 * time.Second

// Routes validates d and returns the routes of the developer API.
func Routes(d Deps) ([]httpapi.Route, error) {
	if validation.AnyNil(d.View, d.Propose, d.Applications, d.Registry, d.Callers.Shared, d.Cursors.Shared) {
		return nil, errors.New("devapi: Deps needs View, Propose, Applications, Registry, Callers and Cursors")
	}
	if validation.AnyNil(d.APIKeys, d.Traffic, d.Counts, d.Receipt) {
		return nil, errors.New("devapi: Deps needs APIKeys, Traffic, Counts and Receipt")
	}

	d.WriteTimeout = cmp.Or(d.WriteTimeout, 5*time.Second)
	a := &api{Deps: d, writeLimits: newWriteLimits(d), documents: applications.NewDocuments()}

	var routes []httpapi.Route
	endpoints := slices.Concat(a.applicationEndpoints(), a.keyEndpoints(), a.apiKeyEndpoints(), a.catalogueEndpoints(),
		a.subscriptionEndpoints(), a.binEndpoints(), a.wso2Endpoints())
	for _, e := range endpoints {
		e = a.withOnce(e)
		timeout := a.WriteTimeout
		if e.callsKeyManager {
			timeout = keyManagerTimeout
		}
		if e.waitsForGateways {
			timeout += access.MaxReceiptTimeout + 2*time.Second
		}
		routes = append(routes, httpapi.Route{
			Method: e.method, Path: e.path, FormerPaths: e.formerPaths, Tenanted: true, Class: httpapi.Admin, Timeout: timeout, NoView: true,
			Cost: e.cost, JoinsDryRun: e.joinsDryRun, CanBeTried: e.canBeTried,
			Revokes: e.waitsForGateways && (e.method == "DELETE" || strings.HasSuffix(e.path, "/revoke") ||
				strings.HasSuffix(e.path, "/end-leaked-secret")),
			Serve: func(c *fasthttp.RequestCtx, _ *state.View) error {
				err := access.MapError(a.serve(&e, c))
				if e.formatError != nil {
					return e.formatError(err)
				}
				return err
			},
		})
	}
	return httpapi.SetDefaultPower(authz.Read, routes), nil
}

// request is a developer API request with its authenticated caller and the view of the state that it uses.
type request struct {
	*fasthttp.RequestCtx
	ctx       context.Context
	view      *state.View
	developer *applications.Developer
	query     httpapi.Values
	recheck   func(*state.View) (*access.Caller, error) // returns nil if the token has ended
	isRetry   bool                                      // an earlier attempt has found the key busy

	revocation *keyRevocation // for writeKey
}

var errToken = oauth.InvalidToken.Withf("the token is unknown or expired; use an access token with the scope %s", oauth.ScopeApplications)

func (a *api) serve(e *endpoint, c *fasthttp.RequestCtx) error {
	r := &request{RequestCtx: c, ctx: httpapi.Context(c)}
	presented, err := access.PresentedToken(c)
	if err != nil {
		scheme, _, _ := strings.Cut(string(c.Request.Header.Peek(fasthttp.HeaderAuthorization)), " ")
		if scheme == "" && e.isPublic {
			return a.serveStranger(e, r, err)
		}
		if e.errNoToken != nil && (scheme == "" || scheme == "Basic") {
			return e.errNoToken
		}
		return err
	}
	if err := r.parseQuery(e); err != nil {
		return err
	}

	scopes := []string{oauth.ScopeApplications, oauth.ScopeAdmin, oauth.ScopeCluster}
	if e.method == "GET" || e.onlyReads || a.Callers.IsInDryRun {
		scopes = append(scopes, oauth.ScopeRead)
	}
	if e.isPublic { // an API's developer reads what she has published
		scopes = append(scopes, oauth.ScopeAPIs)
	}
	r.recheck = func(v *state.View) (*access.Caller, error) { return a.Callers.RecheckCaller(v, presented, scopes...) }

	var caller *access.Caller
	return a.Applications.AwaitTurn(r.ctx, func() (err error) {
		if r.view, err = a.viewOf(r.ctx); err != nil {
			return err
		}
		r.isRetry = caller != nil
		if caller == nil {
			caller, err = a.Callers.AuthenticateCaller(r.ctx, c, r.view, presented, scopes...)
		} else {
			caller, err = r.recheck(r.view)
		}
		if err != nil {
			return err
		}
		if caller == nil {
			return errToken
		}

		err = httpapi.AwaitPlace(c, caller.Tenant, caller.ID, func() (err error) {
			if r.view, err = a.View(r.ctx, state.Stale); err != nil { // no older than the confirmed one
				return err
			}
			caller, err = r.recheck(r.view)
			return err
		})
		if err != nil {
			return err
		}
		return a.serveCaller(e, *r, caller)
	})
}

// parseQuery sets r.query, and refuses parameters that the endpoint does not have.
func (r *request) parseQuery(e *endpoint) (err error) {
	if r.query, err = httpapi.ParseQuery(r.RequestCtx); err != nil {
		return err
	}
	for name := range r.QueryArgs().All() {
		if len(e.query) == 0 {
			return access.InvalidField("query", "this call takes no query parameter")
		}
		if !slices.Contains(e.query, string(name)) {
			return access.InvalidField("query", "this call accepts only the parameters: %s", strings.Join(e.query, ", "))
		}
	}
	return nil
}

// serveCaller makes one attempt at a request. caller is nil if the token is not valid.
func (a *api) serveCaller(e *endpoint, r request, caller *access.Caller) (err error) {
	if caller == nil {
		return errToken
	}

	c := r.RequestCtx
	tenant := httpapi.TenantID(c)
	t := r.view.Tenant(tenant)
	if t == nil || caller.Tenant != "" && caller.Tenant != tenant {
		return access.NotFound("there is no such tenant") // do not reveal other tenants
	}
	if t.GetDisabled() && caller.Tenant != "" {
		return access.ErrSuspended
	}

	if r.developer, err = a.developerOf(r.view, tenant, caller); err != nil {
		return err
	}
	if !r.isRetry {
		if err := a.countWrite(e, r.developer); err != nil {
			return err
		}
	}

	r.developer.Reload = func(v *state.View) (*applications.Developer, error) {
		v = v.ForHost(httpapi.TenantHost(r.ctx))
		now, err := r.recheck(v)
		if err != nil {
			return nil, err
		}
		if now == nil {
			return nil, errToken
		}
		return a.developerOf(v, tenant, now)
	}

	r.ctx = a.Callers.WithCaller(r.ctx, c, tenant, caller)
	if r.ctx, err = access.WithIdempotencyKey(r.ctx, c, r.view, tenant, caller); err != nil {
		return err
	}
	return e.serve(&r)
}

// developerOf converts an authenticated caller to a Developer, with owner ID, groups and roles.
func (a *api) developerOf(v *state.View, tenant string, c *access.Caller) (*applications.Developer, error) {
	d := &applications.Developer{Tenant: tenant, Cluster: c.Tenant == "", Admin: c.IsAdmin()}
	if c.Token == nil || c.Token.Tenant != tenant { // an operator of the cluster owns nothing in another tenant
		return d, nil
	}
	if owner := c.AsOwner(); strings.HasPrefix(owner, state.ClientOwner) { // a client that manages its own applications
		d.Owner = owner
		return d, nil
	}
	user := cmp.Or(c.Registrant, c.User)
	if user == nil || user.GetTenant() != tenant {
		return nil, errToken
	}
	d.Owner = user.GetId()
	d.Groups = user.GetGroups()
	d.Roles = v.RolesOf(user)
	d.Partner = !d.Admin && v.IsPartner(user)
	return d, nil
}

func (r *request) writeJSON(status int, v any) error {
	return httpapi.WriteJSON(r.RequestCtx, status, v)
}

func (r *request) applicationID() string { return httpapi.PathParam(r.RequestCtx, "id") }

// tenantURLPath prepends the issuer's path and the request's tenant prefix, such as /auth/t/acme, to path.
func (r *request) tenantURLPath(path string) string { return httpapi.TenantPrefix(r.RequestCtx) + path }

func (r *request) ifMatch(generation uint64) (expect uint64, err error) {
	cond, err := access.IfMatch(r.RequestCtx, generation, command.HasKey(r.ctx))
	return cond.NamedGeneration(), err
}

func (a *api) viewOf(ctx context.Context) (*state.View, error) {
	return access.AwaitView(ctx, a.View, state.Linearizable)
}
