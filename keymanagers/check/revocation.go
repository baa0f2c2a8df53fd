package check

import (
	"context"
	"errors"

	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
)

// revoke revokes the client's token, and asks the server about it before and after.
func (l *life) revoke(ctx context.Context) {
	const step, fix = stepRevocation, "revoke its tokens in Keyraft, which gateways obey"
	const noWay = "no way to revoke a token at this server is known"
	revoker, ok := l.connector.(keymanagers.TokenRevoker)
	token := l.token.AccessToken.Reveal()
	hasToken := token != "" && l.client.ID != "" // some servers give Keyraft's own client the token that its connector uses
	switch {
	case l.connector != nil && !ok, !hasToken && l.draft.GetEndpoints().GetRevoke() == "":
		l.add(step, WorksNo, fix, noWay)
		return
	case !hasToken:
		l.skip(bringClient, "no developer's client has a token", step)
		return
	}

	before, _ := l.introspect(ctx, token)
	refusal := revoker.RevokeToken(ctx, l.client, token)
	_, lacksEndpoint := errors.AsType[*validation.FieldError](refusal)
	switch after, err := l.introspect(ctx, token); {
	case keymanagers.IsOutage(ctx, refusal):
		l.skip("try again when the server answers", refusal.Error(), step)
	case lacksEndpoint:
		l.add(step, WorksNo, fix, noWay)
	case refusal != nil:
		l.add(step, WorksNo, fix, "%v", refusal)
	case !before.Active || keymanagers.IsOutage(ctx, err):
		l.skip(fix, "the server took the request, but without introspection its effect cannot be seen", step)
	case after.Active:
		l.add(step, WorksNo, fix, "the server took the request, but still calls the token active")
	case isJWT(token) && !l.draft.GetIntrospect():
		l.add(step, WorksYes, fix, "the server no longer calls the token active, but gateways do not ask it about a JWT")
	default:
		l.add(step, WorksYes, "", "the server no longer calls the token active")
	}
}

// discard revokes a token that the check no longer needs, if the server can.
func (l *life) discard(ctx context.Context, token keymanagers.Token) {
	if revoker, ok := l.connector.(keymanagers.TokenRevoker); ok && l.client.ID != "" && token.AccessToken != l.token.AccessToken {
		_ = revoker.RevokeToken(ctx, l.client, token.AccessToken.Reveal()) // the step revocation reports on this
	}
}
