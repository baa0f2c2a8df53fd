package oauthapi

import (
	"slices"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/limit/bounded"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tenants/outage"
	"github.com/keyraft/keyraft/tokens"
)

// discovery serves the public JWKS and metadata endpoints.
type discovery struct {
	keys      *tokens.SigningKeys
	view      state.ViewFunc
	now       func() time.Time
	grants    []oauth.GrantType
	cache     string
	registers bool // clients may register themselves
	certs     bool // certificates of clients reach this server
	pages     PagesMetadata
	noteFetch func(v *state.View, tenant string) (*state.View, bool)
	documents bounded.Map[string, *encodedMetadata] // by issuer
}

// encodedMetadata is the discovery document for one version of a tenant.
type encodedMetadata struct {
	of   *state.Tenant // records are immutable, so the pointer identifies the version
	body []byte
}

func newDiscovery(d *Deps) *discovery {
	seconds := strconv.FormatInt(int64(d.JWKSCache/time.Second), 10)
	return &discovery{
		keys: d.Keys, view: d.View, grants: d.Grants, cache: "public, max-age=" + seconds, certs: d.ClientCerts,
		registers: d.Registry != nil, pages: d.Pages, now: d.Now, noteFetch: d.NoteFetch,
	}
}

// viewWithTenant returns a view of the replicated state that contains the tenant with this ID. If v lacks the
// tenant, it reads the latest state, because the tenant may be new. It returns a 404 error if there is none.
func (p *discovery) viewWithTenant(c *fasthttp.RequestCtx, v *state.View, id string) (*state.View, error) {
	if v.Tenant(id) != nil {
		return v, nil
	}
	v, err := p.view(httpapi.Context(c), state.Linearizable)
	if err != nil {
		return nil, clients.WrapViewError(err)
	}
	if v.Tenant(id) == nil {
		return nil, oauth.InvalidRequest.With("there is no such tenant").WithStatus(fasthttp.StatusNotFound)
	}
	return v, nil
}

const briefCache = "public, max-age=10"

// cacheControl keeps the documents of a cut-off node out of caches for long. They may lack a new signing key.
func (p *discovery) cacheControl(c *fasthttp.RequestCtx) string {
	if outage.IsActive(httpapi.Context(c)) {
		return briefCache
	}
	return p.cache
}

// handleJWKS handles GET /oauth2/jwks (RFC 7517 §5).
func (p *discovery) handleJWKS(c *fasthttp.RequestCtx, v *state.View) error {
	tenant := httpapi.TenantID(c)
	v, err := p.viewWithTenant(c, v, tenant)
	if err != nil {
		return err
	}
	cache := p.cacheControl(c)
	if p.noteFetch != nil && !outage.IsActive(httpapi.Context(c)) {
		var isNoted bool
		if v, isNoted = p.noteFetch(v, tenant); !isNoted {
			cache = briefCache // a new algorithm would not wait for this cache
		}
	}
	set, err := p.keys.PublishedJWKS(v, tenant, max(p.now().Unix(), v.Clock()/1000))
	if err != nil {
		return err
	}
	c.SetStatusCode(fasthttp.StatusOK)
	c.SetContentType("application/jwk-set+json")
	c.Response.Header.Set(fasthttp.HeaderCacheControl, cache)
	c.SetBody(set)
	return nil
}

