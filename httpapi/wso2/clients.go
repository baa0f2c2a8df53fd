package wso2

import (
	"cmp"
	"encoding/base64"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

// AdminRequest is a request that the admin API has admitted, with that API's operations bound to its caller.
type AdminRequest struct {
	Request
	Tenant   string
	CallerID string
	Clients  *clients.Registry
	Propose  command.Propose

	ImportClient func(*clients.Registration, clients.Secret) (*clients.Registered, error)
	// UserByName returns nil if there is no such user.
	UserByName func(name string) (*state.User, error)
	// PathName decodes the name in the path.
	PathName func() (string, error)
	// StoreScope validates in, and replaces old if its record has the version expect.
	StoreScope func(old *state.Scope, in *Scope, expect uint64) error
}

// client is a client in WSO2's JSON format, for requests and responses.
type client struct {
	ID           string   `json:"client_id,omitempty"`
	Secret       string   `json:"client_secret,omitempty"`
	Name         string   `json:"client_name"`
	DisplayName  string   `json:"application_display_name,omitempty"`
	RedirectURIs []string `json:"redirect_uris"`
	GrantTypes   []string `json:"grant_types"`
	Scopes       []string `json:"application_scopes,omitempty"`
	Owner        string   `json:"ext_application_owner,omitempty"` // not stored
	TokenType    string   `json:"token_type_extension,omitempty"`  // JWT, Default
	NewID        string   `json:"ext_param_client_id,omitempty"`
	NewSecret    string   `json:"ext_param_client_secret,omitempty"`

	TokenLife     *clients.Seconds `json:"ext_application_token_lifetime,omitempty"`
	UserTokenLife *clients.Seconds `json:"ext_user_token_lifetime,omitempty"`
	RefreshLife   *clients.Seconds `json:"ext_refresh_token_lifetime,omitempty"`
	IDTokenLife   *clients.Seconds `json:"ext_id_token_lifetime,omitempty"`

	PKCE   bool `json:"pkceMandatory"`
	Plain  bool `json:"pkceSupportPlain"`
	Public bool `json:"bypassClientCredentials"` // it has no secret
}

// applyTo copies the request's fields into reg. Omitted lists, lifetimes and token type keep their values.
func (in *client) applyTo(reg *clients.Registration) error {
	if in.Name == "" {
		return access.InvalidField("client_name", "the name of the client is needed")
	}
	reg.SoftwareID = in.Name
	reg.ClientName = cmp.Or(in.DisplayName, in.Name)

	if in.RedirectURIs != nil {
		reg.RedirectURIs = splitCallbackURLs(strings.Join(in.RedirectURIs, ","))
	}
	if in.GrantTypes != nil {
		reg.GrantTypes = nil
		reg.ResponseTypes = nil
		for _, name := range in.GrantTypes {
			reg.GrantTypes = append(reg.GrantTypes, grantTypeOf(name))
		}
	}

	if slices.ContainsFunc(in.Scopes, func(s string) bool { return !oauth.ValidScope(s) }) {
		return access.InvalidField("application_scopes", "each is one scope, of printable ASCII without spaces, quotes and backslashes")
	}
	if in.Scopes != nil {
		reg.Scope = strings.Join(in.Scopes, " ")
	}

	switch in.TokenType {
	case "":
	case "JWT":
		reg.AccessTokenFormat = "jwt"
	default:
		reg.AccessTokenFormat = "opaque"
	}
	reg.AccessTokenLifetime = lifetimeOr(in.TokenLife, reg.AccessTokenLifetime)
	reg.UserTokenLifetime = lifetimeOr(in.UserTokenLife, reg.UserTokenLifetime)
	reg.RefreshLifetime = lifetimeOr(in.RefreshLife, reg.RefreshLifetime)
	reg.IDTokenLifetime = lifetimeOr(in.IDTokenLife, reg.IDTokenLifetime)

	reg.RequirePKCE = in.PKCE
	reg.PlainPKCE = in.Plain
	switch none := string(oauth.AuthNone); {
	case in.Public:
		reg.AuthMethod = none
	case reg.AuthMethod == none:
		reg.AuthMethod = ""
	}
	reg.DropInapplicable()
	return nil
}

// checkClientScopes refuses Keyraft's own scopes. If the client can act for itself and its owner is a user here, she needs their roles,
// as at WSO2.
func (r *AdminRequest) checkClientScopes(in *client, reg *clients.Registration) error {
	err := r.refuseOwnScopes("application_scopes", in.Scopes...)
	actsForItself := len(reg.GrantTypes) == 0 || slices.Contains(reg.GrantTypes, string(oauth.GrantClientCredentials))
	if err != nil || in.Owner == "" || !actsForItself {
		return err
	}

	name, err := identity.TrimWSO2Name(r.View, r.Tenant, in.Owner)
	if err != nil {
		return err
	}
	owner, err := r.UserByName(name)
	for _, scope := range r.View.WithIncluded(r.Tenant, strings.Fields(reg.Scope)) {
		restricted := owner != nil && len(r.View.RolesForScope(r.Tenant, scope)) > 0
		if restricted && (!r.View.IsActive(owner) || !r.View.HasRoleForScope(r.Tenant, owner, scope)) {
			return access.InvalidField("application_scopes", "the application's owner lacks the role for the scope %.100s", scope)
		}
	}
	return err
}

// lifetimeOr returns the requested lifetime, or the previous lifetime if the request is nil or 0.
func lifetimeOr(lifetime, before *clients.Seconds) *clients.Seconds {
	if lifetime == nil || *lifetime == 0 {
		return before
	}
	return lifetime
}

// writeClient sends a client in WSO2's format. It includes the secret if this request created one.
func (r *AdminRequest) writeClient(status int, c *clients.Registered, owner string) error {
	kind := "JWT"
	if c.AccessTokenFormat == "opaque" {
		kind = "Default"
	}
	return r.writeJSON(status, client{
		ID: c.ClientID, Secret: c.Secret(), Name: cmp.Or(c.SoftwareID, c.ClientName), DisplayName: c.ClientName,
		RedirectURIs: access.NonNil(c.RedirectURIs), GrantTypes: c.GrantTypes, Scopes: strings.Fields(c.Scope), Owner: owner,
		TokenType: kind, TokenLife: c.AccessTokenLifetime, UserTokenLife: c.UserTokenLifetime, RefreshLife: c.RefreshLifetime,
		IDTokenLife: c.IDTokenLifetime, PKCE: c.RequirePKCE, Plain: c.PlainPKCE, Public: c.AuthMethod == string(oauth.AuthNone),
	})
}

// CreateClient registers a client, with the ID and secret that the request names, if any.
func CreateClient(r *AdminRequest) error {
	in, reg := new(client), new(clients.Registration)
	if err := decodeKnown(r.RequestCtx, in); err != nil {
		return err
	}
	if err := in.applyTo(reg); err != nil {
		return err
	}
	if err := r.checkClientScopes(in, reg); err != nil {
		return err
	}

	reg.ClientID = in.NewID
	newClient, err := r.ImportClient(reg, clients.Secret{Text: in.NewSecret})
	if err != nil {
		return err
	}
	return r.writeClient(fasthttp.StatusCreated, newClient, in.Owner)
}

// pathClient returns the client named in the path. The ID may be base64url-encoded, as newer WSO2
// versions send it.
func (r *AdminRequest) pathClient() (*clients.Registered, error) {
	id := httpapi.PathParam(r.RequestCtx, "id")
	c := r.View.Client(r.Tenant, id)
	if raw, err := base64.URLEncoding.DecodeString(id); err == nil {
		if decoded := r.View.Client(r.Tenant, string(raw)); decoded != nil && c != nil {
			return nil, access.ConflictError("conflict", "", "this is one client's ID and another's in base64; use Keyraft's admin API")
		} else if decoded != nil {
			c = decoded
		}
	}
	if c == nil {
		return nil, access.NotFound("there is no such client")
	}
	return clients.FromClient(c), nil
}

// pathClientToChange is pathClient, but refuses a client that has one of Keyraft's own scopes.
func (r *AdminRequest) pathClientToChange() (*clients.Registered, error) {
	c, err := r.pathClient()
	if err != nil {
		return nil, err
	}
	return c, r.refuseOwnScopes("client_id", strings.Fields(c.Scope)...)
}

// GetClient responds with an OAuth client in WSO2's JSON format. It also handles WSO2's change-owner
// request (POST …/change-owner), which changes nothing here: the new owner is not stored.
func GetClient(r *AdminRequest) error {
	c, err := r.pathClient()
	if err != nil {
		return err
	}
	return r.writeClient(fasthttp.StatusOK, c, r.Query.Get("applicationOwner"))
}

// PutClient updates a client. It ignores client_id in the body, because WSO2 sends the secret in that
// field.
func PutClient(r *AdminRequest) error {
	c, err := r.pathClientToChange()
	if err != nil {
		return err
	}

	in := new(client)
	if err := decodeKnown(r.RequestCtx, in); err != nil {
		return err
	}
	if err := in.applyTo(&c.Registration); err != nil {
		return err
	}
	if err := r.checkClientScopes(in, &c.Registration); err != nil {
		return err
	}

	c.Author.Name = r.CallerID
	changed, err := r.Clients.Update(r.Context, r.View, r.Tenant, c.ClientID, &c.Registration, c.Generation)
	if err != nil {
		return err
	}
	return r.writeClient(fasthttp.StatusOK, changed, in.Owner)
}

// DeleteClient deletes the client in the path.
func DeleteClient(r *AdminRequest) error {
	c, err := r.pathClientToChange()
	if err != nil {
		return err
	}
	if _, err := r.Clients.Delete(r.Context, r.Tenant, c.ClientID, 0); err != nil {
		return err
	}
	r.SetStatusCode(fasthttp.StatusNoContent)
	return nil
}

// RotateSecret replaces the secret of the client in the path at once.
func RotateSecret(r *AdminRequest) error {
	c, err := r.pathClientToChange()
	if err != nil {
		return err
	}
	changed, err := r.Clients.RotateSecret(r.Context, r.View, r.Tenant, c.ClientID, 0, c.Generation)
	if err != nil {
		return err
	}
	return r.writeClient(fasthttp.StatusOK, changed, "")
}
