package state

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// model is the reference implementation for the tree: a sorted slice of rows.
type model []string

func (m model) find(key string) (int, bool) {
	return slices.BinarySearchFunc(m, key, func(row, key string) int { return strings.Compare(rowKey(row), key) })
}

func (m model) put(key, value string) model {
	row := makeRow([]byte(key), []byte(value))
	if i, ok := m.find(key); ok {
		out := slices.Clone(m)
		out[i] = row
		return out
	} else {
		return slices.Insert(slices.Clone(m), i, row)
	}
}

func (m model) remove(key string) model {
	if i, ok := m.find(key); ok {
		return slices.Delete(slices.Clone(m), i, i+1)
	}
	return m
}

func (t rows) all() (out []string) {
	t.scanFrom(nil, func(row string) bool { out = append(out, row); return true })
	return out
}

// checkTree compares all reads of the tree with the model and checks the tree's invariants.
func checkTree(t *testing.T, what string, tree rows, m model) {
	t.Helper()
	if got := tree.all(); !slices.Equal(got, m) {
		t.Fatalf("%s: %d rows, want %d", what, len(got), len(m))
	}
	for i, row := range m {
		got, ok := tree.get([]byte(rowKey(row)))
		require.True(t, ok, "%s: row %d is not found", what, i)
		require.Equal(t, row, got, "%s: row %d is not found", what, i)
		_, ok = tree.get([]byte(rowKey(row) + "\x00"))
		require.False(t, ok, "%s: a key behind row %d is found", what, i)
	}
	if tree.root != nil {
		checkTreeShape(t, what, tree.root, depth(tree.root))
	}
}

func depth(n *node) int {
	if n.children == nil {
		return 0
	}
	return 1 + depth(n.children[0])
}

func checkTreeShape(t *testing.T, what string, n *node, want int) {
	t.Helper()
	validSize := n.size() > 0 && n.size() <= fanout && len(n.least) == len(n.children)
	if !validSize || n.rows != nil && n.children != nil {
		t.Fatalf("%s: a node of %d rows and %d kids", what, len(n.rows), len(n.children))
	}
	require.Equal(t, want, depth(n), what)
	for _, kid := range n.children {
		checkTreeShape(t, what, kid, want-1)
	}
}

// TestRowsFollowAModel inserts and removes rows in random, ascending and descending order, singly and in
// batches. Earlier versions of the tree must not change.
func TestRowsFollowAModel(t *testing.T) {
	t.Parallel()
	type version struct {
		tree rows
		m    model
	}

	for seed := range uint64(3) {
		r := rand.New(rand.NewPCG(seed, 1))
		var tree rows
		var m model
		var kept []version
		next := 0

		for step := range 600 {
			change := &owner{}
			for range 1 + r.IntN(1+r.IntN(60)) {
				key := fmt.Sprintf("%05d", r.IntN(3000))
				switch mode := (step / 100) % 3; {
				case mode == 1 && r.IntN(4) > 0: // mostly removals
					if len(m) > 0 && r.IntN(8) > 0 {
						key = rowKey(m[r.IntN(len(m))])
					}
					tree, m = tree.remove(change, []byte(key)), m.remove(key)
					continue
				case mode == 2: // in order
					key, next = fmt.Sprintf("%05d", next), next+1
				}

				value := strings.Repeat("v", r.IntN(20))
				tree, m = tree.put(change, []byte(key), makeRow([]byte(key), []byte(value))), m.put(key, value)
			}
			if step%60 == 0 {
				kept = append(kept, version{tree, m})
			}
		}

		kept = append(kept, version{tree, m})
		for i, v := range kept {
			checkTree(t, fmt.Sprintf("seed %d, version %d", seed, i), v.tree, v.m)
		}

		for _, row := range m {
			tree = tree.remove(&owner{}, []byte(rowKey(row)))
		}
		require.Nil(t, tree.root, "seed %d: something is left when all is removed", seed)
	}
}

