package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestDataFolderOfTheFirstVersion opens the data folder of a killed first-version node and checks its
// contents. Never regenerate the archive: a failure means that old data is unreadable.
func TestDataFolderOfTheFirstVersion(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	n := w.newNode("v1", nil)
	require.NoError(t, os.MkdirAll(n.dir, 0o700))
	archive, err := filepath.Abs("testdata/v1-node.tar.gz")
	require.NoError(t, err)
	out, err := exec.Command("tar", "-C", n.dir, "-xzf", archive).CombinedOutput()
	require.NoError(t, err, "unpack: %s", out)
	n.run()
	w.loadCredentials(n)
	ids := must(n.ClientIDs(w.stepContext()))(t)
	for _, id := range []string{"demo", "opaque", "kept-0", "kept-1", "kept-2", "kept-3", "kept-4"} {
		assert.True(t, ids[id], "client %s is gone", id)
	}
	s := must(n.GetStatus(w.stepContext()))(t)
	assert.GreaterOrEqual(t, s.AppliedIndex, uint64(19))
	assert.GreaterOrEqual(t, s.Head, uint64(5))
	_, err = n.IssueToken(w.stepContext(), w.client, "")
	assert.NoError(t, err, "the demo client's secret of then")
	// The leader creates cluster keys that later versions introduced. This client's secret is sealed with one
	// of them.
	w.await("the keys of a later version", func(ctx context.Context) error {
		_, err := n.CreateClient(ctx, map[string]any{"client_id": "later", "token_endpoint_auth_method": "client_secret_jwt"})
		return err
	})
	n.kill()
	require.NoError(t, os.RemoveAll(filepath.Join(n.dir, "state"))) // the start must read the whole log
	n.run()
	ids = must(n.ClientIDs(w.stepContext()))(t)
	assert.True(t, ids["kept-4"], "the clients after a replay of the log")
	assert.True(t, ids["later"], "the clients after a replay of the log")
}
