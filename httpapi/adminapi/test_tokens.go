package adminapi

import (
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/tenants/audit"
)

// testToken is the JSON form of a user's token for a test.
type testToken struct {
	AccessToken string `json:"access_token"`
	TokenType   string `json:"token_type"`
	ExpiresIn   int64  `json:"expires_in"`
	Scope       string `json:"scope,omitempty"`
	IDToken     string `json:"id_token,omitempty"`
}

// issueTestToken gives a client a token for a user who has not signed in. Only a development node does that.
func (a *api) issueTestToken(r *request) error {
	client := r.view.Client(r.tenant, r.pathClientID("id"))
	if client == nil {
		return notFound("there is no such client")
	}
	if !a.IsDev {
		return conflictError("not_supported", "", "only a node in dev mode issues a user's token without her login; "+
			"to see its claims, use the preview of tokens")
	}

	var in struct {
		User     string   `json:"user"`
		Scope    string   `json:"scope"`
		Audience []string `json:"audience"`
	}
	if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
		return err
	}
	user, err := a.findTokenUser(r, in.User)
	if err != nil {
		return err
	}
	if user == nil {
		return invalidField("user", "the user for whom the client gets the token is needed")
	}

	if err := audit.RecordAction(r.ctx, a.Propose, "issue", "test token", user.GetUsername()); err != nil {
		return err
	}
	var out grants.Response
	if err := a.Pipeline.IssueForTestUser(r.ctx, r.view, client, user, in.Scope, in.Audience, &out); err != nil {
		return explainTokenRefusal(err)
	}
	return r.writeJSON(fasthttp.StatusOK, testToken{string(out.Token), "Bearer", out.ExpiresIn, out.Scope, string(out.ID)})
}
