package authz

import (
	"context"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
)

// ownershipEffect returns the permission needed to change the ownership record of this name. The record can
// make "keyraft apply --prune" delete its object, so it needs as much power as that deletion.
func ownershipEffect(view func() *state.View, tenant, name string) Effect {
	if state.IsOwnershipOfAPI(name) {
		return GuardedAPIs
	}
	if strings.HasPrefix(name, "Gateway/") {
		return Gateways
	}
	if manager, ok := strings.CutPrefix(name, "KeyManager/"); ok {
		if m := view().KeyManager(tenant, manager); m.GetGlobal() && m.GetTenant() == tenant {
			return Trust | Tenants
		}
	}
	return Trust
}

// StampOwnership notes in the record that the caller in ctx writes it.
func StampOwnership(ctx context.Context, o *state.Ownership) {
	p, _ := PrincipalFrom(ctx)
	o.ByOperator = p.Power&Cluster != 0
	if p.Power&administrators == 0 {
		o.ByDeveloper = p.Owner
	}
}

// HasLapsed reports whether the writer of an ownership record lacks the power to delete its object now, as when an API has
// got another owner or a key manager has become global. "keyraft apply" does not act on such a record, because it would
// lend its caller's power to the writer. A developer's record counts only if she is the caller in ctx, since she may have left.
func HasLapsed(ctx context.Context, v *state.View, o *state.Ownership) bool {
	tenant, name := o.GetTenant(), o.GetName()
	if o.GetByDeveloper() == "" {
		return !o.GetByOperator() && ownershipEffect(func() *state.View { return v }, tenant, name)&(Tenants|Gateways) != 0
	}
	if p, _ := PrincipalFrom(ctx); p.Owner != o.GetByDeveloper() {
		return true
	}
	d := apiDeveloper{v: v, tenant: o.GetTenant(), owner: o.GetByDeveloper()}
	if scope, isScope := strings.CutPrefix(name, "Scope/"); isScope {
		return d.checkScopeDeletion(tenant, scope) != nil
	}
	isCovered, err := d.checkOwnership(tenant, name)
	return !isCovered || err != nil
}
