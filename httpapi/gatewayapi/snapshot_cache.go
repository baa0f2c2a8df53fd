package gatewayapi

import (
	"bytes"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
)

const (
	// keepSnapshotFor covers the start of a fleet of gateways.
	keepSnapshotFor = time.Minute
	// maxKeptBytes limits all kept snapshots together.
	maxKeptBytes = 64 << 20
)

// snapshotKey holds all that decides who may get a snapshot, and what it contains.
type snapshotKey struct {
	credential, gateway, tenants, kinds string
	epoch                               uint64
	after                               uint64 // for a page of the feed: the last event before it
}

// encodedSnapshot is a compressed snapshot, or a page of the feed that ends with the event head. It is immutable once it is kept.
type encodedSnapshot struct {
	head       uint64
	clock      int64 // cluster time in milliseconds
	body       []byte
	isTooLarge bool
}

// Write adds to the body, or drops it if it cannot be kept.
func (s *encodedSnapshot) Write(p []byte) (int, error) {
	s.isTooLarge = s.isTooLarge || len(s.body)+len(p) > maxKeptBytes
	if s.body = append(s.body, p...); s.isTooLarge {
		s.body = nil
	}
	return len(p), nil
}

// canServe reports whether s answers the request. It must be current, unless the request takes an older one
// (RFC 9111 §5.2.1.2) and the log still has all events since.
func (s *encodedSnapshot) canServe(c *fasthttp.RequestCtx, log *state.Log) bool {
	takesOlder := string(c.Request.Header.Peek(fasthttp.HeaderCacheControl)) == "max-stale"
	canCatchUp := log.Floor <= s.head && s.head < log.Head
	return s.head == log.Head || takesOlder && canCatchUp
}

// snapshotCache briefly keeps the last snapshot of each credential, or the feed's pages. It is safe for concurrent use.
type snapshotCache struct {
	mu    sync.Mutex
	bytes int
	byKey map[snapshotKey]*encodedSnapshot
}

func (c *snapshotCache) find(key snapshotKey) *encodedSnapshot {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byKey[key]
}

// keep stores s if there is room. Nothing may write to s afterwards.
func (c *snapshotCache) keep(key snapshotKey, s *encodedSnapshot) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.isTooLarge || c.bytes+len(s.body) > maxKeptBytes {
		return
	}
	if c.byKey == nil {
		c.byKey = map[snapshotKey]*encodedSnapshot{}
	}
	c.byKey[key] = s
	c.bytes += len(s.body)
	time.AfterFunc(keepSnapshotFor, func() { // holds s until then, so its bytes count even if a newer one replaces it
		c.mu.Lock()
		defer c.mu.Unlock()
		c.bytes -= len(s.body)
		if c.byKey[key] == s {
			delete(c.byKey, key)
		}
	})
}

// keptStream is the response body for a kept snapshot. The server closes it when the response completes or fails.
type keptStream struct {
	*bytes.Reader
	end func()
}

// Close ends the stream.
func (s *keptStream) Close() error {
	s.end()
	return nil
}
