package pages

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
)

// suggestUsername returns the name with which the login page starts. If the request has none, it is that of the user who must sign in
// again: in this login, or in this browser's session. After a logout there is none.
func (x *pageRequest) suggestUsername(r *state.AuthorizationRequest) (string, error) {
	mayBeOther := slices.Contains(r.GetPrompt(), "select_account") || r.GetHintSubject() != ""
	if r.GetLoginHint() != "" || mayBeOther {
		return r.GetLoginHint(), nil
	}

	login, err := x.currentSession()
	id := cmp.Or(r.GetUser(), login.Session.GetUser(), x.login.Idle.GetUser())
	if id == "" || err != nil {
		return "", err
	}
	user, err := x.view.User(x.tenant, id)
	if user == nil || identity.NeedsExternalLogin(x.view, user) { // she has no password here
		return "", err
	}
	return user.GetUsername(), nil
}
