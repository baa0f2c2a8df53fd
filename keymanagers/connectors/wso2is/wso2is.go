// Package wso2is manages clients and scopes of a WSO2 Identity Server. Versions 5 and 6 need API Manager's
// extension /keymanager-operations. Version 7 is reached through its dynamic client registration, API
// resources and SCIM roles.
package wso2is

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/oidc"
)

// applicationFields returns the settings of a client. The versions differ in the names of the three flags.
func applicationFields(pkce, plainPKCE, public string) []keymanagers.Field {
	return []keymanagers.Field{
		{Name: "ext_application_token_lifetime", Label: "Access tokens without a user", Kind: "number", Unit: "seconds"},
		{Name: "ext_user_token_lifetime", Label: "Access tokens of users", Kind: "number", Unit: "seconds"},
		{Name: "ext_refresh_token_lifetime", Label: "Refresh tokens", Kind: "number", Unit: "seconds"},
		{Name: "ext_id_token_lifetime", Label: "ID tokens", Kind: "number", Unit: "seconds"},
		{Name: pkce, Label: "Require PKCE", Kind: "flag", Default: []string{"false"}},
		{Name: plainPKCE, Label: "Allow plain PKCE", Kind: "flag", Default: []string{"false"}},
		{Name: public, Label: "Public client, without a secret", Kind: "flag", Default: []string{"false"}},
	}
}

// connector holds what all versions share.
type connector struct {
	oidc.Standard
	oidc.Registration
}

// newConnector returns a connector that passes each client through adapt before it sends it.
func newConnector(cfg keymanagers.Config, fields []keymanagers.Field, adapt func(oidc.Metadata)) connector {
	user := oidc.Login{ID: cfg.Settings.Get("Username"), Secret: seal.Secret(cfg.Settings.Get("Password")), Method: oidc.User}
	api := strings.TrimSuffix(cfg.Endpoints.Register, "/")
	return connector{
		Standard: oidc.Standard{Server: oidc.Server{HTTP: cfg.HTTP, Endpoints: cfg.Endpoints}, Login: user},
		Registration: oidc.Registration{
			HTTP: cfg.HTTP, URL: api, ClientURL: func(id string) string { return api + "/" + url.PathEscape(id) },
			Auth: keymanagers.BasicAuth(user.ID, user.Secret.Reveal()), Fields: fields, In: adaptResponse, Out: adapt,
		},
	}
}

// adaptResponse splits WSO2's combined "regexp=(a|b)" redirect URI into separate URIs.
func adaptResponse(m oidc.Metadata) {
	var out []any
	for _, uri := range m.List("redirect_uris") {
		if all, ok := strings.CutPrefix(uri, "regexp=("); ok {
			for _, part := range strings.Split(strings.TrimSuffix(all, ")"), "|") {
				out = append(out, part)
			}
		} else if uri != "" {
			out = append(out, uri)
		}
	}
	m["redirect_uris"] = out
}

// adaptRequest removes response_types, which WSO2 derives from the grant types, and ensures that
// redirect_uris is present.
func adaptRequest(m oidc.Metadata) {
	delete(m, "response_types")
	if m["redirect_uris"] == nil {
		m["redirect_uris"] = []string{}
	}
}

func (c *connector) do(ctx context.Context, method, at string, body, out any) error {
	return c.Server.HTTP.Do(ctx, keymanagers.Call{Method: method, URL: at, Auth: c.Auth, JSON: body}, out)
}

// ProbeConnection checks that the connection's user can read clients.
func (c *connector) ProbeConnection(ctx context.Context) error {
	err := c.do(ctx, http.MethodGet, c.ClientURL("keyraft_asks_whether"), nil, nil)
	if errors.Is(err, keymanagers.ErrNoClient) {
		return nil
	}
	return err
}

// create registers the client with an ID derived from its name.
func (c *connector) create(ctx context.Context, want keymanagers.Client, secrets keymanagers.SecretRotator) (keymanagers.Client, error) {
	client, err := c.EnsureClient(ctx, want, "ext_param_client_id")
	if err == nil && client.Secret == "" && want.Secret == "" { // an existing client at a server that stores only hashed secrets
		return secrets.RotateSecret(ctx, client)
	}
	return client, err
}
