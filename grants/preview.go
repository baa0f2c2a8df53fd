package grants

import (
	"context"
	"encoding/json"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// Preview holds the claims that a token request would give, as JSON objects.
type Preview struct {
	AccessToken   json.RawMessage `json:"access_token"`
	IDToken       json.RawMessage `json:"id_token,omitempty"`
	Userinfo      json.RawMessage `json:"userinfo,omitempty"`
	Introspection json.RawMessage `json:"introspection"`
}

// PreviewTokens returns the claims that the client would get for a user who consents to everything, or for itself if
// user is nil. It signs and stores nothing. Refusals are *oauth.Error, as at the token endpoint.
func (p *Pipeline) PreviewTokens(
	ctx context.Context, v *state.View, client *state.Client, user *state.User, scope string,
) (*Preview, error) {
	tenant := v.Tenant(client.GetTenant())
	issuer, err := p.cfg.Keys.Issuer(v, tenant.GetId())
	if err != nil {
		return nil, err
	}
	if err := CheckSuspension(v, client); err != nil {
		return nil, err
	}

	x := &tokenRequest{in: Input{View: v, Tenant: tenant, Client: client, Issuer: issuer, Scope: scope, Form: audienceForm(nil)}}
	x.in.sunsets = p.sunsets
	if user != nil {
		err = p.assumeLogin(x, user)
	} else {
		if err := checkAllowed(tenant, client, oauth.GrantClientCredentials); err != nil {
			return nil, err
		}
		err = clientCredentials{}.Authorize(ctx, &x.in, &x.out)
	}
	if err != nil {
		return nil, err
	}

	if err := p.prepareClaims(x); err != nil {
		return nil, err
	}
	if err := p.fillClaims(tenant, client, x); err != nil {
		return nil, err
	}

	token := x.describeToken()
	payload, response := p.cfg.Minter.PreviewAccessToken(v, issuer, &x.claims)
	if user.GetId() == x.out.Subject { // a pairwise subject hides the name
		response.Username = user.GetUsername()
	}
	token.Introspection(&response)
	preview := &Preview{AccessToken: payload, Introspection: response.AppendJSON(nil)}
	if x.out.isLogin() {
		subject, _ := json.Marshal(x.out.Subject) // a string always encodes
		preview.IDToken = x.describeIDToken().AppendPayload(nil, issuer)
		preview.Userinfo = tokens.AppendObject(nil, append([]tokens.Claim{{Name: "sub", JSON: subject}}, token.Userinfo(nil)...))
	}
	return preview, nil
}

// assumeLogin decides a request as if the user had just signed in and consented.
func (p *Pipeline) assumeLogin(x *tokenRequest, user *state.User) (err error) {
	in, d := &x.in, &x.out
	if user.GetDisabled() {
		return errUserDenied
	}

	d.Authorization = &state.Authorization{User: user.GetId(), AuthTime: p.cfg.Now().Unix()}
	if err := p.cfg.Subject.setSubject(d.Authorization, in, user.GetId()); err != nil {
		return err
	}
	d.user = user
	d.Subject = d.Authorization.GetSubject()
	d.Grant = tokens.NewGrantID()

	if d.Scope, err = NarrowScopeFor(in.View, in.Tenant, in.Client, user, in.Scope, nil); err != nil {
		return err
	}
	if d.Audience, err = ParseTargets(in.View, in.Tenant, in.Client, in.Issuer, in.Form); err != nil {
		return err
	}

	token := x.describeToken()
	d.consentedResources = d.Audience
	d.consentedClaims = append(token.NeedingConsent(), in.Client.GetIdTokenClaims()...)
	return x.checkOnlyRoles(in.View, in.Client)
}
