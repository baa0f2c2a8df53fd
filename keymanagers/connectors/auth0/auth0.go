// Package auth0 manages applications of an Auth0 tenant through its Management API, with
// the grants that let them call an API.
package auth0

import (
	"context"
	"encoding/json"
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

// Vendor returns the name, settings and constructor of the Auth0 connector.
func Vendor() keymanagers.Vendor {
	return keymanagers.Vendor{
		Type:        "auth0",
		DisplayName: "Auth0",
		Connection: []keymanagers.Field{
			{Name: "client_id", Label: "Client ID", Kind: "text", Required: true, Help: "A machine-to-machine application that may use the Management API with read, create, update and delete of clients and client_grants, and read and update of client_keys"},
			{Name: "client_secret", Label: "Client secret", Kind: "text", Required: true, Secret: true},
			{Name: "audience", Label: "Management API", Kind: "url", Required: true, Help: "Its identifier, as https://TENANT.REGION.auth0.com/api/v2/"},
		},
		Application: []keymanagers.Field{
			{
				Name: "app_type", Label: "Application type", Kind: "select",
				Values: []string{"regular_web", "native", "spa", "non_interactive"}, Help: "Default: non_interactive if client credentials is the only grant, otherwise regular_web",
			},
			{
				Name: "token_endpoint_auth_method", Label: "Client authentication", Kind: "select",
				Default: []string{"client_secret_post"}, Values: []string{"client_secret_basic", "client_secret_post", "none"},
			},
			{
				Name: "audience_of_api", Label: "API", Kind: "text", Audience: true,
				Help: "The identifier of the API at Auth0 that the application calls; needed for client credentials",
			},
			{Name: skipConsent, Label: "Don't ask users for consent", Kind: "flag"},
		},
		PrivilegedField: privilegedField,
		Recognises:      regexp.MustCompile(`^https://[^/]+\.auth0\.com(/|$)`).MatchString,
		// A user's token has no claims of her login, but a machine's has the subject CLIENT@clients.
		Reading: keymanagers.Reading{
			ClientClaims: []string{"azp", "client_id"},
			UserMarks:    []string{"sub"},
			ClientMarks:  []string{"sub=*@clients", "gty=client-credentials", "gty=client_credentials"},
		},
		Prototype: (*Connector)(nil),
		New:       New,
	}
}

// skipConsent is the setting with which an administrator makes a client a first party, which Auth0 lets skip consent.
const skipConsent = "skip_consent"

// ownAPI matches the identifiers of Auth0's own APIs, which change users, their factors and clients. All but the Management API
// also go by a custom domain.
var ownAPI = regexp.MustCompile(`(?i)^https://[^/]+(\.auth0(app)?\.com/api/v2|/me|/my-org|/mfa)/?$`)

// privilegedField returns the name of a client setting whose value only administrators may choose, or "".
func privilegedField(connection, client keymanagers.Settings) string {
	if client.Get(skipConsent) == "true" {
		return skipConsent
	}
	audience := strings.TrimSpace(client.Get("audience_of_api"))
	own := strings.TrimSuffix(connection.Get("audience"), "/")
	if ownAPI.MatchString(audience) || audience != "" && strings.EqualFold(strings.TrimSuffix(audience, "/"), own) {
		return "audience_of_api"
	}
	return ""
}

// Connector manages Auth0 applications and is safe for concurrent use. Auth0 supports neither introspection
// nor revocation of access tokens.
type Connector struct {
	server oidc.Server
	access keymanagers.Auth
	api    string // https://TENANT.REGION.auth0.com/api/v2
}

// Compile-time checks that Connector implements these optional interfaces.
var (
	_ keymanagers.SecretRotator = (*Connector)(nil)
	_ keymanagers.TokenIssuer   = (*Connector)(nil)
	_ keymanagers.Lister        = (*Connector)(nil)
	_ keymanagers.Prober        = (*Connector)(nil)
)

// New returns an Auth0 connector.
func New(cfg keymanagers.Config) (keymanagers.Connector, error) {
	audience := cfg.Settings.Get("audience")
	c := &Connector{server: oidc.Server{HTTP: cfg.HTTP, Endpoints: cfg.Endpoints}, api: strings.TrimSuffix(audience, "/")}
	if c.server.Endpoints.Token == "" {
		return nil, validation.Errorf("endpoints.token", "it is missing; import https://TENANT.REGION.auth0.com/.well-known/openid-configuration")
	}
	login := oidc.Login{
		ID: cfg.Settings.Get("client_id"), Secret: seal.Secret(cfg.Settings.Get("client_secret")), Method: "client_secret_post",
	}
	c.access = c.server.TokenAuth(login, nil, url.Values{"audience": {audience}})
	return c, nil
}

// client is an application in the Management API. A PATCH leaves omitted fields unchanged.
type client struct {
	ID          string      `json:"client_id,omitempty"`
	Secret      seal.Secret `json:"client_secret,omitempty"`
	Name        string      `json:"name"`
	Type        string      `json:"app_type,omitempty"`
	Callbacks   []string    `json:"callbacks"`
	GrantTypes  []string    `json:"grant_types"`
	AuthMethod  string      `json:"token_endpoint_auth_method,omitempty"`
	Description string      `json:"description,omitempty"`
	FirstParty  *bool       `json:"is_first_party,omitempty"`
	// Only for a new application, which would otherwise follow Auth0's legacy rules and sign ID tokens with its secret.
	Conformant bool           `json:"oidc_conformant,omitempty"`
	JWT        map[string]any `json:"jwt_configuration,omitempty"`
}

func (c *Connector) do(ctx context.Context, method, path string, body, out any) error {
	return c.server.HTTP.Do(ctx, keymanagers.Call{Method: method, URL: c.api + path, Auth: c.access, JSON: body}, out)
}

// Create creates an application, or updates the application with the same name. Auth0 itself allows duplicate
// names.
func (c *Connector) Create(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	if want.ID == "" {
		if err := c.List(ctx, func(found keymanagers.Client) error {
			if found.Name == want.Name {
				want.ID = found.ID
				return errFound
			}
			return nil
		}); err != nil && !errors.Is(err, errFound) {
			return keymanagers.Client{}, err
		}
	}
	if want.ID == "" {
		return c.put(ctx, http.MethodPost, "/clients", want)
	}

	client, err := c.Update(ctx, want)
	if err != nil {
		return client, err
	}
	if client.Secret == "" && want.Secret == "" { // Auth0 omits the secret without read:client_keys
		return c.RotateSecret(ctx, client)
	}
	return client, nil
}

var errFound = errors.New("found")

// put creates or updates an Auth0 application (OAuth client), and lets it request tokens for the API in the setting
// audience_of_api. Its grants shrink before it changes and grow afterwards, so that a failure leaves it no more than it had or
// has asked for.
func (c *Connector) put(ctx context.Context, method, path string, want keymanagers.Client) (keymanagers.Client, error) {
	kind := want.Settings.Get("app_type")
	if kind == "" && want.Name != "" { // a mapped client keeps its type
		kind = "regular_web"
		if slices.Equal(want.GrantTypes, []string{"client_credentials"}) {
			kind = "non_interactive"
		}
	}

	ask := client{
		Name: want.Name, Type: kind, Callbacks: append([]string{}, want.RedirectURIs...), GrantTypes: append([]string{}, want.GrantTypes...),
		AuthMethod: want.Settings.Get("token_endpoint_auth_method"),
	}
	if method == http.MethodPost {
		ask.Conformant = true
		ask.JWT = map[string]any{"alg": "RS256"}
	}
	if signsUsersIn(want) {
		ask.FirstParty = new(want.Settings.Get(skipConsent) == "true")
	}
	if want.Name != "" {
		ask.Description = "Made by Keyraft"
	} else { // a mapped client keeps its name
		current, err := c.readClient(ctx, want)
		if err != nil {
			return keymanagers.Client{}, err
		}
		ask.Name = current.Name
	}

	var kept []grant
	if want.ID != "" {
		var err error
		if kept, err = c.narrowGrants(ctx, want); err != nil {
			return keymanagers.Client{}, err
		}
	}

	var newClient client
	if err := c.do(ctx, method, path, ask, &newClient); err != nil {
		return keymanagers.Client{}, err
	}
	if newClient.ID == "" || want.ID != "" && newClient.ID != want.ID {
		return keymanagers.Client{}, c.server.HTTP.BadResponse("it answered with another client than the one that was sent")
	}

	out := newClient.toClient()
	audience := want.Settings.Get("audience_of_api")
	if audience != "" {
		out.Settings["audience_of_api"] = []string{audience}
	}
	if want.Name == "" {
		out.Management = map[string]string{grantedAudience: audience}
	}

	want.ID = newClient.ID
	return out, c.widenGrants(ctx, want, kept)
}

// signsUsersIn reports whether users' browsers can be sent to a client that Keyraft has made.
func signsUsersIn(c keymanagers.Client) bool { return c.Name != "" && len(c.RedirectURIs) > 0 }

func (m *client) toClient() keymanagers.Client {
	out := keymanagers.Client{
		ID: m.ID, Secret: m.Secret, Name: m.Name, GrantTypes: m.GrantTypes, RedirectURIs: m.Callbacks, Settings: keymanagers.Settings{},
	}
	if m.Type != "" {
		out.Settings["app_type"] = []string{m.Type}
	}
	if m.AuthMethod != "" {
		out.Settings["token_endpoint_auth_method"] = []string{m.AuthMethod}
	}
	return out
}

// Read returns the client from Auth0. If target names an API, it also tells whether the client still has it, and which scopes.
func (c *Connector) Read(ctx context.Context, target keymanagers.Client) (keymanagers.Client, error) {
	found, err := c.readClient(ctx, target)
	if err != nil || subjectsOf(target) == nil {
		return found, err
	}
	found.Settings["audience_of_api"], found.Scopes, err = c.readGrants(ctx, target)
	return found, err
}

func (c *Connector) readClient(ctx context.Context, target keymanagers.Client) (keymanagers.Client, error) {
	var found client
	if err := c.do(ctx, http.MethodGet, "/clients/"+url.PathEscape(target.ID), nil, &found); err != nil {
		return keymanagers.Client{}, err
	}
	if found.ID != target.ID {
		return keymanagers.Client{}, c.server.HTTP.BadResponse("it answered with another client than the one that was asked for")
	}
	return found.toClient(), nil
}

// Update changes the client fields that Keyraft manages.
func (c *Connector) Update(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	return c.put(ctx, http.MethodPatch, "/clients/"+url.PathEscape(want.ID), want)
}

// Delete removes the client and its grants.
func (c *Connector) Delete(ctx context.Context, client keymanagers.Client) error {
	if err := c.do(ctx, http.MethodDelete, "/clients/"+url.PathEscape(client.ID), nil, nil); !errors.Is(err, keymanagers.ErrNoClient) {
		return err
	}
	return nil
}

// RotateSecret has Auth0 generate a new secret. The old secret becomes invalid immediately.
func (c *Connector) RotateSecret(ctx context.Context, target keymanagers.Client) (keymanagers.Client, error) {
	var next client
	if err := c.do(ctx, http.MethodPost, "/clients/"+url.PathEscape(target.ID)+"/rotate-secret", nil, &next); err != nil {
		return keymanagers.Client{}, err
	}
	if next.ID != target.ID || next.Secret == "" {
		return keymanagers.Client{}, c.server.HTTP.BadResponse("it created a secret but did not return it")
	}
	return next.toClient(), nil
}

// Token obtains a test token for the API in the client's audience_of_api setting.
func (c *Connector) Token(ctx context.Context, client keymanagers.Client, scopes []string) (keymanagers.Token, error) {
	audience := client.Settings.Get("audience_of_api")
	if audience == "" {
		return keymanagers.Token{}, validation.Errorf("additional_properties.audience_of_api", "Auth0 issues tokens only for an API; set its identifier")
	}
	return c.server.Token(ctx, oidc.LoginOf(client), scopes, url.Values{"audience": {audience}})
}

// List calls fn for each application of the Auth0 tenant.
func (c *Connector) List(ctx context.Context, fn func(keymanagers.Client) error) error {
	const size = 100 // Auth0's maximum
	for page := 0; ; page++ {
		var found []json.RawMessage
		path := "/clients?fields=client_id,name,global&include_fields=true&per_page=" + strconv.Itoa(size) + "&page=" + strconv.Itoa(page)
		if err := c.do(ctx, http.MethodGet, path, nil, &found); err != nil {
			return err
		}

		for _, text := range found {
			var item struct {
				client
				Global bool `json:"global"` // the tenant's own, which can't be managed
			}
			if err := json.Unmarshal(text, &item); err != nil {
				return c.server.HTTP.BadResponse("its list of clients contains an invalid entry")
			}
			if item.Global {
				continue
			}
			if err := fn(item.client.toClient()); err != nil {
				return err
			}
		}

		if len(found) < size {
			return nil
		}
	}
}

// ProbeConnection checks that the connection's credentials can list clients.
func (c *Connector) ProbeConnection(ctx context.Context) error {
	return c.do(ctx, http.MethodGet, "/clients?fields=client_id&include_fields=true&per_page=1&page=0", nil, nil)
}
