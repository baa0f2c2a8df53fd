package integration

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testkey"
	"github.com/keyraft/keyraft/test/testutil/testserver"
)

// TestACodeStaysUsedWhenTheNodeFails lets a node fail right after it has committed the use of a code. The
// client gets no tokens, and its retry at another node gets none either (I3).
func TestACodeStaysUsedWhenTheNodeFails(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.createClient("app", func(*clients.Registration) {})
	redemption := []string{"code", w.newCode("app", "openid"), "redirect_uri", "https://app.example/cb"}
	healthy := w.svc
	committed := false
	w.svc = must(testserver.Assemble(w.Node,
		testserver.Config{Now: w.Now, PasswordCost: testkey.PasswordCost, ConfigureGrants: func(c *grants.Config) {
			propose := c.Propose
			c.Propose = func(ctx context.Context, cmd command.Command) (command.Result, error) {
				result, err := propose(ctx, cmd)
				committed = err == nil && result.Err() == nil
				return command.Result{}, command.ErrOutcomeUnknown
			}
		}}))(t)
	_, err := w.requestToken("app", "authorization_code", redemption...)
	require.Error(t, err, "the failing node")
	require.True(t, committed, "the failing node")
	w.svc = healthy
	out, err := w.requestToken("app", "authorization_code", redemption...)
	w.expectError("the retry", out, err, oauth.InvalidGrant)
	w.login("app", "openid")
}
