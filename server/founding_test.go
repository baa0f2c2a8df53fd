package server

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/fsm/state"
)

func TestAFounderYieldsOnlyToItsOlderCluster(t *testing.T) {
	t.Parallel()
	own := &state.Cluster{Id: "own", CreatedAt: 2, Ancestors: []string{"restored"}}
	for name, test := range map[string]struct {
		claim   cluster.Claim
		members int
		want    bool
	}{
		"an older cluster":                       {cluster.Claim{ClusterID: "old", CreatedAt: 1, HasLeader: true}, 1, true},
		"one that lacks this node's vote":        {cluster.Claim{ClusterID: "old", CreatedAt: 1}, 1, true},
		"a newer cluster":                        {cluster.Claim{ClusterID: "new", CreatedAt: 3, HasLeader: true}, 1, false},
		"the cluster whose backup it continues":  {cluster.Claim{ClusterID: "restored", CreatedAt: 1, HasLeader: true}, 1, false},
		"a forgotten disk, once it has grown":    {cluster.Claim{ClusterID: "old", CreatedAt: 1}, 3, false},
		"a working cluster, although it's grown": {cluster.Claim{ClusterID: "old", CreatedAt: 1, HasLeader: true}, 3, true},
	} {
		assert.Equal(t, test.want, yieldsTo(test.claim, own, test.members), name)
	}
}
