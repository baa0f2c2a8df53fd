// Package plugin runs third-party connectors as separate programs. A node starts only the programs that its
// operator lists by path and checksum.
package plugin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
	sdk "github.com/keyraft/keyraft/sdk/plugin"
)

// Host manages a node's plug-in processes. It is safe for concurrent use.
type Host struct {
	all []*loaded
}

// loaded is a plug-in with its self-description and processes. Each tenant has its own process, so killing a
// hung process does not affect other tenants.
type loaded struct {
	process     // serves Describe and calls without a tenant
	declaration *sdk.Declaration

	guard   sync.Mutex // guards tenants
	tenants map[string]*process
}

// processFor returns a tenant's plug-in process. The process starts on its first call.
func (l *loaded) processFor(tenant string) *process {
	if tenant == "" {
		return &l.process
	}
	l.guard.Lock()
	defer l.guard.Unlock()
	p := l.tenants[tenant]
	if p == nil {
		p = &process{Program: l.Program, limit: l.limit}
		if l.tenants == nil {
			l.tenants = map[string]*process{}
		}
		l.tenants[tenant] = p
	}
	return p
}

func (l *loaded) stopAll() {
	l.stop()
	l.guard.Lock()
	defer l.guard.Unlock()
	for _, p := range l.tenants {
		p.stop()
	}
}

// Load starts each plug-in program and asks it to describe itself. It skips programs that fail and returns
// their errors.
func Load(ctx context.Context, programs []Program) (*Host, []error) {
	h, errs := &Host{}, []error(nil)
	for _, program := range programs {
		l := &loaded{process: process{Program: program, limit: callLimit}}
		declaration, err := callPlugin(ctx, &l.process, program.Name, nil, sdk.ConnectorClient.Describe, &sdk.DescribeRequest{})
		if err != nil {
			errs = append(errs, fmt.Errorf("connector plug-in %s: %w", program.Name, err))
			l.stop()
			continue
		}
		l.declaration = declaration
		h.all = append(h.all, l)
	}
	return h, errs
}

// Close stops all plug-in processes.
func (h *Host) Close() {
	for _, l := range h.all {
		l.stopAll()
	}
}

// pluginField is the field that names the plug-in of a key manager.
const pluginField = "plugin"

// Vendor returns a single key manager type that covers all plug-ins and combines their settings. If there are
// several plug-ins, each setting's label starts with its plug-in's name.
func (h *Host) Vendor() keymanagers.Vendor {
	v := keymanagers.Vendor{
		Type: "plugin", DisplayName: "Connector of your own", Prototype: connector{}, New: h.newConnector, Foreign: true,
		ClientID: func(name string) string { return name }, // the plain way to make Create repeatable; another ID replaces it
		Connection: []keymanagers.Field{
			{Name: pluginField, Label: "Plug-in", Kind: "select", Required: true, Fixed: true, Help: "Named by the operator of the nodes in connector_plugins"},
		},
	}

	var abilities []string
	for _, l := range h.all {
		v.Connection[0].Values = append(v.Connection[0].Values, l.Name)
		v.Connection = h.mergeFields(v.Connection, l, l.declaration.GetConnection())
		v.Application = h.mergeFields(v.Application, l, l.declaration.GetApplication())
		abilities = append(abilities, l.declaration.GetAbilities()...)
	}

	if len(h.all) == 1 {
		v.DisplayName = h.all[0].declaration.GetDisplayName()
		v.Connection[0].Default = v.Connection[0].Values
	}
	v.Prototype = withAbilities(connector{}, abilities)
	return v
}

// mergeFields adds a plug-in's settings to the configuration form that all plug-ins share. If there are
// several plug-ins, all added fields are optional, because a key manager uses only one plug-in.
func (h *Host) mergeFields(form []keymanagers.Field, l *loaded, fields []*sdk.Field) []keymanagers.Field {
	for _, f := range fields {
		if slices.ContainsFunc(form, func(current keymanagers.Field) bool { return current.Name == f.GetName() }) {
			continue
		}
		next := keymanagers.Field{
			Name: f.GetName(), Label: f.GetLabel(), Kind: f.GetKind(), Help: f.GetHelp(), Default: f.GetDefault(), Required: f.GetRequired(),
			Secret: f.GetSecret(), Values: f.GetValues(), Multiple: f.GetMultiple(), Fixed: f.GetFixedAfterCreation(),
		}
		if len(h.all) > 1 {
			next.Label = l.Name + ": " + next.Label
			next.Required = false
		}
		form = append(form, next)
	}
	return form
}

