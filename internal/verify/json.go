package verify

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

const (
	maxDepth   = 16  // nesting of objects and arrays; tokens need no more
	maxMembers = 512 // fields per object; limits the cost of the duplicate check
)

// scanner is a strict JSON reader (RFC 8259) that avoids allocation: strings without escapes are slices of
// the input. On failure, methods record a reason that never quotes the input and return false.
//
// It is written by hand because Parse takes some 40 % more CPU time on top of package jsontext.
type scanner struct {
	text  string
	at    int
	depth int
	names []string // members of all open objects, outermost first
	why   string

	keepsOthers bool
	others      []Member // see skipOther
}

// Member is a member of a JSON object. Both strings share memory with the object's text.
type Member struct {
	Name  string
	Value string // JSON
}

// Members returns the members of a JSON object. ok is false unless Parse would accept it as a payload's syntax.
func Members(object string) (members []Member, ok bool) {
	var names [8]string
	s := scanner{text: object, names: names[:0], keepsOthers: true}
	ok = s.readDocument(func() bool { return s.readObject(s.skipOther) })
	return s.others, ok
}

// Text returns the member's value if that is a string.
func (m Member) Text() (text string, ok bool) {
	s := scanner{text: m.Value}
	return s.readString()
}

// Texts returns the member's value if that is an array of strings.
func (m Member) Texts() (texts []string, ok bool) {
	s := scanner{text: m.Value}
	ok = s.readArray(func(int) bool {
		text, ok := s.readString()
		texts = append(texts, text)
		return ok
	})
	return texts, ok
}

// skipOther is skipValue for the member with this name. It notes the member if the caller has asked for that.
func (s *scanner) skipOther(name string) bool {
	s.skipSpace()
	start := s.at
	if !s.skipValue() {
		return false
	}
	if s.keepsOthers {
		s.others = append(slices.Grow(s.others, max(4-len(s.others), 0)), Member{name, s.text[start:s.at]})
	}
	return true
}

// IsReadableValue reports whether Parse accepts the JSON text as a value inside depth objects and arrays.
func IsReadableValue(text string, depth int) bool {
	s := scanner{text: text, depth: min(depth, maxDepth)}
	return s.readDocument(s.skipValue)
}

// fail records the first failure reason and returns false.
func (s *scanner) fail(reason string) bool {
	if s.why == "" {
		s.why = reason
	}
	return false
}

// readDocument calls read and checks that the input is valid UTF-8 and fully consumed.
func (s *scanner) readDocument(read func() bool) bool {
	if !utf8.ValidString(s.text) {
		return s.fail("it is not UTF-8")
	}
	if !read() {
		return s.fail("it is not the JSON object that was expected")
	}
	s.skipSpace()
	return s.at == len(s.text) || s.fail("bytes follow the JSON object")
}

func (s *scanner) skipSpace() {
	for s.at < len(s.text) {
		switch s.text[s.at] {
		case ' ', '\t', '\n', '\r':
			s.at++
		default:
			return
		}
	}
}

// peek skips whitespace and returns the next byte without consuming it, or 0 at the end of the input.
func (s *scanner) peek() byte {
	s.skipSpace()
	if s.at == len(s.text) {
		return 0
	}
	return s.text[s.at]
}

func (s *scanner) acceptByte(c byte) bool {
	if s.peek() != c {
		return false
	}
	s.at++
	return true
}

// readObject reads a JSON object and rejects duplicate field names. It calls readValue with the name of each
// field. readValue must consume the value, or return false to stop.
func (s *scanner) readObject(readValue func(name string) bool) bool {
	if !s.acceptByte('{') {
		return s.fail("a JSON object was expected")
	}
	base := len(s.names)
	ok := s.readItems('}', func(n int) bool {
		if n > maxMembers {
			return s.fail("an object has too many members")
		}
		name, ok := s.readString()
		if !ok {
			return false
		}
		if slices.Contains(s.names[base:], name) {
			return s.fail("an object has two members of one name")
		}
		s.names = append(s.names, name)
		if !s.acceptByte(':') {
			return s.fail("a colon is missing")
		}
		return readValue(name)
	})
	s.names = s.names[:base]
	return ok
}

// readArray reads a JSON array. It calls readElement with the position of each element, counted from 1.
// readElement must consume the element, or return false to stop.
func (s *scanner) readArray(readElement func(n int) bool) bool {
	if !s.acceptByte('[') {
		return s.fail("a JSON array was expected")
	}
	return s.readItems(']', readElement)
}

// readItems reads the comma-separated items of an object or array, and the closing bracket.
func (s *scanner) readItems(closing byte, readItem func(n int) bool) bool {
	if s.depth == maxDepth {
		return s.fail("it is nested too deeply")
	}
	s.depth++
	for n := 1; !s.acceptByte(closing); n++ {
		if n > 1 && !s.acceptByte(',') {
			return s.fail("a comma or a closing bracket is missing")
		}
		if !readItem(n) {
			return false
		}
	}
	s.depth--
	return true
}

// skipValue reads and discards any JSON value, and reports whether it is well-formed.
func (s *scanner) skipValue() bool {
	switch c := s.peek(); {
	case c == '"':
		_, ok := s.readString()
		return ok
	case c == '{':
		return s.readObject(func(string) bool { return s.skipValue() })
	case c == '[':
		return s.readArray(func(int) bool { return s.skipValue() })
	case c == '-' || '0' <= c && c <= '9':
		_, ok := s.readNumber()
		return ok
	}
	for _, word := range [...]string{"true", "false", "null"} {
		if strings.HasPrefix(s.text[s.at:], word) {
			s.at += len(word)
			return true
		}
	}
	return s.fail("a JSON value was expected")
}

