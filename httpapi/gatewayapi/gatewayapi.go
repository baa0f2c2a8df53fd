// Package gatewayapi implements the API that gateways poll. It serves event log deltas by long-poll,
// snapshots for gateways that are too far behind, and keys, members, key managers and APIs. The first poll of a
// process records it in the replicated state. Pollers builds revocation receipts from these records and from
// the polls that the nodes have seen (ADR 37).
//
// A gateway presents its credential as a bearer token, or a certificate. In --dev mode an admin token also
// works. A credential that is limited to some tenants gets only their events and keys, but the head is
// cluster-wide.
//
// Errors are never reported as an empty list. If the node cannot serve a position, it responds with 409
// "ahead", "behind", "diverged" or "epoch", or 410 "compacted", with its own epoch and head. Responses use only views
// within the node's staleness limit, which is checked again when a long-poll ends.
//
// In JSON, an event about a tenant's own tokens names the tenant's issuer. The compact form omits the issuer,
// which means any issuer that the tenant has had.
//
// Times are Unix seconds and ages are milliseconds. The package is safe for concurrent use.
package gatewayapi

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/counts"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/wso2"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/refusals"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/tokens"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// Deps holds the services that the gateway API calls. A field is required unless it documents a default.
type Deps struct {
	View      state.ViewFunc
	HeadMoved func() <-chan struct{} // closed when head or epoch moves next
	Shared    *tokens.ClusterKeys
	Signing   *tokens.SigningKeys
	Pollers   *Pollers
	Counts    *counts.Service
	Now       func() time.Time

	// StateAge returns the time since the leader confirmed this node's state. If refresh is true, it first
	// tries briefly to get a new confirmation. nil means that the state is always current.
	StateAge func(ctx context.Context, refresh bool) time.Duration

	// Introspector judges the tokens of former servers for followers of the feed. With nil, none is active.
	Introspector *tokens.Introspector

	// Claims returns the claim names that a vendor's tokens use. nil selects the usual names.
	Claims gatewayform.VendorReading
	// Introspect introspects a token at an external key manager, and Refresh fetches its keys again. nil
	// disables each.
	Introspect func(ctx context.Context, v *state.View, m *state.KeyManager, token string, hasPassed bool) (*verify.Claims, bool, error)
	Refresh    func(ctx context.Context, tenant, name string) error
	// Propose and TokensEnd handle revocation notices from key managers. TokensEnd returns when the last of a
	// tenant's current tokens expires, in Unix seconds.
	Propose   command.Propose
	TokensEnd func(v *state.View, tenant string) int64
	Log       *slog.Logger // nil discards

	// KeyUsed, if set, is told how long ago a gateway has accepted an API key.
	KeyUsed func(key *state.APIKey, ago time.Duration)
	// Refused, if set, gets the cleaned record of a request that a gateway has refused some time ago.
	Refused func(record *refusals.Record, ago time.Duration)

	// ClientCAs returns the CAs for gateway certificates. It is called for each request. nil disables
	// certificate authentication.
	ClientCAs func() *x509.CertPool
	// Region is the region of this node. The default is none.
	Region string
	// Operators lets an admin token of the whole cluster poll (--dev).
	Operators bool
	// MaxPolls limits the concurrent long-polls per credential. The default is 1024.
	MaxPolls int
	// PageItems and PageBytes limit one delta. The defaults are 8192 items and 4 MiB.
	PageItems, PageBytes int
}

// Time limits of a long-poll.
const (
	maxWait = 60 * time.Second
	// readIndexTimeout limits the wait for the leader to confirm freshness before a poll is rejected.
	readIndexTimeout = 750 * time.Millisecond
	// applyTimeout limits the wait for an event that a gateway has already seen.
	applyTimeout = 500 * time.Millisecond
)

// api holds the state that all gateway handlers share.
type api struct {
	Deps
	auth   *authenticator
	deltas *deltaCache

	snapshots snapshotCache
	feedPages snapshotCache
}

