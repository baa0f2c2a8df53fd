package clients

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/storetag"
	"github.com/keyraft/keyraft/internal/verify"
)

// ClaimRule says where a claim gets its value, and where it appears (ADR 7). Tenants, clients and scopes have
// such rules.
type ClaimRule struct {
	Claim   string          `json:"claim"` // a path; see JoinClaimPath
	Source  string          `json:"source,omitempty"`
	Value   json.RawMessage `json:"value,omitempty"`   // in place of a source
	Targets []string        `json:"targets,omitempty"` // empty: the access token
	Scope   string          `json:"scope,omitempty"`   // the rule applies only to tokens with this scope
	For     string          `json:"for,omitempty"`     // the rule applies only to this kind of subject

	// The values of the source pass these steps in order.
	Only        []string `json:"only,omitempty"`
	StripPrefix string   `json:"strip_prefix,omitempty"` // also drops the values that lack it
	LastSegment bool     `json:"last_segment,omitempty"`
	Prefix      string   `json:"prefix,omitempty"`
	Type        string   `json:"type,omitempty"`
	List        *bool    `json:"list,omitempty"` // true: always a list; false: the first value; nil: as stored
}

// The targets of a ClaimRule.
const (
	InAccessToken   = "access_token"
	InIDToken       = "id_token"
	InUserinfo      = "userinfo"
	InIntrospection = "introspection"
)

// InAudience is the target of the rule that fills aud. It writes no claim, but offers audiences to the audience policy.
const InAudience = "aud"

// The kinds of subject to which a ClaimRule can be limited.
const (
	ForUsers     = "users"
	ForClients   = "clients"
	ForWorkloads = "workloads"
)

// The sources of a ClaimRule that are not fields of a user.
const (
	AttributeSource      = "attribute:"   // followed by a name
	ClientSource         = "client:"      // followed by roles, groups or an AttributeSource
	ApplicationSource    = "application:" // followed by name or an AttributeSource
	SourceSubject        = "sub"
	SourceClientID       = "client_id"
	SourceAnyEmail       = "any_email" // even if it is not verified
	SourceRealmRoles     = "keycloak:realm_roles"
	SourceClientRoles    = "keycloak:client_roles"
	SourceResourceAccess = "keycloak:resource_access"
	SourceRoleClients    = "keycloak:role_clients" // the other clients whose roles the subject has
)

// MaxClaimBytes limits the custom claims of a token, in bytes of JSON. A JWT must fit the 8 KiB header limit of
// many servers, and an opaque token's claims are stored on every node.
const MaxClaimBytes = 4 << 10

const (
	maxClaimRules = 100
	maxRuleBytes  = 32 << 10 // of one list, as stored
	maxClaimName  = 100      // bytes
	maxClaimDepth = 5        // names in a path
)

var (
	listSources = []string{
		"roles", "groups", "entitlements", "client:roles", "client:groups", SourceRealmRoles, SourceClientRoles, SourceRoleClients,
	}
	// claimSources lists all sources but the attributes.
	claimSources = append([]string{
		SourceSubject, SourceClientID, "username", "email", SourceAnyEmail, "email_verified", "name", "given_name", "family_name",
		"phone_number", "phone_number_verified", "locale", SourceResourceAccess, ApplicationSource + "name",
	}, listSources...)
	claimTargets = []string{InAccessToken, InIDToken, InUserinfo, InIntrospection}
)

func validClaimSource(source string) bool {
	if name, ok := strings.CutPrefix(source, ApplicationSource+AttributeSource); ok { // its name may have spaces
		return name != "" && len(name) <= maxClaimName
	}
	name, isAttribute := strings.CutPrefix(strings.TrimPrefix(source, ClientSource), AttributeSource)
	return isAttribute && ValidClaimName(name) || slices.Contains(claimSources, source)
}

// ValidClaimName reports whether name is valid for a custom token claim: 1 to maxClaimName printable ASCII
// characters, without spaces, double quotes or backslashes.
func ValidClaimName(name string) bool {
	return name != "" && len(name) <= maxClaimName && !strings.ContainsFunc(name, isUnsafeInName)
}

