package storage

import (
	"bytes"
	"slices"
	"sync"
)

// Span stands for the keys with Lower <= key < Upper.
type Span struct{ Lower, Upper []byte }

// TableSpan returns the span of all keys that begin with the byte table.
func TableSpan(table byte) Span { return Span{[]byte{table}, PrefixEnd([]byte{table})} }

// KeySet remembers keys in bounded memory. If it gets too many of one table, it keeps only their beginnings, so it may also cover
// keys that it was never given. A table is the first byte of a key. It is safe for concurrent use.
type KeySet struct {
	limit int // of the prefixes, and of the ranges, of each table

	mu     sync.Mutex
	tables [256]*tableKeys // nil for a table that is ignored
}

type tableKeys struct {
	cut      int // how many bytes each key loses at its end
	prefixes map[string]struct{}
	ranges   []Span
}

// NewKeySet returns an empty set for keys of these tables, which must be below 0xff. It ignores all other keys.
func NewKeySet(limit int, tables []byte) *KeySet {
	s := &KeySet{limit: limit}
	for _, table := range tables {
		s.tables[table] = &tableKeys{prefixes: map[string]struct{}{}}
	}
	return s
}

// Add adds a key, which must not be empty.
func (s *KeySet) Add(key []byte) {
	t := s.tables[key[0]]
	if t == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()

	t.prefixes[string(t.prefixOf(key))] = struct{}{}
	for len(t.prefixes) > s.limit {
		shorter := make(map[string]struct{}, len(t.prefixes))
		for prefix := range t.prefixes {
			shorter[prefix[:max(len(prefix)-1, 1)]] = struct{}{}
		}
		t.prefixes = shorter
		t.cut++
	}
}

func (t *tableKeys) prefixOf(key []byte) []byte { return key[:max(len(key)-t.cut, 1)] }

// addRange adds all keys with lower <= key < upper.
func (s *KeySet) addRange(lower, upper []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for number, t := range s.tables {
		if t == nil {
			continue
		}
		whole := TableSpan(byte(number))
		part := whole
		if bytes.Compare(lower, part.Lower) > 0 {
			part.Lower = lower
		}
		if bytes.Compare(upper, part.Upper) < 0 {
			part.Upper = upper
		}
		switch {
		case bytes.Compare(part.Lower, part.Upper) >= 0:
		case len(t.ranges) == s.limit:
			t.ranges = []Span{whole}
		default:
			t.ranges = append(t.ranges, Span{bytes.Clone(part.Lower), bytes.Clone(part.Upper)})
		}
	}
}

// MayHave returns false only for a key of the set's tables that the set was never given.
func (s *KeySet) MayHave(key []byte) bool {
	t := s.tables[key[0]]
	if t == nil {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	_, found := t.prefixes[string(t.prefixOf(key))]
	return found || len(t.ranges) > 0
}

// SpansOf returns spans, in order and apart from each other, that cover all keys of a table in any of the sets.
func SpansOf(table byte, sets ...*KeySet) []Span {
	var all []Span
	for _, s := range sets {
		all = s.appendSpans(all, table)
	}
	slices.SortFunc(all, func(a, b Span) int { return bytes.Compare(a.Lower, b.Lower) })

	joined := all[:0]
	for _, next := range all {
		switch last := len(joined) - 1; {
		case last < 0 || bytes.Compare(next.Lower, joined[last].Upper) > 0:
			joined = append(joined, next)
		case bytes.Compare(next.Upper, joined[last].Upper) > 0:
			joined[last].Upper = next.Upper
		}
	}
	return joined
}

func (s *KeySet) appendSpans(to []Span, table byte) []Span {
	t := s.tables[table]
	if t == nil {
		return to
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for prefix := range t.prefixes {
		lower := []byte(prefix)
		to = append(to, Span{lower, PrefixEnd(lower)})
	}
	return append(to, t.ranges...)
}