// metadata is the discovery document (RFC 8414 §2, OpenID Connect Discovery §3). It lists only supported
// features.
type metadata struct {
	Registration      string            `json:"registration_endpoint,omitempty"`
	Issuer            string            `json:"issuer"`
	Token             string            `json:"token_endpoint"`
	Introspect        string            `json:"introspection_endpoint"`
	Revoke            string            `json:"revocation_endpoint"`
	JWKS              string            `json:"jwks_uri"`
	Grants            []oauth.GrantType `json:"grant_types_supported"`
	Methods           []string          `json:"token_endpoint_auth_methods_supported"`
	AssertionAlgs     []string          `json:"token_endpoint_auth_signing_alg_values_supported"`
	IntrospectMethods []string          `json:"introspection_endpoint_auth_methods_supported"`
	IntrospectAlgs    []string          `json:"introspection_endpoint_auth_signing_alg_values_supported"`
	RevokeMethods     []string          `json:"revocation_endpoint_auth_methods_supported"`
	RevokeAlgs        []string          `json:"revocation_endpoint_auth_signing_alg_values_supported"`
	SubjectTypes      []string          `json:"subject_types_supported"`
	IDTokenAlgs       []string          `json:"id_token_signing_alg_values_supported"`
	DPoPAlgs          []string          `json:"dpop_signing_alg_values_supported"`
	CertificateBound  bool              `json:"tls_client_certificate_bound_access_tokens"`
	RequestURI        bool              `json:"request_uri_parameter_supported"`
	RequestURINamed   bool              `json:"require_request_uri_registration"`
	openIDMetadata
	idJAGMetadata
	authorizeMetadata
	decoupledMetadata
}

// handleMetadata handles GET /.well-known/oauth-authorization-server and …/openid-configuration.
func (p *discovery) handleMetadata(c *fasthttp.RequestCtx, v *state.View) error {
	tenant := httpapi.TenantID(c)
	v, err := p.viewWithTenant(c, v, tenant)
	if err != nil {
		return err
	}
	issuer, err := p.keys.Issuer(v, tenant)
	if err != nil {
		return err
	}
	t := v.Tenant(tenant)
	c.Response.Header.Set(fasthttp.HeaderCacheControl, p.cacheControl(c))
	if kept, ok := p.documents.Load(issuer); ok && kept.of == t {
		c.Success("application/json", kept.body)
		return nil
	}
	if err := httpapi.WriteJSON(c, fasthttp.StatusOK, p.describe(t, issuer)); err != nil {
		return err
	}
	p.documents.Store(issuer, &encodedMetadata{of: t, body: slices.Clone(c.Response.Body())})
	return nil
}

// describe builds a discovery document. It gets no view, because the result is kept until t or issuer changes.
func (p *discovery) describe(t *state.Tenant, issuer string) *metadata {
	methods := clients.AuthMethods()
	if !p.certs {
		methods = slices.DeleteFunc(methods, func(m string) bool { return m == string(oauth.AuthTLS) || m == string(oauth.AuthSelfSignedTLS) })
	}
	algs := append(clients.AssertionAlgs(), verify.HS256)
	var proved []string // all methods except "none"
	for _, m := range methods {
		if m != string(oauth.AuthNone) {
			proved = append(proved, m)
		}
	}

	allowed := slices.DeleteFunc(append(slices.Clone(p.grants), oauth.GrantImplicit), func(g oauth.GrantType) bool {
		return !grants.TenantAllows(t, g)
	})
	registration := ""
	if p.registers {
		registration = oauth.EndpointURL(issuer, RegisterPath)
	}

	return &metadata{
		Registration: registration, Issuer: issuer, Token: oauth.EndpointURL(issuer, TokenPath),
		Introspect: oauth.EndpointURL(issuer, IntrospectPath),
		Revoke:     oauth.EndpointURL(issuer, RevokePath), JWKS: oauth.EndpointURL(issuer, JWKSPath),
		Grants:  allowed,
		Methods: methods, AssertionAlgs: algs,
		IntrospectMethods: append(proved, "Bearer"), IntrospectAlgs: algs,
		RevokeMethods: methods, RevokeAlgs: algs,
		SubjectTypes: []string{"public", tokens.SubjectPairwise}, IDTokenAlgs: t.AllowedAlgs(),
		DPoPAlgs: verify.ProofAlgs(), CertificateBound: p.certs, RequestURI: true, RequestURINamed: true,
		openIDMetadata:    newOpenIDMetadata(issuer, t, allowed),
		idJAGMetadata:     newIDJAGMetadata(t, allowed),
		authorizeMetadata: newAuthorizeMetadata(issuer, t, p.pages),
		decoupledMetadata: newDecoupledMetadata(issuer),
	}
}
