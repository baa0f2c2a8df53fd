// Package textfile turns the bytes of a file that somebody has saved into text. It follows a byte order mark, and guesses nothing.
// No error has a part of the content, which may be a secret.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ErrTooLarge means that a text is longer than the limit of Read.
var ErrTooLarge = errors.New("it is too large")

// NewReader returns the content of r without a byte order mark, and as UTF-8 if the mark says UTF-16. It checks nothing.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// Check refuses what is not text, and names the line.
func Check(text []byte) error {
	if utf8.Valid(text) && bytes.IndexByte(text, 0) < 0 {
		return nil
	}

	number := 0
	for line := range bytes.Lines(text) {
		if number++; !utf8.Valid(line) {
			break
		}
		if bytes.IndexByte(line, 0) >= 0 {
			return fmt.Errorf("line %d has a NUL byte, as a binary file or UTF-16 without a byte order mark has; save it as UTF-8", number)
		}
	}
	return fmt.Errorf("line %d is not UTF-8; save the file as UTF-8", number)
}

// Read returns the text in r, of at most limit bytes. The error for a longer one is ErrTooLarge.
func Read(r io.Reader, limit int64) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(NewReader(r), limit+1))
	if err != nil {
		return nil, err
	}
	if int64(len(text)) > limit {
		return nil, fmt.Errorf("%w; the limit is %d bytes", ErrTooLarge, limit)
	}
	return text, Check(text)
}

// maxFile is far above any certificate, key or list of variables.
const maxFile = 16 << 20

// ReadFile returns the text of a small file. The error is an *fs.PathError.
func ReadFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // only read

	text, err := Read(f, maxFile)
	if _, namesPath := errors.AsType[*fs.PathError](err); err != nil && !namesPath {
		return nil, &fs.PathError{Op: "read", Path: path, Err: err}
	}
	return text, err
}

// Decode is Read for a file that is in memory.
func Decode(data []byte) ([]byte, error) {
	return Read(bytes.NewReader(data), 2*int64(len(data))+utf8.UTFMax)
}