// connector forwards the calls for one key manager to its plug-in.
type connector struct {
	at         *process
	connection *sdk.Connection
	secrets    []string // of the connection
}

func (h *Host) newConnector(cfg keymanagers.Config) (keymanagers.Connector, error) {
	name := cfg.Settings.Get(pluginField)
	i := slices.IndexFunc(h.all, func(l *loaded) bool { return l.Name == name })
	if i < 0 {
		return nil, validation.Errorf("connection."+pluginField, "this node has no working plug-in %s; its operator lists plug-ins in connector_plugins", name)
	}
	e := cfg.Endpoints
	connection := &sdk.Connection{Name: cfg.Name, Issuer: cfg.Issuer, Settings: toSDKSettings(cfg.Settings)}
	c := connector{at: h.all[i].processFor(cfg.Tenant), connection: connection}
	for _, at := range [][2]string{
		{"token", e.Token}, {"authorize", e.Authorize}, {"introspect", e.Introspect}, {"revoke", e.Revoke},
		{"userinfo", e.Userinfo}, {"register", e.Register}, {"scopes", e.Scopes}, {"jwks", e.JWKS},
	} {
		if at[1] != "" {
			c.connection.Endpoints = append(c.connection.Endpoints, &sdk.Setting{Name: at[0], Values: at[1:]})
		}
	}
	for _, f := range h.all[i].declaration.GetConnection() {
		if f.GetSecret() {
			c.secrets = append(c.secrets, cfg.Settings[f.GetName()]...)
		}
	}
	return withAbilities(c, h.all[i].declaration.GetAbilities()), nil
}

func toSDKSettings(from keymanagers.Settings) []*sdk.Setting {
	out := make([]*sdk.Setting, 0, len(from))
	for name, values := range from {
		out = append(out, &sdk.Setting{Name: name, Values: values})
	}
	return out
}

func (c connector) newRequest(client keymanagers.Client) *sdk.ClientRequest {
	r := &sdk.Client{
		Id: client.ID, Secret: client.Secret.Reveal(), Name: client.Name, GrantTypes: client.GrantTypes,
		RedirectUris: client.RedirectURIs, Scopes: client.Scopes, Settings: toSDKSettings(client.Settings),
	}
	for name, value := range client.Management {
		r.Management = append(r.Management, &sdk.Setting{Name: name, Values: []string{value}})
	}
	return &sdk.ClientRequest{Connection: c.connection, Client: r}
}

// invoke calls c's plug-in. It redacts the connection's secrets and the given ones from errors.
func invoke[In, Out any](ctx context.Context, c connector, call rpcMethod[In, Out], in *In, secrets ...string) (*Out, error) {
	return callPlugin(ctx, c.at, c.connection.GetName(), append(secrets, c.secrets...), call, in)
}

func fromSDKClient(r *sdk.Client, err error) (keymanagers.Client, error) {
	if err != nil {
		return keymanagers.Client{}, err
	}
	c := keymanagers.Client{
		ID: r.GetId(), Secret: seal.Secret(r.GetSecret()), Name: r.GetName(), GrantTypes: r.GetGrantTypes(),
		RedirectURIs: r.GetRedirectUris(), Scopes: r.GetScopes(), Settings: keymanagers.Settings{},
	}
	for _, s := range r.GetSettings() {
		c.Settings[s.GetName()] = append([]string{}, s.GetValues()...)
	}
	if len(r.GetManagement()) > 0 { // nil keeps the stored values
		c.Management = map[string]string{}
	}
	for _, s := range r.GetManagement() {
		if len(s.GetValues()) == 1 {
			c.Management[s.GetName()] = s.GetValues()[0]
		}
	}
	if at := r.GetSecretExpiresAt(); at > 0 {
		c.ExpiresAt = time.Unix(at, 0)
	}
	return c, nil
}

