package scim

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestPagesAreBounded(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, parameters string
		start, count     int
	}{
		{"the first page is the default", `{}`, 1, defaultCount},
		{"a URL gives numbers as texts, with names in any case", `{"STARTINDEX":"3","count":"5"}`, 3, 5},
		{"small values are raised", `{"startIndex":0,"count":-1}`, 1, 0},
		{"a large page is cut", `{"count":1e9}`, 1, maxCount},
	} {
		q, err := ParseQuery(decode(t, tt.parameters))
		require.NoError(t, err, tt.name)
		assert.Equal(t, [2]int{tt.start, tt.count}, [2]int{q.startIndex, q.count}, tt.name)
	}
	for _, count := range []any{1.5, "many", "NaN", true} {
		_, err := ParseQuery(Object{"count": count})
		assert.ErrorIs(t, err, invalidValue, "%v", count)
	}
}

func TestAQuerySelectsAttributes(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, parameters, want string }{
		{"the ID always stays", `{"attributes":"TITLE"}`, `{"id":"u1","title":"x"}`},
		{"a part of an attribute can be chosen", `{"attributes":"title, name.givenName"}`, `{"id":"u1","title":"x","name":{"givenName":"A"}}`},
		{"a part can be excluded", `{"excludedAttributes":["id","title","name.givenName"]}`, `{"id":"u1","name":{"familyName":"L"}}`},
		{"an unknown name selects nothing", `{"attributes":"shoe"}`, `{"id":"u1"}`},
	} {
		q, err := ParseQuery(decode(t, tt.parameters))
		require.NoError(t, err, tt.name)
		got, err := json.Marshal(Users.selectionOf(q).apply(decode(t, `{"id":"u1","title":"x","name":{"givenName":"A","familyName":"L"}}`)))
		require.NoError(t, err)
		assert.JSONEq(t, tt.want, string(got), tt.name)
	}
}
