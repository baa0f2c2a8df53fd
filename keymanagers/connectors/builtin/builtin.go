// Package builtin is the connector for Keyraft's own key manager. An application key is a client of the
// tenant. Its tokens carry the application ID, so revoking the application revokes them.
//
// The connector makes no external calls. Each operation is one or two state commands.
package builtin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
)

// Config configures the built-in connector. All fields are required.
type Config struct {
	Clients *clients.Registry
	View    state.ViewFunc
	// Lifetimes returns the effective lifetimes of a client's tokens, in seconds.
	Lifetimes func(*state.Tenant, *state.Client) (own, user, refresh, id int64)
	// Token issues a client credentials token without requiring the client's secret. Unless api is nil, only that API takes it.
	Token func(ctx context.Context, v *state.View, client *state.Client, api *state.API, scope string) (keymanagers.Token, error)
}

// Vendor returns the name, settings and constructor of the connector for Keyraft's own clients.
func Vendor(cfg Config) keymanagers.Vendor {
	return keymanagers.Vendor{
		Type: match.Resident, DisplayName: "Keyraft", Application: applicationFields(),
		Prototype: (*Connector)(nil), Unset: cfg.defaultSettings, Reading: keymanagers.Reading{ClientClaims: []string{"client_id"}},
		New: func(c keymanagers.Config) (keymanagers.Connector, error) { return &Connector{cfg, c.Tenant}, nil },
	}
}

// Connector manages the clients of one tenant. Safe for concurrent use.
type Connector struct {
	cfg    Config
	tenant string
}

// The optional interfaces that Connector implements.
var (
	_ keymanagers.Adopter       = (*Connector)(nil)
	_ keymanagers.Previewer     = (*Connector)(nil)
	_ keymanagers.Repeater      = (*Connector)(nil)
	_ keymanagers.SecretRotator = (*Connector)(nil)
	_ keymanagers.SecretKeeper  = (*Connector)(nil)
	_ keymanagers.TokenIssuer   = (*Connector)(nil)
	_ keymanagers.Lister        = (*Connector)(nil)
)

// Create registers an OAuth client with the ID want.ID. If the client already exists, as on a retry, Create
// updates it and issues a new secret.
func (c *Connector) Create(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	v, err := c.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return keymanagers.Client{}, err
	}

	reg := &clients.Registration{ClientID: want.ID, Application: want.Application, SoftwareID: want.Name, Author: authorOf(want)}
	if err := describe(reg, want); err != nil {
		return keymanagers.Client{}, err
	}
	client, err := c.cfg.Clients.Create(ctx, v, c.tenant, reg)
	if err == nil {
		return toClient(client), nil
	}
	if !errors.Is(err, command.Exists) {
		return keymanagers.Client{}, renameErrorField(err)
	}

	changed, err := c.Update(withDerivedKey(ctx, "update"), want)
	needsNoSecret := reg.AuthMethod == string(oauth.AuthNone) || strings.HasPrefix(reg.AuthMethod, "private_key")
	if err != nil || changed.Secret != "" || needsNoSecret {
		return changed, err
	}
	return c.RotateSecret(withDerivedKey(ctx, "secret"), want)
}

// RederiveSecret recomputes, for a retried request, the secret that Create generated under the same
// Idempotency-Key. It returns false if the client does not have that secret.
func (c *Connector) RederiveSecret(ctx context.Context, client keymanagers.Client) (seal.Secret, bool, error) {
	current, err := c.findClient(ctx, client)
	if err != nil {
		return "", false, err
	}
	for _, stepCtx := range []context.Context{ctx, withDerivedKey(ctx, "update"), withDerivedKey(ctx, "secret")} {
		if secret, ok, err := c.cfg.Clients.RederiveSecret(stepCtx, current.view, current.Client); ok || err != nil {
			return seal.Secret(secret), ok, err
		}
	}
	return "", false, nil
}

