package keymanagers

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/verify"
)

// ClaimsOf returns the vendor of a type of key manager, for the names of the claims in its tokens.
type ClaimsOf func(vendor string) Vendor

// ClaimsOf implements the function type ClaimsOf. An unknown type gets the default names.
func (r *Registry) ClaimsOf(vendor string) Vendor {
	v, _ := r.Vendor(vendor)
	return v
}

// PublishedManager converts a key manager to the form sent to gateways: how to recognize and verify its
// tokens. Of the connection settings, it includes only Keyraft's client ID. keys holds the last fetched keys.
// claims supplies the vendor's values for reading the tokens. Both may be nil.
func PublishedManager(m *state.KeyManager, keys *state.KeyManagerKeys, claims ClaimsOf) wire.Manager {
	out := wire.Manager{
		Tenant: m.GetTenant(), Name: m.GetName(), ID: m.GetId(), Type: m.GetType(), Enabled: !m.GetDisabled(), Global: m.GetGlobal(),
		Issuers: append([]string{}, m.AllIssuers()...), SelfValidateJWT: !m.GetIntrospect(), TokenType: m.GetTokenType(),
	}
	if m.GetName() == match.Resident {
		out.ID = 0
	} else {
		out.MaxTokenLifetime = m.TokenLifetime()
		out.JWTsWithoutIss = m.GetJwtsWithoutIss()
	}
	if m.GetNamedOnly() {
		out.Requires = []string{wire.FeatureOpenTo}
	}
	out.TokenType = cmp.Or(out.TokenType, "direct")
	if ids := settingOf(m, "client_id").GetValues(); len(ids) > 0 { // a secret setting has no Values
		out.OwnClientID = ids[0]
	}

	var vendor Vendor
	if claims != nil {
		vendor = claims(m.GetType())
	}
	out.Reading = ReadingOf(m, vendor)
	for _, c := range m.GetClaimMappings() {
		out.ClaimMappings = append(out.ClaimMappings, wire.ClaimMapping{Remote: c.GetRemote(), Local: c.GetLocal()})
	}
	for _, h := range m.GetTokenHandling() {
		out.TokenHandling = append(out.TokenHandling, wire.TokenHandling{Order: int(h.GetOrder()), Kind: h.GetKind(), Value: h.GetValue()})
	}

	if strings.EqualFold(m.GetCertificatesKind(), "pem") {
		out.JWKS = pemToJWKS(m.GetCertificates(), m.GetSigningAlg())
		out.Pinned = true
	} else if keys.GetId() == m.GetId() && len(keys.GetJwks()) > 0 {
		out.JWKS = nameAlg(keys.GetJwks(), m.GetSigningAlg())
	}
	return out
}

// nameAlg returns a stored key set in which the keys that name no algorithm have alg, which may be "".
func nameAlg(jwks []byte, alg string) []byte {
	if alg == "" {
		return jwks
	}
	keys, err := verify.ParseJWKS(jwks)
	if err != nil { // the server has withdrawn its keys
		return jwks
	}

	for i, key := range keys {
		keys[i] = key.WithAlg(alg)
	}
	return verify.AppendJWKS(nil, keys)
}

// pemToJWKS converts PEM keys or certificates to a JWKS with the key IDs pem-1, pem-2 and so on. It ignores
// certificate expiry, because the keys are pinned.
func pemToJWKS(text, alg string) []byte {
	all, err := verify.ParsePEM(text)
	if err != nil { // it was checked when it was saved
		return nil
	}

	var keys []verify.Key
	for i, der := range all {
		if k, err := verify.KeyOf(der); err == nil {
			k.ID = fmt.Sprint("pem-", i+1)
			keys = append(keys, k.WithAlg(alg))
		}
	}
	return verify.AppendJWKS(nil, keys)
}

// PublishedAPI converts an API record to the form sent to gateways.
func PublishedAPI(a *state.API) wire.API {
	out := publishedOperations(a)
	out.Subscription = a.Rule()
	if named := a.GetOpenTo(); named != nil {
		out.OpenTo = &match.OpenTo{}
		for _, ref := range named.GetKeyManagers() {
			out.OpenTo.KeyManagerIDs = append(out.OpenTo.KeyManagerIDs, ref.GetId())
		}
	}
	out.ChecksPreflights = a.GetChecksPreflights()
	out.AssignedOnly = a.GetAssignedScopes()
	out.Deprecation = publishedDeprecation(a)
	if len(a.GetAllowedOrigins()) > 0 {
		out.CORS = match.CORS{Origins: a.GetAllowedOrigins(), Cookies: a.GetAllowCookies()}
	}
	if a.IsHidden() { // anybody could read its name in the 410 of an earlier version
		out.HiddenSucceeds = a.EarlierVersion()
	} else {
		out.Succeeds = a.EarlierVersion()
	}
	out.Requires = out.UsedFeatures()
	return out
}

