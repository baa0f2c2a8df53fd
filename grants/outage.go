package grants

import (
	"cmp"
	"context"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tenants/outage"
)

// This file says which token requests can do without their writes in outage mode (ADR 13). Package outage decides
// whether a request is in that mode.

// confineGrant keeps logins out of outage mode. A new grant stays out until it is listed here.
func confineGrant(ctx context.Context, grant Grant) error {
	switch grant.Type() {
	case oauth.GrantClientCredentials, oauth.GrantJWTBearer, oauth.GrantRefreshToken, oauth.GrantTokenExchange:
		return nil
	}
	return outage.Forgo(ctx)
}

// confineDecision shortens the tokens of a request in outage mode. It keeps a request out of that mode if only a
// write can make it safe.
func (p *Pipeline) confineDecision(ctx context.Context, x *tokenRequest) error {
	d, client := &x.out, x.in.Client
	bound := d.Authorization.GetJkt() != "" || d.Authorization.GetX5T() != ""
	needsRotation := d.Rotated != nil && client.GetAuthMethod() == string(oauth.AuthNone) && !bound // RFC 9700 §4.14.2
	// An ID-JAG may come from another tenant, whose receipts do not wait for this tenant's bound.
	hasIDJAG := slices.ContainsFunc(x.in.assertions, (*assertion).isIDJAG)
	// Of the exchanges, only that of a trusted issuer's token is left, which is how many workloads sign in.
	hasOwnSource := len(d.parents) > 0 || d.IssuedTokenType != "" && d.AssertedBy == nil
	delegated := hasOwnSource || hasIDJAG || d.IssuedTokenType == oauth.TypeIDJAG
	if needsRotation || delegated || d.actingPerson != nil || client.GetAccessTokenFormat() == formatOpaque {
		return outage.Forgo(ctx)
	}

	if !x.in.inOutage {
		return nil
	}
	if a := d.Authorization; a.GetSector() != "" { // revoking a user finds only her pairwise subjects that are on record
		if isKnown, err := x.in.View.IsSubject(x.in.Tenant.GetId(), a.GetSubject()); err != nil || !isKnown {
			return cmp.Or(err, outage.Forgo(ctx))
		}
	}
	d.Until = d.limitExpiry(p.cfg.Now().Unix() + state.OutageLifetime)
	return nil
}

// commitInOutage is what remains of commitGrant in outage mode: a one-time assertion is used up on this node, and
// the client keeps its refresh token (RFC 6749 §6), unless it repeats a rotation from before the outage.
func (p *Pipeline) commitInOutage(ctx context.Context, x *tokenRequest, out *Response) error {
	if r := x.out.Rotated; r != nil {
		out.Refresh = append(out.Refresh[:0], r.current...)
	}
	if x.out.Use.Kind == "" {
		return nil
	}
	result, err := p.cfg.Propose(ctx, x.newRedeem().Use())
	if err != nil {
		return err
	}
	if result.Reject == command.AlreadyUsed {
		return p.refuseUsedValue(ctx, x)
	}
	return redeemError(result.Reject)
}

// refuseUnknownFamily returns the error for a genuine refresh token without a record. In outage mode it may come from
// a login beyond the cut, which invalid_grant would end.
func refuseUnknownFamily(in *Input, id string) error {
	if _, isRevoked := in.View.IsRevoked(in.Tenant.GetId(), "", verify.KindGrant, id, 0, 0); isRevoked {
		return errRefresh.Because("the refresh token was revoked")
	}
	if in.inOutage {
		return outage.ErrNeedsLeader
	}
	return errRefresh.Because("the refresh token's grant is not stored in this tenant; it has expired or was ended earlier")
}

// isUncontested reports whether no other issuer can get the sub of x, so that recording its owner can wait.
func (x *assertion) isUncontested(v *state.View) bool {
	if x.sub != x.subject { // it is qualified by the issuer's name
		return true
	}
	tenant, isReserved := x.issuer.GetTenant(), identity.BindsSubject(x.issuer, x.subject)
	if !isReserved && slices.ContainsFunc(v.KeyManagers(tenant), (*state.KeyManager).AllowsExchange) {
		return false
	}

	return !slices.ContainsFunc(v.TrustedIssuers(tenant), func(other *state.TrustedIssuer) bool {
		rival := !other.GetMapToUser() && !v.ShareSubjects(tenant, other.RecordName(), x.issuer.RecordName())
		return rival && (!isReserved || identity.BindsSubject(other, x.subject))
	})
}
