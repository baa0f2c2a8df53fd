package adminapi

import (
	"context"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/check"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// checkOptions holds the members that a key manager's check shares with the sign-in for it.
type checkOptions struct {
	ClientID         string          `json:"client_id"`
	ClientSecret     string          `json:"client_secret"`
	UserClientID     string          `json:"user_client_id"`
	UserClientSecret string          `json:"user_client_secret"`
	Scopes           []string        `json:"scopes"`
	Audience         stringList      `json:"audience"`
	Properties       access.Document `json:"additional_properties"`
}

// readCheck decodes the optional body, which contains the options, and returns the key manager and the request that these make.
func (a *api) readCheck(r *request, body any, in *checkOptions) (m *state.KeyManager, ask check.Request, err error) {
	name, err := r.pathName()
	if err != nil {
		return nil, ask, err
	}
	m, ok := a.KeyManagers.Get(r.view, r.tenant, name)
	if !ok {
		return nil, ask, notFound("there is no such key manager")
	}
	if len(r.PostBody()) > 0 {
		if err := httpapi.DecodeJSON(r.RequestCtx, body); err != nil {
			return nil, ask, err
		}
	}
	if err := checkList("audience", in.Audience); err != nil {
		return nil, ask, err
	}
	settings, err := access.ParseProperties(in.Properties)
	return m, check.Request{
		Tenant: r.tenant, Now: a.Now(), Judge: a.newJudge(), Scopes: in.Scopes, Settings: settings, Audience: in.Audience,
		IsGuest: m.GetGlobal() && r.caller.Tenant != "", ClientID: in.ClientID, ClientSecret: seal.Secret(in.ClientSecret),
		UserClientID: in.UserClientID, UserClientSecret: seal.Secret(in.UserClientSecret),
		CreateScopes: func(ctx context.Context, connector keymanagers.Connector) error {
			return applications.CreateConfirmedScopes(ctx, r.view, r.tenant, m, connector, in.Scopes)
		},
	}, err
}

// checkKeyManagerServer handles POST …/key-managers/{id}/check, which lives one key's life at the key manager.
func (a *api) checkKeyManagerServer(r *request) error {
	var in struct {
		checkOptions
		Token        string `json:"token"`
		IDToken      string `json:"id_token"`
		RefreshToken string `json:"refresh_token"`
		Ticket       string `json:"ticket"`
		RedirectedTo string `json:"redirected_to"`
	}
	m, ask, err := a.readCheck(r, &in, &in.checkOptions)
	if err != nil {
		return err
	}
	ask.Token = seal.Secret(in.Token)
	ask.IDToken = seal.Secret(in.IDToken)
	ask.RefreshToken = seal.Secret(in.RefreshToken)
	ask.Ticket = seal.Secret(in.Ticket)
	ask.RedirectedTo = seal.Secret(in.RedirectedTo)
	found, err := check.Run(r.ctx, a.KeyManagers, r.view, m, ask)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, found)
}

// beginCheckSignIn handles POST …/key-managers/{id}/check/sign-in.
func (a *api) beginCheckSignIn(r *request) error {
	var in struct {
		checkOptions
		RedirectURI string `json:"redirect_uri"`
	}
	m, ask, err := a.readCheck(r, &in, &in.checkOptions)
	if err != nil {
		return err
	}
	signIn, err := check.BeginSignIn(r.ctx, a.KeyManagers, r.view, m, ask, in.RedirectURI)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, signIn)
}

// NewJudge returns a Judge that decides as POST /admin/v1/explain does.
func NewJudge(d Deps) check.Judge { return (&api{Deps: d}).newJudge() }

func (a *api) newJudge() check.Judge {
	return func(
		ctx context.Context, v *state.View, tenant string, m *state.KeyManager, token string, call *check.TrialCall,
	) (check.Verdict, error) {
		r := &request{ctx: ctx, view: v, tenant: tenant, caller: &access.Caller{Tenant: tenant}, now: a.Now}
		q := &explainQuery{Token: token, draft: m}
		if call != nil {
			q.setTrialAPI(tenant, *call)
		}
		if err := a.rulesFor(r, q); err != nil {
			return check.Verdict{}, err
		}

		e, err := a.explainToken(r, q)
		switch {
		case err != nil:
			return check.Verdict{}, err
		case q.manager != nil && q.manager.Name != m.GetName():
			return check.Verdict{
				Reason: core.UnknownIssuer, Detail: "gateways take it for a token of the key manager " + q.manager.Name,
			}, nil
		case e.Reason == core.WrongAudience && call == nil:
			if isNamed, err := hasAPIFor(v, tenant, m, q.claims.Audience); isNamed || err != nil {
				return check.Verdict{Accepted: true, Detail: "it passes only at an API with its audience", Claims: q.claims}, err
			}
		}
		return check.Verdict{Accepted: e.Accepted, Reason: e.Reason, Detail: e.Detail, Claims: q.claims}, nil
	}
}

// setTrialAPI makes the query one about a made-up API. No stored API has its name, so none of their blocks counts.
func (q *explainQuery) setTrialAPI(tenant string, call check.TrialCall) {
	q.Method = fasthttp.MethodGet
	q.URL = "/"
	q.api = &match.API{
		Tenant: tenant, Name: "the check", Audience: call.Audience, Scopes: call.Scopes, Subscription: match.SubscriptionRule{HasSandbox: true},
		Operations: []match.Operation{{Path: "/*", UsersOnly: call.UsersOnly}}, OpenTo: &match.OpenTo{KeyManagerIDs: []uint64{q.draft.GetId()}},
	}
	if slices.Contains(call.Audience, match.AnyAudience) { // only a gateway can have that
		q.Audience = call.Audience
		q.api.Audience = nil
	}
}

// hasAPIFor reports whether an API of the tenant takes m's tokens with one of these audiences.
func hasAPIFor(v *state.View, tenant string, m *state.KeyManager, audience []string) (bool, error) {
	const batch = 500
	for after := ""; ; {
		page, err := v.ListAPIs(tenant, after, batch)
		for _, row := range page {
			form := gatewayform.API(row)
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
