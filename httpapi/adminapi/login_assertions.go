package adminapi

import (
	"cmp"
	"context"
	"errors"
	"math"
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

// listProvidersWithBin returns the tenant's identity providers, and those that may come back from the bin. It reads from disk.
func (r *request) listProvidersWithBin() ([]*state.IdentityProvider, error) {
	all := r.view.IdentityProviders(r.tenant)
	deleted, _, err := r.view.FindInBin(r.tenant, state.BinIdentityProvider, state.Query{Limit: math.MaxInt32})
	for _, e := range deleted {
		all = append(all, e.GetIdentityProvider())
	}
	return all, err
}

// expectNewcomer accepts a subject that nobody has here, if she may yet arrive with an earlier login or an earlier token.
func (a *api) expectNewcomer(r *request, n *resolvedTarget, subject string) error {
	providers, err := r.listProvidersWithBin()
	if err != nil {
		return err
	}
	hasFormerServer := r.view.Tenant(r.tenant).GetSettings().GetFormerKeysUntil() > r.view.Clock()/1000
	if !hasFormerServer && !slices.ContainsFunc(providers, (*state.IdentityProvider).TakesAssertions) {
		return a.unknownSubject(r, subject)
	}

	effect := "its earlier logins at a provider and its tokens from a former server are refused from now on"
	if len(providers) == 0 || !r.recordsEndedLogins() {
		effect = "its tokens from a former server are refused from now on; to refuse its logins at a provider too, " +
			"add that and revoke it again"
	}
	n.warnings = append(n.warnings, "nobody has this subject here yet, so check its spelling; "+effect)
	return nil
}

func (r *request) recordsEndedLogins() bool { return r.view.Counters().Level >= 3 }

// resolveAndStopLogins is resolveTarget for a revocation that is carried out. If its subject has no account, it first refuses the
// login assertions that would create one: also at a provider that is in the bin or lists no client, since both can change.
func (a *api) resolveAndStopLogins(ctx context.Context, r *request, t *tokens.Target, force bool) (*resolvedTarget, error) {
	n, err := a.resolveTarget(r, t, force)
	if err != nil || t.Subject == "" || t.KeyManager != "" || !r.recordsEndedLogins() {
		return n, err
	}
	isKnown := (n.user != nil || len(n.clients) > 0) && !force
	if isKnown && !n.isByName {
		return n, nil
	}
	owner, errOwner := r.view.IssuerOfSubject(r.tenant, t.Subject)
	providers, errProviders := r.listProvidersWithBin()
	if err := errors.Join(errOwner, errProviders); err != nil {
		return nil, err
	}

	var hasStopped bool
	for _, p := range providers {
		subject, isQualified := strings.CutPrefix(t.Subject, p.GetIssuer()+"#")
		if !isQualified && owner != "" && !r.isSameServer(p, owner) || isKnown && !p.TakesAssertions() {
			continue
		}
		if isKnown { // a user may have the name of a newcomer by chance
			accounts, err := a.Federation.AccountsOf(r.view, p, subject)
			if err != nil {
				return nil, err
			}
			if len(accounts) > 0 {
				continue
			}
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
