package adminapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/storetag"
	"github.com/keyraft/keyraft/tokens"
)

// maxPatterns limits the number of scope_patterns of a tenant.
const maxPatterns = 50

// setter applies one field of a patch to a tenant's settings. A nil raw resets the field to its default.
type setter func(s *state.TenantSettings, field string, raw json.RawMessage) error

// settingSetters returns the setters for the settings that a tenant's administrators may change, by JSON
// name.
func settingSetters() map[string]setter {
	return map[string]setter{
		"access_token_lifetime":      lifetimeSetter(func(s *state.TenantSettings, n *int64) { s.AccessTokenLifetime = valueOrZero(n) }),
		"user_access_token_lifetime": lifetimeSetter(func(s *state.TenantSettings, n *int64) { s.UserAccessTokenLifetime = valueOrZero(n) }),
		"refresh_token_lifetime":     lifetimeSetter(func(s *state.TenantSettings, n *int64) { s.RefreshTokenLifetime = valueOrZero(n) }),
		"refresh_token_rotation":     valueSetter(func(s *state.TenantSettings, on *bool) error { s.RefreshRotation = on; return nil }),

		"require_pushed_authorization_requests": valueSetter(func(s *state.TenantSettings, on bool) error { s.RequirePar = on; return nil }),
		"require_pkce":                          valueSetter(func(s *state.TenantSettings, on bool) error { s.RequirePkce = on; return nil }),
		"require_signed_request_object": valueSetter(func(s *state.TenantSettings, on bool) error {
			s.RequireRequestObject = on
			return nil
		}),
		"dpop_bound_access_tokens": valueSetter(func(s *state.TenantSettings, on bool) error { s.DpopBound = on; return nil }),

		"wso2_compatibility": valueSetter(func(s *state.TenantSettings, on bool) error { s.Wso2Compatibility = on; return nil }),
		"session_management": valueSetter(func(s *state.TenantSettings, on bool) error { s.SessionManagement = on; return nil }),
		"wso2_gateways":      valueSetter(func(s *state.TenantSettings, on bool) error { s.Wso2Gateways = on; return nil }),
		"id_jag":             valueSetter(func(s *state.TenantSettings, on bool) error { s.IdJag = on; return nil }),

		"session_lifetime":      sessionSetter(func(s *state.TenantSettings, n int64) { s.SessionLifetime = n }),
		"session_idle_lifetime": sessionSetter(func(s *state.TenantSettings, n int64) { s.SessionIdleLifetime = n }),
		"refresh_idle_lifetime": durationSetter(func(s *state.TenantSettings, n *int64) { s.RefreshIdleLifetime = valueOrZero(n) }, 1),
		"id_token_lifetime":     durationSetter(func(s *state.TenantSettings, n *int64) { s.IdTokenLifetime = valueOrZero(n) }, 1),
		"refresh_grace":         durationSetter(func(s *state.TenantSettings, n *int64) { s.RefreshGrace = n }, 0),
		"outage_bound":          setOutageBound,
		"remember_me":           valueSetter(setRememberMe),
		"narrow_scopes":         valueSetter(func(s *state.TenantSettings, on bool) error { s.NarrowScopes = on; return nil }),
		"max_applications":      valueSetter(func(s *state.TenantSettings, n uint32) error { s.MaxApplications = n; return nil }),
		"max_apis":              valueSetter(func(s *state.TenantSettings, n uint32) error { s.MaxApis = n; return nil }),
		"max_application_keys": valueSetter(func(s *state.TenantSettings, n uint32) error {
			if s.MaxApplicationKeys = n; n > applications.MaxKeysLimit {
				return invalidField("max_application_keys", "at most %s", strconv.Itoa(applications.MaxKeysLimit))
			}
			return nil
		}),
		"default_audience": valueSetter(func(s *state.TenantSettings, audience string) error {
			s.DefaultAudience = audience
			return clients.CheckDefaultAudience(audience)
		}),
		"redirect_schemes": valueSetter(func(s *state.TenantSettings, schemes []string) error {
			s.RedirectSchemes = schemes
			return clients.CheckRedirectSchemes(schemes)
		}),
		"scope_patterns": valueSetter(func(s *state.TenantSettings, patterns []string) error {
			s.ScopePatterns = patterns
			return checkPatterns(patterns)
		}),
		"claim_rules": rulesSetter(func(s *state.TenantSettings, rules []clients.ClaimRule) error {
			s.ClaimRules = clients.ClaimRulesTo(rules)
			return clients.CheckClaims(rules)
		}),
		"authorization_details_types": valueSetter(func(s *state.TenantSettings, types []string) error {
			s.DetailsTypes = types
			return clients.CheckDetailsTypes(types)
		}),
		"access_token_signed_response_alg": valueSetter(func(s *state.TenantSettings, alg string) error {
			s.SigningAlg = alg
			if alg != "" && !slices.Contains(state.SigningAlgs(), alg) {
				return invalidField("access_token_signed_response_alg", "one of %s", strings.Join(state.SigningAlgs(), ", "))
			}
			return nil
		}),
		"grant_types": valueSetter(func(s *state.TenantSettings, types []string) error {
			s.GrantTypes = types
			return checkGrantTypes(types)
		}),
	}
}

