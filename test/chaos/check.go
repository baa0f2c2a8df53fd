//go:build linux

package main

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

const (
	// stalenessSlack is added to each bound on stale data, for the rounding of times.
	stalenessSlack = 500 * time.Millisecond
	// searchTimeout limits porcupine's search for one key. A search that ends undecided is no violation.
	searchTimeout = 20 * time.Second
)

// verdict is the result of checking a history.
type verdict struct {
	violations []violation
	undecided  []string // keys for which porcupine ran out of time
	receipts   int      // complete ones, after which the gateway was asked
}

func (v *verdict) add(invariant, format string, args ...any) {
	v.violations = append(v.violations, violation{Invariant: invariant, Detail: fmt.Sprintf(format, args...)})
}

// checkHistory checks I1, I2, I3, I5, I7 and I9. ops are in the order of their calls, and hold at most one backup
// and one restore. A gateway that fails open has no bound on stale data.
func checkHistory(ops []operation, failOpen bool) (v verdict) {
	byKey := map[string][]operation{}
	for _, op := range ops {
		byKey[op.key] = append(byKey[op.key], op)
	}
	restores := byKey[""]
	delete(byKey, "")
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		switch own := byKey[key]; own[0].action {
		case opWrite, opRead:
			v.checkRegister(own, restores)
		case opGrant:
		case opPresent:
			v.checkOneTimeValue(own)
		default:
			v.checkToken(own, restores)
			v.checkGateway(own, restores, failOpen)
			v.checkReceipts(own)
		}
	}
	v.checkSequence(ops)
	v.checkFreshness(ops)
	return v
}

// isLinearizable asks porcupine whether some order of the operations fits their times and the model. step
// returns the states that can follow an operation.
func isLinearizable[S comparable](v *verdict, ops []operation, initial S, step func(S, operation) []S) bool {
	model := porcupine.NondeterministicModel{
		Init: func() []any { return []any{initial} },
		Step: func(state, input, _ any) (next []any) {
			for _, s := range step(state.(S), input.(operation)) {
				next = append(next, s)
			}
			return next
		},
		Equal: func(a, b any) bool { return a == b },
	}
	var calls []porcupine.Operation
	for _, op := range ops {
		call := porcupine.Operation{Input: op, Call: int64(op.call), Return: int64(op.end)}
		if op.outcome == gotUnknown {
			call.Return = math.MaxInt64 // taking effect after everything else is the same as never
		}
		calls = append(calls, call)
	}
	result := porcupine.CheckOperationsTimeout(model.ToModel(), calls, searchTimeout)
	if result == porcupine.Unknown {
		v.undecided = append(v.undecided, ops[0].key)
	}
	return result != porcupine.Illegal
}

// onlyIf returns the state as the only successor, or no successor.
func onlyIf[S any](possible bool, state S) []S {
	if possible {
		return []S{state}
	}
	return nil
}

// checkRegister checks that each read returns the newest write. A restore brings back the value of the backup.
func (v *verdict) checkRegister(ops, restores []operation) {
	seen := map[string]bool{}
	for _, op := range ops {
		seen[op.value] = seen[op.value] || op.action == opRead
	}
	for _, op := range ops {
		if op.is(opWrite, gotFailed) && seen[op.value] {
			v.add("I1", "a write took effect, although its answer said that nothing has changed: %s: %s", op, op.note)
			return
		}
	}

	// Each value is written once. An unknown write that nobody has read can be left out, which keeps the
	// search short.
	ops = filter(ops, func(op operation) bool { return op.outcome == gotDone || seen[op.value] })

	type register struct{ value, saved string }
	step := func(s register, op operation) []register {
		switch op.action {
		case opWrite:
			s.value = op.value
		case opBackup:
			s.saved = s.value
		case opRestore:
			s.value = s.saved
		}
		return onlyIf(op.action != opRead || op.value == s.value, s)
	}

	if len(ops) > 0 && !isLinearizable(v, slices.Concat(ops, restores), register{value: initialValue}, step) {
		v.add("I1", "the writes and reads of %s are not linearizable", ops[0].key)
	}
}

