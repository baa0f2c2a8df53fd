package transport_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"io"
	"math/big"
	"net"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster/ca"
	"github.com/keyraft/keyraft/cluster/transport"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// selfSigned returns a self-signed certificate with a member's names.
func selfSigned(t *testing.T, names *url.URL) *tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "n2"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		URIs:        []*url.URL{names}, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	require.NoError(t, err)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

// TestOnlyMembersMayUseRaftAndGRPC checks which peers may use the raft and gRPC protocols.
func TestOnlyMembersMayUseRaftAndGRPC(t *testing.T) {
	t.Parallel()
	cluster := newClusterAt(t, "c1", time.Now().Add(-200*24*time.Hour))
	// The same cluster ID, but a different CA.
	other, twin := newCluster(t, "c2"), newCluster(t, "c1")
	cluster.remove("gone")
	m := newEchoMux(t, cluster.config(t, "n1"))

	member := cluster.certificate(t, "n2", time.Now())
	expired := cluster.certificate(t, "n2", time.Now().Add(-100*24*time.Hour))
	client := func(cert *tls.Certificate, protos ...string) *tls.Config {
		c := &tls.Config{InsecureSkipVerify: true, NextProtos: protos}
		if cert != nil {
			c.Certificates = []tls.Certificate{*cert}
		}
		return c
	}
	tls12 := client(member, "keyraft-raft/1")
	tls12.MaxVersion = tls.VersionTLS12
	name := &url.URL{Scheme: "keyraft", Host: "c1", Path: "/0/n2"}
	tests := []struct {
		name string
		cfg  *tls.Config
		ok   bool
	}{
		{"a member on the raft protocol", client(member, "keyraft-raft/1"), true},
		{"a member on gRPC", client(member, "h2"), true},
		{"a certificate of another cluster", client(other.certificate(t, "n2", time.Now()), "keyraft-raft/1"), false},
		{"another authority with this cluster's id", client(twin.certificate(t, "n2", time.Now()), "keyraft-raft/1"), false},
		{"a removed member", client(cluster.certificate(t, "gone", time.Now()), "keyraft-raft/1"), false},
		{"a removed member on gRPC", client(cluster.certificate(t, "gone", time.Now()), "h2"), false},
		{"an expired certificate", client(expired, "keyraft-raft/1"), false},
		{"a self-signed certificate with a member's names", client(selfSigned(t, name), "keyraft-raft/1"), false},
		{"no certificate", client(nil, "keyraft-raft/1"), false},
		{"no certificate on gRPC", client(nil, "h2"), false},
		{"TLS 1.2", tls12, false},
		{"an unknown protocol", client(member, "keyraft-raft/2"), false},
		{"only http/1.1, which Go lets through to h2", client(member, "http/1.1"), false},
		{"no protocol at all", client(member), false},
		{"join and raft offered together without a certificate", client(nil, "keyraft-join/1", "keyraft-raft/1"), false},
		{"join offered after h2 without a certificate", client(nil, "h2", "keyraft-join/1"), false},
		{"join alone without a certificate", client(nil, "keyraft-join/1"), true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			err := dialTLS(t, m.Addr().String(), tt.cfg)
			if tt.ok && err != nil {
				t.Errorf("refused: %v", err)
			}
			if !tt.ok && err == nil {
				t.Error("accepted")
			}
			var timeout net.Error
			if errors.As(err, &timeout) && timeout.Timeout() {
				t.Errorf("left waiting in place of a refusal: %v", err)
			}
		})
	}
}

// TestAPeerOfAnotherClusterIsRefused checks that a certificate for another cluster is rejected even if its CA is
// trusted, as when two clusters' files are mixed up.
func TestAPeerOfAnotherClusterIsRefused(t *testing.T) {
	t.Parallel()
	cluster, other := newCluster(t, "c1"), newCluster(t, "c2")
	cfg := cluster.config(t, "n1")
	both, err := ca.NewPool(cluster.authority.CertDER(), other.authority.CertDER())
	require.NoError(t, err)
	cfg.Authorities = func() *x509.CertPool { return both }
	m := newEchoMux(t, cfg)
	client := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"keyraft-raft/1"},
		Certificates: []tls.Certificate{*other.certificate(t, "n2", time.Now())}}
	assert.Error(t, dialTLS(t, m.Addr().String(), client), "a member of another cluster is accepted")
	c, err := m.RaftLayer().Dial(raft.ServerAddress(newEchoMux(t, other.config(t, "n2")).Addr().String()), wait)
	if err == nil {
		_ = c.Close()
		t.Error("a server of another cluster is accepted")
	}
}

