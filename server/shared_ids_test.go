package server

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

// TestOldDataIsCheckedForSharedIDs checks that the log and the status report an old client that has a user's
// ID, until the client is deleted.
func TestOldDataIsCheckedForSharedIDs(t *testing.T) {
	t.Parallel()
	n := testnode.New(t, testnode.Options{FeatureLevel: 1})
	for _, id := range []string{"bob-id", "other"} {
		n.MustPropose(t, &command.PutClient{Client: &state.Client{Tenant: "default", Id: id}})
	}
	n.MustPropose(t, &command.PutUser{User: &state.User{Tenant: "default", Id: "bob-id", Username: "bob", Key: "bob"}})
	n.MustPropose(t, &command.SetFeatureLevel{Level: 2})

	var log bytes.Buffer
	ids := &sharedIDs{view: n.FSM.View, log: slog.New(slog.NewTextHandler(&log, nil))}
	w := ids.ListWarnings()
	assert.Nil(t, w, "before the check")
	assert.NoError(t, ids.Err(), "before the check")
	require.NoError(t, ids.check(t.Context(), func(time.Duration) {}))
	text := log.String()
	assert.Equal(t, 1, strings.Count(text, "\n"), "the log says")
	assert.Contains(t, text, "client=bob-id user=bob", "the log says")
	w = ids.ListWarnings()
	require.Len(t, w, 1, "the status says")
	assert.Contains(t, w[0], "bob-id", "the status says")
	assert.Contains(t, w[0], "delete the client", "the status says")
	err := ids.Err()
	require.Error(t, err, "strangers are told")
	assert.NotContains(t, err.Error(), "bob", "strangers are told")
	n.MustPropose(t, &command.DeleteClient{Tenant: "default", Id: "bob-id"})
	w = ids.ListWarnings()
	assert.Nil(t, w, "once it is gone")
	assert.NoError(t, ids.Err(), "once it is gone")
}