// checkToken checks that a token is active until it is revoked, and never afterwards. A restore revokes all
// earlier tokens.
func (v *verdict) checkToken(ops, restores []operation) {
	issue := ops[0]
	step := func(active bool, op operation) []bool {
		switch {
		case op.action == opRevoke:
			return []bool{false}
		case op.action == opIntrospect:
			return onlyIf(active == (op.outcome == gotAccepted), active)
		case op.action != opRestore:
			return []bool{active}
		case issue.end < op.call:
			return []bool{false}
		case issue.call > op.end+nodeStaleness+stalenessSlack && op.outcome == gotDone:
			return []bool{active}
		}
		return []bool{active, false}
	}
	ops = filter(ops, func(op operation) bool { return op.outcome != gotFailed && op.action != opValidate })
	if isLinearizable(v, slices.Concat(ops, restores), true, step) {
		return
	}
	if _, revoked := find(ops, opRevoke, gotDone); revoked {
		v.add("I2", "the revocations and introspections of a token are not linearizable: %v", ops)
	} else {
		v.add("I1", "the introspections of a token without an acknowledged revocation are not linearizable: %v", ops)
	}
}

// checkGateway checks that the gateway refuses a revoked token within its bound, and calls no other token
// revoked.
func (v *verdict) checkGateway(ops, restores []operation, failOpen bool) {
	revocations := filter(ops, func(op operation) bool { return op.action == opRevoke && op.outcome != gotFailed })
	for _, op := range ops {
		overdue := func(r operation) bool { return r.outcome == gotDone && op.call > r.end+gatewayStaleness+stalenessSlack }
		beganBefore := func(r operation) bool { return r.action != opBackup && r.call < op.end }
		if late := slices.IndexFunc(revocations, overdue); late >= 0 && !failOpen && op.is(opValidate, gotAccepted) {
			v.add("I2", "the gateway accepts a token long after its revocation: %s; %s", revocations[late], op)
		}
		if op.is(opValidate, gotRefused) && op.note == "revoked" && !slices.ContainsFunc(slices.Concat(revocations, restores), beganBefore) {
			v.add("I1", "the gateway calls a token revoked that nobody has revoked: %s", op)
		}
	}
}

// checkReceipts checks that the gateway never accepts a token after a complete receipt.
func (v *verdict) checkReceipts(ops []operation) {
	for _, receipt := range filter(ops, func(op operation) bool { return op.is(opRevoke, gotDone) && op.note == noteComplete }) {
		later := filter(ops, func(op operation) bool { return op.action == opValidate && op.call >= receipt.end })
		if len(later) > 0 {
			v.receipts++
		}
		if op, ok := find(later, opValidate, gotAccepted); ok {
			v.add("I9", "the gateway accepts a token after a complete receipt: %s; %s", receipt, op)
		}
	}
}

// checkOneTimeValue checks that a value is accepted at most once, and is called used only after a use.
func (v *verdict) checkOneTimeValue(ops []operation) {
	step := func(used bool, op operation) []bool {
		return onlyIf(op.outcome == gotUnknown || used == (op.outcome == gotRefused), true)
	}
	if !isLinearizable(v, ops, false, step) {
		v.add("I3", "the uses of a one-time value are not linearizable: %v", ops)
	}
}

// checkSequence checks that revocations of different tokens get different numbers, in the order of time.
func (v *verdict) checkSequence(ops []operation) {
	revocations := filter(ops, func(op operation) bool { return op.action == opRevoke })
	attempts := map[string]int{}
	for _, op := range revocations {
		attempts[op.key]++
	}
	numbered := filter(revocations, func(op operation) bool { return op.hasSeq })
	for _, later := range numbered {
		for _, earlier := range numbered {
			// A repeated revocation may answer with the number of the first one.
			goesBack := earlier.end < later.call && later.seq < earlier.seq && attempts[later.key] == 1
			if goesBack || earlier.key != later.key && earlier.seq == later.seq {
				v.add("I5", "a sequence number repeats or decreases: %s; %s", earlier, later)
				return
			}
		}
	}
}

// checkFreshness checks that no node issues a JWT from data that is older than its bound. Each JWT names the
// newest event that its node knew.
func (v *verdict) checkFreshness(ops []operation) {
	revocations := filter(ops, func(op operation) bool { return op.action == opRevoke && op.hasSeq })
	for _, issue := range filter(ops, func(op operation) bool { return op.action == opIssue && op.hasSeq }) {
		for _, r := range revocations {
			if issue.call > r.end+nodeStaleness+stalenessSlack && issue.seq < r.seq {
				v.add("I7", "a node issued a JWT without knowing an old revocation: %s; %s", r, issue)
				return
			}
		}
	}
}
