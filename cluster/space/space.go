// Package space keeps a node from filling its disk (ADR 14). As free space falls below two watermarks, it admits
// fewer kinds of writes, and at last gives back the space of a ballast file.
package space

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/limit/tick"
	"github.com/keyraft/keyraft/internal/net/member"
)

// Reserve configures how a node protects itself from a full disk. All sizes are in bytes. The
// zero value turns the protection off.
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
func (r Reserve) levelFor(room int64, before Level) Level {
	below := func(mark uint64, level Level) bool {
		if before >= level {
			mark += mark / 8
		}
		return mark > 0 && room < int64(mark)
	}

	switch {
	case below(r.Full, Full):
		return Full
	case below(r.Low, Low):
		return Low
	}
	return Enough
}

// Level is the number of watermarks that a disk has passed. Nodes send the number to each other.
type Level uint32

// The levels, from best to worst.
const (
	Enough Level = iota
	Low
	Full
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

// Guard holds what a node knows about its own disk and about the disks of the voters. Set the exported fields before
// the first call. It is safe for concurrent use.
type Guard struct {
	Dir       string // the data folder
	Reserve   Reserve
	Disk      func(dir string) (size, free uint64, err error) // nil turns the protection off
	Logger    *slog.Logger
	ShouldLog func(what string) bool // keeps a lasting problem from flooding the log

	own      atomic.Uint32 // the Level of this node's disk
	quorum   atomic.Uint32 // the best Level that a majority of the voters has
	voters   sync.Map      // node ID → Level, for the other voters that answer
	ballast  atomic.Uint64 // bytes in the ballast file
	refusals atomic.Uint64

	changing  sync.Mutex // held while the own level or the ballast file changes
	noBallast bool       // the file system cannot reserve blocks; guarded by changing
}

// OwnLevel returns the level of this node's disk.
func (g *Guard) OwnLevel() Level { return Level(g.own.Load()) }

// QuorumLevel returns the best level that a majority of the voters has.
func (g *Guard) QuorumLevel() Level { return Level(g.quorum.Load()) }

// Stats returns the bytes in the ballast file, and the number of writes refused so far.
func (g *Guard) Stats() (ballast, refusals uint64) { return g.ballast.Load(), g.refusals.Load() }

// NoteVoter records the level that a voter has reported.
func (g *Guard) NoteVoter(id string, level Level) { g.voters.Store(id, min(level, Full)) }

// ForgetVoter drops the level of a voter that does not answer, because it stores no writes.
func (g *Guard) ForgetVoter(id string) { g.voters.Delete(id) }

// VoterLevel returns the level of another voter, or false if that voter does not answer.
func (g *Guard) VoterLevel(id string) (Level, bool) {
	stored, _ := g.voters.Load(id)
	level, ok := stored.(Level)
	return level, ok
}

// reading is one reading of the file system that holds the data folder.
type reading struct {
	Reserve // fitted to the file system
	free    uint64
}

// readSpace reads the free space. It returns false if the protection is off or the reading fails.
func (g *Guard) readSpace() (reading, bool) {
	if g.Disk == nil || g.Reserve == (Reserve{}) {
		return reading{}, false
	}
	size, free, err := g.Disk(g.Dir)
	return reading{g.Reserve.fitTo(size), free}, err == nil && size > 0
}

// IsActive reports whether the protection is on and can read the disk.
func (g *Guard) IsActive() bool {
	_, ok := g.readSpace()
	return ok
}

// Run keeps the levels and the ballast file up to date until ctx ends. self is this node's ID.
func (g *Guard) Run(ctx context.Context, self string, voters func() []string) {
	for {
		g.UpdateOwnLevel(true)
		g.updateQuorumLevel(self, voters())
		select {
		case <-ctx.Done():
			return
		case <-tick.After(spaceEvery):
		}
	}
}

// UpdateOwnLevel judges this node's disk, and deletes the ballast at the second watermark. If allocate is
// set, it also creates a ballast that is missing.
func (g *Guard) UpdateOwnLevel(allocate bool) {
	g.changing.Lock()
	defer g.changing.Unlock()

	r, ok := g.readSpace()
	if !ok {
		return
	}
	if g.noBallast {
		r.Ballast = 0
	}

	have := ballastSize(g.Dir)
	before := g.OwnLevel()
	// The ballast counts as used even while it is deleted. Otherwise its deletion would end the level.
	room := int64(r.free) + int64(have) - int64(r.Ballast)
	level := r.levelFor(room, before)
	g.own.Store(uint32(level))

	want := r.Ballast &^ (ballastStep - 1)
	if level == Full || room < 0 {
		want = 0
	}
	if want < have || want > have && allocate {
		err := resizeBallast(g.Dir, want)
		have = ballastSize(g.Dir)
		switch {
		case errors.Is(err, errors.ErrUnsupported) || err == nil && have < want/2: // ZFS reports success
			g.noBallast = true
			g.Logger.Info("this file system cannot reserve space, so the node keeps no ballast file")
		case err != nil && g.ShouldLog("ballast"):
			g.Logger.Warn("the ballast file could not be changed", "error", err)
		}
	}
	g.ballast.Store(have)

	switch {
	case level == before:
	case level == Enough:
		g.Logger.Info("the disk has enough free space again, and this node accepts all writes", "free_bytes", r.free)
	default:
		g.Logger.Error(describeOwnLevel(level), "free_bytes", r.free, "data_dir", g.Dir)
	}
}

func describeOwnLevel(level Level) string {
	if level == Full {
		return "this node's disk is below storage.full_space: the node accepts no writes and gives up leadership; free some space"
	}
	return "this node's disk is below storage.low_space: the node accepts only expiry, revocations, membership changes and keys; free some space"
}

// updateQuorumLevel computes the best level that a majority of the voters has. One full disk among three
// therefore stops no writes, unless another voter is down.
func (g *Guard) updateQuorumLevel(self string, voters []string) {
	var levels []Level
	for _, id := range voters {
		if id == self {
			levels = append(levels, g.OwnLevel())
		} else if level, ok := g.VoterLevel(id); ok {
			levels = append(levels, level)
		}
	}
	g.voters.Range(func(id, _ any) bool {
		if !slices.Contains(voters, id.(string)) {
			g.voters.Delete(id)
		}
		return true
	})
	level := Enough // without a majority, writes fail for another reason
	if majority := len(voters)/2 + 1; len(levels) >= majority {
		slices.Sort(levels)
		level = levels[majority-1]
	}
	g.quorum.Store(uint32(level))
}

// Check returns an error that says which writes this node refuses for lack of disk space, or nil.
func (g *Guard) Check() error {
	own := g.OwnLevel()
	switch quorum := g.QuorumLevel(); {
	case quorum > own && quorum == Full:
		return errors.New("the disks of too many voters are below storage.full_space: the cluster accepts no writes; free some space there")
	case quorum > own:
		return errors.New("the disks of too many voters are below storage.low_space: the cluster accepts only expiry, revocations, membership changes and keys; free some space there")
	case own > Enough:
		return errors.New(describeOwnLevel(own))
	}
	return nil
}

// AdmitWrite returns an ErrNoSpace if c must not be proposed now. Only the proposing node decides. Apply
// never depends on free space, because all nodes must get the same result.
func (g *Guard) AdmitWrite(v *state.View, c command.Command) error {
	level := max(g.OwnLevel(), g.QuorumLevel())
	if level == Enough || level <= worstLevelFor(c) {
		return nil
	}
	if level == Low && isReplay(v, c) {
		return nil
	}
	return g.RefuseWrite()
}

// AdmitPasswordCheck returns an ErrNoSpace at the second watermark. Call it before a password is checked. Each
// wrong password adds a row, so strangers could otherwise use up the last free space.
func (g *Guard) AdmitPasswordCheck() error {
	if max(g.OwnLevel(), g.QuorumLevel()) < Full {
		return nil
	}
	return g.RefuseWrite()
}

// AdmitRestore returns an ErrNoSpace unless there is enough space for a restore to begin.
func (g *Guard) AdmitRestore() error {
	if g.Check() == nil {
		return nil
	}
	return g.RefuseWrite()
}

// RefuseWrite counts a refusal, and returns the ErrNoSpace that says whose disk is full.
func (g *Guard) RefuseWrite() error {
	g.refusals.Add(1)
	if g.OwnLevel() > g.QuorumLevel() {
		return spaceError{member.Refuse(member.Unavailable, "disk_full", "this node's disk is nearly full, nothing was changed; ask another node")}
	}
	return spaceError{member.Refuse(member.Unavailable, "disk_full", "the cluster's disks are nearly full, nothing was changed; an operator must free some space")}
}

// ErrNoRoom means that a node does not store a log entry or a snapshot, because the write could fail.
var ErrNoRoom = errors.New("the disk has too little free space to store this; free some space")

// CheckRoom returns ErrNoRoom unless the disk can take the given number of bytes and still has a quarter of
// the second watermark free. That rest is for the flushes and compactions of the state. A write that fails
// would stop the node, but a write that is refused can be repeated later.
func (g *Guard) CheckRoom(bytes uint64) error {
	r, ok := g.readSpace()
	if ok && r.free < r.Full && g.OwnLevel() != Full { // the disk has filled since the last reading
		g.UpdateOwnLevel(false)
		r, ok = g.readSpace()
	}
	if ok && r.free < bytes+r.Full/4 {
		return ErrNoRoom
	}
	return nil
}

// AdmitFromLeader decides whether this node stores the entries or the snapshot that the leader sends.
func (g *Guard) AdmitFromLeader(bytes uint64) error {
	err := g.CheckRoom(2 * bytes) // once in the log or the snapshot, and once in the state
	if err != nil && g.ShouldLog("room") {
		g.Logger.Error("this node's disk is too full to store the leader's data, so the node falls behind; free some space", "needed_bytes", 2*bytes)
	}
	return err
}

// Writer wraps the writer of a large file, so that it fails with ErrNoRoom before the disk is full.
func (g *Guard) Writer(to io.Writer) io.Writer { return roomWriter{to, g} }

type roomWriter struct {
	to    io.Writer
	guard *Guard
}

func (w roomWriter) Write(p []byte) (int, error) {
	if err := w.guard.CheckRoom(uint64(len(p))); err != nil {
		return 0, err
	}
	return w.to.Write(p)
}

// HasLessSpace reports whether a voter's disk has passed more watermarks than this node's disk.
func (g *Guard) HasLessSpace(id string) bool {
	level, _ := g.VoterLevel(id)
	return level > g.OwnLevel()
}
