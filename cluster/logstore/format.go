package logstore

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

// The two signs of a log in the format of hashicorp/raft-wal.
const (
	walDir = "wal"        // the folder with the entries, beside the bbolt file
	keyWAL = "KeyraftWAL" // has a value from the first step of a move into walDir to the last step of a move back
)

// CheckFormat returns an error if an earlier build has put the log at path into raft-wal, wholly or in part
// (ADR 105). It changes no file. Such a log would otherwise look damaged, and a repair would set it aside.
func CheckFormat(path string) error {
	dir := filepath.Dir(path)
	files, _ := os.ReadDir(filepath.Join(dir, walDir)) // usually missing
	if len(files) == 0 && !hasWALRecord(path) {
		return nil
	}
	return fmt.Errorf("the data folder has its raft log in the raft-wal format, which this build cannot read; nothing was changed: "+
		"run 'keyraft operator move-log %s --to bolt' with the build that last ran this node, then try again", dir)
}

// hasWALRecord reports whether the bbolt file has a value for keyWAL. It reports false for a missing, damaged
// or locked file, because Open handles those cases.
func hasWALRecord(path string) bool {
	var record []byte
	_ = withFile(func(open openFile) error {
		options := &bbolt.Options{ReadOnly: true, Timeout: time.Nanosecond, OpenFile: open} // 0 would wait for ever
		bolt, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: options})
		if err != nil {
			return err
		}
		defer func() { _ = bolt.Close() }() // only read
		record, err = bolt.Get([]byte(keyWAL))
		return err
	})
	return len(record) > 0
}
