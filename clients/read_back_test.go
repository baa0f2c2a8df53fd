package clients_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/clients"
)

// TestCommittedWriteSucceedsOnAStaleNode lets a node lose its leader just after a commit. An error would
// tell the caller that nothing has changed, and would lose a new secret. "make chaos" found this with the
// seeds 231 and 232.
func TestCommittedWriteSucceedsOnAStaleNode(t *testing.T) {
	k := newRegistryEnv(t)
	k.Unproven.Store(true)
	made := k.create(t, clients.Registration{ClientID: "app"})
	_, err := k.registry.RotateSecret(t.Context(), k.view(), "default", made.ClientID, 0, 0)
	assert.NoError(t, err, "rotate the secret")
	_, err = k.registry.NewInitialToken(t.Context(), k.view(), "default", time.Hour, 1)
	assert.NoError(t, err, "create an initial access token")
}
