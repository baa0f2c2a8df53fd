package httpapi

import (
	"bytes"
	"math"
	"reflect"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/keyraft/keyraft/internal/l10n"
)

// Limits on the structure of a JSON document.
const (
	maxJSONDepth   = 32
	maxJSONMembers = 4096 // fields in all objects together
	maxJSONName    = 128  // bytes in a field name
)

// jsonValidator checks a JSON document against its target Go type before decoding. encoding/json alone would
// accept duplicate fields, wrong letter case, lone surrogates and invalid UTF-8.
type jsonValidator struct {
	in      []byte
	at      int
	depth   int
	members int
	path    []string // path of the current value, for errors
}

func (w *jsonValidator) checkDocument(t reflect.Type) error {
	if !utf8.Valid(w.in) {
		return badJSON("", "the body is not valid UTF-8")
	}
	if bytes.HasPrefix(w.in, []byte("\xef\xbb\xbf")) {
		return badJSON("", "the body starts with a byte order mark; leave it out")
	}
	if err := w.checkValue(t); err != nil {
		return err
	}
	if w.skipSpace(); w.at != len(w.in) {
		return badJSON("", "something follows the JSON document")
	}
	return nil
}

func (w *jsonValidator) fieldError(detail string) error {
	var field strings.Builder
	for _, p := range w.path {
		if field.Len() > 0 && !strings.HasPrefix(p, "[") {
			field.WriteByte('.')
		}
		field.WriteString(p)
	}
	return badJSON(field.String(), "%s", l10n.New(detail))
}

func (w *jsonValidator) syntaxError() error { return w.fieldError("the body is not well-formed JSON") }

func (w *jsonValidator) skipSpace() {
	for w.at < len(w.in) {
		switch w.in[w.at] {
		case ' ', '\t', '\r', '\n':
			w.at++
		default:
			return
		}
	}
}

// peekByte skips white space and returns the next byte without consuming it, or 0 at the end.
func (w *jsonValidator) peekByte() byte {
	if w.skipSpace(); w.at < len(w.in) {
		return w.in[w.at]
	}
	return 0
}

func (w *jsonValidator) checkValue(t reflect.Type) error {
	switch b := w.peekByte(); {
	case b == '{':
		return w.checkNested(t, w.checkObject)
	case b == '[':
		return w.checkNested(t, w.checkArray)
	case b == '"':
		_, err := w.readString()
		return err
	case b == '-' || b >= '0' && b <= '9':
		return w.checkNumber()
	}
	for _, word := range []string{"true", "false", "null"} {
		if bytes.HasPrefix(w.in[w.at:], []byte(word)) {
			w.at += len(word)
			return nil
		}
	}
	return w.syntaxError()
}

func (w *jsonValidator) checkNested(t reflect.Type, walk func(reflect.Type) error) error {
	if w.depth++; w.depth > maxJSONDepth {
		return w.fieldError("the body is nested too deeply")
	}
	defer func() { w.depth-- }()
	w.at++ // the bracket
	return walk(t)
}

func (w *jsonValidator) checkObject(t reflect.Type) error {
	fields := fieldsOf(t)
	seen := make(map[string]bool)
	if w.peekByte() == '}' {
		w.at++
		return nil
	}
	for {
		if w.peekByte() != '"' {
			return w.syntaxError()
		}
		name, err := w.readString()
		if err != nil {
			return err
		}
		w.path = append(w.path, name)
		if err := w.checkField(t, fields, seen, name); err != nil {
			return err
		}
		w.path = w.path[:len(w.path)-1]
		switch w.peekByte() {
		case ',':
			w.at++
		case '}':
			w.at++
			return nil
		default:
			return w.syntaxError()
		}
	}
}

// checkField rejects an unknown or repeated field name in a JSON object of Go type t, and then validates the
// field's value. fields holds the allowed names, and seen the names read so far.
func (w *jsonValidator) checkField(t reflect.Type, fields map[string]reflect.Type, seen map[string]bool, name string) error {
	if w.members++; w.members > maxJSONMembers {
		return w.fieldError("the body has too many fields")
	}
	if len(name) > maxJSONName {
		w.path = w.path[:len(w.path)-1] // do not echo the long name in the response
		return w.fieldError("a field name is too long")
	}
	folded := strings.ToLower(name)
	if seen[folded] {
		return w.fieldError("the field appears twice")
	}
	seen[folded] = true
	child := elementOf(t, reflect.Map)
	if fields != nil {
		var known bool
		if child, known = fields[name]; !known {
			return w.fieldError("unknown field; field names are case-sensitive")
		}
	}
	if w.peekByte() != ':' {
		return w.syntaxError()
	}
	w.at++
	return w.checkValue(child)
}

