package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/keyraft/keyraft/cluster/logstore"
)

// moveLog moves the Raft log into the configured store. If the disk has no room for a second copy, the node
// goes on with the store that it has.
func (n *Node) moveLog() error {
	from := n.store.Kind()
	to := logstore.Kind(n.cfg.LogStore)
	span, err := n.store.Stats()
	if err != nil {
		return err
	}
	if from != to && span.LastIndex > 0 {
		if n.checkRoom(uint64(span.FileBytes)) != nil {
			n.log.Warn("the disk has no room to move the raft log; free some space, and the next start moves it", "store", from, "needed_bytes", span.FileBytes)
			to = from
		} else {
			n.log.Info("this node moves its raft log into another store", "from", from, "to", to, "entries", span.LastIndex-span.FirstIndex+1)
		}
	}
	if err := n.store.MoveLog(to); err != nil {
		return fmt.Errorf("move the raft log: %w", err)
	}
	return nil
}

// MoveResult describes what MoveLog has done.
type MoveResult struct {
	NodeID     string `json:"node_id"`
	From       string `json:"from"`
	To         string `json:"to"`
	FirstIndex uint64 `json:"first_index"`
	LastIndex  uint64 `json:"last_index"`
}

// MoveLog moves the Raft log in dir, the data folder of a stopped node, into the store "wal" or "bolt"
// (ADR 84). It refuses a damaged log. After a crash or an error, the log is complete in one of the two
// stores, and MoveLog can run again.
func MoveLog(dir, to string) (result MoveResult, err error) {
	id := &identity{}
	raw, err := os.ReadFile(filepath.Join(dir, identityFile))
	if err == nil {
		err = parseIdentity(raw, id)
	}
	if err == nil && !hasAny(dir, logFile) {
		err = fmt.Errorf("%s is missing or empty", logFile)
	}
	if err != nil {
		return result, fmt.Errorf("%s holds no node's data: %w", dir, err)
	}
	store, err := logstore.Open(filepath.Join(dir, logFile), logstore.Options{})
	if err == nil {
		defer func() { err = errors.Join(err, store.Close()) }()
		err = errors.Join(store.CheckOwner(id.owner()), store.Verify())
	}
	if err != nil && isDamage(err) {
		return result, fmt.Errorf("nothing was moved: %w; run 'keyraft operator repair %s'", err, dir)
	}
	from := ""
	if err == nil {
		from = string(store.Kind())
		err = store.MoveLog(logstore.Kind(to))
	}
	if err != nil {
		return result, ExplainDiskError(dir, err)
	}
	span, err := store.Stats()
	return MoveResult{NodeID: id.NodeID, From: from, To: to, FirstIndex: span.FirstIndex, LastIndex: span.LastIndex}, err
}
