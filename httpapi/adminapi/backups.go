package adminapi

import (
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Backup describes a running or recent backup or restore on a node.
type Backup struct {
	Node    string `json:"node_id,omitempty"`
	ID      uint64 `json:"id"`    // per-node counter that restarts with the process
	Kind    string `json:"kind"`  // save, restore
	State   string `json:"state"` // running, done, failed
	BeganAt int64  `json:"began_at"`
	EndedAt int64  `json:"ended_at,omitempty"`
	Bytes   int64  `json:"bytes"`           // sent or received so far
	Size    int64  `json:"size,omitempty"`  // total bytes, if known in advance
	Epoch   uint64 `json:"epoch,omitempty"` // the new epoch after a restore
	Error   string `json:"error,omitempty"`
}

// maxBackupHistory limits the backups that a node reports. Running backups are never dropped from the list.
const maxBackupHistory = 5

// Backups tracks a node's running and recent backups and restores, so that operators can check on them later.
// It lives in memory, because a restore replaces the state. The zero value is empty. It is safe for
// concurrent use.
type Backups struct {
	mu   sync.Mutex
	last uint64
	all  []*Backup // oldest first
}

// List returns a copy of the tracked backups and restores, oldest first.
func (b *Backups) List() []Backup {
	b.mu.Lock()
	defer b.mu.Unlock()
	out := make([]Backup, len(b.all))
	for i, backup := range b.all {
		out[i] = *backup
	}
	return out
}

func (b *Backups) beginTransfer(kind string, size int64, now time.Time) *backupTransfer {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.last++
	p := &backupTransfer{owner: b, backup: &Backup{ID: b.last, Kind: kind, State: "running", BeganAt: now.Unix(), Size: max(size, 0)}}
	b.all = append(b.all, p.backup)
	for i := 0; len(b.all) > maxBackupHistory && i < len(b.all); {
		if b.all[i].State == "running" {
			i++
		} else {
			b.all = slices.Delete(b.all, i, i+1)
		}
	}
	return p
}

// backupTransfer wraps the stream of a running backup or restore and counts its bytes.
type backupTransfer struct {
	owner  *Backups
	backup *Backup
	to     io.Writer
	from   io.Reader
}

// Write forwards backup data and counts it.
func (p *backupTransfer) Write(b []byte) (int, error) {
	n, err := p.to.Write(b)
	p.addBytes(n)
	return n, err
}

// Read reads from the backup that is being restored and counts the bytes.
func (p *backupTransfer) Read(b []byte) (int, error) {
	n, err := p.from.Read(b)
	p.addBytes(n)
	return n, err
}

func (p *backupTransfer) addBytes(n int) {
	p.owner.mu.Lock()
	defer p.owner.mu.Unlock()
	p.backup.Bytes += int64(n)
}

// recordResult marks a backup or restore as done, or as failed if err is not nil. On success it also records
// epoch, the number that increases with each restore of the cluster.
func (p *backupTransfer) recordResult(err error, epoch uint64, now time.Time) {
	p.owner.mu.Lock()
	defer p.owner.mu.Unlock()

	p.backup.EndedAt = now.Unix()
	if err == nil {
		p.backup.State = "done"
		p.backup.Epoch = epoch
		return
	}

	p.backup.State = "failed"
	p.backup.Error = describeFailure(err).Detail
}

// failure is the part of a problem document that describes an error outside a response of its own.
type failure struct {
	Status int    `json:"status"`
	Code   string `json:"code"`
	Detail string `json:"detail"`
}

func describeFailure(err error) failure {
	mapped := access.MapError(err)
	if problem, ok := httpapi.AsProblem(mapped); ok {
		return failure(problem)
	}
	refusal, ok := errors.AsType[*oauth.Error](mapped)
	switch {
	case ok:
	case errors.Is(err, io.ErrClosedPipe):
		refusal = oauth.ServerError.With("the caller disconnected before the transfer finished")
	default:
		refusal = oauth.ServerError.With("internal error; see the node's log")
	}
	return failure{refusal.Status(), string(refusal.Code()), refusal.Description()}
}
