package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster/ca"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// failingListener is a listener whose first Accept calls fail with EMFILE.
type failingListener struct {
	net.Listener
	network     *faketime.Network
	left, calls atomic.Int64
}

func (s *failingListener) Accept() (net.Conn, error) {
	s.calls.Add(1)
	if s.left.Add(-1) >= 0 {
		return nil, &net.OpError{Op: "accept", Err: syscall.EMFILE}
	}
	return s.Listener.Accept()
}

func newFailingMux(t *testing.T, failures int64) (*Mux, *failingListener, *ca.Authority) {
	t.Helper()
	a, err := ca.Create("c1", time.Now())
	require.NoError(t, err)
	key, csr, err := ca.NewRequest("n1")
	require.NoError(t, err)
	der, err := a.IssueCertificate(csr, ca.Identity{ClusterID: "c1", NodeID: "n1"}, time.Now())
	require.NoError(t, err)
	cert, err := ca.NodeCertificate(der, key, a.CertDER())
	require.NoError(t, err)
	cfg := Config{
		Certificate: func() (*tls.Certificate, error) { return cert, nil },
		Authorities: func() *x509.CertPool { return x509.NewCertPool() },
		ClusterID:   "c1",
		Check:       func(ca.Identity) error { return nil },
	}
	require.NoError(t, cfg.applyDefaults())
	network := new(faketime.Network)
	l, err := network.Listen("127.0.0.1:0")
	require.NoError(t, err)
	s := &failingListener{Listener: l, network: network}
	s.left.Store(failures)
	m, err := serve(cfg, s)
	require.NoError(t, err)
	t.Cleanup(func() { _ = m.Close() })
	return m, s, a
}

func TestAcceptGoesOnAfterRunningOutOfFiles(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		m, s, a := newFailingMux(t, 5)
		ctx, cancel := context.WithTimeout(t.Context(), testwait.Patience)
		defer cancel()
		taken := make(chan error, 1)
		go func() {
			c, err := m.JoinListener().Accept()
			if err == nil {
				err = c.Close()
			}
			taken <- err
		}()
		c, err := DialJoinWith(ctx, s.network.Dial, m.Addr().String(), a.Fingerprint())
		require.NoError(t, err, "after five failed accepts")
		_ = c.Close()
		err = <-taken
		assert.NoError(t, err)
	})
}

func TestAcceptPausesAndClosesAtOnce(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		m, s, _ := newFailingMux(t, 1<<40)
		testwait.Until(t, "four attempts", func() bool { return s.calls.Load() >= 4 })
		started, asked := time.Now(), s.calls.Load()
		require.NoError(t, m.Close())
		d := time.Since(started)
		assert.LessOrEqual(t, d, time.Duration(0), "Close waited %s for the pause to end", d)
		// With backoffs of 5, 10, 20, 40 ms, only a few attempts fit before Close.
		assert.LessOrEqual(t, asked, int64(12), "accept was called %d times: the loop spins", asked)
	})
}

func TestAddressOfGroupsCallersByNetwork(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, remote, want string }{
		{"IPv4", "192.0.2.7:1", "192.0.2.7"},
		{"IPv4 in IPv6", "[::ffff:192.0.2.7]:1", "192.0.2.7"},
		{"IPv6 counts by its /64", "[2001:db8:1:2:3:4:5:6]:1", "2001:db8:1:2::"},
		{"a zone does not make a new address", "[fe80::1%eth0]:1", "fe80::"},
	} {
		got := addressOf(fakeAddrConn{addr: address(tt.remote)})
		assert.Equal(t, tt.want, got.String(), tt.name)
	}
}

type fakeAddrConn struct {
	net.Conn
	addr net.Addr
}

func (r fakeAddrConn) RemoteAddr() net.Addr { return r.addr }
