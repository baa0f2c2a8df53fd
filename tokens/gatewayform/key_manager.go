package gatewayform

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

// VendorReading returns how the tokens of a type of key manager are read, as far as that differs from the standards.
type VendorReading func(vendor string) verify.Reading

// Manager converts a key manager to the form sent to gateways: how to recognize and verify its
// tokens. Of the connection settings, it includes only Keyraft's client ID. keys holds the last fetched keys.
// Both keys and ofVendor may be nil.
func Manager(m *state.KeyManager, keys *state.KeyManagerKeys, ofVendor VendorReading) wire.Manager {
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
	for _, setting := range m.GetConnection() {
		if ids := setting.GetValues(); setting.GetName() == "client_id" && len(ids) > 0 { // a secret setting has no Values
			out.OwnClientID = ids[0]
			break
		}
	}

	var vendor verify.Reading
	if ofVendor != nil {
		vendor = ofVendor(m.GetType())
	}
	out.Reading = Reading(m, vendor)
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

// Reading returns how m's tokens are read. Where m says nothing, the vendor's values count.
func Reading(m *state.KeyManager, vendor verify.Reading) verify.Reading {
	return verify.Reading{
		ClientClaims: m.GetClientClaims(), UserClaims: m.GetUserClaims(), SubjectClaim: m.GetSubjectClaim(), ScopeClaims: m.GetScopeClaims(),
		UserMarks: m.GetUserMarks(), ClientMarks: m.GetClientMarks(), AccessTokenMarks: m.GetAccessTokenMarks(),
		DefaultAudience: m.GetDefaultAudience(), FixedTokenLifetime: m.GetFixedTokenLifetime(),
	}.Or(vendor.Or(verify.StandardReading()))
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

// ResidentManager returns the form of a tenant's built-in key manager. Its first issuer is the present one.
func ResidentManager(v *state.View, t *state.Tenant) wire.Manager {
	cluster, row := v.Cluster(), v.KeyManager(t.GetId(), match.Resident)
	issuers := append([]string{tokens.IssuerOf(cluster, t.GetId())}, tokens.OtherIssuers(cluster, t)...)
	return wire.Manager{
		Tenant: t.GetId(), Name: match.Resident, Type: match.Resident, Enabled: !t.GetDisabled() && !row.GetDisabled(),
		Issuers: issuers, SelfValidateJWT: true, TokenType: "direct",
	}
}
