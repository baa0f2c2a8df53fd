package e2e

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/tools/proc"
)

// TestLeaderKilledWhileAGroupIsRenamed kills the node that serves the request as soon as another one shows the new name, which is
// usually between the batches. Once a receipt is complete, every member must have that name.
func TestLeaderKilledWhileAGroupIsRenamed(t *testing.T) {
	t.Parallel()
	w, nodes := startCluster(t)
	leader := w.awaitLeader(nodes...)
	rest := without(nodes, leader)

	var created struct{ ID, Token string }
	require.NoError(t, leader.Write(w.stepContext(), http.MethodPost, "/admin/v1/scim-sources", map[string]any{"name": "hr"}, nil))
	require.NoError(t, leader.Write(w.stepContext(), http.MethodPost, "/admin/v1/scim-sources/hr/token", nil, &created))
	source := leader.API
	source.Token = created.Token

	members := make([]map[string]string, 2000)
	var creations sync.WaitGroup
	for part := range slices.Chunk(members, 125) {
		creations.Go(func() {
			for i := range part {
				var user struct{ ID string }
				assert.NoError(t, source.Write(t.Context(), http.MethodPost, "/scim/v2/Users", map[string]any{"userName": rand.Text()}, &user))
				part[i] = map[string]string{"value": user.ID}
			}
		})
	}
	creations.Wait()
	group := map[string]any{"displayName": "sales", "members": members}
	require.NoError(t, source.Write(w.stepContext(), http.MethodPost, "/scim/v2/Groups", group, &created))

	rename := map[string]any{"Operations": []any{map[string]any{"op": "replace", "path": "displayName", "value": "trade"}}}
	answered := make(chan error, 1)
	go func() {
		answered <- source.Call(t.Context(), http.MethodPatch, "/scim/v2/Groups/"+created.ID, rename, nil)
	}()
	w.await("the new name", func(ctx context.Context) error {
		return rest[0].Call(ctx, http.MethodGet, "/admin/v1/groups/trade", nil, nil)
	})
	leader.kill()
	t.Logf("the rename ended with: %v", <-answered)

	next := w.awaitLeader(rest...)
	w.await("a complete receipt", func(ctx context.Context) error {
		var receipt proc.Receipt
		err := next.Call(ctx, http.MethodGet, "/admin/v1/receipt?timeout=1ms", nil, &receipt)
		if err == nil && !receipt.Complete {
			return errors.New("it is incomplete")
		}
		return err
	})

	users := must(proc.List[struct{ Groups []string }](w.stepContext(), next.API, "/admin/v1/users"))(t)
	renamed := 0
	for _, user := range users {
		if slices.Equal(user.Groups, []string{"trade"}) {
			renamed++
		}
	}
	assert.Equal(t, len(members), renamed)
	assert.NoError(t, next.Write(w.stepContext(), http.MethodPost, "/admin/v1/groups", map[string]any{"name": "sales"}, nil))
	w.equalChecksums(rest...)
}
