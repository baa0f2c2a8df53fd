package adminapi

import (
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

var errToken = oauth.InvalidToken.Withf("the token is unknown or expired; use an admin token, or an access token with the scope %s", oauth.ScopeAdmin)

func (a *api) newAuthenticator() access.Authenticator {
	return access.Authenticator{Shared: a.Shared, Introspector: a.Introspector, Proofs: a.Proofs, Now: a.Now, IsInDryRun: a.DryRuns.IsInFork}
}

// authenticateCaller identifies the caller from the presented token. If the token is unknown, it retries with
// the cluster's latest state. Set fresh to skip the retry when r.view is already up to date.
func (a *api) authenticateCaller(r *request, presented *tokens.Presented, fresh bool, e *endpoint) (*access.Caller, error) {
	scopes := a.acceptedScopes(e)
	callers := a.newAuthenticator()
	callers.AdmitBackupTokens = e.backupToken
	caller, err := callers.AuthenticateCaller(r.ctx, r.RequestCtx, r.view, presented, scopes...)
	if caller != nil || err != nil {
		return caller, err
	}
	if !fresh {
		v, err := access.AwaitView(r.ctx, a.View, state.Linearizable)
		if err != nil {
			return nil, err
		}
		if caller, err = callers.AuthenticateCaller(r.ctx, r.RequestCtx, v, presented, scopes...); caller != nil || err != nil {
			r.view = v
			return caller, err
		}
	}
	return nil, refuseToken(a.Introspector, r.view, presented)
}

// refuseToken returns the error for a token that stands for no caller.
func refuseToken(introspector *tokens.Introspector, v *state.View, presented *tokens.Presented) error {
	if cause := introspector.ExplainEndedIssuer(v, presented.Token); cause != "" {
		return oauth.InvalidToken.Withf("%.400s; get a new one", cause)
	}
	return errToken
}
