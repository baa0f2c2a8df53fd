package keymanagers

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/internal/verify"
)

// Allowed values for a key manager's certificate format, its access permission, and the use of its tokens.
const (
	CertificatesPEM  = "pem"
	CertificatesJWKS = "jwks"

	PermissionPublic = "public"
	PermissionAllow  = "allow"
	PermissionDeny   = "deny"

	TokensDirect    = "direct"    // its tokens are used at APIs
	TokensExchanged = "exchanged" // its tokens are first exchanged for Keyraft tokens
	TokensBoth      = "both"
)

// Size limits for a key manager record. Lengths are in bytes.
const (
	MaxName        = 100
	maxDisplayName = 100
	maxDescription = 1000
	MaxIssuer      = 512
	maxIssuers     = 10 // additional issuers
	maxClaim       = 100
	MaxURL         = 2048
)

// TakenError means that another key manager already has a value that must be unique.
type TakenError struct {
	Field  string
	Detail string
}

// Error returns the English message that says which value is already in use.
func (e *TakenError) Error() string { return e.Field + ": " + e.Detail }

// TargetError means that a URL is unusable. Either this node may not call it (Refused), or the call failed.
type TargetError struct {
	Field   string
	Detail  string
	Refused bool
}

// Error returns the English message that says why the URL is unusable.
func (e *TargetError) Error() string { return e.Field + ": " + e.Detail }

// PrepareRecord validates the key manager m, including its vendor-specific settings, and encrypts its secrets
// for storage. Omitted secrets are copied from old, which is nil for a new key manager. An invalid field
// gives a *validation.FieldError, *TakenError or *TargetError.
func (r *Registry) PrepareRecord(v *state.View, old, m *state.KeyManager) error {
	checks := []func(v *state.View, old, m *state.KeyManager) error{
		r.checkNames, r.CheckIssuers, r.CheckEndpoints, r.CheckKeys, r.checkClaims, r.CheckHandling, r.admitConnection,
	}
	if m.GetName() == match.Resident {
		checks = []func(v *state.View, old, m *state.KeyManager) error{r.checkNames, checkResident, r.checkConstraints}
	}
	for _, check := range checks {
		if err := check(v, old, m); err != nil {
			return err
		}
	}
	return r.CheckPermission(m)
}

// CheckTokenRules returns a *TakenError if a token could belong both to m and to another key manager.
func (r *Registry) CheckTokenRules(v *state.View, m *state.KeyManager) error {
	return r.CheckHandling(v, m, proto.CloneOf(m))
}

// checkResident rejects changes to the fixed settings of the built-in key manager. It clears the computed
// fields, which a caller may have sent back from a read.
func checkResident(_ *state.View, old, m *state.KeyManager) error {
	own := proto.CloneOf(m)
	own.Issuer = ""
	own.WellKnownUrl = ""
	own.Endpoints = nil
	own.CertificatesKind = ""
	own.Certificates = ""
	SetReading(own, Reading{})
	switch {
	case m.GetType() != match.Resident:
		return validation.Errorf("type", "the type of the built-in key manager can't be changed")
	case m.GetGlobal():
		return validation.Errorf("global", "every tenant has its own built-in key manager")
	case m.GetIssuer() != "" && m.GetIssuer() != old.GetIssuer():
		return validation.Errorf("issuer", "the built-in key manager always uses the tenant's issuer")
	case findExternalSetting(m) != "":
		return validation.Errorf(findExternalSetting(m), "the built-in key manager allows changes only to display_name, description, enabled, grant_types, permissions, constraints, registration, token_generation and out_of_band")
	}
	proto.Reset(m)
	proto.Merge(m, own)
	return nil
}

