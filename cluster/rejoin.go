package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/logstore"
	"github.com/keyraft/keyraft/storage"
)

// ErrRejoin is wrapped by the error that Config.Fatal receives when this node's data differs from the
// cluster's. Close the node and start it again. The start sets the data aside and fetches the cluster's data.
var ErrRejoin = errors.New("this node stops serving, sets its data aside and will join again from the other nodes")

// Names in the data folder.
const (
	logFile      = "raft.db"
	stateDir     = "state"
	snapshotsDir = "snapshots"
	rejoinFile   = "rejoin.json" // a rejoinPlan
	setAsideDir  = "set-aside"   // one folder for each time that data was set aside
)

// maxSetAside limits the folders in setAsideDir, so that a node that differs again and again cannot fill its
// disk. Keyraft never deletes these folders, because they may hold the only copy of acknowledged writes.
const maxSetAside = 3

// rejoinPlan is stored from the decision to rejoin until the node has caught up (ADR 17). Each step can be
// repeated after a crash.
type rejoinPlan struct {
	Reason string `json:"reason"`
	Folder string `json:"folder,omitempty"` // in setAsideDir; once set, Vote and LogEnd are final
	Moved  bool   `json:"moved,omitempty"`  // the old data is in Folder

	Vote logstore.Vote `json:"vote"`
	// LogEnd is the end of the old log. Until the node has caught up, it votes only for candidates whose log
	// is at least as new. Otherwise it could elect a leader that lacks entries which this node acknowledged.
	LogEnd logPosition `json:"log_end"`
}

// logPosition identifies an entry of the Raft log.
type logPosition struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// unknownLogEnd excludes every candidate.
func unknownLogEnd() logPosition { return logPosition{Term: math.MaxUint64} }

func (p logPosition) isBefore(other logPosition) bool {
	return p.Term < other.Term || p.Term == other.Term && p.Index < other.Index
}

func (p *rejoinPlan) save(dir string) error {
	raw, err := json.MarshalIndent(p, "", "  ")
	if err != nil {
		return err
	}
	return storage.WriteFile(filepath.Join(dir, rejoinFile), raw)
}

