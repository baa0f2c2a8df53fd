package authz

import (
	"context"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// binCommand undeletes or purges a record in the bin.
type binCommand interface {
	command.Command
	GetTenant() string
	GetRecordKind() string
	GetId() string
	GetExpect() uint64
}

// effectsInBin holds the effects of undeleting or purging each kind of record: those of its deletion, since it comes back disabled.
var effectsInBin = map[string]Effect{
	state.BinApplication: OwnApplications, state.BinClient: Register, state.BinUser: Accounts, state.BinAPI: GuardedAPIs,
	state.BinKeyManager: Trust, state.BinIdentityProvider: Trust,
}

func binEffects(v *state.View, c binCommand) Effect {
	effects, isKnown := effectsInBin[c.GetRecordKind()]
	if !isKnown { // the command is invalid
		effects = Trust
	}
	if e, _ := v.BinEntryOf(c.GetTenant(), c.GetRecordKind(), c.GetId(), c.GetExpect()); e.GetKeyManager().GetGlobal() {
		effects |= Tenants
	}
	return effects
}

// MayTakeFromBin reports whether the caller in ctx may see a deleted record, and undelete or purge it. An administrator may. So may
// a developer who has deleted it herself, if it would still be hers. A reader passes too, but Check refuses her commands.
func MayTakeFromBin(ctx context.Context, v *state.View, e *state.BinEntry) bool {
	p, ok := PrincipalFrom(ctx)
	switch {
	case !ok || p.Power&(administrators|Survey) != 0:
		return true
	case !v.WasDeletedBy(e, p.Owner):
		return false
	case e.GetKind() == state.BinAPI:
		return p.Power&APIs != 0 && v.ActsAs(e.GetTenant(), p.Owner, e.GetOwner())
	}
	user, _ := v.User(e.GetTenant(), p.Owner) // a client has no groups
	return p.Power&Applications != 0 && e.GetApplication() != nil && e.GetApplication().BelongsTo(p.Owner, user.GetGroups())
}

// checkBin returns an error if c takes a record from the bin that the caller may not. It leaves a missing one to the command.
func checkBin(ctx context.Context, view func() *state.View, c command.Command) error {
	named, ok := c.(binCommand)
	if !ok {
		return nil
	}
	e, err := view().BinEntryOf(named.GetTenant(), named.GetRecordKind(), named.GetId(), named.GetExpect())
	if e != nil && !MayTakeFromBin(ctx, view(), e) {
		return forbid("only whoever has deleted the %s can undelete or purge it", e.GetKind())
	}
	return err
}
