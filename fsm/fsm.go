// Package fsm implements the replicated state machine. Apply applies one Raft entry, Snapshot and Restore
// transfer the whole state, and View provides read access.
//
// Apply is deterministic. It depends only on the state and the entry, never on clocks, randomness, map order,
// the network or floats. A rejection is a Result and is the same on every node. An internal error halts the
// node. An unknown command kind or version halts it before any part of the entry is applied.
//
// Steps return no errors. A failed read calls state.Abort, which unwinds to apply or to restore.run. That halts the node, or fails
// the dry run or the restore, and nothing of the entry is written.
//
// The package does not import raft; package cluster adapts it.
//
// Raft calls Apply, Restore and Snapshot from one goroutine at a time. View is wait-free, and safe for
// concurrent use, as is ReadAhead.
//
// # Where things are
//
// Package command defines the commands, package state the records and their indexes, and package policy the rules for scopes, which
// the token endpoint shares. In this package, start with runSteps in steps.go, which every command passes.
//
//	The log and snapshots    fsm.go, read_ahead*.go, steps.go, audit.go, fork.go (dry runs), snapshot*.go, scrub.go
//	The cluster              cluster*.go, gateway.go, outage.go, removed_nodes.go, reset_clock.go, signing_*.go
//	Tenants                  tenant.go, suspension.go, switch_over.go, webhooks.go
//	Clients and tokens       client*.go, shared_client.go, agent.go, registration.go, grant.go, device.go, opaque.go, one_time_value.go
//	Users and logins         user.go, credential.go, session.go, federation.go, directory.go, scim*.go, signals.go
//	Other servers            key_manager.go, issuer.go, left_issuers.go, asserted_names.go, id_jag.go
//	APIs                     api.go, api_change.go, api_scopes.go, scopes.go, confirmation.go, plan.go, counts.go
//	Applications             application*.go, api_key.go, subscription.go, team_departure.go
//	What a change leads to   role_review.go, client_review.go, subscribers.go, api_key_review.go, change_events.go
//	Revocations              revoke*.go, origin.go, receipt_tenants.go
//	Deletions and backups    references.go, bin.go, undelete.go, restore*.go, earlier_formats.go
package fsm

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/format0"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
)

// Config sets the storage location and callbacks of an FSM.
type Config struct {
	Dir     string          // folder of the state; created if missing
	Storage storage.Options // Storage.Latch is shared with the node's other durable stores
	// Halt is called once on a fatal error, such as a damaged store or an unknown command. It should exit the
	// process.
	Halt func(error)
	// Observe is called with the new view after each entry and restore, in order. It must not block.
	Observe func(v *state.View)
	Logger  *slog.Logger
}

// FSM is the state machine of one node.
type FSM struct {
	cfg   Config
	view  atomic.Pointer[state.View]
	ahead *readAhead

	lifecycleMu sync.Mutex // serializes Switch, Close and Kill; taken before mu
	swap        func(dir, name string) error
	lastStore   atomic.Int64 // the highest number that a store has got

	mu       sync.Mutex // guards db and path
	db       *storage.DB
	path     string
	replayed uint64 // raft may replay entries up to this index after Open
	halted   atomic.Bool
}

// Open opens or creates the state in cfg.Dir and loads the in-memory tables. It removes leftovers of an
// interrupted restore.
func Open(cfg Config) (*FSM, error) {
	if cfg.Halt == nil || cfg.Logger == nil {
		return nil, errors.New("fsm: Halt and Logger must be given")
	}
	if cfg.Observe == nil {
		cfg.Observe = func(*state.View) {}
	}

	f := &FSM{cfg: cfg, swap: setCurrent}
	f.ahead = newReadAhead(f.View)
	f.cfg.Storage.CachedTables = state.CachedTables()
	f.cfg.Storage.GroupedTables = state.GroupedTables()
	if f.cfg.Storage.Latch == nil {
		f.cfg.Storage.Latch = storage.NewLatch(f.haltOnce)
	}

	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("create the state folder: %w", err)
	}
	name, err := currentStore(cfg.Dir)
	if err != nil {
		return nil, err
	}
	if err := removeStaleStores(cfg.Dir, name); err != nil {
		return nil, err
	}

	number, _ := storeNumber(name)
	f.lastStore.Store(int64(number))
	f.path = filepath.Join(cfg.Dir, name)
	f.db, err = storage.Open(f.path, f.cfg.Storage)
	if err != nil {
		return nil, fmt.Errorf("open the state: %w", err)
	}
	v, err := state.Load(f.db)
	if v != nil && v.Counters().Level > command.Level { // newer rows may have failed the load, and are no damage
		err = fmt.Errorf("a newer release wrote the data in %s, which is intact: it has feature level %d, this binary understands %d: %w",
			cfg.Dir, v.Counters().Level, command.Level, command.ErrNewer)
	}
	if err != nil {
		return nil, errors.Join(err, f.db.CloseDirty())
	}

	f.view.Store(v)
	f.replayed = v.Index()
	return f, nil
}

// View returns the latest state. The view is immutable and safe for concurrent use.
func (f *FSM) View() *state.View { return f.view.Load() }

// Stats returns the store's statistics, for metrics.
func (f *FSM) Stats() storage.Stats {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.db.Stats()
}

// Flush makes everything applied so far durable and waits for it.
func (f *FSM) Flush() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.db.Flush()
}

// StartFlush is Flush without the wait.
func (f *FSM) StartFlush() error {
	_, err := f.liveStore().AsyncFlush()
	return err
}

