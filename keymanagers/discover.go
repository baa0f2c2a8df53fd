package keymanagers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/servertls"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
)

const (
	maxMetadata = 256 << 10 // bytes; Keycloak's document has some 7 KB
	wellKnown   = "/.well-known/"
	GenericType = "oidc"

	OpenIDDocument = wellKnown + "openid-configuration"
	oauthDocument  = wellKnown + "oauth-authorization-server"
)

// Metadata holds the fields read from a discovery document (OpenID Connect Discovery §3, RFC 8414 §2).
type Metadata struct {
	Issuer     string   `json:"issuer"`
	Token      string   `json:"token_endpoint"`
	Authorize  string   `json:"authorization_endpoint"`
	Introspect string   `json:"introspection_endpoint"`
	Revoke     string   `json:"revocation_endpoint"`
	Userinfo   string   `json:"userinfo_endpoint"`
	Register   string   `json:"registration_endpoint"`
	JWKS       string   `json:"jwks_uri"`
	GrantTypes []string `json:"grant_types_supported"`
	Scopes     []string `json:"scopes_supported"`
	// AccessTokenIssuer is the iss of the access tokens of AD FS, whose Issuer is only that of its ID tokens.
	AccessTokenIssuer string `json:"access_token_issuer"`
	// MutualTLS holds the endpoints for a client with a certificate (RFC 8705 §5).
	MutualTLS *Metadata `json:"mtls_endpoint_aliases"`

	Other *Metadata `json:"-"` // the document of the other standard, or nil
}

// UseMutualTLS replaces the endpoints that have an alias, if the settings t have a client certificate. Only
// applications call userinfo, so that stays.
func (m *Metadata) UseMutualTLS(t *state.ServerTLS) {
	if alias := m.MutualTLS; alias != nil && len(t.GetClientCertificate()) > 0 {
		m.Token = cmp.Or(alias.Token, m.Token)
		m.Introspect = cmp.Or(alias.Introspect, m.Introspect)
		m.Revoke = cmp.Or(alias.Revoke, m.Revoke)
		m.Register = cmp.Or(alias.Register, m.Register)
	}
}

// Discovered is a draft key manager built from a server's discovery document.
type Discovered struct {
	KeyManager *state.KeyManager // has no name; filled from the document
	Recognised string            // vendor type detected from the URL, or ""
	Warnings   []string          // issues to review before saving
}

// Discover builds a draft key manager from a discovery document. location is the document's URL or the
// issuer. kind is the vendor type, or "" to detect it. The draft holds no TLS settings. Errors are *validation.FieldError,
// or *TargetError if the fetch fails.
func (r *Registry) Discover(ctx context.Context, v *state.View, location, kind string, tls servertls.Settings) (*Discovered, error) {
	draft := &state.KeyManager{}
	if err := r.SetTLS(v, nil, draft, tls, false); err != nil {
		return nil, err
	}
	return r.discoverWith(ctx, v, location, kind, draft)
}

// Rediscover is Discover for a stored key manager, with its TLS settings. It begins at the issuer unless the document lies elsewhere.
// The draft lacks the one of the two at which it has begun, since the document does not vouch for that.
func (r *Registry) Rediscover(ctx context.Context, v *state.View, m *state.KeyManager) (*Discovered, error) {
	liesElsewhere := m.GetWellKnownUrl() != "" && !slices.Contains(documentsOf(m.GetIssuer()), m.GetWellKnownUrl())
	location := m.GetIssuer()
	if liesElsewhere {
		location = m.GetWellKnownUrl()
	}
	d, err := r.discoverWith(ctx, v, location, m.GetType(), m)
	if err != nil {
		return nil, err
	}

	switch {
	case liesElsewhere:
		d.KeyManager.WellKnownUrl = ""
	case d.KeyManager.GetIssuer() != location:
		return nil, &TargetError{Field: "issuer", Detail: "the discovery document there is that of another issuer"}
	default:
		d.KeyManager.Issuer = ""
	}
	return d, nil
}

