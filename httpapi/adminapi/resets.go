package adminapi

import (
	"errors"
	"net/url"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/oauth"
)

// resetEndpoints returns the endpoints that create and revoke password reset links.
func (a *api) resetEndpoints() []endpoint {
	const path = usersPath + "/{id}/reset-link"
	return []endpoint{
		// Not idempotent: replaying the response would require storing the secret link.
		{method: "POST", path: path, tenanted: true, serve: a.createResetLink},
		{method: "DELETE", path: path, tenanted: true, serve: a.withdrawResetLink},
	}
}

// resetLink is the response with a new password reset link. The link cannot be read again.
type resetLink struct {
	URL       string `json:"url"`
	ExpiresAt int64  `json:"expires_at"` // seconds
}

// createResetLink creates a password reset link and invalidates the previous link. The URL uses the
// configured issuer, never the request's host.
func (a *api) createResetLink(r *request) error {
	u, err := a.currentUser(r)
	if err != nil {
		return err
	}
	issuer, err := a.Signing.Issuer(r.view, r.tenant)
	if err != nil {
		return err
	}
	reset, err := a.Resets.New(r.ctx, r.view, r.tenant, u.GetId())
	if errors.Is(err, command.Disabled) {
		return conflictError("conflict", "", "the user is disabled, and could not use the link; enable her first")
	}
	if err != nil {
		return mapUserConflict(err)
	}
	query := url.Values{"token": {reset.Token}}
	return r.writeJSON(fasthttp.StatusCreated, resetLink{oauth.EndpointURL(issuer, a.ResetPath) + "?" + query.Encode(), reset.Until})
}

func (a *api) withdrawResetLink(r *request) error {
	u, err := a.currentUser(r)
	if err != nil {
		return mapUserConflict(err)
	}
	if err := a.Resets.RevokeLink(r.ctx, r.view, r.tenant, u.GetId()); err != nil {
		return mapUserConflict(err)
	}
	r.SetStatusCode(fasthttp.StatusNoContent)
	return nil
}

// mapUserConflict converts command.Stale from a concurrent user update to a 409 error.
func mapUserConflict(err error) error {
	if errors.Is(err, command.Stale) {
		return conflictError("conflict", "", "the user was changed concurrently; try again")
	}
	return err
}
