package cli

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
)

// TestRemovalCountsMissingVoters checks that the question before a removal does not count on dead voters.
func TestRemovalCountsMissingVoters(t *testing.T) {
	t.Parallel()
	for voters, want := range map[int]string{
		3: "writes need 2 of them and only 1 can be reached, so all writes stop.",
		4: "writes need 2 of them and 2 can be reached, so 0 more may fail.",
	} {
		members := `[{"id":"n1","suffrage":"voter","state":"unreachable"}`
		for i := 2; i <= voters; i++ {
			members += fmt.Sprintf(`,{"id":"n%d","suffrage":"voter","state":"ready"}`, i)
		}
		node := newFakeNode(t, map[string][]fakeResponse{"GET /admin/v1/cluster/members": {{status: 200, body: members + "]"}}})
		got := node.runCLI(t, cliCall{args: []string{"operator", "remove", "n2"}, stdin: "no\n", terminal: true})
		assert.Contains(t, got.out+got.err, want, "%d voters", voters)
	}
}
