package cluster

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/storage"
)

// The hash chain covers what a node has written, but not what its store holds now. So the nodes also compare
// a checksum of all rows, once in each digestPeriod of cluster time, or less often if the state is large (ADR 17).
const (
	digestPeriod = time.Hour
	// maxDigestPeriods is the most periods from one checksum to the next. It is a power of two.
	maxDigestPeriods = 16
	keptDigests      = 8
	// topicDigest is the query with which a node asks for another node's checksum at an index.
	topicDigest = "digest"
)

// digests holds the recent checksums of this node's state. A checksum has the form of a chainPoint. The zero
// value is ready. It is safe for concurrent use.
type digests struct {
	captured  atomic.Pointer[fsm.Snapshot] // waits for digestLoop
	confirmed atomic.Uint64
	dueSince  atomic.Int64 // when the first checksum since the last confirmed one was due, as time since the start; 0: none

	mu     sync.Mutex
	recent []chainPoint // oldest first
}

// planDigest returns how many periods lie between the checksums of a store of that size, and how many times faster than the scrub
// a node must read. The reading then fills at most a quarter of the time. Nodes whose stores differ in size still meet, since the
// periods are a power of two.
func planDigest(diskBytes uint64) (periods int64, speedup int) {
	const readings = 3 // the tables, and then their rows, which are about twice as large
	needed := 4 * time.Duration(readings*diskBytes/scrubRate) * time.Second
	for periods = 1; periods < maxDigestPeriods && time.Duration(periods)*digestPeriod < needed; {
		periods *= 2
	}
	return periods, int(needed/(time.Duration(periods)*digestPeriod+1)) + 1
}

// captureState keeps the state for a checksum if the entry that was just applied began a new period. All
// nodes see the same cluster time in the same entry, so they capture the same index without a command. Call
// captureState between two entries, with the cluster time from before the last entry.
func (sc *scrubber) captureState(clockBefore int64) {
	period := min(digestPeriod, sc.cfg.ScrubEvery).Milliseconds()
	v := sc.fsm.View()
	if period == 0 || v.Clock()/period == clockBefore/period {
		return
	}
	if sc.progress.sinceStart() < min(scrubDelay, sc.cfg.ScrubEvery) || len(sc.group.memberIDs()) < 2 {
		return
	}
	if periods, _ := planDigest(sc.fsm.Stats().DiskBytes); v.Clock()/period/periods == clockBefore/period/periods {
		return
	}

	sc.digests.dueSince.CompareAndSwap(0, int64(sc.progress.sinceStart()))
	if sc.digests.captured.Load() != nil {
		return
	}
	if s, err := sc.fsm.Snapshot(0); err == nil { // a failed store stops the node by itself
		sc.digests.captured.Store(s)
	}
}

// digestLoop computes the checksum of each captured state, and compares it until the voters have decided.
func (sc *scrubber) digestLoop(ctx context.Context) {
	var open *chainPoint
	for restFor(ctx, min(checkFilesEvery, sc.cfg.ScrubEvery)) {
		if open != nil && sc.compareDigest(ctx, *open) {
			open = nil
		}
		if s := sc.digests.captured.Load(); s != nil {
			_, speedup := planDigest(sc.fsm.Stats().DiskBytes)
			slow := newPacer(ctx)
			pace := func(bytes int) { slow(bytes / speedup) }

			// The checksum reads all rows. A damaged block would stop the node there, but the scrub lets it rejoin.
			if err := sc.fsm.Scrub(ctx, pace); errors.Is(err, storage.ErrDamaged) {
				sc.stopForDamage(ctx, err)
				return
			}
			open = sc.digests.compute(s, pacedWriter{ctx.Err, pace})
			sc.digests.captured.Store(nil)
		}
	}
}

// compute hashes all rows of s at a limited rate, and releases s. It returns nil if it was interrupted.
func (d *digests) compute(s *fsm.Snapshot, paced io.Writer) *chainPoint {
	defer s.Release()
	sum := sha256.New()
	if _, err := s.WriteTo(io.MultiWriter(sum, paced)); err != nil {
		return nil
	}
	point := chainPoint{Epoch: s.Header.Epoch, Index: s.Header.Index, Chain: [32]byte(sum.Sum(nil))}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.recent = append(d.recent[max(len(d.recent)+1-keptDigests, 0):], point)
	return &point
}

// compareDigest makes this node rejoin if a majority of the voters agree on another checksum. It reports
// whether there is a majority for any checksum.
func (sc *scrubber) compareDigest(ctx context.Context, ownPoint chainPoint) bool {
	voters, err := sc.group.voters()
	if err != nil {
		return false
	}
	counts := sc.group.countPoints(ctx, topicDigest, voters, ownPoint)
	for point, count := range counts {
		switch {
		case count <= len(voters)/2:
			continue
		case point == ownPoint:
			sc.digests.confirmed.Add(1)
			sc.digests.dueSince.Store(0)
		default:
			_ = sc.integrity.stopToRejoin("the checksum of its rows at index %d differs from the checksum of %d of the %d voters", ownPoint.Index, count, len(voters))
		}
		return true
	}
	if len(counts) > 1 && sc.logThrottle.shouldLog("digest", "no majority", time.Now()) {
		sc.log.Error("the rows of the nodes differ, and no majority of the voters agrees on one version; start the missing voters, and compare 'keyraft operator checksum' on all nodes", "index", ownPoint.Index)
	}
	return false
}

// comparisonDelay returns for how long this node has waited for a majority of the voters to confirm its rows.
func (sc *scrubber) comparisonDelay() time.Duration {
	since := time.Duration(sc.digests.dueSince.Load())
	if since == 0 || len(sc.group.memberIDs()) < 2 {
		return 0
	}
	return sc.progress.sinceStart() - since
}

// answerDigest returns this node's checksum at the index of the caller's checksum.
func (sc *scrubber) answerDigest(_ context.Context, _ string, body []byte) ([]byte, error) {
	var peerPoint chainPoint
	if err := json.Unmarshal(body, &peerPoint); err != nil {
		return nil, err
	}
	d := &sc.digests
	d.mu.Lock()
	defer d.mu.Unlock()
	at := slices.IndexFunc(d.recent, func(p chainPoint) bool { return p.Epoch == peerPoint.Epoch && p.Index == peerPoint.Index })
	if at < 0 {
		return nil, errors.New("this node has no checksum at that index")
	}
	return json.Marshal(d.recent[at])
}
