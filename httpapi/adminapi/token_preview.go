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

	user, err := a.findTokenUser(r, in.User)
	if err != nil {
		return err
	}

	preview, err := a.Pipeline.PreviewTokens(r.ctx, r.view, client, user, in.Scope)
	if err != nil {
		return explainTokenRefusal(err)
	}
	return httpapi.WriteJSON(r.RequestCtx, fasthttp.StatusOK, preview)
}

// findTokenUser returns the user with an ID, or with the name after an @. It returns nil for "".
func (a *api) findTokenUser(r *request, named string) (user *state.User, err error) {
	if name, isName := strings.CutPrefix(named, "@"); isName {
		user, err = a.userByName(r, name)
	} else if named != "" && len(named) <= maxNameLength {
		user, err = r.view.User(r.tenant, named)
	}
	if err == nil && named != "" && user == nil {
		return nil, invalidField("user", "there is no such user")
	}
	return user, err
}

// explainTokenRefusal rewords an OAuth error, whose own status, such as 401, would seem to be about the caller.
func explainTokenRefusal(err error) error {
	if refusal, ok := errors.AsType[*oauth.Error](err); ok {
		return invalidField("", "the token endpoint would refuse this request: %v", refusal)
	}
	return err
}
