package backup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/storage"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

const day = 24 * time.Hour

// world is a node with a clock and a folder of backups.
type world struct {
	t    *testing.T
	node *testnode.Node
	now  time.Time
	dir  string
	to   Location
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, node: testnode.New(t, testnode.Options{}), dir: t.TempDir()}
	w.now = w.node.Now().Truncate(day)
	w.to = Location{store: folder(w.dir)}
	return w
}

func (w *world) writeSnapshot(_ context.Context, to io.Writer) (fsm.Header, error) {
	s, err := w.node.FSM.Snapshot(w.now.UnixMilli())
	if err != nil {
		return fsm.Header{}, err
	}
	defer s.Release()
	_, err = s.WriteTo(to)
	return s.Header, err
}

func (w *world) snapshot() []byte {
	var b bytes.Buffer
	_, err := w.writeSnapshot(w.t.Context(), &b)
	require.NoError(w.t, err)
	return b.Bytes()
}

func (w *world) saveAfter(d time.Duration) Backup {
	w.now = w.now.Add(d)
	saved, err := w.to.Save(w.t.Context(), bytes.NewReader(w.snapshot()))
	require.NoError(w.t, err)
	return saved
}

func (w *world) files() []string {
	files, err := w.to.store.list(w.t.Context())
	require.NoError(w.t, err)
	return slices.Sorted(maps.Keys(files))
}

// newLeader returns the schedule of a process that has just started.
func (w *world) newLeader(keep int) *Schedule {
	return &Schedule{
		Folder: func() (Location, error) { return w.to, nil }, Every: day, Keep: keep, Node: "n1", View: w.node.LocalView,
		Propose: w.node.Propose, Snapshot: w.writeSnapshot, Now: func() time.Time { return w.now }, Log: slog.New(slog.DiscardHandler),
	}
}

// faultyStore lets a test intercept what is written.
type faultyStore struct {
	store
	change func(io.Reader) (io.Reader, error)
}

func (f faultyStore) put(ctx context.Context, name string, r io.Reader) error {
	r, err := f.change(r)
	if err != nil {
		return err
	}
	return f.store.put(ctx, name, r)
}

func TestDamagedStreamKeepsTheFileThatItWouldReplace(t *testing.T) {
	w := newWorld(t)
	w.to.file = "a.snap"
	saved := w.saveAfter(0)
	whole := w.snapshot()
	for _, damaged := range [][]byte{nil, whole[:len(whole)-1], append(slices.Clone(whole), 0)} {
		_, err := w.to.Save(t.Context(), bytes.NewReader(damaged))
		assert.ErrorIs(t, err, fsm.ErrSnapshot)
		kept, err := os.ReadFile(saved.Location)
		require.NoError(t, err)
		assert.Equal(t, whole, kept)
		assert.Equal(t, []string{"a.snap"}, w.files())
	}
}

func TestPruneRemovesOnlyEarlierBackupsOfTheSameCluster(t *testing.T) {
	w := newWorld(t)
	oldest := w.saveAfter(0)
	other := Backup{Cluster: strings.Repeat("x", len(oldest.Cluster)), TakenAt: oldest.TakenAt}
	foreign := map[string][]byte{
		"before-upgrade.snap": w.snapshot(),
		oldest.name() + ".gz": w.snapshot(),
		other.name():          bytes.Replace(w.snapshot(), []byte(oldest.Cluster), []byte(other.Cluster), 1),
		"." + other.name() + storage.PartialMark + "1":                             nil,
		Backup{Cluster: oldest.Cluster, TakenAt: w.now.Add(36 * time.Hour)}.name(): []byte("only its name is right"),
	}
	for name, content := range foreign {
		require.NoError(t, os.WriteFile(filepath.Join(w.dir, name), content, 0o600))
	}
	require.NoError(t, os.WriteFile(filepath.Join(w.dir, "."+oldest.name()+storage.PartialMark+"1"), nil, 0o600))
	previous := w.saveAfter(day)
	fromTheFuture := w.saveAfter(100 * day)
	newest := w.saveAfter(-99 * day)

	removed, err := w.to.Prune(t.Context(), newest, 0)
	require.NoError(t, err)
	assert.Zero(t, removed)
	removed, err = w.to.Prune(t.Context(), newest, 2)
	require.NoError(t, err)
	assert.Equal(t, 1, removed)
	assert.ElementsMatch(t, slices.AppendSeq([]string{previous.name(), newest.name(), fromTheFuture.name()}, maps.Keys(foreign)), w.files())
}