// TestAnExpiredCertificateIsRefused tests a member certificate that expires while the node is running.
func TestAnExpiredCertificateIsRefused(t *testing.T) {
	t.Parallel()
	cluster := newCluster(t, "c1")
	var ahead atomic.Int64
	cfg := cluster.config(t, "n1")
	cfg.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	m := newEchoMux(t, cfg)
	client := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"keyraft-raft/1"},
		Certificates: []tls.Certificate{*cluster.certificate(t, "n2", time.Now())}}
	require.NoError(t, dialTLS(t, m.Addr().String(), client), "before its end")
	ahead.Store(int64(ca.NodeLifetime + time.Minute))
	assert.Error(t, dialTLS(t, m.Addr().String(), client), "accepted after its end")
}

func TestTLSSessionsAreNeverResumed(t *testing.T) {
	t.Parallel()
	cluster := newCluster(t, "c1")
	m := newEchoMux(t, cluster.config(t, "n1"))
	cache := &countingCache{ClientSessionCache: tls.NewLRUClientSessionCache(8)}
	cfg := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"keyraft-raft/1"}, ServerName: "x",
		Certificates: []tls.Certificate{*cluster.certificate(t, "n2", time.Now())}, ClientSessionCache: cache}
	for range 2 {
		require.NoError(t, dialTLS(t, m.Addr().String(), cfg))
	}
	assert.Zero(t, cache.puts.Load())
	assert.NotZero(t, cache.gets.Load(), "the client never looked for a session: this test proves nothing")
}

type countingCache struct {
	tls.ClientSessionCache
	gets, puts atomic.Int64
}

func (c *countingCache) Get(key string) (*tls.ClientSessionState, bool) {
	c.gets.Add(1)
	return c.ClientSessionCache.Get(key)
}

func (c *countingCache) Put(key string, s *tls.ClientSessionState) {
	if s != nil {
		c.puts.Add(1)
	}
	c.ClientSessionCache.Put(key, s)
}

// TestDialChecksTheServer checks that the dialing side applies the same certificate checks.
func TestDialChecksTheServer(t *testing.T) {
	t.Parallel()
	cluster, other, twin := newCluster(t, "c1"), newCluster(t, "c2"), newCluster(t, "c1")
	self := listen(t, cluster.config(t, "n1"))
	good := newEchoMux(t, cluster.config(t, "n2"))
	foreign := newEchoMux(t, other.config(t, "n2"))
	double := newEchoMux(t, twin.config(t, "n2"))
	removedNode := newEchoMux(t, cluster.config(t, "gone"))
	cluster.remove("gone")

	dial := func(m *transport.Mux) error {
		c, err := self.RaftLayer().Dial(raft.ServerAddress(m.Addr().String()), wait)
		if err != nil {
			return err
		}
		defer func() { _ = c.Close() }()
		return checkEcho(c)
	}
	assert.NoError(t, dial(good), "a member")
	for name, m := range map[string]*transport.Mux{"another cluster": foreign, "another authority": double, "a removed member": removedNode} {
		assert.ErrorContains(t, dial(m), "handshake", name)
	}
}

func TestCertificateIsRenewedWithoutARestart(t *testing.T) {
	t.Parallel()
	cluster := newCluster(t, "c1")
	cfg := cluster.config(t, "n1")
	var present atomic.Pointer[tls.Certificate]
	present.Store(cluster.certificate(t, "n1", time.Now()))
	cfg.Certificate = func() (*tls.Certificate, error) { return present.Load(), nil }
	m := newEchoMux(t, cfg)
	shown := func() string {
		c, err := transport.DialJoin(t.Context(), m.Addr().String(), cluster.authority.Fingerprint())
		require.NoError(t, err)
		defer func() { _ = c.Close() }()
		return c.(*tls.Conn).ConnectionState().PeerCertificates[0].SerialNumber.String()
	}
	before := shown()
	present.Store(cluster.certificate(t, "n1", time.Now()))
	after := shown()
	assert.NotEqual(t, before, after)
	assert.Equal(t, present.Load().Leaf.SerialNumber.String(), after)
}

