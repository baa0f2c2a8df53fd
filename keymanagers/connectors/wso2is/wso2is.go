// Package wso2is manages clients of a WSO2 Identity Server 5 or 6 that has the API
// Manager's extension: /keymanager-operations.
package wso2is

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/oidc"
)

// Vendor returns the name, settings and constructor of the WSO2 Identity Server 5 and 6 connector.
func Vendor() keymanagers.Vendor {
	return keymanagers.Vendor{
		Type:        "wso2is",
		DisplayName: "WSO2 Identity Server 5 and 6",
		Connection: []keymanagers.Field{
			{Name: "Username", Label: "User", Kind: "text", Required: true, Help: "An administrator of the tenant, as admin or admin@example.com"},
			{Name: "Password", Label: "Password", Kind: "text", Required: true, Secret: true},
			{Name: "km_admin_as_app_owner", Label: "This user owns the clients", Kind: "flag", Default: []string{"true"}, Help: "Otherwise the server decides; it refuses owners that it doesn't know"},
			{Name: "enable_application_scopes", Label: "Send the scopes of each application", Kind: "flag", Default: []string{"false"}, Help: "Needs a server that knows application_scopes"},
		},
		Application: applicationFields(),
		Prototype:   (*Connector)(nil),
		New:         New,
	}
}

func applicationFields() []keymanagers.Field {
	return []keymanagers.Field{
		{Name: "ext_application_token_lifetime", Label: "Access tokens without a user, seconds", Kind: "number"},
		{Name: "ext_user_token_lifetime", Label: "Access tokens of users, seconds", Kind: "number"},
		{Name: "ext_refresh_token_lifetime", Label: "Refresh tokens, seconds", Kind: "number"},
		{Name: "ext_id_token_lifetime", Label: "ID tokens, seconds", Kind: "number"},
		{Name: "pkceMandatory", Label: "Require PKCE", Kind: "flag", Default: []string{"false"}},
		{Name: "pkceSupportPlain", Label: "Allow plain PKCE", Kind: "flag", Default: []string{"false"}},
		{Name: "bypassClientCredentials", Label: "Public client, without a secret", Kind: "flag", Default: []string{"false"}},
	}
}

// Connector manages clients and scopes of WSO2 Identity Server 5 or 6. It is safe for concurrent use.
type Connector struct {
	oidc.Standard
	oidc.Registration
	scopes string // .../api/identity/oauth2/v1.0/scopes
}

// The optional interfaces that Connector implements in addition to oidc.Standard.
var (
	_ keymanagers.SecretRotator  = (*Connector)(nil)
	_ keymanagers.ScopeRegistrar = (*Connector)(nil)
	_ keymanagers.Prober         = (*Connector)(nil)
)

// New returns a WSO2 connector. It derives the server's base URL from cfg.Endpoints.Register.
func New(cfg keymanagers.Config) (keymanagers.Connector, error) {
	base, _, ok := strings.Cut(cfg.Endpoints.Register, "/keymanager-operations/")
	if !ok {
		return nil, validation.Errorf("endpoints.register", "it must be https://HOST:9443/keymanager-operations/dcr/register, with /t/TENANT after the host for another tenant than carbon.super")
	}
	user := oidc.Login{ID: cfg.Settings.Get("Username"), Secret: seal.Secret(cfg.Settings.Get("Password")), Method: oidc.User}
	api := strings.TrimSuffix(cfg.Endpoints.Register, "/")
	return &Connector{
		Standard: oidc.Standard{Server: oidc.Server{HTTP: cfg.HTTP, Endpoints: cfg.Endpoints}, Login: user},
		Registration: oidc.Registration{
			HTTP: cfg.HTTP, URL: api, ClientURL: func(id string) string { return api + "/" + url.PathEscape(id) },
			Auth: keymanagers.BasicAuth(user.ID, user.Secret.Reveal()), Fields: applicationFields(), In: AdaptResponse,
			Out: func(m oidc.Metadata) {
				AdaptRequest(m)
				if cfg.Settings.Get("km_admin_as_app_owner") != "false" {
					m["ext_application_owner"] = user.ID
				}
				if scope := m.GetString("scope"); scope != "" && cfg.Settings.Get("enable_application_scopes") == "true" {
					m["application_scopes"] = strings.Fields(scope)
				}
				delete(m, "scope")
			},
		},
		scopes: cmp.Or(cfg.Endpoints.Scopes, base+"/api/identity/oauth2/v1.0/scopes"),
	}, nil
}

// AdaptResponse splits WSO2's combined "regexp=(a|b)" redirect URI into separate URIs.
func AdaptResponse(m oidc.Metadata) {
	var out []any
	for _, uri := range m.List("redirect_uris") {
		if all, ok := strings.CutPrefix(uri, "regexp=("); ok {
			for _, one := range strings.Split(strings.TrimSuffix(all, ")"), "|") {
				out = append(out, one)
			}
		} else if uri != "" {
			out = append(out, uri)
		}
	}
	m["redirect_uris"] = out
}

// AdaptRequest removes response_types, which WSO2 derives from the grant types, and ensures that
// redirect_uris is present.
func AdaptRequest(m oidc.Metadata) {
	delete(m, "response_types")
	if m["redirect_uris"] == nil {
		m["redirect_uris"] = []string{}
	}
}

// Create registers the client with an ID derived from its name.
func (c *Connector) Create(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	made, err := c.EnsureClient(ctx, want, "ext_param_client_id")
	if err == nil && made.Secret == "" && want.Secret == "" { // an existing client at a server that stores only hashed secrets
		return c.RotateSecret(ctx, made)
	}
	return made, err
}

// RotateSecret has the server generate a new secret. The old secret becomes invalid immediately.
func (c *Connector) RotateSecret(ctx context.Context, of keymanagers.Client) (keymanagers.Client, error) {
	return c.RegenerateSecret(ctx, of, "/regenerate-consumer-secret")
}

// ProbeConnection checks that the connection's user can read clients.
func (c *Connector) ProbeConnection(ctx context.Context) error {
	err := c.Server.HTTP.Do(ctx, keymanagers.Call{Method: http.MethodGet, URL: c.ClientURL("keyraft_asks_whether"), Auth: c.Auth}, nil)
	if errors.Is(err, keymanagers.ErrNoClient) {
		return nil
	}
	return err
}
