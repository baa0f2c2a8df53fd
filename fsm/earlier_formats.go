package fsm

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/format0"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
)

// IsEarlierFormat reports whether err says that data is from before format 1, and therefore not that it is damaged.
func IsEarlierFormat(err error) bool {
	return errors.Is(err, format0.ErrFormat0) || errors.Is(err, command.ErrUnreleased)
}

// SurveyState reads the state in the folder dir without changing a file. It returns the index that the state has reached, and whether
// the state is so new that the snapshots and the log need no survey. The error is one for IsEarlierFormat, or says why the state
// cannot be read.
func SurveyState(dir string) (applied uint64, isSettled bool, err error) {
	name, err := os.ReadFile(filepath.Join(dir, currentFile))
	if err != nil {
		return 0, false, err
	}
	db, err := storage.OpenUntouched(filepath.Join(dir, strings.TrimSpace(string(name))))
	if err != nil {
		return 0, false, err
	}
	defer func() { _ = db.CloseDirty() }() // only read

	rows, err := db.Snapshot()
	if err != nil {
		return 0, false, err
	}
	defer func() { _ = rows.Close() }()
	p, err := state.ReadPosition(rows)
	if p.Counters.Level > 1 {
		return p.Applied.Index, true, err
	}
	return p.Applied.Index, false, format0.CheckStore(db)
}

// SurveySnapshot is like SurveyState for a snapshot. It reads only the header of one that ends at the index applied or before.
func SurveySnapshot(r io.Reader, applied uint64) error {
	s, err := newReader(r)
	if err != nil { // in a folder with today's mark, an older mark here is damage
		return ErrSnapshot
	}
	if s.Header.FeatureLevel > 1 || s.Header.Index <= applied {
		return nil
	}

	var survey format0.Survey
	err = s.eachRow(func(key, value []byte) error {
		survey.Add(key, value)
		return nil
	})
	if err != nil {
		return err
	}
	return survey.Err()
}

// SurveyEntry is like SurveyState for an entry of the Raft log.
func SurveyEntry(entry []byte) error { return format0.CheckEntry(entry) }

// refuseEarlierFormat keeps a node from installing the snapshot of a leader from before format 1.
func refuseEarlierFormat(db *storage.DB) error {
	err := format0.CheckStore(db)
	if IsEarlierFormat(err) {
		return fmt.Errorf("the snapshot was made by %w", err)
	}
	return err
}
