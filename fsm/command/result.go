package command

import (
	"encoding/binary"
	"fmt"
)

// Reject is the reason why Apply rejected a command, or Accepted. It is the same on every node and implements
// error.
type Reject uint8

// Rejection reasons. The numbers are stored and sent between nodes, so they must not change.
const (
	Accepted       Reject = 0
	Exists         Reject = 1  // the record already exists
	NotFound       Reject = 2  // the record does not exist
	Stale          Reject = 3  // a record changed after the command was prepared
	AlreadyExpired Reject = 4  // expired before the command was applied
	AlreadyUsed    Reject = 5  // a one-time value, used before
	KeyReused      Reject = 6  // an idempotency key with another body
	EpochChanged   Reject = 7  // prepared before a restore
	Disabled       Reject = 8  // client or tenant is disabled
	Invalid        Reject = 9  // breaks a rule of the state
	NotReady       Reject = 10 // too early, or a limit is reached
	Conflict       Reject = 11 // conflicts with another record
	InGrace        Reject = 12 // a rotated refresh token within its grace period
	Busy           Reject = 13 // an earlier change of the API has yet to reach all its subscribers
)

var rejectText = [...]string{
	"accepted", "already exists", "not found", "changed in the meantime", "already expired", "already used",
	"the idempotency key was used for another request", "the cluster was restored in the meantime",
	"disabled", "not allowed", "not ready", "conflicts with another record",
	"rotated a moment ago", "an earlier change is still under way",
}

// Error returns the reason for the rejection as text.
func (r Reject) Error() string {
	if int(r) < len(rejectText) {
		return rejectText[r]
	}
	return fmt.Sprintf("rejected (%d)", uint8(r))
}

// Result is the outcome of applying one command.
type Result struct {
	Reject     Reject
	Seq        uint64 // sequence number of the event, if the command wrote one
	Generation uint64 // generation of the row after the command
	Index      uint64 // of the Raft entry
	Head       uint64 // event head after the command
	Epoch      uint64
}

// Err returns the rejection as an error, or nil if the command was accepted.
func (r Result) Err() error {
	if r.Reject == Accepted {
		return nil
	}
	return r.Reject
}

// ResultSize is the size of an encoded Result in bytes.
const ResultSize = 1 + 5*8

// AppendTo appends the binary encoding of r to dst.
func (r Result) AppendTo(dst []byte) []byte {
	dst = append(dst, byte(r.Reject))
	for _, n := range [...]uint64{r.Seq, r.Generation, r.Index, r.Head, r.Epoch} {
		dst = binary.BigEndian.AppendUint64(dst, n)
	}
	return dst
}

// ParseResult decodes the output of Result.AppendTo.
func ParseResult(data []byte) (Result, error) {
	if len(data) != ResultSize {
		return Result{}, fmt.Errorf("%w: a result of %d bytes", ErrEntry, len(data))
	}
	n := func(i int) uint64 { return binary.BigEndian.Uint64(data[1+8*i:]) }
	return Result{Reject: Reject(data[0]), Seq: n(0), Generation: n(1), Index: n(2), Head: n(3), Epoch: n(4)}, nil
}