// isUnsafeInName reports whether c is a space, a quote, a backslash or not printable ASCII.
func isUnsafeInName(c rune) bool {
	return c <= ' ' || c >= 0x7f || strings.ContainsRune(`"\`, c)
}

// ValidClaimValue reports whether verifiers can read the JSON text at any path, also inside a list.
func ValidClaimValue(text string) bool { return verify.IsReadableValue(text, maxClaimDepth+1) }

// JoinClaimPath returns the ClaimRule.Claim for a path of names. Dots separate the names, and `\.` is a dot within
// one. A URL or URN without any backslash is a single name (RFC 7519 §4.2).
func JoinClaimPath(path []string) string {
	if len(path) == 1 && isLiteralURI(path[0]) {
		return path[0]
	}
	names := make([]string, len(path))
	for i, name := range path {
		names[i] = strings.ReplaceAll(name, ".", `\.`)
	}
	claim := strings.Join(names, ".")
	if isLiteralURI(claim) {
		return strings.Replace(claim, ":", `\:`, 1)
	}
	return claim
}

// splitClaimPath reverses JoinClaimPath. It returns at least one name, and validates none.
func splitClaimPath(claim string) (path []string) {
	if isLiteralURI(claim) {
		return []string{claim}
	}
	var name []byte
	for i := 0; i < len(claim); i++ {
		if claim[i] == '.' {
			path, name = append(path, string(name)), nil
			continue
		}
		if strings.HasPrefix(claim[i:], `\.`) || strings.HasPrefix(claim[i:], `\:`) {
			i++
		}
		name = append(name, claim[i])
	}
	return append(path, string(name))
}

func isLiteralURI(claim string) bool {
	scheme, rest, _ := strings.Cut(claim, ":")
	isURI := scheme == "urn" || strings.HasPrefix(rest, "//") && !strings.Contains(scheme, ".")
	return isURI && !strings.Contains(claim, `\`)
}

const claimRulesField = "claim_rules"

// CheckClaims validates the claim_rules of a tenant, a client or a scope. The error is a *validation.FieldError.
func CheckClaims(rules []ClaimRule) error {
	if len(rules) > maxClaimRules {
		return fieldErrorf(claimRulesField, "at most %d claims", maxClaimRules)
	}

	stored, size, fixed := ClaimRulesTo(rules), 0, 0
	for i, rule := range stored {
		if size += proto.Size(rule); size > maxRuleBytes {
			return fieldErrorf(claimRulesField, "the rules have more than %d bytes; use fewer or shorter ones", maxRuleBytes)
		}
		if err := checkClaimName(rule); err != nil {
			return err
		}
		if err := checkClaimValue(rule); err != nil {
			return err
		}
		if err := checkClaimOptions(rule); err != nil {
			return err
		}
		if only := rules[i].Only; only != nil && len(only) == 0 { // once stored, it would let every value pass
			return fieldErrorf(claimRulesField, "only is empty in the rule for %s; name a value, or remove the rule", rules[i].Claim)
		}

		switch other := slices.IndexFunc(stored[:i], func(other *state.ClaimRule) bool { return collide(other, rule) }); {
		case other >= 0 && rules[other].Claim == rules[i].Claim:
			return fieldErrorf(claimRulesField, "the claim %s is listed twice", rules[i].Claim)
		case other >= 0:
			return fieldErrorf(claimRulesField, "the claims %s and %s would overwrite each other; rename one", rules[other].Claim, rules[i].Claim)
		}
		if rule.GetValue() != "" {
			fixed += len(`,"":`) + len(rules[i].Claim) + len(rule.GetValue())
		}
	}

	if fixed > MaxClaimBytes {
		return fieldErrorf(claimRulesField, "the fixed values have more than %d bytes, which no token can hold; use fewer or shorter ones", MaxClaimBytes)
	}
	return nil
}

func checkClaimName(r *state.ClaimRule) error {
	switch {
	case len(r.GetPath()) > 0 && slices.Contains(pathOf(r), ""):
		return fieldErrorf(claimRulesField, "a dot nests a claim, so it needs a name on each side; put a backslash before a dot that belongs to a name")
	case slices.ContainsFunc(pathOf(r), func(name string) bool { return !ValidClaimName(name) }):
		return fieldErrorf(claimRulesField, "a claim name must have 1 to %d printable ASCII characters without spaces, quotes or backslashes", maxClaimName)
	case len(pathOf(r)) > maxClaimDepth:
		return fieldErrorf(claimRulesField, "a claim can be nested %d levels deep; put a backslash before a dot that belongs to a name", maxClaimDepth)
	case SetsReservedClaim(r):
		return fieldErrorf(claimRulesField, "the claim %s is reserved and can't be set; choose another name", r.GetClaim())
	}
	return nil
}

func checkClaimValue(r *state.ClaimRule) error {
	switch value, name := r.GetValue(), ClaimNameOf(r); {
	case value == "" && !validClaimSource(r.GetSource()):
		return fieldErrorf(claimRulesField, "the claim %s needs a value, or as its source attribute:NAME, client:attribute:NAME, application:attribute:NAME or one of %s", name, strings.Join(claimSources, ", "))
	case r.GetSource() == SourceAnyEmail && (name != "email" || HasSteps(r)):
		return fieldErrorf(claimRulesField, "any_email can only fill the claim email, unchanged, because email_verified must accompany it; use the source email")
	case value == "":
	case r.GetSource() != "" || HasSteps(r):
		return fieldErrorf(claimRulesField, "the claim %s has a fixed value, so it takes no source, type, list or filter; write the value as it should appear", name)
	case value == "null" || len(value) > MaxClaimBytes || !ValidClaimValue(value):
		return errClaimValue(claimRulesField, name)
	}
	return nil
}

func errClaimValue(field, name string) error {
	return fieldErrorf(field, "the value of %s must be JSON other than null, of at most %d bytes and 10 levels, without duplicate names", name, MaxClaimBytes)
}

func checkClaimOptions(r *state.ClaimRule) error {
	switch {
	case slices.ContainsFunc(r.GetTargets(), func(target string) bool { return !slices.Contains(claimTargets, target) }):
		return fieldErrorf(claimRulesField, "%s must be one of %s", "targets", strings.Join(claimTargets, ", "))
	case !slices.Contains([]string{"", ForUsers, ForClients, ForWorkloads}, r.GetSubjects()):
		return fieldErrorf(claimRulesField, "%s must be one of %s", "for", "users, clients, workloads")
	case !slices.Contains([]string{"", "string", "boolean", "integer", "number", "json"}, r.GetType()):
		return fieldErrorf(claimRulesField, "%s must be one of %s", "type", "string, boolean, integer, number, json")
	case r.GetScope() != "" && !oauth.ValidScope(r.GetScope()):
		return fieldErrorf(claimRulesField, "a scope must be printable ASCII without spaces, quotes and backslashes")
	case r.GetSource() == SourceResourceAccess && reshapes(r):
		return fieldErrorf(claimRulesField, "keycloak:resource_access takes no steps but only and prefix; use keycloak:client_roles for the others")
	}
	return nil
}

// HasSteps reports whether a rule filters or converts the values of its source.
func HasSteps(r *state.ClaimRule) bool {
	return len(r.GetOnly()) > 0 || r.GetPrefix() != "" || reshapes(r)
}

func reshapes(r *state.ClaimRule) bool {
	shortens := r.GetStripPrefix() != "" || r.GetLastSegment()
	return shortens || r.GetType() != "" || r.List != nil
}

// SetsReservedClaim reports whether a rule would write a protocol claim, or into one. A rule may add azp and
// Keycloak's typ, but only with their true values. It may also offer the clients of roles as audiences.
func SetsReservedClaim(r *state.ClaimRule) bool {
	switch {
	case len(r.GetPath()) > 0:
	case r.GetClaim() == "aud":
		return r.GetSource() != SourceRoleClients || len(r.GetTargets()) > 0 || r.GetPrefix() != "" || reshapes(r)
	case r.GetClaim() == "azp":
		return r.GetSource() != SourceClientID || HasSteps(r)
	case r.GetClaim() == "typ" && r.GetValue() == `"Bearer"`:
		return HasTarget(r, InIDToken) || HasTarget(r, InUserinfo)
	case r.GetClaim() == "typ" && r.GetValue() == `"ID"`:
		return !slices.Equal(r.GetTargets(), []string{InIDToken})
	}
	return oauth.ReservedClaim(strings.ToLower(r.GetClaim()))
}

// HasTarget reports whether a rule writes to the target, such as InIDToken.
func HasTarget(r *state.ClaimRule, target string) bool {
	if r.GetClaim() == "aud" {
		return target == InAudience
	}
	return len(r.GetTargets()) == 0 && target == InAccessToken || slices.Contains(r.GetTargets(), target)
}

// CoversClaim reports whether the claim of inner is that of outer, or lies inside it.
func CoversClaim(outer, inner *state.ClaimRule) bool {
	depth := len(outer.GetPath())
	return outer.GetClaim() == inner.GetClaim() && depth <= len(inner.GetPath()) && slices.Equal(outer.GetPath(), inner.GetPath()[:depth])
}

// collide reports whether two rules apply under the same conditions, and one would overwrite the other's value.
func collide(a, b *state.ClaimRule) bool {
	if !CoversClaim(a, b) {
		a, b = b, a
	}
	sameConditions := a.GetScope() == b.GetScope() && a.GetSubjects() == b.GetSubjects()
	isShared := func(target string) bool { return HasTarget(a, target) && HasTarget(b, target) }
	switch {
	case !CoversClaim(a, b) || !sameConditions || !slices.ContainsFunc(claimTargets, isShared):
		return false
	case len(a.GetPath()) < len(b.GetPath()):
		return !givesObject(a)
	case givesList(a):
		return !givesList(b)
	}
	return !givesObject(a) || !givesObject(b)
}

func givesList(r *state.ClaimRule) bool {
	if r.List != nil {
		return r.GetList()
	}
	return strings.HasPrefix(r.GetValue(), "[") || slices.Contains(listSources, r.GetSource())
}

func givesObject(r *state.ClaimRule) bool {
	return strings.HasPrefix(r.GetValue(), "{") || r.GetSource() == SourceResourceAccess || r.GetType() == "json"
}

func pathOf(r *state.ClaimRule) []string { return append([]string{r.GetClaim()}, r.GetPath()...) }

// ClaimNameOf returns the name of a rule's claim for people to read, and for their consents.
func ClaimNameOf(r *state.ClaimRule) string { return strings.Join(pathOf(r), ".") }

// ConvertClaimRules lets a field of claim rules have a store tag.
var ConvertClaimRules = storetag.Convert(ClaimRulesTo, ClaimRulesFrom)

// ClaimRulesTo converts claim rules to their stored form. It splits the paths and encodes the fixed values, so
// that no token request has to.
func ClaimRulesTo(rules []ClaimRule) []*state.ClaimRule {
	var out []*state.ClaimRule
	for _, r := range rules {
		path := splitClaimPath(r.Claim)
		out = append(out, &state.ClaimRule{
			Claim: path[0], Path: path[1:], Source: r.Source, Value: normalizeJSON(r.Value), Targets: r.Targets, Scope: r.Scope, Subjects: r.For,
			Only: r.Only, StripPrefix: r.StripPrefix, LastSegment: r.LastSegment, Prefix: r.Prefix, Type: r.Type, List: r.List,
		})
	}
	return out
}

// ClaimRulesFrom converts stored claim rules to their API form.
func ClaimRulesFrom(rules []*state.ClaimRule) []ClaimRule {
	var out []ClaimRule
	for _, r := range rules {
		out = append(out, ClaimRule{
			Claim: JoinClaimPath(pathOf(r)), Source: r.GetSource(), Value: append(json.RawMessage(nil), r.GetValue()...),
			Targets: r.GetTargets(), Scope: r.GetScope(), For: r.GetSubjects(), Only: r.GetOnly(), StripPrefix: r.GetStripPrefix(),
			LastSegment: r.GetLastSegment(), Prefix: r.GetPrefix(), Type: r.GetType(), List: r.List,
		})
	}
	return out
}

// normalizeJSON returns raw as responses spell it, so that a value that is sent back is no change. Malformed text
// stays as it is, for validation to refuse.
func normalizeJSON(raw json.RawMessage) string {
	text, err := json.Marshal(raw)
	if err != nil || len(raw) == 0 {
		text = bytes.TrimSpace(raw)
	}
	return string(text)
}
