package adminapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/identity/servertls"
	"github.com/keyraft/keyraft/internal/storetag"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/signals"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// keyManagerBody is the JSON form of a key manager.
type keyManagerBody struct {
	DisplayName      string                     `json:"display_name,omitempty" store:"DisplayName"`
	Description      string                     `json:"description,omitempty" store:"Description"`
	Type             string                     `json:"type" store:"Type"`
	Enabled          *bool                      `json:"enabled,omitempty" store:"!Disabled"`
	Issuer           string                     `json:"issuer,omitempty" store:"Issuer"`
	FurtherIssuers   []string                   `json:"further_issuers,omitempty" store:"FurtherIssuers"`
	JWTsWithoutIss   bool                       `json:"jwts_without_iss,omitempty" store:"JwtsWithoutIss"`
	Alias            string                     `json:"alias,omitempty" store:"Alias"`
	WellKnownURL     string                     `json:"well_known_url,omitempty" store:"WellKnownUrl"`
	Endpoints        keyManagerURLs             `json:"endpoints" store:"-"`
	Certificates     *keySource                 `json:"certificates,omitempty" store:"-"`
	SigningAlg       string                     `json:"signing_alg,omitempty" store:"SigningAlg"`
	GrantTypes       []string                   `json:"grant_types,omitempty" store:"GrantTypes"`
	ClaimMappings    []claimMapping             `json:"claim_mappings,omitempty" store:"ClaimMappings"`
	MaxTokenLifetime json.RawMessage            `json:"max_token_lifetime,omitempty" store:"-"`
	TokenHandling    []tokenHandling            `json:"token_handling,omitempty" store:"-"`
	SelfValidateJWT  *bool                      `json:"self_validate_jwt,omitempty" store:"!Introspect"`
	Registration     *bool                      `json:"registration,omitempty" store:"-"`
	TokenGeneration  *bool                      `json:"token_generation,omitempty" store:"-"`
	OutOfBand        *bool                      `json:"out_of_band,omitempty" store:"-"`
	TokenType        string                     `json:"token_type,omitempty" store:"-"`
	Permissions      *permissions               `json:"permissions,omitempty" store:"-"`
	Connection       map[string]json.RawMessage `json:"connection,omitempty" store:"-"`
	Constraints      map[string]constraint      `json:"constraints,omitempty" store:"-"`
	Global           bool                       `json:"global" store:"Global"`
	Signals          *signals.Settings          `json:"signals,omitempty" store:"-"`

	// FixedTokenLifetime hides that of Reading, since it may also be a duration such as 1h.
	FixedTokenLifetime json.RawMessage `json:"fixed_token_lifetime,omitempty" store:"-"`

	keymanagers.Reading `store:"-"`
	servertls.Settings  `store:"-"`

	record *state.KeyManager // built during validation
}

var keyManagerFields = storetag.MustMap[keyManagerBody, state.KeyManager](convertClaimMappings)

type keyManagerURLs struct {
	keymanagers.Endpoints
	DisplayToken  string `json:"display_token,omitempty"`
	DisplayRevoke string `json:"display_revoke,omitempty"`
}

type keySource struct {
	Kind  string `json:"kind"`
	Value string `json:"value"`
}

type tokenHandling struct {
	Order *uint32         `json:"order,omitempty"`
	Kind  string          `json:"kind"`
	Value json.RawMessage `json:"value"` // a string
}

type permissions struct {
	Kind  string   `json:"kind"`
	Roles []string `json:"roles,omitempty"`
}

// constraint restricts the values that developers may enter in an application field.
type constraint struct {
	Kind   string            `json:"kind"`
	Values []json.RawMessage `json:"values"`
}

// secretSet is the placeholder that responses show instead of a stored secret.
const secretSet = `{"set":true}`

