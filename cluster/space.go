package cluster

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/peer"
	"github.com/keyraft/keyraft/fsm/command"
)

// Reserve configures how a node protects itself from a full disk (ADR 76). All sizes are in bytes. The
// zero value turns the protection off. The protection also needs Config.Disk.
type Reserve struct {
	Ballast uint64 // size of the file that the node deletes at the second watermark
	Low     uint64 // first watermark: with less free space, only essential writes are accepted
	Full    uint64 // second watermark: with less free space, no writes are accepted
}

// fitTo shrinks the reserve in proportion, so that it takes at most a quarter of a small file system.
func (r Reserve) fitTo(size uint64) Reserve {
	total := r.Ballast + r.Low
	if total <= size/4 {
		return r
	}
	scale := func(bytes uint64) uint64 { return uint64(float64(bytes) * float64(size/4) / float64(total)) }
	return Reserve{Ballast: scale(r.Ballast), Low: scale(r.Low), Full: scale(r.Full)}
}

// levelFor returns the level of a disk. room is the space that is free while the whole ballast exists. A disk
// leaves a level only with an eighth more room than the watermark, so that the level does not flap.
func (r Reserve) levelFor(room int64, before spaceLevel) spaceLevel {
	isBelow := func(mark uint64, level spaceLevel) bool {
		if before >= level {
			mark += mark / 8
		}
		return mark > 0 && room < int64(mark)
	}
	switch {
	case isBelow(r.Full, spaceFull):
		return spaceFull
	case isBelow(r.Low, spaceLow):
		return spaceLow
	}
	return spaceEnough
}

// spaceLevel is the number of watermarks that a disk has passed. Nodes send the number to each other.
type spaceLevel uint32

const (
	spaceEnough spaceLevel = iota
	spaceLow
	spaceFull
)

// spaceEvery is how often an idle node reads its free space. A node also reads it before each log write.
const spaceEvery = 250 * time.Millisecond

// ErrNoSpace means that a write was refused, because the disk of this node or the disks of too many voters
// are nearly full. Nothing was changed.
var ErrNoSpace = errors.New("the disk is nearly full")

// spaceError explains an ErrNoSpace. It also wraps command.ErrUnavailable, because callers react to both in
// the same way.
type spaceError struct{ refusal error }

func (e spaceError) Error() string   { return e.refusal.Error() }
func (e spaceError) Unwrap() []error { return []error{ErrNoSpace, command.ErrUnavailable, e.refusal} }

// diskSpace holds what a node knows about its own disk and about the disks of the voters. The zero value is
// ready. It is safe for concurrent use.
type diskSpace struct {
	own      atomic.Uint32 // the spaceLevel of this node's disk
	quorum   atomic.Uint32 // the best spaceLevel that a majority of the voters has
	voters   sync.Map      // node ID → spaceLevel, for the other voters that answer
	ballast  atomic.Uint64 // bytes in the ballast file
	refusals atomic.Uint64

	changing  sync.Mutex // held while the own level or the ballast file changes
	noBallast bool       // the file system cannot reserve blocks; guarded by changing
}

func (s *diskSpace) ownLevel() spaceLevel    { return spaceLevel(s.own.Load()) }
func (s *diskSpace) quorumLevel() spaceLevel { return spaceLevel(s.quorum.Load()) }

// noteVoter records a voter's answer. A voter without an answer has no level, because it stores no writes.
func (s *diskSpace) noteVoter(id string, answer *peer.ConfirmAnswer) {
	if answer == nil {
		s.voters.Delete(id)
		return
	}
	s.voters.Store(id, min(spaceLevel(answer.GetDiskLevel()), spaceFull))
}

// voterLevel returns the level of another voter, or false if that voter does not answer.
func (s *diskSpace) voterLevel(id string) (spaceLevel, bool) {
	stored, _ := s.voters.Load(id)
	level, ok := stored.(spaceLevel)
	return level, ok
}

