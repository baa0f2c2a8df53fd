package forwardauth

import (
	"context"
	"errors"
	"testing"
	"time"
)

func TestLazyDeadline(t *testing.T) {
	t.Parallel()
	passed := &lazyDeadline{deadline: time.Now().Add(time.Millisecond)}
	child, cancel := context.WithCancel(passed)
	defer cancel()
	<-child.Done()
	if !errors.Is(passed.Err(), context.DeadlineExceeded) {
		t.Errorf("after the deadline: %v", passed.Err())
	}
	released := &lazyDeadline{deadline: time.Now().Add(time.Hour)}
	done := released.Done()
	released.release()
	<-done
}
