package adminapi

import (
	"errors"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
)

// previewTokens shows the claims that a client would get for itself or for a user. It issues no token.
func (a *api) previewTokens(r *request) error {
	client := r.view.Client(r.tenant, r.pathClientID("id"))
	if client == nil {
		return notFound("there is no such client")
	}

	var in struct {
		User  string `json:"user"` // an id, or @ and a name
		Scope string `json:"scope"`
	}
	err := httpapi.DecodeJSON(r.RequestCtx, &in)
	if err != nil {
		return err
	}

	var user *state.User
	if name, isName := strings.CutPrefix(in.User, "@"); isName {
		user, err = a.userByName(r, name)
	} else if in.User != "" && len(in.User) <= maxNameLength {
		user, err = r.view.User(r.tenant, in.User)
	}
	if err != nil {
		return err
	}
	if in.User != "" && user == nil {
		return invalidField("user", "there is no such user")
	}

	preview, err := a.Pipeline.PreviewTokens(r.ctx, r.view, client, user, in.Scope)
	if refusal, ok := errors.AsType[*oauth.Error](err); ok { // its own status, such as 401, would seem to be about the caller
		return invalidField("", "the token endpoint would refuse this request: %v", refusal)
	}
	if err != nil {
		return err
	}
	return httpapi.WriteJSON(r.RequestCtx, fasthttp.StatusOK, preview)
}
