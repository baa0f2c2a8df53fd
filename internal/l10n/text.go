// Package l10n holds English messages together with their format string and arguments.
// The HTTP layer translates a message by looking up its format string (ADR 52).
//
// A format must be a constant. Pass text from outside as an argument, never as a format.
// Values of this package are immutable and safe for concurrent use.
package l10n

import (
	"errors"
	"fmt"
	"strings"
)

// Text is a translatable message. It prints and encodes as English. The zero value is empty.
// Compare two values by their String results.
type Text struct {
	_       [0]func() // forbids ==, which would compare the source pointers
	english string
	source  *source // nil for a message without arguments
}

type source struct {
	format string
	args   []any
	filter func(string) string // see Text.Filter
	stored bool                // see Stored
}

// New returns a message without arguments. It does not interpret text as a format.
func New(text string) Text { return Text{english: text} }

// Format returns a message formatted like fmt.Sprintf. Arguments of type Text or error are
// translated too; strings are not. The caller must not modify the arguments afterwards.
func Format(format string, args ...any) Text {
	if len(args) == 0 && !strings.Contains(format, "%") {
		return New(format)
	}
	return Text{english: fmt.Sprintf(format, args...), source: &source{format: format, args: args}}
}

// Stored wraps English text from the store or another node so that it can be translated. The original format
// string is unknown, so Translate must search the catalogue for one that matches.
func Stored(text string) Text { return Text{english: text, source: &source{stored: true}} }

// String returns the message in English.
func (t Text) String() string { return t.english }

// IsZero reports whether the message is empty.
func (t Text) IsZero() bool { return t.english == "" }

// Filter returns a copy of t that applies filter, for example to sanitize or shorten the text. In English,
// filter gets the whole text. In other languages, it gets only the parts that have no translation.
func (t Text) Filter(filter func(string) string) Text {
	return Text{english: filter(t.english), source: &source{format: "%v", args: []any{t}, filter: filter}}
}

// MarshalText encodes the message in English.
func (t Text) MarshalText() ([]byte, error) { return []byte(t.english), nil }

// UnmarshalText decodes text as a message without arguments.
func (t *Text) UnmarshalText(text []byte) error {
	*t = New(string(text))
	return nil
}

// NewError is errors.New for a text that users read. It marks the text for translation.
func NewError(text string) error { return errors.New(text) }

// Errorf is fmt.Errorf for a text that users read. The error keeps its format and arguments.
func Errorf(format string, args ...any) error {
	return &formatError{fmt.Errorf(format, args...), source{format: format, args: args}}
}

type formatError struct {
	err    error
	source source
}

func (e *formatError) Error() string { return e.err.Error() }
func (e *formatError) Unwrap() error { return e.err }
func (e *formatError) Message() Text { return Text{english: e.Error(), source: &e.source} }

// FromError converts err to a translatable message. It uses err's Message() Text method if there is one.
// Otherwise it splits err.Error() so that each wrapped error is translated separately.
func FromError(err error) Text {
	var causes []error
	switch e := err.(type) { //nolint:errorlint // errors.As would skip the text of outer errors
	case interface{ Message() Text }:
		return e.Message()
	case interface{ Unwrap() error }:
		causes = []error{e.Unwrap()}
	case interface{ Unwrap() []error }:
		causes = e.Unwrap()
	}
	var parts []any
	rest := err.Error()
	for _, cause := range causes {
		if cause == nil {
			continue
		}
		if before, after, ok := strings.Cut(rest, cause.Error()); ok {
			parts = append(parts, before, cause)
			rest = after
		}
	}
	if rest != "" {
		parts = append(parts, New(rest))
	}
	return Format(strings.Repeat("%v", len(parts)), parts...)
}
