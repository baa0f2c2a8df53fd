// Package scimapi serves SCIM 2.0 (RFC 7644) for each tenant. Callers present the token of a SCIM source, which is
// good for nothing else. Reads are linearizable, and handlers are safe for concurrent use.
package scimapi

import (
	"context"
	"crypto/hmac"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/identity/scim"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/tokens"
)

const (
	maxBody     = 4 << 20 // bytes; Okta sends all members of a group at once, and a user with all her groups
	workTimeout = 30 * time.Second
	receiptURN  = "urn:keyraft:scim:Receipt"
)

// Deps holds the services that the endpoints call. All fields are required.
type Deps struct {
	View    state.ViewFunc
	Service *scim.Service
	Shared  *tokens.ClusterKeys
	Issuer  func(v *state.View, tenant string) (string, error)
	// Receipt waits up to timeout for every gateway to confirm a revocation.
	Receipt func(ctx context.Context, r wire.Revocation, timeout time.Duration, progress func([]wire.Confirmation)) ([]wire.Confirmation, bool)
}

// call is a request of an authenticated source.
type call struct {
	scim.Request
	deps *Deps
	http *fasthttp.RequestCtx
	ctx  context.Context
	id   string
	body scim.Object
	wait time.Duration // for the receipt; 0: none
}

// Routes returns the SCIM endpoints.
func Routes(d Deps) []httpapi.Route {
	routes := []httpapi.Route{
		d.route("GET", "/ServiceProviderConfig", httpapi.Cheap, func(x *call) error {
			return x.write(fasthttp.StatusOK, scim.ServiceProviderConfig(x.BaseURL))
		}),
		d.route("GET", "/ResourceTypes", httpapi.Cheap, discover(scim.ResourceTypes)),
		d.route("GET", "/ResourceTypes/{id}", httpapi.Cheap, discover(scim.ResourceTypes)),
		d.route("GET", "/Schemas", httpapi.Cheap, discover(scim.Schemas)),
		d.route("GET", "/Schemas/{id}", httpapi.Cheap, discover(scim.Schemas)),
		d.route("POST", "/.search", httpapi.Costly, search(scim.Users, scim.Groups)),
		d.routeOfSteps("POST", "/Bulk", httpapi.Cheap, refuseUnsupported),
	}
	for _, method := range []string{"GET", "POST", "PUT", "PATCH", "DELETE"} {
		routes = append(routes, d.routeOfSteps(method, "/Me", httpapi.Cheap, refuseUnsupported))
	}

	for _, k := range []*scim.Kind{scim.Users, scim.Groups} {
		item, itemCost := k.Endpoint+"/{id}", httpapi.Cheap
		if k == scim.Groups { // a group lists its members
			itemCost = httpapi.Costly
		}
		routes = append(routes,
			d.route("GET", k.Endpoint, httpapi.Costly, search(k)),
			d.route("POST", k.Endpoint+"/.search", httpapi.Costly, search(k)),
			d.route("GET", item, itemCost, func(x *call) error { return x.respond(x.Get(k, x.id)) }),
			d.route("DELETE", item, httpapi.Cheap, func(x *call) error { return x.respondEmpty(x.Delete(x.ctx, k, x.id)) }),
		)
		for _, write := range []httpapi.Route{
			d.route("POST", k.Endpoint, httpapi.Cheap, func(x *call) error { return x.respond(x.Create(x.ctx, k, x.body)) }),
			d.route("PUT", item, httpapi.Cheap, func(x *call) error { return x.respond(x.Replace(x.ctx, k, x.id, x.body)) }),
			d.route("PATCH", item, httpapi.Cheap, func(x *call) error { return x.respond(x.Patch(x.ctx, k, x.id, x.body)) }),
		} {
			write.MaxBody = maxBody
			routes = append(routes, write)
		}
	}
	return routes
}

func (d *Deps) route(method, path string, cost httpapi.Cost, serve func(*call) error) httpapi.Route {
	return d.routeOfSteps(method, path, cost, (*call).parse, serve)
}

