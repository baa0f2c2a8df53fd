// Package wso2is manages clients and scopes of a WSO2 Identity Server. Versions 5 and 6 need API Manager's
// extension /keymanager-operations. Version 7 is reached through its dynamic client registration, API
// resources and SCIM roles.
package wso2is

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/oidc"
)

// The two names of a client's token format. Every version reads the older one, unless the newer one is there too.
const (
	tokenType      = "ext_token_type"
	olderTokenType = "token_type_extension"
)

// applicationFields returns the settings of a client. The versions differ in the names of the three flags.
func applicationFields(pkce, plainPKCE, public string) []keymanagers.Field {
	return []keymanagers.Field{
		{Name: "ext_application_token_lifetime", Label: "Access tokens without a user", Kind: "number", Unit: "seconds"},
		{Name: "ext_user_token_lifetime", Label: "Access tokens of users", Kind: "number", Unit: "seconds"},
		{Name: "ext_refresh_token_lifetime", Label: "Refresh tokens", Kind: "number", Unit: "seconds"},
		{Name: "ext_id_token_lifetime", Label: "ID tokens", Kind: "number", Unit: "seconds"},
		{
			Name: tokenType, Also: olderTokenType, Label: "Token format", Kind: "select", Values: []string{"JWT", "Default"},
			Help: "Default is opaque, and needs a token_handling rule at the key manager",
		},
		{Name: pkce, Label: "Require PKCE", Kind: "flag", Default: []string{"false"}},
		{Name: plainPKCE, Label: "Allow plain PKCE", Kind: "flag", Default: []string{"false"}},
		{Name: public, Label: "Public client, without a secret", Kind: "flag", Default: []string{"false"}},
	}
}

// isPrivilegedScope reports whether a scope opens the server's own APIs. SYSTEM stands for all of them.
func isPrivilegedScope(_ keymanagers.Settings, scope string) bool {
	return scope == "SYSTEM" || strings.HasPrefix(scope, "internal_") || strings.HasPrefix(scope, "console:")
}

func passwordField() keymanagers.Field {
	return keymanagers.Field{Name: "Password", Label: "Password", Kind: "text", Secret: true, Help: "Leave it empty if the key manager has a client certificate that may act as this user"}
}

// connector holds what all versions share.
type connector struct {
	oidc.Standard
	oidc.Registration
}

// newConnector returns a connector that passes each client through adapt before it sends it. adminURL is for a GET
// that does not depend on any client.
func newConnector(cfg keymanagers.Config, fields []keymanagers.Field, adminURL string, adapt func(oidc.Metadata)) (*connector, error) {
	user := oidc.Login{ID: cfg.Settings.Get("Username"), Secret: seal.Secret(cfg.Settings.Get("Password")), Method: oidc.User}
	api := strings.TrimSuffix(cfg.Endpoints.Register, "/")
	c := &connector{Registration: oidc.Registration{
		HTTP: cfg.HTTP, URL: api, ClientURLs: func(id string) []string { return clientURLs(api, id) },
		Auth: keymanagers.BasicAuth(user.ID, user.Secret.Reveal()), Fields: fields, In: adaptResponse, Out: adapt,
	}}
	if user.Secret == "" {
		if !cfg.HasCertificate {
			return nil, validation.Errorf("connection.Password", "the user's password is needed, or a client_certificate that may act as the user")
		}
		user.Method = oidc.CertifiedUser
		c.Auth = keymanagers.StaticAuth(user.ID)
		c.AuthHeader = oidc.UserHeader
	}
	c.Standard = oidc.Standard{Server: oidc.Server{HTTP: cfg.HTTP, Endpoints: cfg.Endpoints}, Login: user}
	c.CheckCredentials = func(ctx context.Context) error { return c.checkCredentials(ctx, adminURL) }
	return c, nil
}

func isExtension(register string) bool { return strings.Contains(register, "/keymanager-operations/") }

// clientURLs returns the places of a client. From version 1.2.26, the extension reads the ID in a path as base64url.
func clientURLs(api, id string) []string {
	plain := api + "/" + url.PathEscape(id)
	if !isExtension(api) {
		return []string{plain}
	}
	return []string{api + "/" + encodeID(id), plain}
}

func encodeID(id string) string { return base64.URLEncoding.EncodeToString([]byte(id)) }

// checkCredentials returns nil if the server knows the connection's user. A 403 shows that too.
func (c *connector) checkCredentials(ctx context.Context, adminURL string) error {
	err := c.do(ctx, http.MethodGet, adminURL, nil, nil)
	if errors.Is(err, keymanagers.ErrNoClient) && c.Server.Endpoints.Introspect != "" { // a proxy may hide that API
		err = c.Server.ProbeLogin(ctx, c.Login)
	}
	switch {
	case keymanagers.HasStatus(err, http.StatusForbidden):
		return nil
	case errors.Is(err, keymanagers.ErrNoClient): // it says nothing about a client
		return keymanagers.WithKind(err, keymanagers.ErrBadResponse)
	}
	return err
}

// adaptResponse splits WSO2's combined "regexp=(a|b)" redirect URI into separate URIs.
func adaptResponse(m oidc.Metadata) {
	var out []any
	for _, uri := range m.List("redirect_uris") {
		if all, ok := strings.CutPrefix(uri, "regexp=("); ok {
			for _, part := range strings.Split(strings.TrimSuffix(all, ")"), "|") {
				out = append(out, strings.Replace(part, `\?`, "?", 1))
			}
		} else if uri != "" {
			out = append(out, uri)
		}
	}
	m["redirect_uris"] = out
	m[tokenType] = cmp.Or(m.GetString(tokenType), m.GetString(olderTokenType))
	if m[tokenType] == "" {
		delete(m, tokenType)
	}
}

// adaptRequest removes what the server derives or only tells, because it refuses members that it does not know. A new
// client gets JWTs unless it asks otherwise: the server's own default is opaque.
func adaptRequest(m oidc.Metadata) {
	if format := m.GetString(tokenType); format != "" || isNew(m) {
		m[olderTokenType] = cmp.Or(format, "JWT")
	}
	maps.DeleteFunc(m, func(name string, value any) bool {
		return value == nil || slices.Contains([]string{"response_types", tokenType, "ext_client_secret_description"}, name)
	})
}

func isNew(m oidc.Metadata) bool { return m["client_id"] == nil }

func (c *connector) do(ctx context.Context, method, at string, body, out any) error {
	return c.Server.HTTP.Do(ctx, c.NewCall(method, at, body), out)
}

// ProbeConnection checks that the connection's user can read clients.
func (c *connector) ProbeConnection(ctx context.Context) error {
	_, _, err := c.Find(ctx, "keyraft_asks_whether")
	if errors.Is(err, keymanagers.ErrNoClient) {
		return nil
	}
	return err
}

// create registers the client with an ID derived from its name.
func (c *connector) create(ctx context.Context, want keymanagers.Client, secrets keymanagers.SecretRotator) (keymanagers.Client, error) {
	client, err := c.EnsureClient(ctx, want, "ext_param_client_id")
	if err != nil {
		return client, err
	}
	if client.Secret == "" && want.Secret == "" { // an existing client at a server that stores only hashed secrets
		return secrets.RotateSecret(ctx, client)
	}
	return client, nil
}
