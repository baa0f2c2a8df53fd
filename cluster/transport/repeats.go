package transport

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// An idle leader repeats its last append, without entries, after each CommitTimeout. That timeout must be short,
// because raft also retries with it. So the transport answers a repeat itself while the follower has accepted
// the very same request and still answers its heartbeats (ADR 11).

// repeatAnyway is the time after which a repeat is sent in any case, because a heartbeat does not compare the logs.
const repeatAnyway = 2 * time.Second

// emptyAppend is all that an append without entries says, and where it goes.
type emptyAppend struct {
	target                            raft.ServerAddress
	term, prevEntry, prevTerm, commit uint64
}

func emptyAppendOf(target raft.ServerAddress, req *raft.AppendEntriesRequest) emptyAppend {
	return emptyAppend{target, req.Term, req.PrevLogEntry, req.PrevLogTerm, req.LeaderCommitIndex}
}

type acceptedAppend struct {
	request     emptyAppend
	answer      raft.AppendEntriesResponse
	at, heardAt time.Time
}

// repeats holds each follower's last append, if that was empty and nothing has failed since. The zero value is
// ready. It is safe for concurrent use.
type repeats struct {
	mu       sync.Mutex
	accepted map[raft.ServerID]*acceptedAppend
}

// note records the answer to an append or heartbeat. resp is nil if none came.
func (r *repeats) note(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.accepted == nil || len(r.accepted) > maxContacts {
		r.accepted = map[raft.ServerID]*acceptedAppend{}
	}
	switch now := time.Now(); {
	case resp == nil || !resp.Success || len(req.Entries) > 0:
		delete(r.accepted, id)
	case req.PrevLogEntry != 0:
		r.accepted[id] = &acceptedAppend{emptyAppendOf(target, req), *resp, now, now}
	case r.accepted[id] != nil: // a heartbeat
		r.accepted[id].heardAt = now
	}
}

// recall returns the follower's earlier answer to req. It returns false if req must be sent, for example because
// the follower has been silent for longer than maxSilence.
func (r *repeats) recall(
	id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, maxSilence time.Duration,
) (raft.AppendEntriesResponse, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := r.accepted[id]
	if last == nil || len(req.Entries) > 0 || last.request != emptyAppendOf(target, req) {
		return raft.AppendEntriesResponse{}, false
	}
	return last.answer, time.Since(last.heardAt) < maxSilence && time.Since(last.at) < repeatAnyway
}

// heartbeatGap returns the longest pause that raft makes between two heartbeats, or 0 before Attach. Raft takes a
// recalled answer for a contact, so a leader without a quorum steps down up to this much later. No read relies on that.
func (t *RaftTransport) heartbeatGap() time.Duration {
	if r := t.raft.Load(); r != nil {
		return r.ReloadableConfig().HeartbeatTimeout / 5
	}
	return 0
}