func TestRecheckClosesWhatIsNowRefused(t *testing.T) {
	t.Parallel()
	cluster := newCluster(t, "c1")
	m := newEchoMux(t, cluster.config(t, "n1"))
	conns := map[string]net.Conn{}
	for _, node := range []string{"n2", "n3"} {
		peer := listen(t, cluster.config(t, node))
		c, err := peer.RaftLayer().Dial(raft.ServerAddress(m.Addr().String()), wait)
		require.NoError(t, err)
		require.NoError(t, checkEcho(c), "%s before", node)
		conns[node] = c
	}
	m.RecheckPeers()
	for node, c := range conns {
		assert.NoError(t, checkEcho(c), "a recheck without a change closed %s", node)
	}
	cluster.remove("n2")
	m.RecheckPeers()
	assert.Error(t, checkEcho(conns["n2"]), "the removed member still speaks on its old connection")
	assert.NoError(t, checkEcho(conns["n3"]), "the other member lost its connection")
}

// TestRecheckClosesDialled checks that outgoing connections to a removed member are closed too.
func TestRecheckClosesDialled(t *testing.T) {
	t.Parallel()
	cluster := newCluster(t, "c1")
	self, peer := listen(t, cluster.config(t, "n1")), newEchoMux(t, cluster.config(t, "n2"))
	c, err := self.RaftLayer().Dial(raft.ServerAddress(peer.Addr().String()), wait)
	require.NoError(t, err)
	require.NoError(t, checkEcho(c))
	cluster.remove("n2")
	self.RecheckPeers()
	assert.Error(t, checkEcho(c), "a dialled connection outlived its peer's removal")
}

func TestRecheckClosesConnectionsOfARetiredCA(t *testing.T) {
	t.Parallel()
	old := newCluster(t, "c1")
	var trusted atomic.Pointer[x509.CertPool]
	trusted.Store(old.pool(t))
	cfg := old.config(t, "n1")
	cfg.Authorities = trusted.Load
	m := newEchoMux(t, cfg)
	c, err := listen(t, old.config(t, "n2")).RaftLayer().Dial(raft.ServerAddress(m.Addr().String()), wait)
	require.NoError(t, err)
	require.NoError(t, checkEcho(c))
	trusted.Store(newCluster(t, "c1").pool(t))
	m.RecheckPeers()
	assert.Error(t, checkEcho(c), "a connection outlived its CA")
}

// TestAMemberRemovedDuringItsHandshakeIsRefused removes a member between the handshake check and the connection's
// registration. The check after registration must detect this.
func TestAMemberRemovedDuringItsHandshakeIsRefused(t *testing.T) {
	t.Parallel()
	cluster := newCluster(t, "c1")
	var asked atomic.Int64
	cfg := cluster.config(t, "n1")
	cfg.Check = func(ca.Identity) error {
		if asked.Add(1) > 1 {
			return errors.New("removed meanwhile")
		}
		return nil
	}
	m := newEchoMux(t, cfg)
	peer := listen(t, cluster.config(t, "n2"))
	c, err := peer.RaftLayer().Dial(raft.ServerAddress(m.Addr().String()), wait)
	if err == nil {
		err = checkEcho(c)
	}
	assert.Error(t, err, "a peer that was removed during its handshake speaks")
}

