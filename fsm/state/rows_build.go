package state

import (
	"encoding/binary"
	"slices"
	"strings"
)

// blockHead is the size of the offsets at the start of a leaf's block. Offset i is where row i begins, and
// offset fanout is the end. Each has four bytes. The rows follow.
//
// A block has no pointers, so the garbage collector's work does not grow with the number of rows. A block stays
// in memory until all its rows are replaced or removed.
const blockHead = 4 * (fanout + 1)

// row returns row i of a leaf.
func (n *node) row(i int) string {
	if n.block == "" {
		return n.rows[i]
	}
	offsets := binary.LittleEndian.Uint64([]byte(n.block[4*i : 4*i+8]))
	return n.block[uint32(offsets) : offsets>>32]
}

// rowsBuilder builds a tree from rows that arrive in key order, without searching the tree for each row. The
// zero value is ready.
type rowsBuilder struct {
	leaves []*node
	block  []byte // of the next leaf
	count  int    // rows in block
}

// add checks and appends a row. Its key must be greater than all earlier keys.
func (b *rowsBuilder) add(key, value []byte) (err error) {
	if b.count == 0 {
		b.block = append(b.block[:0], make([]byte, blockHead)...)
		binary.LittleEndian.PutUint32(b.block, blockHead)
	}
	if b.block, err = appendRow(b.block, key, value); err != nil {
		return err
	}
	b.count++
	binary.LittleEndian.PutUint32(b.block[4*b.count:], uint32(len(b.block))) // a row has at most some MiB
	if b.count == fanout {
		b.leaves = append(b.leaves, &node{block: string(b.block)})
		b.count = 0
	}
	return nil
}

// finish returns the tree. The builder must not be used afterwards.
func (b *rowsBuilder) finish() rows {
	if b.count > 0 {
		rest, last := &node{block: string(b.block)}, &node{}
		for i := range b.count {
			last.rows = append(last.rows, rest.row(i))
		}
		b.leaves = append(b.leaves, last)
	}
	level := b.leaves
	if len(level) == 0 {
		return rows{}
	}
	for len(level) > 1 {
		var parents []*node
		for children := range slices.Chunk(level, fanout) {
			parent := &node{children: slices.Clone(children), least: make([]string, len(children))}
			for i, child := range children {
				parent.least[i] = strings.Clone(child.firstKey()) // a separator can outlive its leaf
			}
			parents = append(parents, parent)
		}
		level = parents
	}
	return rows{level[0]}
}

// firstKey returns the smallest key in the subtree.
func (n *node) firstKey() string {
	for n.children != nil {
		n = n.children[0]
	}
	return rowKey(n.row(0))
}
