package tickets

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/faketime"
)

// testCluster connects Keyrings in memory, so that a test can let hours pass. Package e2e tests real nodes.
type testCluster struct {
	t    *testing.T
	cert tls.Certificate

	mu     sync.Mutex
	rings  map[string]*Keyring // the members
	cutOff string
}

type testNode struct {
	*testCluster
	id   string
	ring *Keyring
	conf *tls.Config
	stop context.CancelFunc
}

func (n testNode) ID() string { return n.id }

func (n testNode) NodeIDs() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Sorted(maps.Keys(n.rings))
}

func (n testNode) Ask(ctx context.Context, id, _ string, body []byte) ([]byte, error) {
	n.mu.Lock()
	ring, cut := n.rings[id], n.cutOff == id || n.cutOff == n.id
	n.mu.Unlock()
	if cut {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if ring == nil {
		return nil, errors.New("the node is no member")
	}
	return ring.HandleExchange(ctx, n.id, body)
}

func newCertificate(t testing.TB) tls.Certificate {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{NotAfter: time.Now().AddDate(1, 0, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}
}

func newTestCluster(t *testing.T) *testCluster {
	return &testCluster{t: t, cert: newCertificate(t), rings: map[string]*Keyring{}}
}

func (c *testCluster) change(edit func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	edit()
}

// start starts a node, and waits until it has exchanged its keys.
func (c *testCluster) start(id string, auth tls.ClientAuthType) testNode {
	ctx, stop := context.WithCancel(c.t.Context())
	n := testNode{testCluster: c, id: id, ring: NewKeyring(), stop: stop}
	n.conf = n.ring.Attach(&tls.Config{Certificates: []tls.Certificate{c.cert}, ClientAuth: auth})
	c.change(func() { c.rings[id] = n.ring })
	go n.ring.Run(ctx, n)
	synctest.Wait()
	return n
}

// lastSession is a client's session cache that offers its last session to every server.
type lastSession struct{ session *tls.ClientSessionState }

func (l *lastSession) Get(string) (*tls.ClientSessionState, bool) { return l.session, l.session != nil }
func (l *lastSession) Put(_ string, s *tls.ClientSessionState)    { l.session = s }

func newClient(version uint16) *tls.Config {
	return &tls.Config{InsecureSkipVerify: true, ServerName: "a.example", MaxVersion: version, ClientSessionCache: new(lastSession)}
}

// connect makes a connection, and returns its state at the server.
func connect(t *testing.T, client, server *tls.Config) tls.ConnectionState {
	t.Helper()
	near, far := net.Pipe()
	defer near.Close()
	accepted := tls.Server(far, server)
	go func() {
		defer far.Close()
		accepted.Write([]byte("x"))
	}()
	_, err := io.ReadFull(tls.Client(near, client), make([]byte, 1)) // the ticket comes first
	require.NoError(t, err)
	return accepted.ConnectionState()
}

func expectResumed(t *testing.T, want bool, what string, client *tls.Config, at testNode) {
	t.Helper()
	if got := connect(t, client, at.conf).DidResume; got != want {
		t.Errorf("%s: resumed at %s is %v, want %v", what, at.id, got, want)
	}
}

// forBothVersions runs a test for TLS 1.2 and TLS 1.3, with a simulated clock.
func forBothVersions(t *testing.T, test func(t *testing.T, c *testCluster, client *tls.Config)) {
	t.Parallel()
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		t.Run(tls.VersionName(version), func(t *testing.T) {
			faketime.RunInProcess(t, func(t *testing.T) { test(t, newTestCluster(t), newClient(version)) })
		})
	}
}

// TestKeysRotate checks that a session outlives a rotation, and that no node keeps an old key.
func TestKeysRotate(t *testing.T) {
	forBothVersions(t, func(t *testing.T, c *testCluster, client *tls.Config) {
		a, b := c.start("a", tls.NoClientCert), c.start("b", tls.NoClientCert)
		first := a.ring.current.Load()
		time.Sleep(RotateEvery - time.Minute)
		expectResumed(t, false, "no ticket", client, a)
		time.Sleep(2 * time.Minute)
		assert.NotSame(t, first, a.ring.current.Load(), "the key was not rotated")
		expectResumed(t, true, "a ticket of the previous key", client, b)
		expectResumed(t, true, "a ticket of the new key", client, a)
		time.Sleep(SessionLifetime)
		for _, n := range []testNode{a, b} {
			assert.Nil(t, (*n.ring.byID.Load())[first.id], n.id)
			assert.Equal(t, 4, n.ring.Counts().Keys, n.id)
		}
	})
}

// TestResumptionDoesNotProlongASession checks that a client must prove its key again after SessionLifetime, and
// that a resumed session keeps the client's certificate until then.
func TestResumptionDoesNotProlongASession(t *testing.T) {
	forBothVersions(t, func(t *testing.T, c *testCluster, client *tls.Config) {
		nodes := []testNode{c.start("a", tls.RequestClientCert), c.start("b", tls.RequestClientCert)}
		client.Certificates = []tls.Certificate{newCertificate(t)}
		for i, want := range []bool{false, true, true, false, true} {
			state := connect(t, client, nodes[i%2].conf)
			assert.Equal(t, want, state.DidResume, "connection %d", i)
			require.Len(t, state.PeerCertificates, 1, "connection %d", i)
			assert.True(t, bytes.Equal(state.PeerCertificates[0].Raw, client.Certificates[0].Certificate[0]), "connection %d", i)
			time.Sleep(SessionLifetime * 2 / 5)
		}
		got := nodes[1].ring.Counts()
		assert.EqualValues(t, 1, got.Expired)
		assert.EqualValues(t, 1, got.Full)
		assert.EqualValues(t, 1, got.Resumed)
	})
}

func TestTicketStaysInItsScope(t *testing.T) {
	forBothVersions(t, func(t *testing.T, c *testCluster, client *tls.Config) {
		a, asks := c.start("a", tls.NoClientCert), c.start("asks", tls.RequestClientCert)
		expectResumed(t, false, "no ticket", client, a)
		client.ServerName = "A.example"
		expectResumed(t, true, "the same host", client, a)
		client.ServerName = "b.example"
		expectResumed(t, false, "another tenant's host", client, a)
		expectResumed(t, false, "a session without a client certificate", client, asks)
		expectResumed(t, false, "a session that may have a client certificate", client, a)
	})
}

func TestCutOffNodeUsesItsOwnKeys(t *testing.T) {
	forBothVersions(t, func(t *testing.T, c *testCluster, client *tls.Config) {
		a, b := c.start("a", tls.NoClientCert), c.start("b", tls.NoClientCert)
		c.change(func() { c.cutOff = "b" })
		time.Sleep(keyLifetime + time.Minute)
		got := b.ring.Counts()
		assert.Equal(t, 2, got.Keys, "the node should have only two keys of its own")
		assert.NotZero(t, got.FailedExchanges, "the node should have only two keys of its own")
		expectResumed(t, false, "no ticket", client, a)
		expectResumed(t, false, "an unknown key", client, b)
		expectResumed(t, true, "its own ticket", client, b)
		c.change(func() { c.cutOff = "" })
		time.Sleep(longestPause + 2*exchangeTimeout)
		expectResumed(t, true, "after the partition", client, a)
	})
}

func TestRemovalReplacesAllKeys(t *testing.T) {
	forBothVersions(t, func(t *testing.T, c *testCluster, client *tls.Config) {
		a, b, removed := c.start("a", tls.NoClientCert), c.start("b", tls.NoClientCert), c.start("c", tls.NoClientCert)
		time.Sleep(time.Minute)
		expectResumed(t, false, "no ticket", client, a)
		removed.stop()
		synctest.Wait()
		c.change(func() { delete(c.rings, "c") })
		time.Sleep(5 * checkEvery)
		for id := range *removed.ring.byID.Load() {
			assert.Nil(t, (*a.ring.byID.Load())[id], "a key that the removed node knows is still in use")
			assert.Nil(t, (*b.ring.byID.Load())[id], "a key that the removed node knows is still in use")
		}
		expectResumed(t, false, "a ticket from before", client, b)
		expectResumed(t, true, "a new ticket", client, a)
	})
}

// TestOnlyMembersExchangeKeys checks that a peer outside the cluster can neither read keys nor add its own.
func TestOnlyMembersExchangeKeys(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		running := newTestCluster(t).start("a", tls.NoClientCert).ring
		for name, ring := range map[string]*Keyring{"running": running, "starting": NewKeyring()} {
			answer, err := ring.HandleExchange(t.Context(), "stranger", NewKeyring().encodeOwnKeys("a"))
			assert.Error(t, err, name)
			assert.Nil(t, answer, name)
			assert.EqualValues(t, 1, ring.Counts().Keys, name)
		}
	})
}

