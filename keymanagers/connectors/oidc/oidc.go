// Package oidc manages clients at any authorization server that supports standard registration (RFC 7591,
// 7592), introspection (RFC 7662) and revocation (RFC 7009). The endpoints come from the discovery document.
// Other connectors reuse its Server and Metadata types.
package oidc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
)

// Vendor returns the name, settings and constructor of the generic OpenID Connect connector.
func Vendor() keymanagers.Vendor {
	return keymanagers.Vendor{
		Type:        "oidc",
		DisplayName: "OpenID Connect (any server)",
		Connection: append([]keymanagers.Field{
			{Name: "client_id", Label: "Client ID", Kind: "text", Help: "Keyraft's own client at the server: it introspects tokens, and registers clients if no initial access token is set"},
			{Name: "client_secret", Label: "Client secret", Kind: "text", Secret: true},
			{Name: "initial_access_token", Label: "Initial access token", Kind: "text", Secret: true, Help: "Allows registering clients (RFC 7591); leave it empty where the server asks for none"},
			{Name: "registration_scope", Label: "Scope for registration", Kind: "text", Help: "The scope needed to register clients, if the server requires one"},
			{Name: "open_registration", Label: "Open registration", Kind: "flag", Help: "Registers clients without credentials, for a server that refuses them there"},
			{Name: "introspection_scope", Label: "Scope for introspection", Kind: "text", Help: "Keyraft's client gets a token with this scope and introspects with it, for a server that shows a client only its own tokens"},
			{Name: "introspection_token", Label: "Token for introspection", Kind: "text", Secret: true, Help: "A bearer token to introspect with, in place of Keyraft's client"},
			{
				Name: "token_endpoint_auth_method", Label: "Client authentication", Kind: "select",
				Values: []string{"client_secret_basic", "client_secret_post"}, Help: "Where Keyraft's client and new keys send their secret; by default in the header",
			},
			{Name: addScopesField, Label: "Add the scopes of subscriptions", Kind: "flag", Help: "For a server that limits a client to its registered scopes, and keeps its secret in an update"},
			{Name: registrationMembersField, Label: "Further members of a registration", Kind: "text", Help: "A JSON object that every client is registered with, such as the audience that Ory Hydra wants"},
			{
				Name: keymanagers.TokenParametersField, Label: "Further parameters of a token request", Kind: "text",
				Help: "Written as a form, such as audience=https://api.example; developers see them, and must send them too",
			},
		}, keymanagers.PrivateKeyFields()...),
		Application: ApplicationFields(),
		IsPrivilegedScope: func(connection keymanagers.Settings, scope string) bool {
			return slices.Contains(strings.Fields(connection.Get("registration_scope")+" "+connection.Get("introspection_scope")), scope)
		},
		AddsScopesByUpdate: func(connection keymanagers.Settings) bool { return connection.Get(addScopesField) == "true" },

		Remedies:         remedies,
		AudienceRemedies: audienceRemedies,
		Prototype:        (*Connector)(nil),
		New: func(c keymanagers.Config) (keymanagers.Connector, error) {
			if err := checkSettings(c.Settings); err != nil {
				return nil, err
			}
			members, err := parseRegistrationMembers(c.Settings)
			if err != nil {
				return nil, err
			}
			parameters, err := parseTokenParameters(c.Settings)
			if err != nil {
				return nil, err
			}

			connector := New(c, strings.Fields(c.Settings.Get("registration_scope")), ApplicationFields())
			connector.members = members
			connector.Parameters = parameters
			return connector, nil
		},
	}
}

// checkSettings refuses the connection settings that would have no effect.
func checkSettings(s keymanagers.Settings) error {
	for _, name := range []string{"client_secret", "private_key", "registration_scope", "introspection_scope"} {
		if s.Get(name) != "" && s.Get("client_id") == "" {
			return validation.Errorf("connection.client_id", "%s is for Keyraft's own client at the server, so give its ID too", name)
		}
	}
	switch {
	case s.Get("open_registration") == "true" && s.Get("initial_access_token")+s.Get("registration_scope") != "":
		return validation.Errorf("connection.open_registration", "it sends no credentials; remove initial_access_token and registration_scope, or turn it off")
	case s.Get("introspection_token") != "" && s.Get("introspection_scope") != "":
		return validation.Errorf("connection.introspection_token", "give either this token or introspection_scope")
	}
	return nil
}