// Routes validates d and returns the routes of the gateway API. Each handler checks for itself that the
// node's state is recent. An outdated node answers a poll with the error "behind".
func Routes(d Deps) ([]httpapi.Route, error) {
	if validation.AnyNil(d.View, d.HeadMoved, d.Shared, d.Signing, d.Pollers, d.Counts, d.Now) {
		return nil, errors.New("gatewayapi: Deps needs View, HeadMoved, Shared, Signing, Pollers, Counts and Now")
	}
	if d.MaxPolls < 0 || d.PageItems < 0 || d.PageBytes < 0 {
		return nil, errors.New("gatewayapi: a limit is negative; leave it 0 for its default")
	}

	d.Log = cmp.Or(d.Log, slog.New(slog.DiscardHandler))
	setDefault(&d.MaxPolls, 1024)
	setDefault(&d.PageItems, 8192)
	setDefault(&d.PageBytes, 4<<20)
	if d.Propose == nil || d.TokensEnd == nil {
		return nil, errors.New("gatewayapi: Deps needs Propose and TokensEnd")
	}

	a := &api{Deps: d, auth: &authenticator{d.View, d.Shared, d.Now, d.Operators, d.ClientCAs}, deltas: newDeltaCache()}
	wso2Data := wso2.GatewayData{Claims: a.Claims}
	return httpapi.SetDefaultPower(authz.Read, []httpapi.Route{
		{
			Method: "GET", Path: "/gateway/v1/revocations", Class: httpapi.Gateway, NoView: true, Poll: true,
			Timeout: maxWait + 5*time.Second, Serve: a.handleRevocations,
		},
		{
			Method: "GET", Path: "/gateway/v1/events", Class: httpapi.Gateway, NoView: true, Poll: true,
			Timeout: maxWait + 5*time.Second, Serve: a.handleEvents,
		},
		{
			Method: "GET", Path: "/gateway/v1/revocations/snapshot", Class: httpapi.Gateway, NoView: true,
			Stream: true, Timeout: snapshotTimeout, Serve: a.withAnyCaller(a.handleSnapshot),
		},
		{Method: "GET", Path: feedPath, Class: httpapi.Gateway, NoView: true, Poll: true, Timeout: maxWait, Serve: a.handleFeed},
		{Method: "DELETE", Path: feedPath, Class: httpapi.Gateway, NoView: true, Serve: a.handleLeaveFeed},
		{Method: "POST", Path: feedPath + "/former", Class: httpapi.Gateway, NoView: true, Serve: a.withAnyCaller(a.handleFormerToken)},
		{Method: "POST", Path: "/gateway/v1/usage", Class: httpapi.Gateway, NoView: true, Serve: a.withCaller(a.handleUsage)},
		{
			Method: "POST", Path: wire.CountsPath, Class: httpapi.Gateway, NoView: true, MaxBody: maxCountReport,
			Serve: a.withCaller(a.handleCounts),
		},
		{Method: "POST", Path: wire.NamesPath, Class: httpapi.Gateway, NoView: true, Serve: a.withCaller(a.handleNames)},
		{Method: "POST", Path: "/gateway/v1/refusals", Class: httpapi.Gateway, NoView: true, Serve: a.handleRefusals},
		{Method: "DELETE", Path: "/gateway/v1/instances", Class: httpapi.Gateway, NoView: true, Serve: a.handleDeregister},
		{Method: "GET", Path: "/gateway/v1/jwks", Class: httpapi.Gateway, NoView: true, Serve: a.withAnyCaller(a.handleJWKS)},
		{Method: "GET", Path: "/gateway/v1/members", Class: httpapi.Gateway, NoView: true, Serve: a.withAnyCaller(a.handleMembers)},
		{Method: "GET", Path: "/gateway/v1/key-managers", Class: httpapi.Gateway, NoView: true, Serve: a.withCaller(a.handleKeyManagers)},
		{Method: "GET", Path: "/gateway/v1/apis", Class: httpapi.Gateway, NoView: true, Serve: a.withCaller(a.handleAPIs)},
		{
			Method: "POST", Path: "/gateway/v1/introspect", Class: httpapi.Gateway, NoView: true,
			Timeout: keyManagerTimeout, Serve: a.withKeyManager(a.handleIntrospect),
		},
		{
			Method: "POST", Path: "/gateway/v1/key-managers/refresh", Class: httpapi.Gateway, NoView: true,
			Timeout: keyManagerTimeout, Serve: a.withKeyManager(a.handleRefresh),
		},
		{Method: "GET", Path: wso2Path + "keymanagers", Class: httpapi.Gateway, NoView: true, Serve: a.withWSO2Caller(wso2Data.KeyManagers)},
		{
			Method: "GET", Path: wso2Path + "revokedjwt", Class: httpapi.Gateway, NoView: true, Stream: true,
			Timeout: snapshotTimeout, Serve: a.withWSO2Caller(a.wso2RevokedJWT),
		},
		{Method: "GET", Path: wso2Path + "apis", Class: httpapi.Gateway, NoView: true, Serve: a.withWSO2Caller(wso2Data.APIs)},
		{Method: "GET", Path: wso2Path + "scopes", Class: httpapi.Gateway, NoView: true, Serve: a.withWSO2Caller(wso2Data.Scopes)},
		{Method: "POST", Path: wso2Path + "notify", Class: httpapi.Gateway, NoView: true, Revokes: true, Serve: a.withNotifier(a.handleNotify)},
	}), nil
}