// TestBriefMemberKeepsNoKey lets a node join and leave between two checks of the member list.
func TestBriefMemberKeepsNoKey(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		c := newTestCluster(t)
		a, brief := c.start("a", tls.NoClientCert), c.start("brief", tls.NoClientCert)
		known := a.ring.current.Load().id
		require.NotNil(t, (*brief.ring.byID.Load())[known], "the new member did not get the key")
		brief.stop()
		c.change(func() { delete(c.rings, "brief") })
		time.Sleep(2 * checkEvery)
		assert.Nil(t, (*a.ring.byID.Load())[known], "a key that the removed node knows is still in use")
		assert.Equal(t, 1, a.ring.Counts().Keys, "a key that the removed node knows is still in use")
	})
}

// TestTicketOfAnotherServerCausesFullHandshake checks that tickets of crypto/tls and of a Keyring only cause a full handshake at the other.
func TestTicketOfAnotherServerCausesFullHandshake(t *testing.T) {
	forBothVersions(t, func(t *testing.T, c *testCluster, client *tls.Config) {
		other := testNode{id: "other", conf: &tls.Config{Certificates: []tls.Certificate{c.cert}}}
		a, b := c.start("a", tls.NoClientCert), c.start("b", tls.NoClientCert)
		expectResumed(t, false, "no ticket", client, other)
		expectResumed(t, false, "the other server's ticket", client, a)
		expectResumed(t, true, "a node's ticket", client, b)
		expectResumed(t, false, "a node's ticket", client, other)
	})
}