func publishedDeprecation(a *state.API) match.Deprecation {
	if !a.IsDeprecated() {
		return match.Deprecation{}
	}

	d := match.Deprecation{Since: a.GetDeprecatedAt(), Sunset: a.GetSunsetAt(), Link: escapeLink(a.GetDocumentationUrl())}
	if d.Sunset != 0 {
		d.Since = min(d.Since, d.Sunset) // RFC 9745 §4
	}
	return d
}

// escapeLink percent-encodes what a Link header cannot hold, and the separators at which careless clients split it.
func escapeLink(link string) string {
	var escaped strings.Builder
	for _, c := range []byte(link) {
		if c <= ' ' || c > '~' || strings.IndexByte(`<>",;`, c) >= 0 {
			fmt.Fprintf(&escaped, "%%%02X", c)
		} else {
			escaped.WriteByte(c)
		}
	}
	return escaped.String()
}

// PublishedAPIWithPlans is PublishedAPI with the plans that the API offers. find reads a plan. An open API is closed to gateways that
// lack wire.FeatureOpenTo only if v has somebody whom they would wrongly admit.
func PublishedAPIWithPlans(v *state.View, a *state.API, find func(tenant, name string) (*state.Plan, error)) (wire.API, error) {
	out := PublishedAPI(a)
	out.CreatedAt = a.GetCreatedAt()
	if v.AdmitsFewerThanUnnamed(a) {
		out.OpenTo.IsNarrower = true
		out.Requires = out.UsedFeatures()
	}

	for _, name := range a.GetPlans() {
		plan, err := find(a.GetTenant(), name)
		if err != nil {
			return out, err
		}
		if plan != nil {
			out.Plans.Offered = append(out.Plans.Offered, *plan.Rule())
			out.Plans.Default = a.GetDefaultPlan()
			out.Plans.Round = state.CountRound(a, nil)
		}
	}
	return out, nil
}

// PublishedSubscription converts a subscription to the form sent to gateways.
func PublishedSubscription(s *state.Subscription) *match.Subscription {
	return &match.Subscription{
		Tenant: s.GetTenant(), Name: s.Name(), Access: s.Access(), SubscriptionScopes: s.ScopeRule(),
		Plan: s.GetPlan(), ResetAt: s.GetResetAt(), ByOwner: s.IsActive() && !s.HasOwnCount(),
		Inactive: !s.IsActive() && !s.IsBlock(),
	}
}

func publishedOperations(a *state.API) wire.API {
	out := wire.API{
		Tenant: a.GetTenant(), Name: a.GetName(), Version: a.GetVersion(), Enabled: !a.IsOffline(), Audience: a.GetAudience(),
		Context: strings.ReplaceAll(a.GetContext(), "{version}", a.GetVersion()),
	}

	out.Keys = match.APIKeyRule{Off: a.GetKeysOff(), Header: a.GetKeyHeader(), Query: a.GetKeyQuery()}
	out.Token = match.TokenSource{Header: a.GetTokenHeader(), WebSocket: a.GetWebsocketToken()}
	if a.GetTokensOff() {
		out.Token = match.TokenSource{Off: true}
	}

	out.Address = a.GetAddress()
	out.Backend = match.Backend{
		Claims: a.GetClaimHeaders(), JWT: a.GetBackendJwt(), Audience: a.GetBackendAudience(), PassToken: a.GetPassToken(),
		KeepHost: a.GetKeepHost(), TimeoutSeconds: a.GetBackendTimeout(), HasDeveloper: a.GetOwner() != "", HidesCaller: a.GetHidesCaller(),
		KeepOrigin: a.GetKeepOrigin(), EncodedSlashes: a.GetEncodedSlashes(),
	}
	if !a.GetUnconfirmed() {
		out.Backend.URL = a.GetBackend()
		out.Backend.SandboxURL = a.GetSandboxBackend()
	}

	if !a.GetEveryKeyManager() {
		out.KeyManagers = wire.KeyManagers{}
		for _, ref := range a.GetKeyManagers() {
			out.KeyManagers = append(out.KeyManagers, ref.GetName())
			out.KeyManagerIDs = append(out.KeyManagerIDs, ref.GetId())
		}
	}

	for _, r := range a.GetOperations() {
		out.Operations = append(out.Operations, wire.Operation{
			Method: cmp.Or(r.GetMethod(), "*"), Path: r.GetPath(), Scopes: append([]string{}, r.GetScopes()...), Public: r.GetPublic(),
			ScopeSets: r.ListScopeSets(), Closed: r.GetClosed(), UsersOnly: r.GetUsersOnly(), RatePerAddress: r.GetRatePerAddress().Rule(),
			NoWebSocket: r.GetNoWebsocket(), WithoutSlash: r.GetWithoutSlash(), BeyondBudget: r.GetBeyondBudget(),
		})
	}
	if a.IsMCP() {
		return withMCPRules(out, a)
	}

	coversAll := func(o wire.Operation) bool { return o.Path == "/*" && o.Method == "*" }
	if len(a.GetScopes()) > 0 && !slices.ContainsFunc(out.Operations, coversAll) {
		out.Operations = append(out.Operations, wire.Operation{Method: "*", Path: "/*", Scopes: a.GetScopes()})
	}
	return out
}