// discoverWith reads the document with the TLS settings of draft.
func (r *Registry) discoverWith(ctx context.Context, v *state.View, location, kind string, draft *state.KeyManager) (*Discovered, error) {
	if location == "" {
		return nil, validation.Errorf("url", "the issuer, or the URL of the discovery document, is needed")
	}
	if err := r.CheckURL("url", location, true); err != nil {
		return nil, err
	}

	d := &Discovered{Recognised: r.DetectVendor(location)}
	vendor, ok := r.Vendor(cmp.Or(kind, d.Recognised, GenericType))
	if !ok {
		return nil, validation.Errorf("type", "%s", r.typeHint(kind))
	}

	client, err := r.ClientFor(v, draft)
	if err != nil {
		return nil, err
	}
	at, m, err := fetchMetadata(ctx, client, location)
	if err != nil {
		return nil, err
	}

	plain := *m
	m.UseMutualTLS(draft.GetTls())
	if oauth.IsIssuerTemplate(m.Issuer) {
		d.addWarning("issuer: %s", oauth.TemplateAdvice)
	}
	if d.Recognised != "" && d.Recognised != vendor.Type {
		d.addWarning("%s", r.VendorHint(d.Recognised))
	}

	d.KeyManager = &state.KeyManager{
		Type: vendor.Type, DisplayName: vendor.DisplayName, WellKnownUrl: at, Issuer: m.Issuer, TokenType: TokensDirect,
		Endpoints: &state.KeyManagerEndpoints{
			Token: m.Token, Authorize: m.Authorize, Introspect: m.Introspect,
			Revoke: m.Revoke, Userinfo: m.Userinfo, Register: m.Register, Jwks: m.JWKS,
		},
		GrantTypes: withoutImplicit(m.GrantTypes), TokenGeneration: true, OutOfBand: true, Registration: true,
	}
	if plain.Token != m.Token { // developers have no certificate
		d.KeyManager.Endpoints.DisplayToken = plain.Token
	}
	if plain.Revoke != m.Revoke {
		d.KeyManager.Endpoints.DisplayRevoke = plain.Revoke
	}
	if m.JWKS != "" {
		d.KeyManager.CertificatesKind = CertificatesJWKS
		d.KeyManager.Certificates = m.JWKS
	}
	if m.AccessTokenIssuer != "" && m.AccessTokenIssuer != m.Issuer {
		d.KeyManager.FurtherIssuers = []string{m.AccessTokenIssuer}
		d.KeyManager.ClientClaims = []string{"appid", "client_id"}
		d.KeyManager.ScopeClaims = []string{"scp"}
	}

	d.reviewMetadata(r, location, m)
	return d, nil
}

func (d *Discovered) addWarning(format string, args ...any) {
	d.Warnings = append(d.Warnings, fmt.Sprintf(format, args...))
}

// reviewMetadata adds warnings to d if the discovery document m has a wrong issuer or lacks features. place
// is the URL used for discovery. It also removes from d the endpoints that this node may not call.
func (d *Discovered) reviewMetadata(r *Registry, place string, m *Metadata) {
	belowIssuer := strings.HasPrefix(place, strings.TrimSuffix(m.Issuer, "/")+wellKnown)
	if place != m.Issuer && !belowIssuer && !strings.Contains(place, oauthDocument) {
		d.addWarning("the server's issuer is %q, which does not match the document's location (RFC 8414 §3.3); make sure that its tokens have this iss", m.Issuer)
	}

	e := d.KeyManager.Endpoints
	for _, at := range [...]struct {
		name string
		url  *string
	}{
		{"token", &e.Token}, {"introspect", &e.Introspect}, {"revoke", &e.Revoke}, {"userinfo", &e.Userinfo},
		{"register", &e.Register}, {"jwks", &e.Jwks},
	} {
		if err := r.CheckURL("endpoints."+at.name, *at.url, true); err != nil {
			d.addWarning("endpoints.%s was left out: %v", at.name, err)
			*at.url = ""
		}
	}

	if e.Jwks == "" {
		d.KeyManager.CertificatesKind = ""
		d.KeyManager.Certificates = ""
		d.addWarning("the server publishes no usable key set; give certificates, or turn self_validate_jwt off")
	}
	if d.KeyManager.Type == GenericType && e.Register == "" {
		d.KeyManager.Registration = false
		d.addWarning("the server publishes no registration endpoint (RFC 7591), so developers must map existing clients; if it has one, set endpoints.register and registration")
	}
}