const rememberOff = "off"

func setRememberMe(s *state.TenantSettings, mode string) error {
	switch mode {
	case "", rememberOff:
		s.RememberMe = ""
	case state.RememberAsk, state.RememberAlways:
		s.RememberMe = mode
	default:
		return invalidField("remember_me", "off, ask or always")
	}
	return nil
}

func setOutageBound(s *state.TenantSettings, field string, raw json.RawMessage) error {
	err := durationSetter(func(s *state.TenantSettings, n *int64) { s.OutageBound = valueOrZero(n) }, 0)(s, field, raw)
	if err != nil {
		return err
	}
	if s.GetOutageBound() > state.MaxOutageBound {
		return invalidField(field, "at most 24 hours; clear it to turn outage mode off")
	}
	return nil
}

// sessionSetter returns a setter for a lifetime of login sessions. put gets seconds, or 0 for the default.
func sessionSetter(put func(*state.TenantSettings, int64)) setter {
	return func(s *state.TenantSettings, field string, raw json.RawMessage) error {
		var seconds int64
		if err := durationSetter(func(_ *state.TenantSettings, n *int64) { seconds = valueOrZero(n) }, 1)(s, field, raw); err != nil {
			return err
		}
		if seconds > state.MaxSessionLifetime {
			return invalidField(field, "at most 3650 days; clear it for the default")
		}
		put(s, seconds)
		return nil
	}
}

// rulesSetter is valueSetter for claim rules, in which it rejects unknown fields.
func rulesSetter(put func(*state.TenantSettings, []clients.ClaimRule) error) setter {
	return func(s *state.TenantSettings, field string, raw json.RawMessage) error {
		var rules []clients.ClaimRule
		d := json.NewDecoder(bytes.NewReader(raw))
		d.DisallowUnknownFields()
		if raw != nil && d.Decode(&rules) != nil {
			return invalidField(field, `a list of {"claim": ..., "source": ...} is needed`)
		}
		return put(s, rules)
	}
}

func valueOrZero(n *int64) int64 {
	if n == nil {
		return 0
	}
	return *n
}

// valueSetter returns a function that decodes a JSON setting and passes it to put. null gives a zero T.
func valueSetter[T any](put func(*state.TenantSettings, T) error) setter {
	return func(s *state.TenantSettings, field string, raw json.RawMessage) error {
		var v T
		if raw != nil && json.Unmarshal(raw, &v) != nil {
			return invalidField(field, "the value has the wrong type; see the API reference")
		}
		return put(s, v)
	}
}

