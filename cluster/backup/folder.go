package backup

import (
	"context"
	"io"
	"os"
	"path/filepath"

	"github.com/keyraft/keyraft/storage"
)

// folder is a store on disk.
type folder string

func (f folder) put(_ context.Context, name string, r io.Reader) error {
	if err := os.MkdirAll(string(f), 0o700); err != nil {
		return err
	}
	return storage.FillFile(f.locate(name), func(file *os.File) error {
		_, err := io.Copy(file, r)
		return err
	})
}

func (f folder) open(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(f.locate(name))
}

func (f folder) list(context.Context) (map[string]int64, error) {
	entries, err := os.ReadDir(string(f))
	sizes := map[string]int64{}
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && info.Mode().IsRegular() {
			sizes[entry.Name()] = info.Size()
		}
	}
	return sizes, err
}

func (f folder) remove(_ context.Context, name string) error { return os.Remove(f.locate(name)) }

func (f folder) locate(name string) string { return filepath.Join(string(f), name) }
