package adminapi

import (
	"context"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/sdk/gateway"
)

// checkBody is the optional request of a key manager's check.
type checkBody struct {
	ClientID     string          `json:"client_id"`
	ClientSecret string          `json:"client_secret"`
	Token        string          `json:"token"`
	Scopes       []string        `json:"scopes"`
	Audience     stringList      `json:"audience"`
	Properties   access.Document `json:"additional_properties"`
}

// checkKeyManagerServer handles POST …/key-managers/{id}/check, which lives one key's life at the key manager.
func (a *api) checkKeyManagerServer(r *request) error {
	name, err := r.pathName()
	if err != nil {
		return err
	}
	m, ok := a.KeyManagers.Get(r.view, r.tenant, name)
	if !ok {
		return notFound("there is no such key manager")
	}
	in := checkBody{}
	if len(r.PostBody()) > 0 {
		if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
			return err
		}
	}
	if err := checkList("audience", in.Audience); err != nil {
		return err
	}
	settings, err := access.ParseProperties(in.Properties)
	if err != nil {
		return err
	}
	found, err := a.KeyManagers.Check(r.ctx, r.view, m, keymanagers.CheckRequest{
		Tenant: r.tenant, Now: a.Now(), Judge: a.newJudge(in.Audience), Scopes: in.Scopes, Settings: settings, Audience: in.Audience,
		IsGuest:  m.GetGlobal() && r.caller.Tenant != "",
		ClientID: in.ClientID, ClientSecret: seal.Secret(in.ClientSecret), Token: seal.Secret(in.Token),
	})
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, found)
}

// NewJudge returns a Judge that decides as POST /admin/v1/explain does, for a gateway without an audience of its own.
func NewJudge(d Deps) keymanagers.Judge { return (&api{Deps: d}).newJudge(nil) }

// newJudge returns the Judge for a gateway with these audiences. A token that is meant for one of the tenant's APIs
// passes too.
func (a *api) newJudge(audience []string) keymanagers.Judge {
	return func(ctx context.Context, v *state.View, tenant string, m *state.KeyManager, token string) (keymanagers.Verdict, error) {
		r := &request{ctx: ctx, view: v, tenant: tenant, caller: &access.Caller{Tenant: tenant}, now: a.Now}
		q := &explainQuery{Token: token, Audience: audience, draft: m}
		if err := a.rulesFor(r, q); err != nil {
			return keymanagers.Verdict{}, err
		}
		e, err := a.explainToken(r, q)
		switch {
		case err != nil:
			return keymanagers.Verdict{}, err
		case q.manager != nil && q.manager.Name != m.GetName():
			return keymanagers.Verdict{
				Reason: gateway.UnknownIssuer, Detail: "gateways take it for a token of the key manager " + q.manager.Name,
			}, nil
		case e.Reason == gateway.WrongAudience && len(audience) == 0:
			if isNamed, err := hasAPIFor(v, tenant, m, q.claims.Audience); isNamed || err != nil {
				return keymanagers.Verdict{Accepted: true, Detail: "it passes only at an API with its audience", Claims: q.claims}, err
			}
		}
		return keymanagers.Verdict{Accepted: e.Accepted, Reason: e.Reason, Detail: e.Detail, Claims: q.claims}, nil
	}
}

// hasAPIFor reports whether an API of the tenant takes m's tokens with one of these audiences.
func hasAPIFor(v *state.View, tenant string, m *state.KeyManager, audience []string) (bool, error) {
	const batch = 500
	for after := ""; ; {
		page, err := v.ListAPIs(tenant, after, batch)
		for _, row := range page {
			form := keymanagers.PublishedAPI(row)
			takesManager := row.GetEveryKeyManager() || slices.Contains(form.KeyManagerIDs, m.GetId())
			if form.Enabled && takesManager && oauth.ShareAudience(row.GetAudience(), audience) {
				return true, nil
			}
			after = row.GetName()
		}
		if err != nil || len(page) < batch {
			return false, err
		}
	}
}
