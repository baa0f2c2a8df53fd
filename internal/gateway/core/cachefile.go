package core

import (
	"bufio"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"slices"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
)

// Format of the cache file:
//
//	magic "KRGCF" | version byte 1 | mark of the tail; see markSize
//	int64 write time in Unix seconds, not before the time up to which expired revocations were dropped
//	uint64 epoch (raised by each restore) | uint64 last event number | 32-byte key for hashing targets
//	byte: 1 if any revocation has an issuer | byte: 1 if any has no issuer
//	uint32 length, key document with the cluster ID (wire.Keys as JSON)
//	uint32 length, the hash of the position
//	repeated: uint32 length, key managers, APIs and hashes of API keys (wire.Delta); ends with length 0
//	uint64 count, 32-byte revocations: target hash (two words), event number, issued before, expires
//	SHA-256 of all bytes after the mark
//	the tail: events that arrived later
//
// Integers are big-endian. A file that is invalid or has another version is ignored completely.
const (
	cacheMagic   = "KRGCF\x01"
	recordSize   = 32
	maxCacheAge  = 24 * time.Hour // older files would need a snapshot anyway
	maxFromAhead = 5 * time.Minute
	blockItems   = 1000 // key managers and APIs in one Delta
	blockBytes   = wire.MaxDeltaBytes / 4
)

var errCache = errors.New("the cache file is not usable")

// loadCacheFile returns the revocations and signing keys saved in the gateway's cache file. It sets *key to
// the saved key for hashing revocation targets. If the file is missing or invalid, it returns `first`. The
// loaded data counts as stale until the gateway syncs with a node.
func (g *Gateway) loadCacheFile(first *view, key *hasher) *view {
	drop := func(err error) *view {
		g.cfg.Logger.Warn("the cache file is dropped; starting from a snapshot", "error", err)
		return first
	}

	f, err := os.Open(g.cfg.CacheFile)
	if errors.Is(err, os.ErrNotExist) {
		return first
	}
	if err != nil {
		return drop(err)
	}
	defer func() { _ = f.Close() }()

	c, err := readCache(f, g.cfg.MaxRevocations)
	if err != nil {
		return drop(err)
	}
	if err := c.check(g.cfg.Clock.Now().Unix(), g.clusterID()); err != nil {
		return drop(err)
	}
	v, err := c.buildView(first, &g.cfg)
	if err != nil {
		return drop(err)
	}

	*key = c.hash
	g.cluster.Store(&c.keys.Cluster)
	g.cached.Store(true)
	g.cacheIsPartial = c.keys.Reader != wire.ReaderVersion
	g.resumeLease(v, c.keys)
	return v
}

// cacheFile holds the parsed contents of the file in which a gateway saves its revocations, public keys, key
// managers and APIs across restarts.
type cacheFile struct {
	written     int64
	epoch, head uint64
	headHash    string
	hash        hasher
	named, bare bool
	keys        *wire.Keys
	registry    []*wire.Event
	records     []record
	tail        []*wire.Delta
}

func (c *cacheFile) check(now int64, cluster string) error {
	age := time.Duration(now-c.written) * time.Second
	switch {
	case age > maxCacheAge:
		return fmt.Errorf("%w: it is older than %v", errCache, maxCacheAge)
	case age < -maxFromAhead:
		return fmt.Errorf("%w: it was written in the future; compare the clocks", errCache)
	case cluster != "" && cluster != c.keys.Cluster:
		return fmt.Errorf("%w: it is from cluster %q, this gateway belongs to %q", errCache, c.keys.Cluster, cluster)
	}
	return nil
}

func (c *cacheFile) buildView(first *view, cfg *Config) (*view, error) {
	keys, err := first.keys.withDocument(c.keys)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errCache, err)
	}
	keys, err = keys.withRegistry(c.registry, cfg.Logger)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errCache, err)
	}

	set := newRevset()
	set.named.Store(c.named)
	set.bare.Store(c.bare)
	for _, r := range c.records {
		set.insertRecord(r)
	}

	v := view{gen: 1, epoch: c.epoch, head: c.head, hash: c.headHash, set: set, keys: keys, made: c.written}
	for _, d := range c.tail {
		if v, err = v.withDelta(d, v.head, &c.hash, cfg); err != nil {
			return nil, fmt.Errorf("%w: %w", errCache, err)
		}
	}
	return &v, nil
}

