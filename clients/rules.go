package clients

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/internal/wording"
)

const (
	introspectOwn      = "own"      // tokens issued to the client, or with the client in aud
	introspectAudience = "audience" // also tokens for one of its resources
	introspectAny      = "any"      // every token of its tenant
	formatJWT          = "jwt"
	formatOpaque       = "opaque"

	// ProfileWSO2 is the access_token_profile that adds WSO2's claims to those of RFC 9068: aut, azp,
	// entity_id, binding_type and binding_ref.
	ProfileWSO2 = "wso2"
	// ProfileKeycloak is the access_token_profile whose claim rules give tokens the form of Keycloak's.
	ProfileKeycloak = "keycloak"

	maxID       = 120         // bytes; the ID appears in every token
	maxText     = 256         // bytes of a name
	maxURI      = 2048        // bytes; browsers and proxies cut longer ones
	maxItems    = 64          // per list
	maxURIs     = 1000        // per list of addresses; a client may have one for each customer or branch
	maxAllURIs  = 100 << 10   // bytes of these lists together, so that the client fits into a command
	maxScope    = 8 << 10     // bytes of all scopes together
	maxJWKS     = 32 << 10    // bytes
	maxLifetime = 30 * 86_400 // seconds; for access tokens, which are not looked up again
	maxRefresh  = 3650 * 86_400
	maxGrace    = 600 // seconds; a stolen refresh token stays usable this long
)

// DropInapplicable clears administrator-only settings that conflict with the client's authentication method,
// grant types or resources. Otherwise they would block updates by callers who cannot edit them.
func (r *Registration) DropInapplicable() {
	method := oauth.AuthMethod(r.AuthMethod)
	r.AudienceIsEndpoint = r.AudienceIsEndpoint && (method == oauth.AuthPrivateKeyJWT || method == oauth.AuthSecretJWT)
	if !r.hasGrant(oauth.GrantTokenExchange) {
		r.ExchangeSubjects = nil
		r.ExchangeAudiences = nil
		r.ExchangeImpersonation = false
	}
	if method == oauth.AuthNone {
		r.ExchangeSubjects = nil
	}
	isUnlisted := func(a string) bool { return !oauth.HasAudience(r.Resources, a) }
	r.ExchangeAudiences = slices.DeleteFunc(slices.Clone(r.ExchangeAudiences), isUnlisted)
	if !r.hasGrant(oauth.GrantCIBA) {
		r.BackchannelDelivery = ""
		r.BackchannelRequestAlg = ""
	}
}

// check returns the first validation error in r. old is the client being changed, or nil. served lists the
// grant types that the server supports.
func (r *Registration) check(old *state.Client, served []oauth.GrantType) error {
	for _, rule := range r.rulesFor(old, served) {
		if err := rule(); err != nil {
			return err
		}
	}
	return nil
}

// rulesFor returns the validation checks for r. served lists the supported grant types, and old is the stored
// client, if any. If old is a copy of another tenant's client or comes from a metadata document, the checks
// report only errors that old does not already have.
func (r *Registration) rulesFor(old *state.Client, served []oauth.GrantType) []func() error {
	r.Author.MayChooseURL = r.Author.MayChooseURL || old != nil // an existing ID stays valid
	rules := append(r.allRules(served), func() error { return r.checkInitiateLogin() })
	if old.GetSharedBy() == "" && !old.HasDocument() {
		return rules
	}
	var oldProblems []string
	before := FromClient(old).withDefaults()
	for _, rule := range before.allRules(served) {
		if fieldErr, ok := errors.AsType[*validation.FieldError](rule()); ok {
			oldProblems = append(oldProblems, fieldErr.Error())
		}
	}
	for i, rule := range rules {
		rules[i] = func() error {
			err := rule()
			if fieldErr, ok := errors.AsType[*validation.FieldError](err); ok && slices.Contains(oldProblems, fieldErr.Error()) {
				return nil
			}
			return err
		}
	}
	return rules
}

func (r *Registration) allRules(served []oauth.GrantType) []func() error {
	rules := []func() error{
		r.checkID, r.checkTexts, r.checkFetched, r.checkMethod, func() error { return r.checkGrants(served) },
		r.checkResponses, r.checkSubject, r.checkURIs, r.checkRedirects,
	}
	for i := range min(len(r.RedirectURIs), maxURIs) {
		rules = append(rules, func() error { return r.checkRedirect(i) })
	}
	return append(rules, r.checkResources, r.checkDefaultAudience, r.checkTyp, r.checkIDTokenClaims,
		r.checkExchange, r.checkHops, r.checkTokens, r.checkLogout, r.checkAlgs, r.checkBinding)
}

func fieldErrorf(field, format string, args ...any) error {
	return metadataError(field, fmt.Sprintf(format, args...))
}

