package upgrade

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

// checkHeldBack requires a node that serves nothing at the level of its cluster, and names the members that keep it there.
func (s *site) checkHeldBack(c contents, holders string) {
	s.t.Helper()
	reason := "the cluster is held by " + holders + ":"
	testwait.Until(s.t, "/readyz to say that "+reason, func() bool {
		r := s.Send("GET", "/readyz", nil)
		return r.Status == 503 && strings.Contains(r.Body, reason)
	})
	assert.Contains(s.t, s.Await(200, "GET", "/admin/v1/cluster/status", nil).Body, reason)

	token := s.asClient(c.Clients[""][0]).Send("POST", "/oauth2/token", "grant_type=client_credentials")
	assert.Equal(s.t, 503, token.Status, token.Body)
	list := s.Send("GET", "/admin/v1/clients", nil)
	assert.Equal(s.t, 503, list.Status)
	assert.Contains(s.t, list.Body, reason)
	assert.Equal(s.t, 503, s.Send("POST", "/admin/v1/roles", object{"name": "too-early"}).Status)
	assert.Equal(s.t, 503, s.As("Bearer "+c.Gateway).Send("GET", "/gateway/v1/revocations/snapshot", nil).Status)
	assert.Equal(s.t, 401, s.As("Bearer wrong").Send("DELETE", "/admin/v1/cluster/members/"+absentNode, nil).Status)
}

// TestFormat1LosesNothingInARollingUpgrade ignores the changelog, and replaces the nodes of format 1 one by one. A member is dead.
func TestFormat1LosesNothingInARollingUpgrade(t *testing.T) {
	testsuite.Join(t, "upgrade")
	u := &rollingUpgrade{machine: newMachine(t), oldBin: buildCommit(t, findLastCommit(t, 1)), newBin: testsuite.Keyraft(t)}
	u.startOldCluster()
	n1, n2, n3 := u.voters[0], u.voters[1], u.voters[2]
	u.spare.process.Kill()
	upgrade := func(n *node, holders string) {
		n.stop()
		n.launch(u.newBin)
		await(t, n.name+" to listen", func(ctx context.Context) error { return n.Call(ctx, "GET", "/livez", nil, nil) })
		n.site(t).checkHeldBack(u.contents[0], holders)
	}

	t.Log("this build votes for an old leader")
	u.makeLeader(n1)
	upgrade(n2, "n1, n3, spare")
	u.contents = append(u.contents, n3.site(t).fill("a"))

	t.Log("this build leads, and the last old node serves")
	upgrade(n1, "n3, spare")
	await(t, "this build to lead", func(ctx context.Context) error {
		if status, err := n3.GetStatus(ctx); err != nil || status.LeaderID == "n1" || status.LeaderID == "n2" {
			return err
		}
		return fmt.Errorf("the transfer gave %v", n3.Call(ctx, "POST", "/admin/v1/cluster/transfer-leader", object{"id": "n2"}, nil))
	})
	u.contents = append(u.contents, n3.site(t).fill("b"))
	u.compareData()

	t.Log("only the dead member holds the level")
	upgrade(n3, "spare")
	u.runCommand(u.newBin, n3, "operator", "remove", "spare", "--yes")
	expectWebSocketsToBeNamed(u.contents)
	for i, n := range u.voters {
		await(t, n.name+" to be ready", func(ctx context.Context) error { return n.Call(ctx, "GET", "/readyz", nil, nil) })
		n.site(t).awaitLevel(command.Level)
		n.site(t).checkSameCluster(&u.contents[i])
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	_, err := proc.EqualChecksums(ctx, n1.API, n2.API, n3.API)
	require.NoError(t, err)
	u.checkLogs()
}