// checksumReader hashes all bytes that it reads.
type checksumReader struct {
	r   io.Reader
	sum hash.Hash
}

func (s *checksumReader) readFull(into []byte) error {
	if _, err := io.ReadFull(s.r, into); err != nil {
		return fmt.Errorf("%w: it ends too early", errCache)
	}
	s.sum.Write(into)
	return nil
}

// readCache parses and verifies a cache file with at most limit revocations. A forged length field cannot
// cause an unbounded allocation.
func readCache(r io.Reader, limit int) (*cacheFile, error) {
	s := &checksumReader{bufio.NewReaderSize(r, 64<<10), sha256.New()}
	var front [len(cacheMagic) + markSize]byte
	if err := s.readFull(front[:]); err != nil {
		return nil, err
	}
	if string(front[:len(cacheMagic)]) != cacheMagic {
		return nil, fmt.Errorf("%w: its format is not known here", errCache)
	}

	s.sum.Reset()
	b := make([]byte, 24+32+2+4)
	if err := s.readFull(b); err != nil {
		return nil, err
	}
	c := &cacheFile{
		written: int64(binary.BigEndian.Uint64(b)),
		epoch:   binary.BigEndian.Uint64(b[8:]), head: binary.BigEndian.Uint64(b[16:]),
		named: b[56] == 1, bare: b[57] == 1,
	}
	copy(c.hash.key[:], b[24:56])

	doc, err := s.readBlock(binary.BigEndian.Uint32(b[58:]), wire.MaxKeysBytes)
	if err != nil {
		return nil, err
	}
	var size [4]byte
	if err := s.readFull(size[:]); err != nil {
		return nil, err
	}
	headHash, err := s.readBlock(binary.BigEndian.Uint32(size[:]), wire.MaxDeltaBytes)
	if err != nil {
		return nil, err
	}
	c.headHash = string(headHash)

	if err := c.readRegistry(s); err != nil {
		return nil, err
	}
	if err := c.readRecords(s, limit); err != nil {
		return nil, err
	}

	want := s.sum.Sum(nil)
	var got [sha256.Size]byte
	if err := s.readFull(got[:]); err != nil {
		return nil, err
	}
	if subtle.ConstantTimeCompare(got[:], want) != 1 {
		return nil, fmt.Errorf("%w: its checksum does not match", errCache)
	}

	if err := c.readTail(s.r, got, front[len(cacheMagic):]); err != nil {
		return nil, err
	}
	if c.keys, err = wire.ParseKeys(doc); err != nil {
		return nil, fmt.Errorf("%w: %w", errCache, err)
	}
	return c, nil
}

// readBlock reads size bytes. It fails if size exceeds limit.
func (s *checksumReader) readBlock(size uint32, limit int) ([]byte, error) {
	if int64(size) > int64(limit) {
		return nil, fmt.Errorf("%w: a part of %d bytes", errCache, size)
	}
	part := make([]byte, size)
	return part, s.readFull(part)
}

func (c *cacheFile) readRegistry(s *checksumReader) error {
	for {
		var size [4]byte
		if err := s.readFull(size[:]); err != nil {
			return err
		}
		n := binary.BigEndian.Uint32(size[:])
		if n == 0 {
			return nil
		}
		part, err := s.readBlock(n, wire.MaxDeltaBytes)
		if err != nil {
			return err
		}
		d, err := wire.ParseProto(part)
		if err != nil {
			return fmt.Errorf("%w: %w", errCache, err)
		}
		for i := range d.Items {
			if !isRegistryKind(d.Items[i].Kind) {
				return fmt.Errorf("%w: something other than a key manager or an API", errCache)
			}
			c.registry = append(c.registry, &d.Items[i])
		}
	}
}

