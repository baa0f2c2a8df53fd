package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/logstore"
	"github.com/keyraft/keyraft/cluster/snapshots"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/storage"
)

// CheckDataFolder returns an error if this build must not write to dir. It changes no file.
//
// It refuses a folder in another format. It also refuses a node's data without a readable node.json.
// Such a folder must never get a new identity, because its data belongs to the old cluster.
func CheckDataFolder(dir string) error {
	raw, err := os.ReadFile(filepath.Join(dir, identityFile))
	switch {
	case err == nil:
		id := &identity{}
		if err := parseIdentity(raw, id); err != nil {
			return identityError(dir, err)
		}
		return id.checkFormat(dir)
	case !errors.Is(err, os.ErrNotExist):
		return fmt.Errorf("read this node's identity: %w", err)
	case hasAny(dir, logFile, stateDir, snapshotsDir, rejoinFile):
		return identityError(dir, fmt.Errorf("it holds a node's data, but %s is missing", identityFile))
	}
	return nil
}

func identityError(dir string, cause error) error {
	return fmt.Errorf("this node cannot continue with its data folder: %w; put %s back from a copy, or move %s away and then either join again ('keyraft operator remove ID', 'keyraft operator join-token') or, if no other node has the data, restore a backup into a new cluster ('keyraft operator snapshot restore FILE --foreign --replace')",
		cause, identityFile, dir)
}

// hasAny reports whether dir contains one of the names. An empty file or folder does not count.
func hasAny(dir string, names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		info, err := os.Stat(filepath.Join(dir, name))
		if err != nil || !info.IsDir() {
			return err == nil && info.Size() > 0
		}
		entries, err := os.ReadDir(filepath.Join(dir, name))
		return err != nil || len(entries) > 0
	})
}

// checkLogFile keeps a node that has lost its log from voting as if it had never acknowledged anything. Call
// it only for an identity that an earlier start has stored.
func (d *folder) checkLogFile() error {
	dir := d.cfg.DataDir
	switch {
	case hasAny(dir, logFile, rejoinFile, bootstrapFile):
		return nil
	case d.id.IntroducerID == "" || hasAny(dir, stateDir, snapshotsDir):
		return d.dataFolderError("the raft log %s is missing or empty", logFile)
	}
	// The first start may have ended right after the join. There is nothing to set aside.
	return (&rejoinPlan{Reason: "the data folder holds only the node's identity", Moved: true, LogEnd: unknownLogEnd()}).save(dir)
}

// isDamage reports whether an error from opening a store means that its files are damaged or missing. Other
// errors come from the machine or the binary, and setting data aside would not help.
func isDamage(err error) bool {
	if storage.IsDamaged(err) {
		return true
	}
	var errno syscall.Errno
	return !logstore.IsLocked(err) && !errors.Is(err, command.ErrNewer) && !errors.Is(err, storage.ErrBroken) &&
		(!errors.As(err, &errno) || errno == syscall.ENOENT)
}

// ExplainDiskError adds the next step to an error that a full, failing or forbidden disk has caused in the
// data folder dir. It returns other errors unchanged.
func ExplainDiskError(dir string, err error) error {
	switch {
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return fmt.Errorf("the disk of the data folder %s is full: %w; free some space without deleting the node's files, then start the node again", dir, err)
	case errors.Is(err, syscall.EIO):
		return fmt.Errorf("the disk of the data folder %s has failed: %w; check the disk and the kernel log, then start the node again", dir, err)
	case errors.Is(err, syscall.EROFS):
		return fmt.Errorf("the data folder %s is on a read-only file system: %w; mount it for writing, then start the node again", dir, err)
	}
	return err
}

// openCheckedStores opens the stores and verifies the whole log. If files are damaged, the error names the
// command that helps.
func (n *Node) openCheckedStores() error {
	if err := n.integrity.resumeRejoin(); err != nil {
		return err
	}

	if err := n.openStores(false); err != nil {
		return n.explainDamage(err)
	}
	if err := n.folder.store.Verify(); err != nil {
		return n.explainDamage(err)
	}
	return nil
}

// explainDamage turns damage into an error that says what to do with the data folder. Other errors stay as they are.
func (n *Node) explainDamage(err error) error {
	if !isDamage(err) {
		return err
	}
	cause, _, _ := strings.Cut(err.Error(), "\n") // closing a broken store repeats the cause
	return n.dataFolderError("%s", strings.Replace(cause, storage.ErrBroken.Error()+": ", "", 1))
}

// claimFolder marks the log as this node's, and deletes what a crash has left. It refuses the log of another
// node.
func (d *folder) claimFolder() error {
	err := d.store.Claim(d.id.owner())
	if err != nil && isDamage(err) {
		return d.dataFolderError("%v", err)
	}
	if err != nil {
		return err
	}
	return d.removeLeftovers()
}

// folderFacts describes which parts of a stopped node's data are intact.
type folderFacts struct {
	vote       logstore.Vote // zero if it cannot be read
	logEnd     logPosition   // the newest entry in log, snapshots or state; unknownLogEnd if the log is damaged
	replayable bool          // the log and a snapshot are intact, and together they cover every entry
	stateOpens bool
	members    int // in the state
}