// DetectVendor guesses a key manager's product from the URL of its server (place). It returns the key manager
// type of that product, or "" if the URL matches no known product.
func (r *Registry) DetectVendor(place string) string {
	i := slices.IndexFunc(r.cfg.Vendors, func(v Vendor) bool { return v.Recognises != nil && v.Recognises(place) })
	if i < 0 {
		return ""
	}
	return r.cfg.Vendors[i].Type
}

// VendorHint advises an administrator of the connector for the product that DetectVendor has found.
func (r *Registry) VendorHint(kind string) string {
	v, _ := r.Vendor(kind)
	return fmt.Sprintf("this is the URL of %s; its connector (type %s) can do more there", v.DisplayName, v.Type)
}

// fetchMetadata fetches a server's discovery documents, and returns the URL of the first and the content of all.
// `place` is either a document's URL or an issuer. Many servers name some endpoints in only one document.
func fetchMetadata(ctx context.Context, client *outbound.Client, place string) (at string, m *Metadata, err error) {
	tries := []string{place}
	if !strings.Contains(place, wellKnown) {
		tries = documentsOf(place)
	}

	var all error
	for i, at := range tries {
		if m, err = readMetadata(ctx, client, at); err == nil {
			addOtherDocument(ctx, client, m, at, len(tries) > 1)
			return at, m, nil
		}

		if all == nil {
			all = outbound.Explain(at, err)
		} else if i == 1 {
			all = fmt.Errorf("%w. %v", all, outbound.Explain(at, err))
		}
		if !errors.Is(err, outbound.ErrResponse) {
			return "", nil, newTargetError("url", all) // another path of the same server would fail as well
		}
	}
	return "", nil, newTargetError("url", fmt.Errorf("%w%s", all, suggestKeycloakIssuer(ctx, client, place)))
}

// suggestKeycloakIssuer returns advice if the server at place is a Keycloak, and otherwise "". Every Keycloak has the realm master,
// below /auth up to version 16, and since then at the root.
func suggestKeycloakIssuer(ctx context.Context, client *outbound.Client, place string) string {
	given, _, _ := strings.Cut(place, wellKnown)
	given, _, _ = strings.Cut(given, "/admin/")
	base, rest, _ := strings.Cut(strings.TrimSuffix(given, "/"), "/realms")
	realm, _, _ := strings.Cut(strings.TrimPrefix(rest, "/"), "/")
	root := strings.TrimSuffix(base, "/auth")

	for _, name := range slices.Compact([]string{cmp.Or(realm, "master"), "master"}) {
		for _, start := range []string{root, root + "/auth"} {
			m, err := readMetadata(ctx, client, start+"/realms/"+name+OpenIDDocument)
			switch {
			case err != nil || !strings.HasSuffix(m.Issuer, "/realms/"+name):
			case name == realm:
				return fmt.Sprintf(". This is Keycloak, and the realm is at %s/realms/%s; use that URL", start, name)
			default:
				return fmt.Sprintf(". This is Keycloak; use the URL %s/realms/REALM, with the name of a realm that it has", start)
			}
		}
	}
	return ""
}

// documentsOf returns the places of an issuer's discovery documents: that of OpenID Connect, that of RFC 8414, and
// the latter's name after the issuer's path, where many servers have it.
func documentsOf(issuer string) []string {
	base := strings.TrimSuffix(issuer, "/")
	places := []string{base + OpenIDDocument}
	if u, err := url.Parse(base); err == nil && u.Path != "" {
		u.Path = oauthDocument + u.Path
		u.RawPath = ""
		places = append(places, u.String())
	}
	return append(places, base+oauthDocument)
}