func (w *jsonValidator) checkArray(t reflect.Type) error {
	child := elementOf(t, reflect.Slice, reflect.Array)
	if w.peekByte() == ']' {
		w.at++
		return nil
	}
	for i := 0; ; i++ {
		w.path = append(w.path, "["+strconv.Itoa(i)+"]")
		if err := w.checkValue(child); err != nil {
			return err
		}
		w.path = w.path[:len(w.path)-1]
		switch w.peekByte() {
		case ',':
			w.at++
		case ']':
			w.at++
			return nil
		default:
			return w.syntaxError()
		}
	}
}

// readString reads and decodes the JSON string at the current position.
func (w *jsonValidator) readString() (string, error) {
	w.at++ // the quote
	var out []byte
	for w.at < len(w.in) {
		b := w.in[w.at]
		switch {
		case b == '"':
			w.at++
			return string(out), nil
		case b < ' ':
			return "", w.fieldError("a control character in a string must be escaped")
		case b != '\\':
			out = append(out, b)
			w.at++
			continue
		}
		r, err := w.readEscape()
		if err != nil {
			return "", err
		}
		out = utf8.AppendRune(out, r)
	}
	return "", w.syntaxError()
}

// readEscape decodes one escape sequence. A surrogate pair counts as one.
func (w *jsonValidator) readEscape() (rune, error) {
	if w.at+1 >= len(w.in) {
		return 0, w.syntaxError()
	}
	b := w.in[w.at+1]
	if b != 'u' {
		i := strings.IndexByte(`"\/bfnrt`, b)
		if i < 0 {
			return 0, w.syntaxError()
		}
		w.at += 2
		return rune("\"\\/\b\f\n\r\t"[i]), nil
	}
	r, ok := w.readCodeUnit()
	if !ok {
		return 0, w.syntaxError()
	}
	if r == 0 {
		return 0, w.fieldError("a string holds a NUL")
	}
	if !utf16.IsSurrogate(r) {
		return r, nil
	}
	if bytes.HasPrefix(w.in[w.at:], []byte(`\u`)) {
		if low, ok := w.readCodeUnit(); ok {
			if pair := utf16.DecodeRune(r, low); pair != utf8.RuneError {
				return pair, nil
			}
		}
	}
	return 0, w.fieldError("a string holds half of a surrogate pair")
}

// readCodeUnit decodes one \uXXXX escape. It returns false if the escape is malformed.
func (w *jsonValidator) readCodeUnit() (rune, bool) {
	if w.at+6 > len(w.in) {
		return 0, false
	}
	var r rune
	for _, b := range w.in[w.at+2 : w.at+6] {
		if !isHexDigit(b) {
			return 0, false
		}
		r = r<<4 | rune(unhex(b))
	}
	w.at += 6
	return r, true
}

// checkNumber reads a number (RFC 8259 §6). It rejects integers beyond ±(2^53-1) and float64 overflow.
func (w *jsonValidator) checkNumber() error {
	start := w.at
	if w.in[w.at] == '-' {
		w.at++
	}
	digits := w.at
	if w.skipDigits() == 0 || w.in[digits] == '0' && w.at-digits > 1 {
		return w.syntaxError()
	}
	whole := true
	if w.at < len(w.in) && w.in[w.at] == '.' {
		w.at++
		whole = false
		if w.skipDigits() == 0 {
			return w.syntaxError()
		}
	}
	if w.at < len(w.in) && w.in[w.at]|0x20 == 'e' {
		w.at++
		whole = false
		if w.at < len(w.in) && (w.in[w.at] == '+' || w.in[w.at] == '-') {
			w.at++
		}
		if w.skipDigits() == 0 {
			return w.syntaxError()
		}
	}
	text := string(w.in[start:w.at])
	if whole {
		const safe = 1<<53 - 1 // RFC 7493 §2.2
		if n, err := strconv.ParseInt(text, 10, 64); err != nil || n > safe || n < -safe {
			return w.fieldError("the number is too large to be exact; send it as a string or a smaller one")
		}
		return nil
	}
	if f, err := strconv.ParseFloat(text, 64); err != nil || math.IsInf(f, 0) {
		return w.fieldError("the number is too large")
	}
	return nil
}

func (w *jsonValidator) skipDigits() int {
	start := w.at
	for w.at < len(w.in) && w.in[w.at] >= '0' && w.in[w.at] <= '9' {
		w.at++
	}
	return w.at - start
}