// FuzzDecryptTicket checks that no invented ticket is accepted or ends the connection, even with a known key ID.
func FuzzDecryptTicket(f *testing.F) {
	for _, seed := range []string{"", "short", string(make([]byte, 200))} {
		f.Add([]byte(seed))
	}
	h := &handshake{ring: NewKeyring()}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, ticket := range [][]byte{data, slices.Concat(h.ring.current.Load().id[:], data)} {
			session, err := h.decryptTicket(ticket, tls.ConnectionState{})
			assert.Nil(t, session)
			assert.NoError(t, err)
		}
	})
}

// FuzzStoreKeys checks that a message cannot make a node keep many keys, or keep a key for long.
func FuzzStoreKeys(f *testing.F) {
	valid := NewKeyring().encodeOwnKeys("other")
	for _, seed := range [][]byte{
		valid, bytes.Replace(valid, []byte(`"left_ms":`), []byte(`"left_ms":99999999999`), 1), []byte(`[{"id":"AA=="}]`), []byte("{"),
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		r := NewKeyring()
		r.storeKeys("other", body)
		for _, k := range *r.byID.Load() {
			assert.LessOrEqual(t, time.Until(k.expires), keyLifetime, "%v", k.expires)
			assert.LessOrEqual(t, r.Counts().Keys, 1+maxKeysOfNode, "%v", k.expires)
		}
	})
}
