package access

import (
	"cmp"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
)

const (
	// maxFilteredRows limits the decoded rows that one request looks at.
	maxFilteredRows = 20_000
	// filterBatch is how many rows are read at a time once a filter has dropped some.
	filterBatch = 1000
	// beforeFirst is a cursor that precedes every row.
	beforeFirst = "\x00"
)

// Reader returns the rows of a list that follow q.After, and the cursor with which to continue, or "" at the end.
type Reader[R any] func(q state.Query) (rows []R, next string, err error)

// Listing describes how to page through and search an ordered list of rows.
type Listing[R any] struct {
	Read   Reader[R]
	Cursor func(R) string // returns the position of a row in the list
	// Names returns the names that a search matches. It is nil if Read returns only matches, as the Find methods of
	// state.View do. A list that can grow large needs one of those.
	Names func(R) []string
	// Lookup, if set, finds the row that matches the search text exactly. That row is listed first.
	Lookup func(text string) (row R, ok bool, err error)
	Filter func(R) bool // selects the visible rows; nil selects all
}

// SliceReader returns a Reader that pages through all in the order of cursor. It does not search.
func SliceReader[R any](all []R, cursor func(R) string) Reader[R] {
	return func(q state.Query) ([]R, string, error) {
		rows, next := state.FirstByName(all, cursor, q.After, q.Limit)
		return rows, next, nil
	}
}

// ReadPage returns up to limit rows that match search, starting after the given cursor. The result's Next
// field is the next page's cursor, not yet encrypted, or "" at the end. After many rows that
// do not match, it returns a short or empty page with a cursor.
func (l *Listing[R]) ReadPage(after string, limit int, search string) (Page[R], error) {
	found := []R{}
	q := state.Query{After: after, Limit: limit, Search: state.NewSearch(search)}
	first := ""

	if q.Search != nil && l.Lookup != nil {
		row, ok, err := l.Lookup(strings.TrimSpace(search))
		if err != nil {
			return Page[R]{}, err
		}
		ok = ok && l.shows(row, nil)
		if ok {
			first = l.Cursor(row)
		}
		if ok && after == "" {
			found = append(found, row)
		}
	}

	for looked := 0; ; {
		rows, next, err := l.Read(q)
		if err != nil {
			return Page[R]{}, err
		}

		for _, row := range rows {
			listed := first != "" && l.Cursor(row) == first
			if len(found) == limit && !listed {
				return Page[R]{Items: found, Next: cmp.Or(after, beforeFirst)}, nil
			}
			if after = l.Cursor(row); !listed && l.shows(row, q.Search) {
				found = append(found, row)
			}
		}

		looked += len(rows)
		if next == "" || len(found) == limit || len(rows) < q.Limit || looked >= maxFilteredRows {
			return Page[R]{Items: found, Next: next}, nil
		}
		q.After = next
		q.Limit = filterBatch
	}
}

func (l *Listing[R]) shows(row R, search *state.Search) bool {
	matches := search == nil || l.Names == nil || search.MatchesAny(l.Names(row)...)
	return matches && (l.Filter == nil || l.Filter(row))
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
	if err != nil || p.Next == "" {
		return p, err
	}
	p.Next, err = cursors.Seal(v, label, p.Next)
	return p, err
}
