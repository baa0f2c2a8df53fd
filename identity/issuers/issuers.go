// Package issuers checks the records of trusted issuers, whose JWTs and SAML assertions the grants accept, and
// provides their keys.
package issuers

import (
	"crypto/x509"
	"encoding/pem"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/internal/wording"
)

// Limits of a trusted issuer's record.
const (
	MaxNameBytes   = 512 // of an issuer, an audience or a subject
	maxIssuerItems = 100
	maxMappings    = 30
	maxIssuerPEM   = 10 // keys
)

// Kinds of trusted issuers, by assertion format: JWT (RFC 7523) or SAML 2.0 (RFC 7522).
const (
	KindJWT  = "jwt"
	KindSAML = "saml"
)

// Check validates a trusted issuer's record. ownIssuer is the tenant's own issuer identifier, and url
// validates the URLs to fetch keys from. The error is a *validation.FieldError.
func Check(i *state.TrustedIssuer, ownIssuer string, url func(string) error) error {
	iss := i.GetIssuer()
	switch {
	case !isValidIssuer(iss):
		return validation.Errorf("issuer", "must exactly match the iss of its tokens: 1 to %d bytes of printable ASCII without spaces", MaxNameBytes)
	case iss == ownIssuer:
		return validation.Errorf("issuer", "it is this server; its own tokens need no trust")
	case i.GetKind() != KindJWT && i.GetKind() != KindSAML:
		return validation.Errorf("kind", "%s or %s", KindJWT, KindSAML)
	case i.GetMaxLife() < 0 || i.GetMaxLife() > state.MaxAssertionLifetime:
		return validation.Errorf("max_lifetime", "at most %s; leave it out for %s",
			wording.Duration(state.MaxAssertionLifetime), wording.Duration(state.DefaultAssertionLifetime))
	case oauth.IsIssuerTemplate(i.GetIssuer()):
		return validation.Errorf("issuer", oauth.TemplateAdvice)
	case i.GetSubjectClaim() != "" && !isValidClaimName(i, i.GetSubjectClaim()):
		return validation.Errorf("subject_claim", "the name of a claim or attribute, of at most 100 bytes")
	case i.GetSharesSubjectsWith() != "" && (!isValidIssuer(i.GetSharesSubjectsWith()) || i.GetSharesSubjectsWith() == ownIssuer):
		return validation.Errorf("shares_subjects_with", "the identifier of another issuer, but not of this server")
	case i.GetKind() == KindSAML && i.GetTokenExchange():
		return validation.Errorf("token_exchange", "SAML assertions cannot be exchanged; use the grant %s", oauth.GrantSAML2Bearer)
	}
	if err := checkIssuerRoles(i); err != nil {
		return err
	}

	keys := checkIssuerKeys
	if i.GetKind() == KindSAML {
		keys = checkCertificates
	}
	ownProvider := i.GetKind() == KindSAML && iss == ownIssuer+saml.MetadataPath // its keys are known
	if err := keys(i, url); err != nil && !ownProvider {
		return err
	}

	for _, m := range [...]struct {
		field string
		list  []string
	}{{"audiences", i.GetAudiences()}, {"clients", i.GetClients()}, {"scopes", i.GetScopes()}} {
		if err := CheckNames(m.field, m.list); err != nil {
			return err
		}
	}
	for _, s := range i.GetScopes() {
		if !oauth.ValidScope(s) {
			return validation.Errorf("scopes", "%.64q is not a valid scope", s)
		}
	}

	if err := checkMapping(i); err != nil {
		return err
	}
	if err := checkClientMapping(i); err != nil {
		return err
	}
	return checkBound(i)
}

func isValidIssuer(iss string) bool {
	return iss != "" && len(iss) <= MaxNameBytes && !strings.ContainsFunc(iss, func(c rune) bool { return c <= ' ' || c >= 0x7f })
}

