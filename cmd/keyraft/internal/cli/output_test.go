package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/progress"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestSecretsGoToFiles checks that a secret that is written to a file is not printed.
func TestSecretsGoToFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := newFakeNode(t, map[string][]fakeResponse{
		"POST /admin/v1/clients":               {{201, clientResponse, nil}},
		"POST /admin/v1/clients/orders/secret": {{200, `{"client_id":"orders"}`, nil}},
		"POST /admin/v1/gateways":              {{201, `{"id":"edge1","credential":"krg_x","gossip_key":"Z2s="}`, nil}},
	})
	path := func(name string) string { return filepath.Join(dir, name) }

	for _, c := range []struct {
		args  []string
		files map[string]string
	}{
		{[]string{"client", "create", "--name", "a", "--secret-out", path("s")}, map[string]string{"s": "s3cr3t\n"}},
		{[]string{"client", "create", "--name", "a", "--secret-out", path("s2"), "-o", "json"}, map[string]string{"s2": "s3cr3t\n"}},
		{[]string{"gateway", "register", "edge1", "--credential-out", path("c"), "--gossip-key-out", path("g")},
			map[string]string{"c": "krg_x\n", "g": "Z2s=\n"}},
	} {
		got := n.runCLI(t, cliCall{args: c.args})
		require.Zero(t, got.code, "%v: %s", c.args, got.err)
		for name, want := range c.files {
			text, err := os.ReadFile(path(name))
			require.NoError(t, err, "%s %q", name, text)
			assert.Equal(t, want, string(text), name)
			info, err := os.Stat(path(name))
			require.NoError(t, err, name)
			assert.EqualValues(t, 0o600, info.Mode().Perm(), name)
			assert.NotContains(t, got.out+got.err, strings.TrimSpace(want), "the secret is shown: %s%s", got.out, got.err)
		}
	}

	assert.NotContains(t, n.runCLI(t, cliCall{args: []string{"gateway", "register", "edge1", "--credential-out", path("c2")}}).out, "Z2s=")

	got := n.runCLI(t, cliCall{args: []string{"client", "rotate-secret", "orders", "--yes", "--secret-out", path("none")}})
	assert.Equal(t, 1, got.code, got.err)
	assert.Contains(t, got.err, "has no client_secret")
}

func TestSecretIsHiddenWhenFormatted(t *testing.T) {
	t.Parallel()
	a := api{token: newSecret("hunter2")}
	assert.NotContains(t, fmt.Sprintf("%v %+v %#v %s", a.token, a, a, a.token), "hunter2", "the token shows")
}

func TestFormatCellMakesValuesPrintable(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{
		``: "-", `null`: "-", `""`: "-", `[]`: "-", `"a\nb"`: "a b", `["a","b c"]`: "a b c", `12345678901234567890`: "12345678901234567890",
		`true`: "true", `{"a":1,"b":{"c":[2,3]}}`: "a=1, b.c=2 3", `"\u202eevil"`: " evil",
	} {
		assert.Equal(t, want, formatCell(json.RawMessage(in)), in)
	}
	for in, want := range map[string]string{`0`: "0s", `15`: "15ms", `61234`: "1m1.2s", `null`: "-", `-1`: "-", `"x"`: "-", `1e300`: "-"} {
		assert.Equal(t, want, formatMillis(json.RawMessage(in)), in)
	}
}

// TestTimestampsArePrintedAsDates checks that Unix times appear as dates in tables and unchanged in JSON.
func TestJSONCannotSteerTheTerminal(t *testing.T) {
	var out strings.Builder
	require.NoError(t, printer{w: &out, json: true}.value([]string{"é\u009b\u202e"}))
	assert.Equal(t, "[\n  \"é\\u009b\\u202e\"\n]\n", out.String())
}

func TestTimestampsArePrintedAsDates(t *testing.T) {
	t.Parallel()
	const answer = `{"created_at":1795566317,"client_secret_expires_at":0,"seen_at":"noon","index":1795566317}`
	var table, raw strings.Builder
	require.NoError(t, (printer{w: &table}).printObject(json.RawMessage(answer)))
	want := "created_at                2026-11-25T00:25:17Z\nclient_secret_expires_at  -\nseen_at                   noon\nindex                     1795566317\n"
	assert.Equal(t, want, table.String(), "table")
	require.NoError(t, printer{w: &raw, json: true}.printObject(json.RawMessage(answer)))
	assert.JSONEq(t, answer, raw.String())
}

// FuzzMembers checks that no response makes the table panic or print a control character.
func FuzzMembers(f *testing.F) {
	for _, seed := range []string{`{}`, `{"a":{"b":[1,null]}}`, `[`, `{"a"`, `null`, `{"\u001b":"\u001b"}`, `{"a":1}{"b":2}`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var out strings.Builder
		if err := (printer{w: &out}).printObject(json.RawMessage(text)); err != nil {
			return
		}
		if strings.ContainsFunc(out.String(), func(r rune) bool { return r < ' ' && r != '\n' }) {
			t.Errorf("%q shows as %q", text, out.String())
		}
	})
}

// TestProgressAppearsAfterDelay checks that the progress line appears only after a delay.
func TestProgressAppearsAfterDelay(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		var quiet syncBuffer
		slowPace := progress.Pace{Delay: time.Hour, Redraw: time.Hour, Repeat: time.Hour}
		console{Err: &quiet, Redraw: true, Progress: slowPace}.startProgress("saving", 0).Stop()
		assert.Empty(t, quiet.String())

		for _, redraw := range []bool{true, false} {
			var shown syncBuffer
			fastPace := progress.Pace{Delay: time.Millisecond, Redraw: time.Millisecond, Repeat: time.Millisecond}
			c := console{Err: &shown, Redraw: redraw, Progress: fastPace}
			pr := c.startProgress("saving a.snap", 4096)

			moved := 0
			r := pr.WrapReader(strings.NewReader(strings.Repeat("x", 2048)), func() { moved++ })
			n, err := r.Read(make([]byte, 4096))
			require.Equal(t, 2048, n)
			require.NoError(t, err)
			require.Equal(t, 1, moved)

			const want = "keyraft: saving a.snap, 0s, 2.0 KiB of 4.0 KiB (50 %)"
			testwait.Until(t, want, func() bool { return strings.Contains(shown.String(), want) })

			pr.Stop()
			if end := map[bool]string{true: "\r\x1b[K", false: "\n"}[redraw]; !strings.HasSuffix(shown.String(), end) {
				t.Errorf("got %q, want it to end with %q", shown.String(), end)
			}
		}

		for n, want := range map[int64]string{0: "0 B", 1023: "1023 B", 1536: "1.5 KiB", 5 << 30: "5.0 GiB"} {
			assert.Equal(t, want, progress.FormatBytes(n), "%d", n)
		}
	})
}
