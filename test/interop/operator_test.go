package interop

import (
	"strconv"
	"testing"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestOperatorPage kills the leader while the portal's cluster page is open on it.
func TestOperatorPage(t *testing.T) {
	testsuite.Join(t, "browser-setups")
	requirePrograms(t, "node", chromium())
	requireNodeModules(t, "browser")
	c := startThreeNodes(t)
	first, second := c.Nodes[0], c.Nodes[1]
	c.ExpectExit(first.Proc) // the suite kills it
	runNode(t, "browser", []string{
		"KEYRAFT_ADDR=" + first.Base, "KEYRAFT_TOKEN=" + c.Admin, "KEYRAFT_LEADER=" + strconv.Itoa(first.Proc.PID()),
		"KEYRAFT_FOLLOWER=" + strconv.Itoa(second.Proc.PID()), "KEYRAFT_FOLLOWER_ADDR=" + second.Base, "KEYRAFT_BIN=" + c.Bin,
	}, "operator.mjs")
}

// TestPortalStory uses only the portal to go from an empty cluster to a gateway that protects an API.
func TestPortalStory(t *testing.T) {
	testsuite.Join(t, "story")
	requirePrograms(t, "node", chromium())
	requireNodeModules(t, "browser")
	c, partner := startThreeNodes(t), start(t)
	runNode(t, "browser", []string{
		"KEYRAFT_ADDR=" + c.Nodes[0].Base, "KEYRAFT_TOKEN=" + c.Admin, "KEYRAFT_BIN=" + c.Bin,
		"KEYRAFT_PARTNER=" + partner.URL, "KEYRAFT_PARTNER_TOKEN=" + partner.AdminToken,
	}, "story.mjs")
}

// TestClusterPageWithoutQuorum kills two of three nodes while the portal's cluster page is open on the third.
func TestClusterPageWithoutQuorum(t *testing.T) {
	testsuite.Join(t, "browser-setups")
	requirePrograms(t, "node", chromium())
	requireNodeModules(t, "browser")
	c := startThreeNodes(t)
	c.ExpectExit(c.Nodes[1].Proc)
	c.ExpectExit(c.Nodes[2].Proc)
	runNode(t, "browser", []string{
		"KEYRAFT_ADDR=" + c.Nodes[0].Base, "KEYRAFT_TOKEN=" + c.Admin,
		"KEYRAFT_OTHERS=" + strconv.Itoa(c.Nodes[1].Proc.PID()) + " " + strconv.Itoa(c.Nodes[2].Proc.PID()),
	}, "no-quorum.mjs")
}
