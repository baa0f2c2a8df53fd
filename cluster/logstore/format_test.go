package logstore

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCheckFormatFindsEachStageOfAMove(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		record  []byte
		segment bool
		refused bool
	}{
		"never moved":                          {},
		"the first or the last step of a move": {record: []byte(`{"moving":true}`), refused: true},
		"moved":                                {record: []byte(`{"moving":false}`), segment: true, refused: true},
		"a bbolt file from before the move":    {segment: true, refused: true},
		"moved back":                           {record: []byte{}},
	} {
		path := logPath(t)
		s := openStore(t, path, Options{})
		appendEach(t, s, 1, 1, 1)
		if test.record != nil {
			require.NoError(t, s.StableStore().Set([]byte("KeyraftWAL"), test.record))
		}
		require.NoError(t, s.Close())
		if test.segment {
			dir := filepath.Join(filepath.Dir(path), "wal")
			require.NoError(t, os.Mkdir(dir, 0o700))
			require.NoError(t, os.WriteFile(filepath.Join(dir, "1.wal"), []byte("entries"), 0o600))
		}
		before := readFile(t, path)
		if err := CheckFormat(path); (err != nil) != test.refused {
			t.Errorf("%s: got %v, want a refusal: %v", name, err, test.refused)
		}
		assert.True(t, bytes.Equal(before, readFile(t, path)), "%s: the check has changed the file", name)
	}
}

func TestCheckFormatLeavesOtherFaultsToOpen(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "raft.db")
	require.NoError(t, CheckFormat(path))
	_, err := os.Stat(path)
	assert.Error(t, err, "the check has created the file")
	s := openStore(t, path, Options{})
	require.NoError(t, CheckFormat(path)) // locked
	require.NoError(t, s.Close())
	for _, size := range []int64{9000, 100, 0} {
		require.NoError(t, os.Truncate(path, size))
		require.NoError(t, CheckFormat(path))
	}
	openStore(t, path, Options{}) // fails if a check has kept its lock
}