// durationSetter returns a setter for a duration setting in whole seconds, which enforces the given minimum.
// JSON null selects the default.
func durationSetter(put func(*state.TenantSettings, *int64), least int64) setter {
	return func(s *state.TenantSettings, field string, raw json.RawMessage) error {
		if raw == nil {
			put(s, nil)
			return nil
		}
		d, err := decodeDuration(field, raw, 0)
		if err != nil {
			return err
		}
		n := int64(d / time.Second)
		if n < least || d%time.Second != 0 {
			return invalidField(field, "whole seconds are needed; clear it for the default")
		}
		put(s, &n)
		return nil
	}
}

// lifetimeSetter returns a function that parses a token lifetime from JSON and stores it with put. Valid
// values are at least one second, or -1 for "never expires". It does not check whether the tenant allows -1.
func lifetimeSetter(put func(*state.TenantSettings, *int64)) setter {
	finite := durationSetter(put, 1)
	return func(s *state.TenantSettings, field string, raw json.RawMessage) error {
		if string(raw) == strconv.Itoa(clients.NeverExpires) {
			never := state.Never
			put(s, &never)
			return nil
		}
		return finite(s, field, raw)
	}
}

// checkFiniteLifetimes rejects token lifetimes of "never expires" unless the tenant has allow_never_expires.
func checkFiniteLifetimes(s *state.TenantSettings) error {
	if s.GetAllowNeverExpires() {
		return nil
	}
	for _, m := range [...]struct {
		field string
		life  int64
	}{
		{"access_token_lifetime", s.GetAccessTokenLifetime()}, {"user_access_token_lifetime", s.GetUserAccessTokenLifetime()},
		{"refresh_token_lifetime", s.GetRefreshTokenLifetime()},
	} {
		if m.life == state.Never {
			return invalidField(m.field, "-1 is a token that never expires, for which the cluster's operator must set allow_never_expires; give a lifetime, or clear it for the default")
		}
	}
	return nil
}

func checkPatterns(patterns []string) error {
	if len(patterns) > maxPatterns {
		return invalidField("scope_patterns", "at most 50 patterns")
	}
	for _, p := range patterns {
		if _, err := oauth.ScopePattern(p); err != nil {
			return invalidField("scope_patterns", "a pattern is invalid: %s", access.SanitizeName(err.Error()))
		}
	}
	return nil
}

func checkGrantTypes(types []string) error {
	known := append(grants.SupportedTypes(), oauth.GrantImplicit)
	for i, t := range types {
		if !slices.Contains(known, oauth.GrantType(t)) {
			return invalidField("grant_types", "%s is no grant type; choose from %s", access.SanitizeName(t), known)
		}
		if slices.Contains(types[:i], t) {
			return invalidField("grant_types", "%s appears twice; name it once", t)
		}
	}
	return nil
}

// newTenantSettings returns the settings that a tenant gets through the API.
func newTenantSettings() *state.TenantSettings {
	s := state.NewTenantSettings()
	s.NarrowUserScopes = true
	return s
}

