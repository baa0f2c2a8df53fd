package integration

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// rowID returns an ID whose order has nothing to do with i.
func rowID(i int) string { return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, i)))[:24] }

// largeLists holds lists that can have 100,000 rows, each after those that it needs. The search "-1234." finds one row.
var largeLists = []struct {
	path    string
	queries []string
	put     func(i int, name string) command.Command
}{
	{"clients", nil, func(i int, name string) command.Command {
		return &command.PutClient{Client: &state.Client{Tenant: "default", Id: "c" + rowID(i), Name: name, AuthMethod: "none"}}
	}},
	{"users", []string{"order=name", "order=name&search=-1234.", "old_password_hash=true"}, func(i int, name string) command.Command {
		user := &state.User{Tenant: "default", Id: rowID(i), Username: name, Key: strings.ToLower(name), Email: name + "@example.com"}
		return &command.PutUser{User: user}
	}},
	{"agents", []string{"owner=" + rowID(7)}, func(i int, name string) command.Command {
		agent := &state.Agent{Owner: rowID(i), Purpose: name, ExpiresAt: time.Now().Unix() + 3600}
		return &command.PutAgent{Client: &state.Client{Tenant: "default", Id: "a" + rowID(i), AuthMethod: "none", Agent: agent}}
	}},
	{"apis", nil, func(i int, name string) command.Command {
		api := &state.API{Tenant: "default", Name: rowID(i), Context: "/" + name, EveryKeyManager: true}
		api.Subscription = state.Open
		api.NormalAudience = []string{rowID(i)}
		return &command.PutAPI{Api: api}
	}},
	{"", nil, func(i int, name string) command.Command { // the developer API lists them
		return &command.PutApplication{Application: &state.Application{Tenant: "default", Id: rowID(i), Name: name}}
	}},
	{"api-keys", []string{"api=" + rowID(7), "application=" + rowID(7)}, func(i int, name string) command.Command {
		id := rowID(i)
		key := &state.APIKey{Tenant: "default", Id: id, Name: name, Hash: make([]byte, 32), Application: id, Apis: []string{id}}
		return &command.PutAPIKey{Key: key}
	}},
}

func rowName(i int) string { return fmt.Sprintf("Row-%d.x", i) }

// newEnvWithLists fills the first lists of largeLists, and returns the requests to measure.
func newEnvWithLists(t testing.TB, lists, rows int) (w *testEnv, requests []string) {
	w = newTestEnv(t)
	for _, list := range largeLists[:lists] {
		for i := range rows {
			w.mustApply(list.put(i, rowName(i)))
		}
		for _, query := range append([]string{"", "search=-1234."}, list.queries...) {
			if list.path != "" {
				requests = append(requests, list.path+"?"+query)
			}
		}
	}
	require.NoError(t, w.fsm.Flush())
	return w, requests
}

// readAllPages returns one field of all items, and the cursor parameter of the last page.
func (w *testEnv) readAllPages(request, field string) (values []string, last string) {
	for {
		page := w.expectJSON(200, "GET", "/admin/v1/"+request+last, "")
		for _, item := range page["items"].([]any) {
			values = append(values, fmt.Sprint(item.(map[string]any)[field]))
		}
		next, hasMore := page["next_cursor"].(string)
		if !hasMore {
			return values, last
		}
		last = "&cursor=" + next
	}
}

// It counts allocations, so it cannot run in parallel.
func TestListsDecodeOnlyTheirPage(t *testing.T) {
	if raceEnabled {
		t.Skip("under the race detector, Pebble lets random iterators copy every row")
	}
	const rows = 3000
	w, requests := newEnvWithLists(t, len(largeLists), rows)
	for _, request := range requests {
		allocations := testing.AllocsPerRun(5, func() { w.expectJSON(200, "GET", "/admin/v1/"+request+"&limit=2", "") })
		assert.Less(t, allocations, float64(rows), request)
		if strings.Contains(request, "search") || strings.Contains(request, rowID(7)) {
			found, _ := w.readAllPages(request, "id")
			assert.Len(t, found, 1, request)
		}
	}
}

func TestSearchInNameOrderFindsRareAndFrequentMatches(t *testing.T) {
	t.Parallel()
	const rows = 700
	w, _ := newEnvWithLists(t, 2, rows)
	for _, search := range []string{"", "7", "99.", "-6", "-10", "nobody"} {
		var want []string
		for i := range rows {
			if strings.Contains(rowName(i)+" "+rowID(i), search) {
				want = append(want, rowName(i))
			}
		}
		slices.Sort(want)
		got, _ := w.readAllPages("users?order=name&limit=30&search="+search, "username")
		assert.Equal(t, want, got, search)
	}
}

func TestSearchGoesOnAfterAnExactMatchThatFillsThePage(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for _, id := range []string{"web", "a-web", "other"} {
		w.mustApply(&command.PutClient{Client: &state.Client{Tenant: "default", Id: id, AuthMethod: "none"}})
	}
	w.mustApply(&command.PutClient{Client: &state.Client{Tenant: "default", Id: "a", Name: "WEB shop", AuthMethod: "none"}})
	got, _ := w.readAllPages("clients?limit=1&search=web", "client_id")
	assert.Equal(t, []string{"web", "a", "a-web"}, got)
}

func BenchmarkListsOf100000Rows(b *testing.B) {
	w, requests := newEnvWithLists(b, len(largeLists), 100_000)
	for _, request := range requests {
		_, last := w.readAllPages(request+"&limit=1000", "id")
		for i, cursor := range slices.Compact([]string{"", last}) {
			b.Run(request+[]string{"/first", "/late"}[i], func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					require.Equal(b, 200, w.call("GET", "/admin/v1/"+request+cursor, "").status)
				}
			})
		}
	}
}
