package api

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// editOperations returns a copy of the list with up to so many operations added, removed or replaced.
func editOperations(dice *rand.Rand, list []*state.Operation, edits int) []*state.Operation {
	methods := []string{"", "GET", "GET", "HEAD", "POST"}
	paths := []string{"/*", "/a", "/a/", "/A", "/a/*", "/a/b", "/a/{id}", "/{id}", "/{id}/b", "/{id}:run", "/b", "/a.json"}
	list = slices.Clone(list)
	for range 1 + dice.IntN(edits) {
		o := &state.Operation{Method: methods[dice.IntN(len(methods))], Path: paths[dice.IntN(len(paths))]}
		if len(list) > 0 && dice.IntN(2) == 0 {
			i := dice.IntN(len(list))
			o.Method = list[i].GetMethod()
			o.Path = list[i].GetPath()
			list = slices.Delete(list, i, i+1)
			if dice.IntN(2) == 0 {
				continue
			}
		}

		switch dice.IntN(8) {
		case 0, 1:
			o.Public = true
		case 2, 3:
			o.Closed = true
		case 4:
			o.Scopes = []string{"write"}
		default:
			o.Scopes = []string{"read"}
		}
		list = append(slices.DeleteFunc(list, func(other *state.Operation) bool { return other.Key() == o.Key() }), o)
	}
	return list
}

func rulesOf(t *testing.T, api *state.API) *match.API {
	form := gatewayform.API(api)
	table, err := new(match.Table).WithChange(match.Change{APIs: []*match.API{form.BuildRules()}})
	require.NoError(t, err)
	return table.API("default", "orders")
}

func TestADevelopersWriteAndItsWithdrawalChangeOnlyWhatSheMayChange(t *testing.T) {
	t.Parallel()
	var requests []match.Request
	for _, method := range []string{"GET", "HEAD", "POST", "PUT"} {
		for _, path := range []string{
			"", "/", "/a", "/a/", "/A", "/%61", "/a;x", "/a.json", "/a/b", "/a/B", "/a/b/", "/a/c", "/a/b/c", "/b", "/b/b", "/c", "/a:run",
		} {
			requests = append(requests, match.Request{Method: method, URL: "/orders" + path})
		}
	}
	admits := func(api *match.API, r match.Request) bool {
		_, verdict := api.CheckScopes("read write", r)
		return verdict == match.Allowed
	}

	dice := rand.New(rand.NewPCG(1, 2))
	const rounds = 6000
	counted := 0
	for round := range rounds {
		rule := []state.DraftRule{state.DraftWhole, state.DraftWithCredential}[round%2]
		confirmed := &state.API{Tenant: "default", Name: "orders", Context: "/orders", Operations: editOperations(dice, nil, 5)}
		written := proto.CloneOf(confirmed)
		written.Operations = editOperations(dice, written.GetOperations(), 2)

		left := confirmed.WithDraft(written, rule)
		if left.GetDraft() != nil {
			left.Draft = nil
			require.True(t, proto.Equal(confirmed, left), "a withdrawal of %v leaves %v of %v", written, left, confirmed)
			continue
		}
		require.True(t, proto.Equal(written, left))
		require.Subset(t, confirmed.AllScopes(), left.AllScopes())
		counted++

		opened := proto.CloneOf(confirmed)
		for _, o := range opened.GetOperations() {
			o.Closed = false
		}
		before, unclosed, after := rulesOf(t, confirmed), rulesOf(t, opened), rulesOf(t, left)
		for _, r := range requests {
			becomesPublic := after.IsPublic(r) && !before.IsPublic(r)
			mustStayOut := !admits(before, r) && (admits(unclosed, r) || rule == state.DraftWithCredential)
			if becomesPublic || mustStayOut && admits(after, r) {
				t.Fatalf("rule %d opens %s %s\nbefore: %v\nafter: %v", rule, r.Method, r.URL, confirmed, left)
			}
		}
	}
	require.Greater(t, counted, rounds/5, "many lists count at once")
}