// remedies implements keymanagers.Vendor.Remedies. A scope is tried only if its name says what it is for.
func remedies(step string, scopes []string) (all []keymanagers.Settings) {
	tryScopes := func(field, word string) {
		if i := slices.IndexFunc(scopes, func(scope string) bool { return strings.Contains(scope, word) }); i >= 0 {
			all = append(all, keymanagers.Settings{field: {scopes[i]}})
		}
	}
	switch step {
	case keymanagers.StepCredentials:
		all = append(all, keymanagers.Settings{"token_endpoint_auth_method": {"client_secret_post"}})
	case keymanagers.StepRegistration:
		tryScopes("registration_scope", "regist")
		all = append(all, keymanagers.Settings{"open_registration": {"true"}})
		all = append(all, keymanagers.Settings{"registration_scope": {"client.create"}}) // Spring Authorization Server
	case keymanagers.StepIntrospection:
		tryScopes("introspection_scope", "introspect")
	}
	return all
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
	register   keymanagers.Auth // nil: registration is open
	introspect keymanagers.Auth // nil: with Login
	fields     []keymanagers.Field
	members    Metadata // that every client gets
}

var _ keymanagers.Prober = (*Connector)(nil) // in addition to the interfaces of Standard

// New returns a generic OpenID Connect connector. It does not contact the key manager. The connector requests
// `scopes` for the access token with which it registers clients. `fields` lists the client settings that
// developers can set at this type of key manager.
func New(cfg keymanagers.Config, scopes []string, fields []keymanagers.Field) *Connector {
	c := &Connector{fields: fields, Standard: Standard{
		Server: Server{HTTP: cfg.HTTP, Endpoints: cfg.Endpoints},
		Login:  OwnLogin(cfg, "client_id", "client_secret"),
	}}
	if token := cfg.Settings.Get("introspection_token"); token != "" {
		c.introspect = keymanagers.BearerAuth(token)
	} else if scope := cfg.Settings.Get("introspection_scope"); scope != "" {
		c.introspect = c.Server.TokenAuth(c.Login, strings.Fields(scope), nil)
	}
	switch token := cfg.Settings.Get("initial_access_token"); {
	case cfg.Settings.Get("open_registration") == "true":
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
	maps.Copy(ask, c.members)
	call := keymanagers.Call{Method: http.MethodPost, URL: c.Server.Endpoints.Register, Auth: c.register}
	client, err := c.write(ctx, call, ask, keymanagers.Client{})
	client.Unmanaged = err == nil && client.Management[clientURIField] == ""
	return client, err
}

// write sends a client's metadata. Servers disagree about a client without redirect URIs: some need empty lists,
// because a missing response_types means "code" (RFC 7591 §2), some refuse them, and some always want a URI. So after
// a refusal it tries the next form.
func (c *Connector) write(ctx context.Context, call keymanagers.Call, ask Metadata, client keymanagers.Client) (keymanagers.Client, error) {
	short := maps.Clone(ask)
	maps.DeleteFunc(short, func(_ string, value any) bool {
		list, ok := value.([]string)
		return ok && len(list) == 0
	})
	forms := []Metadata{ask}
	if len(short) < len(ask) {
		forms = append(forms, short)
	}
	if short["redirect_uris"] == nil {
		withURI := maps.Clone(short)
		withURI["redirect_uris"] = []string{keymanagers.UnusedRedirectURI}
		forms = append(forms, withURI)
	}

	var refusal *keymanagers.Error
	for _, call.JSON = range forms {
		answer, err := c.call(ctx, call, client)
		next, ok := errors.AsType[*keymanagers.Error](err)
		switch {
		case !ok || !errors.Is(err, keymanagers.ErrRefused):
			if ok && refusal != nil { // the refusal may have used up the initial access token
				next.Detail += " (after it had refused another form: " + refusal.Detail + ")"
			}
			return answer, err
		case refusal == nil:
			refusal = next
		case !strings.Contains(refusal.Detail, next.Detail):
			refusal.Detail += "; in another form: " + next.Detail
		}
	}
	return keymanagers.Client{}, refusal
}

// Read returns the client from the server (RFC 7592 §2.1). Some servers rotate the registration access token
// on a read, so the caller must store the result's Management field, which holds that token.
func (c *Connector) Read(ctx context.Context, client keymanagers.Client) (keymanagers.Client, error) {
	call, err := c.managementCall(http.MethodGet, client)
	if err != nil {
		return keymanagers.Client{}, err
	}

	found, err := c.call(ctx, call, client)
	guessed := client.Management[clientURIField] == ""
	if guessed && (errors.Is(err, keymanagers.ErrRefused) || errors.Is(err, keymanagers.ErrBadResponse)) {
		err = fmt.Errorf("%w: %w", keymanagers.ErrUnmanaged, err) // the address may belong to something else
	}
	return found, err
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
	before := current.ToClient(nil) // the read may have brought a new secret
	for _, server := range []string{accessTokenField, clientURIField, "client_secret_expires_at", "client_id_issued_at"} {
		delete(current, server) // the request must not have them
	}
	current.Describe(want, c.fields)
	if !want.Mapped {
		maps.Copy(current, c.members)
	}

	if call, err = c.managementCall(http.MethodPut, want); err != nil {
		return keymanagers.Client{}, err
	}
	call.Once = true // if it replaces the token, the repetition of a lost write would look like a refusal
	client, err := c.write(ctx, call, current, want)
	if err != nil {
		client = keymanagers.Client{ID: want.ID, Management: want.Management}
	}
	if client.Secret == "" {
		client.Secret = before.Secret
		client.ExpiresAt = before.ExpiresAt
	}
	return client, err
}

// Delete removes the client (RFC 7592 §2.3).
func (c *Connector) Delete(ctx context.Context, client keymanagers.Client) error {
	call, err := c.managementCall(http.MethodDelete, client)
	if err != nil {
		return err
	}
	return asUnmanaged(c.Server.HTTP.Do(ctx, call, nil))
}

// managementCall builds an RFC 7592 request for one client. Without a registration access token it uses the
// registration credentials, which many servers accept.
func (c *Connector) managementCall(method string, client keymanagers.Client) (keymanagers.Call, error) {
	if c.Server.Endpoints.Register == "" {
		return keymanagers.Call{}, missingEndpoint("register")
	}
	call := keymanagers.Call{Method: method, URL: client.Management[clientURIField], Auth: c.register}
	if call.URL == "" {
		call.URL = strings.TrimSuffix(c.Server.Endpoints.Register, "/") + "/" + url.PathEscape(client.ID)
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
		if client.ID != "" {
			err = asUnmanaged(err)
		}
		return nil, err
	}
	if id := answer.GetString("client_id"); id == "" || client.ID != "" && id != client.ID {
		return nil, c.Server.HTTP.BadResponse("it answered with another client than the one that was asked for")
	}
	return answer, nil
}

// asUnmanaged converts a refused call about one client to ErrUnmanaged. A server answers 401 for a deleted client and
// for an outdated token alike (RFC 7592 §2), and anything for a call that it does not offer.
func asUnmanaged(err error) error {
	refusal, ok := errors.AsType[*keymanagers.Error](err)
	if !ok || !keymanagers.HasStatus(err, http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound,
		http.StatusMethodNotAllowed, http.StatusGone, http.StatusNotImplemented) {
		return err
	}
	unmanaged := *refusal
	unmanaged.Kind = keymanagers.ErrUnmanaged
	return &unmanaged
}

func (c *Connector) call(ctx context.Context, call keymanagers.Call, client keymanagers.Client) (keymanagers.Client, error) {
	answer, err := c.read(ctx, call, client)
	if err != nil {
		return keymanagers.Client{}, err
	}
	newClient := answer.ToClient(c.fields)
	if newClient.GrantTypes != nil { // the answer lists all that was registered (RFC 7591 §3.2.1)
		newClient.RedirectURIs = list(newClient.RedirectURIs)
		newClient.Scopes = list(newClient.Scopes)
	}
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

// IntrospectToken introspects a token with the connection's bearer token, or else with its client.
func (c *Connector) IntrospectToken(ctx context.Context, token string) (keymanagers.Introspection, error) {
	if c.introspect != nil {
		return c.Server.introspectWith(ctx, c.introspect, token)
	}
	return c.Standard.IntrospectToken(ctx, token)
}

// ProbeConnection checks the connection's client credentials, if there are any.
func (c *Connector) ProbeConnection(ctx context.Context) error {
	if c.Login.ID == "" {
		return keymanagers.ErrNotTested // credentials cannot be tested without registering a client
	}
	refusal := c.Server.ProbeLogin(ctx, c.Login)
	if refusal == nil || errors.Is(refusal, keymanagers.ErrUnreachable) {
		return refusal
	}
	own := keymanagers.Client{ // some servers refuse the question about an unknown token
		ID: c.Login.ID, Secret: c.Login.Secret,
		Settings: keymanagers.Settings{"token_endpoint_auth_method": {cmp.Or(c.Login.Method, "client_secret_basic")}},
	}
	if found, _ := keymanagers.TrySecret(ctx, c, own); found == keymanagers.SecretWorks {
		return nil
	}
	return refusal
}