// findExternalSetting returns a field of m that only a third-party key manager can have, or "".
func findExternalSetting(m *state.KeyManager) string {
	switch {
	case len(m.GetTokenHandling()) > 0:
		return "token_handling"
	case len(m.GetClaimMappings()) > 0:
		return "claim_mappings"
	case m.GetTokenType() != TokensDirect:
		return "token_type"
	case len(m.GetConnection()) > 0:
		return "connection"
	case len(m.GetTls().GetCaCertificates()) > 0:
		return "ca_certificates"
	case m.GetTls() != nil:
		return "client_certificate"
	case m.GetIntrospect():
		return "self_validate_jwt"
	case len(m.GetFurtherIssuers()) > 0:
		return "further_issuers"
	case m.GetJwtsWithoutIss():
		return "jwts_without_iss"
	case m.GetSigningAlg() != "":
		return "signing_alg"
	case m.GetAlias() != "":
		return "alias"
	case m.GetSubjectClaim() != "":
		return "subject_claim"
	case len(m.GetDefaultAudience()) > 0:
		return "default_audience"
	case m.GetFixedTokenLifetime() != 0:
		return "fixed_token_lifetime"
	case m.GetMaxTokenLifetime() != 0:
		return "max_token_lifetime"
	}
	return ""
}

func (r *Registry) checkNames(v *state.View, old, m *state.KeyManager) error {
	const alphabet = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-@:"
	if name := m.GetName(); strings.Trim(name, ".") == "" || len(name) > MaxName || strings.Trim(name, alphabet) != "" {
		return validation.Errorf("name", "1 to %d letters, digits and . _ - @ :, without spaces; use display_name for a readable name", MaxName)
	}
	if m.GetName() == "all" {
		return validation.Errorf("name", "in an API, \"all\" stands for every key manager; choose another name")
	}

	if len(m.GetDisplayName()) > maxDisplayName || !IsPlainText(m.GetDisplayName()) {
		return validation.Errorf("display_name", "at most %d bytes without control characters", maxDisplayName)
	}
	if len(m.GetDescription()) > maxDescription || !utf8.ValidString(m.GetDescription()) {
		return validation.Errorf("description", "at most %d bytes", maxDescription)
	}

	if m.GetName() == "built-in" {
		return validation.Errorf("name", "this is the name of Keyraft's own key manager; choose another")
	}
	if m.GetName() != match.Resident {
		if _, ok := r.Vendor(m.GetType()); !ok || m.GetType() == match.Resident {
			return validation.Errorf("type", "%s", r.typeHint(m.GetType()))
		}
	}

	if old != nil && old.GetType() != m.GetType() {
		return validation.Errorf("type", "the type %s can't be changed, because clients were created there; create another key manager", old.GetType())
	}
	if old != nil && old.GetGlobal() != m.GetGlobal() {
		return validation.Errorf("global", "this is fixed at creation, because keys and revocations belong to the record; create another key manager")
	}

	if rival := v.RivalForName(m); rival != nil {
		return &TakenError{"name", describeRival(m, rival) + " has this name; choose another"}
	}

	return CheckNameList("grant_types", m.GetGrantTypes(), MaxURL)
}

func (r *Registry) typeHint(kind string) string {
	var known []string
	for _, v := range r.cfg.Vendors {
		if v.Type != match.Resident {
			known = append(known, v.Type)
		}
	}
	if kind == "" {
		return fmt.Sprintf("it is needed; one of %s", strings.Join(known, ", "))
	}
	return fmt.Sprintf("one of %s", strings.Join(known, ", "))
}

// IsPlainText reports whether s is UTF-8 without the control characters of ASCII.
func IsPlainText(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(c rune) bool { return c < ' ' || c == 0x7f })
}

// MaxList limits the length of a list in a key manager, an application or a key.
const MaxList = 100

// CheckNameList validates a list of at most MaxList names, each of at most longest bytes. The error is a
// *validation.FieldError for field.
func CheckNameList(field string, names []string, longest int) error {
	if len(names) > MaxList {
		return validation.Errorf(field, "at most %d", MaxList)
	}
	for i, name := range names {
		if name == "" || len(name) > longest || !IsPlainText(name) || slices.Contains(names[:i], name) {
			return validation.Errorf(field, "each value must be unique and have 1 to %d bytes without control characters", longest)
		}
	}
	return nil
}