// registryBlocks appends the gateway's key manager and API definitions to b, for the cache file. It writes
// them as length-prefixed wire.Delta messages, followed by a zero length.
func (k *keyring) registryBlocks(b []byte) []byte {
	d, size := &wire.Delta{}, 0
	flush := func() {
		if len(d.Items) > 0 {
			part := d.AppendProto(nil)
			b = append(binary.BigEndian.AppendUint32(b, uint32(len(part))), part...)
		}
		d, size = &wire.Delta{}, 0
	}
	k.registryEvents(func(e *wire.Event) bool {
		d.Items = append(d.Items, *e)
		d.Head = e.Seq
		if size += len(e.Data); len(d.Items) == blockItems || size > blockBytes {
			flush()
		}
		return true
	})
	flush()
	return binary.BigEndian.AppendUint32(b, 0)
}

func (c *cacheFile) readRecords(s *checksumReader, limit int) error {
	var b [recordSize]byte
	if err := s.readFull(b[:8]); err != nil {
		return err
	}
	count := binary.BigEndian.Uint64(b[:])
	if count > uint64(limit) {
		return fmt.Errorf("%w: more than %d revocations", errCache, limit)
	}
	for range count {
		if err := s.readFull(b[:]); err != nil {
			return err
		}
		r := record{
			id:           digest{binary.BigEndian.Uint64(b[:]), binary.BigEndian.Uint64(b[8:])},
			seq:          binary.BigEndian.Uint64(b[16:]),
			issuedBefore: binary.BigEndian.Uint32(b[24:]), expires: binary.BigEndian.Uint32(b[28:]),
		}
		if r.seq == 0 { // a number above the head is valid: the cluster may have lost events that the gateway knows
			return fmt.Errorf("%w: a revocation without a number", errCache)
		}
		c.records = append(c.records, r)
	}
	return nil
}

// encodeCache returns the cache file for v up to its checksum. The caller must hold g.mu.
func (g *Gateway) encodeCache(v *view) []byte {
	keys := v.keys.keyDocument(g.clusterID(), v.epoch, v.head)
	for i, s := range keys.Issuers {
		keys.Issuers[i].OutageBound = uint64(g.lease.Load().allBounds()[s.Tenant].Seconds())
	}
	keys.Reader = wire.ReaderVersion
	doc := keys.AppendJSON(nil)

	b := appendMark([]byte(cacheMagic), 0)
	b = binary.BigEndian.AppendUint64(b, uint64(max(g.cfg.Clock.Now().Unix(), v.swept, v.made)))
	b = binary.BigEndian.AppendUint64(b, v.epoch)
	b = binary.BigEndian.AppendUint64(b, v.head)
	b = append(b, g.cache.hash.key[:]...)
	b = append(b, boolByte(v.set.named.Load()), boolByte(v.set.bare.Load()))

	b = binary.BigEndian.AppendUint32(b, uint32(len(doc)))
	b = append(b, doc...)
	b = binary.BigEndian.AppendUint32(b, uint32(len(v.hash)))
	b = append(b, v.hash...)
	b = v.keys.registryBlocks(b)

	b = binary.BigEndian.AppendUint64(b, uint64(v.set.len()))
	b = slices.Grow(b, v.set.len()*recordSize+sha256.Size)
	v.set.eachRecord(func(r *record) {
		b = binary.BigEndian.AppendUint64(b, r.id[0])
		b = binary.BigEndian.AppendUint64(b, r.id[1])
		b = binary.BigEndian.AppendUint64(b, r.seq)
		b = binary.BigEndian.AppendUint32(b, r.issuedBefore)
		b = binary.BigEndian.AppendUint32(b, r.expires)
	})
	return b
}

// appendCacheSum completes the result of encodeCache. It is a step of its own, because it needs no lock.
func appendCacheSum(b []byte) []byte {
	sum := sha256.Sum256(b[len(cacheMagic)+markSize:])
	return append(b, sum[:]...)
}

func boolByte(on bool) byte {
	if on {
		return 1
	}
	return 0
}
