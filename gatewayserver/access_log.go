package gatewayserver

import (
	"bytes"
	"io"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

const (
	maxWaitingLines = 2 << 20               // bytes that may wait for a slow reader
	gatherLines     = 10 * time.Millisecond // between two rounds of writing, so that no call pays for a write of its own
	lastLines       = 2 * time.Second       // that a stopping gateway waits for the reader
	// atomicWrite is Linux's PIPE_BUF. Up to this size, a write is not mixed with the other log if both go to one pipe.
	atomicWrite = 4096
)

// AccessLog writes one line of JSON for each call. No call waits for that: lines that the reader does not take in time are dropped,
// and counted. It is safe for concurrent use.
type AccessLog struct {
	log     *slog.Logger
	wake    chan struct{}
	closing chan struct{}
	closed  chan struct{}
	dropped atomic.Uint64

	mu      sync.Mutex
	waiting []byte // whole lines

	// Only run uses these.
	out       io.Writer
	file      *os.File // out, unless that is stdout or stderr
	isFailing bool
	isMidLine bool // a failed write has left a part of a line
}

// OpenAccessLog appends to the file that target names, unless that is "stdout", "-" or "stderr". When the file is moved or deleted,
// the log creates it again. Call Close after the last call.
func OpenAccessLog(target string, stdout, stderr io.Writer, log *slog.Logger) (*AccessLog, error) {
	l := &AccessLog{log: log, out: stdout, wake: make(chan struct{}, 1), closing: make(chan struct{}), closed: make(chan struct{})}
	switch target {
	case "stdout", "-":
	case "stderr":
		l.out = stderr
	default:
		if err := l.openFile(target); err != nil {
			return nil, err
		}
	}

	go l.run()
	return l, nil
}

// Close writes the lines that still wait, for two seconds at most.
func (l *AccessLog) Close() {
	close(l.closing)
	select {
	case <-l.closed:
	case <-time.After(lastLines):
		l.log.Warn("the last lines of the access log are lost, because its reader does not take them")
	}
}

// now returns the time at which a call begins. It spares the clock if l is nil.
func (l *AccessLog) now() time.Time {
	if l == nil {
		return time.Time{}
	}
	return time.Now()
}

// newDroppedMetric returns the counter of lost lines. l may be nil.
func (l *AccessLog) newDroppedMetric() prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "keyraft_gateway_access_log_dropped_total", Help: "Lines of the access log that were lost to a slow reader or a failed write.",
	}, func() float64 {
		if l == nil {
			return 0
		}
		return float64(l.dropped.Load())
	})
}

// add copies a line that ends with a line feed.
func (l *AccessLog) add(line []byte) {
	l.mu.Lock()
	before := len(l.waiting)
	if before < maxWaitingLines {
		l.waiting = append(l.waiting, line...)
	}
	l.mu.Unlock()

	switch {
	case before >= maxWaitingLines:
		l.dropped.Add(1)
	case before == 0:
		select {
		case l.wake <- struct{}{}:
		default:
		}
	}
}

func (l *AccessLog) run() {
	defer close(l.closed)

	var lines []byte
	for last := false; !last; {
		select {
		case <-l.wake:
			time.Sleep(gatherLines)
		case <-l.closing:
			last = true
		}

		l.mu.Lock()
		lines, l.waiting = l.waiting, lines[:0]
		l.mu.Unlock()
		if len(lines) > 0 {
			l.report(l.writeLines(lines))
		}
	}

	if l.file != nil {
		l.report(l.file.Close())
	}
}

func (l *AccessLog) writeLines(lines []byte) error {
	rotationErr := l.followRotation() // the old file is better than none
	if l.isMidLine {
		_, err := io.WriteString(l.out, "\n")
		l.isMidLine = err != nil
	}

	for len(lines) > 0 {
		size := bytes.LastIndexByte(lines[:min(len(lines), atomicWrite)], '\n') + 1
		if size == 0 {
			size = bytes.IndexByte(lines, '\n') + 1
		}
		if n, err := l.out.Write(lines[:size]); err != nil {
			l.dropped.Add(uint64(bytes.Count(lines[n:], []byte("\n"))))
			l.isMidLine = l.isMidLine || n > 0 && lines[n-1] != '\n'
			return err
		}
		lines = lines[size:]
	}
	return rotationErr
}

// report warns at the first of a series of errors.
func (l *AccessLog) report(err error) {
	if err != nil && !l.isFailing {
		l.log.Warn("the access log cannot be written; check its reader, or its folder and disk", "error", err)
	}
	l.isFailing = err != nil
}

// followRotation opens the file again if its name has come to mean another one, so that logrotate need not send a signal.
func (l *AccessLog) followRotation() error {
	if l.file == nil {
		return nil
	}
	old := l.file
	opened, err := old.Stat()
	if err != nil {
		return err
	}
	if named, err := os.Stat(old.Name()); err == nil && os.SameFile(opened, named) {
		return nil
	}

	if err := l.openFile(old.Name()); err != nil {
		return err
	}
	return old.Close()
}

func (l *AccessLog) openFile(name string) error {
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o640) //nolint:gosec // the group is for the program that ships logs
	if err != nil {
		return err
	}

	l.file = file
	l.out = file
	l.isMidLine = false
	return nil
}
