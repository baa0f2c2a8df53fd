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
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/validation"
)

const (
	maxMetadata = 256 << 10 // bytes; Keycloak's document has some 7 KB
	wellKnown   = "/.well-known/"
	genericType = "oidc"
)

// metadata holds the fields read from a discovery document (OpenID Connect Discovery §3, RFC 8414 §2).
type metadata struct {
	Issuer     string   `json:"issuer"`
	Token      string   `json:"token_endpoint"`
	Authorize  string   `json:"authorization_endpoint"`
	Introspect string   `json:"introspection_endpoint"`
	Revoke     string   `json:"revocation_endpoint"`
	Userinfo   string   `json:"userinfo_endpoint"`
	Register   string   `json:"registration_endpoint"`
	JWKS       string   `json:"jwks_uri"`
	GrantTypes []string `json:"grant_types_supported"`
}

// Discovered is a draft key manager built from a server's discovery document.
type Discovered struct {
	KeyManager *state.KeyManager // has no name; filled from the document
	Recognised string            // vendor type detected from the URL, or ""
	Warnings   []string          // issues to review before saving
}

// Discover builds a draft key manager from a discovery document. location is the document's URL or the
// issuer. kind is the vendor type, or "" to detect it. Errors are *validation.FieldError, or *TargetError if the fetch
// fails.
func (r *Registry) Discover(ctx context.Context, location, kind string) (*Discovered, error) {
	if location == "" {
		return nil, validation.Errorf("url", "the issuer, or the URL of the discovery document, is needed")
	}
	if err := r.checkURL("url", location, true); err != nil {
		return nil, err
	}
	d := &Discovered{Recognised: r.detectVendor(location)}
	vendor, ok := r.Vendor(cmp.Or(kind, d.Recognised, genericType))
	if !ok {
		return nil, validation.Errorf("type", "%s", r.typeHint(kind))
	}
	at, m, err := r.fetchMetadata(ctx, location)
	if err != nil {
		return nil, err
	}
	if d.Recognised != "" && d.Recognised != vendor.Type {
		d.addWarning("%s", r.vendorHint(d.Recognised))
	}
	d.KeyManager = &state.KeyManager{
		Type: vendor.Type, DisplayName: vendor.DisplayName, WellKnownUrl: at, Issuer: m.Issuer, TokenType: TokensDirect,
		Endpoints: &state.KeyManagerEndpoints{
			Token: m.Token, Authorize: m.Authorize, Introspect: m.Introspect,
			Revoke: m.Revoke, Userinfo: m.Userinfo, Register: m.Register, Jwks: m.JWKS,
		},
		GrantTypes: m.GrantTypes, TokenGeneration: true, OutOfBand: true, Registration: true,
	}
	if m.JWKS != "" {
		d.KeyManager.CertificatesKind, d.KeyManager.Certificates = CertificatesJWKS, m.JWKS
	}
	d.reviewMetadata(r, location, m)
	return d, nil
}

func (d *Discovered) addWarning(format string, args ...any) {
	d.Warnings = append(d.Warnings, fmt.Sprintf(format, args...))
}

// reviewMetadata adds warnings to d if the discovery document m has a wrong issuer or lacks features. place
// is the URL used for discovery. It also removes from d the endpoints that this node may not call.
func (d *Discovered) reviewMetadata(r *Registry, place string, m *metadata) {
	isBelowIssuer := strings.HasPrefix(place, strings.TrimSuffix(m.Issuer, "/")+wellKnown)
	if place != m.Issuer && !isBelowIssuer && !strings.Contains(place, wellKnown+"oauth-authorization-server") {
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
		if err := r.checkURL("endpoints."+at.name, *at.url, true); err != nil {
			d.addWarning("endpoints.%s was left out: %v", at.name, err)
			*at.url = ""
		}
	}
	if e.Jwks == "" {
		d.KeyManager.CertificatesKind, d.KeyManager.Certificates = "", ""
		d.addWarning("the server publishes no usable key set; give certificates, or set self_validate_jwt to false")
	}
	if d.KeyManager.Type == genericType && e.Register == "" {
		d.KeyManager.Registration = false
		d.addWarning("the server does not support client registration (RFC 7591), so developers must map existing clients (out_of_band)")
	}
}

// detectVendor guesses a key manager's product from the URL of its server (place). It returns the key manager
// type of that product, or "" if the URL matches no known product.
func (r *Registry) detectVendor(place string) string {
	i := slices.IndexFunc(r.cfg.Vendors, func(v Vendor) bool { return v.Recognises != nil && v.Recognises(place) })
	if i < 0 {
		return ""
	}
	return r.cfg.Vendors[i].Type
}

func (r *Registry) vendorHint(kind string) string {
	v, _ := r.Vendor(kind)
	return fmt.Sprintf("this is the URL of %s; its connector (type %s) can do more there", v.DisplayName, v.Type)
}

// fetchMetadata fetches a discovery document and returns its URL and content. `place` is either the
// document's URL or an issuer URL. For an issuer URL, it tries the OpenID Connect and RFC 8414 well-known
// paths.
func (r *Registry) fetchMetadata(ctx context.Context, place string) (at string, m *metadata, err error) {
	tries := []string{place}
	if u, parseErr := url.Parse(place); parseErr == nil && !strings.Contains(u.Path, wellKnown) {
		base := strings.TrimSuffix(place, "/")
		rfc := *u
		rfc.Path = wellKnown + "oauth-authorization-server" + strings.TrimSuffix(u.Path, "/")
		tries = []string{base + wellKnown + "openid-configuration", rfc.String()}
	}
	var all error
	for _, at = range tries {
		if m, err = r.read(ctx, at); err == nil {
			return at, m, nil
		}
		if all == nil {
			all = outbound.Explain(at, err)
		} else {
			all = fmt.Errorf("%w. %v", all, outbound.Explain(at, err))
		}
		if !errors.Is(err, outbound.ErrResponse) {
			break // another path of the same server would fail as well
		}
	}
	return "", nil, newTargetError("url", all)
}

func (r *Registry) read(ctx context.Context, at string) (*metadata, error) {
	body, err := r.cfg.Outbound.Get(ctx, at, maxMetadata)
	if err != nil {
		return nil, err
	}
	return decodeMetadata(body)
}

// decodeMetadata decodes a discovery document. The error wraps outbound.ErrResponse.
func decodeMetadata(body []byte) (*metadata, error) {
	m := &metadata{}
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
