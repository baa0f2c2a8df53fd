// Package openam manages OpenAM clients through its admin REST API. OpenAM's registration endpoint can create
// clients, but cannot update or delete them.
package openam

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
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/oidc"
)

// Vendor returns the name, settings and constructor of the OpenAM connector.
func Vendor() keymanagers.Vendor {
	return keymanagers.Vendor{
		Type:        "openam",
		DisplayName: "OpenAM",
		ClientID:    oidc.StableID,

		AddsScopesByUpdate: keymanagers.Always,

		Connection: []keymanagers.Field{
			{Name: "username", Label: "Administrator", Kind: "text", Required: true, Help: "A user who may change the realm's agents, such as amadmin"},
			{Name: "password", Label: "Password", Kind: "text", Required: true, Secret: true},
		},
		Application: []keymanagers.Field{
			{
				Name: "token_endpoint_auth_method", Label: "Client authentication", Kind: "select",
				Default: []string{"client_secret_basic"}, Values: []string{"client_secret_basic", "client_secret_post"},
			},
			{Name: "access_token_lifetime", Label: "Access tokens", Kind: "number", Unit: "seconds", Help: "0: the realm's default"},
			{Name: "refresh_token_lifetime", Label: "Refresh tokens", Kind: "number", Unit: "seconds", Help: "0: the realm's default"},
			{Name: "authorization_code_lifetime", Label: "Codes", Kind: "number", Unit: "seconds", Help: "0: the realm's default"},
		},
		IsPrivilegedScope: oidc.IsPrivilegedAtAM,
		IgnoresGrantTypes: true,
		Reading: keymanagers.Reading{
			ClientClaims: []string{"aud", "client_id"},
			ClientMarks:  []string{"grant_type=client_credentials", "sub=(age!*"},
			UserClaims:   []string{"sub", "subname", "user_id", "username", "email"},
		},
		Prototype: (*Connector)(nil),
		New:       New,
	}
}

// Connector manages OpenAM clients and is safe for concurrent use. Keyraft chooses the IDs and secrets;
// OpenAM never returns a secret.
type Connector struct {
	oidc.Standard
	provider       string // https://HOST/openam/oauth2, with the realm
	api            string // https://HOST/openam/json
	clients        string // of the realm, below api
	user, password string

	mu      sync.Mutex // one caller logs in, the others wait for it
	session string     // the cookie of the administrator's session
}

// The optional interfaces that Connector implements in addition to oidc.Standard.
var (
	_ keymanagers.SecretRotator = (*Connector)(nil)
	_ keymanagers.Lister        = (*Connector)(nil)
	_ keymanagers.Prober        = (*Connector)(nil)
)

// New returns an OpenAM connector. It uses the token endpoint's URL to compute the URLs of the admin API and
// of endpoints that discovery does not list.
func New(cfg keymanagers.Config) (keymanagers.Connector, error) {
	provider, found := strings.CutSuffix(cfg.Endpoints.Token, "/access_token")
	server, realm, inside := strings.Cut(provider, "/oauth2")
	if !found || !inside {
		return nil, validation.Errorf("endpoints.token", "it must be https://HOST/openam/oauth2/access_token, or with /realms/root/realms/REALM before /access_token")
	}
	cfg.Endpoints.Revoke = cmp.Or(cfg.Endpoints.Revoke, provider+"/token/revoke")
	return &Connector{
		Standard: oidc.Standard{Server: oidc.Server{HTTP: cfg.HTTP, Endpoints: cfg.Endpoints}},
		provider: provider, api: server + "/json", clients: cmp.Or(realm, "/realms/root") + "/realm-config/agents/OAuth2Client",
		user: cfg.Settings.Get("username"), password: cfg.Settings.Get("password"),
	}, nil
}

// version pins the API version, so that later OpenAM releases respond in the same way.
const version = "protocol=1.0,resource=1.0"

