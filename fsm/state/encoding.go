package state

import (
	"encoding/binary"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/storage"
)

var (
	keyApplied  = storage.Key(tableMeta, "applied")
	keyCounters = storage.Key(tableMeta, "counters")
	keyCluster  = []byte{tableCluster}
)

// Applied identifies the last Raft log entry that the state machine applied. Its encoding must never change,
// because all Keyraft versions have to read it.
type Applied struct {
	Index, Term uint64
	Chain       [32]byte // hash chain over the changes of all entries (I4)
}

const appliedSize = 8 + 8 + 32

func (a Applied) encode() []byte {
	out := make([]byte, 0, appliedSize)
	out = binary.BigEndian.AppendUint64(out, a.Index)
	out = binary.BigEndian.AppendUint64(out, a.Term)
	return append(out, a.Chain[:]...)
}

func decodeApplied(data []byte) (Applied, error) {
	if len(data) != appliedSize {
		return Applied{}, fmt.Errorf("applied row has %d bytes, want %d: the store is damaged", len(data), appliedSize)
	}
	return Applied{
		Index: binary.BigEndian.Uint64(data), Term: binary.BigEndian.Uint64(data[8:]),
		Chain: [32]byte(data[16:]),
	}, nil
}

// Counters holds the single cluster-wide values of the replicated state, such as the cluster's clock and the
// latest event number.
type Counters struct {
	Clock   int64  // cluster time, milliseconds since 1970 UTC; only ResetClock sets it back
	Epoch   uint64 // increases with each restore
	Head    uint64 // highest event seq
	Floor   uint64 // highest seq of an event that was dropped
	Level   uint64 // feature level of the cluster
	Clamped uint64 // number of entries whose timestamp was clamped
}

const countersSize = 6 * 8

func (c Counters) encode() []byte {
	out := make([]byte, 0, countersSize)
	for _, n := range [...]uint64{uint64(c.Clock), c.Epoch, c.Head, c.Floor, c.Level, c.Clamped} {
		out = binary.BigEndian.AppendUint64(out, n)
	}
	return out
}

func decodeCounters(data []byte) (Counters, error) {
	if len(data) < countersSize {
		return Counters{}, fmt.Errorf("counters row has %d bytes, want %d: the store is damaged", len(data), countersSize)
	}
	n := func(i int) uint64 { return binary.BigEndian.Uint64(data[8*i:]) }
	return Counters{Clock: int64(n(0)), Epoch: n(1), Head: n(2), Floor: n(3), Level: n(4), Clamped: n(5)}, nil
}

// Revocation is a row of the revocation index, which tokens are checked against.
type Revocation struct {
	Seq          uint64
	IssuedBefore int64 // seconds; 0: all tokens with a head below Seq
	ExpiresAt    int64 // expiry in Unix seconds
}

const revocationSize = 24

func (r Revocation) encode() []byte {
	out := make([]byte, 0, revocationSize)
	out = binary.BigEndian.AppendUint64(out, r.Seq)
	out = binary.BigEndian.AppendUint64(out, uint64(r.IssuedBefore))
	return binary.BigEndian.AppendUint64(out, uint64(r.ExpiresAt))
}

func decodeRevocation(data []byte) (Revocation, error) {
	if len(data) != revocationSize {
		return Revocation{}, fmt.Errorf("revocation row has %d bytes, want %d: the store is damaged", len(data), revocationSize)
	}
	n := func(i int) uint64 { return binary.BigEndian.Uint64(data[8*i:]) }
	return Revocation{Seq: n(0), IssuedBefore: int64(n(1)), ExpiresAt: int64(n(2))}, nil
}

// The two classes of revocation, stored separately for each target, such as a client. classAll covers all
// tokens issued before the revocation. classBefore covers only tokens issued up to a time that the revocation
// specifies.
const (
	classAll    = "a"
	classBefore = "b"
)

func appendRevocationKey(dst []byte, tenant, issuer, kind, target, class string) []byte {
	dst = appendKey(dst, tableRevocations, tenant, issuer)
	dst = storage.AppendString(dst, kind)
	dst = storage.AppendString(dst, target)
	return storage.AppendString(dst, class)
}

// appendKey appends a two-part storage key to dst. Unlike storage.Key, it need not allocate.
func appendKey(dst []byte, table byte, a, b string) []byte {
	dst = append(dst, table)
	dst = storage.AppendString(dst, a)
	return storage.AppendString(dst, b)
}

func eventKey(seq uint64) []byte { return storage.AppendUint64([]byte{tableEvents}, seq) }

func opaqueKey(minute uint64, hash [32]byte) []byte {
	return appendOpaqueKey(make([]byte, 0, opaqueKeySize), minute, hash)
}

const opaqueKeySize = 1 + 8 + 32

func appendOpaqueKey(dst []byte, minute uint64, hash [32]byte) []byte {
	return append(storage.AppendUint64(append(dst, tableOpaque), minute), hash[:]...)
}

func expiryKey(minute uint64, row []byte) []byte {
	key := append(make([]byte, 0, 1+8+len(row)), tableExpiry)
	return append(storage.AppendUint64(key, minute), row...)
}

func clusterKeyKey(name string, version uint32) []byte {
	return storage.AppendUint64(storage.Key(tableClusterKeys, name), uint64(version))
}

// ExpiryMinute converts Unix seconds to Unix minutes, rounding up.
func ExpiryMinute(seconds int64) uint64 {
	if seconds <= 0 {
		return 0
	}
	return (uint64(seconds) + 59) / 60
}

// encode marshals a record deterministically, so that all nodes store the same bytes.
func encode(m proto.Message) []byte {
	out, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		panic(fmt.Sprintf("a record can't be encoded: %v", err)) // invalid UTF-8 is rejected before a command is created
	}
	return out
}

// appendRow appends the form in which memory holds a client or a revocation: the key, the value, and the key's
// length in two bytes. A client's value is packed. It returns an error if the value is malformed.
func appendRow(dst, key, value []byte) (row []byte, err error) {
	dst = append(dst, key...)
	switch key[0] {
	case tableClients:
		if dst, err = appendPacked(dst, key, value); err != nil {
			return dst, fmt.Errorf("row of table %#x: %w: the store is damaged", key[0], err)
		}
	case tableRevocations:
		_, err = decodeRevocation(value)
		fallthrough
	default:
		dst = append(dst, value...)
	}
	return binary.BigEndian.AppendUint16(dst, uint16(len(key))), err
}

// revocationOf decodes a validated revocation row. It panics if the row is malformed.
func revocationOf(row string) Revocation {
	r, err := decodeRevocation([]byte(rowValue(row)))
	if err != nil {
		panic(err)
	}
	return r
}

// decodeInMemory decodes a row of an in-memory table into its record type.
func decodeInMemory(key, value []byte) (any, error) {
	t := TableByNumber(key[0])
	if t == nil || t.memory != asRecords {
		return nil, fmt.Errorf("table %#x is not held in memory", key[0])
	}
	if t.Record == nil {
		return string(value), nil
	}
	return t.DecodeRecord(value)
}
