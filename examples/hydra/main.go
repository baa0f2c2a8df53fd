// Command hydra is an example connector plug-in for Ory Hydra. It manages clients through Hydra's admin API
// and imports only Keyraft's plug-in protocol.
//
//	go build -o hydra ./examples/hydra
//	keyraft server --connector-plugins "hydra=$PWD/hydra@sha256:$(sha256sum hydra | cut -c-64)" …
package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/keyraft/keyraft/sdk/plugin"
)

func main() {
	plugin.Serve(&hydra{http: http.Client{
		Timeout:       10 * time.Second,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}})
}

type hydra struct {
	plugin.UnimplementedConnectorServer // handles the unsupported methods
	http                                http.Client
}

// Describe declares the connector's settings and capabilities. Hydra has no rotation call, so secrets are
// rotated through an update.
func (*hydra) Describe(context.Context, *plugin.DescribeRequest) (*plugin.Declaration, error) {
	return &plugin.Declaration{
		DisplayName: "Ory Hydra",
		Connection: []*plugin.Field{
			{Name: "admin_url", Label: "Admin API", Kind: "url", Required: true, Help: "For example, https://hydra.internal:4445"},
			{Name: "admin_token", Label: "Bearer token for the admin API's proxy", Kind: "text", Secret: true},
		},
		Application: []*plugin.Field{
			{
				Name: "access_token_strategy", Label: "Access tokens", Kind: "select", Values: []string{"opaque", "jwt"},
				Help: "Leave empty to use Hydra's default",
			},
		},
		Abilities: []string{"rotate_secret", "introspect", "revoke"},
	}, nil
}

// client holds the fields of a Hydra client that this connector manages.
type client struct {
	ID           string   `json:"client_id"`
	Secret       string   `json:"client_secret,omitempty"`
	Name         string   `json:"client_name"`
	GrantTypes   []string `json:"grant_types"`
	RedirectURIs []string `json:"redirect_uris"`
	Scope        string   `json:"scope"`
	Method       string   `json:"token_endpoint_auth_method"`
	Strategy     string   `json:"access_token_strategy,omitempty"`
}

// Create creates a client. It chooses the id itself, so a retry finds the client from the first attempt
// instead of creating a second one.
func (h *hydra) Create(ctx context.Context, r *plugin.ClientRequest) (*plugin.Client, error) {
	want := toHydraClient(r.GetClient())
	want.ID = cmp.Or(want.ID, want.Name)
	client, err := h.callClientAPI(ctx, r, http.MethodPost, "/admin/clients", want)
	if status.Code(err) == codes.AlreadyExists {
		r.Client.Id = want.ID
		return h.RotateSecret(ctx, r) // the first attempt's secret was lost
	}
	return client, err
}

func toHydraClient(c *plugin.Client) *client {
	out := &client{
		ID: c.GetId(), Name: c.GetName(), GrantTypes: c.GetGrantTypes(),
		RedirectURIs: append([]string{}, c.GetRedirectUris()...), Scope: strings.Join(c.GetScopes(), " "),
		Method: "client_secret_basic", Strategy: settingValue(c.GetSettings(), "access_token_strategy"),
	}
	return out
}

func settingValue(all []*plugin.Setting, name string) string {
	i := slices.IndexFunc(all, func(s *plugin.Setting) bool { return s.GetName() == name })
	if i < 0 || len(all[i].GetValues()) == 0 {
		return ""
	}
	return all[i].GetValues()[0]
}

func clientPath(r *plugin.ClientRequest) string {
	return "/admin/clients/" + url.PathEscape(r.GetClient().GetId())
}

// Read returns the client from Hydra, without its secret.
func (h *hydra) Read(ctx context.Context, r *plugin.ClientRequest) (*plugin.Client, error) {
	return h.callClientAPI(ctx, r, http.MethodGet, clientPath(r), nil)
}

// Update patches the managed fields of a client and leaves the others unchanged.
func (h *hydra) Update(ctx context.Context, r *plugin.ClientRequest) (*plugin.Client, error) {
	want := toHydraClient(r.GetClient())
	return h.patch(ctx, r, map[string]any{
		"client_name": want.Name, "grant_types": want.GrantTypes, "redirect_uris": want.RedirectURIs, "scope": want.Scope,
	})
}

// RotateSecret generates a new client secret and stores it in Hydra.
func (h *hydra) RotateSecret(ctx context.Context, r *plugin.ClientRequest) (*plugin.Client, error) {
	next := rand.Text()
	client, err := h.patch(ctx, r, map[string]any{"client_secret": next})
	if err != nil {
		return nil, err
	}
	client.Secret = next
	return client, nil
}

func (h *hydra) patch(ctx context.Context, r *plugin.ClientRequest, members map[string]any) (*plugin.Client, error) {
	var operations []map[string]any
	for name, value := range members {
		operations = append(operations, map[string]any{"op": "replace", "path": "/" + name, "value": value})
	}
	return h.callClientAPI(ctx, r, http.MethodPatch, clientPath(r), operations)
}

// Delete deletes the client. A missing client is not an error.
func (h *hydra) Delete(ctx context.Context, r *plugin.ClientRequest) (*plugin.Deleted, error) {
	err := h.callAdminAPI(ctx, r.GetConnection(), http.MethodDelete, clientPath(r), nil, nil)
	if err != nil && status.Code(err) != codes.NotFound {
		return nil, err
	}
	return &plugin.Deleted{}, nil
}

