// Package usage reports mistakes in the arguments of a command, and in the files that they name.
package usage

import (
	"fmt"
	"io"
	"os"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/progress"
)

// Error reports invalid arguments or flags. It causes exit code 2.
type Error struct{ text string }

func (e *Error) Error() string { return e.text }

// Errorf formats an Error.
func Errorf(format string, args ...any) error {
	return &Error{fmt.Sprintf(format, args...)}
}

// ReadFile reads a file of at most limit bytes. A missing or larger file is an Error.
func ReadFile(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, Errorf("%v; name a readable file", err)
	}
	defer func() { _ = f.Close() }() // only read
	text, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	if int64(len(text)) > limit {
		return nil, Errorf("%s is larger than %s; name another file", path, progress.FormatBytes(limit))
	}
	return text, nil
}