// addOtherDocument completes m, which was read at the URL at, from the same issuer's document of the other standard.
// With preferOAuth, the registration endpoint of RFC 8414 wins, because that of OpenID Connect is only for clients
// that sign users in.
func addOtherDocument(ctx context.Context, client *outbound.Client, m *Metadata, at string, preferOAuth bool) {
	places := documentsOf(m.Issuer)
	if !slices.Contains(places, at) {
		return
	}

	if at == places[0] {
		places = places[1:]
	} else {
		places, preferOAuth = places[:1], false
	}

	for _, place := range places {
		other, err := readMetadata(ctx, client, place)
		if err != nil || strings.TrimSuffix(other.Issuer, "/") != strings.TrimSuffix(m.Issuer, "/") {
			continue
		}

		m.Other = other
		if preferOAuth {
			m.Register, other.Register = other.Register, m.Register
		}
		m.Token = cmp.Or(m.Token, other.Token)
		m.Authorize = cmp.Or(m.Authorize, other.Authorize)
		m.Introspect = cmp.Or(m.Introspect, other.Introspect)
		m.Revoke = cmp.Or(m.Revoke, other.Revoke)
		m.Userinfo = cmp.Or(m.Userinfo, other.Userinfo)
		m.Register = cmp.Or(m.Register, other.Register)
		m.JWKS = cmp.Or(m.JWKS, other.JWKS)
		m.MutualTLS = cmp.Or(m.MutualTLS, other.MutualTLS)
		m.GrantTypes = Union(m.GrantTypes, other.GrantTypes)
		m.Scopes = Union(m.Scopes, other.Scopes)
		return
	}
}

// Union returns the values of all lists in their order, each once.
func Union(lists ...[]string) (all []string) {
	seen := map[string]bool{}
	for _, value := range slices.Concat(lists...) {
		if !seen[value] {
			all, seen[value] = append(all, value), true
		}
	}
	return all
}

func readMetadata(ctx context.Context, client *outbound.Client, at string) (*Metadata, error) {
	body, err := client.Get(ctx, at, maxMetadata)
	if err != nil {
		return nil, err
	}
	return decodeMetadata(body)
}

// decodeMetadata decodes a discovery document. The error wraps outbound.ErrResponse.
func decodeMetadata(body []byte) (*Metadata, error) {
	m := &Metadata{}
	if err := outbound.DecodeDocument(body, m); err != nil {
		return nil, err
	}
	if m.Issuer == "" {
		return nil, outbound.MissingMember("issuer")
	}
	return m, nil
}

// newTargetError converts an outbound error to a *TargetError for field.
func newTargetError(field string, err error) error {
	return &TargetError{field, err.Error(), errors.Is(err, outbound.ErrAddress) || errors.Is(err, outbound.ErrURL)}
}

// withoutImplicit leaves out the grant that RFC 9700 §2.1.2 advises against, unless it is the only one, because an
// empty list would offer all grants.
func withoutImplicit(grants []string) []string {
	if rest := slices.DeleteFunc(slices.Clone(grants), func(grant string) bool { return grant == "implicit" }); len(rest) > 0 {
		return rest
	}
	return grants
}

// ReadDiscovery reads the discovery document at url, and completes it from that of the other standard. The response is nil if the
// document could not be fetched, and is returned with the error if it could not be decoded.
func ReadDiscovery(ctx context.Context, client *outbound.Client, url string) (*outbound.Response, *Metadata, error) {
	resp, err := client.GetDocument(ctx, outbound.JSON, url, maxMetadata, outbound.Access{})
	if err != nil {
		return nil, nil, outbound.Explain(url, err)
	}
	doc, err := decodeMetadata(resp.Body)
	if err != nil {
		return resp, nil, outbound.Explain(url, err)
	}

	addOtherDocument(ctx, client, doc, url, false)
	return resp, doc, nil
}