func TestRowsInOrderFillTheirNodes(t *testing.T) {
	t.Parallel()
	var tree rows
	change := &owner{}
	const n = fanout * fanout * 3
	for i := range n {
		key := fmt.Appendf(nil, "%08d", i)
		tree = tree.put(change, key, makeRow(key, nil))
	}
	leaves := 0
	var count func(*node)
	count = func(n *node) {
		if n.children == nil {
			leaves++
		}
		for _, kid := range n.children {
			count(kid)
		}
	}
	count(tree.root)
	assert.Equal(t, n/fanout, leaves, "%d", n)
}

func TestRowsAreScannedFromAKeyWithinAPrefix(t *testing.T) {
	t.Parallel()
	var tree rows
	for _, key := range []string{"a", "ab", "abc", "b", "ba", "c"} {
		tree = tree.put(&owner{}, []byte(key), makeRow([]byte(key), []byte(key+"!")))
	}
	list := func(walk func(fn func(string) bool), limit int) string {
		var out []string
		walk(func(row string) bool {
			out = append(out, rowValue(row))
			return len(out) != limit
		})
		return strings.Join(out, " ")
	}
	for want, got := range map[string]string{
		"a! ab! abc! b! ba! c!": list(func(fn func(string) bool) { tree.scanFrom(nil, fn) }, 0),
		"abc! b!":               list(func(fn func(string) bool) { tree.scanFrom([]byte("abb"), fn) }, 2),
		"ab! abc!":              list(func(fn func(string) bool) { tree.scanPrefix([]byte("ab"), fn) }, 0),
		"":                      list(func(fn func(string) bool) { tree.scanFrom([]byte("d"), fn) }, 0),
	} {
		assert.Equal(t, want, got)
	}
	_, ok := (rows{}).get([]byte("a"))
	assert.False(t, ok, "an empty tree holds a row")
}

// TestTheNextRowIsFoundAcrossLeaves checks that the next key is found across leaf boundaries, whether or not the
// previous key exists.
func TestTheNextRowIsFoundAcrossLeaves(t *testing.T) {
	t.Parallel()
	for mask := range 4 { // selects which keys of each pair exist
		var tree rows
		for i := range 3 * fanout {
			for c, class := range []string{"a", "b"} {
				if mask>>c&1 == 1 || i%3 == c {
					key := fmt.Appendf(nil, "%05d%s", i, class)
					tree = tree.put(&owner{}, key, makeRow(key, []byte(class)))
				}
			}
		}
		for i := range 3*fanout + 1 {
			first, next := fmt.Appendf(nil, "%05da", i), fmt.Appendf(nil, "%05db", i)
			leaf, at, found := tree.findLeaf(first)
			got, ok := tree.getAdjacent(leaf, at, found, next)
			want, exists := tree.get(next)
			if ok != exists || ok && got != want {
				t.Fatalf("mask %d, pair %d: found %v, want %v", mask, i, ok, exists)
			}
		}
	}
	var none rows
	leaf, at, found := none.findLeaf([]byte("a"))
	_, ok := none.getAdjacent(leaf, at, found, []byte("b"))
	assert.False(t, ok, "an empty tree holds a row")
}

func TestLookingUpARowAllocatesNothing(t *testing.T) {
	tree := rows{}
	for i := range 5000 {
		key := fmt.Appendf(nil, "%05d", i)
		tree = tree.put(&owner{}, key, makeRow(key, bytes.Repeat([]byte{'v'}, 40)))
	}
	key := []byte("02500")
	assert.Zero(t, testing.AllocsPerRun(100, func() { tree.get(key) }))
}

func TestEachViewGetsItsOwnVersionOfAClient(t *testing.T) {
	t.Parallel()
	cache := newClientCache()
	rowOf := func(key string, generation uint64) string {
		return makeRow([]byte(key), encode(&Client{Id: key, Generation: generation}))
	}
	old, now, other := rowOf("a", 1), rowOf("a", 2), rowOf("b", 3)
	for range 3 {
		for row, want := range map[string]uint64{old: 1, now: 2, other: 3} {
			c := must(cache.getOrDecode(row))
			assert.Equal(t, want, c.GetGeneration())
			assert.Equal(t, rowKey(row), c.GetId())
		}
	}
	first, again := must(cache.getOrDecode(now)), must(cache.getOrDecode(now))
	assert.Same(t, again, first, "a client that was just decoded is decoded again")
}