// keyManager converts the body to a record. The record is not validated, and its secrets are not yet
// encrypted.
func (b *keyManagerBody) keyManager(tenant, name string) (*state.KeyManager, error) {
	e, on := b.Endpoints, b.TokenType != keymanagers.TokensExchanged
	m := keyManagerFields.ToRecord(b, &state.KeyManager{
		Tenant: tenant, Name: name,
		Endpoints: &state.KeyManagerEndpoints{
			Token: e.Token, Authorize: e.Authorize, Introspect: e.Introspect, Revoke: e.Revoke, Userinfo: e.Userinfo, Register: e.Register,
			Scopes: e.Scopes, Jwks: e.JWKS, DisplayToken: e.DisplayToken, DisplayRevoke: e.DisplayRevoke,
		},
		Registration: isTrue(b.Registration, on), TokenGeneration: isTrue(b.TokenGeneration, on), OutOfBand: isTrue(b.OutOfBand, on),
		TokenType: cmp.Or(b.TokenType, keymanagers.TokensDirect),
	})

	lifetime, err := decodeDuration("max_token_lifetime", b.MaxTokenLifetime, 0)
	if err != nil {
		return nil, err
	}
	m.MaxTokenLifetime = int64(lifetime / time.Second)
	if len(b.MaxTokenLifetime) > 0 && (lifetime < time.Second || m.GetMaxTokenLifetime() > maxSeconds) {
		return nil, invalidField("max_token_lifetime", "from one second to a hundred years; leave it out for 30 days")
	}

	keymanagers.SetReading(m, b.Reading)
	if lifetime, err = decodeDuration("fixed_token_lifetime", b.FixedTokenLifetime, 0); err != nil {
		return nil, err
	}
	if m.FixedTokenLifetime = int64(lifetime / time.Second); len(b.FixedTokenLifetime) > 0 && lifetime < time.Second {
		return nil, invalidField("fixed_token_lifetime", "at least one second; leave it out if the tokens have iat")
	}

	if b.Registration == nil && !keymanagers.MayRegister(b.Type, e.Register) {
		m.Registration = false
	}
	if b.Certificates != nil {
		m.CertificatesKind = b.Certificates.Kind
		m.Certificates = b.Certificates.Value
	}
	if b.Permissions != nil {
		m.Permission = b.Permissions.Kind
		m.Roles = b.Permissions.Roles
	}

	for i, h := range b.TokenHandling {
		t, err := h.toRecord(i)
		if err != nil {
			return nil, err
		}
		m.TokenHandling = append(m.TokenHandling, t)
	}

	for _, field := range slices.Sorted(maps.Keys(b.Connection)) {
		if raw := b.Connection[field]; string(bytes.Join(bytes.Fields(raw), nil)) != secretSet {
			values, ok := valuesOf(raw)
			if !ok {
				return nil, invalidField("connection."+field, "must be a string, a number, a boolean or a list of them")
			}
			m.Connection = append(m.Connection, &state.ConnectorSetting{Name: field, Values: values})
		}
	}

	for _, field := range slices.Sorted(maps.Keys(b.Constraints)) {
		c := &state.FieldConstraint{Field: field, Kind: b.Constraints[field].Kind}
		for _, raw := range b.Constraints[field].Values {
			values, ok := valuesOf(raw)
			if !ok || len(values) != 1 {
				return nil, invalidField("constraints."+field, "the values must be strings or numbers")
			}
			c.Values = append(c.Values, values[0])
		}
		m.Constraints = append(m.Constraints, c)
	}
	return m, nil
}

func isTrue(b *bool, otherwise bool) bool {
	if b == nil {
		return otherwise
	}
	return *b
}

// toRecord converts a rule for recognizing a key manager's tokens to its stored form. i is the rule's index
// in the list, which sets its order if the rule has no order field.
func (h *tokenHandling) toRecord(i int) (*state.TokenHandling, error) {
	t := &state.TokenHandling{Order: uint32(i + 1), Kind: h.Kind}
	if h.Order != nil {
		t.Order = *h.Order
	}
	var ok bool
	if t.Value, ok = access.DecodeString(h.Value); !ok {
		return nil, invalidField("token_handling", "the value must be a prefix or a pattern; JWTs are recognised by issuer, or by jwts_without_iss")
	}
	return t, nil
}