// checkClientMapping validates the rules that assign a trusted issuer's tokens to clients.
func checkClientMapping(i *state.TrustedIssuer) error {
	const field = "client_mapping"
	if len(i.GetClientMapping()) > maxIssuerItems {
		return validation.Errorf(field, "at most %d", maxIssuerItems)
	}
	for _, rule := range i.GetClientMapping() {
		if rule.GetClientId() == "" || len(rule.GetBoundClaims()) == 0 {
			return validation.Errorf(field, "each rule needs a client_id and bound_claims; use the issuer's client_id for all other tokens")
		}
		if err := clients.CheckBoundClaims(field, rule.GetBoundClaims()); err != nil {
			return err
		}
	}
	return nil
}

// CheckClients validates the clients that trusted issuer i names in client_id and client_mapping. Each
// client must exist and be approved by an administrator, unless the stored issuer already names it. The error
// is a *validation.FieldError.
func CheckClients(v *state.View, i *state.TrustedIssuer) error {
	old := v.TrustedIssuer(i.GetTenant(), i.RecordName())
	check := func(field, id string) error {
		if id == "" || id == old.GetClientId() || old.HasRuleFor(id) {
			return nil // an issuer stays editable after its client was deleted
		}
		client := v.Client(i.GetTenant(), id)
		switch {
		case client == nil || oauth.IsOwnClient(id):
			return validation.Errorf(field, "there is no client %.120q; create the client first", id)
		case !client.IsApproved():
			return validation.Errorf(field, "no administrator has approved the client %.120q; approve it first", id)
		}
		return nil
	}
	for _, rule := range i.GetClientMapping() {
		if err := check("client_mapping", rule.GetClientId()); err != nil {
			return err
		}
	}
	return check("client_id", i.GetClientId())
}

// checkBound validates bound_claims, the claim values that a trusted issuer's tokens must have. Some issuers,
// such as GitHub Actions, sign tokens for all their customers. If such an issuer is enabled, bound_claims
// must say which customers are accepted.
func checkBound(i *state.TrustedIssuer) error {
	const field = "bound_claims"
	if err := clients.CheckBoundClaims(field, i.GetBoundClaims()); err != nil {
		return err
	}
	if shared := OpenIssuer(i); shared != nil && !i.GetDisabled() {
		first := shared.Owners[0]
		return validation.Errorf(field, `%s signs tokens for all of its customers; specify which you accept, for example {%q: [%q]}. The condition must be on one of these claims: %s`,
			shared.Name, first.Name, first.Example, shared.OwnerClaims())
	}
	return nil
}

// OpenIssuer checks whether i is a multi-customer issuer, such as GitHub Actions, with no bound_claims that
// limit which customers are trusted. It returns that issuer's description in this unsafe case, otherwise nil.
func OpenIssuer(i *state.TrustedIssuer) *oauth.SharedIssuer {
	shared, ok := oauth.SharedIssuerOf(i.GetIssuer())
	restrictsOwner := func(b *state.BoundClaim) bool { return shared.RestrictsOwner(b.GetName(), b.GetPatterns()) }
	if !ok || slices.ContainsFunc(i.GetBoundClaims(), restrictsOwner) {
		return nil
	}
	return shared
}

// isValidClaimName reports whether name is a valid claim name for the issuer's kind. SAML attribute names may
// be URIs.
func isValidClaimName(i *state.TrustedIssuer, name string) bool {
	if i.GetKind() != KindSAML {
		return clients.ValidClaimName(name)
	}
	return name != "" && len(name) <= MaxNameBytes && !strings.ContainsFunc(name, func(c rune) bool { return c < ' ' || c == 0x7f })
}

// checkIssuerRoles validates roles_claim and role_mapping. They cannot be combined with map_to_user, which
// uses the local user's roles.
func checkIssuerRoles(i *state.TrustedIssuer) error {
	switch {
	case i.GetRolesClaim() == "" && len(i.GetRoleMapping()) > 0:
		return validation.Errorf("roles_claim", "role_mapping needs the name of the claim with the roles")
	case i.GetRolesClaim() == "":
		return nil
	case !isValidClaimName(i, i.GetRolesClaim()):
		return validation.Errorf("roles_claim", "the name of a claim or attribute")
	case i.GetMapToUser():
		return validation.Errorf("roles_claim", "with map_to_user the user's own roles count; leave one of them out")
	case len(i.GetRoleMapping()) > maxIssuerItems:
		return validation.Errorf("role_mapping", "at most %d", maxIssuerItems)
	}
	for _, m := range i.GetRoleMapping() {
		if m.GetRemote() == "" || m.GetLocal() == "" || max(len(m.GetRemote()), len(m.GetLocal())) > MaxNameBytes {
			return validation.Errorf("role_mapping", "each names a remote and a local role")
		}
	}
	return nil
}

