package cluster

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/storage"
)

// A node starts with a long log, and gets further entries while it replays that. Each entry must be offered before it is applied.
func TestTheLogIsReadAheadInOrder(t *testing.T) {
	t.Parallel()
	machine, err := fsm.Open(fsm.Config{
		Dir: t.TempDir(), Storage: storage.Options{FS: vfs.NewMem()},
		Halt: func(err error) { t.Error(err) }, Logger: slog.New(slog.DiscardHandler),
	})
	require.NoError(t, err)
	defer machine.Kill()
	one, err := command.Encode(&command.TermStart{}, command.Key{}, [8]byte{}, false)
	require.NoError(t, err)
	data := append(command.AppendHeader(nil, command.Header{}, command.MaxCommands), bytes.Repeat(one, command.MaxCommands)...)
	entryAt := func(index uint64) []*raft.Log { return []*raft.Log{{Index: index, Term: 1, Data: data}} }

	const stored = 10
	log := raft.NewInmemStore()
	for i := range uint64(stored) {
		require.NoError(t, log.StoreLogs(entryAt(i+1)))
	}
	ahead := &lookahead{fsm: machine, log: log}
	for index := uint64(1); index <= 2*stored; index++ {
		ahead.catchUp(index)
		assert.Equal(t, min(index+4, 2*stored+1), ahead.next.Load(), "four full entries fit")
		machine.Apply(index, 1, data)
		if index <= stored {
			ahead.noteStored(entryAt(stored + index))
			require.NoError(t, log.StoreLogs(entryAt(stored+index)))
		}
	}

	ahead.noteStored(entryAt(2*stored + 1))
	assert.EqualValues(t, 2*stored+2, ahead.next.Load(), "a node that has caught up offers an entry at once")
}
