// Package oauthapi implements the OAuth endpoints: token (RFC 6749), introspection (RFC 7662), revocation
// (RFC 7009), pushed authorization requests (RFC 9126), registration (RFC 7591, RFC 7592), JWKS (RFC 7517)
// and discovery (RFC 8414, OpenID Connect Discovery). A handler only decodes the request, calls a service and
// encodes the result.
//
// Routes sets the freshness of each endpoint's view. At the token endpoint, a grant may require a fresher
// view. Handlers are safe for concurrent use.
//
// Handlers return the services' *oauth.Error values. The HTTP server uses TranslateError for cluster errors.
package oauthapi

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"errors"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/wso2"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/tenants/outage"
	"github.com/keyraft/keyraft/tokens"
)

// Paths of the endpoints below a tenant's issuer.
const (
	TokenPath      = "/oauth2/token"
	IntrospectPath = "/oauth2/introspect"
	RevokePath     = "/oauth2/revoke"
	UserinfoPath   = "/oauth2/userinfo"
	JWKSPath       = "/oauth2/jwks"
	OpenIDPath     = "/.well-known/openid-configuration"
	MetadataPath   = "/.well-known/oauth-authorization-server"

	// guessedJWKSPath is where programs that read no metadata look for the keys.
	guessedJWKSPath = "/.well-known/jwks.json"
)

// Deps holds the services and settings that the OAuth endpoints use.
type Deps struct {
	Pipeline     *grants.Pipeline
	Engine       *authorize.Engine
	Clients      *clients.Authenticator
	Keys         *tokens.SigningKeys
	Introspector *tokens.Introspector
	Revoker      *tokens.Revoker
	Proofs       *tokens.DPoPVerifier
	Minter       *tokens.Minter
	Subjects     *tokens.Subjects
	Now          func() time.Time
	View         state.ViewFunc
	Grants       []oauth.GrantType // the grant types that Pipeline supports, for discovery
	// Pages describes the browser endpoints and their languages, for discovery.
	Pages PagesMetadata
	// Bearer authenticates a gateway credential or an admin token. It fails with oauth.InvalidToken.
	Bearer func(v *state.View, token string) (tokens.Caller, error)
	// Certified, if set, returns the gateway that a certificate authenticates, or false.
	Certified func(v *state.View, cert *x509.Certificate, between []*x509.Certificate) (tokens.Caller, bool)
	// JWKSCache is how long JWKS and discovery responses may be cached. The default is five minutes. The key
	// rotation job must use the same value.
	JWKSCache time.Duration
	// NoteFetch, if set, is tokens.KeyJob.NoteFetch.
	NoteFetch func(v *state.View, tenant string) (*state.View, bool)
	// Registry, when set, lets clients register themselves.
	Registry *clients.Registry
	// ClientCerts means that this server receives client certificates. Discovery then lists the mutual TLS
	// methods.
	ClientCerts bool
	Limits      Limits
}

