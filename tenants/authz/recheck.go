package authz

import (
	"context"
	"sync/atomic"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// Recheck authenticates a request's caller again when its commands are written. Otherwise a request that has waited, is
// retried or is on its way through Raft could undo its caller's own revocation. It is safe for concurrent use.
type Recheck struct {
	// Authenticate must fail unless the caller still has its power in this state.
	Authenticate func(*state.View) error

	isUnderWay atomic.Bool // the last command was accepted
}

// granting holds the effects with which a caller could give itself access.
const granting = GuardedAPIs | Register | Secrets | RedirectURIs | Passwords | Factors | Roles | Trust | Settings

// covers reports whether a command with these effects is rechecked. A request may end its own caller, so the commands that
// finish its work are not, unless they give access. r may be nil.
func (r *Recheck) covers(effects Effect) bool {
	return r != nil && (effects&granting != 0 || !r.isUnderWay.Load())
}

// Guard returns the token that must not have ended when the state machine applies c, or nil. That catches a revocation which Raft
// orders just before the command. c has passed Check.
func Guard(ctx context.Context, view func() *state.View, c command.Command) *state.CallerToken {
	if p, _ := PrincipalFrom(ctx); p.Recheck != nil && p.Recheck.covers(changeOf(view, c).effects) {
		return command.CallerFrom(ctx)
	}
	return nil
}

// NoteResult must be called for each command that has passed Check and was applied. It fails if c was rejected because its
// caller has been ended.
func NoteResult(ctx context.Context, view func() *state.View, c command.Command, result command.Result) error {
	p, _ := PrincipalFrom(ctx)
	if p.Recheck == nil || c.Kind() == command.KindReserveKey { // that changes nothing
		return nil
	}
	wasCovered := result.Reject == command.Stale && p.Recheck.covers(changeOf(view, c).effects)
	p.Recheck.isUnderWay.Store(result.Reject == command.Accepted)
	if wasCovered {
		return p.Recheck.Authenticate(view())
	}
	return nil
}
