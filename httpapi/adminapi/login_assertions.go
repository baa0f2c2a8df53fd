package adminapi

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tokens"
)

// warnOfAssertionClients tells an administrator what follows from the clients that a provider gains. old may be nil.
func warnOfAssertionClients(old, next *state.IdentityProvider) (warnings []string) {
	isNew := func(id string) bool { return !slices.Contains(old.GetAssertionClients(), id) }
	if slices.ContainsFunc(next.GetAssertionClients(), isNew) {
		warnings = append(warnings, "assertion_clients: a login by assertion is never rechecked, and lasts as long as its client's "+
			"refresh tokens, so the provider must report leavers: by a revocation of their subject, by signals or by SCIM")
	}
	for _, id := range next.GetAssertionClients() {
		if !next.Serves(id) {
			warnings = append(warnings, "assertion_clients: the assertions of "+id+" are refused until it is in clients too")
		}
	}
	return warnings
}

// expectsNewcomers reports whether a subject that nobody has here may yet arrive with an earlier login, or with an earlier token.
func (r *request) expectsNewcomers() bool {
	hasFormerServer := r.view.Tenant(r.tenant).GetSettings().GetFormerKeysUntil() > r.view.Clock()/1000
	return hasFormerServer || slices.ContainsFunc(r.view.IdentityProviders(r.tenant), (*state.IdentityProvider).TakesAssertions)
}

// resolveAndStopLogins is resolveTarget for a revocation that is carried out. If its subject has no account, it first refuses the
// login assertions that would create one.
func (a *api) resolveAndStopLogins(ctx context.Context, r *request, t *tokens.Target, force bool) (*resolvedTarget, error) {
	n, err := a.resolveTarget(r, t, force)
	if err != nil || t.Subject == "" || t.KeyManager != "" {
		return n, err
	}
	if isKnown := n.user != nil || len(n.clients) > 0; isKnown && !force { // with force, a user may only have that name by chance
		return n, nil
	}
	owner, err := r.view.IssuerOfSubject(r.tenant, t.Subject)
	if err != nil {
		return nil, err
	}

	var hasStopped bool
	for _, p := range r.view.IdentityProviders(r.tenant) {
		subject, isQualified := strings.CutPrefix(t.Subject, p.GetIssuer()+"#")
		if !p.TakesAssertions() || !isQualified && owner != "" && !r.isSameServer(p, owner) {
			continue
		}
		if err := a.stopLogins(ctx, r, p, subject, t.IssuedBefore); err != nil {
			return nil, err
		}
		hasStopped = true
	}
	if !hasStopped {
		return n, nil
	}
	return a.resolveTarget(r, t, force) // an assertion may have created her account just before
}

// stopLogins refuses a provider's assertions of a subject's logins up to issuedBefore (Unix seconds), or up to now if that is 0. It
// updates r.view.
func (a *api) stopLogins(ctx context.Context, r *request, p *state.IdentityProvider, subject string, issuedBefore int64) error {
	now := a.Now().Unix()
	_, err := a.commitStop(command.WithoutKey(ctx), &command.Revoke{
		Tenant: r.tenant, TargetKind: state.MarkerKind, Target: state.UnlinkingMarker(state.LinkedAccountID(p.GetId(), subject)),
		IssuedBefore: cmp.Or(issuedBefore, now), ExpiresAt: now + state.MaxLoginTime, StopsLoginsUntil: state.KeptForGood,
	})
	if err != nil {
		return err
	}
	return a.refreshView(r)
}