// valuesOf converts a JSON scalar or list of scalars to strings, skipping nulls. ok is false for any other
// JSON value.
func valuesOf(raw json.RawMessage) (values []string, ok bool) { return access.ParseFieldValues(raw) }

// keyManagerBodyOf converts a stored key manager to its JSON form, with placeholders for secrets.
func (a *api) keyManagerBodyOf(m *state.KeyManager) keyManagerBody {
	vendor, _ := a.KeyManagers.Vendor(m.GetType())
	e := m.GetEndpoints()
	b := keyManagerFields.ToBody(m)
	b.Endpoints = keyManagerURLs{keymanagers.Endpoints{
		Token: e.GetToken(), Authorize: e.GetAuthorize(), Introspect: e.GetIntrospect(), Revoke: e.GetRevoke(),
		Userinfo: e.GetUserinfo(), Register: e.GetRegister(), Scopes: e.GetScopes(), JWKS: e.GetJwks(),
	}, e.GetDisplayToken(), e.GetDisplayRevoke()}
	b.Registration = new(m.GetRegistration())
	b.TokenGeneration = new(m.GetTokenGeneration())
	b.OutOfBand = new(m.GetOutOfBand())
	b.TokenType = cmp.Or(m.GetTokenType(), keymanagers.TokensDirect)
	b.Permissions = &permissions{cmp.Or(m.GetPermission(), keymanagers.PermissionPublic), m.GetRoles()}

	if m.GetName() != state.ResidentKeyManager {
		b.MaxTokenLifetime = strconv.AppendInt(nil, m.TokenLifetime(), 10)
		b.Reading = gatewayform.Reading(m, vendor.Reading)
	}
	if seconds := m.GetFixedTokenLifetime(); seconds != 0 {
		b.FixedTokenLifetime = strconv.AppendInt(nil, seconds, 10)
	}

	b.Signals = signals.SettingsOf(m.GetSignals())
	b.Settings = servertls.SettingsOf(m.GetTls())
	if m.GetCertificatesKind() != "" {
		b.Certificates = &keySource{m.GetCertificatesKind(), m.GetCertificates()}
	}
	for _, h := range m.GetTokenHandling() {
		b.TokenHandling = append(b.TokenHandling, tokenHandling{new(h.GetOrder()), h.GetKind(), access.QuoteJSON(h.GetValue())})
	}

	for _, s := range m.GetConnection() {
		if b.Connection == nil {
			b.Connection = map[string]json.RawMessage{}
		}
		b.Connection[s.GetName()] = settingJSON(vendor.Connection, s)
	}

	for _, c := range m.GetConstraints() {
		if b.Constraints == nil {
			b.Constraints = map[string]constraint{}
		}
		values := []json.RawMessage{}
		for _, v := range c.GetValues() {
			values = append(values, access.QuoteJSON(v))
		}
		b.Constraints[c.GetField()] = constraint{c.GetKind(), values}
	}
	return b
}

// settingJSON encodes a key manager's setting with the JSON type declared in fields. A secret is replaced by
// a placeholder.
func settingJSON(fields []keymanagers.Field, s *state.ConnectorSetting) json.RawMessage {
	if len(s.GetSealed()) > 0 {
		return json.RawMessage(secretSet)
	}
	list := false
	plain := false
	for _, f := range fields {
		if f.Name == s.GetName() {
			list = f.Multiple || f.Kind == keymanagers.KindMultiple
			plain = f.Kind == keymanagers.KindFlag || f.Kind == keymanagers.KindNumber
		}
	}
	values := make([]json.RawMessage, len(s.GetValues()))
	for i, v := range s.GetValues() {
		if values[i] = access.QuoteJSON(v); plain {
			values[i] = json.RawMessage(v)
		}
	}
	if !list && len(values) == 1 {
		return values[0]
	}
	out, _ := json.Marshal(values) // cannot fail: each value is valid JSON
	return out
}