// withDerivedKey returns ctx with a new idempotency key, derived from ctx's key and the label `use`. A
// request that makes several writes needs a different key for each.
func withDerivedKey(ctx context.Context, use string) context.Context {
	idem, ok := command.KeyFrom(ctx)
	if !ok {
		return ctx
	}
	for i := range min(len(use), len(idem.Key)) {
		idem.Key[i] ^= use[i]
	}
	return command.WithKey(ctx, idem.Key, idem.Body)
}

// storedClient is a client record and the snapshot of the cluster's state that it was read from.
type storedClient struct {
	*state.Client
	view *state.View
}

// findClient returns the stored OAuth client with the ID client.ID. It returns ErrNoClient if there is none, and
// ErrRefused if the client belongs to an application other than client.Application.
func (c *Connector) findClient(ctx context.Context, client keymanagers.Client) (*storedClient, error) {
	v, err := c.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return nil, err
	}
	current := v.Client(c.tenant, client.ID)
	if current == nil {
		return nil, fmt.Errorf("%w: %q", keymanagers.ErrNoClient, client.ID)
	}
	if owner := current.GetApplication(); owner != "" && owner != client.Application {
		return nil, fmt.Errorf("%w: the client %q belongs to another application", keymanagers.ErrRefused, client.ID)
	}
	return &storedClient{current, v}, nil
}

// findOwnedClient returns the stored OAuth client with the ID client.ID, if the caller owns it. The client must
// belong to the application named in client.Application. If it belongs to no application, its secret must match
// client.Secret.
func (c *Connector) findOwnedClient(ctx context.Context, client keymanagers.Client) (*storedClient, error) {
	current, err := c.findClient(ctx, client)
	if err != nil {
		return nil, err
	}

	if current.GetApplication() == "" {
		ok, err := c.cfg.Clients.VerifySecret(current.view, current.Client, client.Secret.Reveal())
		if err != nil {
			return nil, err
		}
		if !ok {
			return nil, fmt.Errorf("%w: the id %q now belongs to another client", keymanagers.ErrNoClient, client.ID)
		}
	}
	return current, nil
}

// PreviewClient validates a new or changed client without saving it. For an existing client, it applies want
// to the stored registration, so that settings made by an administrator are validated too.
func (c *Connector) PreviewClient(ctx context.Context, want keymanagers.Client) error {
	v, err := c.cfg.View(ctx, state.Local)
	if err != nil {
		return err
	}
	reg := &clients.Registration{Application: want.Application}
	old := v.Client(c.tenant, want.ID)
	if old != nil && old.GetApplication() == want.Application {
		reg = &clients.FromClient(old).Registration
		reg.ResponseTypes = nil
	} else {
		old = nil
	}
	if err := describe(reg, want); err != nil {
		return errors.Join(err)
	}
	found, err := c.cfg.Clients.PreviewRegistration(v, c.tenant, old, reg, clients.Secret{})
	if err != nil {
		return err
	}
	var errs []error
	for _, p := range found.Problems {
		errs = append(errs, &validation.FieldError{Field: fieldOf(p.Field), Detail: p.Detail})
	}
	return errors.Join(errs...)
}

// Read returns the client's current settings.
func (c *Connector) Read(ctx context.Context, client keymanagers.Client) (keymanagers.Client, error) {
	current, err := c.findOwnedClient(ctx, client)
	if err != nil {
		return keymanagers.Client{}, err
	}
	return toClient(clients.FromClient(current.Client)), nil
}

// Update applies a developer's changes (want) to the OAuth client of an application key. Client settings that
// only an administrator can edit keep their values. The error is command.Stale if more than the secrets has changed since want.Checked.
func (c *Connector) Update(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	const attempts = 3 // a new secret can come between the read and the write
	for attempt := 1; ; attempt++ {
		updated, err := c.tryUpdate(ctx, want)
		if !errors.Is(err, command.Stale) || attempt == attempts {
			return updated, err
		}
	}
}

// haveSameSettings reports whether two versions of a client differ in no more than their secrets.
func haveSameSettings(a, b *state.Client) bool {
	a = proto.CloneOf(a)
	a.Secrets = b.GetSecrets()
	a.UpdatedAt = b.GetUpdatedAt()
	a.Generation = b.GetGeneration()
	return proto.Equal(a, b)
}