// CheckIssuers validates the key manager's issuers and checks that no other key manager uses them.
func (r *Registry) CheckIssuers(v *state.View, _, m *state.KeyManager) error {
	if rival := v.RivalForIssuer(m, ""); rival != nil && m.GetJwtsWithoutIss() {
		name := describeRival(m, rival)
		return &TakenError{"jwts_without_iss", name + " takes those JWTs, and only one can; let this server add an iss"}
	}

	if m.GetIssuer() == "" {
		takesOpaque := m.GetIntrospect() && len(m.GetTokenHandling()) > 0
		if (takesOpaque || m.GetJwtsWithoutIss()) && m.GetTokenType() == TokensDirect {
			return nil
		}
		return validation.Errorf("issuer", "the exact iss of its tokens is required; its discovery document names it")
	}
	if len(m.GetFurtherIssuers()) > maxIssuers {
		return validation.Errorf("further_issuers", "at most %d", maxIssuers)
	}

	own, err := r.cfg.Issuer(v, m.GetTenant())
	if err != nil {
		return err
	}

	for i, issuer := range m.AllIssuers() {
		field := "issuer"
		if i > 0 {
			field = "further_issuers"
		}
		_, isTenant := r.cfg.TenantOf(v, issuer) // whose revocations no key manager would see
		switch {
		case issuer == "" || len(issuer) > MaxIssuer || strings.ContainsFunc(issuer, func(c rune) bool { return c <= ' ' || c >= 0x7f }):
			return validation.Errorf(field, "1 to %d bytes of printable ASCII without spaces", MaxIssuer)
		case oauth.IsIssuerTemplate(issuer):
			return validation.Errorf(field, oauth.TemplateAdvice)
		case strings.HasPrefix(issuer, outside.Reserved):
			return validation.Errorf(field, "issuers that begin with %s are reserved", outside.Reserved)
		case slices.Contains(m.AllIssuers()[:i], issuer):
			return validation.Errorf(field, "an issuer is listed twice")
		case issuer == own || strings.HasPrefix(issuer, oauth.EndpointURL(own, "/t/")) || isTenant:
			return &TakenError{field, fmt.Sprintf("it is this server's own; its tokens belong to the key manager %s", match.Resident)}
		}

		trustsSignature := !m.GetIntrospect() || m.GetTokenType() != TokensDirect
		if shared, ok := oauth.SharedIssuerOf(issuer); ok && trustsSignature && !m.GetDisabled() {
			return validation.Errorf(field, "%s signs tokens for all of its customers, so a key manager would accept other customers' tokens; add it as a trusted issuer with bound_claims", shared.Name)
		}

		if rival := v.RivalForIssuer(m, issuer); rival != nil {
			name := describeRival(m, rival)
			return &TakenError{field, fmt.Sprintf("%s has it; a token must belong to one key manager", name)}
		}
	}

	return nil
}

// describeRival returns a phrase for error messages about a key manager that conflicts with m. It leaves out the name of one that
// is private to a different tenant.
func describeRival(m, rival *state.KeyManager) string {
	switch {
	case rival.GetTenant() == m.GetTenant():
		return "the key manager " + rival.GetName()
	case m.GetGlobal():
		return "a key manager of the tenant " + rival.GetTenant()
	}
	return "the global key manager " + rival.GetName()
}

// CheckEndpoints validates the syntax of all endpoint URLs, and applies the outbound policy to the URLs that
// this node calls.
func (r *Registry) CheckEndpoints(_ *state.View, _, m *state.KeyManager) error {
	e := m.GetEndpoints()
	for _, at := range [...]struct {
		field, url string
		called     bool
	}{
		{"well_known_url", m.GetWellKnownUrl(), true},
		{"endpoints.token", e.GetToken(), true}, {"endpoints.introspect", e.GetIntrospect(), true}, {"endpoints.revoke", e.GetRevoke(), true},
		{"endpoints.userinfo", e.GetUserinfo(), true}, {"endpoints.register", e.GetRegister(), true}, {"endpoints.scopes", e.GetScopes(), true},
		{"endpoints.jwks", e.GetJwks(), true}, {"endpoints.authorize", e.GetAuthorize(), false},
		{"endpoints.display_token", e.GetDisplayToken(), false}, {"endpoints.display_revoke", e.GetDisplayRevoke(), false},
	} {
		if err := r.CheckURL(at.field, at.url, at.called); err != nil {
			return err
		}
	}
	return nil
}