func (h *hydra) callClientAPI(ctx context.Context, r *plugin.ClientRequest, method, path string, body any) (*plugin.Client, error) {
	var c client
	if err := h.callAdminAPI(ctx, r.GetConnection(), method, path, body, &c); err != nil {
		return nil, err
	}
	out := &plugin.Client{
		Id: c.ID, Secret: c.Secret, Name: c.Name, GrantTypes: c.GrantTypes, RedirectUris: c.RedirectURIs, Scopes: strings.Fields(c.Scope),
	}
	if c.Strategy != "" {
		out.Settings = []*plugin.Setting{{Name: "access_token_strategy", Values: []string{c.Strategy}}}
	}
	return out, nil
}

// Token gets a client credentials token from Hydra's public API.
func (h *hydra) Token(ctx context.Context, r *plugin.ClientRequest) (*plugin.AccessToken, error) {
	var t struct {
		AccessToken string `json:"access_token"`
		TokenType   string `json:"token_type"`
		ExpiresIn   int64  `json:"expires_in"`
		Scope       string `json:"scope"`
	}
	form := url.Values{"grant_type": {"client_credentials"}, "scope": {strings.Join(r.GetScopes(), " ")}}
	if err := h.postForm(ctx, settingValue(r.GetConnection().GetEndpoints(), "token"), form, r.GetClient(), &t); err != nil {
		return nil, err
	}
	return &plugin.AccessToken{AccessToken: t.AccessToken, TokenType: t.TokenType, ExpiresIn: t.ExpiresIn, Scope: t.Scope}, nil
}

// Introspect introspects a token through the admin API, which needs no client credentials.
func (h *hydra) Introspect(ctx context.Context, r *plugin.TokenRequest) (*plugin.Introspection, error) {
	var claims json.RawMessage
	form := url.Values{"token": {r.GetToken()}}
	if err := h.callAdminAPI(ctx, r.GetConnection(), http.MethodPost, "/admin/oauth2/introspect", form, &claims); err != nil {
		return nil, err
	}
	var reply struct{ Active bool }
	if err := json.Unmarshal(claims, &reply); err != nil {
		return nil, status.Error(codes.Internal, "Hydra's response is not JSON")
	}
	return &plugin.Introspection{Active: reply.Active, Claims: claims}, nil
}

// RevokeToken revokes a client's token.
func (h *hydra) RevokeToken(ctx context.Context, r *plugin.TokenRequest) (*plugin.Revoked, error) {
	form := url.Values{"token": {r.GetToken()}}
	if err := h.postForm(ctx, settingValue(r.GetConnection().GetEndpoints(), "revoke"), form, r.GetClient(), nil); err != nil {
		return nil, err
	}
	return &plugin.Revoked{}, nil
}

func (h *hydra) postForm(ctx context.Context, endpoint string, form url.Values, client *plugin.Client, out any) error {
	return h.call(ctx, http.MethodPost, endpoint, form, out, func(r *http.Request) {
		r.SetBasicAuth(url.QueryEscape(client.GetId()), url.QueryEscape(client.GetSecret()))
	})
}

func (h *hydra) callAdminAPI(ctx context.Context, c *plugin.Connection, method, path string, body, out any) error {
	endpoint := strings.TrimSuffix(settingValue(c.GetSettings(), "admin_url"), "/")
	if endpoint == "" {
		return status.Error(codes.InvalidArgument, "connection.admin_url: it is missing")
	}
	return h.call(ctx, method, endpoint+path, body, out, func(r *http.Request) {
		if token := settingValue(c.GetSettings(), "admin_token"); token != "" {
			r.Header.Set("Authorization", "Bearer "+token)
		}
	})
}

// call sends body to a Hydra URL as a form or JSON, and decodes the response into out. The sign callback adds
// credentials to the request. Failures are returned as gRPC status errors.
func (h *hydra) call(ctx context.Context, method, endpoint string, body, out any, sign func(*http.Request)) error {
	var text []byte
	media := "application/json"
	switch body := body.(type) {
	case nil:
	case url.Values:
		text, media = []byte(body.Encode()), "application/x-www-form-urlencoded"
	default:
		var err error
		if text, err = json.Marshal(body); err != nil {
			return status.Error(codes.Internal, err.Error())
		}
	}

	r, err := http.NewRequestWithContext(ctx, method, endpoint, bytes.NewReader(text))
	if err != nil {
		return status.Error(codes.InvalidArgument, "connection.admin_url: it is not a URL")
	}
	r.Header.Set("Content-Type", media)
	sign(r)

	answer, err := h.http.Do(r)
	if err != nil {
		return status.Error(codes.Unavailable, "Hydra can't be reached")
	}
	defer func() { _ = answer.Body.Close() }()

	text, err = io.ReadAll(io.LimitReader(answer.Body, 1<<20))
	if err != nil {
		return status.Error(codes.Unavailable, "Hydra's response was interrupted")
	}
	if answer.StatusCode/100 != 2 {
		return statusError(answer.StatusCode, text)
	}
	if out != nil && json.Unmarshal(text, out) != nil {
		return status.Error(codes.Internal, "Hydra's response is not the expected JSON")
	}
	return nil
}

func statusError(code int, text []byte) error {
	var reply struct {
		Code        string `json:"error"`
		Description string `json:"error_description"`
	}
	_ = json.Unmarshal(text, &reply) // the status is enough if the body is not JSON
	kind := codes.FailedPrecondition
	switch {
	case code == http.StatusConflict:
		kind = codes.AlreadyExists
	case code == http.StatusNotFound:
		kind = codes.NotFound
	case code == http.StatusUnauthorized || code == http.StatusForbidden:
		kind = codes.Unauthenticated
	case code == http.StatusTooManyRequests:
		kind = codes.ResourceExhausted
	case code >= http.StatusInternalServerError:
		kind = codes.Unavailable
	case code < http.StatusBadRequest:
		kind = codes.Internal
	}
	return status.Error(kind, strings.Trim(reply.Code+" "+reply.Description, " "))
}
