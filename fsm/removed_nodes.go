package fsm

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
)

// maxRemovedNodes limits the records of removed nodes. Such a record only tells a returning node that it was
// removed. Without the record, the members still refuse that node, because it is no member.
const maxRemovedNodes = 256

// forgetOldRemovals deletes the oldest records of removed nodes, so that one more record fits.
func (s step) forgetOldRemovals() {
	removed := slices.DeleteFunc(s.Nodes(), func(n *state.Node) bool { return !n.GetRemoved() })
	slices.SortStableFunc(removed, func(a, b *state.Node) int { return cmp.Compare(a.GetRemovedAt(), b.GetRemovedAt()) })
	for _, n := range removed[:max(len(removed)+1-maxRemovedNodes, 0)] {
		s.DeleteNode(n.GetId())
	}
}
