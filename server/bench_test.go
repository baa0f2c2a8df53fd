package server

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/keyraft/keyraft/internal/require"
)

// memoryListener accepts the connections that are sent to it.
type memoryListener struct {
	conns  chan net.Conn
	closed chan struct{}
	close  sync.Once
}

func (l *memoryListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 9763} }

func (l *memoryListener) Close() error {
	l.close.Do(func() { close(l.closed) })
	return nil
}

func (l *memoryListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// repeatingConn is the server's end of a connection whose client repeats one request until stop is set. No
// client runs, so all CPU time goes to the server.
type repeatingConn struct {
	net.Conn   // nil; the server calls only the methods below
	request    []byte
	stop       *atomic.Bool
	ok, failed int
	done       func()
	_          [64]byte // keeps the counters of two connections in different cache lines
}

func (c *repeatingConn) Read(p []byte) (int, error) {
	if c.stop.Load() {
		return 0, io.EOF
	}
	return copy(p, c.request), nil
}

func (c *repeatingConn) Write(p []byte) (int, error) {
	if bytes.HasPrefix(p, []byte("HTTP/1.1 200")) {
		c.ok++
	} else {
		c.failed++
	}
	return len(p), nil
}

func (c *repeatingConn) Close() error                     { c.done(); return nil }
func (c *repeatingConn) LocalAddr() net.Addr              { return (*memoryListener).Addr(nil) }
func (c *repeatingConn) RemoteAddr() net.Addr             { return (*memoryListener).Addr(nil) }
func (c *repeatingConn) SetDeadline(time.Time) error      { return nil }
func (c *repeatingConn) SetReadDeadline(time.Time) error  { return nil }
func (c *repeatingConn) SetWriteDeadline(time.Time) error { return nil }

// startInMemory runs a whole node whose API has no socket. It returns a function that requests ES256 tokens over
// one new connection until stop is set, and returns their number.
func startInMemory(tb testing.TB) (requestTokens func(stop *atomic.Bool) int) {
	tb.Helper()
	cfg, err := LoadConfig(map[string]string{"dev": "true", "data-dir": tb.TempDir(), "log-level": "error"})
	require.NoError(tb, err)
	l := &memoryListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	out := make(firstLine, 1)
	cfg.Stdout, cfg.Stderr = out, io.Discard
	cfg.Hooks.Listen = func(string) (net.Listener, error) { return l, nil }
	s, err := New(tb.Context(), cfg)
	require.NoError(tb, err)
	ended := make(chan error, 1)
	ctx, cancel := context.WithCancel(context.Background())
	go func() { ended <- s.Run(ctx) }()
	var ready map[string]string
	select {
	case line := <-out:
		require.NoError(tb, json.Unmarshal(line, &ready))
	case err := <-ended:
		tb.Fatalf("the node ended: %v", err)
	}
	tb.Cleanup(func() {
		cancel()
		require.NoError(tb, <-ended)
	})
	const form = "grant_type=client_credentials"
	request := fmt.Appendf(nil, "POST /oauth2/token HTTP/1.1\r\nHost: %s\r\nAuthorization: Basic %s\r\nContent-Type: application/x-www-form-urlencoded\r\nContent-Length: %d\r\n\r\n%s",
		l.Addr(), base64.StdEncoding.EncodeToString([]byte(ready["client_id"]+":"+ready["client_secret"])), len(form), form)
	return func(stop *atomic.Bool) int {
		done := make(chan struct{})
		c := &repeatingConn{request: request, stop: stop, done: sync.OnceFunc(func() { close(done) })}
		l.conns <- c
		<-done
		if c.failed > 0 {
			tb.Errorf("%d of %d token requests failed", c.failed, c.failed+c.ok)
		}
		return c.ok
	}
}

// measureRate runs one worker for each core for a short time, and returns their operations a second.
func measureRate(cores int, work func(stop *atomic.Bool) int) float64 {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(cores))
	var stop atomic.Bool
	var total atomic.Int64
	var workers sync.WaitGroup
	begun := time.Now()
	for range cores {
		workers.Go(func() { total.Add(int64(work(&stop))) })
	}
	time.Sleep(100 * time.Millisecond)
	stop.Store(true)
	workers.Wait()
	return float64(total.Load()) / time.Since(begun).Seconds()
}

// BenchmarkTwoCores compares what whole token requests and bare signatures gain from a second core. The four
// measurements alternate, because the speed of a shared machine changes within seconds. Run it with
// -mutexprofile to look for a lock that requests share.
func BenchmarkTwoCores(b *testing.B) {
	requestTokens := startInMemory(b)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(b, err)
	sign := func(stop *atomic.Bool) (n int) {
		for message := make([]byte, 300); !stop.Load(); n++ {
			digest := sha256.Sum256(message)
			if _, err := key.Sign(nil, digest[:], crypto.SHA256); err != nil {
				b.Error(err)
			}
		}
		return n
	}
	measureRate(2, requestTokens)     // warm-up
	var tokens, signatures [3]float64 // sums of rates, by the number of cores
	for b.Loop() {
		for cores := 1; cores <= 2; cores++ {
			tokens[cores] += measureRate(cores, requestTokens)
			signatures[cores] += measureRate(cores, sign)
		}
	}
	b.ReportMetric(tokens[2]/float64(b.N), "jwt/s")
	b.ReportMetric(tokens[2]/tokens[1], "jwt-gain")
	b.ReportMetric(signatures[2]/signatures[1], "sig-gain")
}
