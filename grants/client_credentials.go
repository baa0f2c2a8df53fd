package grants

import (
	"context"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// clientCredentials serves grant_type=client_credentials (RFC 6749 §4.4): a
// confidential client asks for a token for itself. No user, no refresh token.
type clientCredentials struct{}

func (clientCredentials) Type() oauth.GrantType { return oauth.GrantClientCredentials }

// Freshness lets this grant read the node's local state, which may lag behind the leader. This is safe
// because each token records the sequence number of the last event, such as a revocation, that the node had
// applied. A revocation that the node missed has a higher number, and so still covers the token.
func (clientCredentials) Freshness() state.Freshness { return state.Local }

// Authorize grants the authenticated client a token for itself, without writing to the state. It returns
// unauthorized_client for a public client (RFC 6749 §4.4), or invalid_scope.
func (clientCredentials) Authorize(_ context.Context, in *Input, out *Decision) error {
	return authorizeClient(in, nil, out)
}

// authorizeClient is clientCredentials.Authorize within a limit, which may be nil.
func authorizeClient(in *Input, limit func(scope string) bool, out *Decision) (err error) {
	if in.Client.GetAuthMethod() == string(oauth.AuthNone) {
		return oauth.UnauthorizedClient.With("a public client cannot use client_credentials; register it as confidential")
	}
	if out.Details, err = ParseDetails(in.Tenant, in.Client, in.Form.Get("authorization_details")); err != nil {
		return err
	}
	r := scopesForClient(in)
	r.Limit = limit
	if w := in.workload; w != nil && len(w.Scopes) > 0 { // the limits of a trusted issuer apply to every use of its JWTs
		r.limitTo(func(scope string) bool { return slices.Contains(w.Scopes, scope) })
	}
	scope, err := r.decide(in.Scope)
	if err != nil {
		return err
	}
	out.Subject = in.Client.GetId() // RFC 9068 §2.2: sub is the client when no user is involved
	out.Scope = r.withDefaults(scope)
	return nil
}
