package cluster_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// TestACutOffNodeTellsItsAge checks that a node's age covers the whole time since it was cut off, and that a
// connected node gets a new confirmation on request.
func TestACutOffNodeTellsItsAge(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		c := testcluster.StartWith(t, 1, testcluster.Options{NonVoters: 1, Staleness: time.Hour})
		n := c.Nodes()[1]
		c.WaitFor("a new confirmation", func() bool { return n.StateAge(t.Context(), true) == 0 })
		c.Net.IsolateNode(n.Name)
		cut := time.Now()
		c.WaitFor("the age to grow", func() bool {
			least := time.Since(cut)
			age := n.StateAge(t.Context(), true)
			require.GreaterOrEqual(t, age, least, "the age is %s, but the node was cut off %s ago", age, least)
			return least > 500*time.Millisecond
		})
	})
}
