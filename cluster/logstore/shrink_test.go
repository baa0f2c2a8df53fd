package logstore

import (
	"errors"
	"sync"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAFileThatWasOnceLongShrinks(t *testing.T) {
	t.Parallel()
	const last, usual = 40, 1 << 20
	path := logPath(t)
	s := openStore(t, path, Options{UnsafeNoSync: true, CacheEntries: 1})
	log := s.LogStore()
	for _, entry := range newLogEntries(1, last, 1) {
		entry.Data = make([]byte, minShrinkBytes/last)
		require.NoError(t, log.StoreLog(entry))
	}
	vote, confirmation := Vote{Term: 3, VoteTerm: 3, Candidate: []byte("n2")}, Confirmation{At: 7}
	require.NoError(t, errors.Join(s.WriteVote(vote), s.Claim("n1"), s.WriteApplied(last, 1), s.WriteConfirmation(confirmation)))
	size := func() int64 {
		bytes, err := s.Size()
		require.NoError(t, err)
		return bytes
	}
	hasRoom := func(uint64) error { return nil }

	require.NoError(t, s.Shrink(usual, hasRoom))
	assert.GreaterOrEqual(t, size(), int64(minShrinkBytes), "all entries are still needed")

	require.NoError(t, log.DeleteRange(1, last-2))
	full := errors.New("full")
	require.ErrorIs(t, s.Shrink(usual, func(uint64) error { return full }), full)
	var others sync.WaitGroup
	others.Go(func() {
		for _, entry := range newLogEntries(last+1, last+50, 1) {
			assert.NoError(t, errors.Join(log.StoreLog(entry), log.GetLog(last-1, new(raft.Log))))
			assert.False(t, s.IsFileGone())
		}
	})
	require.NoError(t, s.Shrink(usual, hasRoom))
	others.Wait()
	assert.Less(t, size(), int64(minShrinkBytes/2))

	require.NoError(t, s.Close())
	transaction, err := verifyPages(path, false)
	require.NoError(t, err)
	stamp, _ := readStamp(path)
	assert.Equal(t, transaction, stamp.transaction, "the stamp would be ignored")

	s = openStore(t, path, Options{})
	require.NoError(t, s.Verify())
	stats, err := s.Stats()
	require.NoError(t, err)
	assert.Equal(t, []uint64{last - 1, last + 50}, []uint64{stats.FirstIndex, stats.LastIndex})
	stored, err := s.ReadVote()
	require.NoError(t, err)
	assert.Equal(t, vote, stored)
	assert.Error(t, s.CheckOwner("n2"))
	applied, _ := s.ReadApplied()
	assert.EqualValues(t, last, applied)
	assert.Equal(t, confirmation, s.ReadConfirmation())
}