// TestCheckMemoryFindsDifferingRows checks that every kind of mismatch between the encoded rows in memory and
// the store is reported.
func TestCheckMemoryFindsDifferingRows(t *testing.T) {
	t.Parallel()
	put := func(t rows, o *owner, key, value string) rows {
		return t.put(o, []byte(key), makeRow([]byte(key), []byte(value)))
	}
	o := &owner{}
	store := put(put(rows{}, o, "a", "1"), o, "b", "2")
	for name, memory := range map[string]rows{
		"one too few":     put(rows{}, &owner{}, "a", "1"),
		"none":            {},
		"one too many":    put(store, &owner{}, "c", "3"),
		"another value":   put(store, &owner{}, "b", "3"),
		"another key":     put(put(rows{}, &owner{}, "a", "1"), &owner{}, "bb", "2"),
		"the first gone":  store.remove(&owner{}, []byte("a")),
		"key and value":   put(put(rows{}, &owner{}, "a", "1"), &owner{}, "b2", ""),
		"before the rest": put(store, &owner{}, "0", ""),
	} {
		assert.Error(t, memory.checkEqual(store), "%s: nothing is told", name)
	}
	assert.NoError(t, store.checkEqual(store))
}

// TestADiffReportsEveryChangedRow checks that the diff of two versions reports every new or changed row with the
// prefix, and skips most of a large tree.
func TestADiffReportsEveryChangedRow(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		key := func(n int) []byte { return fmt.Appendf(nil, "%c%04d", 'a'+n%3, n) }
		change := func(tree rows, n int, label string) rows {
			o := &owner{}
			for range n {
				k := key(rapid.IntRange(0, 900).Draw(rt, label))
				if rapid.IntRange(0, 3).Draw(rt, "remove") == 0 {
					tree = tree.remove(o, k)
				} else {
					tree = tree.put(o, k, makeRow(k, []byte{rapid.Byte().Draw(rt, "value")}))
				}
			}
			return tree
		}

		o, full := &owner{}, rows{}
		for n := range rapid.IntRange(0, 900).Draw(rt, "rows") {
			full = full.put(o, key(n), makeRow(key(n), nil))
		}
		if rapid.Bool().Draw(rt, "as after a start") {
			var builder rowsBuilder
			full.scanFrom(nil, func(row string) bool { return builder.add([]byte(rowKey(row)), nil) == nil })
			full = builder.finish()
		}

		old := change(full, rapid.IntRange(0, 20).Draw(rt, "before"), "before")
		now := change(old, rapid.IntRange(0, 20).Draw(rt, "after"), "after")

		for _, prefix := range []string{"a", "b", "c", "d", ""} {
			reported := map[string]bool{}
			now.scanChanged(old, []byte(prefix), func(row string) { reported[row] = true })
			now.scanPrefix([]byte(prefix), func(row string) bool {
				if oldRow, ok := old.get([]byte(rowKey(row))); (!ok || oldRow != row) && !reported[row] {
					rt.Fatalf("the row of %q is not reported", rowKey(row))
				}
				return true
			})
			for row := range reported {
				if at, ok := now.get([]byte(rowKey(row))); !ok || at != row || !strings.HasPrefix(row, prefix) {
					rt.Fatalf("the row of %q is reported, but does not exist", rowKey(row))
				}
			}
		}
	})

	o, full := &owner{}, rows{}
	for n := range 100_000 {
		k := fmt.Appendf(nil, "a%06d", n)
		full = full.put(o, k, makeRow(k, nil))
	}

	next := full.put(&owner{}, []byte("a050000"), makeRow([]byte("a050000"), []byte("x")))
	looked := 0
	next.scanChanged(full, []byte("a"), func(string) { looked++ })
	assert.NotZero(t, looked)
	assert.LessOrEqual(t, looked, fanout)
}
