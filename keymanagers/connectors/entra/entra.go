// Package entra manages application registrations of a Microsoft Entra ID tenant through Microsoft Graph.
//
// Graph is eventually consistent: new objects may be missing and deleted objects may still appear. Every step
// is therefore idempotent, and applications are upserted by a unique name. A call returns when its effect is
// visible or the configured wait is over.
package entra

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/oidc"
)

// Vendor returns the name, settings and constructor of the Entra ID connector.
func Vendor() keymanagers.Vendor {
	return keymanagers.Vendor{
		Type:        "entra",
		DisplayName: "Microsoft Entra ID (Azure AD)",
		Connection: []keymanagers.Field{
			{Name: "azure_ad_client_id", Label: "Application (client) ID", Kind: "text", Required: true, Help: "An application registration with the Graph permission Application.ReadWrite.OwnedBy (of the type application) and an administrator's consent"},
			{Name: "azure_ad_client_secret", Label: "Client secret", Kind: "text", Secret: true},
			{Name: "private_key", Label: "Private key", Kind: "text", Secret: true, Help: "As PEM, together with its certificate, in place of the secret. Upload that certificate under Certificates & secrets"},
			{
				Name: "azure_ad_requested_access_token_version", Label: "Access token version", Kind: "select",
				Values: []string{"v1.0", "v2.0"}, Fixed: true, Help: "Left empty it follows from the issuer. v1.0 tokens have the issuer https://sts.windows.net/TENANT/ and the client in appid; v2.0 tokens https://login.microsoftonline.com/TENANT/v2.0 and azp",
			},
			{
				Name: "microsoft_graph_api_endpoint", Label: "Microsoft Graph", Kind: "url",
				Default: []string{"https://graph.microsoft.com"}, Help: "National clouds have their own",
			},
			{Name: "polling_initial_delay_ms", Label: "First wait for Graph, ms", Kind: "number", Default: []string{"500"}},
			{Name: "polling_max_wait_time_ms", Label: "Longest wait for Graph, ms", Kind: "number", Default: []string{"5000"}},
		},
		IgnoresGrantTypes: true,
		// v1.0 tokens name the client in appid. A service has roles instead of scp. sub differs for each API, but oid does not.
		Reading: keymanagers.Reading{
			ClientClaims:     []string{"azp", "appid"},
			UserClaims:       []string{"sub", "oid", "preferred_username", "upn", "email"},
			ScopeClaims:      []string{"scp", "roles"},
			UserMarks:        []string{"scp", "idtyp=user"},
			ClientMarks:      []string{"idtyp=app"},
			AccessTokenMarks: []string{"azpacr", "appidacr", "scp"},
		},
		Recognises: regexp.MustCompile(`^https://(login\.microsoftonline\.(com|us)|login\.partner\.microsoftonline\.cn|sts\.windows\.net)/`).MatchString,
		Lag:        20 * time.Second,
		Prototype:  (*Connector)(nil),
		New:        New,
	}
}

// Connector manages Entra ID applications and is safe for concurrent use. Entra supports neither
// introspection nor revocation of access tokens.
type Connector struct {
	server  oidc.Server
	access  keymanagers.Auth
	graph   string // https://graph.microsoft.com/v1.0
	version int    // requested access token version
	first   time.Duration
	limit   time.Duration
}

// The optional interfaces that Connector implements.
var (
	_ keymanagers.SecretRotator = (*Connector)(nil)
	_ keymanagers.TokenIssuer   = (*Connector)(nil)
	_ keymanagers.Lister        = (*Connector)(nil)
	_ keymanagers.Prober        = (*Connector)(nil)
)

