package fsm

import "github.com/keyraft/keyraft/fsm/state"

// abortOn ends the entry or the restore if err is not nil. See state.Abort.
func abortOn(err error) {
	if err != nil {
		state.Abort(err)
	}
}

// must returns the result of a read that a state.Batch does not offer, such as one from an older view, or aborts.
func must[T any](result T, err error) T {
	abortOn(err)
	return result
}
