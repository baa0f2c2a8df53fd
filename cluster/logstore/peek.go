package logstore

import (
	"errors"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

// EachCommand calls fn with the data of each command entry in the log at path, and returns the first error. It changes no file.
func EachCommand(path string, fn func(entry []byte) error) error {
	transaction, err := verifyPages(path, true)
	if err != nil {
		return err
	}
	if transaction == firstTransaction {
		return nil
	}

	return withFile(func(open openFile) error {
		options := &bbolt.Options{ReadOnly: true, Timeout: lockWait, OpenFile: open}
		store, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: options})
		if err != nil {
			return err
		}
		defer func() { _ = store.Close() }() // only read
		return eachEntry(store, func(entry *raft.Log) error {
			if entry.Type != raft.LogCommand {
				return nil
			}
			return fn(entry.Data)
		})
	})
}

// eachEntry calls fn with each entry, once that is verified.
func eachEntry(store raft.LogStore, fn func(*raft.Log) error) error {
	first, errFirst := store.FirstIndex()
	last, errLast := store.LastIndex()
	if err := errors.Join(errFirst, errLast); err != nil {
		return err
	}

	for index := max(first, 1); index <= last; index++ {
		var entry raft.Log
		if err := store.GetLog(index, &entry); err != nil {
			return err
		}
		if err := check(&entry); err != nil {
			return err
		}
		if err := fn(&entry); err != nil {
			return err
		}
	}
	return nil
}
