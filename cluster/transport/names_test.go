package transport

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestResolveKeepsTheLastGoodAnswer checks that a name keeps its last good address while DNS fails or is silent, and
// that a late answer still replaces that address.
func TestResolveKeepsTheLastGoodAnswer(t *testing.T) {
	t.Parallel()
	answers := make(chan []string, 1) // nil is a failure; without an answer, DNS is silent
	s := newNames(func(ctx context.Context, _ string) ([]string, error) {
		select {
		case ips := <-answers:
			if ips == nil {
				return nil, errors.New("SERVFAIL")
			}
			return ips, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	})
	defer s.stop()

	expect := func(stage string, want ...string) {
		t.Helper()
		got, err := s.resolve(t.Context(), "n2.example:9764")
		require.Empty(t, cmp.Diff(want, got, cmpopts.EquateEmpty()), "%s: %v", stage, err)
		require.Equal(t, want == nil, err != nil, "%s: %v", stage, err)
	}

	answers <- nil
	expect("before any good answer")

	answers <- []string{"192.0.2.1", "2001:db8::1"}
	expect("with an answer", "192.0.2.1:9764", "[2001:db8::1]:9764")
	expect("while DNS is silent", "192.0.2.1:9764", "[2001:db8::1]:9764")

	answers <- nil
	expect("after a failure", "192.0.2.1:9764", "[2001:db8::1]:9764")

	testwait.Until(t, "the new address", func() bool {
		select {
		case answers <- []string{"192.0.2.2"}:
		default:
		}
		got, _ := s.resolve(t.Context(), "n2.example:9764")
		return slices.Equal(got, []string{"192.0.2.2:9764"})
	})
}
