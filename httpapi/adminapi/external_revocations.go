package adminapi

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/tokens"
)

func namesOtherManager(t *tokens.Target) bool {
	return t.KeyManager != "" && t.KeyManager != match.Resident
}

// principalAt returns whom t names at another key manager. Nothing tells whether that client or subject exists.
func (r *request) principalAt(t *tokens.Target) (*state.Principal, error) {
	m := r.view.KeyManager(r.tenant, t.KeyManager)
	if m == nil {
		return nil, httpapi.NewProblem(fasthttp.StatusNotFound, "not_found", "key_manager", "the tenant has no such key manager")
	}
	p := &state.Principal{Tenant: r.tenant, Manager: m, ByAdmin: true, OnlyHere: r.caller.Tenant != ""}
	switch {
	case t.Token != "":
		p.Kind = verify.KindToken
		p.Target = wire.TokenTarget(t.Token)
	case t.ClientID != "":
		p.Kind = verify.KindClient
		p.Target = t.ClientID
	case t.Subject != "":
		p.Kind = verify.KindSubject
		p.Target = t.Subject
	case t.All:
		p.Kind = verify.KindKeyManager
		p.Target = outside.AllTokens
	default:
		return nil, invalidField("key_manager", "with another key manager, give token, client_id, subject or all")
	}
	return p, r.view.NoteOwnClient(p)
}

// ownSecret matches the beginning of every opaque value that Keyraft issues.
var ownSecret = lazyregexp.New(`^kr([bdjknr]?1|[ir])_`)

// pastedAround matches what comes with a token that is copied from JSON, a form or a command.
var pastedAround = lazyregexp.New("[\"'`]|token=|[,;]$")

// checkTokenOf refuses a text that is plainly no token of m, because revoking it there would end nothing. isOpaque means that
// it is no JWT.
func (a *api) checkTokenOf(r *request, m *state.KeyManager, token string) (isOpaque bool, err error) {
	if strings.ContainsFunc(token, unicode.IsSpace) || pastedAround.MatchString(token) || keymanagers.IsBrokenJWT(token) {
		return false, invalidField("token", "give the whole token and nothing else, without a scheme such as Bearer, quotes or white space")
	}

	q := new(explainQuery)
	if err := a.rulesFor(r, q); err != nil {
		return false, err
	}
	owner := q.rules.ByForm(r.tenant, token)
	jwt, err := verify.Parse(token)
	if err == nil {
		owner = q.rules.ByIssuer(r.tenant, jwt.Claims.Issuer)
	}

	mayBeItsOwn := owner == nil && err != nil // an opaque one may be revoked before a rule takes it
	if itsOwn := owner != nil && owner.Name == m.GetName(); !itsOwn && !mayBeItsOwn || ownSecret.MatchString(token) {
		return false, invalidField("key_manager", "the token is not one of this key manager's; have it explained to see whose it is")
	}
	return err != nil, nil
}

// revokeAtManager makes gateways and nodes refuse tokens of another key manager, even if its server takes them.
func (a *api) revokeAtManager(ctx context.Context, r *request, t *tokens.Target) (done revokeResponse, err error) {
	p, err := r.principalAt(t)
	if err != nil {
		return done, err
	}
	if p.Manager.GetGlobal() && p.Manager.GetTenant() == p.Tenant && !p.OnlyHere { // it reaches every tenant
		if err := authz.CheckEffects(ctx, authz.Tenants); err != nil {
			return done, err
		}
	}

	if p.Kind == verify.KindSubject {
		found, err := r.findPersonAt(p)
		if err != nil {
			return done, err
		}
		if err := a.revokePeople(ctx, r, []person{found}, t.IssuedBefore, &done); err != nil {
			return done, err
		}
		err = a.revokeAccountsAt(r, found, t, &done)
		return done, err
	}

	external := r.view.ExternalRevocations(p)
	done.ExternalRevocations = access.DescribeExternalRevocations(external)
	revoke := func(ctx context.Context, target string) (tokens.Revoked, error) {
		return a.commitStop(ctx, newRevoke(p, target, t.IssuedBefore, tokenExpiry(t.Token, a.Now())))
	}

	var id, client string
	if t.Token != "" {
		isOpaque, err := a.checkTokenOf(r, p.Manager, t.Token)
		if err != nil {
			return done, err
		}
		if isOpaque { // the server may take it in other spellings too
			if id, client = a.KeyManagers.FindTokenID(ctx, r.view, p.Manager, t.Token); id == "" {
				external[0].Gap = state.GapUnconfirmed
				done.ExternalRevocations = access.DescribeExternalRevocations(external)
				done.Warnings = append(done.Warnings, p.Manager.GetName()+explainMissingID(client != ""))
			}
		}
	}
	if keymanagers.IsSharedID(id) {
		const format = "%s gives its tokens no ID, so this also ends any other token that the client %q got in the same second, " +
			"for the same user or for itself"
		done.Warnings = append(done.Warnings, fmt.Sprintf(format, p.Manager.GetName(), client))
	}

	var byID tokens.Revoked
	if id != "" {
		if byID, err = revoke(command.WithoutKey(ctx), id); err != nil && !errors.Is(err, command.Invalid) {
			return done, err
		}
	}
	done.Revoked, err = revoke(ctx, p.Target)
	if byID.Seq > done.Seq { // an earlier attempt has revoked the text alone, and a receipt must wait for both
		done.Revoked = byID
	}
	if err != nil {
		return done, err
	}

	if client != "" {
		if err := a.Applications.RevokeAtServer(r.ctx, r.view, r.tenant, p.Manager, client, t.Token); err != nil {
			done.Warnings = append(done.Warnings, "the token could not be revoked at its server too: "+err.Error())
		}
	}
	return done, nil
}

// explainMissingID says, after a key manager's name, why only the text of an opaque token is revoked.
func explainMissingID(isActive bool) string {
	if isActive {
		return " tells neither an ID nor a time of this token, so another spelling of it could pass; revoke its client or its user"
	}
	return " has not confirmed that this is an active token; unless it has ended there, check that you have copied it exactly, and try again"
}

// newRevoke returns an administrator's command that revokes p under the name target. Both times are Unix seconds.
func newRevoke(p *state.Principal, target string, issuedBefore, expiresAt int64) *command.Revoke {
	return &command.Revoke{
		Tenant: p.Tenant, KeyManager: p.Manager.GetName(), TargetKind: p.Kind, Target: target,
		IssuedBefore: issuedBefore, ExpiresAt: expiresAt, ByAdmin: true, OnlyHere: p.OnlyHere,
	}
}

// tokenExpiry returns when the revocation of another issuer's token may be deleted, in Unix seconds.
func tokenExpiry(token string, now time.Time) int64 {
	jwt, err := verify.ParseAnyAlgorithm(token)
	if err != nil || jwt.Claims.Expires == 0 {
		return state.KeptForGood
	}
	return tokens.RevocationEnd(jwt.Claims.Expires, now.Unix())
}
