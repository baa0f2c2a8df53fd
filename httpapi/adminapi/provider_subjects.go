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

// Revoking a person ends what came through every door of her provider's issuer (ADR 72): her logins, and that server's tokens at a key
// manager or a trusted issuer.

// addAccountsOf adds to n the accounts of the person whom a provider calls name, which may have her issuer and a # in front. If a
// trusted issuer or a key manager has that subject, only the providers that are the same server count.
func (a *api) addAccountsOf(r *request, n *resolvedTarget, t *tokens.Target, name string) error {
	owner, err := r.view.IssuerOfSubject(r.tenant, name)
	if err != nil {
		return err
	}

	var accounts []*state.User
	var issuers, names []string
	for _, p := range r.view.IdentityProviders(r.tenant) {
		subject, isQualified := strings.CutPrefix(name, p.GetIssuer()+"#")
		found, err := a.Federation.AccountsOf(r.view, p, subject)
		if err != nil {
			return err
		}
		for _, u := range found {
			if !isQualified && owner != "" && !r.isSameServer(p, owner) {
				n.warnings = append(n.warnings, "this is also the subject of "+u.GetUsername()+" at another server, who was not revoked")
			} else if !slices.Contains(names, u.GetUsername()) {
				accounts, names, issuers = append(accounts, u), append(names, u.GetUsername()), append(issuers, p.GetIssuer())
			}
		}
	}

	if len(slices.Compact(issuers)) > 1 {
		return invalidField("subject", "nothing was revoked: several providers have this subject; give the name of one user: %.300s",
			strings.Join(names, " or "))
	}
	n.addAccounts(t, accounts)
	return nil
}

// isSameServer reports whether the subjects of the trusted issuer or key manager with this name are those of the provider p.
func (r *request) isSameServer(p *state.IdentityProvider, issuer string) bool {
	shares := func(i *state.TrustedIssuer) bool { return r.view.ShareSubjects(r.tenant, i.RecordName(), issuer) }
	m := r.view.KeyManagerBehind(p)
	if state.IsProviderOwner(issuer) {
		return r.view.MayKeepSubject(r.tenant, p.SubjectOwner(), issuer, false)
	}
	return slices.ContainsFunc(r.view.IssuersBehind(p), shares) || m != nil && r.view.ShareSubjects(r.tenant, m.GetIssuer(), issuer)
}

// addAccounts makes the revocation t reach these accounts of one person too.
func (n *resolvedTarget) addAccounts(t *tokens.Target, accounts []*state.User) {
	for _, u := range accounts {
		n.user = cmp.Or(n.user, u)
		n.subjects++
		n.targets = append(n.targets, tokens.Target{Subject: u.GetId(), IssuedBefore: t.IssuedBefore})
	}
}

// revokeAccountsAt revokes the accounts that the subject of another key manager has through the providers that are the same server.
func (a *api) revokeAccountsAt(r *request, who person, t *tokens.Target, done *revokeResponse) error {
	n := new(resolvedTarget)
	for _, p := range r.view.IdentityProviders(r.tenant) {
		if r.view.KeyManagerBehind(p).GetId() != who.Manager.GetId() {
			continue
		}
		for _, subject := range slices.Compact(append([]string{who.Target}, who.known...)) {
			if p.TakesAssertions() {
				if err := a.stopLogins(r.ctx, r, p, subject, t.IssuedBefore); err != nil {
					return err
				}
			}
			accounts, err := a.Federation.AccountsOf(r.view, p, subject)
			if err != nil {
				return err
			}
			n.addAccounts(t, accounts)
		}
	}
	if n.user == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(command.WithoutKey(r.ctx), a.WriteTimeout)
	defer cancel()
	revoked, err := a.revokeTargets(ctx, r, n.targets)
	if err != nil {
		return err
	}
	done.advance(revoked)
	return cmp.Or(a.revokeAtIssuers(ctx, r, n.user, t.IssuedBefore, done), a.Users.NotifyEndedSessions(ctx, n.user))
}

// revokeAtIssuers ends the tokens that a user got for the assertions of her providers, where these are trusted issuers too, and
// refuses those assertions from now on.
func (a *api) revokeAtIssuers(ctx context.Context, r *request, u *state.User, issuedBefore int64, done *revokeResponse) error {
	credentials, source, err := r.readWaysIn(u)
	if err != nil {
		return err
	}

	now := a.Now().Unix()
	for _, name := range r.view.NamesAtIssuers(r.tenant, r.view.KeysAtProviders(u, credentials, source)) {
		stopsAt, stopsUntil := cmp.Or(issuedBefore, now), state.RevocationExpiry(now, state.MaxAssertionLifetime)
		for _, c := range []*command.Revoke{
			{Target: state.AssertedName{}.StopMarker(), IssuedBefore: stopsAt, ExpiresAt: stopsUntil},
			{Target: name.StopMarker(), IssuedBefore: stopsAt, ExpiresAt: stopsUntil},
			{Target: name.Marker(), IssuedBefore: issuedBefore, ExpiresAt: a.Revoker.TokensEnd(r.view, r.tenant) + state.RevocationGrace},
		} {
			c.Tenant, c.TargetKind = r.tenant, state.MarkerKind
			revoked, err := a.commitStop(command.WithoutKey(ctx), c)
			if err != nil {
				return err
			}
			done.advance(revoked)
		}
	}
	return nil
}

// advance makes the response, and so its receipt, cover a further revocation.
func (done *revokeResponse) advance(revoked tokens.Revoked) {
	if revoked.Seq > done.Seq {
		done.Revoked = revoked
	}
}