// checkID restricts client IDs to characters that are safe in paths, logs and Basic headers. The admin API
// also accepts an https URL.
func (r *Registration) checkID() error {
	id := r.ClientID
	if IsURLID(id) && r.Author.MayChooseURL {
		return checkURLID(id)
	}
	if id == "" || len(id) > maxID {
		return fieldErrorf("client_id", "1 to %d characters are needed", maxID)
	}

	for i := range len(id) {
		b := id[i]
		letter, digit := 'a' <= b|0x20 && b|0x20 <= 'z', '0' <= b && b <= '9'
		innerSymbol := i > 0 && strings.IndexByte("-._~:@", b) >= 0
		if !letter && !digit && !innerSymbol {
			return fieldErrorf("client_id", "letters, digits and - . _ ~ : @ are allowed, starting with a letter or digit")
		}
	}
	return nil
}

func (r *Registration) checkTexts() error {
	for _, m := range r.valuesWithRule("text") {
		if !isPlainText(m.value) {
			return fieldErrorf(m.field, "at most %d bytes of UTF-8 without control characters or bidirectional controls", maxText)
		}
	}
	if len(r.Contacts) > maxItems || slices.ContainsFunc(r.Contacts, func(s string) bool { return s == "" || !isPlainText(s) }) {
		return fieldErrorf("contacts", "at most %d non-empty strings without control characters", maxItems)
	}
	if len(r.Scope) > maxScope {
		return fieldErrorf("scope", "at most %d bytes in all", maxScope)
	}
	return nil
}

// isPlainText reports whether s is short UTF-8 that is safe to show in a log or on a consent page. It rejects
// control characters, line breaks and bidirectional controls.
func isPlainText(s string) bool {
	return len(s) <= maxText && utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool {
		return unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control)
	})
}

func (r *Registration) checkMethod() error {
	const field = "token_endpoint_auth_method"
	asserts := false
	switch oauth.AuthMethod(r.AuthMethod) {
	case oauth.AuthSecretBasic, oauth.AuthSecretPost, oauth.AuthNone, oauth.AuthTLS, oauth.AuthSelfSignedTLS, oauth.AuthWorkloadJWT:
	case oauth.AuthSecretJWT:
		asserts = true
		if r.AuthSigningAlg != "" && r.AuthSigningAlg != verify.HS256 {
			return fieldErrorf("token_endpoint_auth_signing_alg", "client_secret_jwt supports only HS256")
		}
	case oauth.AuthPrivateKeyJWT:
		asserts = true
		if !r.hasSigningKeys() {
			return fieldErrorf("jwks", "private_key_jwt needs the client's public keys, or a jwks_uri")
		}
	default:
		return fieldErrorf(field, "one of %s is needed", strings.Join(append(AuthMethods(), string(oauth.AuthWorkloadJWT)), ", "))
	}

	switch {
	case !asserts && r.AuthSigningAlg != "":
		return fieldErrorf("token_endpoint_auth_signing_alg", "it is for private_key_jwt and client_secret_jwt only; leave it out")
	case !asserts && r.AudienceIsEndpoint:
		return fieldErrorf("assertion_audience_token_endpoint", "it is for private_key_jwt and client_secret_jwt only; leave it out")
	case r.AuthMethod == string(oauth.AuthPrivateKeyJWT) && r.AuthSigningAlg != "" && !slices.Contains(AssertionAlgs(), r.AuthSigningAlg):
		return fieldErrorf("token_endpoint_auth_signing_alg", "one of %s is needed", strings.Join(AssertionAlgs(), ", "))
	}
	return r.checkCertificates()
}

func (r *Registration) checkGrants(served []oauth.GrantType) error {
	if len(r.GrantTypes) > maxItems {
		return fieldErrorf("grant_types", "at most %d", maxItems)
	}
	for i, g := range r.GrantTypes {
		if !slices.Contains(served, oauth.GrantType(g)) && g != string(oauth.GrantImplicit) {
			return fieldErrorf("grant_types", "%.64q is not supported here; the discovery document lists the supported grant types", g)
		}
		if slices.Contains(r.GrantTypes[:i], g) {
			return fieldErrorf("grant_types", "%.64q is listed twice", g)
		}
		if (g == string(oauth.GrantClientCredentials) || g == string(oauth.GrantCIBA)) && r.AuthMethod == string(oauth.AuthNone) {
			return fieldErrorf("grant_types", "%s requires client authentication; choose a token_endpoint_auth_method other than none", g)
		}
	}
	return nil
}

// CheckAddressLimits reports a client with too many redirect URIs, logout URIs or origins. The error is a *validation.FieldError.
func CheckAddressLimits(redirects, logouts, origins []string) error {
	size := 0
	for _, list := range [...]struct {
		field string
		items []string
	}{{"redirect_uris", redirects}, {"post_logout_redirect_uris", logouts}, {"allowed_origins", origins}} {
		if len(list.items) > maxURIs {
			return fieldErrorf(list.field, "at most %d, and it has %d; split it into several clients", maxURIs, len(list.items))
		}
		for _, item := range list.items {
			size += min(len(item), maxURI) // a longer one has its own error
		}
		if size > maxAllURIs {
			return fieldErrorf(list.field, "a client's redirect URIs and origins can have %d KiB in all; split it into several", maxAllURIs>>10)
		}
	}
	return nil
}

