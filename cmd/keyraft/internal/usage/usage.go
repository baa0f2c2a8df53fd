// Package usage reports mistakes in the arguments of a command, and in the files that they name.
package usage

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/progress"
	"github.com/keyraft/keyraft/internal/textfile"
)

// Error reports invalid arguments or flags. It causes exit code 2.
type Error struct{ text string }

func (e *Error) Error() string { return e.text }

// Errorf formats an Error.
func Errorf(format string, args ...any) error {
	return &Error{fmt.Sprintf(format, args...)}
}

// headBytes is how much of a file is read before memory is taken for all of it.
const headBytes = 1 << 20

// ReadFile reads a text file of at most limit bytes. A file that is missing, larger or no text is an Error.
func ReadFile(path string, limit int64) ([]byte, error) {
	return readFile(path, limit, func([]byte) error { return nil })
}

// ReadJSONFile is like ReadFile, but refuses a large file at once if it does not even begin as JSON.
func ReadJSONFile(path string, limit int64) ([]byte, error) {
	return readFile(path, limit, func(head []byte) error {
		err := json.NewDecoder(bytes.NewReader(head)).Decode(new(json.RawMessage))
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			return Errorf("%s is not JSON from byte %d on; name another file", path, syntax.Offset)
		}
		return nil
	})
}

func readFile(path string, limit int64, checkHead func([]byte) error) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, Errorf("%v; name a readable file", err)
	}
	defer func() { _ = f.Close() }() // only read

	var size int64 // 0 for a pipe
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
		size = info.Size()
	}
	tooLarge := Errorf("%s is larger than %s; name another file", path, progress.FormatBytes(limit))
	if size > limit {
		return nil, tooLarge
	}

	var text bytes.Buffer
	rest := io.LimitReader(textfile.NewReader(f), limit+1)
	n, err := text.ReadFrom(io.LimitReader(rest, headBytes))
	if err == nil && n == headBytes {
		if err := checkHead(text.Bytes()); err != nil {
			return nil, err
		}
		text.Grow(int(max(size-n, 0)) + bytes.MinRead)
		_, err = text.ReadFrom(rest)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	if int64(text.Len()) > limit {
		return nil, tooLarge
	}
	if err := textfile.Check(text.Bytes()); err != nil {
		return nil, Errorf("%s: %v", path, err)
	}
	return text.Bytes(), nil
}

// ReadStdin is ReadFile for standard input. what names its content, as in "a token".
func ReadStdin(in io.Reader, what string, limit int64) ([]byte, error) {
	text, err := textfile.Read(in, limit)
	if errors.Is(err, textfile.ErrTooLarge) {
		return nil, Errorf("standard input holds more than %s, which is too large for %s", progress.FormatBytes(limit), what)
	}
	if err != nil {
		return nil, Errorf("standard input: %v", err)
	}
	return text, nil
}