func setDefault(at *int, value int) {
	if *at == 0 {
		*at = value
	}
}

// recentView returns a view of the state that is no older than the node's staleness limit. If the node's
// state is too old, it tries once to catch up with the leader.
func (a *api) recentView(ctx context.Context) (*state.View, error) {
	v, err := a.View(ctx, state.Local)
	if err == nil {
		return v, nil
	}
	return a.linearizableView(ctx)
}

// linearizableView returns the state with all committed writes, or fails after readIndexTimeout.
func (a *api) linearizableView(ctx context.Context) (*state.View, error) {
	ctx, cancel := context.WithTimeout(ctx, readIndexTimeout)
	defer cancel()
	return a.View(ctx, state.Linearizable)
}

// authenticateRequest identifies the calling gateway, possibly from outdated state. Call recheckIn on the
// result with current state before serving any data.
func (a *api) authenticateRequest(c *fasthttp.RequestCtx) (*caller, error) {
	creds, err := a.auth.readCredentials(c)
	if err != nil {
		return nil, err
	}

	ctx := httpapi.Context(c)
	v, err := a.View(ctx, state.Local)
	if err != nil {
		if v, err = a.View(ctx, state.Stale); err != nil {
			return nil, err
		}
	}

	gw, err := a.auth.authenticateCaller(ctx, v, creds)
	if err != nil {
		return gw, err
	}
	if gw.gateway == "" { // an admin token
		if err := httpapi.CheckAdminNetwork(c); err != nil {
			return nil, err
		}
	}
	httpapi.NoteCaller(ctx, strings.Join(gw.tenants, " "), "gateway "+gw.gateway, creds.cert == nil)
	return gw, nil
}

// routeHandler is the type of httpapi.Route.Serve.
type routeHandler = func(*fasthttp.RequestCtx, *state.View) error

// withCaller is withAnyCaller for what a credential for revocations only must not do.
func (a *api) withCaller(serve func(*fasthttp.RequestCtx, *state.View, *caller) error) routeHandler {
	return a.withAnyCaller(func(c *fasthttp.RequestCtx, v *state.View, gw *caller) error {
		if gw.revocationsOnly {
			return errRevocationsOnly
		}
		return serve(c, v, gw)
	})
}

var errBehind = oauth.TemporarilyUnavailable.With("this node cannot confirm that its state is up to date; use another node").WithRetryAfter(1)

// withAnyCaller returns a handler for requests other than polls. It authenticates the request, then calls serve
// with a sufficiently fresh view and the caller.
func (a *api) withAnyCaller(serve func(*fasthttp.RequestCtx, *state.View, *caller) error) routeHandler {
	return func(c *fasthttp.RequestCtx, _ *state.View) error {
		gw, err := a.authenticateRequest(c)
		if err != nil {
			return err
		}
		v, err := a.recentView(httpapi.Context(c))
		if err != nil {
			return errBehind
		}
		if gw, err = gw.recheckIn(v); err != nil {
			return err
		}
		return serve(c, v, gw)
	}
}
