package core

import (
	"encoding/binary"
	"math"
	"sync/atomic"

	"github.com/minio/highwayhash"
)

// digest is the HighwayHash-128 of a revocation target or a token. The hash key is random per gateway, so
// attackers cannot create collisions.
type digest [2]uint64

// hasher computes keyed hashes of tokens and revocation targets. Its key is secret, and is saved only in the
// gateway's cache file.
type hasher struct{ key [32]byte }

func (h *hasher) hashBytes(data []byte) digest {
	s := highwayhash.Sum128(data, h.key[:])
	return digest{binary.LittleEndian.Uint64(s[:8]), binary.LittleEndian.Uint64(s[8:])}
}

// hashTarget returns the digest of a revocation target. The parts are length-prefixed to avoid ambiguity. It
// does not allocate for up to 512 bytes.
func (h *hasher) hashTarget(tenant, issuer, kind, target string) digest {
	var space [512]byte
	b := space[:0]
	for _, part := range [...]string{tenant, issuer, kind, target} {
		b = binary.AppendUvarint(b, uint64(len(part)))
		b = append(b, part...)
	}
	return h.hashBytes(b)
}

// record is an immutable, unexpired revocation. It takes 32 bytes and has no pointers for the GC to scan.
type record struct {
	id           digest
	seq          uint64
	issuedBefore uint32 // Unix seconds; 0: no limit
	expires      uint32 // minutes since 1970, rounded up, 0: never
}

// newRecord creates a compact revocation record from times in Unix seconds. To fit 32 bits, issuedBefore is
// capped at the year 2106, and the expiry is stored in minutes, rounded up.
func newRecord(id digest, seq uint64, issuedBefore, expiresAt int64) record {
	r := record{id: id, seq: seq}
	r.issuedBefore = uint32(min(issuedBefore, math.MaxUint32))
	if expiresAt > 0 {
		minutes := expiresAt/60 + 1
		if minutes <= math.MaxUint32 {
			r.expires = uint32(minutes)
		}
	}
	return r
}

func (r *record) isExpired(now int64) bool { return r.expires != 0 && int64(r.expires)*60 <= now }

// contains reports whether r revokes every token that o revokes, for at least as long.
func (r *record) contains(o *record) bool {
	return r.seq >= o.seq &&
		(r.issuedBefore == 0 || o.issuedBefore != 0 && r.issuedBefore >= o.issuedBefore) &&
		(r.expires == 0 || o.expires != 0 && r.expires >= o.expires)
}

const (
	shardCount = 64
	chunkSize  = 64 // records: 2 KiB
	firstSlots = 64
	indexBits  = 24 // 16 million records a shard: far above any MaxRevocations
)

// revset is the gateway's set of unexpired revocations: a hash table that uses about 40 bytes per entry. It
// supports one writer and any number of lock-free readers.
//
// The table has 64 shards. Each 4-byte slot holds 8 bits of the hash and the 24-bit index of a record.
// Readers need no lock because a record is complete before a slot refers to it, and never changes. To grow a
// shard or drop expired records, the writer copies the shard and swaps it in atomically.
//
// The writer inserts a revocation before it announces that revocation's event number. A reader that has seen
// an event number therefore finds every revocation up to that number.
type revset struct {
	shards [shardCount]shard
	// named and bare record whether any revocation has an issuer or lacks one, so that one lookup can usually
	// be skipped. They are set before the insert and never cleared.
	named, bare atomic.Bool
	count       atomic.Int64 // live records
}

type shard struct {
	table atomic.Pointer[table]
	_     [56]byte // one cache line each
}

type table struct {
	slots  []atomic.Uint32
	chunks []*[chunkSize]record // a chunk is allocated before any slot points to it
	used   int                  // records stored, replaced ones included; writer only
	filled int                  // slots taken; writer only
}

func newTable(slots int) *table {
	return &table{
		slots:  make([]atomic.Uint32, slots),
		chunks: make([]*[chunkSize]record, (slots*3/4+chunkSize-1)/chunkSize),
	}
}

func newRevset() *revset {
	s := new(revset)
	for i := range s.shards {
		s.shards[i].table.Store(newTable(firstSlots))
	}
	return s
}

func (s *revset) shardFor(id digest) *shard { return &s.shards[id[0]%shardCount] }