// sessionCookie returns the OpenAM administrator's session cookie as name=value. It logs in if no cookie is
// cached, or if the cached cookie equals staleHeader, the value that the server just rejected.
func (c *Connector) sessionCookie(ctx context.Context, staleHeader string) (string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.session != "" && c.session != staleHeader {
		return c.session, nil
	}

	var server struct {
		Cookie string `json:"cookieName"`
	}
	if err := c.Server.HTTP.Do(ctx, keymanagers.Call{Method: http.MethodGet, URL: c.api + "/serverinfo/*"}, &server); err != nil {
		return "", err
	}

	var resp struct {
		Token string `json:"tokenId"`
	}
	call := keymanagers.Call{
		Method: http.MethodPost, URL: c.api + "/authenticate", JSON: struct{}{}, Repeatable: true,
		Header: map[string]string{
			"X-OpenAM-Username": c.user, "X-OpenAM-Password": c.password, "Accept-API-Version": "protocol=1.0,resource=2.0",
		},
	}
	if err := c.Server.HTTP.Do(ctx, call, &resp); err != nil {
		return "", err
	}
	if server.Cookie == "" || resp.Token == "" {
		return "", c.Server.HTTP.BadResponse("the administrator's login returned no session; a second factor is not supported here")
	}

	c.session = server.Cookie + "=" + resp.Token
	return c.session, nil
}

func (c *Connector) do(ctx context.Context, call keymanagers.Call, path string, out any) error {
	call.URL = c.api + c.clients + path
	call.Auth = c.sessionCookie
	call.AuthHeader = "Cookie"
	if call.Header == nil {
		call.Header = map[string]string{}
	}
	call.Header["Accept-API-Version"] = version
	return c.Server.HTTP.Do(ctx, call, out)
}

// agent is a client in OpenAM's API. A PUT leaves omitted fields unchanged.
type agent map[string]any

const (
	prefix   = "com.forgerock.openam.oauth2provider."
	password = "userpassword"
)

// members maps the names of OAuth client settings in Keyraft to the attribute names in OpenAM.
var members = map[string]string{
	"token_endpoint_auth_method": "tokenEndPointAuthMethod", "access_token_lifetime": "accessTokenLifeTime",
	"refresh_token_lifetime": "refreshTokenLifeTime", "authorization_code_lifetime": "authorizationCodeLifeTime",
}

func describe(want keymanagers.Client) agent {
	a := agent{
		prefix + "clientType":      "Confidential", // OpenAM's default applies only in its own form
		prefix + "redirectionURIs": numberedList(want.RedirectURIs), prefix + "scopes": numberedList(want.Scopes),
	}
	if want.Name != "" {
		a[prefix+"clientName"] = numberedList([]string{want.Name})
		a[prefix+"description"] = numberedList([]string{"Made by Keyraft"})
	}

	for name, member := range members {
		value := want.Settings.Get(name)
		if n, err := strconv.ParseInt(value, 10, 64); err == nil {
			a[prefix+member] = n
		} else if value != "" {
			a[prefix+member] = value
		}
	}
	return a
}

// numberedList encodes a list for the API: [0]=read, [1]=write. An empty list becomes [0]=.
func numberedList(values []string) []string {
	if len(values) == 0 {
		return []string{"[0]="}
	}
	out := make([]string, len(values))
	for i, value := range values {
		out[i] = "[" + strconv.Itoa(i) + "]=" + value
	}
	return out
}

var number = regexp.MustCompile(`^\[\d*\]=`)

func (a agent) list(member string) []string {
	out := oidc.Metadata(a).List(prefix + member)
	for i, value := range out {
		out[i] = number.ReplaceAllString(value, "")
	}
	slices.Sort(out) // OpenAM does not preserve order
	return slices.DeleteFunc(out, func(s string) bool { return s == "" })
}

func (a agent) toClient() keymanagers.Client {
	c := keymanagers.Client{
		ID: oidc.Metadata(a).GetString("_id"), Name: strings.Join(a.list("clientName"), " "),
		RedirectURIs: a.list("redirectionURIs"), Scopes: a.list("scopes"), Settings: keymanagers.Settings{},
	}
	for name, member := range members {
		if value := oidc.Metadata(a).GetString(prefix + member); value != "" {
			c.Settings[name] = []string{value}
		}
	}
	return c
}

// put creates or updates a client and checks that the response has the same ID.
func (c *Connector) put(ctx context.Context, id string, a agent, header map[string]string) (keymanagers.Client, error) {
	return c.callClient(ctx, keymanagers.Call{Method: http.MethodPut, JSON: a, Header: header}, id)
}

