package cluster

import (
	"os"
	"path/filepath"

	"github.com/keyraft/keyraft/cluster/logstore"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/storage"
)

// findEarlierFormat returns an error for fsm.IsEarlierFormat if the state, a snapshot or the log in the data folder dir is from before
// format 1, which has the same mark. It changes no file. What it cannot read is left to whoever opens the folder next.
func findEarlierFormat(dir string) error {
	if storage.LockHolder(filepath.Join(dir, logFile)) != 0 {
		return nil
	}

	applied, isSettled, err := fsm.SurveyState(filepath.Join(dir, stateDir))
	if fsm.IsEarlierFormat(err) {
		return err
	}
	if isSettled {
		return nil
	}

	// The state of a killed node lacks its last writes.
	files, _ := os.ReadDir(filepath.Join(dir, snapshotsDir))
	for _, file := range files {
		if err := surveySnapshot(filepath.Join(dir, snapshotsDir, file.Name(), "state.bin"), applied); fsm.IsEarlierFormat(err) {
			return err
		}
	}
	if err := logstore.EachCommand(filepath.Join(dir, logFile), fsm.SurveyEntry); fsm.IsEarlierFormat(err) {
		return err
	}
	return nil
}

func surveySnapshot(path string, applied uint64) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // only read
	return fsm.SurveySnapshot(file, applied)
}
