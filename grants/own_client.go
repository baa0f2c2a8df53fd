package grants

import (
	"context"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
)

// IssueForClient issues a client credentials token without authenticating the client, so that its managers
// can test it. All other checks of the token endpoint apply. v should be linearizable.
//
// Unless api is nil, the token has only scopes of that API, and gateways refuse it at any other, even one with the same audience.
func (p *Pipeline) IssueForClient(
	ctx context.Context, v *state.View, client *state.Client, api *state.API, scope string, out *Response,
) error {
	grant, err := p.findGrant(string(oauth.GrantClientCredentials))
	if err != nil {
		return err
	}
	var form audienceForm
	if api != nil {
		if form, err = p.askForAudienceOf(v, api); err != nil {
			return err
		}
	}

	tenant := v.Tenant(client.GetTenant())
	x := &tokenRequest{auth: clients.Authenticated{Client: client, View: v}}
	if err := p.authorize(ctx, v, tenant, client, grant, &Request{Scope: scope, Form: form}, x); err != nil {
		return err
	}
	if api != nil {
		limitToAPI(&x.out, api)
	}
	return p.mintAndCommit(ctx, x, out)
}

// askForAudienceOf returns the form that asks for an API's audience. One that has none takes tokens for the issuer.
func (p *Pipeline) askForAudienceOf(v *state.View, api *state.API) (audienceForm, error) {
	if audience := api.GetAudience(); len(audience) > 0 {
		return audience[:1], nil
	}
	issuer, err := p.cfg.Keys.Issuer(v, api.GetTenant())
	return audienceForm{issuer}, err
}

func limitToAPI(d *Decision, api *state.API) {
	own := api.AllScopes()
	isForeign := func(scope string) bool {
		return !slices.Contains(own, scope) || strings.HasPrefix(scope, oauth.OwnScopes)
	}
	d.Scope = strings.Join(slices.DeleteFunc(strings.Fields(d.Scope), isForeign), " ")
	d.Audience = append(slices.Clip(d.Audience), match.OnlyAt(api.GetName()))
}

// audienceForm is a Form with no parameter but audience, whose values it holds.
type audienceForm []string

func (audienceForm) Get(string) string { return "" }

func (f audienceForm) All(name string) []string {
	if name != "audience" {
		return nil
	}
	return f
}
