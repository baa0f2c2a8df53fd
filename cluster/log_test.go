package cluster

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
)

// TestARepeatedErrorIsLoggedOnceAMinute checks that an error that repeats five times a second does not flood
// the log.
func TestARepeatedErrorIsLoggedOnceAMinute(t *testing.T) {
	t.Parallel()
	var r logThrottle
	at := time.Unix(1e9, 0)
	for _, step := range []struct {
		what, text string
		after      time.Duration
		want       bool
	}{
		{"a", "port in use", 0, true},
		{"a", "port in use", 200 * time.Millisecond, false},
		{"b", "port in use", 0, true},
		{"a", "no such host", time.Second, true},
		{"a", "no such host", repeatEvery - time.Second, false},
		{"a", "no such host", time.Second, true},
		{"a", "", time.Second, false},
		{"a", "no such host", time.Second, true},
	} {
		at = at.Add(step.after)
		if got := r.shouldLog(step.what, step.text, at); got != step.want {
			t.Errorf("%s %q at %s: told %v", step.what, step.text, at.Sub(time.Unix(1e9, 0)), got)
		}
	}
}

func TestNothingNewToSnapshotIsNoError(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	log := raftLogger(slog.New(slog.NewTextHandler(&out, nil)))

	log.Error("failed to take snapshot", "error", raft.ErrNothingNewToSnapshot)
	assert.Empty(t, out.String())

	log.Error("failed to take snapshot", "error", io.ErrShortWrite)
	assert.Contains(t, out.String(), "level=ERROR")
}
