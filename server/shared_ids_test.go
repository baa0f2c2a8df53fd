package server

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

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
	if w := ids.ListWarnings(); w != nil || ids.Err() != nil {
		t.Errorf("before the check: %v", w)
	}
	if err := ids.check(t.Context(), func(time.Duration) {}); err != nil {
		t.Fatal(err)
	}
	if text := log.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, "client=bob-id user=bob") {
		t.Errorf("the log says: %s", text)
	}
	w := ids.ListWarnings()
	if len(w) != 1 || !strings.Contains(w[0], "bob-id") || !strings.Contains(w[0], "delete the client") {
		t.Errorf("the status says: %q", w)
	}
	if err := ids.Err(); err == nil || strings.Contains(err.Error(), "bob") {
		t.Errorf("strangers are told: %v", err)
	}
	n.MustPropose(t, &command.DeleteClient{Tenant: "default", Id: "bob-id"})
	if w := ids.ListWarnings(); w != nil || ids.Err() != nil {
		t.Errorf("once it is gone: %v", w)
	}
}
