package process

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/internal/textfile"
)

// CAFile holds the CAs of a PEM file, and reads them again when it changes. If that fails, the previous ones stay in use. It is safe
// for concurrent use, and a nil CAFile has no CAs.
type CAFile struct {
	file string
	base *x509.CertPool
	log  *slog.Logger

	loaded  atomic.Pointer[loadedCAs] // no lock, because every request may read it
	checked atomic.Pointer[time.Time]
	failing atomic.Bool
}

type loadedCAs struct {
	text []byte // of the file
	pool *x509.CertPool
}

// LoadCAFile reads CAs that count beside those of base, which may be nil. So may log. If file is "", it returns nil.
func LoadCAFile(file string, base *x509.CertPool, log *slog.Logger) (*CAFile, error) {
	if file == "" {
		return nil, nil
	}
	f := &CAFile{file: file, base: cmp.Or(base, x509.NewCertPool()), log: cmp.Or(log, slog.New(slog.DiscardHandler))}
	f.checked.Store(new(time.Now()))
	return f, f.read()
}

// Get returns the CAs that the file has now. The pool is the same until they change.
func (f *CAFile) Get() *x509.CertPool {
	if f == nil {
		return nil
	}
	err := f.read()
	if wasFailing := f.failing.Swap(err != nil); err != nil && !wasFailing {
		f.log.Error("cannot reload the CAs; the previous ones stay in use", "file", f.file, "error", err)
	}
	return f.loaded.Load().pool
}

// GetRecent is Get for frequent calls: it looks at the file once a second.
func (f *CAFile) GetRecent() *x509.CertPool {
	if f == nil {
		return nil
	}
	if last := f.checked.Load(); time.Since(*last) >= certCheckEvery && f.checked.CompareAndSwap(last, new(time.Now())) {
		return f.Get()
	}
	return f.loaded.Load().pool
}

// read parses only new content, and ignores the file's time, which a copy may keep.
func (f *CAFile) read() error {
	old := f.loaded.Load()
	text, err := textfile.ReadFile(f.file)
	if err != nil {
		return err
	}
	if old != nil && bytes.Equal(text, old.text) {
		return nil
	}

	pool := f.base.Clone()
	if !pool.AppendCertsFromPEM(text) {
		return errors.New("holds no certificate")
	}
	f.loaded.CompareAndSwap(old, &loadedCAs{text, pool}) // a slow reader must not undo a newer one
	return nil
}
