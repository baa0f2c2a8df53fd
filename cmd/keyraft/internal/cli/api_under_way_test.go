package cli

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/sdk/admin"
)

func TestACommandWaitsUntilItsChangeHasReachedAllSubscribers(t *testing.T) {
	t.Parallel()
	const underWay = `{"name":"next","enabled":true,"under_way":true}`
	old, next := admin.GetAPI("old").Path, admin.GetAPI("next").Path
	n := newFakeNode(t, map[string][]fakeResponse{
		"POST " + old + "/versions": {{201, underWay, map[string]string{"X-Keyraft-Under-Way": "next"}}},
		"GET " + next:               {{200, underWay, nil}, {200, `{"name":"next","enabled":true}`, nil}},
	})

	got := n.runCLI(t, cliCall{args: []string{"api", "new-version", "old", "next", "--output", "json"}})
	require.Zero(t, got.code, got.err)
	assert.JSONEq(t, `{"name":"next","enabled":true}`, got.out)

	var methods []string
	for _, r := range n.requests() {
		methods = append(methods, r.Method)
	}
	assert.Equal(t, []string{"GET", "GET"}, methods[len(methods)-2:])
}
