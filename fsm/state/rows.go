package state

import (
	"slices"
	"strings"
)

// rows is a copy-on-write B+ tree of encoded rows, for tables with millions of entries. Each row has 6 to 20
// bytes of overhead and contains no pointers for the garbage collector. A change returns a new tree that
// shares all unchanged nodes.
type rows struct{ root *node }

// fanout is the maximum number of rows or children in a tree node. Changing a row copies one node of about 1
// KiB per level.
const fanout = 64

// node is a B+ tree node. A leaf has rows or a block, and an inner node has children. least[i] is the separator key
// between child i-1 and child i; least[0] is unused.
type node struct {
	owner    *owner
	rows     []string
	block    string // the rows of a full leaf that has not changed since rowsBuilder made it
	children []*node
	least    []string
}

// owner tags the tree nodes that one batch of changes created. The batch may modify these nodes in place, but
// must copy any other node before changing it.
type owner struct{ _ byte }

// makeRow returns the row that appendRow builds. It panics if the value is malformed, because the state
// machine has just encoded the value.
func makeRow(key, value []byte) string {
	var buf [512]byte
	row, err := appendRow(buf[:0], key, value)
	if err != nil {
		panic(err)
	}
	return string(row)
}

func keyLength(row string) int {
	n := len(row)
	return int(row[n-2])<<8 | int(row[n-1])
}

func rowKey(row string) string   { return row[:keyLength(row)] }
func rowValue(row string) string { return row[keyLength(row) : len(row)-2] }

// get returns the row with this key. It does not allocate.
func (t rows) get(key []byte) (row string, ok bool) {
	n, i, ok := t.findLeaf(key)
	if !ok {
		return "", false
	}
	return n.row(i), true
}

// findLeaf returns the leaf and index where key is stored or would be inserted. The leaf is nil for an empty
// tree.
func (t rows) findLeaf(key []byte) (leaf *node, at int, found bool) {
	n := t.root
	if n == nil {
		return nil, 0, false
	}
	for n.children != nil {
		n = n.children[n.childIndex(key)]
	}
	at, found = n.findRow(key)
	return n, at, found
}

// getAdjacent returns the row for key, usually without searching the tree again. leaf, at and found must be
// the results of findLeaf for a smaller key, with no other row between the two keys.
func (t rows) getAdjacent(leaf *node, at int, found bool, key []byte) (row string, ok bool) {
	if leaf == nil {
		return "", false
	}
	if found {
		at++
	}
	if at == leaf.size() {
		return t.get(key)
	}
	row = leaf.row(at)
	return row, rowKey(row) == string(key)
}

// scanFrom calls fn for each row from key onward, in order, until fn returns false.
func (t rows) scanFrom(key []byte, fn func(row string) bool) {
	if t.root != nil {
		t.root.scanFrom(key, fn)
	}
}

// scanRange calls fn with the rows of each leaf that have lower <= key < upper, in order, until fn returns false.
// fn must not keep the slice.
func (t rows) scanRange(lower, upper []byte, fn func(rows []string) bool) {
	first, start, _ := t.findLeaf(lower)
	last, end, _ := t.findLeaf(upper)
	part := make([]string, 0, fanout)
	var walk func(n *node) bool
	walk = func(n *node) bool {
		if n.children != nil {
			return !slices.ContainsFunc(n.children[n.childIndex(lower):], func(kid *node) bool { return !walk(kid) })
		}
		from, to := 0, n.size()
		if n == first {
			from = start
		}
		if n == last {
			to = end
		}
		for part = part[:0]; from < to; from++ {
			part = append(part, n.row(from))
		}
		return fn(part) && n != last
	}
	if t.root != nil {
		walk(t.root)
	}
}

// scanPrefix calls fn for each row whose key has that prefix, in order.
func (t rows) scanPrefix(prefix []byte, fn func(row string) bool) {
	t.scanFrom(prefix, func(row string) bool {
		return strings.HasPrefix(row, string(prefix)) && fn(row)
	})
}