// New returns an Entra ID connector.
func New(cfg keymanagers.Config) (keymanagers.Connector, error) {
	s := cfg.Settings
	if cfg.Endpoints.Token == "" {
		return nil, validation.Errorf("endpoints.token", "it is missing; import https://login.microsoftonline.com/TENANT/v2.0/.well-known/openid-configuration")
	}
	if tenant, isFirst := strings.CutSuffix(cfg.Endpoints.Token, "/oauth2/token"); isFirst { // that version ignores scope
		cfg.Endpoints.Token = tenant + "/oauth2/v2.0/token"
	}
	at := strings.TrimSuffix(cmp.Or(s.Get("microsoft_graph_api_endpoint"), "https://graph.microsoft.com"), "/")
	c := &Connector{
		server: oidc.Server{HTTP: cfg.HTTP, Endpoints: cfg.Endpoints}, graph: at + "/v1.0", version: 2,
		first: parseMilliseconds(s.Get("polling_initial_delay_ms"), 500), limit: parseMilliseconds(s.Get("polling_max_wait_time_ms"), 5000),
	}
	version := s.Get("azure_ad_requested_access_token_version")
	if version == "v1.0" || version == "" && strings.HasPrefix(cfg.Issuer, "https://sts.windows.net/") {
		c.version = 1
	}
	login := oidc.OwnLogin(cfg, "azure_ad_client_id", "azure_ad_client_secret")
	if login.Method = "client_secret_post"; login.Key != nil {
		if login.Key.Certificate == nil || login.Key.Certificate.PublicKeyAlgorithm != x509.RSA {
			return nil, validation.Errorf("connection.private_key", "Entra needs an RSA key, and finds it by its certificate; put both into one PEM text")
		}
		login.Key.Alg = "PS256" // as its reference for certificate credentials says
	}
	c.access = c.server.TokenAuth(login, []string{at + "/.default"}, nil)
	return c, login.RequireProof("azure_ad_client_secret")
}

// parseMilliseconds parses text as a number of milliseconds. It uses `otherwise` if text is not a positive
// integer. The result is at most one minute.
func parseMilliseconds(text string, otherwise int) time.Duration {
	n, err := strconv.Atoi(text)
	if err != nil || n <= 0 {
		n = otherwise
	}
	return time.Duration(min(n, 60_000)) * time.Millisecond
}

// application holds the fields of a Graph application that Keyraft manages.
type application struct {
	ID        string     `json:"id,omitempty"` // the object ID
	AppID     string     `json:"appId,omitempty"`
	Name      string     `json:"displayName,omitempty"`
	Tags      []string   `json:"tags,omitempty"`
	Web       *web       `json:"web,omitempty"`
	API       *api       `json:"api,omitempty"`
	URIs      []string   `json:"identifierUris,omitempty"`
	Passwords []password `json:"passwordCredentials,omitempty"`
}

type (
	web struct {
		RedirectURIs []string `json:"redirectUris"`
	}
	api struct {
		TokenVersion int `json:"requestedAccessTokenVersion"`
	}
	password struct {
		KeyID string      `json:"keyId,omitempty"`
		Name  string      `json:"displayName,omitempty"`
		Start time.Time   `json:"startDateTime,omitzero"`
		End   time.Time   `json:"endDateTime,omitzero"`
		Text  seal.Secret `json:"secretText,omitempty"`
	}
)

// mark labels the applications and secrets that Keyraft created.
const mark = "Keyraft"

func (c *Connector) do(ctx context.Context, method, path string, body, out any) error {
	return c.server.HTTP.Do(ctx, keymanagers.Call{Method: method, URL: c.graph + path, Auth: c.access, JSON: body}, out)
}

// write is do for a call that a lagging server may refuse. Such a refusal changes nothing.
func (c *Connector) write(ctx context.Context, method, path string, body, out any) error {
	return c.retry(ctx, func() error { return c.do(ctx, method, path, body, out) })
}

// upsert creates or updates the object at path. It is idempotent.
func (c *Connector) upsert(ctx context.Context, path string, body any) error {
	return c.server.HTTP.Do(ctx, keymanagers.Call{
		Method: http.MethodPatch, URL: c.graph + path, Auth: c.access, JSON: body,
		Repeatable: true, Header: map[string]string{"Prefer": "create-if-missing"},
	}, nil)
}

// isLag reports whether err may only mean that Graph has not yet copied a change to all its servers. The rules are
// those of HashiCorp's provider.
func isLag(err error) bool {
	switch {
	case keymanagers.HasStatus(err, http.StatusBadRequest):
		return keymanagers.HasDetail(err, "does not reference a valid application object")
	case keymanagers.HasStatus(err, http.StatusForbidden):
		return keymanagers.HasDetail(err, "backing application of the service principal being created must")
	}
	return keymanagers.HasStatus(err, http.StatusNotFound, http.StatusConflict)
}

// retry repeats a call while Graph lags.
func (c *Connector) retry(ctx context.Context, call func() error) error {
	return c.pollUntilDone(ctx, func() (bool, error) {
		err := call()
		return err == nil, err
	})
}