// loadRejoinPlan returns the stored plan, or nil if there is none. A damaged plan starts anew.
func loadRejoinPlan(dir string) (*rejoinPlan, error) {
	raw, err := os.ReadFile(filepath.Join(dir, rejoinFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	p := &rejoinPlan{}
	if json.Unmarshal(raw, p) != nil {
		return &rejoinPlan{Reason: rejoinFile + " was damaged", LogEnd: unknownLogEnd()}, nil
	}
	return p, nil
}

// stopToRejoin stops all serving for good, records the decision for the next start and calls Config.Fatal.
// It does not block. It returns an error that wraps ErrStale.
func (in *integrity) stopToRejoin(format string, args ...any) error {
	return in.stopWithPlan(&rejoinPlan{Reason: fmt.Sprintf(format, args...)})
}

// stopWithPlan is stopToRejoin for a plan that holds more than the reason.
func (in *integrity) stopWithPlan(plan *rejoinPlan) error {
	reason := plan.Reason
	stale := fmt.Errorf("%w: %s", ErrStale, reason)
	if in.chains.stopped.CompareAndSwap(nil, &stale) {
		in.spawnTracked(func() {
			in.planning.Lock()
			defer in.planning.Unlock()
			if err := plan.save(in.cfg.DataDir); err != nil {
				in.cfg.Fatal(in.dataFolderError("%s (%v)", reason, err))
				return
			}
			in.cfg.Fatal(fmt.Errorf("%w: %s", ErrRejoin, reason))
		})
	}
	return stale
}

// setDataAside moves the log, the snapshots and the state into a new folder below setAsideDir. It first
// copies the vote and the end of the log into the plan.
func (p *rejoinPlan) setDataAside(dir string) error {
	if p.Moved {
		return nil
	}
	if p.Folder == "" {
		found, err := inspectFolder(dir)
		if err != nil {
			return err
		}
		p.Vote = found.vote
		if p.LogEnd.isBefore(found.logEnd) {
			p.LogEnd = found.logEnd
		}
		if p.Folder, err = newSetAsideFolder(dir); err != nil {
			return err
		}
		if err := p.save(dir); err != nil {
			return err
		}
	}
	if err := moveAside(dir, p.Folder, stateDir, snapshotsDir, logFile, logFile+logstore.StampSuffix); err != nil {
		return err
	}
	p.Moved = true
	return p.save(dir)
}

// newSetAsideFolder creates a folder below setAsideDir and returns its name. The folder gets a copy of
// node.json, which RescueData needs.
func newSetAsideFolder(dir string) (string, error) {
	base := filepath.Join(dir, setAsideDir)
	if count := countSetAside(dir); count >= maxSetAside {
		return "", fmt.Errorf("this node must set its data aside, but has done so %d times before: find the cause, move the folders out of %s, and try again", count, base)
	}

	if err := os.MkdirAll(base, 0o700); err != nil {
		return "", err
	}
	to, err := os.MkdirTemp(base, time.Now().UTC().Format("20060102T150405Z-"))
	if err != nil {
		return "", err
	}

	id, err := os.ReadFile(filepath.Join(dir, identityFile))
	if err != nil {
		return "", errors.Join(err, os.RemoveAll(to)) // it holds no data yet
	}
	if err := errors.Join(storage.WriteFile(filepath.Join(to, identityFile), id), storage.SyncDir(base)); err != nil {
		return "", errors.Join(err, os.RemoveAll(to))
	}
	return filepath.Base(to), nil
}

// countSetAside returns the number of folders in setAsideDir.
func countSetAside(dir string) int {
	entries, _ := os.ReadDir(filepath.Join(dir, setAsideDir)) // usually missing
	return len(entries)
}

// moveAside durably moves the named files of the data folder, if they exist, into a folder below setAsideDir.
func moveAside(dir, folder string, names ...string) error {
	to := filepath.Join(dir, setAsideDir, folder)
	if err := os.MkdirAll(to, 0o700); err != nil {
		return err
	}
	for _, name := range names {
		if err := os.Rename(filepath.Join(dir, name), filepath.Join(to, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("set %s aside: %w", name, err)
		}
	}
	return errors.Join(storage.SyncDir(to), storage.SyncDir(dir))
}

// resumeRejoin carries out a stored plan before the stores are opened.
func (in *integrity) resumeRejoin() error {
	plan, err := loadRejoinPlan(in.cfg.DataDir)
	if err != nil || plan == nil {
		return err
	}
	if err := plan.setDataAside(in.cfg.DataDir); err != nil {
		return err
	}
	in.rejoining.Store(plan)
	log := in.log
	if plan.Folder != "" {
		log = log.With("old_data", filepath.Join(in.cfg.DataDir, setAsideDir, plan.Folder))
	}
	log.Warn("this node fetches its data from the other nodes", "reason", plan.Reason)
	return nil
}

// prepareRejoin gives the new log the old vote, and keeps a rejoining node from starting an election. While
// the node replays old entries, it can believe that it is the only voter.
func (in *integrity) prepareRejoin(config *raft.Config) error {
	plan := in.rejoining.Load()
	if plan == nil {
		return nil
	}
	const never = 365 * 24 * time.Hour
	config.HeartbeatTimeout = never
	config.ElectionTimeout = never
	have, err := in.folder.store.ReadVote()
	if err != nil || have.Term >= plan.Vote.Term {
		return err
	}
	return in.folder.store.WriteVote(plan.Vote)
}

// mayVoteFor reports whether this node may consider a candidate whose log ends at the given entry.
func (in *integrity) mayVoteFor(lastTerm, lastIndex uint64) bool {
	plan := in.rejoining.Load()
	return plan == nil || !logPosition{Term: lastTerm, Index: lastIndex}.isBefore(plan.LogEnd)
}

// rejoinLeaderTimeout returns the heartbeat timeout while this node rejoins, and 0 otherwise. prepareRejoin has
// switched raft's own timeout off, so raft alone would stay loyal to a dead leader.
func (in *integrity) rejoinLeaderTimeout() time.Duration {
	if in.rejoining.Load() == nil {
		return 0
	}
	return in.cfg.HeartbeatTimeout
}

// finishRejoin waits until the leader has confirmed this node's new data. The node then votes and stands for
// election as usual.
func (in *integrity) finishRejoin(ctx context.Context) {
	if in.rejoining.Load() == nil {
		return
	}
	for in.progress.confirmedAt.Load() == 0 || in.chains.Err() != nil {
		if !restFor(ctx, retryPause) {
			return
		}
	}
	in.planning.Lock()
	defer in.planning.Unlock()
	if in.chains.stopped.Load() != nil {
		return // the file holds a new plan
	}
	timeouts := in.group.raft.ReloadableConfig()
	timeouts.HeartbeatTimeout = in.cfg.HeartbeatTimeout
	timeouts.ElectionTimeout = in.cfg.ElectionTimeout
	err := errors.Join(os.RemoveAll(filepath.Join(in.cfg.DataDir, rejoinFile)), storage.SyncDir(in.cfg.DataDir),
		in.group.raft.ReloadConfig(timeouts))
	if err != nil {
		in.cfg.Fatal(fmt.Errorf("finish rejoining the cluster: %w; check the disk, then start the node again", err))
		return
	}
	in.rejoining.Store(nil)
	in.log.Info("this node has rejoined the cluster", "index", in.fsm.View().Index())
}

// checkOwnData returns an error that wraps ErrStale if this node's data or its place in the cluster is in
// question.
func (n *Node) checkOwnData() error {
	if err := n.integrity.chains.Err(); err != nil {
		return err
	}
	if damage := n.scrubber.damage.Load(); damage != nil {
		return *damage
	}
	if refusal := n.group.addrs.refusal.Load(); refusal != nil && n.reader.checkConfirmed() != nil {
		return fmt.Errorf("%w: %s", ErrStale, refusal.Reason)
	}
	if n.integrity.rejoining.Load() != nil {
		return fmt.Errorf("%w: it fetches all its data from the leader (applied index %d)", ErrStale, n.fsm.View().Index())
	}
	return nil
}
