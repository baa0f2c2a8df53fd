package access

import (
	"slices"
	"sort"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
)

const (
	// maxSearchRows limits the rows that one search request scans. At the limit it returns a short or empty
	// page with a cursor.
	maxSearchRows   = 20_000
	searchBatchSize = 1000 // rows read at a time
)

// Search is a case-insensitive substring filter from the search query parameter. The empty Search matches
// everything.
type Search string

// SearchOf turns text into a search term by trimming spaces and converting it to lower case.
func SearchOf(text string) Search { return Search(strings.ToLower(strings.TrimSpace(text))) }

// MatchesAny reports whether any of the names contains the search text.
func (s Search) MatchesAny(names ...string) bool {
	return s == "" || slices.ContainsFunc(names, func(name string) bool { return strings.Contains(strings.ToLower(name), string(s)) })
}

// Listing describes how to page through and search an ordered list of rows.
type Listing[R any] struct {
	// Read returns up to n rows after a cursor, and whether there may be more.
	Read   func(after string, n int) (rows []R, hasMore bool, err error)
	Cursor func(R) string   // returns the position of a row in the list
	Names  func(R) []string // returns the names that a search matches
	// Lookup, if set, finds the row that matches the search text exactly. That row is listed first.
	Lookup func(text string) (row R, ok bool, err error)
	Filter func(R) bool // selects the visible rows; nil selects all
}

// SliceReader returns a function that pages through `all`, sorted by cursor, for use as Listing.Read. That
// function returns up to n rows after the given cursor, and whether more follow. `all` is not modified.
func SliceReader[R any](all []R, cursor func(R) string) func(after string, n int) ([]R, bool, error) {
	sorted := slices.SortedFunc(slices.Values(all), func(x, y R) int { return strings.Compare(cursor(x), cursor(y)) })
	return func(after string, n int) ([]R, bool, error) {
		from := 0
		if after != "" {
			from = sort.Search(len(sorted), func(i int) bool { return cursor(sorted[i]) > after })
		}
		return sorted[from:min(from+n, len(sorted))], from+n < len(sorted), nil
	}
}

// ReadPage returns up to limit rows that match search, starting after the given cursor. The result's Next
// field is the next page's cursor, not yet encrypted, or "" at the end.
func (l *Listing[R]) ReadPage(after string, limit int, search string) (Page[R], error) {
	found := []R{}
	text := SearchOf(search)
	once := limit + 1
	first := ""
	if text != "" || l.Filter != nil {
		once = searchBatchSize
	}
	if text != "" && l.Lookup != nil {
		row, ok, err := l.Lookup(strings.TrimSpace(search))
		if err != nil {
			return Page[R]{}, err
		}
		ok = ok && (l.Filter == nil || l.Filter(row))
		if ok {
			first = l.Cursor(row)
		}
		if ok && after == "" {
			found = append(found, row)
		}
	}
	for looked := 0; ; {
		rows, hasMore, err := l.Read(after, once)
		if err != nil {
			return Page[R]{}, err
		}
		for _, row := range rows {
			if len(found) == limit {
				return Page[R]{Items: found, Next: after}, nil
			}
			after = l.Cursor(row)
			matches := text.MatchesAny(l.Names(row)...) && (l.Filter == nil || l.Filter(row))
			if matches && (first == "" || after != first) {
				found = append(found, row)
			}
		}
		if !hasMore || len(rows) == 0 {
			return Page[R]{Items: found}, nil
		}
		if looked += len(rows); looked >= maxSearchRows {
			return Page[R]{Items: found, Next: after}, nil
		}
	}
}

// QueryPage returns the page that the limit, cursor and search parameters select, with an encrypted cursor
// for the next page. label names the list; a cursor is valid only with the same label.
func (l *Listing[R]) QueryPage(v *state.View, cursors Cursors, label string, query httpapi.Values) (Page[R], error) {
	limit, err := ParseLimit(query.Get("limit"))
	if err != nil {
		return Page[R]{}, err
	}
	after, err := cursors.Open(v, label, query.Get("cursor"))
	if err != nil {
		return Page[R]{}, err
	}
	p, err := l.ReadPage(after, limit, query.Get("search"))
	if err == nil && p.Next != "" {
		p.Next, err = cursors.Seal(v, label, p.Next)
	}
	return p, err
}
