package transport

import (
	"io"

	"github.com/hashicorp/raft"
)

// Room returns an error if this node cannot store the given number of bytes now. A Room must be fast and
// safe for concurrent use.
type Room func(bytes uint64) error

// refuseData answers a request with an error if its entries or its snapshot do not fit on the disk. The
// leader then repeats the request later. Heartbeats always pass. refuseData reports whether it has answered.
func (t *RaftTransport) refuseData(rpc raft.RPC) bool {
	if t.room == nil {
		return false
	}

	switch q := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		if len(q.Entries) == 0 {
			return false
		}
		size := 0
		for _, entry := range q.Entries {
			size += len(entry.Data)
		}
		if err := t.room(uint64(size)); err != nil {
			rpc.Respond(&raft.AppendEntriesResponse{}, err)
			return true
		}
	case *raft.InstallSnapshotRequest:
		if err := t.room(uint64(max(q.Size, 0))); err != nil {
			t.wg.Go(func() {
				_, _ = io.Copy(io.Discard, rpc.Reader) // the leader reads the answer only after it has sent everything
				rpc.Respond(&raft.InstallSnapshotResponse{}, err)
			})
			return true
		}
	}
	return false
}
