package fsm

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestACheckpointHasTheRowsOfASnapshot(t *testing.T) {
	t.Parallel()
	n := newFilledNode(t)
	header, err := n.Checkpoint("checkpoint")
	require.NoError(t, err)
	assert.Equal(t, headerOf(n.View()), header)
	want := n.snapshot()
	n.must(issueOpaqueCommand("later"))
	require.NoError(t, n.Flush())

	taken, err := ReadHeader(bytes.NewReader(want))
	require.NoError(t, err)
	s, err := OpenSnapshot("checkpoint", n.cfg.Storage, taken.TakenAt)
	require.NoError(t, err)
	defer s.Release()
	var got bytes.Buffer
	_, err = s.WriteTo(&got)
	require.NoError(t, err)
	assert.True(t, bytes.Equal(want, got.Bytes()), "the rows differ")
}

func TestACheckpointIsAtExactlyItsIndex(t *testing.T) {
	t.Parallel()
	n := newFilledNode(t)
	want, sum := headerOf(n.View()), n.mustChecksum()
	link, err := n.BeginCheckpoint()
	require.NoError(t, err)
	n.must(issueOpaqueCommand("only in memory"))
	header, err := link("exact")
	require.NoError(t, err)
	assert.Equal(t, want, header)

	link, err = n.BeginCheckpoint()
	require.NoError(t, err)
	n.must(issueOpaqueCommand("flushed"))
	require.NoError(t, n.Flush())
	_, err = link("late")
	require.ErrorIs(t, err, ErrMoved)

	wrong := header
	wrong.Index++
	_, err = n.PrepareLinked("exact", wrong)
	require.ErrorIs(t, err, ErrSnapshot)
	next, err := n.PrepareLinked("exact", header)
	require.NoError(t, err)
	assert.NotEqual(t, sum, n.mustChecksum(), "before the switch")
	require.NoError(t, n.Switch(next))
	next.Release()
	assert.Equal(t, sum, n.mustChecksum())
}