func (c *Connector) tryUpdate(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	current, err := c.findOwnedClient(ctx, want)
	if err != nil {
		return keymanagers.Client{}, err
	}
	if want.Checked != nil && !haveSameSettings(want.Checked, current.Client) {
		return keymanagers.Client{}, command.Stale
	}

	reg := clients.FromClient(current.Client).Registration
	reg.Application = want.Application
	reg.ResponseTypes = nil
	reg.Approved = nil
	reg.Author = authorOf(want)
	if err := describe(&reg, want); err != nil {
		return keymanagers.Client{}, err
	}
	client, err := c.cfg.Clients.Update(ctx, current.view, c.tenant, want.ID, &reg, current.GetGeneration())
	if err != nil {
		return keymanagers.Client{}, renameErrorField(err)
	}
	return toClient(client), nil
}

// authorOf returns who is creating or changing client c. That is the administrator named in c.ApprovedBy, or an
// application developer if that field is empty.
func authorOf(c keymanagers.Client) clients.Author {
	return clients.Author{Name: c.ApprovedBy, Developer: c.ApprovedBy == ""}
}

// AdoptClient assigns a client to an application and changes nothing else.
func (c *Connector) AdoptClient(ctx context.Context, client keymanagers.Client) error {
	current, err := c.findClient(ctx, client)
	if err != nil || current.GetApplication() == client.Application {
		return err
	}
	return c.cfg.Clients.AssignApplication(ctx, current.view, c.tenant, client.ID, client.Application, current.GetGeneration())
}

// Delete removes the client with its tokens.
func (c *Connector) Delete(ctx context.Context, client keymanagers.Client) error {
	if _, err := c.findOwnedClient(ctx, client); err != nil {
		return err
	}
	_, err := c.cfg.Clients.Purge(ctx, c.tenant, client.ID, 0)
	if errors.Is(err, command.NotFound) {
		return keymanagers.ErrNoClient
	}
	return err
}

// RotateSecret issues a new secret and revokes the old secrets immediately, because they may have leaked.
func (c *Connector) RotateSecret(ctx context.Context, client keymanagers.Client) (keymanagers.Client, error) {
	return c.changeSecret(ctx, client, func(v *state.View, expect uint64) (*clients.Registered, error) {
		return c.cfg.Clients.RotateSecret(ctx, v, c.tenant, client.ID, 0, expect)
	})
}

// AddSecret issues an additional secret. keep is as in clients.SecretChange.
func (c *Connector) AddSecret(ctx context.Context, client keymanagers.Client, keep *time.Duration) (keymanagers.Client, error) {
	newClient, err := c.changeSecret(ctx, client, func(v *state.View, expect uint64) (*clients.Registered, error) {
		return c.cfg.Clients.AddSecret(ctx, v, c.tenant, client.ID, client.ExpiresAt, keep, expect)
	})
	newClient.ExpiresAt = client.ExpiresAt
	return newClient, err
}

func (c *Connector) changeSecret(
	ctx context.Context, client keymanagers.Client, make func(v *state.View, expect uint64) (*clients.Registered, error),
) (keymanagers.Client, error) {
	current, err := c.findOwnedClient(ctx, client)
	if err != nil {
		return keymanagers.Client{}, err
	}
	newClient, err := make(current.view, current.GetGeneration())
	if err != nil {
		return keymanagers.Client{}, err
	}
	return toClient(newClient), nil
}

// ListSecrets lists the client's secrets without their values, newest first.
func (c *Connector) ListSecrets(ctx context.Context, client keymanagers.Client) ([]keymanagers.SecretInfo, error) {
	current, err := c.findOwnedClient(ctx, client)
	if err != nil {
		return nil, err
	}
	out := []keymanagers.SecretInfo{}
	for _, s := range current.GetSecrets() {
		item := keymanagers.SecretInfo{ID: s.GetId(), CreatedAt: time.UnixMilli(s.GetCreatedAt())}
		if s.GetExpiresAt() != 0 {
			item.ExpiresAt = time.UnixMilli(s.GetExpiresAt())
		}
		out = append(out, item)
	}
	return out, nil
}

