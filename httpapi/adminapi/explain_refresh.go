package adminapi

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
)

// explainRefreshToken says whether the token endpoint would take a refresh token. If the query names an API, it is refused anyway.
func (a *api) explainRefreshToken(r *request, q *explainQuery) (explanation, error) {
	e := explanation{Explanation: core.Explanation{Rule: "refresh_token", KeyManager: match.Resident}}
	if q.api != nil {
		e.Reason, e.Detail = core.WrongType, "it is a refresh token, which no API takes; trade it for an access token at the token endpoint"
		return e, nil
	}

	family, scope, err := a.Pipeline.JudgeRefreshToken(r.ctx, r.view, r.tenant, q.Token)
	grant := family.GetAuthorization()
	if e.Detail = "it is a refresh token"; family != nil {
		e.Detail += fmt.Sprintf(" of the client %q for the subject %q", grant.GetClientId(), grant.GetSubject())
	}
	if refusal, ok := errors.AsType[*oauth.Error](err); ok {
		e.Reason = core.Inactive
		return e.withDetail("%s", cmp.Or(refusal.Cause(), refusal.Description())), nil
	}
	if err != nil {
		return explanation{}, err
	}

	e.Accepted = true
	e = e.withDetail("the token endpoint takes it until %s, with the scope %q",
		time.Unix(family.GetExpiresAt(), 0).UTC().Format(time.RFC3339), scope)
	if grant.GetJkt()+grant.GetX5T() != "" {
		e.Detail += ", and only with proof of the key that it is bound to"
	}
	if grant.GetProvider() != "" && !grant.GetByAssertion() {
		e.Detail += "; a recheck at the user's provider may still end it"
	}
	return e, nil
}
