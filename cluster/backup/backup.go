package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/storage"
)

const (
	extension  = ".snap"
	timeLayout = "20060102T150405.000Z"
	// abandonedAfter is the age of a temporary file at which nobody writes it any more. The largest backups take hours.
	abandonedAfter = 20 * time.Hour
)

var nameForm = regexp.MustCompile(`^keyraft-([a-z0-9-]+)-(\d{8}T\d{6}\.\d{3}Z)\.snap$`)

// Backup describes a stored snapshot.
type Backup struct {
	Cluster  string // the cluster's ID
	TakenAt  time.Time
	Bytes    int64
	Location string // in the form that Parse reads
}

// name returns the file name that b has in a folder.
func (b Backup) name() string {
	return "keyraft-" + url.PathEscape(b.Cluster) + "-" + b.TakenAt.UTC().Format(timeLayout) + extension
}

func parseName(name string) (Backup, bool) {
	parts := nameForm.FindStringSubmatch(name)
	if parts == nil {
		return Backup{}, false
	}
	at, err := time.Parse(timeLayout, parts[2])
	return Backup{Cluster: parts[1], TakenAt: at}, err == nil
}

func describe(h fsm.Header) Backup {
	return Backup{Cluster: h.Cluster, TakenAt: time.UnixMilli(h.TakenAt).UTC()}
}

// Verify reads a whole snapshot and checks its checksum. The result has no Location. Damage is fsm.ErrSnapshot.
func Verify(r io.Reader) (Backup, error) {
	var size byteCounter
	header, _, err := fsm.InspectSnapshot(io.TeeReader(r, &size))
	b := describe(header)
	b.Bytes = int64(size)
	return b, err
}

type byteCounter int64

func (c *byteCounter) Write(p []byte) (int, error) {
	*c += byteCounter(len(p))
	return len(p), nil
}

// Save stores the snapshot in r at l, and then reads it back. In a folder, it names the file after the cluster and
// the time. An incomplete or damaged stream changes nothing, and its error wraps fsm.ErrSnapshot.
func (l Location) Save(ctx context.Context, r io.Reader) (Backup, error) {
	return l.SaveWatched(ctx, r, func(stored io.Reader, _ int64) io.Reader { return stored })
}

// SaveWatched is Save for a caller that follows its progress. The stored copy, of size bytes, is read back through watch.
func (l Location) SaveWatched(ctx context.Context, r io.Reader, watch func(stored io.Reader, size int64) io.Reader) (Backup, error) {
	var start bytes.Buffer
	header, err := fsm.ReadHeader(io.TeeReader(r, &start))
	if err != nil {
		return Backup{}, err
	}
	file := Location{l.store, cmp.Or(l.file, describe(header).name())}
	sent, err := file.putVerified(ctx, io.MultiReader(&start, r))
	if err != nil {
		return Backup{}, err
	}
	if err := file.readBack(ctx, sent, watch); err != nil {
		if l.IsFolder() { // Prune would count it as a good backup
			err = errors.Join(err, l.store.remove(ctx, file.file))
		}
		return Backup{}, fmt.Errorf("read %s back: %v", file, err)
	}
	sent.Location = file.String()
	return sent, nil
}

// putVerified lets the store see the end of r only after the checksum has proved right.
func (l Location) putVerified(ctx context.Context, r io.Reader) (Backup, error) {
	out, in := io.Pipe()
	stored := make(chan error, 1)
	go func() {
		stored <- l.store.put(ctx, l.file, out)
		_ = out.Close()
	}()
	sent, damage := Verify(io.TeeReader(r, in))
	_ = in.CloseWithError(damage)
	if err := <-stored; err != nil && !errors.Is(err, damage) {
		return Backup{}, fmt.Errorf("store %s: %w", l, err)
	}
	return sent, damage
}

func (l Location) readBack(ctx context.Context, sent Backup, watch func(io.Reader, int64) io.Reader) error {
	r, err := l.Open(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }() // only read

	got, err := Verify(watch(r, sent.Bytes))
	if err != nil {
		return err
	}
	if got != sent {
		return errors.New("it holds another snapshot")
	}
	return nil
}

// List returns the backups of all clusters that Save has named in the folder l, newest first. It reads only names.
func (l Location) List(ctx context.Context) ([]Backup, error) {
	files, err := l.store.list(ctx)
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", l, err)
	}
	return l.findBackups(files), nil
}

func (l Location) findBackups(files map[string]int64) (found []Backup) {
	for name, size := range files {
		if b, ok := parseName(name); ok {
			b.Bytes = size
			b.Location = l.store.locate(name)
			found = append(found, b)
		}
	}
	slices.SortFunc(found, func(a, b Backup) int { return b.TakenAt.Compare(a.TakenAt) })
	return found
}

// Prune removes old backups from the folder l until keep remain, and returns how many it has removed. A keep of 0
// removes nothing. saved is the backup that Save has just stored there, which always stays.
//
// A file counts only if its name and its header agree that it is an earlier backup of the same cluster. So files
// from a clock that ran ahead cannot push good backups out.
func (l Location) Prune(ctx context.Context, saved Backup, keep int) (removed int, err error) {
	if keep <= 0 {
		return 0, nil
	}
	files, err := l.store.list(ctx)
	if err != nil {
		return 0, fmt.Errorf("list %s: %w", l, err)
	}
	for name := range files {
		if isAbandoned(name, saved) {
			_ = l.store.remove(ctx, name) // the next run tries again
		}
	}
	earlier := slices.DeleteFunc(l.findBackups(files), func(b Backup) bool {
		return b.Cluster != saved.Cluster || !b.TakenAt.Before(saved.TakenAt) || !l.matchesHeader(ctx, b)
	})
	for _, old := range earlier[min(keep-1, len(earlier)):] {
		if failure := l.store.remove(ctx, old.name()); failure == nil {
			removed++
		} else if !errors.Is(failure, fs.ErrNotExist) {
			err = fmt.Errorf("remove %s: %w", old.Location, failure)
		}
	}
	return removed, err
}

// isAbandoned reports whether name is a temporary file that a crash has left, from the same cluster as saved.
func isAbandoned(name string, saved Backup) bool {
	name, hidden := strings.CutPrefix(name, ".")
	name, _, partial := strings.Cut(name, storage.PartialMark)
	b, ok := parseName(name)
	return hidden && partial && ok && b.Cluster == saved.Cluster && saved.TakenAt.Sub(b.TakenAt) > abandonedAfter
}

func (l Location) matchesHeader(ctx context.Context, b Backup) bool {
	r, err := l.store.open(ctx, b.name())
	if err != nil {
		return false
	}
	defer func() { _ = r.Close() }() // only read
	header, err := fsm.ReadHeader(r)
	return err == nil && describe(header).name() == b.name()
}
