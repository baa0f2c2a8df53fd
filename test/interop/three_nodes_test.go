package interop

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

// TestTokensAndRevocationsOutliveTheLeader is the story of three real processes that every "make server-test" tells.
func TestTokensAndRevocationsOutliveTheLeader(t *testing.T) {
	c := startThreeNodes(t, "--storage-stall-limit", "1m", "--shutdown-timeout", "1m") // a slow disk must not end a node
	var opaque proc.Client
	whenAvailable(t, "create a client", func(ctx context.Context) (err error) {
		opaque, err = c.Nodes[0].CreateClient(ctx, map[string]any{"access_token_format": "opaque"})
		return err
	})
	var issued []issuedToken
	issueAt := func(nodes []*proc.Node) {
		for _, node := range nodes {
			for format, client := range map[string]proc.Client{"JWT": c.Client, "opaque token": opaque} {
				issued = append(issued, issueTwoAndRevokeOne(t, node, client, format)...)
			}
		}
	}

	issueAt(c.Nodes)
	leader := findLeader(t, c)
	c.ExpectExit(leader.Proc)
	leader.Proc.Kill()
	survivors := c.NodesExcept(leader)
	issueAt(survivors)

	for _, node := range survivors {
		for _, token := range issued {
			var active bool
			whenAvailable(t, "introspect", func(ctx context.Context) (err error) {
				active, err = node.IsActive(ctx, token.client, token.value)
				return err
			})
			if active != token.wantActive {
				t.Errorf("%s: %s says active = %t, want %t", token.name, node.Name, active, token.wantActive)
			}
		}
	}
}

type issuedToken struct {
	name, value string
	client      proc.Client
	wantActive  bool
}

func issueTwoAndRevokeOne(t *testing.T, node *proc.Node, client proc.Client, format string) []issuedToken {
	t.Helper()
	kept := issuedToken{name: format + " of " + node.Name, client: client, wantActive: true}
	revoked := issuedToken{name: "revoked " + kept.name, client: client}
	for _, token := range []*issuedToken{&kept, &revoked} {
		whenAvailable(t, "issue a token", func(ctx context.Context) (err error) {
			token.value, err = node.IssueToken(ctx, client, "")
			return err
		})
	}
	whenAvailable(t, "revoke a token", func(ctx context.Context) error { return node.RevokeOwn(ctx, client, revoked.value) })
	return []issuedToken{kept, revoked}
}

// whenAvailable repeats a request while the answer is 503, as a client does during an election. Any other
// error fails the test.
func whenAvailable(t *testing.T, what string, request func(context.Context) error) {
	t.Helper()
	var err error
	testwait.Until(t, what, func() bool {
		err = request(t.Context())
		return proc.StatusOf(err) != http.StatusServiceUnavailable
	})
	require.NoError(t, err, what)
}

func findLeader(t *testing.T, c *proc.Cluster) (leader *proc.Node) {
	t.Helper()
	testwait.Until(t, "a leader", func() bool {
		for _, node := range c.Nodes {
			if status, err := node.GetStatus(t.Context()); err == nil && status.LeaderID == status.NodeID {
				leader = node
			}
		}
		return leader != nil
	})
	return leader
}

// startThreeNodes starts three voters, which stop when the test ends.
func startThreeNodes(t *testing.T, flags ...string) *proc.Cluster {
	t.Helper()
	c, err := proc.NewCluster(testsuite.Keyraft(t), t.TempDir(), 0, 0, 0)
	require.NoError(t, err)
	c.Flags = flags
	t.Cleanup(func() {
		assert.NoError(t, c.Stop())
		if t.Failed() {
			t.Log(c.LogTails())
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	require.NoError(t, c.Run(ctx))
	return c
}
