package accesschange

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
)

// maxSortedName is how many bytes of a name decide its place, so that a cursor stays short.
const maxSortedName = 100

// lastPlace follows every name.
const lastPlace = string(unicode.MaxRune)

// entry is a part of the report that has its place before its rows are known: the callers of one holder, or a single row.
type entry struct {
	place  string // begins the cursors of its rows
	holder string
	row    *Access
}

func placeOf(name, holder string) string {
	name = strings.ToLower(name)
	return strings.ToValidUTF8(name[:min(len(name), maxSortedName)], "") + "\x00" + holder + "\x00"
}

// addHolders gives each holder its place by the name of its application or client.
func (r *Roster) addHolders(holders []string) error {
	for _, holder := range holders {
		app, err := r.readApplication(holder)
		if err != nil {
			return err
		}

		name := app.GetName()
		if manager, id := subscription.ClientIn(holder); id != "" && manager == 0 {
			name = cmp.Or(r.after.v.Client(r.tenant, id).GetName(), id)
		} else if id == unknownClient {
			name = lastPlace
		} else {
			name = cmp.Or(name, id)
		}
		r.entries = append(r.entries, entry{place: placeOf(name, holder), holder: holder})
	}
	return r.ctx.Err()
}

// Read returns the callers that q selects, in the order of their names, without their last uses. An agent follows the one that has
// started it. Only these rows are worked out, since each takes as long as placing a dozen.
func (r *Roster) Read(q state.Query) (found []Access, next string, err error) {
	start, _ := slices.BinarySearchFunc(r.entries, q.After, func(e entry, after string) int {
		return strings.Compare(e.place+lastPlace, after)
	})

	found = []Access{}
	for _, e := range r.entries[start:] {
		rows, err := r.listRows(e)
		if err := cmp.Or(err, r.ctx.Err()); err != nil {
			return nil, "", err
		}

		for i, row := range rows {
			if row.cursor = fmt.Sprintf("%s%07d", e.place, i); row.cursor <= q.After || !row.matches(q.Search) {
				continue
			}
			if len(found) == q.Limit {
				return found, found[len(found)-1].cursor, nil
			}
			found = append(found, row)
		}
	}
	return found, "", nil
}

func (r *Roster) listRows(e entry) ([]Access, error) {
	if e.row != nil {
		return []Access{*e.row}, nil
	}
	return r.listCallersOf(e.holder)
}

// Cursor returns the row's position, for state.Query.
func (a Access) Cursor() string { return a.cursor }

func (a Access) matches(s *state.Search) bool {
	return s.MatchesAny(a.Name, a.Application, a.Owner, a.ClientID, a.APIKey, a.KeyManager, a.KeyType, a.Plan, a.ApprovedBy) ||
		s.MatchesAny(a.Scopes...) || s.MatchesAny(a.UserScopes...)
}