// CheckURL validates the URL in a field. called means that this node would call it, so that the outbound policy applies.
func (r *Registry) CheckURL(field, text string, called bool) error {
	if text == "" {
		return nil
	}

	u, err := url.Parse(text)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" ||
		len(text) > MaxURL || !IsPlainText(text) || strings.Contains(text, " ") {
		return validation.Errorf(field, "an absolute URL is needed, such as https://idp.example/token")
	}

	if called {
		if err := r.cfg.Outbound.Check(text); err != nil {
			return newTargetError(field, err)
		}
	}
	return nil
}

// CheckKeys requires a valid key source if the key manager's JWTs are verified locally.
func (r *Registry) CheckKeys(_ *state.View, _, m *state.KeyManager) error {
	if err := verify.CheckDefaultAlg(m.GetSigningAlg()); err != nil {
		return validation.Errorf("signing_alg", "%v", err)
	}

	switch m.GetCertificatesKind() {
	case CertificatesPEM:
		return checkPEM(m.GetCertificates())
	case CertificatesJWKS:
		if m.GetCertificates() == "" {
			return validation.Errorf("certificates.value", "the URL of its key set is needed")
		}
		return r.CheckURL("certificates.value", m.GetCertificates(), true)
	case "":
		if m.GetEndpoints().GetJwks() != "" {
			return nil
		}
		if m.GetIntrospect() && m.GetTokenType() == TokensDirect {
			return nil
		}
		return validation.Errorf("certificates", "its JWTs are checked with its keys: give the URL of its key set (kind jwks) or certificates (kind pem), or turn self_validate_jwt off to introspect each token")
	}
	return validation.Errorf("certificates.kind", "%s or %s", CertificatesPEM, CertificatesJWKS)
}

// checkPEM requires PEM text with exactly one usable key. Several keys would need key IDs, which only a JWKS
// has.
func checkPEM(text string) error {
	keys, err := verify.ParsePEM(text)
	if err != nil {
		return validation.Errorf("certificates.value", "%v", err)
	}
	if len(keys) > 1 {
		return validation.Errorf("certificates.value", "give the signing certificate alone, without its chain; several keys need a key set (kind %s)", CertificatesJWKS)
	}

	key, err := verify.KeyOf(keys[0])
	if err != nil {
		return validation.Errorf("certificates.value", "%v", err)
	}
	if err := key.Check(); err != nil {
		return validation.Errorf("certificates.value", "%v", err)
	}
	return nil
}

// IsClaimName reports whether a key manager's settings may name this claim.
func IsClaimName(name string) bool {
	forbidden := func(c rune) bool { return c <= ' ' || c >= 0x7f || strings.ContainsRune(`"\`, c) }
	return name != "" && len(name) <= maxClaim && !strings.ContainsFunc(name, forbidden)
}

func (r *Registry) checkClaims(_ *state.View, _, m *state.KeyManager) error {
	if err := r.CheckReading(m); err != nil {
		return err
	}
	if len(m.GetAlias()) > MaxIssuer || !IsPlainText(m.GetAlias()) {
		return validation.Errorf("alias", "the aud of its tokens that are exchanged, of at most %d bytes", MaxIssuer)
	}
	if !slices.Contains([]string{TokensDirect, TokensExchanged, TokensBoth}, m.GetTokenType()) {
		return validation.Errorf("token_type", "%s, %s or %s", TokensDirect, TokensExchanged, TokensBoth)
	}
	const field = "claim_mappings"
	all := m.GetClaimMappings()
	if len(all) > MaxList {
		return validation.Errorf(field, "at most %d claims", MaxList)
	}
	for n, c := range all {
		switch {
		case !IsClaimName(c.GetRemote()) || !IsClaimName(c.GetLocal()):
			return validation.Errorf(field, "each names a remote and a local claim, of at most %d bytes", maxClaim)
		case oauth.ReservedClaim(strings.ToLower(c.GetLocal())):
			return validation.Errorf(field, "%.64q is a reserved claim, so no mapping may set it", c.GetLocal())
		case slices.ContainsFunc(all[:n], func(o *state.ClaimMapping) bool { return o.GetLocal() == c.GetLocal() }):
			return validation.Errorf(field, "%.64q is set twice", c.GetLocal())
		}
	}
	return nil
}
