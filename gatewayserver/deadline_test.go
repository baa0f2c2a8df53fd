package gatewayserver

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestLazyDeadline(t *testing.T) {
	t.Parallel()
	passed := &lazyDeadline{deadline: time.Now().Add(time.Millisecond)}
	child, cancel := context.WithCancel(passed)
	defer cancel()
	<-child.Done()
	assert.ErrorIs(t, passed.Err(), context.DeadlineExceeded, "after the deadline")
	released := &lazyDeadline{deadline: time.Now().Add(time.Hour)}
	done := released.Done()
	released.release()
	<-done
}
