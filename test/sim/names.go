package sim

import (
	"maps"
	"os"
	"path/filepath"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A name in the folder of snapshots survives a power loss only once its own folder has been synced. Until then, disk.newNames holds
// its path, and for a renamed folder the name before. Pebble's live store is left out: it counts on the order of such changes.

func isInSnapshots(path string) bool { return strings.Contains(path, "/snapshots") }

func (d *disk) noteName(path, former string) {
	if isInSnapshots(path) {
		d.change(func() { d.newNames[path] = former })
	}
}

func (d *disk) MkdirAll(dir string, perm os.FileMode) error {
	if _, err := os.Stat(dir); err == nil {
		return nil
	}
	if err := d.beforeWrite("store mkdir", false); err != nil {
		return err
	}
	d.noteName(dir, "")
	return d.FS.MkdirAll(dir, perm)
}

// Link shares the unsynced bytes too.
func (d *disk) Link(from, to string) error {
	if err := d.beforeWrite("store link", false); err != nil {
		return err
	}
	d.change(func() { d.files[to] = d.files[from] })
	d.noteName(to, "")
	return d.FS.Link(from, to)
}

// renameFolder is the operation that gives a snapshot its name.
const renameFolder = "store rename folder"

func (d *disk) Rename(from, to string) error {
	info, err := os.Stat(from)
	if err != nil {
		return err
	}
	op := "store rename"
	if info.IsDir() {
		op = renameFolder
	}
	if err := d.beforeWrite(op, false); err != nil {
		return err
	}

	d.change(func() {
		movePaths(d.files, from, to)
		movePaths(d.newNames, from, to)
	})
	if info.IsDir() {
		d.noteName(to, filepath.Base(from))
	}
	return d.FS.Rename(from, to)
}

// movePaths renames a file, or a folder with all that is in it, in the keys of a map.
func movePaths[V any](byPath map[string]V, from, to string) {
	moved := map[string]V{}
	for path, value := range byPath {
		if rest, ok := strings.CutPrefix(path, from); ok && (rest == "" || rest[0] == '/') {
			moved[to+rest] = value
			delete(byPath, path)
		}
	}
	maps.Copy(byPath, moved)
}

func (d *disk) OpenDir(name string) (vfs.File, error) {
	inner, err := d.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return &folder{File: inner, disk: d, path: name}, nil
}

// folder is an open directory.
type folder struct {
	vfs.File
	disk *disk
	path string
}

func (f *folder) Sync() error {
	if isInSnapshots(f.path) {
		if err := f.disk.beforeWrite("store sync", true); err != nil {
			return err
		}
	}
	f.disk.change(func() {
		maps.DeleteFunc(f.disk.newNames, func(path, _ string) bool { return filepath.Dir(path) == f.path })
	})
	return nil
}
