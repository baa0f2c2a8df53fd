package cli

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/storage"
)

// maxLinks limits a chain of symbolic links, as Linux does.
const maxLinks = 40

// outFile is a place to which a flag or an argument sends output. A plain file is replaced whole or not at all.
// Anything else is written into and never replaced.
type outFile struct {
	path     string    // of a plain file, this is where its links lead
	isStream bool      // a device, a pipe, or a descriptor that the process has inherited
	stdout   io.Writer // set if the place is standard output
}

// findOutFile looks at what path names. "-" is standard output.
func (c console) findOutFile(path string) (outFile, error) {
	if path == "-" {
		return outFile{path, true, c.Out}, nil
	}
	info, err := os.Stat(path) // it also fails for a link that the system forbids to follow
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return outFile{}, usage.Errorf("%s can't be written (%v); name a file in an existing folder", path, errors.Unwrap(err))
	case info.IsDir():
		return outFile{}, usage.Errorf("%s is a folder; name a file, such as %s", path, filepath.Join(path, "NAME"))
	case path != os.DevNull && isOpenAs(c.Out, info):
		return outFile{path, true, c.Out}, nil
	case !info.Mode().IsRegular():
		return outFile{path: path, isStream: true}, nil
	}
	return followLinks(path), nil
}

func isOpenAs(w io.Writer, info fs.FileInfo) bool {
	f, isFile := w.(*os.File)
	if !isFile {
		return false
	}
	own, err := f.Stat()
	return err == nil && os.SameFile(own, info)
}

// followLinks returns the file at the end of a chain of links. That file need not exist.
func followLinks(path string) outFile {
	for range maxLinks {
		dir, name := filepath.Split(path)
		if resolved, err := filepath.EvalSymlinks(dir + "."); err == nil {
			dir = resolved
		}
		if dir == "/dev/fd" || strings.HasPrefix(dir, "/proc/") { // whoever has opened it would miss a new file
			return outFile{path: path, isStream: true}
		}
		target, err := os.Readlink(path)
		if err != nil {
			return outFile{path: filepath.Join(dir, name)}
		}
		if path = target; !filepath.IsAbs(target) {
			path = dir + string(filepath.Separator) + target // Join would resolve .. without regard to links
		}
	}
	return outFile{path: path}
}

// check fails if the file cannot be created. Call it before work whose result would be lost.
func (o outFile) check() error {
	if o.isStream {
		return nil // opening a pipe would end its reader's input
	}
	f, err := os.CreateTemp(filepath.Dir(o.path), ".keyraft-*")
	if err != nil {
		return usage.Errorf("%s can't be written (%v); name a file in an existing folder", o.path, errors.Unwrap(err))
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

// write stores what fill writes. A plain file gets the mode.
func (o outFile) write(mode fs.FileMode, fill func(io.Writer) error) error {
	switch {
	case o.stdout != nil:
		return fill(o.stdout)
	case !o.isStream:
		return storage.FillFile(o.path, func(f *os.File) error {
			_ = f.Chmod(mode) // some file systems have no modes, and it starts as 0600
			return fill(f)
		})
	}
	f, err := os.OpenFile(o.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, mode) // O_CREATE makes Linux refuse a stranger's pipe in /tmp
	if err != nil {
		return err
	}
	return errors.Join(fill(f), f.Close())
}

func copyFrom(r io.Reader) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := io.Copy(w, r)
		return err
	}
}

// yield returns the printer for a command's other results. They go to standard error if o has standard output.
func (o outFile) yield(out printer, c console) printer {
	if o.stdout != nil {
		out.w = c.Err
	}
	return out
}

// checkSecretFile fails if writeSecretFile would. The server shows a secret only once, so call it before the request.
func checkSecretFile(path string) error {
	to, err := console{}.findOutFile(path)
	if err != nil {
		return err
	}
	if err = to.check(); err != nil {
		if f, errOpen := os.OpenFile(to.path, os.O_WRONLY, 0); errOpen == nil {
			return f.Close()
		}
	}
	return err
}

// writeSecretFile writes a secret as one line. A plain file gets the mode 0600. If the secret goes to standard output,
// a's further results go to standard error.
func (a *api) writeSecretFile(path, secret string) error {
	to, err := a.io.findOutFile(path)
	if err != nil {
		return err
	}

	a.out = to.yield(a.out, a.io)
	err = to.write(0o600, copyFrom(strings.NewReader(secret+"\n")))
	// A file that is mounted into a container can be written, but not replaced.
	irreplaceable := errors.Is(err, syscall.EBUSY) || errors.Is(err, syscall.EROFS) || errors.Is(err, fs.ErrPermission)
	if irreplaceable && !to.isStream {
		_ = os.Chmod(to.path, 0o600) // only its owner can
		err = os.WriteFile(to.path, []byte(secret+"\n"), 0o600)
	}
	if err != nil {
		return fmt.Errorf("the secret is lost, so make another: %w", err)
	}
	return nil
}
