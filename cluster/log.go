package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// raftLogger returns a logger that forwards raft's log messages to slog.
func raftLogger(to *slog.Logger) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Level: hclog.Info, Output: io.Discard})
	l.RegisterSink(sink{to})
	return l
}

// repeatEvery is how often an unchanged error is logged again.
const repeatEvery = time.Minute

// logThrottle stops retried operations from flooding the server log with the same message.
type logThrottle struct {
	mu   sync.Mutex
	last map[string]loggedMessage // by operation
}

type loggedMessage struct {
	text string
	at   time.Time
}

// shouldLog reports whether to log the error text of the named operation. It suppresses repeats of the same
// text for a minute. After a success, pass an empty text to forget the previous error.
func (r *logThrottle) shouldLog(what, text string, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	last, ok := r.last[what]
	switch {
	case text == "":
		delete(r.last, what)
		return false
	case ok && last.text == text && now.Sub(last.at) < repeatEvery:
		return false
	}
	if r.last == nil {
		r.last = map[string]loggedMessage{}
	}
	r.last[what] = loggedMessage{text: text, at: now}
	return true
}

// sink forwards the raft library's hclog messages to a slog.Logger.
type sink struct{ to *slog.Logger }

// Accept writes one message from the raft library to the slog.Logger, at the matching level.
func (s sink) Accept(name string, level hclog.Level, msg string, args ...any) {
	at := slog.LevelDebug
	switch {
	case level >= hclog.Error:
		at = slog.LevelError
	case level == hclog.Warn:
		at = slog.LevelWarn
	case level == hclog.Info:
		at = slog.LevelInfo
	}
	for i, a := range args {
		switch a := a.(type) {
		case hclog.Format:
			if form, ok := a[0].(string); ok {
				args[i] = fmt.Sprintf(form, a[1:]...)
			}
		case fmt.Stringer:
			args[i] = a.String()
		}
		if err, ok := a.(error); ok && errors.Is(err, net.ErrClosed) {
			at = slog.LevelDebug // a stream that this node closed itself
		}
		if err, ok := a.(error); ok && isSnapshotPostponed(err) {
			at = slog.LevelDebug
		}
		if err, ok := a.(error); ok && errors.Is(err, raft.ErrNothingNewToSnapshot) {
			at = slog.LevelDebug // no failure, though raft v1.7 logs it as one
		}
	}
	s.to.Log(context.Background(), at, name+": "+msg, args...)
}
