// Package oidc manages clients at any authorization server that supports standard registration (RFC 7591,
// 7592), introspection (RFC 7662) and revocation (RFC 7009). The endpoints come from the discovery document.
// Other connectors reuse its Server and Metadata types.
package oidc

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/keymanagers"
)

// Vendor returns the name, settings and constructor of the generic OpenID Connect connector.
func Vendor() keymanagers.Vendor {
	return keymanagers.Vendor{
		Type:        "oidc",
		DisplayName: "OpenID Connect (any server)",
		Connection: []keymanagers.Field{
			{Name: "client_id", Label: "Client ID", Kind: "text", Help: "Keyraft's own client at the server: it introspects tokens, and registers clients if no initial access token is set"},
			{Name: "client_secret", Label: "Client secret", Kind: "text", Secret: true},
			{Name: "initial_access_token", Label: "Initial access token", Kind: "text", Secret: true, Help: "Allows registering clients (RFC 7591); leave it empty where the server asks for none"},
			{Name: "registration_scope", Label: "Scope for registration", Kind: "text", Help: "The scope needed to register clients, if the server requires one"},
		},
		Application: ApplicationFields(),
		IsPrivilegedScope: func(connection keymanagers.Settings, scope string) bool {
			return slices.Contains(strings.Fields(connection.Get("registration_scope")), scope)
		},
		Prototype: (*Connector)(nil),
		New: func(c keymanagers.Config) (keymanagers.Connector, error) {
			return New(c, strings.Fields(c.Settings.Get("registration_scope")), ApplicationFields()), nil
		},
	}
}

// ApplicationFields returns the client settings that a developer may set at any standard server.
func ApplicationFields() []keymanagers.Field {
	return []keymanagers.Field{
		{
			Name: "token_endpoint_auth_method", Label: "Client authentication", Kind: "select", Default: []string{"client_secret_basic"},
			Values: []string{"client_secret_basic", "client_secret_post", "private_key_jwt", "none"}, Help: "How the application authenticates; none is for applications that can't keep a secret",
		},
		{Name: "application_type", Label: "Application type", Kind: "select", Default: []string{"web"}, Values: []string{"web", "native"}},
		{Name: "jwks_uri", Label: "Key set URL", Kind: "url", Help: "The application's public keys, for private_key_jwt"},
	}
}

// Connector manages OAuth clients at a server that supports RFC 7591 and RFC 7592. These standards have no
// lookup by name, so if the response to Create is lost, the new client is orphaned. If Create is given the ID
// of an existing client, it updates that client. Connector is safe for concurrent use.
type Connector struct {
	Standard
	register keymanagers.Auth // nil: registration is open
	fields   []keymanagers.Field
}

var _ keymanagers.Prober = (*Connector)(nil) // in addition to the interfaces of Standard

// New returns a generic OpenID Connect connector. It does not contact the key manager. The connector requests
// `scopes` for the access token with which it registers clients. `fields` lists the client settings that
// developers can set at this type of key manager.
func New(cfg keymanagers.Config, scopes []string, fields []keymanagers.Field) *Connector {
	c := &Connector{fields: fields, Standard: Standard{
		Server: Server{HTTP: cfg.HTTP, Endpoints: cfg.Endpoints},
		Login:  Login{ID: cfg.Settings.Get("client_id"), Secret: seal.Secret(cfg.Settings.Get("client_secret"))},
	}}
	switch token := cfg.Settings.Get("initial_access_token"); {
	case token != "":
		c.register = keymanagers.BearerAuth(token)
	case c.Login.ID != "":
		c.register = c.Server.TokenAuth(c.Login, scopes, nil)
	}
	return c
}

// Keys in Client.Management: the RFC 7592 URI and token of a client.
const (
	clientURIField   = "registration_client_uri"
	accessTokenField = "registration_access_token"
)

// Create registers a client (RFC 7591 §3.1).
func (c *Connector) Create(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	if want.ID != "" { // created by an earlier attempt
		client, err := c.Update(ctx, want)
		if !errors.Is(err, keymanagers.ErrNoClient) {
			return client, err
		}
	}
	if c.Server.Endpoints.Register == "" {
		return keymanagers.Client{}, missingEndpoint("register")
	}
	ask := Metadata{}
	ask.Describe(want, c.fields)
	call := keymanagers.Call{Method: http.MethodPost, URL: c.Server.Endpoints.Register, Auth: c.register, JSON: ask}
	return c.call(ctx, call, keymanagers.Client{})
}

// Read returns the client from the server (RFC 7592 §2.1). Some servers rotate the registration access token
// on a read, so the caller must store the result's Management field, which holds that token.
func (c *Connector) Read(ctx context.Context, client keymanagers.Client) (keymanagers.Client, error) {
	call, err := c.managementCall(http.MethodGet, client)
	if err != nil {
		return keymanagers.Client{}, err
	}
	return c.call(ctx, call, client)
}

