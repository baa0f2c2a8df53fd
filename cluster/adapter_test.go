package cluster

import (
	"log/slog"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
)

// After a start, raft repeats entries that the state has. A follower that got a snapshot from that time would apply them twice (I4).
func TestNoSnapshotIsAheadOfItsIndex(t *testing.T) {
	t.Parallel()
	machine, err := fsm.Open(fsm.Config{Dir: t.TempDir(), Halt: func(err error) { t.Error(err) }, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer func() { _ = machine.Kill() }()
	start, err := command.Encode(&command.TermStart{}, command.Key{}, [8]byte{}, false)
	require.NoError(t, err)
	machine.Replay(5, 1, append(command.AppendHeader(nil, command.Header{}, 1), start...))
	require.EqualValues(t, 5, machine.View().Index())

	a := &adapter{env: &env{fsm: machine}, log: &watchedLog{LogStore: raft.NewInmemStore()}, seen: 4}
	_, err = a.Snapshot()
	assert.ErrorIs(t, err, errStateAhead)
}