func TestEachPeriodGetsOneBackupWhoeverLeads(t *testing.T) {
	w := newWorld(t)
	for _, step := range []struct {
		after time.Duration
		files int
	}{{time.Hour, 1}, {22 * time.Hour, 1}, {time.Hour, 2}, {time.Second, 2}, {10 * day, 3}, {day, 3}} {
		w.now = w.now.Add(step.after)
		require.NoError(t, w.newLeader(3).Run(t.Context()))
		assert.Len(t, w.files(), step.files, "after %s", step.after)
	}
	w.to = Location{store: folder(t.TempDir())}
	require.NoError(t, w.newLeader(3).Run(t.Context()))
	assert.Len(t, w.files(), 1, "a new folder gets a backup at once")
	w.now = w.now.Add(3 * day)
	assert.ErrorContains(t, w.newLeader(3).Err(), "no scheduled backup was stored since")
}

func TestFailedBackupRemovesNothingAndIsRetried(t *testing.T) {
	for want, fault := range map[string]func(io.Reader) (io.Reader, error){
		"the disk is full": func(io.Reader) (io.Reader, error) { return nil, errors.New("the disk is full") },
		"checksum differs": func(r io.Reader) (io.Reader, error) {
			all, err := io.ReadAll(r)
			all[len(all)-1]++
			return bytes.NewReader(all), err
		},
	} {
		w := newWorld(t)
		leader := w.newLeader(1)
		require.NoError(t, leader.Run(t.Context()))
		before, recorded := w.files(), leader.last()

		w.now = w.now.Add(day)
		w.to.store = faultyStore{w.to.store, fault}
		assert.ErrorContains(t, leader.Run(t.Context()), want)
		assert.NoError(t, leader.Run(t.Context()), "it pauses")
		assert.ErrorContains(t, leader.Err(), want)
		assert.Equal(t, before, w.files())
		assert.Equal(t, recorded, leader.last())

		w.now = w.now.Add(firstRetry)
		w.to.store = folder(w.dir)
		require.NoError(t, leader.Run(t.Context()))
		assert.NoError(t, leader.Err())
		assert.NotContains(t, w.files(), before[0])
	}
}

func TestUnrecordedBackupPushesNoOtherOut(t *testing.T) {
	w := newWorld(t)
	old := w.saveAfter(0)
	w.now = w.now.Add(day)
	leader := w.newLeader(1)
	leader.Propose = func(context.Context, command.Command) (command.Result, error) {
		return command.Result{}, command.ErrUnavailable
	}
	assert.ErrorIs(t, leader.Run(t.Context()), command.ErrUnavailable)
	assert.Contains(t, w.files(), old.name())
}

func TestHangingFolderDoesNotOutlastTheTerm(t *testing.T) {
	w := newWorld(t)
	term, endTerm := context.WithCancel(t.Context())
	defer endTerm()
	w.to.store = faultyStore{w.to.store, func(io.Reader) (io.Reader, error) {
		endTerm()
		<-t.Context().Done()
		return nil, os.ErrClosed
	}}
	assert.ErrorIs(t, w.newLeader(1).Run(term), context.Canceled)
}

var badLocations = []string{
	"gs://bucket/secret", "s3:/bucket", "s3://", "s3://id:secret@bucket", "s3://host:9000/bucket", "s3://bucket?key=secret",
	"s3://bucket?endpoint=host", "s3://bucket?endpoint=https://id:secret@host", "s3://bucket/a.snap", "-",
}

func TestBadLocationIsRefusedWithoutQuotingIt(t *testing.T) {
	for _, text := range badLocations {
		_, err := ParseFolder(text, nil)
		require.Error(t, err, text)
		assert.NotContains(t, err.Error(), "secret")
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range append(badLocations, "s3://bucket", "s3://bucket//a b/c?region=x&endpoint=http://host:1/") {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if first, err := Parse(text, nil); err == nil && isURL(text) {
			second, err := Parse(first.String(), nil)
			require.NoError(t, err)
			assert.Equal(t, first.String(), second.String())
		}
	})
}