func TestJoinVerifiesThePinnedAuthority(t *testing.T) {
	t.Parallel()
	cluster, other := newCluster(t, "c1"), newCluster(t, "c1")
	m := newEchoMux(t, cluster.config(t, "n1"))
	c, err := transport.DialJoin(t.Context(), m.Addr().String(), cluster.authority.Fingerprint())
	require.NoError(t, err)
	defer func() { _ = c.Close() }()
	require.NoError(t, checkEcho(c))
	shown := c.(*tls.Conn).ConnectionState().PeerCertificates
	require.Len(t, shown, 2, "the joiner was not shown the authority that it pinned")
	assert.Equal(t, string(cluster.authority.CertDER()), string(shown[1].Raw), "the joiner was not shown the authority that it pinned")
	for name, pin := range map[string][32]byte{
		"the fingerprint of another authority":         other.authority.Fingerprint(),
		"no fingerprint":                               {},
		"the fingerprint of the node's own, not of CA": sum(shown[0].Raw),
	} {
		_, err := transport.DialJoin(t.Context(), m.Addr().String(), pin)
		assert.Error(t, err, "%s is accepted", name)
	}
}

func sum(der []byte) [32]byte { return sha256.Sum256(der) }

// TestIdleAndInvalidConnectionsAreClosed tests idle connections and invalid data before the TLS handshake.
func TestIdleAndInvalidConnectionsAreClosed(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		cluster := newCluster(t, "c1")
		cluster.network = new(faketime.Network)
		cfg := cluster.config(t, "n1")
		cfg.HandshakeTimeout = 300 * time.Millisecond
		cfg.MaxConnsPerIP = 8
		m := newEchoMux(t, cfg)
		addr := m.Addr().String()
		for name, first := range map[string][]byte{
			"nothing":              nil,
			"raw bytes":            []byte("GET / HTTP/1.1\r\n\r\n"),
			"half a record":        {22, 3, 1, 2, 0, 1},
			"a 64 kB record":       {22, 3, 1, 0xff, 0xff},
			"zeros":                make([]byte, 4096),
			"an alert":             {21, 3, 3, 0, 2, 2, 40},
			"raft without the TLS": {0, 0xdd, 0xff, 0xff, 0xff, 0xff},
		} {
			c, err := cluster.network.Dial(t.Context(), addr)
			require.NoError(t, err)
			require.NoError(t, c.SetDeadline(time.Now().Add(wait)))
			_, err = c.Write(first)
			require.NoError(t, err)
			if _, err := io.Copy(io.Discard, c); err != nil {
				var timeout net.Error
				if errors.As(err, &timeout) && timeout.Timeout() {
					t.Errorf("%s: the connection was left open", name)
				}
			}
			_ = c.Close()
		}

		// One address reaches its limit, so the next connection is closed. Members can connect again once the
		// idle connections time out.
		cfg.HandshakeTimeout = 3 * time.Second
		m = newEchoMux(t, cfg)
		addr = m.Addr().String()
		var closed atomic.Int64
		var wg sync.WaitGroup
		started := time.Now()
		for range 40 {
			c, err := cluster.network.Dial(t.Context(), addr)
			require.NoError(t, err)
			wg.Go(func() {
				defer func() { _ = c.Close() }()
				_ = c.SetDeadline(time.Now().Add(wait))
				_, _ = c.Read(make([]byte, 1))
				if time.Since(started) < 2*time.Second {
					closed.Add(1)
				}
			})
		}
		wg.Wait()
		assert.EqualValues(t, 32, closed.Load())
		peer := listen(t, cluster.config(t, "n2"))
		testwait.Until(t, "a member comes in after the idle ones have run out", func() bool {
			c, err := peer.RaftLayer().Dial(raft.ServerAddress(addr), wait)
			if err != nil {
				return false
			}
			defer func() { _ = c.Close() }()
			return checkEcho(c) == nil
		})
	})
}

// TestMembersDontCountAgainstTheConnectionLimit checks that the limit on unauthenticated connections applies to
// joining nodes, but not to members.
func TestMembersDontCountAgainstTheConnectionLimit(t *testing.T) {
	t.Parallel()
	cluster := newCluster(t, "c1")
	cfg := cluster.config(t, "n1")
	cfg.MaxConnsPerIP = 2
	m := newEchoMux(t, cfg)
	peer := listen(t, cluster.config(t, "n2"))

	for i := range 6 {
		c, err := peer.RaftLayer().Dial(raft.ServerAddress(m.Addr().String()), wait)
		require.NoError(t, err, "connection %d", i)
		require.NoError(t, checkEcho(c), "connection %d", i)
	}

	join := func() (net.Conn, error) {
		c, err := transport.DialJoin(t.Context(), m.Addr().String(), cluster.authority.Fingerprint())
		if err != nil {
			return nil, err
		}
		return c, checkEcho(c)
	}

	var joiners []net.Conn
	for i := range 2 {
		c, err := join()
		require.NoError(t, err, "joiner %d", i)
		joiners = append(joiners, c)
	}
	_, err := join()
	assert.Error(t, err, "a third joiner of one address is let in")

	for _, c := range joiners {
		_ = c.Close()
	}
	testwait.Until(t, "closed joiners give back their places", func() bool {
		c, err := join()
		if err != nil {
			return false
		}
		return c.Close() == nil
	})
}