// spaceReading is one reading of the file system that holds the data folder.
type spaceReading struct {
	Reserve // fitted to the file system
	free    uint64
}

// readSpace reads the free space. It returns false if the protection is off or the reading fails.
func (n *Node) readSpace() (spaceReading, bool) {
	if n.cfg.Disk == nil || n.cfg.Reserve == (Reserve{}) {
		return spaceReading{}, false
	}
	size, free, err := n.cfg.Disk(n.cfg.DataDir)
	return spaceReading{n.cfg.Reserve.fitTo(size), free}, err == nil && size > 0
}

// spaceLoop keeps the levels and the ballast file up to date.
func (n *Node) spaceLoop(ctx context.Context) {
	for {
		n.updateOwnLevel(true)
		n.updateQuorumLevel()
		select {
		case <-ctx.Done():
			return
		case <-time.After(spaceEvery):
		}
	}
}

// updateOwnLevel judges this node's disk, and deletes the ballast at the second watermark. If allocate is
// set, it also creates a ballast that is missing.
func (n *Node) updateOwnLevel(allocate bool) {
	s := &n.space
	s.changing.Lock()
	defer s.changing.Unlock()
	r, ok := n.readSpace()
	if !ok {
		return
	}
	if s.noBallast {
		r.Ballast = 0
	}
	have := ballastSize(n.cfg.DataDir)
	before := s.ownLevel()
	// The ballast counts as used even while it is deleted. Otherwise its deletion would end the level.
	room := int64(r.free) + int64(have) - int64(r.Ballast)
	level := r.levelFor(room, before)
	s.own.Store(uint32(level))
	want := r.Ballast &^ (ballastStep - 1)
	if level == spaceFull || room < 0 {
		want = 0
	}
	if want < have || want > have && allocate {
		err := resizeBallast(n.cfg.DataDir, want)
		have = ballastSize(n.cfg.DataDir)
		switch {
		case errors.Is(err, errors.ErrUnsupported) || err == nil && have < want/2: // ZFS reports success
			s.noBallast = true
			n.log.Info("this file system cannot reserve space, so the node keeps no ballast file")
		case err != nil && n.logThrottle.shouldLog("ballast", "failed", time.Now()):
			n.log.Warn("the ballast file could not be changed", "error", err)
		}
	}
	s.ballast.Store(have)
	switch {
	case level == before:
	case level == spaceEnough:
		n.log.Info("the disk has enough free space again, and this node accepts all writes", "free_bytes", r.free)
	default:
		n.log.Error(describeOwnLevel(level), "free_bytes", r.free, "data_dir", n.cfg.DataDir)
	}
}

func describeOwnLevel(level spaceLevel) string {
	if level == spaceFull {
		return "this node's disk is below storage.full_space: the node accepts no writes and gives up leadership; free some space"
	}
	return "this node's disk is below storage.low_space: the node accepts only expiry, revocations, membership changes and keys; free some space"
}

// updateQuorumLevel computes the best level that a majority of the voters has. One full disk among three
// therefore stops no writes, unless another voter is down.
func (n *Node) updateQuorumLevel() {
	voters, _ := n.raftVoters() // there are none after raft has stopped
	var levels []spaceLevel
	for _, v := range voters {
		if string(v.ID) == n.id.NodeID {
			levels = append(levels, n.space.ownLevel())
		} else if level, ok := n.space.voterLevel(string(v.ID)); ok {
			levels = append(levels, level)
		}
	}
	n.space.voters.Range(func(id, _ any) bool {
		if !slices.ContainsFunc(voters, func(v raft.Server) bool { return string(v.ID) == id }) {
			n.space.voters.Delete(id)
		}
		return true
	})
	level := spaceEnough // without a majority, writes fail for another reason
	if majority := len(voters)/2 + 1; len(levels) >= majority {
		slices.Sort(levels)
		level = levels[majority-1]
	}
	n.space.quorum.Store(uint32(level))
}