// readString reads a JSON string. It allocates only if the string has escapes.
func (s *scanner) readString() (string, bool) {
	if !s.acceptByte('"') {
		return "", s.fail("a string was expected")
	}
	start := s.at
	for i, c := range []byte(s.text[start:]) {
		switch {
		case c == '"':
			s.at = start + i + 1
			return s.text[start : start+i], true
		case c == '\\':
			s.at = start + i
			return s.readEscapedString(start)
		case c < 0x20:
			return "", s.fail("a string holds a control character")
		}
	}
	return "", s.fail("a string does not end")
}

// readEscapedString reads the rest of the string that began at start. The scanner must be at its first
// backslash.
func (s *scanner) readEscapedString(start int) (string, bool) {
	out := []byte(s.text[start:s.at])
	for s.at < len(s.text) {
		c := s.text[s.at]
		s.at++
		switch {
		case c == '"':
			return string(out), true
		case c < 0x20:
			return "", s.fail("a string holds a control character")
		case c != '\\':
			out = append(out, c)
			continue
		}
		r, ok := s.readEscape()
		if !ok {
			return "", s.fail("a string holds a bad escape")
		}
		out = utf8.AppendRune(out, r)
	}
	return "", s.fail("a string does not end")
}

// readEscape reads the escape sequence after a backslash. It rejects unpaired surrogates, because replacing
// them would make different strings equal.
func (s *scanner) readEscape() (rune, bool) {
	if s.at == len(s.text) {
		return 0, false
	}
	c := s.text[s.at]
	s.at++
	if c != 'u' {
		const from, to = `"\/bfnrt`, "\"\\/\b\f\n\r\t"
		i := strings.IndexByte(from, c)
		if i < 0 {
			return 0, false
		}
		return rune(to[i]), true
	}
	high, ok := s.readHex4()
	if !ok || !utf16.IsSurrogate(high) {
		return high, ok
	}
	if !strings.HasPrefix(s.text[s.at:], `\u`) {
		return 0, false
	}
	s.at += 2
	low, ok := s.readHex4()
	r := utf16.DecodeRune(high, low)
	return r, ok && r != utf8.RuneError
}

func (s *scanner) readHex4() (r rune, ok bool) {
	if len(s.text)-s.at < 4 {
		return 0, false
	}
	for _, c := range []byte(s.text[s.at : s.at+4]) {
		switch {
		case '0' <= c && c <= '9':
			c -= '0'
		case 'a' <= c && c <= 'f':
			c -= 'a' - 10
		case 'A' <= c && c <= 'F':
			c -= 'A' - 10
		default:
			return 0, false
		}
		r = r<<4 | rune(c)
	}
	s.at += 4
	return r, true
}

// readNumber reads a number that fits a float64 and returns its text.
func (s *scanner) readNumber() (string, bool) {
	s.skipSpace()
	start := s.at
	if s.at < len(s.text) && s.text[s.at] == '-' {
		s.at++
	}
	digits := s.skipDigits()
	ok := digits == 1 || digits > 1 && s.text[s.at-digits] != '0'

	if ok && s.at < len(s.text) && s.text[s.at] == '.' {
		s.at++
		ok = s.skipDigits() > 0
	}
	if ok && s.at < len(s.text) && s.text[s.at]|0x20 == 'e' {
		s.at++
		if s.at < len(s.text) && (s.text[s.at] == '+' || s.text[s.at] == '-') {
			s.at++
		}
		ok = s.skipDigits() > 0
	}

	n := s.text[start:s.at]
	if !ok {
		return "", s.fail("a number is badly written")
	}
	if len(n) > 15 || strings.ContainsAny(n, "eE") { // shorter ones always fit
		if f, err := strconv.ParseFloat(n, 64); err != nil || math.IsInf(f, 0) || len(n) > 64 {
			return "", s.fail("a number is out of range")
		}
	}
	return n, true
}

func (s *scanner) skipDigits() int {
	start := s.at
	for s.at < len(s.text) && '0' <= s.text[s.at] && s.text[s.at] <= '9' {
		s.at++
	}
	return s.at - start
}

// readPlain reads a JSON string into *to. It returns false if the string is malformed or contains ASCII
// control characters.
func (s *scanner) readPlain(to *string) (ok bool) {
	if *to, ok = s.readString(); !ok {
		return false
	}
	for i := range len(*to) {
		if c := (*to)[i]; c < 0x20 || c == 0x7f {
			return s.fail("a registered member holds a control character")
		}
	}
	return true
}

// readNonEmpty reads a JSON string into *to. It returns false if it is empty or has control characters.
func (s *scanner) readNonEmpty(to *string) bool {
	return s.readPlain(to) && (*to != "" || s.fail("a registered member is empty"))
}

// readPrivateClaim reads a Keyraft-specific string claim into *to and reports success. It skips values of
// other JSON types, because other issuers may use the same claim name.
func (s *scanner) readPrivateClaim(to *string) bool {
	if s.peek() != '"' {
		return s.skipValue()
	}
	return s.readPlain(to)
}
