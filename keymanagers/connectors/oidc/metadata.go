package oidc

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/keymanagers"
)

// Metadata is client metadata (RFC 7591 §2), including any server-specific fields.
type Metadata map[string]any

// Describe writes c's name, grant types, response types, redirect URIs, scopes and vendor-specific settings
// into m. Other entries of m stay unchanged. fields gives the JSON type of each vendor-specific setting.
func (m Metadata) Describe(c keymanagers.Client, fields []keymanagers.Field) {
	for _, f := range fields {
		if values, isNamed := c.Settings[f.Name]; isNamed && len(values) == 0 && !f.Fixed {
			delete(m, f.Name) // the server removes what an update omits (RFC 7592 §2.2)
		}
	}
	if c.Name != "" {
		m["client_name"] = c.Name
	}
	m["grant_types"] = list(c.GrantTypes)
	m["redirect_uris"] = list(c.RedirectURIs)
	m["response_types"] = responseTypes(c.GrantTypes)
	if len(c.Scopes) > 0 {
		m["scope"] = strings.Join(c.Scopes, " ")
	}
	m.Set(c.Settings, fields)
}

// Set copies the non-empty settings into m, each with the JSON type that its entry in fields specifies.
func (m Metadata) Set(settings keymanagers.Settings, fields []keymanagers.Field) {
	for _, f := range fields {
		values := settings[f.Name]
		if len(values) == 0 {
			if _, ok := m[f.Name]; ok || len(f.Default) == 0 {
				continue
			}
			values = f.Default
		}
		switch {
		case f.Multiple:
			m[f.Name] = values
		case f.Kind == "flag":
			m[f.Name] = values[0] == "true"
		case f.Kind == "number":
			m[f.Name] = json.Number(values[0])
		default:
			m[f.Name] = values[0]
		}
	}
}

// responseTypes returns the response types that the grant types require (RFC 7591 §2.1).
func responseTypes(grants []string) []string {
	out := []string{}
	if slices.Contains(grants, "authorization_code") {
		out = append(out, "code")
	}
	if slices.Contains(grants, "implicit") {
		out = append(out, "token")
	}
	return out
}

// list returns a non-nil copy of values, because a server would read JSON null as "unchanged".
func list(values []string) []string { return append([]string{}, values...) }

// ToClient converts a server's client metadata to a keymanagers.Client. A list is nil only if the server has left it out.
func (m Metadata) ToClient(fields []keymanagers.Field) keymanagers.Client {
	c := keymanagers.Client{
		ID: m.GetString("client_id"), Secret: seal.Secret(m.GetString("client_secret")), Name: m.GetString("client_name"),
		GrantTypes: m.List("grant_types"), RedirectURIs: m.List("redirect_uris"), Scopes: strings.Fields(m.GetString("scope")),
		Settings: keymanagers.Settings{},
	}
	if m["scope"] == nil {
		c.Scopes = nil
	}
	for _, f := range fields {
		if values := m.List(f.Name); values != nil {
			c.Settings[f.Name] = values
		}
	}
	if at, err := strconv.ParseInt(m.GetString("client_secret_expires_at"), 10, 64); err == nil && at > 0 {
		c.ExpiresAt = time.Unix(at, 0)
	}
	return c
}

// GetString returns a single-valued field as a string, or "".
func (m Metadata) GetString(name string) string {
	if values := m.List(name); len(values) == 1 {
		return values[0]
	}
	return ""
}

// List returns a field as a list of strings. A single value becomes a one-element list.
func (m Metadata) List(name string) []string {
	switch v := m[name].(type) {
	case nil:
		return nil
	case []string:
		return v
	case []any:
		out := make([]string, 0, len(v))
		for _, item := range v {
			if item != nil { // WSO2 lists a missing redirect URI
				out = append(out, toString(item))
			}
		}
		return out
	default:
		return []string{toString(v)}
	}
}

func toString(v any) string {
	switch v := v.(type) {
	case string:
		return v
	case float64: // encoding/json's type for all numbers; exact up to 2^53
		return strconv.FormatFloat(v, 'f', -1, 64)
	default:
		return fmt.Sprint(v)
	}
}
