package cluster

import (
	"context"
	"crypto/sha256"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/storage"
)

// The interval and timeout with which a node that has lost contact asks its peers whether it was removed from
// the cluster. Peers reject a removed node's certificate, so the node asks through the join protocol, which
// needs no client certificate. It still verifies the peer against the cluster's CA.
const (
	askRemovedEvery = 2 * time.Second
	askRemovedTime  = 2 * time.Second
)

// removal finds out whether this node was removed from its cluster, and remembers it.
type removal struct {
	*env
	group *group

	removed atomic.Bool
}

// watchRemoved asks the other nodes whether this node was removed from the cluster. It asks only while this
// node has had no recent confirmation from a leader.
func (r *removal) watchRemoved(ctx context.Context) {
	for restFor(ctx, askRemovedEvery) {
		if at := r.progress.confirmedAt.Load(); r.removed.Load() || at != 0 && r.progress.sinceStart()-time.Duration(at) < askRemovedEvery {
			continue
		}
		for _, addr := range r.group.peerAddrs() {
			if r.peerReportsRemoved(ctx, addr) {
				r.noteRemoved()
				return
			}
		}
	}
}

// noteRemoved records this node's removal on disk for the next start and calls Config.Removed once.
func (r *removal) noteRemoved() {
	if !r.removed.CompareAndSwap(false, true) {
		return
	}
	r.spawnTracked(func() {
		if err := storage.WriteFile(filepath.Join(r.cfg.DataDir, removedFile), []byte(r.id.certSerial())); err != nil {
			r.log.Warn("this node was removed, but could not record the removal for its next start", "error", err)
		}
		go r.cfg.Removed() // it may call Close, which waits for this goroutine
	})
}

// removedFile marks the data folder of a removed node. It contains the node's certificate serial number.
const removedFile = "removed"

// wasRemoved reports whether the data folder shows that this node was removed.
func (r *removal) wasRemoved() bool {
	kept, err := os.ReadFile(filepath.Join(r.cfg.DataDir, removedFile))
	if err == nil && r.id.certSerial() != "" && string(kept) == r.id.certSerial() {
		return true
	}
	row := r.fsm.View().Node(r.id.NodeID)
	return row != nil && row.GetRemoved() && hasSerial(row, r.id.certSerial())
}

// peerReportsRemoved asks the member at addr whether this node was removed. It returns false on any error.
func (r *removal) peerReportsRemoved(ctx context.Context, addr string) bool {
	if addr == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, askRemovedTime)
	defer cancel()
	conn, err := r.cfg.dialJoin(ctx, addr, sha256.Sum256(r.id.trust.Load().Issuer))
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()
	return askRemoved(conn, r.id.NodeID, r.id.certSerial())
}

func askRemoved(conn net.Conn, node, serial string) bool {
	_ = conn.SetDeadline(time.Now().Add(askRemovedTime))
	if err := writeMessage(conn, joinRequest{NodeID: node, MemberSerial: serial}); err != nil {
		return false
	}
	var resp joinResponse
	return readMessage(conn, &resp) == nil && resp.Removed
}

// handleRemovalQuery responds with whether the node with the given certificate serial number was removed.
func (r *removal) handleRemovalQuery(req joinRequest) *joinResponse {
	row := r.fsm.View().Node(req.NodeID)
	return &joinResponse{Removed: row.GetRemoved() && hasSerial(row, req.MemberSerial) || isPredecessor(row, req.MemberSerial)}
}
