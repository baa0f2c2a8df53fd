// Package portal serves the web portal's embedded files and manages its sessions.
//
// The portal uses only the public APIs. It signs users in with the authorization code flow and PKCE, as the
// client "keyraft-portal". The tokens stay in a sealed cookie that scripts cannot read. A request with that
// cookie and the X-Keyraft-Portal header, which other sites cannot send, is treated as carrying the access
// token. Operators can also sign in with an admin token, because a new cluster has no users.
//
// Handlers are safe for concurrent use. Sources: RFC 9700 §2.1.1; "OAuth 2.0 for Browser-Based Applications",
// §6.1 (backend for frontend).
package portal

import (
	"errors"
	"io/fs"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/tokens"
)

// Path is the portal's base path, relative to a tenant's issuer.
const Path = "/portal"

// Deps holds the services and files that the portal uses. All fields but SignedIn are required.
type Deps struct {
	View     state.ViewFunc
	Propose  command.Propose
	Pipeline *grants.Pipeline
	Clients  *clients.Registry
	Keys     *tokens.SigningKeys
	Sealer   *tokens.Sealer
	Revoker  *tokens.Revoker
	Now      func() time.Time
	// Operator returns the record of an admin token, or nil if the token is not valid.
	Operator func(v *state.View, token string) (*state.AdminToken, error)
	// SignedIn, if set, is called after a sign-in with an admin token. It must not block.
	SignedIn func(tenant string, token *state.AdminToken, address string)
	// OffersSignUp reports whether strangers may create an account in a tenant.
	OffersSignUp func(v *state.View, tenant string) bool
	// Brand returns the look of a request's tenant.
	Brand func(c *fasthttp.RequestCtx) *httpapi.Brand
	// Origins returns the origins that the cluster page may call when this node is down.
	Origins func(v *state.View) []string
	// Files holds the built assets: index.html and the files that it references.
	Files fs.FS
}

// Portal serves the web portal's files and session endpoints.
type Portal struct {
	Deps
	files *files
}

// New validates d, loads the built assets and returns the Portal.
func New(d Deps) (*Portal, error) {
	if validation.AnyNil(d.View, d.Propose, d.Pipeline, d.Clients, d.Keys, d.Sealer, d.Revoker, d.Now, d.Operator, d.Origins, d.Files,
		d.OffersSignUp, d.Brand) {
		return nil, errors.New("portal: every field of Deps is required")
	}
	files, err := loadFiles(d.Files)
	if err != nil {
		return nil, err
	}
	return &Portal{d, files}, nil
}

// Routes returns the portal's routes.
func (p *Portal) Routes() []httpapi.Route {
	route := func(
		method, path string, class httpapi.Class, read state.Freshness, serve func(*fasthttp.RequestCtx, *state.View) error,
	) httpapi.Route {
		return httpapi.Route{Method: method, Path: Path + path, Tenanted: true, Class: class, Read: read, Serve: serve}
	}

	routes := []httpapi.Route{
		{Method: "GET", Path: Path + "/assets/{build}/{name}", AnyHost: true, Class: httpapi.Page, NoView: true, Serve: p.handleAsset},
		{Method: "GET", Path: "/openapi.json", AnyHost: true, Class: httpapi.Page, NoView: true, Serve: p.handleOpenAPI},
		route("GET", "/login", httpapi.Page, state.Linearizable, p.handleLogin),
		route("GET", "/callback", httpapi.Page, state.Linearizable, p.handleCallback),
		route("GET", "/cli-login", httpapi.Admin, state.Linearizable, p.describeCLILogin),
		route("GET", "/session", httpapi.Admin, state.Stale, p.getSession),
		route("POST", "/session", httpapi.Admin, state.Linearizable, p.renewSession),
		route("POST", "/session/token", httpapi.Admin, state.Linearizable, p.signInWithToken),
		route("POST", "/session/end", httpapi.Admin, state.Linearizable, p.endSession),
	}

	routes = append(routes,
		httpapi.Route{Method: "GET", Path: "/", Tenanted: true, Class: httpapi.Page, NoView: true, Serve: p.handleEntry},
		httpapi.Route{Method: "GET", Path: Path, TrailingSlash: true, Tenanted: true, Class: httpapi.Page, NoView: true, Serve: p.handleEntry})

	// The portal is a single-page application, so every page path serves index.html.
	for _, path := range []string{"/{a}", "/{a}/{b}", "/{a}/{b}/{c}", "/{a}/{b}/{c}/{d}"} {
		routes = append(routes, httpapi.Route{
			Method: "GET", Path: Path + path, Tenanted: true, Class: httpapi.Page, NoView: true, Serve: p.handleIndex,
		})
	}
	return httpapi.SetDefaultPower(authz.Protocol, routes)
}

// handleEntry serves the portal's first page at Path. It redirects the addresses that people try instead, "/"
// and "/portal/", to that page.
func (p *Portal) handleEntry(c *fasthttp.RequestCtx, v *state.View) error {
	if httpapi.RelativePath(c) == Path {
		return p.handleIndex(c, v)
	}
	httpapi.SetPageHeaders(&c.Response.Header)
	httpapi.SeeOther(c, httpapi.TenantPrefix(c)+Path)
	return nil
}