func (c *Connector) callClient(ctx context.Context, call keymanagers.Call, id string) (keymanagers.Client, error) {
	answer := agent{}
	if err := c.do(ctx, call, "/"+url.PathEscape(id), &answer); err != nil {
		return keymanagers.Client{}, err
	}
	client := answer.toClient()
	if client.ID != id {
		return keymanagers.Client{}, c.Server.HTTP.BadResponse("it answered with another client than the one that was asked for")
	}
	return client, nil
}

// Create creates an OAuth client in OpenAM. Its ID is want.ID, or else derived from its name. If the client
// already exists, as on a retry, Create overwrites it and sets a new secret.
func (c *Connector) Create(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	want.ID = cmp.Or(want.ID, oidc.StableID(want.Name))
	secret := seal.NewSecret()
	a := describe(want)
	a[password] = secret.Reveal()
	client, err := c.put(ctx, want.ID, a, map[string]string{"If-None-Match": "*"})
	if keymanagers.HasStatus(err, http.StatusConflict) {
		client, err = c.put(ctx, want.ID, a, nil)
	}
	if err != nil {
		return keymanagers.Client{}, err
	}
	client.Secret = secret
	return client, nil
}

// Read returns the client from the server, without its secret.
func (c *Connector) Read(ctx context.Context, client keymanagers.Client) (keymanagers.Client, error) {
	return c.callClient(ctx, keymanagers.Call{Method: http.MethodGet}, client.ID)
}

// Update changes the client fields that Keyraft manages.
func (c *Connector) Update(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	return c.put(ctx, want.ID, describe(want), nil)
}

// Delete removes the client.
func (c *Connector) Delete(ctx context.Context, client keymanagers.Client) error {
	err := c.do(ctx, keymanagers.Call{Method: http.MethodDelete}, "/"+url.PathEscape(client.ID), nil)
	if errors.Is(err, keymanagers.ErrNoClient) {
		return nil
	}
	return err
}

// IntrospectToken checks a token at OpenAM's tokeninfo endpoint. It avoids the standard introspection
// endpoint, where a client can see only its own tokens.
func (c *Connector) IntrospectToken(ctx context.Context, token string) (keymanagers.Introspection, error) {
	claims := map[string]any{}
	call := keymanagers.Call{Method: http.MethodGet, URL: c.IntrospectionURL(), Auth: keymanagers.BearerAuth(token)}
	err := c.Server.HTTP.Do(ctx, call, &claims)
	if keymanagers.HasStatus(err, http.StatusUnauthorized) {
		return keymanagers.Introspection{}, nil
	}
	if err != nil {
		return keymanagers.Introspection{}, err
	}
	delete(claims, "access_token")
	if left, ok := claims["expires_in"].(float64); ok && claims["exp"] == nil { // an opaque token
		claims["exp"], claims["aud"] = time.Now().Unix()+int64(left), claims["client_id"]
	}
	return keymanagers.Introspection{Active: true, Claims: claims}, nil
}

// IntrospectionURL returns where IntrospectToken asks.
func (c *Connector) IntrospectionURL() string { return c.provider + "/tokeninfo" }

// RotateSecret sets a new secret. The old secret becomes invalid immediately.
func (c *Connector) RotateSecret(ctx context.Context, target keymanagers.Client) (keymanagers.Client, error) {
	next := seal.NewSecret()
	client, err := c.put(ctx, target.ID, agent{password: next.Reveal()}, nil)
	if err != nil {
		return keymanagers.Client{}, err
	}
	client.Secret = next
	return client, nil
}

// List calls fn for each client of the realm.
func (c *Connector) List(ctx context.Context, fn func(keymanagers.Client) error) error {
	var found struct{ Result []agent }
	const limit = 64 << 20 // the API has no pages
	if err := c.do(ctx, keymanagers.Call{Method: http.MethodGet, Limit: limit}, "?_queryFilter=true", &found); err != nil {
		return err
	}
	for _, a := range found.Result {
		if err := fn(a.toClient()); err != nil {
			return err
		}
	}
	return nil
}

// ProbeConnection checks that the administrator can log in and read clients.
func (c *Connector) ProbeConnection(ctx context.Context) error {
	err := c.do(ctx, keymanagers.Call{Method: http.MethodGet}, "/keyraft-asks-whether-it-may-ask", nil)
	if errors.Is(err, keymanagers.ErrNoClient) {
		return nil
	}
	return err
}
