package cluster

import (
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/fsm"
)

// lookahead hands the entries of the log to fsm.ReadAhead, in order. Usually it gets them as they are stored. It reads them back if the
// state machine is far behind, as after a start. Raft's loop and the state machine call it at once, and neither waits for the other:
// an entry that is offered twice or not at all costs only time.
type lookahead struct {
	fsm  *fsm.FSM
	log  raft.LogStore
	next atomic.Uint64 // the first index that was not offered
	last atomic.Uint64 // the end of the log; 0: not known yet
}

// noteStored offers entries that are about to be stored, so that their rows are read while the log is synced.
func (l *lookahead) noteStored(entries []*raft.Log) {
	if len(entries) == 0 {
		return
	}
	l.last.Store(entries[len(entries)-1].Index)
	if entries[0].Index > max(l.next.Load(), l.fsm.View().Index()+1) {
		return // earlier entries need the room first
	}

	l.next.Store(entries[0].Index) // raft may have cut the log
	for _, e := range entries {
		if !l.offer(e) {
			return
		}
	}
}

// catchUp offers the entries from index on that have found no room so far. Call it before applying that entry.
func (l *lookahead) catchUp(index uint64) {
	if l.last.Load() == 0 {
		last, _ := l.log.LastIndex() // 0 after an error, which raft meets too
		l.last.CompareAndSwap(0, last)
	}
	for i := max(l.next.Load(), index, l.fsm.View().Index()+1); i <= l.last.Load() && l.fsm.CanReadAhead(); i++ {
		var e raft.Log
		if l.log.GetLog(i, &e) != nil || !l.offer(&e) {
			return
		}
	}
}

func (l *lookahead) offer(e *raft.Log) bool {
	if e.Type == raft.LogCommand && !l.fsm.ReadAhead(e.Index, e.Data) {
		return false
	}
	l.next.Store(e.Index + 1)
	return true
}