// DropSecret revokes a client secret by ID, after keep. It refuses to revoke the last secret.
func (c *Connector) DropSecret(ctx context.Context, client keymanagers.Client, id string, keep time.Duration) error {
	current, err := c.findOwnedClient(ctx, client)
	if err != nil {
		return err
	}
	return c.cfg.Clients.DropSecret(ctx, current.view, c.tenant, client.ID, id, keep, current.GetGeneration())
}

// EndLeakedSecrets ends the client's previous secret, and revokes the tokens of all but the current one.
func (c *Connector) EndLeakedSecrets(ctx context.Context, client keymanagers.Client) (command.Result, error) {
	current, err := c.findOwnedClient(ctx, client)
	if err != nil {
		return command.Result{}, err
	}
	return c.cfg.Clients.EndLeakedSecrets(ctx, c.tenant, client.ID, current.GetGeneration())
}

// Token issues a client credentials test token. The client's secret is not required.
func (c *Connector) Token(ctx context.Context, client keymanagers.Client, scopes []string) (keymanagers.Token, error) {
	current, err := c.findOwnedClient(ctx, client)
	if err != nil {
		return keymanagers.Token{}, err
	}

	if client.Mapped { // a mapped key works only while its secret is valid
		ok, err := c.cfg.Clients.VerifySecret(current.view, current.Client, client.Secret.Reveal())
		if err != nil {
			return keymanagers.Token{}, err
		}
		if !ok {
			return keymanagers.Token{}, fmt.Errorf("%w: the client has another secret by now; delete the key and map the client again with it", keymanagers.ErrRefused)
		}
	}

	return c.cfg.Token(ctx, current.view, current.Client, client.OnlyAPI, strings.Join(scopes, " "))
}

// FindClient returns a client that the application may adopt. It returns ErrRefused if the client belongs to another
// application, or to another tenant that shares it with this one.
func (c *Connector) FindClient(ctx context.Context, client keymanagers.Client) (keymanagers.Client, error) {
	current, err := c.findClient(ctx, client)
	if err != nil {
		return keymanagers.Client{}, err
	}
	if current.GetSharedBy() != "" {
		return keymanagers.Client{}, fmt.Errorf("%w: the client belongs to another tenant, which shares it", keymanagers.ErrRefused)
	}
	return toClient(clients.FromClient(current.Client)), nil
}

// Verify checks that client.Secret is a valid secret of the registered client.
func (c *Connector) Verify(ctx context.Context, client keymanagers.Client) error {
	current, err := c.findClient(ctx, client)
	if err != nil {
		return err
	}

	ok, err := c.cfg.Clients.VerifySecret(current.view, current.Client, client.Secret.Reveal())
	if err != nil {
		return err
	}
	if !ok {
		return fmt.Errorf("%w: client ID and secret don't belong together", keymanagers.ErrCredentials)
	}
	return nil
}

// page is the number of clients read at a time.
const page = 1000

// List calls fn for each of the tenant's own clients that belongs to an application.
func (c *Connector) List(ctx context.Context, fn func(keymanagers.Client) error) error {
	v, err := c.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return err
	}
	for after := ""; ; {
		rows := v.ListClients(c.tenant, after, page)
		for _, row := range rows {
			if row.GetApplication() == "" || row.GetSharedBy() != "" {
				continue
			}
			c := toClient(clients.FromClient(row))
			c.Name = row.GetSoftwareId()
			if err := fn(c); err != nil {
				return err
			}
		}
		if len(rows) < page || ctx.Err() != nil {
			return ctx.Err()
		}
		after = rows[page-1].GetId()
	}
}

func toClient(r *clients.Registered) keymanagers.Client {
	return keymanagers.Client{
		ID: r.ClientID, Secret: seal.Secret(r.Secret()), Title: r.ClientName, Application: r.Application,
		GrantTypes: slices.Clone(r.GrantTypes), RedirectURIs: r.RedirectURIs,
		Scopes: strings.Fields(r.Scope), Settings: settingsOf(&r.Registration),
	}
}
