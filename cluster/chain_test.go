package cluster

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
)

// TestChainsDifferOnlyAtComparablePoints checks which points of the leader count as a difference. Snapshots,
// restores and a short memory must never cause a false alarm.
func TestChainsDifferOnlyAtComparablePoints(t *testing.T) {
	t.Parallel()
	point := func(epoch, index uint64, chain byte) chainPoint {
		return chainPoint{Epoch: epoch, Index: index, Chain: [32]byte{chain}}
	}

	for name, test := range map[string]struct {
		leaders  chainPoint
		snapshot bool         // a snapshot is installed after the leader's point has arrived
		then     []chainPoint // applied after that
		differs  bool
		err      error
	}{
		"an equal point in the past":             {leaders: point(1, 10, 1)},
		"another chain in the past":              {leaders: point(1, 10, 9), differs: true},
		"no command at that index":               {leaders: point(1, 11, 9), differs: true},
		"older than this node remembers":         {leaders: point(1, 9, 9), err: errNotComparable},
		"the same index in another epoch":        {leaders: point(2, 12, 9), err: errNotComparable},
		"an equal point in the future":           {leaders: point(1, 13, 3), then: []chainPoint{point(1, 13, 3)}},
		"another chain in the future":            {leaders: point(1, 13, 9), then: []chainPoint{point(1, 13, 3)}, differs: true},
		"a skipped entry":                        {leaders: point(1, 13, 9), then: []chainPoint{point(1, 14, 3)}, differs: true},
		"a snapshot jumps over the point":        {leaders: point(1, 13, 9), snapshot: true, then: []chainPoint{point(1, 14, 3)}},
		"a restore takes the index of the point": {leaders: point(1, 13, 9), then: []chainPoint{point(2, 13, 3)}},
	} {
		var h chainHistory
		h.record(point(1, 10, 1))
		h.record(point(1, 12, 2))

		err := h.expect(test.leaders)
		if test.snapshot {
			h.forget()
		}
		for _, p := range test.then {
			h.record(p)
		}

		assert.ErrorIs(t, err, test.err, name)
		assert.Equal(t, test.differs, errors.Is(h.Err(), ErrStale), "%s: whether the node is stale", name)
		assert.Empty(t, h.expected, name)
	}
}