// scanChanged calls fn for each row with the prefix that is new or changed compared with old. It may also
// report some unchanged rows.
func (t rows) scanChanged(old rows, prefix []byte, fn func(row string)) {
	if t.root == old.root {
		return
	}
	before := old.leavesFor(prefix)
	for _, leaf := range t.leavesFor(prefix) {
		for len(before) > 0 && before[0] != leaf && before[0].row(0) < leaf.row(0) {
			before = before[1:]
		}
		if len(before) > 0 && before[0] == leaf {
			before = before[1:]
			continue
		}
		for i := range leaf.size() {
			if row := leaf.row(i); strings.HasPrefix(row, string(prefix)) {
				fn(row)
			}
		}
	}
}

// leavesFor returns, in key order, the leaf nodes of the tree t that hold rows whose keys start with prefix.
// The result may include neighboring leaves without such rows.
func (t rows) leavesFor(prefix []byte) (out []*node) {
	var walk func(n *node) bool
	walk = func(n *node) bool {
		if n.children == nil {
			out = append(out, n)
			last := n.row(n.size() - 1)
			return last < string(prefix) || strings.HasPrefix(last, string(prefix))
		}
		for _, kid := range n.children[n.childIndex(prefix):] {
			if !walk(kid) {
				return false
			}
		}
		return true
	}
	if t.root != nil {
		walk(t.root)
	}
	return out
}

// put returns a tree in which the row for key is added or replaced.
func (t rows) put(o *owner, key []byte, row string) rows {
	if t.root == nil {
		return rows{&node{owner: o, rows: []string{row}}}
	}
	left, right, least := t.root.put(o, key, row)
	if right == nil {
		return rows{left}
	}
	return rows{&node{owner: o, children: []*node{left, right}, least: []string{"", least}}}
}

// remove returns the tree t without the row for key. It may modify nodes that o owns, and copies the others.
func (t rows) remove(o *owner, key []byte) rows {
	if t.root == nil {
		return t
	}
	root, ok := t.root.remove(o, key)
	if !ok {
		return t
	}
	for root != nil && len(root.children) == 1 {
		root = root.children[0]
	}
	return rows{root}
}

// findRow returns the index in a leaf where key is stored or would be inserted.
func (n *node) findRow(key []byte) (at int, found bool) {
	low, high := 0, n.size()
	for low < high {
		if mid := int(uint(low+high) >> 1); rowKey(n.row(mid)) < string(key) {
			low = mid + 1
		} else {
			high = mid
		}
	}
	return low, low < n.size() && rowKey(n.row(low)) == string(key)
}

// childIndex returns the index of the child whose subtree covers key.
func (n *node) childIndex(key []byte) int {
	low, high := 1, len(n.children)
	for low < high {
		if mid := int(uint(low+high) >> 1); n.least[mid] <= string(key) {
			low = mid + 1
		} else {
			high = mid
		}
	}
	return low - 1
}

func (n *node) scanFrom(key []byte, fn func(row string) bool) bool {
	if n.children == nil {
		i, _ := n.findRow(key)
		for ; i < n.size(); i++ {
			if !fn(n.row(i)) {
				return false
			}
		}
		return true
	}
	for i := n.childIndex(key); i < len(n.children); i++ {
		if !n.children[i].scanFrom(key, fn) {
			return false
		}
	}
	return true
}

// mutableFor returns a node that batch o may modify: n itself if o created it, and otherwise a copy.
func (n *node) mutableFor(o *owner) *node {
	if n.owner == o {
		return n
	}
	if n.block != "" {
		split := make([]string, fanout)
		for i := range split {
			split[i] = n.row(i)
		}
		return &node{owner: o, rows: split}
	}
	if n.children == nil {
		return &node{owner: o, rows: cloneForInsert(n.rows)}
	}
	return &node{owner: o, children: cloneForInsert(n.children), least: cloneForInsert(n.least)}
}

// cloneForInsert copies a B+ tree node's slice and leaves room for one more element. The capacity never
// exceeds fanout, the maximum node size.
func cloneForInsert[T any](from []T) []T {
	return append(make([]T, 0, min(len(from)+1, fanout)), from...)
}