// routeOfSteps returns a route that authenticates the source, and then takes the steps until one fails.
func (d *Deps) routeOfSteps(method, path string, cost httpapi.Cost, steps ...func(*call) error) httpapi.Route {
	steps = append([]func(*call) error{(*call).authenticate}, steps...)
	return httpapi.Route{
		Method: method, Path: scim.BasePath + path, Tenanted: true, Class: httpapi.SCIM, Power: authz.Read, NoView: true,
		TrailingSlash: !strings.Contains(path, "{"), Timeout: workTimeout + access.MaxReceiptTimeout, Cost: cost,
		Serve: func(c *fasthttp.RequestCtx, _ *state.View) error {
			ctx, cancel := context.WithTimeout(httpapi.Context(c), workTimeout)
			defer cancel()
			x := &call{Request: scim.Request{Service: d.Service}, deps: d, http: c, ctx: ctx, id: httpapi.PathParam(c, "id")}
			for _, step := range steps {
				if err := step(x); err != nil {
					return access.MapError(err)
				}
			}
			return nil
		},
	}
}

func (x *call) authenticate() error {
	token, err := httpapi.BearerToken(x.http)
	if err != nil {
		return err
	}
	if x.View, err = access.AwaitView(x.ctx, x.deps.View, state.Linearizable); err != nil {
		return err
	}
	id, shared := httpapi.TenantID(x.http), x.deps.Shared
	if x.Source, err = findSource(x.View, shared, id, token); err != nil {
		return err
	}
	actor := "scim " + x.Source.GetName()
	httpapi.NoteCaller(x.ctx, id, actor, true)
	err = httpapi.AwaitPlace(x.http, id, actor, func() (err error) {
		if x.View, err = x.deps.View(x.ctx, state.Stale); err != nil { // no older than the confirmed one
			return err
		}
		x.Source, err = findSource(x.View, shared, id, token)
		return err
	})
	if err != nil {
		return err
	}
	recheck := &authz.Recheck{Authenticate: func(v *state.View) error {
		_, err := findSource(v, shared, id, token)
		return err
	}}
	x.ctx = authz.WithPrincipal(x.ctx, authz.Principal{Power: authz.Read, Tenant: id, ScimSource: x.Source.GetName(), Recheck: recheck})
	x.ctx = audit.WithOrigin(x.ctx, audit.Origin{
		Tenant: id, Actor: actor, Address: httpapi.ClientIP(x.http), Request: httpapi.RequestID(x.http),
	})
	issuer, err := x.deps.Issuer(x.View, id)
	x.BaseURL = oauth.EndpointURL(issuer, scim.BasePath)
	return err
}

// findSource returns the enabled source of a working tenant that has this token, or the error to send.
func findSource(v *state.View, shared *tokens.ClusterKeys, id, token string) (found *state.ScimSource, err error) {
	sources, err := v.ScimSources(id)
	if err != nil {
		return nil, err
	}
	err = shared.ForEachVersion(v, tokens.KeyHash, func(_ uint32, key *seal.Key) bool {
		hash := seal.Hash(key, []byte(token))
		for _, source := range sources {
			if hmac.Equal(hash[:], source.GetTokenHash()) && !source.GetDisabled() {
				found = source
			}
		}
		return found == nil
	})
	switch tenant := v.Tenant(id); {
	case err != nil:
		return nil, err
	case found == nil || tenant.GetDeletion() != nil:
		return nil, oauth.InvalidToken.With("this is not the token of an enabled SCIM source of this tenant; an administrator can create a new one")
	case tenant.GetDisabled():
		return nil, access.ErrSuspended
	}
	return found, nil
}

func (x *call) parse() error {
	query, err := httpapi.ParseQuery(x.http)
	if err != nil {
		return err
	}
	parameters := scim.Object{}
	for name := range x.http.QueryArgs().All() {
		if value := query.Get(string(name)); value != "" {
			parameters[string(name)] = value
		}
	}
	x.IfMatch = string(x.http.Request.Header.Peek(fasthttp.HeaderIfMatch))
	if x.Query, err = scim.ParseQuery(parameters); err != nil || x.isRead() {
		return err
	}
	if x.wait, err = access.ReceiptTimeout(query); err != nil || x.http.IsDelete() {
		return err
	}
	if err := httpapi.ReadLargeBody(x.http, x.authenticate); err != nil {
		return err
	}
	x.body, err = scim.Decode(x.http.PostBody())
	return err
}

