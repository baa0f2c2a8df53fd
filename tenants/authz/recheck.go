package authz

import (
	"context"
	"sync/atomic"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// Recheck lets Check authenticate a request's caller again, by the state on which a command is judged. Otherwise a
// request that has waited, or that is retried after the caller's own ending has overtaken it, could undo that ending.
//
// A command that follows an accepted one is not rechecked, so that a request which ends its own caller is carried out whole.
type Recheck struct {
	authenticate func(*state.View) error
	isUnderWay   atomic.Bool
}

// NewRecheck returns the Recheck for one request. authenticate must fail unless the caller still has its power.
func NewRecheck(authenticate func(*state.View) error) *Recheck {
	return &Recheck{authenticate: authenticate}
}

// run does nothing if r is nil.
func (r *Recheck) run(view func() *state.View) error {
	if r == nil || r.isUnderWay.Load() {
		return nil
	}
	return r.authenticate(view())
}

// NoteResult must be called with the result of each command that has passed Check and was applied.
func NoteResult(ctx context.Context, c command.Command, result command.Result) {
	if p, _ := PrincipalFrom(ctx); p.Recheck != nil && c.Kind() != command.KindReserveKey { // that changes nothing
		p.Recheck.isUnderWay.Store(result.Reject == command.Accepted)
	}
}
