package e2e

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/tools/proc"
)

// TestOutcomeUnknown stops the majority after the leader accepts a write but before the commit. Leader and
// follower must return 503 outcome_unknown with Retry-After. Writes must resume when
// the majority returns.
func TestOutcomeUnknown(t *testing.T) {
	t.Parallel()

	w, nodes := startCluster(t)
	// issuing an opaque token writes without reading first
	c := must(nodes[0].CreateClient(w.stepContext(), map[string]any{"access_token_format": "opaque"}))(t)

	for _, at := range []string{"leader", "follower"} {
		unknown := false
		for round := 0; round < 5 && !unknown; round++ {
			leader := w.awaitLeader(nodes...)
			queriedNode, paused := leader, without(nodes, leader)
			if at == "follower" {
				queriedNode, paused = paused[0], []*node{leader, paused[1]}
			}

			// Wait until the resumed node has reconnected and confirmed its state.
			w.await("the asked node", func(ctx context.Context) error {
				_, err := queriedNode.IssueToken(ctx, c, "")
				return err
			})

			for _, n := range paused {
				n.pause()
			}
			_, err := queriedNode.IssueToken(w.stepContext(), c, "")
			for _, n := range nodes {
				n.resume()
			}

			var refused *proc.StatusError
			if !errors.As(err, &refused) || refused.Status != http.StatusServiceUnavailable || refused.RetryAfter == "" {
				t.Errorf("at the %s: answered with %v; want 503 with Retry-After", at, err)
				break
			}
			// The leader may have stepped down a moment before it came.
			unknown = strings.Contains(refused.Body, `"outcome_unknown"`)

			w.await("writes again", func(ctx context.Context) error {
				_, err := queriedNode.IssueToken(ctx, c, "")
				return err
			})
		}
		assert.True(t, unknown, "at the %s: no write was left with an unknown outcome", at)
	}

	w.equalChecksums(nodes...)
}
