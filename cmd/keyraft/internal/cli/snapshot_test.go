package cli

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// snapshotText is a stream that readSnapshot accepts as complete.
const snapshotText = "KRSNAP 42 rows rows rows END"

// readSnapshot is a fake snapshot reader that checks only the header and trailer.
func readSnapshot(r io.Reader) (any, error) {
	text, err := io.ReadAll(r)
	if err != nil {
		return nil, err
	}
	if !bytes.HasPrefix(text, []byte("KRSNAP ")) || !bytes.HasSuffix(text, []byte(" END")) {
		return nil, errors.New("the trailer is missing")
	}
	return map[string]any{"applied_index": 42, "cluster": "c1"}, nil
}

func snapshotCall(args ...string) cliCall {
	return cliCall{args: append([]string{"operator", "snapshot"}, args...), deps: deps{InspectSnapshot: readSnapshot}}
}

// TestSnapshotSaveBreaksOff: a node that dies in the middle leaves no file.
func TestSnapshotSaveBreaksOff(t *testing.T) {
	t.Parallel()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "1000")
		_, _ = io.WriteString(w, "KRSNAP ")
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}))
	t.Cleanup(s.Close)
	path := filepath.Join(t.TempDir(), "a.snap")
	c := snapshotCall("save", path, "--addr", s.URL)
	got := c.run(t)
	assert.Equal(t, 1, got.code, got.err)
	assert.Contains(t, got.err, "unexpected EOF; nothing was kept")
	_, err := os.Stat(path)
	assert.ErrorIs(t, err, os.ErrNotExist, "a file was left")
}

func TestSnapshotRestore(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	good, bad := filepath.Join(dir, "good.snap"), filepath.Join(dir, "bad.snap")
	for path, text := range map[string]string{good: snapshotText, bad: snapshotText[:12]} {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	}
	done := fakeResponse{200, `{"epoch":2}`, nil}

	for _, tt := range []struct {
		name   string
		call   cliCall
		answer fakeResponse
		sent   bool
		code   int
		want   string
	}{
		{"--yes restores", snapshotCall("restore", good, "--yes"), done, true, 0, "the epoch is 2"},
		{"a script needs --yes", snapshotCall("restore", good), done, false, 1, "add --yes"},
		{"a damaged file is not sent", snapshotCall("restore", bad, "--yes"), done, false, 1, "bad.snap can't be restored: the trailer is missing; nothing was sent"},
		{"a file that is not there", snapshotCall("restore", filepath.Join(dir, "none"), "--yes"), done, false, 2, "name a snapshot file"},
		{"a refusal is shown", snapshotCall("restore", good, "--yes"),
			fakeResponse{409, `{"detail":"another cluster's snapshot","field":"cluster"}`, nil}, true, 1, "cluster: another cluster's snapshot"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := newFakeNode(t, map[string][]fakeResponse{"POST /admin/v1/cluster/snapshot": {tt.answer}})
			got := n.runCLI(t, tt.call)
			assert.Equal(t, tt.code, got.code, "%s %s", got.out, got.err)
			assert.Contains(t, got.out+got.err, tt.want)

			all := n.requests()
			require.Equal(t, tt.sent, len(all) == 1, "%d requests", len(all))
			if tt.sent {
				assert.Equal(t, snapshotText, all[0].Body)
				assert.Equal(t, "application/octet-stream", all[0].Header.Get("Content-Type"))
				assert.Equal(t, "28", all[0].Header.Get("Content-Length"))
			}
		})
	}
}

func TestSnapshotRestoreShowsTheDifferencesBeforeItAsks(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "good.snap")
	require.NoError(t, os.WriteFile(path, []byte(snapshotText), 0o600))
	const changes = `"changes":[
		{"tenant":"acme","kind":"client","id":"shop","name":"Shop","outcome":"reverted","gives_access":true,"fields":[
			{"name":"scopes","added":["pay"],"removed":["mail"]},{"name":"require_pkce","from":"true","to":"false"}]},
		{"tenant":"default","kind":"client","id":"wiki","outcome":"disabled"},
		{"tenant":"default","kind":"user","id":"u1","name":"ann","outcome":"kept","fields":[{"name":"password","secret":true}]}]}`
	const list = `May give access (1)
  client Shop (shop) in tenant acme goes back
      scopes: gains pay; loses mail
      require_pkce: true -> false

Other changes (1)
  client wiki comes back disabled

Stays as it is now (1)
  user ann (u1) keeps
      password: the newer one

Changes: 2, of which 1 may give access.
`
	for answer, requests := range map[string]int{"y\n": 2, "n\n": 1} {
		n := newFakeNode(t, map[string][]fakeResponse{
			"POST /admin/v1/cluster/snapshot?dry_run=true": {{200, `{"dry_run":true,"fingerprint":"f1",` + changes, nil}},
			"POST /admin/v1/cluster/snapshot?expect=f1":    {{200, `{"epoch":2,` + changes, nil}},
		})
		c := snapshotCall("restore", path)
		c.terminal = true
		c.stdin = answer
		got := n.runCLI(t, c)
		assert.Contains(t, got.err, list)
		assert.Contains(t, got.err, "Go on? [y/N]")
		assert.NotContains(t, got.out, "May give access", "the list is not repeated")
		require.Len(t, n.requests(), requests)
		assert.Equal(t, snapshotText, n.requests()[requests-1].Body)
	}
}

func TestSnapshotInspect(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "a.snap")
	require.NoError(t, os.WriteFile(path, []byte(snapshotText), 0o600))
	got := snapshotCall("inspect", path).run(t)
	assert.Zero(t, got.code, "%q", got.err)
	assert.Equal(t, "applied_index  42\ncluster        c1\n", got.out)
	got = snapshotCall("inspect", path, "-o", "json").run(t)
	assert.Zero(t, got.code, "%q %q", got.out, got.err)
	assert.True(t, sameJSON(got.out, `{"applied_index":42,"cluster":"c1"}`), "%q", got.out)
	require.NoError(t, os.WriteFile(path, []byte("KRSNAP"), 0o600))
	got = snapshotCall("inspect", path).run(t)
	assert.Equal(t, 1, got.code, "%q", got.err)
	assert.Contains(t, got.err, "a.snap: the trailer is missing")
}