// inspectFolder reads the data folder of a stopped node. Damage is a result, not an error.
func inspectFolder(dir string) (folderFacts, error) {
	found := folderFacts{logEnd: unknownLogEnd()}
	if hasAny(dir, logFile) {
		if err := found.readLog(dir); err != nil && !isDamage(err) {
			return found, err
		}
	}

	if !hasAny(dir, stateDir) {
		return found, nil
	}
	f, err := fsm.Open(fsm.Config{
		Dir: filepath.Join(dir, stateDir), Storage: storage.Options{ReadOnly: true}, Halt: func(error) {}, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		if isDamage(err) {
			return found, nil
		}
		return found, err
	}

	found.stateOpens = true
	found.raiseLogEnd(f.View().Applied().Term, f.View().Index())
	for _, row := range f.View().Nodes() {
		if !row.GetRemoved() {
			found.members++
		}
	}
	_ = f.Kill() // nothing was written; damage that shows only now changes nothing
	return found, nil
}

func (f *folderFacts) raiseLogEnd(term, index uint64) {
	if p := (logPosition{Term: term, Index: index}); f.logEnd.isBefore(p) {
		f.logEnd = p
	}
}

func (f *folderFacts) readLog(dir string) error {
	store, err := logstore.Open(filepath.Join(dir, logFile), logstore.Options{})
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }() // only read

	id, err := readIdentity(dir)
	if err != nil {
		return err
	}
	if err := store.CheckOwner(id.owner()); err != nil {
		return err
	}
	if f.vote, err = store.ReadVote(); err != nil {
		return err
	}
	if err := store.Verify(); err != nil {
		return err
	}

	span, err := store.Stats()
	if err != nil {
		return err
	}
	var last raft.Log
	if span.LastIndex > 0 {
		if err := store.LogStore().GetLog(span.LastIndex, &last); err != nil {
			return err
		}
	}

	snaps := snapshots.New(snapshots.Config{Dir: filepath.Join(dir, snapshotsDir), ClusterID: id.ClusterID})
	all, err := snaps.List()
	if err != nil {
		return err
	}

	f.logEnd = logPosition{Term: last.Term, Index: last.Index}
	f.replayable = span.FirstIndex == 1
	for _, meta := range all {
		f.raiseLogEnd(meta.Term, meta.Index)
		f.replayable = f.replayable || span.FirstIndex <= meta.Index+1 && snaps.Verify(context.Background(), meta.ID, nil) == nil
	}
	return nil
}

// RepairResult describes what RepairFolder has done.
type RepairResult struct {
	NodeID   string `json:"node_id"`
	SetAside string `json:"set_aside"` // the folder that now holds the old files
	Next     string `json:"next"`      // what the operator must do, and what happens then
}

// RepairFolder prepares the data folder of a stopped node for a start after damage. It deletes nothing.
//
// If only the state is damaged, RepairFolder sets the state aside, and the next start rebuilds it from the
// node's own snapshot and log. Otherwise RepairFolder sets all data aside, and the next start fetches the
// data from the leader. It fails if the node would need other nodes but is its cluster's only member.
func RepairFolder(dir string) (RepairResult, error) {
	if err := CheckDataFolder(dir); err != nil {
		return RepairResult{}, err
	}
	id, err := readIdentity(dir)
	if err != nil {
		return RepairResult{}, fmt.Errorf("%s holds no node's data: %w", dir, err)
	}
	out := RepairResult{NodeID: id.NodeID}
	folder, err := repairFolder(dir, &out)
	if err != nil {
		return RepairResult{}, ExplainDiskError(dir, err)
	}
	out.SetAside = filepath.Join(dir, setAsideDir, folder)
	return out, nil
}

func repairFolder(dir string, out *RepairResult) (folder string, err error) {
	found, err := inspectFolder(dir)
	if err != nil {
		return "", err
	}
	earlier, err := loadRejoinPlan(dir)
	if err != nil {
		return "", err
	}

	others, known := readPeersFile(dir)
	alone := len(others) == 0 && (found.members == 1 || known && found.members == 0)
	canRebuild := earlier == nil && found.replayable
	if canRebuild && (alone || !found.stateOpens) {
		out.Next = "start the node; it rebuilds its state from its own snapshot and log"
		if folder, err = newSetAsideFolder(dir); err != nil {
			return "", err
		}
		return folder, moveAside(dir, folder, stateDir)
	}
	if alone {
		return "", errors.New("nothing was changed: the log or the snapshot is damaged, and this node is its cluster's only member; move the folder away, create a new cluster and run 'keyraft operator snapshot restore FILE --foreign --replace' with a backup")
	}

	out.Next = "start the node while a majority of the voters runs; it fetches its data from the leader"
	plan := &rejoinPlan{Reason: "an operator ran 'keyraft operator repair'"}
	if earlier != nil {
		plan = earlier
	}
	if plan.Moved && hasAny(dir, logFile, stateDir) { // the data that was fetched since is damaged too
		plan.Moved = false
		plan.Folder = ""
	}
	err = plan.setDataAside(dir)
	return plan.Folder, err
}
