package transport

import "github.com/hashicorp/raft"

// Room returns an error if this node cannot store the given number of bytes now. A Room must be fast and
// safe for concurrent use.
type Room func(bytes uint64) error

// refuseEntries answers a request with an error if its entries do not fit on the disk. The leader then repeats the request later.
// Heartbeats always pass. refuseEntries reports whether it has answered.
func (t *RaftTransport) refuseEntries(rpc raft.RPC) bool {
	q, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if t.room == nil || !ok || len(q.Entries) == 0 {
		return false
	}

	size := 0
	for _, entry := range q.Entries {
		size += len(entry.Data)
	}
	err := t.room(uint64(size))
	if err != nil {
		rpc.Respond(&raft.AppendEntriesResponse{}, err)
	}
	return err != nil
}