// applySettings applies the fields of a patch to a tenant's settings in alphabetical order, and validates the
// result.
func (r *request) applySettings(tenant string, s *state.TenantSettings, patch map[string]json.RawMessage) error {
	known := settingSetters()
	maps.Copy(known, passwordSettings())
	maps.Copy(known, passwordHelpSettings())
	maps.Copy(known, signUpSettings())
	maps.Copy(known, formerEndpointSettings())
	known["client_id_metadata_documents"] = func(s *state.TenantSettings, _ string, raw json.RawMessage) (err error) {
		s.DocumentHosts, err = clients.ParseDocumentPolicy(raw)
		return err
	}
	known["former_keys"] = setFormerKeys
	known["former_keys_until"] = r.setFormerKeysUntil
	known["refuse_unknown_scopes"] = valueSetter(func(s *state.TenantSettings, on *bool) error {
		s.RefuseUnknownScopes = on == nil || *on
		return nil
	})
	known["narrow_user_scopes"] = valueSetter(func(s *state.TenantSettings, on *bool) error {
		s.NarrowUserScopes = isTrue(on, true)
		return nil
	})

	if r.caller.Tenant == "" {
		known["allow_never_expires"] = valueSetter(func(s *state.TenantSettings, on bool) error { s.AllowNeverExpires = on; return nil })
		known["operates_cluster"] = valueSetter(func(s *state.TenantSettings, on bool) error {
			if s.OperatesCluster = on; on && tenant != tokens.DefaultTenant {
				return invalidField("operates_cluster", "only those who administer the default tenant can operate the cluster")
			}
			return nil
		})
	}

	for _, name := range slices.Sorted(maps.Keys(patch)) {
		put, ok := known[name]
		switch {
		case !ok && (name == "allow_never_expires" || name == "operates_cluster"):
			return oauth.InsufficientScope.Withf("%s is for the cluster's operators; use the cluster's admin token", name)
		case !ok:
			return invalidField(access.SanitizeName(name), "a tenant has no such setting, or it can't be changed")
		}
		raw := patch[name]
		if string(raw) == "null" {
			raw = nil
		}
		if err := put(s, name, raw); err != nil {
			return err
		}
	}

	if err := checkPasswords(s); err != nil {
		return err
	}
	if err := checkFormerKeys(s, patch); err != nil {
		return err
	}
	return checkFiniteLifetimes(s)
}

// settingsLine is the JSON form of a tenant's settings. Omitted fields have their defaults.
type settingsLine struct {
	AccessTokenLifetime  int64    `json:"access_token_lifetime,omitempty" store:"-"`
	UserTokenLifetime    int64    `json:"user_access_token_lifetime,omitempty" store:"-"`
	RefreshTokenLifetime int64    `json:"refresh_token_lifetime,omitempty" store:"-"`
	RefreshIdleLifetime  int64    `json:"refresh_idle_lifetime,omitempty" store:"RefreshIdleLifetime"`
	IDTokenLifetime      int64    `json:"id_token_lifetime,omitempty" store:"IdTokenLifetime"`
	RefreshGrace         *int64   `json:"refresh_grace,omitempty" store:"RefreshGrace"`
	SessionLifetime      int64    `json:"session_lifetime,omitempty" store:"SessionLifetime"`
	SessionIdleLifetime  int64    `json:"session_idle_lifetime,omitempty" store:"SessionIdleLifetime"`
	RememberMe           string   `json:"remember_me" store:"RememberMe"`
	OutageBound          int64    `json:"outage_bound,omitempty" store:"OutageBound"`
	NarrowScopes         bool     `json:"narrow_scopes" store:"NarrowScopes"`
	NarrowUserScopes     bool     `json:"narrow_user_scopes" store:"NarrowUserScopes"`
	RefuseUnknownScopes  bool     `json:"refuse_unknown_scopes" store:"RefuseUnknownScopes"`
	AllowNeverExpires    bool     `json:"allow_never_expires" store:"AllowNeverExpires"`
	ScopePatterns        []string `json:"scope_patterns,omitempty" store:"ScopePatterns"`
	RedirectSchemes      []string `json:"redirect_schemes,omitempty" store:"RedirectSchemes"`
	GrantTypes           []string `json:"grant_types,omitempty" store:"GrantTypes"`
	DetailsTypes         []string `json:"authorization_details_types,omitempty" store:"DetailsTypes"`
	RefreshRotation      *bool    `json:"refresh_token_rotation,omitempty" store:"RefreshRotation"`
	RequirePAR           bool     `json:"require_pushed_authorization_requests" store:"RequirePar"`
	RequirePKCE          bool     `json:"require_pkce" store:"RequirePkce"`
	RequireRequestObject bool     `json:"require_signed_request_object" store:"RequireRequestObject"`
	DPoPBound            bool     `json:"dpop_bound_access_tokens" store:"DpopBound"`
	WSO2Compatibility    bool     `json:"wso2_compatibility" store:"Wso2Compatibility"`
	SessionManagement    bool     `json:"session_management" store:"SessionManagement"`
	WSO2Gateways         bool     `json:"wso2_gateways" store:"Wso2Gateways"`
	IDJAG                bool     `json:"id_jag" store:"IdJag"`
	OperatesCluster      bool     `json:"operates_cluster" store:"OperatesCluster"`
	MaxApplications      uint32   `json:"max_applications,omitempty" store:"MaxApplications"`
	MaxApplicationKeys   uint32   `json:"max_application_keys,omitempty" store:"MaxApplicationKeys"`
	MaxAPIs              uint32   `json:"max_apis,omitempty" store:"MaxApis"`

	ClientDocuments any                 `json:"client_id_metadata_documents" store:"-"` // "off", "all" or a list of hosts
	DefaultAudience string              `json:"default_audience,omitempty" store:"DefaultAudience"`
	SigningAlg      string              `json:"access_token_signed_response_alg,omitempty" store:"SigningAlg"`
	ClaimRules      []clients.ClaimRule `json:"claim_rules,omitempty" store:"ClaimRules"`
	FormerKeys      json.RawMessage     `json:"former_keys,omitempty" store:"FormerKeys"`
	FormerKeysUntil int64               `json:"former_keys_until,omitempty" store:"FormerKeysUntil"`
	FormerTokenURL  string              `json:"former_token_endpoint,omitempty" store:"FormerTokenEndpoint"`
	FormerUserinfo  string              `json:"former_userinfo_endpoint,omitempty" store:"FormerUserinfoEndpoint"`
	passwordLine
	passwordHelpLine
	signUpLine
}

