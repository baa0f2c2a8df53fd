package match

import "maps"

// parts is the number of shards in an index. An update copies only one shard: about 100 entries in an index
// of 100,000.
const parts = 1024

// index is an immutable map. The zero value is empty.
type index[V any] struct{ parts *[parts]map[key]V }

// partIndex returns the number of the index shard that holds k, from an FNV-1a hash of k.name. The hash needs
// no seed against collision attacks, because each shard is a map with a seed of its own.
func (k key) partIndex() int {
	h := uint32(2166136261)
	for i := range len(k.name) {
		h = (h ^ uint32(k.name[i])) * 16777619
	}
	return int((h ^ h>>16) % parts)
}

func (x index[V]) get(k key) (v V, ok bool) {
	if x.parts == nil {
		return v, false
	}
	v, ok = x.parts[k.partIndex()][k]
	return v, ok
}

func (x index[V]) each(fn func(V) bool) {
	if x.parts == nil {
		return
	}
	for _, part := range x.parts {
		for _, v := range part {
			if !fn(v) {
				return
			}
		}
	}
}

// newEditor returns an editor that builds a modified copy of the index.
func (x index[V]) newEditor() editor[V] { return editor[V]{now: x, base: x} }

// editor modifies an index by copy-on-write. It copies each changed shard once.
type editor[V any] struct {
	now, base index[V]
	copied    map[int]bool
}

func (e *editor[V]) get(k key) (V, bool) { return e.now.get(k) }

func (e *editor[V]) writablePart(k key) map[key]V {
	if e.copied == nil {
		next := new([parts]map[key]V)
		if e.base.parts != nil {
			*next = *e.base.parts
		}
		e.now.parts = next
		e.copied = make(map[int]bool)
	}
	i := k.partIndex()
	if !e.copied[i] {
		e.copied[i] = true
		if e.now.parts[i] = maps.Clone(e.now.parts[i]); e.now.parts[i] == nil {
			e.now.parts[i] = make(map[key]V, 1)
		}
	}
	return e.now.parts[i]
}

func (e *editor[V]) put(k key, v V) { e.writablePart(k)[k] = v }

func (e *editor[V]) delete(k key) {
	if _, ok := e.now.get(k); ok {
		delete(e.writablePart(k), k)
	}
}

func (e *editor[V]) done() index[V] { return e.now }
