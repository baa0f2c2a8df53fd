package refusals

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestRefusalsOfOneMillisecondHaveOneOrderOnEveryNode(t *testing.T) {
	t.Parallel()
	refuse := func(node string, ids ...string) (own, sent []*Record) {
		var recent Recent
		for _, id := range ids {
			recent.Add(&Record{At: 1, Node: node, RequestID: id, Client: id, IsRegistered: true})
		}
		own = recent.Find(Filter{Limit: 10})
		text, err := json.Marshal(own)
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(text, &sent))
		return own, sent
	}
	atFirst, fromFirst := refuse("n1", "b", "c", "a")
	atSecond, fromSecond := refuse("n2", "y", "x", "z")

	for _, all := range [][]*Record{slices.Concat(atFirst, fromSecond), slices.Concat(atSecond, fromFirst)} {
		var got []string
		for _, r := range KeepNewest(all, 10) {
			got = append(got, r.RequestID)
		}
		assert.Equal(t, []string{"a", "c", "b", "z", "x", "y"}, got)
	}
}
