package fsm

import (
	"bytes"
	"io"
	"log/slog"
	"runtime"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
)

// FuzzSnapshotReader checks that reading terminates, uses no more memory than the row size limit, and accepts
// only streams that the writer could produce.
func FuzzSnapshotReader(f *testing.F) {
	n := newFilledNode(f)
	good := n.snapshot()
	f.Add(good)
	f.Add(good[:70])
	f.Add([]byte(snapMagic + "\xff\xff\xff\xff"))
	f.Add(append(append([]byte{}, good[:90]...), 0xff, 0xff, 0xff, 0xff))

	f.Fuzz(func(t *testing.T, data []byte) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		h, rows, err := InspectSnapshot(bytes.NewReader(data))
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; used > 4<<20 {
			t.Errorf("%d bytes of input took %d bytes of memory", len(data), used)
		}

		if err != nil {
			return
		}

		s, err := newReader(bytes.NewReader(data))
		require.NoError(t, err)
		var again bytes.Buffer
		out := newChecksumWriter(&again)
		_, _ = out.Write(h.appendTo(nil))
		require.NoError(t, s.eachRow(func(k, v []byte) error { _, err := out.Write(appendRow(nil, k, v)); return err }))
		err = out.writeTrailer(uint64(rows))
		require.NoError(t, err, "a stream of %d rows was taken that is not in our form", rows)
		assert.True(t, bytes.Equal(again.Bytes(), data))
	})
}

// FuzzApply checks that Apply never panics. It must return a result for each command or halt without changes,
// and memory must match the store.
func FuzzApply(f *testing.F) {
	h := command.Header{Stamp: t0, Elapsed: largeElapsed, Epoch: 1}
	for _, g := range goldenCases() {
		f.Add(entry(h, mustEncode(f, g.make, key(g.name), [8]byte{}, g.rem)))
	}
	for _, c := range longNames("x") {
		f.Add(entry(h, mustEncode(f, c, key("k"), [8]byte{}, false), mustEncode(f, c, key("k"), [8]byte{}, true)))
	}

	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, data []byte) {
		halted := false
		o := smallStoreOptions()
		o.FS = vfs.NewMem()
		n, err := Open(Config{Dir: dir, Storage: o, Halt: func(error) { halted = true }, Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, err)
		defer func() { _ = n.Kill() }()

		n.Apply(1, 1, bootstrapEntry(t))
		view := n.View()
		r := n.Apply(2, 1, data)
		assert.Equal(t, r == nil, halted, "%v", r)
		if halted && n.View() != view {
			t.Error("a halted node changed its state")
		}
		assert.NoError(t, n.View().CheckMemory())

		s, err := n.Snapshot(0)
		require.Equal(t, err != nil, halted, "%v", err)
		if err == nil {
			defer s.Release()
			pr, pw := io.Pipe()
			go func() { _, err := s.WriteTo(pw); _ = pw.CloseWithError(err) }()
			_, _, err := InspectSnapshot(pr)
			assert.NoError(t, err, "the state after the entry can't be restored")
		}
	})
}
