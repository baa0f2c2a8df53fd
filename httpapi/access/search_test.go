package access

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
)

// TestListingPagesWithCursors pages through a list of numbers with cursors.
func TestListingPagesWithCursors(t *testing.T) {
	t.Parallel()
	const rows = 2*maxFilteredRows + 500
	list := Listing[int]{
		Read: func(q state.Query) (out []int, next string, err error) {
			after, n := q.After, q.Limit
			first := 0
			if after != "" {
				_, _ = fmt.Sscan(strings.TrimLeft(after, "0")+" ", &first) // a value from Cursor
				first++
			}
			for i := first; i < rows && len(out) < n; i++ {
				out = append(out, i)
			}
			if len(out) == n {
				next = fmt.Sprintf("%06d", out[n-1])
			}
			return out, next, nil
		},
		Cursor: func(i int) string { return fmt.Sprintf("%06d", i) },
		Names:  func(i int) []string { return []string{fmt.Sprint("Row ", i)} },
		Lookup: func(text string) (int, bool, error) { return rows - 1, text == "last", nil },
	}

	for _, tt := range []struct {
		name, search string
		limit, calls int
		want         []int
	}{
		{
			name: "a search finds in whatever case, beyond what one call looks at", search: " rOW 4012", limit: 5,
			calls: 5, want: []int{4012, 40120, 40121, 40122, 40123, 40124, 40125, 40126, 40127, 40128, 40129},
		},
		{name: "what is named outright comes first, and once", search: "last", limit: 5, calls: 3, want: []int{rows - 1}},
		{name: "nothing is found in the end", search: "column", limit: 5, calls: 3},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var got []int
			after, calls := "", 0
			for {
				page, err := list.ReadPage(after, tt.limit, tt.search)
				found, next := page.Items, page.Next
				require.NoError(t, err, "%v", found)
				require.LessOrEqual(t, len(found), tt.limit)
				got = append(got, found...)
				if calls++; next == "" {
					break
				}
				after = next
			}

			assert.Empty(t, cmp.Diff(tt.want, got, cmpopts.EquateEmpty()))
			assert.LessOrEqual(t, calls, tt.calls)
		})
	}

	odd := list
	odd.Filter = func(i int) bool { return i%2 == 1 }
	page, err := odd.ReadPage("040000", 3, "")
	require.NoError(t, err, "of odd rows alone")
	assert.Equal(t, []int{40001, 40003, 40005}, page.Items, "of odd rows alone")
	page, err = odd.ReadPage("", 5, "last")
	require.NoError(t, err, "an odd row that is named outright")
	assert.Equal(t, []int{rows - 1}, page.Items, "an odd row that is named outright")

	odd.Filter = func(i int) bool { return i%2 == 0 }
	page, err = odd.ReadPage("", 5, "last")
	require.NoError(t, err, "a row that is named outright and not shown")
	assert.Empty(t, page.Items, "a row that is named outright and not shown")

	all := 0
	for after := ""; ; {
		page, err := list.ReadPage(after, 1000, "")
		found, next := page.Items, page.Next
		require.NoError(t, err)
		if all += len(found); next == "" {
			break
		}
		after = next
	}
	assert.Equal(t, rows, all, "without a search there are %d rows of %d", all, rows)
}