func (r *Registration) checkURIs() error {
	for _, m := range r.valuesWithRule("link") {
		u, ok := parseAbsoluteURI(m.value)
		if m.value != "" && (!ok || u.Scheme != "https" && u.Scheme != "http" || u.Host == "") {
			return fieldErrorf(m.field, "an http or https URL of at most %d bytes is needed", maxURI)
		}
	}
	return nil
}

func parseAbsoluteURI(s string) (*url.URL, bool) {
	if s == "" || len(s) > maxURI {
		return nil, false
	}
	for i := range len(s) {
		if s[i] <= ' ' || s[i] >= 0x7f || s[i] == '\\' {
			return nil, false
		}
	}
	u, err := url.Parse(s)
	return u, err == nil && u.IsAbs() &&
		u.User == nil && !strings.Contains(s, "#")
}

// checkResources validates the client's resources. Each must be a URI or API name usable in aud.
func (r *Registration) checkResources() error {
	return checkAudiences("resources", r.Resources)
}

func checkAudiences(field string, list []string) error {
	if len(list) > maxItems {
		return fieldErrorf(field, "at most %d", maxItems)
	}
	for i, s := range list {
		if !oauth.ValidAudience(s) {
			return fieldErrorf(field, "each value must be a name or a URI without fragment, in printable ASCII without spaces or quotes")
		}
		if slices.Contains(list[:i], s) {
			return fieldErrorf(field, "%.128q is listed twice", s)
		}
	}
	return nil
}

func (r *Registration) checkTokens() error {
	switch r.AccessTokenFormat {
	case "", formatJWT, formatOpaque:
	default:
		return fieldErrorf("access_token_format", "must be jwt or opaque")
	}
	switch r.AccessTokenProfile {
	case "", ProfileWSO2, ProfileKeycloak:
	default:
		return fieldErrorf("access_token_profile", "must be wso2, keycloak or omitted")
	}
	switch r.Introspection {
	case "", introspectOwn, introspectAudience, introspectAny:
	default:
		return fieldErrorf("introspection", "must be own, audience or any")
	}

	if names, err := oauth.SplitScope(strings.Join(r.DefaultScopes, " ")); err != nil || !slices.Equal(names, r.DefaultScopes) {
		return fieldErrorf("default_scopes", "a list of at most 256 different names of scopes")
	}
	if g := r.RefreshGrace; g != nil && (*g < 0 || *g > maxGrace) {
		return fieldErrorf("refresh_grace", "at most %s; leave it out for the default", wording.Duration(maxGrace))
	}

	for _, m := range [...]struct {
		field string
		value *Seconds
		limit Seconds
		never bool // NeverExpires is allowed
	}{
		{"access_token_lifetime", r.AccessTokenLifetime, maxLifetime, true},
		{"user_access_token_lifetime", r.UserTokenLifetime, maxLifetime, true},
		{"refresh_token_lifetime", r.RefreshLifetime, maxRefresh, true},
		{"refresh_token_idle_lifetime", r.RefreshIdleLifetime, maxRefresh, false},
		{"offline_token_lifetime", r.OfflineLifetime, maxRefresh, false},
		{"offline_token_idle_lifetime", r.OfflineIdleLifetime, maxRefresh, false},
		{"id_token_lifetime", r.IDTokenLifetime, maxLifetime, false},
		{"default_max_age", r.DefaultMaxAge, maxRefresh, false},
	} {
		if m.never && m.value != nil && *m.value == NeverExpires {
			continue // checkTenantPolicy decides
		}
		if m.value != nil && (*m.value < 1 || *m.value > m.limit) {
			return fieldErrorf(m.field, "from 1 second to %s; leave it out for the default", wording.Duration(int64(m.limit)))
		}
	}
	return nil
}

// AuthMethods returns the standard client authentication methods that the server supports.
func AuthMethods() []string {
	return []string{
		string(oauth.AuthSecretBasic), string(oauth.AuthSecretPost), string(oauth.AuthSecretJWT), string(oauth.AuthPrivateKeyJWT),
		string(oauth.AuthTLS), string(oauth.AuthSelfSignedTLS), string(oauth.AuthNone),
	}
}

// AssertionAlgs are the algorithms that client assertions may be signed with.
func AssertionAlgs() []string {
	return verify.SupportedAlgs()
}

// RuleMetadata marks the field errors of a registration, which have their own error code (RFC 7591 §3.2.2).
const RuleMetadata validation.Rule = "client_metadata"

func metadataError(field string, detail string) *validation.FieldError {
	return &validation.FieldError{Field: field, Detail: detail, Rule: RuleMetadata}
}
