//go:build linux

package main

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// action is what an operation asks for.
type action string

const (
	opWrite      action = "write"
	opRead       action = "read"
	opIssue      action = "issue"
	opRevoke     action = "revoke"
	opIntrospect action = "introspect"
	opValidate   action = "validate" // at the gateway
	opPresent    action = "present"  // a one-time value
	opGrant      action = "grant"    // a phone's code or refresh token; each phone checks its own
	opBackup     action = "backup"
	opRestore    action = "restore"
)

// outcome is what the answer to an operation promises.
type outcome string

const (
	gotDone     outcome = "done"
	gotFailed   outcome = "failed"  // the write has certainly changed nothing
	gotUnknown  outcome = "unknown" // the write may take effect now, later or never
	gotAccepted outcome = "accepted"
	gotRefused  outcome = "refused"
)

// operation is one request with its answer. Reads without an answer are not recorded.
type operation struct {
	action    action
	key       string // the register, token or one-time value
	node      string
	call, end time.Duration // since the start of the round
	outcome   outcome
	value     string // written or read
	seq       uint64 // of a revocation, or the head in a JWT
	hasSeq    bool
	note      string // an error, the gateway's reason, or noteComplete
}

// noteComplete marks a revocation whose receipt was complete.
const noteComplete = "complete"

func (o operation) String() string {
	text := fmt.Sprintf("%.3f-%.3f %s %s at %s: %s %s", o.call.Seconds(), o.end.Seconds(), o.action, o.key, o.node, o.outcome, o.value)
	if o.hasSeq {
		text += fmt.Sprint("seq ", o.seq)
	}
	return strings.TrimSpace(text)
}

func (o operation) is(a action, got outcome) bool { return o.action == a && o.outcome == got }

// history collects the operations of a round. It is safe for concurrent use.
type history struct {
	began time.Time
	mu    sync.Mutex
	ops   []operation
}

func newHistory() *history { return &history{began: time.Now()} }

func (h *history) now() time.Duration { return time.Since(h.began) }

// begin returns an operation that starts now. Only end records it.
func (h *history) begin(a action, key, node string) operation {
	return operation{action: a, key: key, node: node, call: h.now()}
}

func (h *history) end(op operation, got outcome) {
	op.end = h.now()
	op.outcome = got
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops = append(h.ops, op)
}

// sorted returns the operations in the order of their calls.
func (h *history) sorted() []operation {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.SortedStableFunc(slices.Values(h.ops), func(a, b operation) int { return cmp.Compare(a.call, b.call) })
}

func (h *history) save(path string) error {
	var text []byte
	for _, op := range h.sorted() {
		text = fmt.Appendf(text, "%s %s\n", op, strings.TrimSpace(op.note))
	}
	return os.WriteFile(path, text, 0o600)
}

func filter(ops []operation, keep func(operation) bool) (kept []operation) {
	for _, op := range ops {
		if keep(op) {
			kept = append(kept, op)
		}
	}
	return kept
}

// find returns the first operation with the given action and outcome.
func find(ops []operation, a action, got outcome) (operation, bool) {
	for _, op := range ops {
		if op.is(a, got) {
			return op, true
		}
	}
	return operation{}, false
}
