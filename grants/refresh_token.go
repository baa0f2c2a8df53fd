package grants

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

// refreshToken implements grant_type=refresh_token (RFC 6749 §6) with rotation. Within the grace period, a
// replaced token returns the family's current one. Later reuse revokes the whole family (RFC 9700 §4.14.2).
type refreshToken struct {
	tokens *tokens.RefreshTokens
}

func (refreshToken) Type() oauth.GrantType { return oauth.GrantRefreshToken }

// Freshness returns Local, which is enough to begin with. Pipeline.rotateEarly then brings the state up to date, so
// that all earlier revocations and permission changes apply.
func (refreshToken) Freshness() state.Freshness { return state.Local }

// errRefresh is the single error for a refresh token that is unknown, forged, expired, issued to another
// client or bound to another key. It does not reveal the cause.
var errRefresh = oauth.InvalidGrant.With("the refresh token is unknown, expired, revoked, or not this client's; take the user through the login again")

// Authorize validates the refresh token and describes the tokens to issue in out. Use by the wrong client
// revokes nothing. Errors include invalid_grant, invalid_target and invalid_scope.
func (g refreshToken) Authorize(_ context.Context, in *Input, out *Decision) error {
	token := in.Form.Get("refresh_token")
	if token == "" {
		return oauth.InvalidRequest.With("refresh_token is missing")
	}

	id, err := g.tokens.FamilyID(in.View, token)
	if err != nil {
		return err
	}
	if id == "" {
		return errRefresh.Because("unknown refresh token: this cluster did not issue it")
	}
	family, err := in.View.RefreshFamily(in.Tenant.GetId(), id)
	if err != nil {
		return err
	}
	if family == nil {
		return refuseUnknownFamily(in, id)
	}
	// A restored snapshot does not know about later rotations, so a replaced token would be valid again.
	// The operator can choose to accept that risk.
	if in.View.PredatesRestore(family.GetCreatedAt()) {
		return errRefresh.Because("the refresh token is older than the last restore")
	}

	auth := family.GetAuthorization()
	needsBinding := in.Client.GetAuthMethod() == string(oauth.AuthNone) && (requiresDPoP(in.Tenant, in.Client) || in.Client.GetTlsBound())
	switch {
	// A recreated client with the same id is a different client.
	case auth.GetClientId() != in.Client.GetId() || in.Client.GetCreatedAt() > family.GetCreatedAt():
		return errRefresh.Because("the refresh token was issued to another client")
	case auth.GetJkt() != "" && auth.GetJkt() != in.Binding.JKT:
		return errRefresh.Because("the refresh token is bound to another DPoP key")
	case auth.GetX5T() != "" && auth.GetX5T() != in.Binding.X5T:
		return errRefresh.Because("the refresh token is bound to another certificate")
	case needsBinding && auth.GetJkt()+auth.GetX5T() == "": // binding it now would give it to whoever comes first
		return errRefresh.Because("the refresh token is from before the client had to bind its tokens")
	case IsFamilyRevoked(in.View, in.Client, family):
		return errRefresh.Because("the refresh token was revoked")
	}

	// The hash is compared in checkRefreshToken, and the log decides between concurrent uses.
	hash, err := g.tokens.Hash(in.View, family, token)
	if err != nil {
		return err
	}

	if out.Scope, err = narrowToList(in.Scope, scopeItems(auth.GetScope()), false); err != nil {
		return err
	}
	if out.Audience, err = narrowAudience(in, auth.GetResources()); err != nil {
		return err
	}
	if out.Details, err = narrowDetails(in, auth.GetDetails()); err != nil {
		return err
	}

	out.Authorization = proto.CloneOf(auth)
	out.Subject = auth.GetSubject()
	out.Grant = family.GetId()
	out.Root = auth.GetRoot()
	out.Offline = family.GetOffline()
	out.Rotated = &rotation{family: family, token: token, hash: hash}
	out.head = family.GetHead()
	out.followAssertion(auth)
	return nil
}

// IsFamilyRevoked reports whether a refresh token family is revoked, for example through its client, subject
// or application. The same rules apply as for access tokens.
func IsFamilyRevoked(v *state.View, client *state.Client, f *state.RefreshFamily) bool {
	a := f.GetAuthorization()
	return tokens.IsRevoked(v, a.GetTenant(), &verify.Claims{
		Grant: f.GetId(), Root: a.GetRoot(), ClientID: a.GetClientId(), Subject: a.GetSubject(), Application: client.GetApplication(),
		Head: f.GetHead(), IssuedAt: f.GetCreatedAt() / 1000,
	})
}
