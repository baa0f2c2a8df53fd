package fsm

import (
	"bytes"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
	"github.com/keyraft/keyraft/test/testutil/gobench"
)

var benchRows = flag.Int("rows", 200_000, "rows of the benchmarks of snapshots")

// tokenRow returns a command that writes a 232-byte row, including the key.
func tokenRow(serial uint64) *command.IssueOpaque {
	h := digest("row")
	binary.BigEndian.PutUint64(h, serial*0x9e3779b97f4a7c15) // unordered and unique
	return &command.IssueOpaque{Hash: h, ClientGeneration: 2, TenantGeneration: 1, Token: &state.OpaqueToken{
		Tenant: "default", Id: fmt.Sprintf("%024d", serial), ClientId: "app", Subject: "app", Scope: "read write " + strings.Repeat("x", 80),
		Audience: []string{"https://api.example"}, IssuedAt: seconds(0), ExpiresAt: seconds(600), Epoch: 1,
	}}
}

// tokenEntry returns an entry of count tokenRow commands.
func (n *testNode) tokenEntry(from uint64, count int) []byte {
	envelopes := make([][]byte, count)
	for i := range envelopes {
		c := tokenRow(from + uint64(i))
		envelopes[i] = mustEncode(n.t, c, command.Key(c.GetHash()[:16]), [8]byte{}, false)
	}
	return entry(n.header(), envelopes...)
}

// newLargeNode returns a node restored from a snapshot of benchRows rows, and that snapshot. The store has
// the layout of any freshly restored node.
func newLargeNode(b *testing.B) (*testNode, []byte) {
	b.Helper()
	from := openNodeIn(b, b.TempDir(), storage.Options{})
	from.must(bootstrap())
	from.must(&command.PutClient{Client: client("app")})
	for i := 0; i < *benchRows; i += 256 {
		from.applyRaw(from.tokenEntry(uint64(i), min(256, *benchRows-i)))
	}
	stream := from.snapshot()
	if err := from.Close(); err != nil {
		b.Fatal(err)
	}
	n := openNodeIn(b, b.TempDir(), storage.Options{})
	n.mustRestore(bytes.NewReader(stream))
	return n, stream
}

// reportPerRow reports the elapsed time and CPU time per row.
func reportPerRow(b *testing.B, rows int, cpu func(int)) {
	b.Helper()
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*rows), "ns/row")
	cpu(rows)
}

// BenchmarkSnapshotStream measures writing a snapshot.
func BenchmarkSnapshotStream(b *testing.B) {
	n, stream := newLargeNode(b)
	_, rows, err := InspectSnapshot(bytes.NewReader(stream))
	if err != nil {
		b.Fatal(err)
	}
	end := gobench.MeasureCPU(b)
	for b.Loop() {
		s, err := n.Snapshot(n.now)
		if err != nil {
			b.Fatal(err)
		}
		if _, err := s.WriteTo(io.Discard); err != nil {
			b.Fatal(err)
		}
		s.Release()
	}
	reportPerRow(b, int(rows), end)
	b.ReportMetric(float64(len(stream))/float64(rows)-8, "B/row") // two lengths
}

// BenchmarkRestoreStream measures restoring a snapshot.
func BenchmarkRestoreStream(b *testing.B) {
	n, stream := newLargeNode(b)
	_, rows, err := InspectSnapshot(bytes.NewReader(stream))
	if err != nil {
		b.Fatal(err)
	}
	end := gobench.MeasureCPU(b)
	for b.Loop() {
		n.mustRestore(bytes.NewReader(stream))
	}
	reportPerRow(b, int(rows), end)
}