func TestCloseEndsEverything(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		cluster := newCluster(t, "c1")
		cluster.network = new(faketime.Network)
		m := newEchoMux(t, cluster.config(t, "n1"))
		peer := listen(t, cluster.config(t, "n2"))
		c, err := peer.RaftLayer().Dial(raft.ServerAddress(m.Addr().String()), wait)
		require.NoError(t, err)
		require.NoError(t, checkEcho(c))
		idle, err := cluster.network.Dial(t.Context(), m.Addr().String())
		require.NoError(t, err)
		defer func() { _ = idle.Close() }()
		synctest.Wait() // the handshake has begun
		started := time.Now()
		require.NoError(t, m.Close())
		assert.NoError(t, m.Close(), "closed again")
		d := time.Since(started)
		assert.LessOrEqual(t, d, 5*time.Second, "Close took %s: it waited for a handshake", d)
		assert.Error(t, checkEcho(c), "a connection outlived Close")
		_, err = m.RaftLayer().Dial(raft.ServerAddress(peer.Addr().String()), wait)
		assert.ErrorIs(t, err, net.ErrClosed, "dialling after Close")
		_, err = m.RaftLayer().Accept()
		assert.ErrorIs(t, err, net.ErrClosed, "accepting after Close")
	})
}

func TestListenRefusesABadConfig(t *testing.T) {
	t.Parallel()
	cluster := newCluster(t, "c1")
	for name, change := range map[string]func(*transport.Config){
		"no check":       func(c *transport.Config) { c.Check = nil },
		"no authorities": func(c *transport.Config) { c.Authorities = nil },
		"no certificate": func(c *transport.Config) { c.Certificate = nil },
		"a certificate that can't come": func(c *transport.Config) {
			c.Certificate = func() (*tls.Certificate, error) { return nil, errors.New("x") }
		},
		"a chain without the authority": func(c *transport.Config) {
			c.Certificate = func() (*tls.Certificate, error) { return selfSigned(t, &url.URL{Scheme: "keyraft"}), nil }
		},
		"no cluster id":                          func(c *transport.Config) { c.ClusterID = "" },
		"every address, and none advertised":     func(c *transport.Config) { c.BindAddr = ":0" },
		"an advertised address without its port": func(c *transport.Config) { c.AdvertiseAddr = "host" },
	} {
		cfg := cluster.config(t, "n1")
		change(&cfg)
		if m, err := transport.Listen(cfg); err == nil {
			_ = m.Close()
			t.Errorf("%s is accepted", name)
		}
	}

	cfg := cluster.config(t, "n1")
	cfg.AdvertiseAddr = "node-1.example:0"
	m := listen(t, cfg)

	host, port, err := net.SplitHostPort(m.Addr().String())
	require.NoError(t, err)
	assert.Equal(t, "node-1.example", host)
	assert.NotEqual(t, "0", port, "want the port that was bound")
	assert.Equal(t, m.Addr().String(), m.RaftLayer().Addr().String())
}

func TestDialGoesThroughTheGivenDialler(t *testing.T) {
	t.Parallel()
	cluster := newCluster(t, "c1")
	peer := newEchoMux(t, cluster.config(t, "n2"))
	cfg := cluster.config(t, "n1")
	cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		assert.Equal(t, "n2.proxy:1", addr)
		var d net.Dialer
		return d.DialContext(ctx, "tcp", peer.Addr().String())
	}
	c, err := listen(t, cfg).RaftLayer().Dial("n2.proxy:1", wait)
	require.NoError(t, err)
	assert.NoError(t, checkEcho(c))
}
