// Package okta manages clients of an Okta organisation through its client registration
// API, and the scopes of one of its custom authorization servers.
package okta

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"slices"

	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/oidc"
)

// Vendor returns the name, settings and constructor of the Okta connector.
func Vendor() keymanagers.Vendor {
	return keymanagers.Vendor{
		Type:        "okta",
		DisplayName: "Okta",
		Connection: append([]keymanagers.Field{
			{Name: "apiKey", Label: "API token", Kind: "text", Secret: true, Help: "Okta console: Security, API, Tokens; its user needs the role of an application administrator. Leave it empty if the client has a private key"},
			{Name: "client_id", Label: "Client ID", Kind: "text", Help: "An application of the type API Services. It introspects tokens, and with a private key also takes the place of the API token"},
			{Name: "client_secret", Label: "Client secret", Kind: "text", Secret: true},
		}, keymanagers.PrivateKeyFields()...),
		Application: applicationFields(),
		// sub is the user's login.
		Reading: keymanagers.Reading{
			ClientClaims: []string{"cid", "client_id"},
			UserClaims:   []string{"sub", "uid", "username", "email"},
			ScopeClaims:  []string{"scp"},
			UserMarks:    []string{"uid", "auth_time"},
		},
		Recognises: host.MatchString,
		Prototype:  (*Connector)(nil),
		New:        New,
	}
}

func applicationFields() []keymanagers.Field {
	return []keymanagers.Field{
		{
			Name: "application_type", Label: "Application type", Kind: "select",
			Values: []string{"web", "native", "service", "browser"}, Fixed: true, Help: "Default: derived from the grant types",
		},
		{
			Name: "response_types", Label: "Response types", Kind: "multiple", Multiple: true,
			Values: []string{"code", "token", "id_token"}, Help: "Default: derived from the grant types",
		},
		{
			Name: "token_endpoint_auth_method", Label: "Client authentication", Kind: "select",
			Default: []string{"client_secret_basic"}, Values: []string{"client_secret_basic", "client_secret_post", "client_secret_jwt"},
		},
	}
}

var (
	host = regexp.MustCompile(`^https://[^/]+\.(okta|oktapreview|okta-emea)\.com(/|$)`)
	// server extracts the origin and the custom authorization server ID from an issuer. Only custom servers
	// have their own scopes.
	server = regexp.MustCompile(`^(https?://[^/]+)(?:/oauth2(?:/([^/?#]+))?)?`)
)

// Connector manages Okta clients and scopes. It is safe for concurrent use.
type Connector struct {
	oidc.Standard
	oidc.Registration
	scopesAuth keymanagers.Auth
	scopes     string // the API of the authorization server's scopes; "" where it has none
	usersAuth  keymanagers.Auth
	users      string // the API of the organisation's users, with a slash at its end
}

// The optional interfaces that Connector implements in addition to oidc.Standard.
var (
	_ keymanagers.SecretRotator  = (*Connector)(nil)
	_ keymanagers.ScopeRegistrar = (*Connector)(nil)
	_ keymanagers.Lister         = (*Connector)(nil)
	_ keymanagers.Prober         = (*Connector)(nil)
)

