// Package keycloak manages clients and scopes of a Keycloak realm through its admin REST
// API.
package keycloak

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/oidc"
)

// Vendor returns the name, settings and constructor of the Keycloak connector.
func Vendor() keymanagers.Vendor {
	return keymanagers.Vendor{
		Type:        "keycloak",
		DisplayName: "Keycloak",
		ClientID:    oidc.StableID,
		Connection: append([]keymanagers.Field{
			{Name: "client_id", Label: "Client ID", Kind: "text", Required: true, Help: "A confidential client of the realm with service accounts enabled; its service account needs the roles manage-clients and view-clients of realm-management"},
			{Name: "client_secret", Label: "Client secret", Kind: "text", Secret: true},
			{Name: "admin_url", Label: "Admin URL", Kind: "url", Help: "Only if the admin REST API has its own host: https://admin.example.com/admin/realms/REALM"},
		}, keymanagers.PrivateKeyFields()...),
		Reading: keymanagers.Reading{
			ClientClaims:     []string{"azp", "client_id"},
			UserClaims:       []string{"sub", "preferred_username", "username", "email"},
			UserMarks:        []string{"auth_time", "sid", "session_state"},
			ClientMarks:      []string{"preferred_username=service-account-*", "clientHost"},
			AccessTokenMarks: []string{"typ=Bearer", "typ=DPoP"},
		},
		Application:     applicationFields(),
		PrivilegedField: privilegedField,
		Recognises:      func(url string) bool { return realm.MatchString(url) },
		Prototype:       (*Connector)(nil),
		New:             New,
	}
}

func applicationFields() []keymanagers.Field {
	return []keymanagers.Field{
		{
			Name: "token_endpoint_auth_method", Label: "Client authentication", Kind: "select", Default: []string{"client_secret_basic"},
			Values: []string{"client_secret_basic", "client_secret_post", "client_secret_jwt", "private_key_jwt", "tls_client_auth", "none"},
		},
		{Name: "tls_client_certificate_bound_access_tokens", Label: "Bind tokens to the client's certificate", Kind: "flag", Default: []string{"false"}},
		{Name: "jwks_uri", Label: "Key set URL", Kind: "url", Help: "The application's public keys, for private_key_jwt"},
		{Name: skipConsent, Label: "Don't ask users for consent", Kind: "flag"}, // no default, so that a mapped client keeps its own
	}
}

// realm matches a Keycloak realm URL, including the /auth prefix of older releases.
var realm = regexp.MustCompile(`^(https?://[^/]+(?:/[^?#]*)?)/realms/([^/?#]+)`)

// Connector manages the clients of a Keycloak realm and is safe for concurrent use. A client's ID is derived
// from its name, so a retried Create finds the same client.
//
// It does not use Keycloak's client registration service. That service enables the code flow for clients that
// want only client credentials, and fails for clients that it did not create.
type Connector struct {
	oidc.Standard
	access keymanagers.Auth
	admin  string // https://host/admin/realms/REALM
}

// The optional interfaces that Connector implements in addition to oidc.Standard.
var (
	_ keymanagers.SecretRotator  = (*Connector)(nil)
	_ keymanagers.ScopeRegistrar = (*Connector)(nil)
	_ keymanagers.Preparer       = (*Connector)(nil)
	_ keymanagers.Lister         = (*Connector)(nil)
	_ keymanagers.Prober         = (*Connector)(nil)
)

// New returns a Keycloak connector. It extracts the realm from the URLs in cfg.
func New(cfg keymanagers.Config) (keymanagers.Connector, error) {
	e := cfg.Endpoints
	at := realm.FindStringSubmatch(cmp.Or(cfg.Issuer, e.Token, e.Register))
	if at == nil {
		return nil, validation.Errorf("issuer", "it must be a realm, such as https://host/realms/REALM; import the realm's well-known URL")
	}
	e.Token = cmp.Or(e.Token, at[0]+"/protocol/openid-connect/token")
	c := &Connector{
		Standard: oidc.Standard{
			Server: oidc.Server{HTTP: cfg.HTTP, Endpoints: e},
			Login:  oidc.OwnLogin(cfg, "client_id", "client_secret"),
		},
		admin: strings.TrimSuffix(cmp.Or(cfg.Settings.Get("admin_url"), at[1]+"/admin/realms/"+at[2]), "/"),
	}
	c.access = c.Server.TokenAuth(c.Login, nil, nil)
	return c, c.Login.RequireProof("client_secret")
}

func (c *Connector) do(ctx context.Context, method, path string, body, out any) error {
	return c.Server.HTTP.Do(ctx, keymanagers.Call{Method: method, URL: c.admin + path, Auth: c.access, JSON: body}, out)
}

// Create creates the client, or completes the client from an earlier attempt.
func (c *Connector) Create(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	if want.ID == "" {
		if err := c.checkScopesExist(ctx, want.Scopes); err != nil {
			return keymanagers.Client{}, err
		}
		want.ID = oidc.StableID(want.Name)
		ask, err := describe(want, &representation{})
		if err != nil {
			return keymanagers.Client{}, err
		}
		ask.Description = mark
		ask.Protocol = "openid-connect"
		ask.WebOrigins = []string{"+"} // follows the redirect URIs; by default, the origins of removed ones would stay
		// Keycloak allows introspection only by clients in a token's audience.
		ask.Mappers = []mapper{audienceMapper("keyraft", "included.client.audience", c.Login.ID)}
		if err := c.do(ctx, http.MethodPost, "/clients", ask, nil); err != nil && !isConflict(err) {
			return keymanagers.Client{}, err
		}
	}
	client, _, err := c.updateClient(ctx, want)
	return client, err
}

