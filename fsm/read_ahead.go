package fsm

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

const (
	// maxReaders limits the goroutines that read ahead. It exceeds the cores, since they may wait for a disk.
	maxReaders = 32
	// commandsPerReader is how many commands of an entry are worth waking a further reader.
	commandsPerReader = 4

	// maxAheadCommands and maxAheadBytes limit the entries that wait for Apply. A sweep counts as sweepWeight commands.
	maxAheadCommands = 4 * command.MaxCommands
	maxAheadBytes    = 8 << 20
	sweepWeight      = 512
	// maxHeldBytes is the size of the held rows from which commands are only decoded.
	maxHeldBytes = 16 << 20
)

// ReadAhead starts to prepare an entry that this node has in its log, so that Apply need not decode it or wait for its rows. The entry
// may never be committed: it replaces those given for this index and later ones. The caller must not modify it. ReadAhead does not
// block, and changes no result. It returns false, and does nothing, if there is no room.
func (f *FSM) ReadAhead(index uint64, entry []byte) bool {
	return index <= f.View().Index() || f.ahead.add(index, entry)
}

// CanReadAhead reports whether ReadAhead has room for a further entry. Apply makes room.
func (f *FSM) CanReadAhead() bool {
	f.ahead.mu.Lock()
	defer f.ahead.mu.Unlock()
	return f.ahead.hasRoom()
}

// readAhead is a pool that prepares entries for Apply. Its readers start on demand.
type readAhead struct {
	view      func() *state.View
	heldBytes atomic.Int64
	lastSweep chan sweepEnd // holds one value, which a reader takes out while it looks for the rows of the next sweep

	mu            sync.Mutex
	waiting       []*preparedEntry // for Apply, by index
	weight, bytes int              // of waiting
	queue         []*preparedEntry // for readers
	readers, idle int
	hasWork       sync.Cond
	isStopped     bool
}

// preparedEntry is an entry whose commands are claimed and prepared one by one, by any goroutines.
type preparedEntry struct {
	index     uint64
	data      []byte
	envelopes []command.Envelope
	weight    int
	readers   int // guarded by readAhead.mu

	commands   []preparedCommand // each belongs to its claimant until ready is closed
	claimed    atomic.Int64
	unfinished atomic.Int64
	ready      chan struct{}
}

// preparedCommand is what Apply need not do for a command. Any field may be nil: Apply then does that work, and meets its error.
type preparedCommand struct {
	command command.Command
	inner   command.Command // of an Audited
	rows    *state.Ready
}

func newReadAhead(view func() *state.View) *readAhead {
	r := &readAhead{view: view, lastSweep: make(chan sweepEnd, 1)}
	r.hasWork.L = &r.mu
	r.lastSweep <- sweepEnd{}
	return r
}

func (r *readAhead) hasRoom() bool {
	return !r.isStopped && r.weight < maxAheadCommands && r.bytes < maxAheadBytes
}

