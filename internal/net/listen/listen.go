// Package listen keeps a server running when it gets more connections than it has file descriptors.
package listen

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"syscall"
	"time"
)

// The pause after a failed Accept doubles from minPause to maxPause. warnEvery limits the log lines.
const (
	minPause  = 5 * time.Millisecond
	maxPause  = time.Second
	warnEvery = time.Minute
)

// Retrying returns a listener whose Accept waits and tries again after an error that can pass, such as "too
// many open files". Accept returns all other errors. Close ends the wait. Only one goroutine may call Accept.
func Retrying(l net.Listener, log *slog.Logger) net.Listener {
	return &retrying{Listener: l, log: log, closed: make(chan struct{})}
}

type retrying struct {
	net.Listener
	log     *slog.Logger
	warned  time.Time
	closing sync.Once
	closed  chan struct{}
}

// Accept returns the next connection. It waits while the process or the machine lacks resources.
func (l *retrying) Accept() (net.Conn, error) {
	for pause := minPause; ; pause = min(2*pause, maxPause) {
		c, err := l.Listener.Accept()
		if err == nil || !canPass(err) {
			return c, err
		}
		if time.Since(l.warned) > warnEvery {
			l.warned = time.Now()
			l.log.Warn("cannot accept connections for now; check the limit of open files (ulimit -n)", "addr", l.Addr().String(), "error", err)
		}
		select {
		case <-l.closed: // the next Accept returns the error of a closed listener
		case <-time.After(pause):
		}
	}
}

// Close closes the listener and ends a wait in Accept.
func (l *retrying) Close() error {
	defer l.closing.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

// Until returns a listener that closes l at the first call of Accept after ctx has ended. Close may be called
// more than once, and from any goroutine.
//
// fasthttp's Shutdown closes only the listeners that Serve has registered already. End ctx before you call
// Shutdown, so that a Serve that is still starting returns too.
func Until(ctx context.Context, l net.Listener) net.Listener {
	return &until{Listener: l, ended: ctx.Err, close: sync.OnceValue(l.Close)}
}

type until struct {
	net.Listener
	ended func() error
	close func() error
}

// Accept returns the next connection, or net.ErrClosed if the context had ended before the call.
func (l *until) Accept() (net.Conn, error) {
	if l.ended() != nil {
		_ = l.Close()
		return nil, net.ErrClosed
	}
	return l.Listener.Accept()
}

// Close closes the listener once, and returns the same result to every caller.
func (l *until) Close() error { return l.close() }

// canPass reports whether err comes from the operating system and leaves the listener usable. accept(2)
// reports a lack of resources in this way, and also the network errors of a single connection.
func canPass(err error) bool {
	errno, ok := errors.AsType[syscall.Errno](err)
	return ok && errno != syscall.EBADF && errno != syscall.EINVAL && errno != syscall.ENOTSOCK
}

// FitConnections returns the number of connections that a server may keep open: want, or fewer if the limit
// of open files is too low. The remaining descriptors are for files and for connections to other servers.
func FitConnections(want int) int { return fitConnections(want, openFileLimit()) }

func fitConnections(want, files int) int {
	reserve := min(max(files/4, 64), 2048)
	return min(want, max(files-reserve, files/4, 1))
}