// Routes validates d and returns the routes of the OAuth endpoints.
func Routes(d Deps) ([]httpapi.Route, error) {
	lacksService := validation.AnyNil(d.Pipeline, d.Engine, d.Clients, d.Keys, d.Introspector, d.Revoker, d.View, d.Bearer,
		d.Minter, d.Subjects, d.Now, d.Proofs)
	lacksPage := d.Pages.AuthorizePath == "" || d.Pages.LogoutPath == ""
	if lacksService || lacksPage || len(d.Grants) == 0 {
		return nil, errors.New("oauthapi: every field of Deps is required except JWKSCache, Registry, ClientCerts and Limits")
	}
	d.JWKSCache = cmp.Or(d.JWKSCache, tokens.DefaultJWKSCache)
	if d.JWKSCache < time.Second {
		return nil, errors.New("oauthapi: JWKSCache must be a second or more")
	}

	token, published := newToken(d.Pipeline, d.Proofs), newDiscovery(&d)
	info := &userinfo{clients: d.Clients, keys: d.Keys, tokens: d.Introspector, subjects: d.Subjects, minter: d.Minter, proofs: d.Proofs}
	signed := &signedIntrospection{d.Keys, d.Minter, d.Now}
	var routes []httpapi.Route
	if d.Registry != nil {
		routes = registrationRoutes(d.Registry, d.Keys, d.View, d.Pipeline)
		routes = append(routes, newAgentHandler(&d).routes()...)
	}
	routes = append(routes, (&decoupledHandler{d.Pipeline}).routes()...)
	revoked := &revoke{d.Clients, d.Revoker}
	inspect := &introspect{d.Clients, d.Introspector, d.Bearer, d.Certified, signed, newRateLimiter(d.Limits.Guesses, defaultGuesses, d.Now)}

	return httpapi.SetDefaultPower(authz.Protocol, enableCORS(d.View, append(routes, []httpapi.Route{
		// A grant requests a fresher view if it needs one (grants.Grant.Freshness).
		{
			Method: "POST", Path: TokenPath, Tenanted: true, Class: httpapi.OAuth, Read: state.Local,
			Serve: token.serve, Unavailable: keepPolling, Outage: outage.Serve, MaxBody: saml.MaxForm, PublicBody: true,
		},
		{
			Method: "POST", Path: wso2TokenPath, Tenanted: true, Class: httpapi.OAuth, Read: state.Local,
			Serve: requireWSO2(token.serve), Unavailable: keepPolling, Outage: outage.Serve, MaxBody: saml.MaxForm, PublicBody: true,
		},
		{
			Method: "POST", Path: IntrospectPath, Tenanted: true, Class: httpapi.OAuth, Read: state.Linearizable,
			Serve: inspect.serve, Outage: outage.Serve, OutageTenant: inspect.findTenant,
		},
		// Linearizable, so that a token just issued by another node is known here.
		{Method: "POST", Path: RevokePath, Tenanted: true, Class: httpapi.OAuth, Read: state.Linearizable, Revokes: true, Serve: revoked.serve},
		{
			Method: "POST", Path: wso2RevokePath, Tenanted: true, Class: httpapi.OAuth, Read: state.Linearizable,
			Revokes: true, Serve: requireWSO2(revoked.serve),
		},
		{Method: "GET", Path: wso2.VersionPath, Tenanted: true, Class: httpapi.OAuth, Serve: requireWSO2(wso2.ServeVersion)},
		{
			Method: "POST", Path: PARPath, Tenanted: true, Class: httpapi.OAuth, Read: state.Linearizable, Serve: (&par{
				d.Clients, d.Engine, d.Proofs, d.Keys, d.Pages.AuthorizePath, newRateLimiter(d.Limits.Pushed, defaultPushed, d.Now),
			}).serve,
		},
		{
			Method: "GET", Path: UserinfoPath, Tenanted: true, Class: httpapi.OAuth, Read: state.Linearizable,
			Serve: info.serve, Outage: outage.Serve,
		},
		{
			Method: "POST", Path: UserinfoPath, Tenanted: true, Class: httpapi.OAuth, Read: state.Linearizable,
			Serve: info.serve, Outage: outage.Serve,
		},
		{
			Method: "GET", Path: JWKSPath, Tenanted: true, Class: httpapi.OAuth, Read: state.Local,
			Serve: published.handleJWKS, Outage: outage.Publish,
		},
		{
			Method: "GET", Path: guessedJWKSPath, Tenanted: true, Class: httpapi.OAuth, Read: state.Local,
			Serve: published.handleJWKS, Outage: outage.Publish,
		},
		// RFC 8414 §3.1, §5 puts the well-known part before the issuer's path; OpenID Connect
		// Discovery §4 behind it.
		{
			Method: "GET", Path: OpenIDPath, Aliases: []string{OpenIDPath + "/t/{tenant}"}, Tenanted: true,
			Class: httpapi.OAuth, Read: state.Local, Serve: published.handleMetadata, Outage: outage.Publish,
		},
		{
			Method: "GET", Path: wso2TokenOpenIDPath, Tenanted: true, Class: httpapi.OAuth, Read: state.Local,
			Serve: published.handleMetadata, Outage: outage.Publish,
		},
		{
			Method: "GET", Path: wso2OpenIDPath, Tenanted: true, Class: httpapi.OAuth, Read: state.Local,
			Serve: published.handleMetadata, Outage: outage.Publish,
		},
		{
			Method: "GET", Path: MetadataPath, Aliases: []string{MetadataPath + "/t/{tenant}"}, Tenanted: true,
			Class: httpapi.OAuth, Read: state.Local, Serve: published.handleMetadata, Outage: outage.Publish,
		},
	}...))), nil
}

// clientCredentials collects the client authentication data from a request's header, form and certificate.
func clientCredentials(c *fasthttp.RequestCtx, form *httpapi.Values) clients.Request {
	cert, chain := httpapi.ClientCertificate(c)
	return clients.Request{
		Certificate: cert, Intermediates: chain,
		Tenant:        httpapi.TenantID(c),
		Authorization: c.Request.Header.Peek(fasthttp.HeaderAuthorization),
		ID:            form.Get("client_id"),
		Secret:        form.Get("client_secret"),
		Assertion:     form.Get("client_assertion"),
		AssertionType: form.Get("client_assertion_type"),
		Endpoint:      httpapi.PeekRelativePath(c),
	}
}

// isBearer reports whether the Authorization header uses the Bearer scheme.
func isBearer(authorization []byte) bool {
	const prefix = "Bearer "
	return len(authorization) >= len(prefix) && bytes.EqualFold(authorization[:len(prefix)], []byte(prefix))
}

// retryAfter is the Retry-After value in seconds. A leader election takes about that long.
const retryAfter = 1

// TranslateError converts a temporary cluster or overload error to an OAuth error with Retry-After. It
// returns nil for other errors. Use it as httpapi.Config.Translate.
func TranslateError(err error) error {
	switch {
	case errors.Is(err, command.ErrOutcomeUnknown):
		return oauth.OutcomeUnknown.Withf("%s", command.ErrOutcomeUnknown).WithRetryAfter(retryAfter)
	case errors.Is(err, command.ErrRestoring):
		return oauth.TemporarilyUnavailable.Withf("%s", command.ErrRestoring).WithRetryAfter(retryAfter)
	case errors.Is(err, command.ErrUnavailable):
		return oauth.TemporarilyUnavailable.Withf("%s", command.ErrUnavailable).WithRetryAfter(retryAfter)
	case errors.Is(err, seal.ErrBusy):
		return oauth.TemporarilyUnavailable.Withf("%s", seal.ErrBusy).WithRetryAfter(retryAfter)
	case errors.Is(err, fairshare.ErrFull):
		return oauth.TemporarilyUnavailable.Withf("%s", fairshare.ErrFull).WithRetryAfter(retryAfter)
	case errors.Is(err, command.EpochChanged):
		return oauth.TemporarilyUnavailable.With("the cluster was restored during this request; try again").WithRetryAfter(retryAfter)
	}
	return nil
}