// isConflict reports whether err is an HTTP 409, which means that the object already exists.
func isConflict(err error) bool {
	return keymanagers.HasStatus(err, http.StatusConflict)
}

// Read returns the client from Keycloak.
func (c *Connector) Read(ctx context.Context, client keymanagers.Client) (keymanagers.Client, error) {
	current, err := c.findClient(ctx, client.ID)
	if err != nil {
		return keymanagers.Client{}, err
	}
	return current.toClient(), nil
}

// findClient looks up a client by its OAuth client ID, which differs from the admin API's internal ID.
func (c *Connector) findClient(ctx context.Context, id string) (*representation, error) {
	var found []representation
	if err := c.do(ctx, http.MethodGet, "/clients?clientId="+url.QueryEscape(id), nil, &found); err != nil {
		return nil, err
	}
	for i := range found {
		if found[i].ClientID == id && found[i].ID != "" {
			return &found[i], nil
		}
	}
	return nil, c.Server.HTTP.NoClient(id)
}

// Update changes the client fields that Keyraft manages. It returns a secret only if it is new, although
// Keycloak's API always includes the secret.
func (c *Connector) Update(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	client, before, err := c.updateClient(ctx, want)
	if client.Secret == before {
		client.Secret = ""
	}
	return client, err
}

// updateClient updates a client. It returns the client with its current secret, and the previous secret. It removes scopes first
// and adds them last, so that a failure never leaves the old grant types with new scopes, or the new ones with old scopes.
func (c *Connector) updateClient(ctx context.Context, want keymanagers.Client) (client keymanagers.Client, before seal.Secret, err error) {
	current, err := c.findClient(ctx, want.ID)
	if err != nil {
		return keymanagers.Client{}, "", err
	}
	next, err := describe(want, current)
	if err != nil {
		return keymanagers.Client{}, "", err
	}
	surplus, missing, err := c.planOptionalScopes(ctx, current.Optional, want.Scopes)
	if err != nil {
		return keymanagers.Client{}, "", err
	}

	at := "/clients/" + url.PathEscape(current.ID)
	if err := c.changeOptionalScopes(ctx, http.MethodDelete, at, surplus); err != nil {
		return keymanagers.Client{}, "", err
	}
	if err := c.do(ctx, http.MethodPut, at, next, nil); err != nil {
		return keymanagers.Client{}, "", err
	}
	if err := c.changeOptionalScopes(ctx, http.MethodPut, at, missing); err != nil {
		return keymanagers.Client{}, "", err
	}

	client, err = c.Read(ctx, want)
	// What is left beside the wanted scopes are the realm's defaults. Every client has them, so they say nothing about this one.
	client.Scopes = slices.DeleteFunc(client.Scopes, func(name string) bool { return !slices.Contains(want.Scopes, name) })
	return client, current.Secret, err
}

// Delete removes the client.
func (c *Connector) Delete(ctx context.Context, client keymanagers.Client) error {
	current, err := c.findClient(ctx, client.ID)
	if errors.Is(err, keymanagers.ErrNoClient) {
		return nil
	}
	if err != nil {
		return err
	}

	err = c.do(ctx, http.MethodDelete, "/clients/"+url.PathEscape(current.ID), nil, nil)
	if errors.Is(err, keymanagers.ErrNoClient) {
		return nil
	}
	return err
}

// RotateSecret has Keycloak generate a new secret. The old secret becomes invalid immediately, unless a realm
// policy retains it.
func (c *Connector) RotateSecret(ctx context.Context, client keymanagers.Client) (keymanagers.Client, error) {
	current, err := c.findClient(ctx, client.ID)
	if err != nil {
		return keymanagers.Client{}, err
	}
	var resp struct{ Value seal.Secret }
	if err := c.do(ctx, http.MethodPost, "/clients/"+url.PathEscape(current.ID)+"/client-secret", nil, &resp); err != nil {
		return keymanagers.Client{}, err
	}
	if resp.Value == "" {
		return keymanagers.Client{}, c.Server.HTTP.BadResponse("it created a secret but did not return it")
	}
	client.Secret = resp.Value
	return client, nil
}

// List calls fn for each client that Keyraft created.
func (c *Connector) List(ctx context.Context, fn func(keymanagers.Client) error) error {
	const page = 100
	for first := 0; ; first += page {
		var found []representation
		if err := c.do(ctx, http.MethodGet, "/clients?first="+strconv.Itoa(first)+"&max="+strconv.Itoa(page), nil, &found); err != nil {
			return err
		}
		for _, item := range found {
			if item.Description != mark {
				continue
			}
			if err := fn(keymanagers.Client{ID: item.ClientID, Name: item.Name}); err != nil {
				return err
			}
		}
		if len(found) < page {
			return nil
		}
	}
}

// ProbeConnection checks that the connection's credentials can list clients.
func (c *Connector) ProbeConnection(ctx context.Context) error {
	return c.do(ctx, http.MethodGet, "/clients?max=1", nil, nil)
}
