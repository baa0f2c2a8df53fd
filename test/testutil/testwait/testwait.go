// Package testwait lets a test wait for something that must happen. Like t.Fatal, its functions must be called from
// the test's own goroutine.
package testwait

import "time"

// T is the part of testing.TB that this package uses. Property tests (rapid.T) implement it too.
type T interface {
	Helper()
	Fatalf(format string, args ...any)
}

// Patience is how long a test waits for something that must happen. It only guards against a hang, so it is far
// longer than a slow machine needs.
const Patience = time.Minute

// Receive returns the next value from c. After Patience, it stops the test with the description.
func Receive[V any](t T, description string, c <-chan V) (value V) {
	t.Helper()
	select {
	case value = <-c:
	case <-time.After(Patience):
		t.Fatalf("timed out after %s waiting for: %s", Patience, description)
	}
	return value
}

// Until polls condition until it is true. After Patience, it stops the test with the description.
func Until(t T, description string, condition func() bool) {
	t.Helper()
	Within(t, Patience, description, condition)
}

// Within is like Until, for things that may rightly take longer than Patience.
func Within(t T, timeout time.Duration, description string, condition func() bool) {
	t.Helper()
	if !poll(timeout, condition) {
		t.Fatalf("timed out after %s waiting for: %s", timeout, description)
	}
}

// Poll is like Until, but returns false after Patience, so that the caller can describe the last state.
func Poll(condition func() bool) bool { return poll(Patience, condition) }

func poll(timeout time.Duration, condition func() bool) bool {
	deadline := time.Now().Add(timeout)
	for !condition() {
		if time.Now().After(deadline) {
			return false
		}
		time.Sleep(5 * time.Millisecond)
	}
	return true
}
