package server

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/test/testutil/gobench"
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

// memoryConn is the server's end of a connection whose client repeats one request. No client runs, so all CPU
// time goes to the server.
type memoryConn struct {
	request  []byte
	await    func() bool // waits until the client sends its next request; false: the client has closed
	answered func(ok bool)
	closed   func()
}

func (c *memoryConn) Read(p []byte) (int, error) {
	if !c.await() {
		return 0, io.EOF
	}
	return copy(p, c.request), nil
}

func (c *memoryConn) Write(p []byte) (int, error) {
	c.answered(bytes.HasPrefix(p, []byte("HTTP/1.1 200")))
	return len(p), nil
}

func (c *memoryConn) Close() error                     { c.closed(); return nil }
func (c *memoryConn) LocalAddr() net.Addr              { return (*memoryListener).Addr(nil) }
func (c *memoryConn) RemoteAddr() net.Addr             { return (*memoryListener).Addr(nil) }
func (c *memoryConn) SetDeadline(time.Time) error      { return nil }
func (c *memoryConn) SetReadDeadline(time.Time) error  { return nil }
func (c *memoryConn) SetWriteDeadline(time.Time) error { return nil }

// startInMemory runs a whole node whose API has no socket. The returned function opens a connection on which the
// client requests ES256 tokens.
func startInMemory(b *testing.B) (open func(*memoryConn)) {
	b.Helper()
	cfg, err := LoadConfig(map[string]string{
		"dev": "true", "data-dir": b.TempDir(), "log-level": "error", "limits-concurrency": "1000000", "limits-conns-per-ip": "1000000",
	})
	require.NoError(b, err)

	l := &memoryListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	out := make(firstLine, 1)
	cfg.Stdout = out
	cfg.Stderr = io.Discard
	cfg.Hooks.Listen = func(string) (net.Listener, error) { return l, nil }

	s, err := New(b.Context(), cfg)
	require.NoError(b, err)
	ended := make(chan error, 1)
	go func() { ended <- s.Run(b.Context()) }()

	var ready map[string]string
	select {
	case line := <-out:
		require.NoError(b, json.Unmarshal(line, &ready))
	case err := <-ended:
		b.Fatalf("the node ended: %v", err)
	}
	b.Cleanup(func() { require.NoError(b, <-ended) })

	const form = "grant_type=client_credentials"
	request := fmt.Appendf(nil, "POST /oauth2/token HTTP/1.1\r\nHost: %s\r\nAuthorization: Basic %s\r\nContent-Type: application/x-www-form-urlencoded\r\nContent-Length: %d\r\n\r\n%s",
		l.Addr(), base64.StdEncoding.EncodeToString([]byte(ready["client_id"]+":"+ready["client_secret"])), len(form), form)
	return func(c *memoryConn) {
		c.request = request
		l.conns <- c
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
	open := startInMemory(b)
	requestTokens := func(stop *atomic.Bool) int {
		var count struct {
			n int
			_ [128]byte // keeps the counters of two connections in different cache lines
		}
		done := make(chan struct{})
		open(&memoryConn{
			await: func() bool { return !stop.Load() },
			answered: func(ok bool) {
				if count.n++; !ok && !stop.Swap(true) {
					b.Error("a token request failed")
				}
			},
			closed: sync.OnceFunc(func() { close(done) }),
		})
		<-done
		return count.n
	}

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

var openConnections = flag.Int("connections", 1000, "number of connections in BenchmarkOpenConnections")

// BenchmarkOpenConnections holds more connections than a process may have files. The connections take turns, and
// 64 of them have a request under way. It reports the CPU time of a request and the memory of the process.
func BenchmarkOpenConnections(b *testing.B) {
	open := startInMemory(b)
	underWay := make(chan struct{}, 64)
	var failed atomic.Int64
	turns := make([]chan struct{}, *openConnections)
	request := func(i int) {
		underWay <- struct{}{}
		turns[i%len(turns)] <- struct{}{}
	}

	for i := range turns {
		turn := make(chan struct{})
		turns[i] = turn
		defer close(turn)
		open(&memoryConn{
			await: func() bool {
				_, more := <-turn
				return more
			},
			answered: func(ok bool) {
				if !ok {
					failed.Add(1)
				}
				<-underWay
			},
			closed: func() {},
		})
		request(i) // the first request allocates the connection's buffers
	}

	end := gobench.MeasureCPU(b)
	// Each iteration uses every connection, so the garbage collector's work on all of them is measured.
	perTurn := max(len(turns), 1000)
	for b.Loop() {
		for i := range perTurn {
			request(i)
		}
	}
	end(perTurn)

	held, _, err := (&loadgen.Process{PID: os.Getpid()}).ReadMemory()
	if err == nil {
		b.ReportMetric(float64(held), "rss-bytes")
	}
	if n := failed.Load(); n > 0 {
		b.Errorf("%d token requests failed", n)
	}
}
