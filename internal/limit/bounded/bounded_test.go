package bounded

import "testing"

func countEntries[K comparable, V any](m *Map[K, V]) (n int) {
	m.entries.Range(func(_, _ any) bool { n++; return true })
	return n
}

func TestAFullMapIsEmptied(t *testing.T) {
	var m Map[int, int]
	for i := range MaxEntries {
		m.Store(i, 0)
	}
	m.Store(7, 8)
	if got, _ := m.LoadOrStore(7, 9); got != 8 || countEntries(&m) != MaxEntries {
		t.Errorf("after a change of a known key: value %d, %d entries", got, countEntries(&m))
	}
	m.Store(-1, 1)
	if got, _ := m.Load(-1); got != 1 || countEntries(&m) != 1 {
		t.Errorf("after a new key: value %d, %d entries", got, countEntries(&m))
	}
}

// TestSweepFollowsTheLiveKeys adds 10,000 keys, of which only the last 100 are ever alive.
func TestSweepFollowsTheLiveKeys(t *testing.T) {
	var m Map[int, bool]
	asked := 0
	for i := range 10_000 {
		m.Store(i, true)
		m.Sweep(func(key int) bool { asked++; return key > i-100 })
	}
	if _, ok := m.Load(9_900); !ok || countEntries(&m) > 200 || asked > 30_000 {
		t.Errorf("a live key is there: %v; %d entries; %d calls", ok, countEntries(&m), asked)
	}
}