// put inserts a row into the subtree and returns the changed node. After a split, it also returns the new
// right sibling and its smallest key.
func (n *node) put(o *owner, key []byte, row string) (left, right *node, least string) {
	n = n.mutableFor(o)
	if n.children == nil {
		return n.putRow(o, key, row)
	}
	i := n.childIndex(key)
	kid, split, from := n.children[i].put(o, key, row)
	n.children[i] = kid
	if split == nil {
		return n, nil, ""
	}
	return n.putChild(o, i+1, split, from)
}

func (n *node) putRow(o *owner, key []byte, row string) (left, right *node, least string) {
	i, found := n.findRow(key)
	switch {
	case found:
		n.rows[i] = row
		return n, nil, ""
	case len(n.rows) < fanout:
		n.rows = slices.Insert(n.rows, i, row)
		return n, nil, ""
	}
	cut := splitIndex(i)
	right = &node{owner: o, rows: slices.Clone(n.rows[cut:])}
	clear(n.rows[cut:]) // drop references to the moved rows
	n.rows = n.rows[:cut]
	into := n
	if i > cut || i == fanout {
		into, i = right, i-cut
	}
	into.rows = slices.Insert(into.rows, i, row)
	return n, right, rowKey(right.rows[0])
}

func (n *node) putChild(o *owner, i int, kid *node, from string) (left, right *node, least string) {
	if len(n.children) < fanout {
		n.children = slices.Insert(n.children, i, kid)
		n.least = slices.Insert(n.least, i, from)
		return n, nil, ""
	}
	cut := splitIndex(i)
	right = &node{owner: o, children: slices.Clone(n.children[cut:]), least: slices.Clone(n.least[cut:])}
	clear(n.children[cut:])
	clear(n.least[cut:])
	n.children = n.children[:cut]
	n.least = n.least[:cut]
	into := n
	if i > cut || i == fanout {
		into, i = right, i-cut
	}
	into.children = slices.Insert(into.children, i, kid)
	into.least = slices.Insert(into.least, i, from)
	return n, right, right.least[0]
}

// splitIndex returns where to split a full node for an insert at i. It splits in the middle, except for
// appends, so that sorted inserts leave full nodes.
func splitIndex(i int) int {
	if i == fanout {
		return fanout
	}
	return fanout / 2
}

// remove deletes the row for key from the subtree n. It returns the updated subtree, or nil if that is empty,
// and whether the row existed.
func (n *node) remove(o *owner, key []byte) (*node, bool) {
	if n.children == nil {
		i, found := n.findRow(key)
		if !found {
			return n, false
		}
		if len(n.rows) == 1 {
			return nil, true
		}
		n = n.mutableFor(o)
		n.rows = slices.Delete(n.rows, i, i+1)
		return n, true
	}

	i := n.childIndex(key)
	kid, ok := n.children[i].remove(o, key)
	if !ok {
		return n, false
	}
	if kid == nil && len(n.children) == 1 {
		return nil, true
	}

	n = n.mutableFor(o)
	if kid == nil {
		n.dropChild(i)
		return n, true
	}
	n.children[i] = kid
	n.mergeChildren(o, max(i-1, 0))
	n.mergeChildren(o, i)
	return n, true
}

func (n *node) dropChild(i int) {
	n.children = slices.Delete(n.children, i, i+1)
	n.least = slices.Delete(n.least, i, i+1)
}

// mergeChildren merges children i and i+1 of a tree node if together they fill at most half a node. o
// identifies the current write batch; a child that o did not create is copied before it is changed.
func (n *node) mergeChildren(o *owner, i int) {
	if i+1 >= len(n.children) || n.children[i].size()+n.children[i+1].size() > fanout/2 {
		return
	}
	left, right := n.children[i].mutableFor(o), n.children[i+1]
	if right.children != nil {
		left.children = append(left.children, right.children...)
		left.least = append(left.least, right.least...)
		left.least[len(left.least)-len(right.least)] = n.least[i+1]
	} else {
		left.rows = append(left.rows, right.rows...)
	}
	n.children[i] = left
	n.dropChild(i + 1)
}

// size returns the number of rows or children.
func (n *node) size() int {
	if n.block != "" {
		return fanout
	}
	return len(n.rows) + len(n.children)
}
