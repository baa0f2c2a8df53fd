package state

import (
	"slices"
	"strings"
)

// rowsBuilder builds a tree from rows that arrive in key order, without searching the tree for each row. The
// rows of a leaf share one allocation, which stays in memory until all of them are replaced or removed. The
// zero value is ready.
type rowsBuilder struct {
	leaves []*node
	data   []byte // the rows of the next leaf
	ends   []int  // of these rows in data
}

// add checks and appends a row. Its key must be greater than all earlier keys.
func (b *rowsBuilder) add(key, value []byte) (err error) {
	if b.data, err = appendRow(b.data, key, value); err != nil {
		return err
	}
	b.ends = append(b.ends, len(b.data))
	if len(b.ends) == fanout {
		b.endLeaf()
	}
	return nil
}

func (b *rowsBuilder) endLeaf() {
	data := string(b.data)
	leaf := &node{rows: make([]string, len(b.ends))}
	begin := 0
	for i, end := range b.ends {
		leaf.rows[i] = data[begin:end]
		begin = end
	}
	b.leaves = append(b.leaves, leaf)
	b.data = b.data[:0]
	b.ends = b.ends[:0]
}

// finish returns the tree. The builder must not be used afterwards.
func (b *rowsBuilder) finish() rows {
	if len(b.ends) > 0 {
		b.endLeaf()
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
	return rowKey(n.rows[0])
}
