package cluster

import (
	"context"
	"crypto/sha256"
	"net"
	"os"
	"path/filepath"
	"time"
)

// The interval and timeout with which a node that has lost contact asks its peers whether it was removed from
// the cluster. Peers reject a removed node's certificate, so the node asks through the join protocol, which
// needs no client certificate. It still verifies the peer against the cluster's CA.
const (
	askRemovedEvery = 2 * time.Second
	askRemovedTime  = 2 * time.Second
)

// watchRemoved asks the other nodes whether this node was removed from the cluster. It asks only while this
// node has had no recent confirmation from a leader.
func (n *Node) watchRemoved(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(askRemovedEvery):
		}
		if at := n.confirmedAt.Load(); n.removed.Load() || at != 0 && n.progress.sinceStart()-time.Duration(at) < askRemovedEvery {
			continue
		}
		for _, addr := range n.peerAddrs() {
			if n.peerReportsRemoved(ctx, addr) {
				n.noteRemoved()
				return
			}
		}
	}
}

// noteRemoved records this node's removal on disk for the next start and calls Config.Removed once.
func (n *Node) noteRemoved() {
	if !n.removed.CompareAndSwap(false, true) {
		return
	}
	n.spawnTracked(func() {
		if err := writeFile(filepath.Join(n.cfg.DataDir, removedFile), []byte(n.certSerial())); err != nil {
			n.log.Warn("this node was removed, but could not record the removal for its next start", "error", err)
		}
		go n.cfg.Removed() // it may call Close, which waits for this goroutine
	})
}

// removedFile marks the data folder of a removed node. It contains the node's certificate serial number.
const removedFile = "removed"

// wasRemoved reports whether the data folder shows that this node was removed.
func (n *Node) wasRemoved() bool {
	kept, err := os.ReadFile(filepath.Join(n.cfg.DataDir, removedFile))
	if err == nil && n.certSerial() != "" && string(kept) == n.certSerial() {
		return true
	}
	row, ok := n.fsm.View().Node(n.id.NodeID)
	return ok && row.GetRemoved() && hasSerial(row, n.certSerial())
}

// peerReportsRemoved asks the member at addr whether this node was removed. It returns false on any error.
func (n *Node) peerReportsRemoved(ctx context.Context, addr string) bool {
	if addr == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, askRemovedTime)
	defer cancel()
	conn, err := n.cfg.dialJoin(ctx, addr, sha256.Sum256(n.id.trust.Load().Issuer))
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()
	return askRemoved(conn, n.id.NodeID, n.certSerial())
}

func askRemoved(conn net.Conn, node, serial string) bool {
	_ = conn.SetDeadline(time.Now().Add(askRemovedTime))
	if err := writeMessage(conn, joinRequest{NodeID: node, MemberSerial: serial}); err != nil {
		return false
	}
	var a joinResponse
	return readMessage(conn, &a) == nil && a.Removed
}

// handleRemovalQuery responds with whether the node with the given certificate serial number was removed.
func (n *Node) handleRemovalQuery(q joinRequest) *joinResponse {
	row, ok := n.fsm.View().Node(q.NodeID)
	return &joinResponse{Removed: ok && row.GetRemoved() && hasSerial(row, q.MemberSerial)}
}