// pollUntilDone repeats step with backoff until it reports done, fails for another reason than isLag, or the maximum
// wait has passed. A lag that lasts so long gives ErrBusy, but a 404 stays ErrNoClient.
func (c *Connector) pollUntilDone(ctx context.Context, step func() (done bool, err error)) error {
	for wait, waited := c.first, time.Duration(0); ; wait *= 2 {
		done, err := step()
		switch {
		case done, err != nil && !isLag(err):
			return err
		case waited >= c.limit && errors.Is(err, keymanagers.ErrNoClient):
			return err
		case waited >= c.limit:
			return keymanagers.WithKind(err, keymanagers.ErrBusy)
		}
		wait = min(wait, c.limit-waited)
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return ctx.Err()
		}
		waited += wait
	}
}

// idPattern matches valid Graph IDs.
var idPattern = lazyregexp.New(`^[0-9A-Za-z-]{1,64}$`)

func (c *Connector) applicationPath(clientID string) (string, error) {
	if !idPattern.MatchString(clientID) {
		return "", c.server.HTTP.NoClient(clientID)
	}
	return "/applications(appId='" + clientID + "')", nil
}

// Create registers an application under a unique name derived from the client's name. It also adds an
// identifier URI, a service principal and a secret.
func (c *Connector) Create(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	client, err := c.create(ctx, want)
	if want.ID == "" && errors.Is(err, keymanagers.ErrNoClient) { // Graph does not show yet what it has just made
		err = keymanagers.WithKind(err, keymanagers.ErrBusy)
	}
	return client, err
}

func (c *Connector) create(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	place := "/applications(uniqueName='" + oidc.StableID(want.Name) + "')"
	ask := application{Name: want.Name, Tags: []string{mark}, Web: &web{append([]string{}, want.RedirectURIs...)}, API: &api{c.version}}
	if want.ID != "" {
		var err error
		if place, err = c.applicationPath(want.ID); err != nil {
			return keymanagers.Client{}, err
		}
	}

	if err := c.retry(ctx, func() error { return c.upsert(ctx, place, ask) }); err != nil {
		return keymanagers.Client{}, err
	}

	var app application
	if err := c.pollUntilDone(ctx, func() (bool, error) {
		err := c.do(ctx, http.MethodGet, place, nil, &app)
		return err == nil && app.AppID != "", err
	}); err != nil {
		return keymanagers.Client{}, err
	}
	at, err := c.applicationPath(app.AppID)
	if err != nil {
		return keymanagers.Client{}, c.server.HTTP.BadResponse("it has an application without an appId")
	}

	for _, step := range []func() error{
		func() error {
			return c.do(ctx, http.MethodPatch, at, application{URIs: []string{"api://" + app.AppID}}, nil)
		},
		func() error {
			return c.upsert(ctx, "/servicePrincipals(appId='"+app.AppID+"')", map[string]string{"displayName": want.Name})
		},
	} {
		if err := c.retry(ctx, step); err != nil {
			return keymanagers.Client{}, err
		}
	}

	return c.RotateSecret(ctx, app.toClient())
}

func (a *application) toClient() keymanagers.Client {
	out := keymanagers.Client{ID: a.AppID, Name: a.Name, Settings: keymanagers.Settings{}}
	if a.Web != nil {
		out.RedirectURIs = a.Web.RedirectURIs
	}
	return out
}

// Read returns the application from Graph. It has no secret, because Entra returns secrets only at creation.
func (c *Connector) Read(ctx context.Context, client keymanagers.Client) (keymanagers.Client, error) {
	app, err := c.read(ctx, client.ID)
	return app.toClient(), err
}

func (c *Connector) read(ctx context.Context, clientID string) (app application, err error) {
	at, err := c.applicationPath(clientID)
	if err != nil {
		return app, err
	}
	if err := c.do(ctx, http.MethodGet, at, nil, &app); err != nil {
		return application{}, err
	}
	if app.AppID != clientID {
		return application{}, c.server.HTTP.BadResponse("it answered with another application than the one that was asked for")
	}
	return app, nil
}

// Update changes the application's name and redirect URIs, and waits until Graph shows the change.
func (c *Connector) Update(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	at, err := c.applicationPath(want.ID)
	if err != nil {
		return keymanagers.Client{}, err
	}
	uris := append([]string{}, want.RedirectURIs...)
	if err := c.write(ctx, http.MethodPatch, at, application{Name: want.Name, Web: &web{uris}}, nil); err != nil {
		return keymanagers.Client{}, err
	}
	err = c.pollUntilDone(ctx, func() (bool, error) {
		current, err := c.read(ctx, want.ID)
		return err == nil && current.Web != nil && slices.Equal(current.Web.RedirectURIs, uris), err
	})
	return keymanagers.Client{ID: want.ID, Name: want.Name, RedirectURIs: uris, Settings: keymanagers.Settings{}}, err
}

