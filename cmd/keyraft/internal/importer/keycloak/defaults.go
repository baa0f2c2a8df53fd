package keycloak

import (
	"cmp"
	"encoding/json"
	"strings"
)

// An export names every setting, but people also write realm files by hand. This file fills in what such a file
// leaves out, and accepts the short forms that Keycloak accepts.

// UnmarshalJSON reads a realm and fills in its defaults.
func (r *Realm) UnmarshalJSON(text []byte) error {
	type plain Realm
	*r = Realm{
		Enabled: true, LoginWithEmailAllowed: true, DefaultDefaultClientScopes: []string{"profile", "email"},
		DefaultOptionalClientScopes: []string{"address", "phone"},
	}
	if err := json.Unmarshal(text, (*plain)(r)); err != nil {
		return err
	}
	r.DefaultRole.Name = cmp.Or(r.DefaultRole.Name, "default-roles-"+strings.ToLower(r.Realm))
	for i := range r.ClientScopes {
		r.ClientScopes[i].Protocol = cmp.Or(r.ClientScopes[i].Protocol, "openid-connect")
	}
	for i := range r.Clients {
		if c := &r.Clients[i]; c.DefaultClientScopes == nil && c.OptionalClientScopes == nil {
			c.DefaultClientScopes = r.DefaultDefaultClientScopes
			c.OptionalClientScopes = r.DefaultOptionalClientScopes
		}
	}
	return nil
}

// UnmarshalJSON reads a client and fills in its defaults. Some of them depend on other members.
func (c *realmClient) UnmarshalJSON(text []byte) error {
	type plain realmClient
	var given plain
	if err := json.Unmarshal(text, &given); err != nil {
		return err
	}
	*c = realmClient{Enabled: true, StandardFlowEnabled: len(given.RedirectURIs) > 0, FullScopeAllowed: !given.ConsentRequired}
	return json.Unmarshal(text, (*plain)(c))
}

// UnmarshalJSON reads a user. A user without the member enabled is disabled, as in Keycloak.
func (u *realmUser) UnmarshalJSON(text []byte) error {
	type plain realmUser
	err := json.Unmarshal(text, (*plain)(u))
	for i, path := range u.Groups {
		u.Groups[i] = absoluteGroupPath(path)
	}
	return err
}

// UnmarshalJSON reads an identity provider, which is enabled by default.
func (p *realmProvider) UnmarshalJSON(text []byte) error {
	type plain realmProvider
	*p = realmProvider{Enabled: true}
	return json.Unmarshal(text, (*plain)(p))
}

func absoluteGroupPath(path string) string { return "/" + strings.TrimPrefix(path, "/") }

// settings holds attributes or the configuration of a mapper or provider.
type settings map[string]string

// UnmarshalJSON also accepts numbers and booleans as values.
func (s *settings) UnmarshalJSON(text []byte) error {
	var values map[string]json.RawMessage
	err := json.Unmarshal(text, &values)
	*s = settings{}
	for name, value := range values {
		(*s)[name] = jsonAsText(value)
	}
	return err
}

// attributeValues holds the values of a user's attribute.
type attributeValues []string

// UnmarshalJSON also accepts a single value in place of a list.
func (v *attributeValues) UnmarshalJSON(text []byte) error {
	if text[0] != '[' && string(text) != "null" {
		*v = attributeValues{jsonAsText(text)}
		return nil
	}
	var values []json.RawMessage
	if err := json.Unmarshal(text, &values); err != nil {
		return err
	}
	*v = nil
	for _, value := range values {
		*v = append(*v, jsonAsText(value))
	}
	return nil
}

// jsonAsText returns the content of a JSON string, "" for null, and the JSON text of any other value.
func jsonAsText(value json.RawMessage) (text string) {
	if json.Unmarshal(value, &text) != nil {
		return string(value)
	}
	return text
}

// defineUsedRoles adds the roles that users or groups have but the file does not define.
func (k *converter) defineUsedRoles() {
	define := func(refs []roleRef) {
		for _, ref := range refs {
			if k.definitions[ref] == nil {
				k.definitions[ref] = &realmRole{Name: ref.name}
			}
		}
	}
	for _, refs := range k.groupRoles {
		define(refs)
	}
	for i := range k.realm.Users {
		define(refsOf(k.realm.Users[i].RealmRoles, k.realm.Users[i].ClientRoles))
	}
}
