package gatewayserver

import (
	"bytes"
	"encoding/json"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestASlowReaderLosesCountedLinesAndHoldsUpNobody(t *testing.T) {
	reader, stdout := io.Pipe()
	log, err := OpenAccessLog("stdout", stdout, nil, slog.New(slog.DiscardHandler))
	require.NoError(t, err)

	const total = 10_000
	line := strings.Repeat("x", 999) + "\n"
	for range total {
		log.add([]byte(line))
	}
	go func() {
		log.Close()
		<-log.closed
		_ = stdout.Close()
	}()
	written, err := io.ReadAll(reader)
	require.NoError(t, err)

	dropped := int(log.dropped.Load())
	assert.Positive(t, dropped)
	assert.Equal(t, total-dropped, strings.Count(string(written), line))
	assert.Len(t, written, (total-dropped)*len(line))
}

// fullDisk takes as many bytes as it has room for.
type fullDisk struct {
	written bytes.Buffer
	room    int
}

func (d *fullDisk) Write(data []byte) (int, error) {
	n, _ := d.written.Write(data[:min(len(data), d.room)])
	if d.room -= n; n < len(data) {
		return n, io.ErrShortWrite
	}
	return n, nil
}

func TestAFailedWriteSpoilsNoLaterLine(t *testing.T) {
	disk := &fullDisk{room: len("one\ntw")}
	log := &AccessLog{out: disk}
	require.Error(t, log.writeLines([]byte("one\ntwo\nthree\n")))

	disk.room = 100
	require.NoError(t, log.writeLines([]byte("four\n")))
	assert.Equal(t, "one\ntw\nfour\n", disk.written.String())
	assert.EqualValues(t, 2, log.dropped.Load())
}

func TestTheAccessLogFollowsARotation(t *testing.T) {
	name := filepath.Join(t.TempDir(), "access.log")
	log, err := OpenAccessLog(name, nil, nil, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	defer log.Close()
	expect := func(line string) {
		log.add([]byte(line))
		testwait.Until(t, "the file to hold only "+line, func() bool {
			content, _ := os.ReadFile(name)
			return string(content) == line
		})
	}

	expect("first\n")
	require.NoError(t, os.Truncate(name, 0))
	expect("after copytruncate\n")
	require.NoError(t, os.Rename(name, name+".1"))
	expect("after nocreate\n")
	require.NoError(t, os.Rename(name, name+".2"))
	require.NoError(t, os.WriteFile(name, nil, 0o600))
	expect("after create\n")
}

func TestAPathKeepsItsIDsAndLosesItsSecrets(t *testing.T) {
	presented := secrets{"my/imported-key", "7d444840-9dc0-11d1-b245-5ffdce74fad2"}
	for _, path := range []string{
		"/orders/550e8400-e29b-41d4-a716-446655440000/items", "/files/annual-report-2026-12-31.pdf", "/models/claude-3-5-sonnet-20241022",
		"/users/507f1f77bcf86cd799439011", "/events/01ARZ3NDEKTSV4RRFFQ69G5FAV", "/files/a%20b%2Fc.txt", "/a/100%-of-it", "/",
		"/files/honeyJar-for-all-systems-1.2.tar.gz", "/files/shukri_annual_report_of_2026", "/pages/eyJwYWdlIjoyLCJzaXplIjoxMDB9",
	} {
		assert.Equal(t, path, presented.hideIn(path, maxLoggedPath))
	}

	const random = "q3Zx-7LmP_a9Tk2Vb8NwYc"
	for path, want := range map[string]string{
		"/a/my/imported-key/b":                    "/a/REDACTED/b",
		"/a/my%2Fimported%2Dkey/b":                "/a/REDACTED/b",
		"/a/7d444840-9dc0-11d1-b245-5ffdce74fad2": "/a/REDACTED",
		"/a/17;kr1_" + random + "/krr1_" + random: "/a/17;REDACTED/REDACTED",
		"/a/%6Br1%5F" + random:                    "/a/REDACTED",
		"/a/eyJhbGciOiJub25lIn0.e30." + random:    "/a/REDACTED",
	} {
		assert.Equal(t, want, presented.hideIn(path, maxLoggedPath))
	}
}

func TestTheAccessLogCanGoToStderr(t *testing.T) {
	var stderr bytes.Buffer
	log, err := OpenAccessLog("stderr", nil, &stderr, slog.New(slog.DiscardHandler))
	require.NoError(t, err)

	log.add([]byte("line\n"))
	log.Close()
	assert.Equal(t, "line\n", stderr.String())
}

func FuzzAccessLine(f *testing.F) {
	f.Add("GET", "https://user:password@example.com/a\"\n\xff?b=c#d", "id\n")
	f.Fuzz(func(t *testing.T, method, target, id string) {
		log := &AccessLog{}
		in := &inputs{requestID: id, outcome: outcome{began: time.Now()}}
		in.setTarget(method, "", "", target)
		log.addCall(nil, in)

		var line struct{ Path string }
		require.NoError(t, json.Unmarshal(log.waiting, &line))
		assert.Equal(t, 1, bytes.Count(log.waiting, []byte("\n")))
		assert.NotContains(t, line.Path, "?")
	})
}

func TestDurationsHaveSixDecimals(t *testing.T) {
	assert.Equal(t, "0.000000", string(appendSeconds(nil, "", 0)))
	assert.Equal(t, "61.012500", string(appendSeconds(nil, "", time.Minute+1012500*time.Microsecond)))
}

func TestALineHoldsNoCharacterThatReordersIt(t *testing.T) {
	const text = "/a\u202egnp.exe\u2066\u009b\u2028/ü"
	line := appendText(nil, `"path":`, text)
	assert.Equal(t, `"path":"/a\u202egnp.exe\u2066\u009b\u2028/ü"`, string(line))
}