func (r *readAhead) add(index uint64, data []byte) bool {
	_, envelopes, err := command.ParseEntry(data)
	if err != nil {
		return true // Apply halts
	}
	e := &preparedEntry{
		index: index, data: data, envelopes: envelopes, weight: len(envelopes),
		commands: make([]preparedCommand, len(envelopes)), ready: make(chan struct{}),
	}
	e.unfinished.Store(int64(len(envelopes)))
	for i := range envelopes {
		if envelopes[i].Kind == command.KindExpire {
			e.weight += sweepWeight
		}
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	at, isKnown := r.find(index, data)
	if isKnown {
		return true
	}
	r.discard(at, len(r.waiting))
	if !r.hasRoom() {
		return false
	}

	r.waiting = append(r.waiting, e)
	r.weight += e.weight
	r.bytes += len(data)
	r.queue = append(r.queue, e)
	r.wakeReader()
	return true
}

// find returns the position of index in r.waiting, and whether the entry there has this index and data.
func (r *readAhead) find(index uint64, data []byte) (at int, isKnown bool) {
	at, isKnown = slices.BinarySearchFunc(r.waiting, index, func(e *preparedEntry, index uint64) int { return int(e.index - index) })
	return at, isKnown && bytes.Equal(r.waiting[at].data, data)
}

// discard drops r.waiting[from:to], which will never be applied.
func (r *readAhead) discard(from, to int) {
	for _, e := range r.waiting[from:to] {
		go func() { r.release(r.finish(e)) }()
	}
	r.remove(from, to)
}

func (r *readAhead) remove(from, to int) {
	for _, e := range r.waiting[from:to] {
		r.weight -= e.weight
		r.bytes -= len(e.data)
	}
	r.waiting = slices.Delete(r.waiting, from, to)
}

// take returns the prepared commands of a committed entry, or nil. The caller must release them.
func (r *readAhead) take(index uint64, data []byte) []preparedCommand {
	r.mu.Lock()
	at, isKnown := r.find(index, data)
	r.discard(0, at)
	if !isKnown {
		r.mu.Unlock()
		return nil
	}
	e := r.waiting[0]
	r.remove(0, 1)
	r.mu.Unlock()
	return r.finish(e)
}

// finish prepares the commands that no reader has begun, and waits for the others.
func (r *readAhead) finish(e *preparedEntry) []preparedCommand {
	r.prepareUnclaimed(e)
	<-e.ready
	return e.commands
}

func (r *readAhead) release(commands []preparedCommand) {
	held := 0
	for _, c := range commands {
		if c.rows != nil {
			held += c.rows.Bytes()
			c.rows.Release()
		}
	}
	r.heldBytes.Add(-int64(held))
}

// stop ends the readers. It does not wait for them, since they may hang on a failed disk.
func (r *readAhead) stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isStopped = true
	r.hasWork.Broadcast()
}

func (r *readAhead) wakeReader() {
	switch {
	case r.idle > 0:
		r.idle--
		r.hasWork.Signal()
	case r.readers < maxReaders:
		r.readers++
		go func() {
			for e := r.awaitWork(); e != nil; e = r.awaitWork() {
				r.prepareUnclaimed(e)
			}
		}()
	}
}

// awaitWork returns the oldest entry with unclaimed commands, or nil after stop. Each reader wakes the next one, so few wake up if
// the work is quick or the cores are busy.
func (r *readAhead) awaitWork() *preparedEntry {
	r.mu.Lock()
	defer r.mu.Unlock()
	for !r.isStopped {
		if len(r.queue) == 0 {
			r.idle++
			r.hasWork.Wait()
			continue
		}

		e := r.queue[0]
		unclaimed := len(e.commands) - int(e.claimed.Load())
		if unclaimed <= 0 {
			r.queue = slices.Delete(r.queue, 0, 1)
			continue
		}
		if e.readers++; unclaimed > e.readers*commandsPerReader || len(r.queue) > 1 {
			r.wakeReader()
		}
		return e
	}
	return nil
}

func (r *readAhead) prepareUnclaimed(e *preparedEntry) {
	for i := e.claimed.Add(1) - 1; i < int64(len(e.commands)); i = e.claimed.Add(1) - 1 {
		e.commands[i] = r.prepare(e.index, e.envelopes[i])
		if e.unfinished.Add(-1) == 0 {
			close(e.ready)
		}
	}
}

func (r *readAhead) prepare(index uint64, e command.Envelope) (p preparedCommand) {
	c, err := e.Decode()
	if err != nil {
		return p
	}
	p.command = c
	audited, isAudited := c.(*command.Audited)
	if isAudited {
		if c, err = audited.DecodeInner(); err != nil {
			return p
		}
		p.inner = c
	}
	if readsNothing := e.Kind == command.KindIssueOpaque && !e.Remember; readsNothing || r.heldBytes.Load() > maxHeldBytes {
		return p
	}

	v := r.view()
	p.rows = v.NewReady()
	if e.Remember {
		p.rows.StoredResult(e.Key)
	}
	if isAudited {
		p.rows.AuditHeads(audited.GetTenant())
	}
	if sweep, ok := c.(*command.Expire); ok {
		r.readSweep(p.rows, v.Index(), index, sweep)
	} else {
		readRows(p.rows, v, c)
	}
	r.heldBytes.Add(int64(p.rows.Bytes()))
	return p
}
