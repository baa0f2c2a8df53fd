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