// CheckNames requires a short list of distinct names without spaces. The error is a *validation.FieldError for field.
func CheckNames(field string, list []string) error {
	if len(list) > maxIssuerItems {
		return validation.Errorf(field, "at most %d", maxIssuerItems)
	}
	for n, s := range list {
		malformed := s == "" || len(s) > MaxNameBytes || strings.ContainsFunc(s, func(c rune) bool { return c <= ' ' || c == 0x7f })
		if malformed || slices.Contains(list[:n], s) {
			return validation.Errorf(field, "each entry must be unique and have 1 to %d bytes without spaces", MaxNameBytes)
		}
	}
	return nil
}

// checkIssuerKeys requires a trusted issuer to have exactly one valid source of keys. The
// url function validates a key URL; nothing is fetched.
func checkIssuerKeys(i *state.TrustedIssuer, url func(string) error) error {
	ways := 0
	for _, given := range []bool{i.GetJwksUri() != "", len(i.GetJwks()) > 0, len(i.GetCertificates()) > 0} {
		if given {
			ways++
		}
	}
	switch {
	case ways != 1:
		return validation.Errorf("jwks_uri", "give the issuer's keys in exactly one of jwks, jwks_uri and pem")
	case i.GetJwksUri() != "":
		if err := url(i.GetJwksUri()); err != nil {
			return validation.Errorf("jwks_uri", "%v", err)
		}
	case len(i.GetJwks()) > 0:
		if _, err := verify.ImportJWKS(i.GetJwks()); err != nil {
			return validation.Errorf("jwks", "%v", err)
		}
	default:
		return checkPEM(i.GetCertificates())
	}
	return nil
}

func checkPEM(keys [][]byte) error {
	if len(keys) > maxIssuerPEM {
		return validation.Errorf("pem", "at most %d keys", maxIssuerPEM)
	}
	for _, der := range keys {
		key, err := verify.KeyOf(der)
		if err != nil {
			return validation.Errorf("pem", "%v", err)
		}
		if err := key.Check(); err != nil {
			return validation.Errorf("pem", "%v", err)
		}
	}
	return nil
}

// ParsePEM reads certificates and public keys; the error is a *validation.FieldError.
func ParsePEM(text string) ([][]byte, error) {
	out, err := verify.ParsePEM(text)
	if err != nil {
		return nil, validation.Errorf("pem", "%v", err)
	}
	return out, nil
}

// FormatPEM encodes DER certificates and public keys as PEM. It is the inverse of ParsePEM.
func FormatPEM(keys [][]byte) string {
	var b strings.Builder
	for _, der := range keys {
		kind := "CERTIFICATE"
		if _, err := x509.ParseCertificate(der); err != nil {
			kind = "PUBLIC KEY"
		}
		b.Write(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	return b.String()
}

// checkMapping validates an issuer's claim_mapping and rejects mappings to reserved claims.
func checkMapping(i *state.TrustedIssuer) error {
	const field = "claim_mapping"
	all := i.GetClaimMapping()
	if len(all) > maxMappings {
		return validation.Errorf(field, "at most %d claims", maxMappings)
	}
	for n, m := range all {
		switch {
		case !isValidClaimName(i, m.GetRemote()) || !clients.ValidClaimName(m.GetLocal()):
			return validation.Errorf(field, "each names a remote and a local claim, of at most 100 bytes")
		case oauth.ReservedClaim(strings.ToLower(m.GetLocal())):
			return validation.Errorf(field, "%.64q is a reserved claim, so no mapping may set it", m.GetLocal())
		case slices.ContainsFunc(all[:n], func(o *state.ClaimMapping) bool { return o.GetLocal() == m.GetLocal() }):
			return validation.Errorf(field, "%.64q is set twice", m.GetLocal())
		}
	}
	return nil
}
