package state

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestDeparturesOfOneMillisecondAreListedLatestFirst(t *testing.T) {
	t.Parallel()
	v := mustCommit(t, load(t, open(t)), func(b *Batch) {
		for i, group := range []string{"b", "c", "a"} {
			b.PutTeamDeparture(&TeamDeparture{Tenant: "t", Application: "app", Group: group, LeftAt: 1, ExpiresAt: 1, Generation: uint64(i + 1)})
		}
	})
	departures, err := v.listTeamDepartures(&Application{Tenant: "t", Id: "app"})
	require.NoError(t, err)

	var got []string
	for _, d := range departures {
		got = append(got, d.GetGroup())
	}
	assert.Equal(t, []string{"a", "c", "b"}, got)
}
