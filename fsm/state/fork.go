package state

import "github.com/keyraft/keyraft/storage"

// ErrClosed is the error of a read from a fork whose snapshot or store was closed.
var ErrClosed = storage.ErrClosed

// maxForkedClients limits the cache of decoded clients in a fork.
const maxForkedClients = 16

// Fork returns a view on which batches change nothing outside it, and the snapshot that the caller must close when
// done. Both are nil if the store is already ahead of v; try again with a newer view.
func (v *View) Fork() (*View, *storage.Snapshot, error) {
	snapshot, err := v.db.Snapshot()
	if err != nil {
		return nil, nil, err
	}
	if at, err := ReadPosition(snapshot); err != nil || at.Applied != v.applied {
		_ = snapshot.Close() // only read
		return nil, nil, err
	}
	forked := *v
	forked.db.DB = snapshot.Fork()
	forked.decoded = newClientCache()
	forked.decoded.clients.Max = maxForkedClients
	return &forked, snapshot, nil
}

// Original returns the state from which a fork began. v must be the result of Fork, and snapshot its snapshot.
func (v *View) Original(snapshot *storage.Snapshot) *View {
	original := *v
	original.db.DB = snapshot.Fork()
	return &original
}

// ForkedBytes returns about how many bytes were written since Fork. Other views do not support it.
func (v *View) ForkedBytes() int64 { return v.db.ForkedBytes() }