// Update changes the client fields that Keyraft manages and resends the rest (RFC 7592 §2.2). Even if the
// write fails, the caller must store the result's Management field (the registration access token).
func (c *Connector) Update(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	call, err := c.managementCall(http.MethodGet, want)
	if err != nil {
		return keymanagers.Client{}, err
	}
	current, err := c.read(ctx, call, want)
	if err != nil {
		return keymanagers.Client{}, err
	}
	want.Management = c.mergeManagement(current, want.Management)
	for _, server := range []string{accessTokenField, clientURIField, "client_secret_expires_at", "client_id_issued_at"} {
		delete(current, server) // the request must not have them
	}
	current.Describe(want, c.fields)
	if call, err = c.managementCall(http.MethodPut, want); err != nil {
		return keymanagers.Client{}, err
	}
	call.JSON = current
	client, err := c.call(ctx, call, want)
	if err != nil {
		return keymanagers.Client{ID: want.ID, Management: want.Management}, err
	}
	return client, nil
}

// Delete removes the client (RFC 7592 §2.3).
func (c *Connector) Delete(ctx context.Context, client keymanagers.Client) error {
	call, err := c.managementCall(http.MethodDelete, client)
	if err != nil {
		return err
	}
	if err := asNoClient(client, c.Server.HTTP.Do(ctx, call, nil)); !errors.Is(err, keymanagers.ErrNoClient) {
		return err
	}
	return nil
}

// managementCall builds an RFC 7592 request for one client. Without a registration access token it uses the
// registration credentials, which many servers accept.
func (c *Connector) managementCall(method string, client keymanagers.Client) (keymanagers.Call, error) {
	if c.Server.Endpoints.Register == "" {
		return keymanagers.Call{}, missingEndpoint("register")
	}
	call := keymanagers.Call{Method: method, URL: client.Management[clientURIField], Auth: c.register}
	if call.URL == "" {
		call.URL = c.Server.Endpoints.Register + "/" + url.PathEscape(client.ID)
	}
	if token := client.Management[accessTokenField]; token != "" {
		call.Auth = keymanagers.BearerAuth(token)
	}
	return call, nil
}

// read sends a request and checks that the response describes the expected client.
func (c *Connector) read(ctx context.Context, call keymanagers.Call, client keymanagers.Client) (Metadata, error) {
	answer := Metadata{}
	if err := c.Server.HTTP.Do(ctx, call, &answer); err != nil {
		return nil, asNoClient(client, err)
	}
	if id := answer.GetString("client_id"); id == "" || client.ID != "" && id != client.ID {
		return nil, c.Server.HTTP.BadResponse("it answered with another client than the one that was asked for")
	}
	return answer, nil
}

// asNoClient converts err to ErrNoClient if it is a 401 response to the client's registration access token.
// RFC 7592 §2 reports deleted clients this way. Other errors are returned unchanged.
func asNoClient(client keymanagers.Client, err error) error {
	refusal := new(keymanagers.Error)
	if client.Management[accessTokenField] == "" || !errors.As(err, &refusal) || refusal.Status != http.StatusUnauthorized {
		return err
	}
	missing := *refusal
	missing.Kind = keymanagers.ErrNoClient
	return &missing
}

func (c *Connector) call(ctx context.Context, call keymanagers.Call, client keymanagers.Client) (keymanagers.Client, error) {
	answer, err := c.read(ctx, call, client)
	if err != nil {
		return keymanagers.Client{}, err
	}
	newClient := answer.ToClient(c.fields)
	newClient.Management = c.mergeManagement(answer, client.Management)
	return newClient, nil
}

// mergeManagement returns a copy of old with the registration access token and client URI from a response
// (RFC 7592). It ignores a URI whose origin differs from the registration endpoint's.
func (c *Connector) mergeManagement(answer Metadata, old map[string]string) map[string]string {
	out := maps.Clone(old)
	if out == nil {
		out = map[string]string{}
	}
	if token := answer.GetString(accessTokenField); token != "" {
		out[accessTokenField] = token
	}
	if at := answer.GetString(clientURIField); keymanagers.SameOrigin(at, c.Server.Endpoints.Register) {
		out[clientURIField] = at
	}
	return out
}

// ProbeConnection checks the connection's client credentials, if there are any.
func (c *Connector) ProbeConnection(ctx context.Context) error {
	if c.Login.ID == "" {
		return keymanagers.ErrNotTested // credentials cannot be tested without registering a client
	}
	return c.Server.ProbeLogin(ctx, c.Login)
}
