package portal

import (
	"errors"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
)

var errCLIOff = oauth.AccessDenied.
	Withf("the command line's login is turned off here: its client %s is disabled; ask an administrator", oauth.CLIClient).
	WithStatus(fasthttp.StatusForbidden)

// describeCLILogin handles GET /portal/cli-login. It tells "keyraft login" where to send the browser, and creates the tenant's client
// for that the first time. Any program on the user's machine could pose as this client, so it does not skip consent (RFC 8252 §8.6).
func (p *Portal) describeCLILogin(c *fasthttp.RequestCtx, v *state.View) error {
	tenant := httpapi.TenantID(c)
	issuer, err := p.Keys.Issuer(v, tenant)
	if err != nil {
		return err
	}
	client := v.Client(tenant, oauth.CLIClient)
	if client.GetDisabled() {
		return errCLIOff
	}

	switch scope, gainsScope := scopeOfOwnClient(v, tenant, client); {
	case client == nil:
		_, err = p.Clients.Create(httpapi.Context(c), v, tenant, &clients.Registration{
			ClientID: oauth.CLIClient, ClientName: "Keyraft command line", AuthMethod: string(oauth.AuthNone),
			AccessTokenFormat: "jwt", GrantTypes: []string{string(oauth.GrantAuthorizationCode), string(oauth.GrantRefreshToken)},
			ResponseTypes: []string{"code"}, RedirectURIs: []string{"http://127.0.0.1/callback"}, Scope: scope,
			Author: clients.Author{Name: "keyraft"},
		})
	case gainsScope:
		reg := clients.FromClient(client).Registration
		reg.Scope = scope
		_, err = p.Clients.Update(httpapi.Context(c), v, tenant, oauth.CLIClient, &reg, client.GetGeneration())
	}
	if err != nil && !errors.Is(err, command.Exists) && !errors.Is(err, command.Stale) { // another node may have been quicker
		return err
	}

	return httpapi.WriteJSON(c, fasthttp.StatusOK, struct {
		Issuer   string `json:"issuer"`
		Endpoint string `json:"authorization_endpoint"`
	}{issuer, oauth.EndpointURL(issuer, authorizePath)})
}