// CheckSpace returns an error that says which writes this node refuses for lack of disk space, or nil.
func (n *Node) CheckSpace() error {
	own := n.space.ownLevel()
	switch quorum := n.space.quorumLevel(); {
	case quorum > own && quorum == spaceFull:
		return errors.New("the disks of too many voters are below storage.full_space: the cluster accepts no writes; free some space there")
	case quorum > own:
		return errors.New("the disks of too many voters are below storage.low_space: the cluster accepts only expiry, revocations, membership changes and keys; free some space there")
	case own > spaceEnough:
		return errors.New(describeOwnLevel(own))
	}
	return nil
}

// admitWrite returns an ErrNoSpace if c must not be proposed now. Only the proposing node decides. Apply
// never depends on free space, because all nodes must get the same result.
func (n *Node) admitWrite(c command.Command) error {
	level := max(n.space.ownLevel(), n.space.quorumLevel())
	if level == spaceEnough || level <= worstLevelFor(c) || level == spaceLow && isReplay(n.fsm.View(), c) {
		return nil
	}
	return n.refuseWrite()
}

// AdmitPasswordCheck returns an ErrNoSpace at the second watermark. Call it before a password is checked. Each
// wrong password adds a row, so strangers could otherwise use up the last free space.
func (n *Node) AdmitPasswordCheck() error {
	if max(n.space.ownLevel(), n.space.quorumLevel()) < spaceFull {
		return nil
	}
	return n.refuseWrite()
}

// admitRestore returns an ErrNoSpace unless there is enough space for a restore to begin.
func (n *Node) admitRestore() error {
	if n.CheckSpace() == nil {
		return nil
	}
	return n.refuseWrite()
}

func (n *Node) refuseWrite() error {
	n.space.refusals.Add(1)
	if n.space.ownLevel() > n.space.quorumLevel() {
		return spaceError{newRefusal(http.StatusServiceUnavailable, "disk_full", "this node's disk is nearly full, nothing was changed; ask another node")}
	}
	return spaceError{newRefusal(http.StatusServiceUnavailable, "disk_full", "the cluster's disks are nearly full, nothing was changed; an operator must free some space")}
}

// errNoRoom means that a node does not store a log entry or a snapshot, because the write could fail.
var errNoRoom = errors.New("the disk has too little free space to store this; free some space")

// checkRoom returns errNoRoom unless the disk can take the given number of bytes and still has a quarter of
// the second watermark free. That rest is for the flushes and compactions of the state. A write that fails
// would stop the node, but a write that is refused can be repeated later.
func (n *Node) checkRoom(bytes uint64) error {
	r, ok := n.readSpace()
	if ok && r.free < r.Full && n.space.ownLevel() != spaceFull { // the disk has filled since the last reading
		n.updateOwnLevel(false)
		r, ok = n.readSpace()
	}
	if ok && r.free < bytes+r.Full/4 {
		return errNoRoom
	}
	return nil
}

// admitFromLeader decides whether this node stores the entries or the snapshot that the leader sends.
func (n *Node) admitFromLeader(bytes uint64) error {
	err := n.checkRoom(2 * bytes) // once in the log or the snapshot, and once in the state
	if err != nil && n.logThrottle.shouldLog("room", "no room", time.Now()) {
		n.log.Error("this node's disk is too full to store the leader's data, so the node falls behind; free some space", "needed_bytes", 2*bytes)
	}
	return err
}

// roomWriter writes a large file, and fails before the disk is full.
type roomWriter struct {
	to        io.Writer
	checkRoom func(bytes uint64) error
}

func (w roomWriter) Write(p []byte) (int, error) {
	if err := w.checkRoom(uint64(len(p))); err != nil {
		return 0, err
	}
	return w.to.Write(p)
}

// hasLessSpace reports whether a voter's disk has passed more watermarks than this node's disk.
func (n *Node) hasLessSpace(id string) bool {
	level, _ := n.space.voterLevel(id)
	return level > n.space.ownLevel()
}