// write makes a call that changes a client. How far it got is unknown, unless the plug-in reports a refusal.
func (c connector) write(
	ctx context.Context, call rpcMethod[sdk.ClientRequest, sdk.Client], client keymanagers.Client,
) (keymanagers.Client, error) {
	answer, err := invoke(ctx, c, call, c.newRequest(client), client.Secret.Reveal())
	if errors.Is(err, keymanagers.ErrUnreachable) || errors.Is(err, keymanagers.ErrBadResponse) {
		keymanagers.ReportUnansweredWrite(ctx)
	}
	return fromSDKClient(answer, err)
}

// Create asks the plug-in to create the OAuth client at its authorization server.
func (c connector) Create(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	return c.write(ctx, sdk.ConnectorClient.Create, want)
}

// Recreate implements keymanagers.Recreator. A plug-in's Create returns the same client for the same name.
func (c connector) Recreate(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	return c.Create(ctx, want)
}

// Read returns the client as the plug-in describes it. Protobuf cannot tell an empty list from a missing one, so both count as empty.
func (c connector) Read(ctx context.Context, client keymanagers.Client) (keymanagers.Client, error) {
	found, err := fromSDKClient(invoke(ctx, c, sdk.ConnectorClient.Read, c.newRequest(client), client.Secret.Reveal()))
	for _, list := range []*[]string{&found.GrantTypes, &found.RedirectURIs, &found.Scopes} {
		*list = append([]string{}, *list...)
	}
	return found, err
}

// Update updates the client through the plug-in. If want.Name is empty, it first reads the current name,
// because plug-ins write all fields.
func (c connector) Update(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	if want.Name == "" {
		current, err := c.Read(ctx, want)
		if err != nil {
			return keymanagers.Client{}, err
		}
		want.Name = current.Name
		if len(current.Management) > 0 { // the read may have rotated a token
			want.Management = current.Management
		}
	}
	updated, err := c.write(ctx, sdk.ConnectorClient.Update, want)
	if len(updated.Management) == 0 {
		updated.Management = want.Management
	}
	return updated, err
}

func (c connector) Delete(ctx context.Context, client keymanagers.Client) error {
	_, err := invoke(ctx, c, sdk.ConnectorClient.Delete, c.newRequest(client), client.Secret.Reveal())
	return err
}

func (a rotate) RotateSecret(ctx context.Context, client keymanagers.Client) (keymanagers.Client, error) {
	return a.c.write(ctx, sdk.ConnectorClient.RotateSecret, client)
}

// Token asks the plug-in for a test access token for the client. Every plug-in supports this call.
func (c connector) Token(ctx context.Context, client keymanagers.Client, scopes []string) (keymanagers.Token, error) {
	r := c.newRequest(client)
	r.Scopes = scopes
	t, err := invoke(ctx, c, sdk.ConnectorClient.Token, r, client.Secret.Reveal())
	if err != nil {
		return keymanagers.Token{}, err
	}
	return keymanagers.Token{
		AccessToken: seal.Secret(t.GetAccessToken()), Type: t.GetTokenType(),
		ExpiresIn: time.Duration(min(max(t.GetExpiresIn(), 0), 366*86400)) * time.Second, Scope: t.GetScope(),
	}, nil
}

func (a introspect) IntrospectToken(ctx context.Context, token string) (keymanagers.Introspection, error) {
	req := &sdk.TokenRequest{Connection: a.c.connection, Token: token}
	info, err := invoke(ctx, a.c, sdk.ConnectorClient.Introspect, req, token)
	if err != nil || !info.GetActive() {
		return keymanagers.Introspection{}, err
	}
	out := keymanagers.Introspection{Active: true}
	if json.Unmarshal(info.GetClaims(), &out.Claims) != nil {
		detail := "the claims of its introspection response are not a JSON object"
		return keymanagers.Introspection{}, &keymanagers.Error{
			KeyManager: a.c.connection.GetName(), Kind: keymanagers.ErrBadResponse, Detail: detail,
		}
	}
	return out, nil
}

func (a revoke) RevokeToken(ctx context.Context, client keymanagers.Client, token string) error {
	req := &sdk.TokenRequest{Connection: a.c.connection, Token: token, Client: a.c.newRequest(client).GetClient()}
	_, err := invoke(ctx, a.c, sdk.ConnectorClient.RevokeToken, req, token, client.Secret.Reveal())
	return err
}