// Delete moves the application to Entra's bin, where it stays for 30 days.
func (c *Connector) Delete(ctx context.Context, client keymanagers.Client) error {
	at, err := c.applicationPath(client.ID)
	if err != nil {
		return nil // no application has such an id, so it is gone
	}
	if err := c.write(ctx, http.MethodDelete, at, nil, nil); err != nil {
		if errors.Is(err, keymanagers.ErrNoClient) {
			return nil
		}
		return err
	}
	return c.pollUntilDone(ctx, func() (bool, error) {
		_, err := c.read(ctx, client.ID)
		if errors.Is(err, keymanagers.ErrNoClient) {
			return true, nil
		}
		return false, err
	})
}

// RotateSecret adds a secret. The previous secret stays valid until the next rotation. Older secrets created
// by Keyraft are removed, because Entra limits their number.
func (c *Connector) RotateSecret(ctx context.Context, client keymanagers.Client) (keymanagers.Client, error) {
	var app application
	if err := c.retry(ctx, func() (err error) { app, err = c.read(ctx, client.ID); return err }); err != nil {
		return keymanagers.Client{}, err
	}
	at, err := c.applicationPath(client.ID)
	if err != nil {
		return keymanagers.Client{}, err
	}

	ownPasswords := slices.DeleteFunc(app.Passwords, func(p password) bool { return !strings.HasPrefix(p.Name, mark) })
	slices.SortFunc(ownPasswords, func(a, b password) int { return b.Start.Compare(a.Start) })
	for _, old := range ownPasswords[min(1, len(ownPasswords)):] {
		body := map[string]string{"keyId": old.KeyID}
		err := c.write(ctx, http.MethodPost, at+"/removePassword", body, nil)
		gone := errors.Is(err, keymanagers.ErrNoClient) || keymanagers.HasDetail(err, "No password credential found") // the read was stale
		if err != nil && !gone {
			return keymanagers.Client{}, err
		}
	}

	var next password
	name := mark + " " + time.Now().UTC().Format(time.DateTime)
	if err := c.write(ctx, http.MethodPost, at+"/addPassword", map[string]password{"passwordCredential": {Name: name}}, &next); err != nil {
		return keymanagers.Client{}, err
	}
	if next.Text == "" {
		return keymanagers.Client{}, c.server.HTTP.BadResponse("it created a secret but did not return it")
	}

	client.Secret = next.Text
	client.ExpiresAt = next.End
	return client, nil
}

// Token obtains a test token whose audience is the application itself. Other audiences would require consent.
func (c *Connector) Token(ctx context.Context, client keymanagers.Client, _ []string) (keymanagers.Token, error) {
	login := oidc.Login{ID: client.ID, Secret: client.Secret, Method: "client_secret_post"}
	return c.server.Token(ctx, login, []string{"api://" + client.ID + "/.default"}, nil)
}

// List calls fn for each application that Keyraft created.
func (c *Connector) List(ctx context.Context, fn func(keymanagers.Client) error) error {
	query := url.Values{"$filter": {"tags/any(t:t eq '" + mark + "')"}, "$select": {"appId,displayName"}, "$count": {"true"}, "$top": {"100"}}
	call := keymanagers.Call{
		Method: http.MethodGet, URL: c.graph + "/applications?" + query.Encode(), Auth: c.access,
		Header: map[string]string{"ConsistencyLevel": "eventual"},
	}
	return c.server.HTTP.ReadPages(ctx, call, func(body []byte) (string, error) {
		var page struct {
			Value []application `json:"value"`
			Next  string        `json:"@odata.nextLink"`
		}
		if err := json.Unmarshal(body, &page); err != nil {
			return "", err
		}
		for _, a := range page.Value {
			if err := fn(a.toClient()); err != nil {
				return "", err
			}
		}
		return page.Next, nil
	})
}

// ProbeConnection checks that the connection's credentials can list applications.
func (c *Connector) ProbeConnection(ctx context.Context) error {
	return c.do(ctx, http.MethodGet, "/applications?$top=1&$select=appId", nil, nil)
}