// New returns an Okta connector. It reads the organisation and authorization server from cfg.Issuer.
func New(cfg keymanagers.Config) (keymanagers.Connector, error) {
	at := server.FindStringSubmatch(cfg.Issuer)
	if at == nil {
		return nil, validation.Errorf("issuer", "it must be https://ORGANISATION.okta.com/oauth2/SERVER; import the authorization server's metadata URL")
	}

	c := &Connector{Standard: oidc.Standard{
		Server: oidc.Server{HTTP: cfg.HTTP, Endpoints: cfg.Endpoints},
		Login:  oidc.OwnLogin(cfg, "client_id", "client_secret"),
	}}
	if at[2] != "" && at[2] != "v1" {
		c.scopes = at[1] + "/api/v1/authorizationServers/" + at[2] + "/scopes"
	}

	api := cmp.Or(cfg.Endpoints.Register, at[1]+"/oauth2/v1/clients")
	c.Registration = oidc.Registration{
		HTTP: cfg.HTTP, URL: api, ClientURLs: func(id string) []string { return []string{api + "/" + url.PathEscape(id)} },
		Auth: keymanagers.StaticAuth("SSWS " + cfg.Settings.Get("apiKey")), Fields: applicationFields(), Out: adaptRequest,
		CheckCredentials: c.ProbeConnection, // its older reference has 401 invalid_client for an unknown client
	}

	c.users = at[1] + "/api/v1/users/"
	c.usersAuth = c.Auth
	if c.scopesAuth = c.Auth; cfg.Settings.Get("apiKey") != "" {
		return c, nil
	}

	if c.Login.ID == "" || c.Login.Key == nil { // Okta gives its own scopes only for private_key_jwt
		return nil, validation.Errorf("connection.apiKey", "an API token is needed, or the client_id and private_key of an application of the type API Services")
	}
	// Only the organisation's own authorization server issues them. Separate tokens let the clients work without the other grants.
	organisation := &oidc.Server{HTTP: cfg.HTTP, Endpoints: keymanagers.Endpoints{Token: at[1] + "/oauth2/v1/token"}}
	c.Auth = organisation.TokenAuth(c.Login, []string{"okta.clients.read", "okta.clients.register", "okta.clients.manage"}, nil)
	c.scopesAuth = organisation.TokenAuth(c.Login, []string{"okta.authorizationServers.manage"}, nil)
	c.usersAuth = organisation.TokenAuth(c.Login, []string{"okta.users.read", "okta.users.manage"}, nil)
	return c, nil
}

// adaptRequest adapts client metadata for Okta: it removes scope and _links, and sets a default
// application_type.
func adaptRequest(m oidc.Metadata) {
	delete(m, "scope")
	delete(m, "_links")
	if m.GetString("application_type") == "" {
		m["application_type"] = typeFor(m.List("grant_types"))
	}
}

// typeFor returns the type of application that may have these grant types.
func typeFor(grants []string) string {
	switch {
	case slices.Contains(grants, "password"):
		return "native"
	case slices.Contains(grants, "authorization_code"):
		return "web"
	case slices.Contains(grants, "implicit"):
		return "browser"
	}
	return "service"
}

// Create creates a client, or updates the client with the same name. Okta itself allows duplicate names.
func (c *Connector) Create(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	if want.ID == "" {
		err := c.searchClients(ctx, "?limit=200&q="+url.QueryEscape(want.Name), func(found keymanagers.Client) error {
			if found.Name == want.Name {
				want.ID = found.ID
				return errFound
			}
			return nil
		})
		switch {
		case errors.Is(err, errFound):
		case err != nil:
			return keymanagers.Client{}, err
		default:
			return c.CreateClient(ctx, want, nil)
		}
	}
	if _, err := c.Update(ctx, want); err != nil {
		return keymanagers.Client{}, err
	}
	return c.RotateSecret(ctx, want) // Okta returns a secret only once, and that response was lost
}

var errFound = errors.New("found")

// RotateSecret has Okta generate a new secret. The old secret becomes invalid immediately.
func (c *Connector) RotateSecret(ctx context.Context, client keymanagers.Client) (keymanagers.Client, error) {
	return c.RegenerateSecret(ctx, client, "/lifecycle/newSecret")
}

// List calls fn for each client of the organisation.
func (c *Connector) List(ctx context.Context, fn func(keymanagers.Client) error) error {
	return c.searchClients(ctx, "?limit=200", fn)
}

func (c *Connector) searchClients(ctx context.Context, query string, fn func(keymanagers.Client) error) error {
	call := keymanagers.Call{Method: http.MethodGet, URL: c.URL + query, Auth: c.Auth}
	return c.Server.HTTP.ReadPages(ctx, call, func(body []byte) (string, error) {
		var page []oidc.Metadata
		if err := json.Unmarshal(body, &page); err != nil {
			return "", err
		}
		for _, item := range page {
			if err := fn(item.ToClient(applicationFields())); err != nil {
				return "", err
			}
		}
		return "", nil
	})
}

// ProbeConnection checks that the API token can list clients.
func (c *Connector) ProbeConnection(ctx context.Context) error {
	return c.Server.HTTP.Do(ctx, keymanagers.Call{Method: http.MethodGet, URL: c.URL + "?limit=1", Auth: c.Auth}, nil)
}
