package command

import "errors"

// Errors from submitting a command to the Raft log.
var (
	// ErrUnavailable means that the command was not applied, because no leader is reachable or the queue is
	// full. The caller may retry later.
	ErrUnavailable = errors.New("no leader is reachable, nothing was changed; try again shortly")
	// ErrRestoring comes with ErrUnavailable, or with the error of a read, if the last step of a restore is the cause.
	ErrRestoring = errors.New("the cluster is being restored from a backup, nothing was changed; try again shortly")
	// ErrOutcomeUnknown means that the proposal timed out and the command may or may not have been applied.
	ErrOutcomeUnknown = errors.New("the outcome is unknown; check the current state before you repeat the change")
)

// StoresResult reports whether the result of c is stored under its idempotency key. For an Audited command,
// it checks the wrapped command.
func StoresResult(c Command) bool { return ClassOf(c).Result == ResultStorage_STORED }
