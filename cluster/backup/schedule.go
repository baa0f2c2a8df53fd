package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// After a failure, the pause doubles from firstRetry up to lastRetry.
const (
	firstRetry = 5 * time.Second
	lastRetry  = 15 * time.Minute
)

// stallLimit ends a backup that makes no progress. One that does may take any time.
const stallLimit = 30 * time.Minute

var errStalled = fmt.Errorf("nothing was stored or read back for %s", stallLimit)

// Schedule stores one backup in each period. The last one is recorded in the replicated state, so a new or
// restarted leader neither repeats nor skips it. All fields are required.
type Schedule struct {
	// Folder is called for each attempt, so that new credentials need no restart.
	Folder func() (Location, error)
	Every  time.Duration // periods begin at multiples of it, so daily ones at midnight UTC
	Keep   int           // see Location.Prune

	Node     string // this node's ID
	View     func() *state.View
	Propose  command.Propose
	Snapshot func(ctx context.Context, w io.Writer) (fsm.Header, error)
	Now      func() time.Time
	Log      *slog.Logger

	to      Location
	pause   time.Duration
	triedAt time.Time
	failure atomic.Pointer[failure]
}

// failure is the error of an attempt. It matters until any leader records another backup.
type failure struct {
	err   error
	after int64 // the time of the last backup then
}

// Run stores a backup if one is due. The leader calls it often, but never concurrently.
func (s *Schedule) Run(ctx context.Context) error {
	if !s.isDue() || s.Now().Sub(s.triedAt).Abs() < s.pause {
		return nil
	}

	err := s.store(ctx)
	if err == nil || ctx.Err() != nil {
		s.pause = 0
		return err
	}

	s.triedAt = s.Now()
	s.pause = min(max(2*s.pause, firstRetry), lastRetry, s.Every)
	s.failure.Store(&failure{err, s.last().TakenAt.UnixMilli()})
	return err
}

// Err returns why the last attempt at this node failed, or that a whole period has passed without a backup. It may
// run concurrently with Run.
func (s *Schedule) Err() error {
	last := s.last()
	if f := s.failure.Load(); f != nil && f.after == last.TakenAt.UnixMilli() {
		return fmt.Errorf("the scheduled backup has failed: %w", f.err)
	}
	if s.Now().Sub(last.TakenAt) > 2*s.Every {
		return fmt.Errorf("no scheduled backup was stored since %s; the leader's status says why", last.TakenAt.Format(time.RFC3339))
	}
	return nil
}

// last returns the last scheduled backup. Before the first, it has the time of the cluster's creation.
func (s *Schedule) last() Backup {
	cluster := s.View().Cluster()
	at := cluster.GetCreatedAt()
	record := cluster.GetLastScheduledBackup()
	if record != nil {
		at = record.GetTakenAt()
	}
	return Backup{Cluster: cluster.GetId(), TakenAt: time.UnixMilli(at).UTC(), Location: record.GetLocation()}
}

// isDue reports whether this period lacks a backup in this folder. So a new folder is tried at once.
func (s *Schedule) isDue() bool {
	if s.to.store == nil {
		var err error
		if s.to, err = s.Folder(); err != nil {
			return true // the attempt reports it
		}
	}
	last := s.last()
	return last.Location != s.to.store.locate(last.name()) || !last.TakenAt.Truncate(s.Every).Equal(s.Now().Truncate(s.Every))
}

func (s *Schedule) store(ctx context.Context) error {
	to, err := s.Folder()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(stallLimit, func() { cancel(errStalled) })
	defer stall.Stop()

	saved, err := s.save(ctx, to, timerReset{stall})
	if err != nil {
		return err
	}
	// The record comes before the pruning. Otherwise, retries could replace the whole history within minutes.
	record := &state.StoredBackup{TakenAt: saved.TakenAt.UnixMilli(), Location: saved.Location, Bytes: saved.Bytes, Node: s.Node}
	if err := s.Propose.Commit(ctx, &command.RecordBackup{Backup: record}); err != nil {
		return fmt.Errorf("%s is stored, but not recorded: %w", saved.Location, err)
	}
	s.Log.Info("a backup was stored and verified", "location", saved.Location, "bytes", saved.Bytes)
	if _, err := runUntilDone(ctx, func() (int, error) { return to.Prune(ctx, saved, s.Keep) }); err != nil {
		return fmt.Errorf("it is stored, but old ones remain: %w", err)
	}
	return nil
}

// save streams a snapshot to its location, so it needs no room in the data folder.
func (s *Schedule) save(ctx context.Context, to Location, progress io.Writer) (Backup, error) {
	out, in := io.Pipe()
	written := make(chan error, 1)
	go func() {
		_, err := s.Snapshot(ctx, in)
		_ = in.CloseWithError(err)
		written <- err
	}()
	watch := func(r io.Reader, _ int64) io.Reader { return io.TeeReader(r, progress) }
	saved, err := runUntilDone(ctx, func() (Backup, error) { return to.SaveWatched(ctx, watch(out, 0), watch) })
	_ = out.Close()
	if cause := <-written; cause != nil && !errors.Is(cause, io.ErrClosedPipe) {
		return Backup{}, fmt.Errorf("take a snapshot: %w", cause)
	}
	return saved, err
}

// timerReset starts the stallLimit anew with each write.
type timerReset struct{ timer *time.Timer }

func (t timerReset) Write(p []byte) (int, error) {
	t.timer.Reset(stallLimit)
	return len(p), nil
}

// runUntilDone runs work, but leaves it behind shortly after ctx ends. A dead network file system blocks for ever,
// and a node can neither stop nor lead again until the jobs of its last term have returned.
func runUntilDone[T any](ctx context.Context, work func() (T, error)) (T, error) {
	var value, none T
	done := make(chan error, 1)
	go func() {
		var err error
		value, err = work()
		done <- err
	}()
	select {
	case err := <-done:
		return value, err
	case <-ctx.Done():
	}
	select {
	case <-done: //nolint:errcheck // the error of ctx says why it ended
	case <-time.After(time.Second):
	}
	return none, context.Cause(ctx)
}
