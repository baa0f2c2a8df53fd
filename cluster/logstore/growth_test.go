package logstore

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestTheFileReusesItsFreePages writes and deletes the same burst three times. The file keeps its size, and
// the statistics show how much of it is free.
func TestTheFileReusesItsFreePages(t *testing.T) {
	t.Parallel()
	const burst = 500
	s := openStore(t, logPath(t), Options{})
	log := s.LogStore()
	var first Stats
	for round := range uint64(3) {
		entries := newLogEntries(round*burst+1, (round+1)*burst, 1)
		for _, entry := range entries {
			entry.Data = make([]byte, 4<<10)
		}
		require.NoError(t, log.StoreLogs(entries))
		require.NoError(t, log.DeleteRange(1, (round+1)*burst-1))
		stats, err := s.Stats()
		require.NoError(t, err)
		if round == 0 {
			first = stats
		}
		assert.GreaterOrEqual(t, stats.FreeBytes, int64(burst*(4<<10)/2), "after burst %d", round+1)
		assert.LessOrEqual(t, stats.FileBytes, first.FileBytes, "after burst %d", round+1)
	}
}
