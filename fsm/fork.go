package fsm

import (
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// ApplyToFork applies a command at the time now (Unix milliseconds), and returns the next view. v must descend from
// state.View.Fork or belong to a scratch store, and calls for one fork must not overlap. Neither an audit row nor the result is
// stored, as nobody would read them.
func ApplyToFork(v *state.View, c command.Command, key command.Key, now int64) (_ *state.View, _ command.Result, err error) {
	if audited, ok := c.(*command.Audited); ok {
		if c, err = audited.DecodeInner(); err != nil {
			return nil, command.Result{}, err
		}
	}
	envelope, err := command.Encode(c, key, [8]byte{}, false)
	if err != nil {
		return nil, command.Result{}, err
	}
	header := command.Header{Stamp: now, Elapsed: uint64(max(now-v.Clock(), 0)), Epoch: v.Epoch()}
	next, results, err := apply(v, v.Index()+1, v.Applied().Term, append(command.AppendHeader(nil, header, 1), envelope...))
	if err != nil {
		return nil, command.Result{}, err
	}
	return next, results[0], nil
}
