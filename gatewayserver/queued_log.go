package gatewayserver

import (
	"bytes"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/server/process"
)

// maxQueuedLines is how many lines of the gateway's own log may wait for a slow reader.
const maxQueuedLines = 4096

// logQueue is the output of the gateway's own log. A write never waits, so that a stalled reader holds up no call.
type logQueue struct {
	lines   chan []byte // nil ends the writing
	dropped atomic.Uint64
}

// newQueuedLogger returns a logger that drops lines rather than wait for out. flush ends it, and waits two seconds at most.
func newQueuedLogger(format string, level slog.Leveler, out io.Writer) (log *slog.Logger, flush func()) {
	queue := &logQueue{lines: make(chan []byte, maxQueuedLines)}
	done := make(chan struct{})
	go func() {
		defer close(done)
		queue.copyTo(out, process.NewLogger(format, level, out))
	}()

	return process.NewLogger(format, level, queue), func() {
		go func() { queue.lines <- nil }()
		select {
		case <-done:
		case <-time.After(lastLines):
		}
	}
}

func (q *logQueue) Write(line []byte) (int, error) {
	select {
	case q.lines <- bytes.Clone(line):
	default:
		q.dropped.Add(1)
	}
	return len(line), nil
}

func (q *logQueue) copyTo(out io.Writer, direct *slog.Logger) {
	for line := <-q.lines; line != nil; line = <-q.lines {
		_, _ = out.Write(line) // there is no other place to report it
		if count := q.dropped.Swap(0); count > 0 {
			direct.Warn("lines of this log are lost, because its reader was too slow", "count", count)
		}
	}
}
