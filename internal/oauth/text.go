package oauth

import (
	"fmt"
	"io"
	"reflect"
)

// Fixed is text that the server's authors have written, and that has no value of a request. A constant is that by itself.
type Fixed string

// Text is a message that remembers which parts were inserted into its format, so that a log can leave out the caller's values and
// keep our own words. It is immutable.
type Text struct {
	whole  string
	format string
	args   []any
}

// Worded is an error that keeps the parts of its message apart when it is inserted into another.
type Worded interface{ Text() Text }

// Textf formats a Text.
func Textf(format string, args ...any) Text {
	return Text{whole: fmt.Sprintf(format, args...), format: format, args: args}
}

// WithStandIn returns a text that may quote anything, and that Filter replaces as a whole.
func WithStandIn(text string, standIn Fixed) Text {
	return Text{whole: text, format: "%s", args: []any{standIn}}
}

// String returns the whole message.
func (t Text) String() string { return t.whole }

// Text lets one Text be inserted into another.
func (t Text) Text() Text { return t }

// Filter returns the message with the result of filter in place of each insertion, other than numbers and Fixed texts.
func (t Text) Filter(filter func(inserted string) string) string {
	if len(t.args) == 0 {
		return t.whole
	}

	args := make([]any, len(t.args))
	for i, arg := range t.args {
		args[i] = filteredArg{arg, filter}
		if _, isFixed := arg.(Fixed); isFixed || reflect.ValueOf(arg).CanInt() {
			args[i] = arg
		}
	}
	return fmt.Sprintf(t.format, args...)
}

type filteredArg struct {
	value  any
	filter func(string) string
}

// Format implements fmt.Formatter.
func (a filteredArg) Format(out fmt.State, verb rune) {
	var text string
	if nested, ok := a.value.(Worded); ok {
		text = nested.Text().Filter(a.filter)
	} else {
		text = a.filter(fmt.Sprintf(fmt.FormatString(out, verb), a.value))
	}
	_, _ = io.WriteString(out, text) // writes to memory
}
