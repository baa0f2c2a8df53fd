package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/net/member"
)

// restoreAt restores a snapshot at a node that reads the upload and then calls answer. live answers the probes.
func restoreAt(t *testing.T, idle time.Duration, answer, live http.HandlerFunc, args ...string) cliResult {
	path := filepath.Join(t.TempDir(), "good.snap")
	require.NoError(t, os.WriteFile(path, []byte(snapshotText), 0o600))
	routes := http.NewServeMux()
	routes.HandleFunc("GET /livez", live)
	routes.HandleFunc("POST /admin/v1/cluster/snapshot", func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		answer(w, r)
	})
	node := httptest.NewServer(routes)
	t.Cleanup(node.Close)

	c := snapshotCall(append([]string{"restore", path, "--yes", "--addr", node.URL}, args...)...)
	c.idle = idle
	return c.run(t)
}

func sendEvents(events ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		for _, event := range events {
			_, _ = fmt.Fprintf(w, "data: %s\n\n", event)
		}
		_ = http.NewResponseController(w).Flush()
	}
}

func hang(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

const progressEvent = `{"progress":{"state":"running","phase":"installing"}}`

func TestARestoreFollowsItsEvents(t *testing.T) {
	t.Parallel()
	got := restoreAt(t, 0, sendEvents(progressEvent, `{"result":{"epoch":2}}`), hang, "-o", "json")
	assert.Zero(t, got.code, got.err)
	assert.JSONEq(t, `{"epoch":2}`, got.out)

	got = restoreAt(t, 0, sendEvents(progressEvent, `{"error":{"status":422,"code":"bad_snapshot","detail":"its checksum differs"}}`), hang)
	assert.Equal(t, 1, got.code)
	assert.Equal(t, "keyraft: its checksum differs (bad_snapshot)\n", got.err)

	got = restoreAt(t, 0, sendEvents(progressEvent), hang)
	assert.Equal(t, 1, got.code)
	assert.Contains(t, got.err, "it ends early; the outcome is unknown")
	assert.Contains(t, got.err, "'keyraft operator status' shows how it has ended once the cluster is healthy")
	assert.Contains(t, got.err, "it has failed if last_restore is missing or older than 20")

	unlisted := `{"result":{"changes":[{"kind":"user","outcome":"removed"}],"unlisted":[{"kind":"user","outcome":"removed","count":7}]}}`
	assert.Contains(t, restoreAt(t, 0, sendEvents(unlisted), hang).out, "Changes: 8, of which 0 may give access.")
}

func TestARestoreEndsAtANodeThatHangs(t *testing.T) {
	t.Parallel()
	fallSilent := func(w http.ResponseWriter, r *http.Request) {
		sendEvents(progressEvent)(w, r)
		hang(w, r)
	}
	for _, answer := range []http.HandlerFunc{hang, fallSilent} {
		got := restoreAt(t, 50*time.Millisecond, answer, hang)
		assert.Equal(t, 1, got.code)
		assert.Contains(t, got.err, "no data was transferred for 50ms")
	}
}

func TestPhasesAreShownWithTheirBytes(t *testing.T) {
	t.Parallel()
	job := member.RestoreJob{State: member.RestoreRunning, Phase: member.PhaseSending, Bytes: 1 << 20, Size: 3 << 30, BeganAt: 1}
	assert.Regexp(t, `^running since .*: sending it to the other nodes \(1.0 MiB of 3.0 GiB\)$`, formatRestoreJob(job))

	job = member.RestoreJob{State: member.RestoreDone, EndedAt: 1, Epoch: 2, SafetyBackup: &member.SafetyBackup{Node: "n1", File: "a.snap"}}
	assert.Regexp(t, `^done at .*, epoch 2, safety backup a.snap at node n1$`, formatRestoreJob(job))
}

func TestAStreamMayStallWhileItsNodeLives(t *testing.T) {
	t.Parallel()
	probes := make(chan bool)
	a := &api{io: console{IdleTimeout: time.Millisecond}}
	watched, _, stop := a.watchStream(t.Context(), func() bool { return <-probes })
	defer stop()

	for range 3 {
		probes <- true
	}
	require.NoError(t, watched.Err())
	probes <- false
	<-watched.Done()
	close(probes)
}
