package transport_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/keyraft/keyraft/cluster/ca"
	"github.com/keyraft/keyraft/cluster/transport"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// wait is the timeout for all waits in these tests.
const wait = testwait.Patience

// testCluster holds a cluster's CA and its removed members.
type testCluster struct {
	id        string
	authority *ca.Authority
	network   *faketime.Network // nil: real sockets

	mu      sync.Mutex
	removed map[string]bool
}

func newCluster(t testing.TB, id string) *testCluster {
	t.Helper()
	return newClusterAt(t, id, time.Now())
}

func newClusterAt(t testing.TB, id string, at time.Time) *testCluster {
	t.Helper()
	a, err := ca.Create(id, at)
	require.NoError(t, err)
	return &testCluster{id: id, authority: a, removed: map[string]bool{}}
}

func (c *testCluster) remove(node string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.removed[node] = true
}

func (c *testCluster) check(id ca.Identity) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.removed[id.NodeID] {
		return errors.New("it was removed; join again with a new token and an empty data directory")
	}
	return nil
}

func (c *testCluster) pool(t testing.TB) *x509.CertPool {
	t.Helper()
	pool, err := ca.NewPool(c.authority.CertDER())
	require.NoError(t, err)
	return pool
}

func (c *testCluster) certificate(t testing.TB, node string, at time.Time) *tls.Certificate {
	t.Helper()
	key, csr, err := ca.NewRequest(node)
	require.NoError(t, err)
	der, err := c.authority.IssueCertificate(csr, ca.Identity{ClusterID: c.id, NodeID: node}, at)
	require.NoError(t, err)
	cert, err := ca.NodeCertificate(der, key, c.authority.CertDER())
	require.NoError(t, err)
	return cert
}

func (c *testCluster) config(t testing.TB, node string) transport.Config {
	t.Helper()
	cert, pool := c.certificate(t, node, time.Now()), c.pool(t)
	cfg := transport.Config{
		BindAddr:    "127.0.0.1:0",
		Certificate: func() (*tls.Certificate, error) { return cert, nil },
		Authorities: func() *x509.CertPool { return pool },
		ClusterID:   c.id,
		Check:       c.check,
	}
	if c.network != nil {
		cfg.Listen = c.network.Listen
		cfg.Dial = c.network.Dial
	}
	return cfg
}

func listen(t testing.TB, cfg transport.Config) *transport.Mux {
	t.Helper()
	m, err := transport.Listen(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { _ = m.Close() })
	return m
}

// serveEcho echoes bytes on l, so a TLS 1.3 client can tell whether the server accepted it.
func serveEcho(t testing.TB, l net.Listener) {
	t.Helper()
	var wg sync.WaitGroup
	wg.Add(1)
	go func() {
		defer wg.Done()
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}

			wg.Add(1)
			go func() {
				defer wg.Done()
				defer func() { _ = c.Close() }()

				b := make([]byte, 1)
				for {
					if _, err := c.Read(b); err != nil {
						return
					}
					if _, err := c.Write(b); err != nil {
						return
					}
				}
			}()
		}
	}()

	t.Cleanup(wg.Wait) // must be registered before the Mux's cleanup to run after it; see newEchoMux
}

// newEchoMux returns a Mux whose raft, gRPC and join listeners echo their input.
func newEchoMux(t testing.TB, cfg transport.Config) *transport.Mux {
	t.Helper()
	m, err := transport.Listen(cfg)
	require.NoError(t, err)
	g, _ := m.ListenerForGRPC()
	for _, l := range []net.Listener{m.RaftLayer(), g, m.JoinListener()} {
		serveEcho(t, l)
	}
	t.Cleanup(func() { _ = m.Close() }) // cleanups run last first: Close, then the waits
	return m
}

// checkEcho sends one byte on c and returns an error if none comes back.
func checkEcho(c net.Conn) error {
	if err := c.SetDeadline(time.Now().Add(wait)); err != nil {
		return err
	}
	if _, err := c.Write([]byte{42}); err != nil {
		return err
	}
	_, err := c.Read(make([]byte, 1))
	return err
}

// dialTLS connects with a custom TLS configuration and checks the echo.
func dialTLS(t testing.TB, addr string, cfg *tls.Config) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), wait)
	defer cancel()
	d := tls.Dialer{Config: cfg}
	c, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	return checkEcho(c)
}
