package grants

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

// chooseSubject sets x.sub for an assertion whose subject has no account here. It is the asserted subject if that
// belongs to the assertion's issuer, or is free. Otherwise it is qualified by the issuer's name, so that two
// outsiders never yield the same sub (ADR 3). It fails if the sub is that of a client, or of a user who has not kept it
// from her provider.
func (x *assertion) chooseSubject(v *state.View, code oauth.Code) error {
	tenant, issuer := x.issuer.GetTenant(), x.issuer.RecordName()
	x.sub = x.subject
	user, err := v.UserBySubject(tenant, x.sub)
	if err != nil {
		return err
	}
	owner := user.GetSubjectOwner() // her provider has a sub as another issuer would
	if v.Client(tenant, x.sub) != nil || user != nil && (owner == "" || user.GetId() != x.sub) {
		return errLocalSubject(code)
	}

	if user == nil {
		owner, err = v.IssuerOfSubject(tenant, x.sub)
	}
	plain := !v.IsQualifiedSubject(tenant, x.subject)
	x.ownsSub = plain && owner != "" && (v.ShareSubjects(tenant, owner, issuer) || v.SharesWithProvider(tenant, owner, issuer))
	if x.ownsSub || err != nil {
		return err
	}

	qualified := v.QualifiedSubject(tenant, issuer, x.subject)
	ownerOfQualified, err := v.IssuerOfSubject(tenant, qualified)
	x.ownsSub = ownerOfQualified != "" && v.ShareSubjects(tenant, ownerOfQualified, issuer)
	unclaimed := plain && owner == "" && !strings.HasPrefix(x.subject, state.APIKeySubject(""))
	switch {
	case err != nil:
		return err
	case !x.ownsSub && unclaimed && !x.isReserved(v):
		return nil
	case !x.ownsSub && ownerOfQualified != "":
		return code.With("its subject belongs to another issuer; if the two use the same names, ask the tenant's administrator to set shares_subjects_with")
	}

	x.sub = qualified
	return checkNotLocal(v, tenant, x.sub, code)
}

func checkNotLocal(v *state.View, tenant, subject string, code oauth.Code) error {
	user, err := v.UserBySubject(tenant, subject)
	if err != nil {
		return err
	}
	if v.Client(tenant, subject) != nil || user != nil {
		return errLocalSubject(code)
	}
	return nil
}

func errLocalSubject(code oauth.Code) error {
	return code.With("its subject matches a user or client of this tenant, whom its issuer may not assert")
}

// isReserved reports whether another trusted issuer has a better right to the assertion's subject, although it
// has not used it yet. Otherwise an issuer could take the name of somebody else's workload by asking first.
func (x *assertion) isReserved(v *state.View) bool {
	tenant := x.issuer.GetTenant()
	isOwn := identity.BindsSubject(x.issuer, x.subject)
	return !isOwn && slices.ContainsFunc(v.TrustedIssuers(tenant), func(other *state.TrustedIssuer) bool {
		if other.GetMapToUser() || v.ShareSubjects(tenant, other.RecordName(), x.issuer.RecordName()) {
			return false
		}
		return identity.BindsSubject(other, x.subject)
	})
}

// claimSubject records that the sub of a new token, or of its actor, belongs to the issuer of x. Only its first
// token costs a write. It returns command.Stale if another issuer was quicker.
func (p *Pipeline) claimSubject(ctx context.Context, in *Input, x *assertion) error {
	canWait := in.inOutage && x.isUncontested(in.View)
	if x.user != nil || x.ownsSub || canWait {
		return nil
	}
	tenant := in.Tenant.GetId()
	c := &command.ClaimSubject{Tenant: tenant, Subject: x.sub, Issuer: x.issuer.RecordName()}
	err := p.cfg.Propose.Commit(ctx, c)
	switch {
	case errors.Is(err, command.Conflict):
		return command.Stale
	case err != nil:
		return fmt.Errorf("note a subject of another issuer: %w", err)
	}
	return nil
}
