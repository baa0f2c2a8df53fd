package state

import (
	"math"
	"strings"
	"unicode/utf8"
)

// Search looks for a text in names, whatever their case. The nil Search matches everything. It is immutable.
type Search struct {
	text string // in lower case
	// shifts says how far to move on if the compared part of a name ends with this byte (Horspool's algorithm).
	shifts [256]uint8
}

// NewSearch returns the search for text without its outer spaces, or nil if nothing is left.
func NewSearch(text string) *Search {
	if text = strings.ToLower(strings.TrimSpace(text)); text == "" {
		return nil
	}
	s := &Search{text: text}
	last := len(text) - 1
	for c := range s.shifts {
		s.shifts[c] = uint8(min(last-strings.LastIndexByte(text[:last], lowerASCII(byte(c))), math.MaxUint8))
	}
	return s
}

// MatchesAny reports whether any of the names contains the text.
func (s *Search) MatchesAny(names ...string) bool {
	for _, name := range names {
		if isFoundIn(s, name) {
			return true
		}
	}
	return s == nil
}

// MatchesBytes reports whether name contains the text.
func (s *Search) MatchesBytes(name []byte) bool { return isFoundIn(s, name) }

// isFoundIn reports whether name contains the text of s. It allocates nothing for a name in ASCII.
func isFoundIn[T string | []byte](s *Search, name T) bool {
	if s == nil {
		return true
	}
	if !isAllASCII(name) {
		return strings.Contains(strings.ToLower(string(name)), s.text)
	}
	last := len(s.text) - 1
	for end := last; end < len(name); end += int(s.shifts[name[end]]) {
		for back := 0; lowerASCII(name[end-back]) == s.text[last-back]; back++ {
			if back == last {
				return true
			}
		}
	}
	return false
}

func isAllASCII[T string | []byte](text T) bool {
	var bits byte
	for ; len(text) >= 8; text = text[8:] {
		bits |= text[0] | text[1] | text[2] | text[3] | text[4] | text[5] | text[6] | text[7]
	}
	for i := range len(text) {
		bits |= text[i]
	}
	return bits < utf8.RuneSelf
}

func lowerASCII(c byte) byte {
	if c-'A' <= 'Z'-'A' {
		c += 'a' - 'A'
	}
	return c
}