// Close flushes and closes the store. Later disk reads return storage.ErrClosed, but the in-memory tables
// stay readable.
func (f *FSM) Close() error {
	f.ahead.stop()
	f.lifecycleMu.Lock()
	defer f.lifecycleMu.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.halted.Load() {
		return f.db.CloseDirty()
	}
	return f.db.Close()
}

// Kill closes the store as a crash would: nothing is flushed.
func (f *FSM) Kill() error {
	f.ahead.stop()
	f.lifecycleMu.Lock()
	defer f.lifecycleMu.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.db.CloseDirty()
}

func (f *FSM) haltOnce(err error) {
	if f.halted.CompareAndSwap(false, true) {
		f.cfg.Halt(err)
	}
}

// EntryError is the cause of a halt at an entry of the Raft log that could not be applied.
type EntryError struct {
	Index uint64
	Err   error
}

func (e *EntryError) Error() string {
	return fmt.Sprintf("entry %d can't be applied: %v", e.Index, e.Err)
}

func (e *EntryError) Unwrap() error { return e.Err }

// Apply applies one Raft entry and returns a result for each of its commands. At startup, it skips entries
// that are already applied. Later, a repeated entry halts the node. After a halt, Apply returns nil.
func (f *FSM) Apply(index, term uint64, entry []byte) []command.Result {
	if f.halted.Load() {
		return nil
	}
	v := f.view.Load()
	if index <= v.Index() {
		if index > f.replayed {
			f.haltOnce(fmt.Errorf("entry %d came twice: the log and the state disagree; restore this node from a peer", index))
		}
		return nil
	}
	defer func() {
		if cause := recover(); cause != nil { // a stack alone would not tell the operator which entry it was
			f.cfg.Logger.Error("the state machine has panicked", "index", index, "stack", string(debug.Stack()))
			f.haltOnce(&EntryError{Index: index, Err: fmt.Errorf("panic: %v", cause)})
		}
	}()
	prepared := f.ahead.take(index, entry)
	defer f.ahead.release(prepared)
	next, results, err := apply(v, index, term, entry, prepared...)
	if err != nil {
		f.haltOnce(&EntryError{Index: index, Err: err})
		return nil
	}
	f.view.Store(next)
	f.cfg.Observe(next)
	return results
}

// Replay applies a committed entry before raft has started. Apply skips that entry when raft delivers it again.
func (f *FSM) Replay(index, term uint64, entry []byte) {
	f.Apply(index, term, entry)
	f.replayed = f.View().Index()
}

// step is the context for applying one command: the write batch, the log index, the cluster time and the
// idempotency key.
type step struct {
	*state.Batch
	index uint64
	now   int64 // cluster time, milliseconds
	key   command.Key
	inner command.Command // the wrapped command of an Audited, if it is decoded already

	isUndeletion bool // the command creates a record that comes back from the bin
	isAPIBatch   bool // it takes a change of an API to a batch of subscribers

	sparesOtherAPIs bool // see command.PutSubscription
}

// apply applies an entry to v. A step that cannot go on, such as after a failed read, unwinds to here, and nothing is written.
// prepared is empty, or what was read ahead for each command.
func apply(v *state.View, index, term uint64, entry []byte, prepared ...preparedCommand) (_ *state.View, _ []command.Result, err error) {
	header, envelopes, err := command.ParseEntry(entry)
	if err != nil {
		return nil, nil, err
	}
	if len(prepared) == 0 {
		prepared = make([]preparedCommand, len(envelopes))
	}
	for i, e := range envelopes {
		if v.Counters().Level <= 1 && format0.WritesOldAPI(e) {
			return nil, nil, fmt.Errorf("it was written by %w", format0.ErrFormat0)
		}
		if prepared[i].command != nil {
			continue
		}
		if prepared[i].command, err = e.Decode(); err != nil {
			return nil, nil, err
		}
	}

	b := state.NewBatch(v)
	defer b.Close()
	defer state.CatchAbort(&err)
	b.ReserveBytes(len(entry) + len(entry)/2)
	advanceClock(b, header)

	s := step{Batch: b, index: index}
	results := make([]command.Result, len(envelopes))
	for i := range prepared {
		b.UseReady(prepared[i].rows)
		s.inner = prepared[i].inner
		s.key = envelopes[i].Key
		s.now = b.Clock() // ClockAdvance takes effect at once
		head := b.Head()
		results[i] = s.applyCommand(header, envelopes[i], prepared[i].command)
		b.EndCommand(head)
		results[i].Index = index
		results[i].Head = b.Head()
		results[i].Epoch = b.Epoch()
	}

	next, err := b.Commit(index, term)
	return next, results, err
}

// maxStep limits the effect of a jump in the leader's wall clock. One log entry may advance cluster time by
// the time that really elapsed plus at most this many milliseconds.
const maxStep = 60_000

// maxClock is the latest accepted time: the end of the year 9999 in Unix milliseconds. It prevents overflows.
const maxClock = 253_402_300_799_999

// advanceClock moves the replicated clock, which all nodes share, forward to a Raft log entry's timestamp. To
// limit jumps, the clock advances by at most maxStep plus the time that the leader measured since the
// previous entry.
func advanceClock(b *state.Batch, h command.Header) {
	clock := b.Clock()
	now := min(h.Stamp, maxClock)
	if limit := clock + maxStep + int64(min(h.Elapsed, 1<<40)); clock != 0 && now > limit {
		now = limit
		b.CountClamp()
	}
	b.SetClock(now)
}

func reject(r command.Reject) command.Result { return command.Result{Reject: r} }