func (t *table) recordAt(slot uint32) *record {
	i := slot&(1<<indexBits-1) - 1
	return &t.chunks[i/chunkSize][i%chunkSize]
}

// search is an iterator over the revocations of one target, such as a client. It keeps reading the same hash
// table even if that table is replaced meanwhile, because a new table may have a different order.
type search struct {
	t  *table
	id digest
	at uint64
}

func (s *revset) newSearch(id digest) search { return search{s.shardFor(id).table.Load(), id, id[1]} }

// next returns the next revocation of the target being searched for, such as a client. It returns false if
// there are no more.
func (s *search) next() (record, bool) {
	mask, tag := uint64(len(s.t.slots)-1), uint32(s.id[1]>>56)
	for {
		slot := s.t.slots[s.at&mask].Load()
		if slot == 0 {
			return record{}, false
		}
		s.at++
		if slot>>indexBits != tag {
			continue
		}
		if r := s.t.recordAt(slot); r.id == s.id {
			return *r, true
		}
	}
}

// insertRecord adds a revocation unless an existing record already covers it. It must not run concurrently
// with other writes to the set.
func (s *revset) insertRecord(r record) {
	sh := s.shardFor(r.id)
	t := sh.table.Load()
	if t.filled+1 > len(t.slots)*3/4 || t.used+1 > len(t.chunks)*chunkSize {
		t = s.rebuildShard(sh, 0)
	}

	mask, tag := uint64(len(t.slots)-1), uint32(r.id[1]>>56)
	i := r.id[1] & mask
	for ; ; i = (i + 1) & mask {
		slot := t.slots[i].Load()
		if slot == 0 {
			t.filled++
			s.count.Add(1)
			break
		}
		if slot>>indexBits != tag {
			continue
		}
		old := t.recordAt(slot)
		if old.id != r.id {
			continue
		}
		if old.contains(&r) {
			return
		}
		if r.contains(old) {
			break
		}
	}

	t.slots[i].Store(tag<<indexBits | uint32(t.add(r)+1))
}

func (t *table) add(r record) (index int) {
	index = t.used
	c := index / chunkSize
	if t.chunks[c] == nil {
		t.chunks[c] = new([chunkSize]record)
	}
	t.chunks[c][index%chunkSize] = r
	t.used++
	return index
}

// rebuildShard replaces a shard's hash table with a copy that has spare capacity. It drops revocations that
// have expired by the given Unix time; 0 keeps all.
func (s *revset) rebuildShard(sh *shard, now int64) *table {
	old := sh.table.Load()
	live := 0
	old.eachRecord(func(r *record) {
		if !r.isExpired(now) {
			live++
		}
	})

	slots := firstSlots
	for slots*3/4 < live+live/8+1 {
		slots *= 2
	}
	t := newTable(slots)
	mask := uint64(slots - 1)

	old.eachRecord(func(r *record) {
		if r.isExpired(now) {
			return
		}
		i := r.id[1] & mask
		for t.slots[i].Load() != 0 {
			i = (i + 1) & mask
		}
		t.slots[i].Store(uint32(r.id[1]>>56)<<indexBits | uint32(t.add(*r)+1))
		t.filled++
	})

	s.count.Add(int64(t.filled - old.filled))
	sh.table.Store(t)
	return t
}

func (t *table) eachRecord(fn func(*record)) {
	for i := range t.slots {
		if slot := t.slots[i].Load(); slot != 0 {
			fn(t.recordAt(slot))
		}
	}
}

// eachRecord calls fn for every record, in no particular order. It may miss records that are inserted
// concurrently.
func (s *revset) eachRecord(fn func(*record)) {
	for i := range s.shards {
		s.shards[i].table.Load().eachRecord(fn)
	}
}

// sweepExpired removes all revocations that have expired by the given Unix time. One that stayed would block tokens without iat,
// and the cluster could no longer lift it. It must not run concurrently with other writes to the set.
func (s *revset) sweepExpired(now int64) {
	for i := range s.shards {
		expired := false
		s.shards[i].table.Load().eachRecord(func(r *record) { expired = expired || r.isExpired(now) })
		if expired {
			s.rebuildShard(&s.shards[i], now)
		}
	}
}

// len returns the number of revocations in the set.
func (s *revset) len() int { return int(s.count.Load()) }