func (x *call) isRead() bool { return x.http.IsGet() || x.http.IsHead() }

// refuseUnsupported tells a client that a feature is missing, and not a resource (RFC 7644 §3.11 and §3.12).
func refuseUnsupported(*call) error {
	return oauth.InvalidRequest.With("/Bulk and /Me are not supported; send single requests to /Users or /Groups").
		WithStatus(fasthttp.StatusNotImplemented)
}

// discover serves the documents that describe the server (RFC 7644 §4).
func discover(documents func(baseURL string) []scim.Object) func(*call) error {
	return func(x *call) error {
		all := documents(x.BaseURL)
		switch {
		case x.http.QueryArgs().Has("filter"):
			return oauth.AccessDenied.With("this list cannot be filtered; read all of it").WithStatus(fasthttp.StatusForbidden)
		case x.id == "":
			return x.write(fasthttp.StatusOK, scim.ListResponse(all, 1, len(all)))
		}
		for _, doc := range all {
			if doc["id"] == x.id {
				return x.write(fasthttp.StatusOK, doc)
			}
		}
		return access.NotFound("there is no such schema or resource type")
	}
}

func search(kinds ...*scim.Kind) func(*call) error {
	return func(x *call) (err error) {
		if x.body != nil {
			if x.Query, err = scim.ParseQuery(x.body); err != nil {
				return err
			}
		}
		page, err := x.Search(x.ctx, kinds...)
		if err != nil {
			return err
		}
		return x.write(fasthttp.StatusOK, page)
	}
}

func (x *call) respond(result scim.Result, err error) error {
	if err != nil {
		return err
	}
	x.http.Response.Header.Set(fasthttp.HeaderETag, result.Version)
	x.http.Response.Header.Set(fasthttp.HeaderLocation, result.Location)
	switch {
	case result.Body == nil:
		return x.respondEmpty(nil)
	case x.http.IsPost():
		return x.writeWithReceipt(fasthttp.StatusCreated, result.Body)
	case x.isRead() && scim.MatchesVersion(string(x.http.Request.Header.Peek(fasthttp.HeaderIfNoneMatch)), result.Version):
		x.http.SetStatusCode(fasthttp.StatusNotModified)
		return nil
	}
	return x.writeWithReceipt(fasthttp.StatusOK, result.Body)
}

func (x *call) respondEmpty(err error) error {
	if err != nil || x.wait == 0 {
		return httpapi.NoContentOr(x.http, err)
	}
	return x.writeWithReceipt(fasthttp.StatusOK, scim.Object{})
}

// writeWithReceipt adds the receipt if the request asks for one. It is for all events so far, so that it covers every
// write of this request and of an earlier attempt.
func (x *call) writeWithReceipt(status int, body scim.Object) error {
	if x.wait == 0 {
		return x.write(status, body)
	}
	deadline := time.Now().Add(x.wait)
	ctx, cancel := context.WithDeadline(httpapi.Context(x.http), deadline)
	defer cancel()
	_, errBatches := x.AwaitGroups(ctx)

	v, err := access.AwaitView(httpapi.Context(x.http), x.deps.View, state.Linearizable)
	if err != nil {
		return err
	}
	revocation := wire.Revocation{Tenant: x.Source.GetTenant(), Epoch: v.Epoch(), At: x.http.Time()}
	lines, complete := x.deps.Receipt(httpapi.Context(x.http), revocation, max(time.Until(deadline), time.Millisecond), nil)
	receipt := scim.Object{"epoch": v.Epoch(), "seq": v.Head(), "complete": complete && errBatches == nil, "receipt": access.NonNil(lines)}
	schemas, _ := body["schemas"].([]any)
	body["schemas"], body[receiptURN] = append(schemas, receiptURN), receipt
	return x.write(status, body)
}

func (x *call) write(status int, body scim.Object) error {
	err := httpapi.WriteJSON(x.http, status, body)
	x.http.SetContentType(httpapi.SCIMContentType)
	return err
}
