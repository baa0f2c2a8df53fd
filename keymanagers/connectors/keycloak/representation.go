package keycloak

import (
	"slices"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/keymanagers"
)

// representation holds the fields of a Keycloak client that Keyraft manages.
type representation struct {
	ID            string            `json:"id,omitempty"`
	ClientID      string            `json:"clientId"`
	Name          string            `json:"name,omitempty"` // "" leaves it unchanged
	Description   string            `json:"description,omitempty"`
	Protocol      string            `json:"protocol,omitempty"`
	Secret        seal.Secret       `json:"secret,omitempty"` // read-only; Keycloak generates it
	Public        bool              `json:"publicClient"`
	Authenticator string            `json:"clientAuthenticatorType"`
	Code          bool              `json:"standardFlowEnabled"`
	Implicit      bool              `json:"implicitFlowEnabled"`
	Password      bool              `json:"directAccessGrantsEnabled"`
	Credentials   bool              `json:"serviceAccountsEnabled"`
	Consent       bool              `json:"consentRequired"`
	FullScope     bool              `json:"fullScopeAllowed"`
	RedirectURIs  []string          `json:"redirectUris"`
	WebOrigins    []string          `json:"webOrigins,omitempty"`
	Attributes    map[string]string `json:"attributes"`
	Mappers       []mapper          `json:"protocolMappers,omitempty"`
	Optional      []string          `json:"optionalClientScopes,omitempty"`
	Default       []string          `json:"defaultClientScopes,omitempty"` // only read
}

// mapper is a Keycloak protocol mapper, which adds claims to tokens.
type mapper struct {
	Name     string            `json:"name"`
	Protocol string            `json:"protocol"`
	Kind     string            `json:"protocolMapper"`
	Config   map[string]string `json:"config"`
}

// audienceMapper returns a mapper that adds to a token's audience. setting says whether that is a client or any text.
func audienceMapper(name, setting, audience string) mapper {
	return mapper{Name: name, Protocol: "openid-connect", Kind: "oidc-audience-mapper", Config: map[string]string{
		setting: audience, "access.token.claim": "true", "introspection.token.claim": "true",
	}}
}

// mark is the description that identifies clients created by Keyraft.
const mark = "Made by Keyraft"

const (
	deviceGrant   = "urn:ietf:params:oauth:grant-type:device_code"
	cibaGrant     = "urn:openid:params:grant-type:ciba"
	exchangeGrant = "urn:ietf:params:oauth:grant-type:token-exchange"
)

// grants maps grant types to the Keycloak client attributes that enable them.
var grants = map[string]string{
	"refresh_token": "use.refresh.tokens",
	deviceGrant:     "oauth2.device.authorization.grant.enabled",
	cibaGrant:       "oidc.ciba.grant.enabled",
	exchangeGrant:   "standard.token.exchange.enabled",
}

// authenticators maps token_endpoint_auth_method values to Keycloak authenticator types.
var authenticators = map[string]string{
	"": "client-secret", "client_secret_basic": "client-secret", "client_secret_post": "client-secret", "none": "client-secret",
	"client_secret_jwt": "client-secret-jwt", "private_key_jwt": "client-jwt", "tls_client_auth": "client-x509",
}

// bound is the Keycloak client attribute that enables certificate-bound access tokens (RFC 8705).
const bound = "tls.client.certificate.bound.access.tokens"

// describe returns what to send so that the client current becomes c. It names every attribute that Keyraft manages, because
// Keycloak keeps those that are left out.
func describe(c keymanagers.Client, current *representation) (*representation, error) {
	method := c.Settings.Get("token_endpoint_auth_method")
	r := &representation{
		ClientID: c.ID, Name: c.Name, Public: isPublic(c), Authenticator: authenticators[method],
		RedirectURIs: append([]string{}, c.RedirectURIs...), Code: slices.Contains(c.GrantTypes, "authorization_code"),
		Implicit: slices.Contains(c.GrantTypes, "implicit"), Password: slices.Contains(c.GrantTypes, "password"),
		Credentials: slices.Contains(c.GrantTypes, "client_credentials"),
		Attributes:  map[string]string{},
	}
	for grant, attribute := range grants {
		r.Attributes[attribute] = formatBool(slices.Contains(c.GrantTypes, grant))
	}
	r.Attributes[bound] = formatBool(c.Settings.Get("tls_client_certificate_bound_access_tokens") == "true")
	keys := c.Settings.Get("jwks_uri")
	r.Attributes["use.jwks.url"], r.Attributes["jwks.url"] = formatBool(keys != ""), keys
	return r, r.protectUsers(c, current)
}

func formatBool(v bool) string {
	if v {
		return "true"
	}
	return "false"
}

func (r *representation) toClient() keymanagers.Client {
	c := keymanagers.Client{
		ID: r.ClientID, Secret: r.Secret, Name: r.Name, RedirectURIs: r.RedirectURIs, Scopes: r.Optional, Settings: keymanagers.Settings{},
		GrantTypes: []string{},
	}

	for _, g := range []struct {
		name string
		has  bool
	}{{"authorization_code", r.Code}, {"implicit", r.Implicit}, {"password", r.Password}, {"client_credentials", r.Credentials}} {
		if g.has {
			c.GrantTypes = append(c.GrantTypes, g.name)
		}
	}
	for grant, attribute := range grants {
		if r.Attributes[attribute] == "true" {
			c.GrantTypes = append(c.GrantTypes, grant)
		}
	}
	slices.Sort(c.GrantTypes)

	if r.Public {
		c.Settings["token_endpoint_auth_method"] = []string{"none"}
	}
	if v := r.Attributes[bound]; v != "" {
		c.Settings["tls_client_certificate_bound_access_tokens"] = []string{v}
	}
	if r.Authenticator != authenticators[""] { // client-secret maps to several methods, so it is skipped
		for method, authenticator := range authenticators {
			if authenticator == r.Authenticator {
				c.Settings["token_endpoint_auth_method"] = []string{method}
			}
		}
	}
	if at := r.Attributes["jwks.url"]; at != "" && r.Attributes["use.jwks.url"] == "true" {
		c.Settings["jwks_uri"] = []string{at}
	}
	return c
}
