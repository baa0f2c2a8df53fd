package wire_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"reflect"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/wire"
)

func sampleEvents(n int) []wire.Event {
	all := make([]wire.Event, n)
	for i := range all {
		all[i] = wire.Event{
			Seq: uint64(2*i + 1), Tenant: "default", Issuer: "https://sts.example", Kind: "token",
			Target: fmt.Sprintf("jti-%d", i), IssuedBefore: int64(i), ExpiresAt: 1800000000,
		}
	}
	return all
}

func iterEvents(all []wire.Event) iter.Seq2[wire.Event, error] {
	return func(yield func(wire.Event, error) bool) {
		for _, e := range all {
			if !yield(e, nil) {
				return
			}
		}
	}
}

func encode(t testing.TB, head uint64, all []wire.Event) []byte {
	t.Helper()
	var b bytes.Buffer
	require.NoError(t, wire.EncodeSnapshot(&b, "c1", 3, head, iterEvents(all)))
	return b.Bytes()
}

func decode(r io.Reader) (all []wire.Event, s wire.Snapshot, err error) {
	s, err = wire.DecodeSnapshot(r, func(e *wire.Event) error {
		all = append(all, *e)
		return nil
	})
	return all, s, err
}

func TestSnapshotComesBackAsItWas(t *testing.T) {
	t.Parallel()
	for _, n := range []int{0, 1, 5000} {
		want := sampleEvents(n)
		got, s, err := decode(bytes.NewReader(encode(t, 1<<40, want)))
		require.NoError(t, err, "%d items", n)
		assert.Equal(t, wire.Snapshot{Cluster: "c1", Epoch: 3, Head: 1 << 40, Count: uint64(n)}, s, "%d items", n)
		if n > 0 && !reflect.DeepEqual(got, want) {
			t.Errorf("%d items came back changed", n)
		}
	}
}

// TestDamagedSnapshotIsRefused truncates a snapshot at every byte, and flips every byte.
func TestDamagedSnapshotIsRefused(t *testing.T) {
	t.Parallel()
	whole := encode(t, 100, sampleEvents(20))
	for n := range whole {
		if _, _, err := decode(bytes.NewReader(whole[:n])); !errors.Is(err, wire.ErrInvalid) {
			t.Errorf("cut at %d of %d: %v", n, len(whole), err)
		}
		for _, bit := range []byte{1, 0x80} {
			flipped := bytes.Clone(whole)
			flipped[n] ^= bit
			got, s, err := decode(bytes.NewReader(flipped))
			// Flipping a bit that the compression ignores is harmless, but the content must then be
			// unchanged.
			if err == nil {
				damage := fmt.Sprintf("byte %d flipped by %#x", n, bit)
				assert.EqualValues(t, 100, s.Head, damage)
				assert.Equal(t, "c1", s.Cluster, damage)
				assert.Equal(t, sampleEvents(20), got, damage)
			}
		}
	}
	_, _, err := decode(bytes.NewReader(append(bytes.Clone(whole), 0)))
	assert.ErrorIs(t, err, wire.ErrInvalid, "a byte after the end")
	_, _, err = decode(bytes.NewReader(append(bytes.Clone(whole), whole...)))
	assert.ErrorIs(t, err, wire.ErrInvalid, "two snapshots in one")
}

// TestUncompressedDamageIsRefused corrupts each byte before compression, so only this package's checks can
// detect it.
func TestUncompressedDamageIsRefused(t *testing.T) {
	t.Parallel()
	z, err := zstd.NewReader(bytes.NewReader(encode(t, 100, sampleEvents(5))))
	require.NoError(t, err)
	defer z.Close()
	plain, err := io.ReadAll(z)
	require.NoError(t, err)
	press, err := zstd.NewWriter(nil)
	require.NoError(t, err)
	defer func() { _ = press.Close() }()
	for n := range plain {
		damaged := bytes.Clone(plain)
		damaged[n] ^= 1
		if _, _, err := decode(bytes.NewReader(press.EncodeAll(damaged, nil))); !errors.Is(err, wire.ErrInvalid) {
			t.Errorf("byte %d of %d turned: %v", n, len(plain), err)
		}
		if _, _, err := decode(bytes.NewReader(press.EncodeAll(plain[:n], nil))); !errors.Is(err, wire.ErrInvalid) {
			t.Errorf("cut at %d of %d: %v", n, len(plain), err)
		}
	}
}

// TestBombIsRefused tests a compressed frame whose window or length far exceeds the limit.
func TestBombIsRefused(t *testing.T) {
	t.Parallel()
	var b bytes.Buffer
	z, err := zstd.NewWriter(&b, zstd.WithWindowSize(64<<20))
	require.NoError(t, err)
	zeros := make([]byte, 1<<20)
	for range 80 {
		_, err := z.Write(zeros)
		require.NoError(t, err)
	}
	require.NoError(t, z.Close())
	_, _, err = decode(&b)
	assert.ErrorIs(t, err, wire.ErrInvalid)
}

func TestEncodeSnapshotRefusesInvalidItems(t *testing.T) {
	t.Parallel()
	bad := errors.New("the store failed")
	tests := []struct {
		name  string
		items iter.Seq2[wire.Event, error]
	}{
		{"items out of order", iterEvents([]wire.Event{{Seq: 2, Kind: "token"}, {Seq: 1, Kind: "token"}})},
		{"an item above the head", iterEvents([]wire.Event{{Seq: 11, Kind: "token"}})},
		{"an item beyond the limits", iterEvents([]wire.Event{{Seq: 1}})},
		{"an error of the store", func(yield func(wire.Event, error) bool) {
			_ = yield(wire.Event{Seq: 1, Kind: "token"}, nil) && yield(wire.Event{}, bad)
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			var b bytes.Buffer
			require.Error(t, wire.EncodeSnapshot(&b, "c1", 1, 10, tt.items), "written")
			_, _, err := decode(&b)
			assert.ErrorIs(t, err, wire.ErrInvalid, "what was written before the error is read as whole")
		})
	}
}

func FuzzDecodeSnapshot(f *testing.F) {
	f.Add(encode(f, 100, sampleEvents(3)), false)
	f.Add([]byte("KRSNAP\x01\x00\x02c1"), true)
	f.Fuzz(func(t *testing.T, in []byte, press bool) {
		if press { // so that the fuzzer also gets below the compression
			z, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
			require.NoError(t, err)
			in = z.EncodeAll(in, nil)
			_ = z.Close()
		}
		var last uint64
		s, err := wire.DecodeSnapshot(bytes.NewReader(in), func(e *wire.Event) error {
			require.Greater(t, e.Seq, last, "items out of order")
			last = e.Seq
			return nil
		})
		if err != nil && !errors.Is(err, wire.ErrInvalid) {
			t.Fatalf("another error: %v", err)
		}
		if err == nil && last > s.Head {
			t.Fatal("an item above the head")
		}
	})
}
