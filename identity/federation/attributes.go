package federation

import (
	"encoding/json"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/saml"
)

// standardAttribute is an attribute of the SAML X.500/LDAP profile, with the claim that fills it by default.
type standardAttribute struct{ name, friendly, claim string }

// standardAttributes returns the default attributes under the names that Shibboleth, pysaml2 and
// SimpleSAMLphp know (RFC 4519, RFC 2798, eduPerson).
func standardAttributes() []standardAttribute {
	return []standardAttribute{
		{"urn:oid:0.9.2342.19200300.100.1.3", "mail", "email"},
		{"urn:oid:2.16.840.1.113730.3.1.241", "displayName", "name"},
		{"urn:oid:2.5.4.42", "givenName", "given_name"},
		{"urn:oid:2.5.4.4", "sn", "family_name"},
		{"urn:oid:0.9.2342.19200300.100.1.1", "uid", "username"},
		{"urn:oid:1.3.6.1.4.1.5923.1.1.1.7", "eduPersonEntitlement", "roles"},
	}
}

// userAttributes returns the user's SAML attributes for an application. Without a claim mapping, it sends
// each default claim twice: under the claim's own name and under its standard name.
func userAttributes(v *state.View, p *state.ServiceProvider, user *state.User) (out []saml.Attribute) {
	mapping := p.GetClaimMapping()
	friendly := map[string]string{}
	for _, a := range standardAttributes() {
		friendly[a.name] = a.friendly
		if len(p.GetClaimMapping()) == 0 {
			mapping = append(mapping, &state.ClaimMapping{Local: a.claim, Remote: a.claim}, &state.ClaimMapping{Local: a.claim, Remote: a.name})
		}
	}
	for _, m := range mapping {
		value := identity.FieldJSON(v, user, m.GetLocal())
		if value == nil {
			value = identity.AttributeJSON(user, m.GetLocal())
		}
		if all := attributeValues(value); len(all) > 0 {
			out = append(out, saml.Attribute{Name: m.GetRemote(), Friendly: friendly[m.GetRemote()], Values: all})
		}
	}
	return out
}

// attributeValues converts a claim to SAML attribute values. A non-string value is returned as JSON text.
func attributeValues(value json.RawMessage) []string {
	if value == nil {
		return nil
	}
	var list []string
	if json.Unmarshal(value, &list) == nil {
		return list
	}
	if text := textOf(value); text != "" {
		return []string{text}
	}
	return []string{string(value)}
}