var settingsFields = storetag.MustMap[settingsLine, state.TenantSettings](clients.ConvertClaimRules)

func settingsOf(s *state.TenantSettings) settingsLine {
	line := settingsFields.ToBody(s)
	line.AccessTokenLifetime = lifetimeToJSON(s.GetAccessTokenLifetime())
	line.UserTokenLifetime = lifetimeToJSON(s.GetUserAccessTokenLifetime())
	line.RefreshTokenLifetime = lifetimeToJSON(s.GetRefreshTokenLifetime())
	line.ClientDocuments = clients.DescribeDocumentPolicy(s.GetDocumentHosts())
	line.passwordLine = passwordsOf(s.GetPasswords())
	line.passwordHelpLine = passwordHelpOf(s)
	line.signUpLine = signUpOf(s)
	line.RememberMe = cmp.Or(line.RememberMe, rememberOff)
	return line
}

// defaultsLine lists the default values of tenant settings. By default, user and client access tokens have
// the same lifetime, and refresh tokens have no idle timeout.
type defaultsLine struct {
	AccessTokenLifetime  int64 `json:"access_token_lifetime"`
	RefreshTokenLifetime int64 `json:"refresh_token_lifetime"`
	RefreshGrace         int64 `json:"refresh_grace"`
	IDTokenLifetime      int64 `json:"id_token_lifetime"`
	SessionLifetime      int64 `json:"session_lifetime"`
	SessionIdleLifetime  int64 `json:"session_idle_lifetime"`
	passwordLine
}

func (a *api) defaultSettings(v *state.View) *defaultsLine {
	p := a.Users.PolicyFor(v, "")
	return &defaultsLine{
		AccessTokenLifetime: tokens.DefaultLifetime, RefreshTokenLifetime: grants.DefaultRefreshLifetime,
		RefreshGrace: grants.DefaultRefreshGrace, IDTokenLifetime: tokens.DefaultIDTokenLifetime,
		SessionLifetime: state.DefaultSessionLifetime, SessionIdleLifetime: state.DefaultSessionIdle,
		passwordLine: passwordLine{
			MinLength: uint32(p.MinLength), MaxLength: uint32(p.MaxLength), Failures: p.Failures,
			Window: int64(p.Window / time.Second), Lock: int64(p.Lock / time.Second),
		},
	}
}

// lifetimeToJSON converts a stored lifetime to its API value, in which "never expires" is -1.
func lifetimeToJSON(n int64) int64 {
	if n == state.Never {
		return clients.NeverExpires
	}
	return n
}
