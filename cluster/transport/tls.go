package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/keyraft/keyraft/cluster/ca"
)

// serverConfig returns the TLS configuration for incoming connections. It requires a client certificate
// unless the client offers only the join protocol.
func (m *Mux) serverConfig() *tls.Config {
	peers := m.baseConfig()
	peers.NextProtos = []string{protoRaft, protoGRPC, protoSnapshot}
	peers.ClientAuth = tls.RequireAnyClientCert // verified by VerifyConnection, by the same code as on dialling
	peers.VerifyConnection = func(cs tls.ConnectionState) error { return m.verify(cs, x509.ExtKeyUsageClientAuth, "") }
	join := m.baseConfig()
	join.NextProtos = []string{protoJoin}
	join.ClientAuth = tls.NoClientCert
	choose := peers.Clone()
	choose.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if slices.Equal(hello.SupportedProtos, join.NextProtos) {
			return join, nil
		}
		return peers, nil
	}
	return choose
}

func (m *Mux) clientConfig(proto, node string) *tls.Config {
	c := m.baseConfig()
	c.NextProtos = []string{proto}
	// Skip host name verification, because a raft address does not identify a node. m.verify checks the chain
	// and the identity instead.
	c.InsecureSkipVerify = true
	c.VerifyConnection = func(cs tls.ConnectionState) error { return m.verify(cs, x509.ExtKeyUsageServerAuth, node) }
	return c
}

// baseConfig returns the TLS settings shared by client and server. Session resumption is disabled, because it
// would reuse an outdated verification.
func (m *Mux) baseConfig() *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		SessionTicketsDisabled: true,
		CurvePreferences:       m.cfg.Curves,
		Time:                   m.cfg.Now,
		GetCertificate:         func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return m.cfg.Certificate() },
		GetClientCertificate:   func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return m.cfg.Certificate() },
	}
}

// verify checks a peer's certificate chain and identity. If node is not empty, the peer must have that node
// ID.
func (m *Mux) verify(cs tls.ConnectionState, usage x509.ExtKeyUsage, node string) error {
	if len(cs.PeerCertificates) == 0 {
		return errors.New("the peer presented no certificate")
	}
	if cs.DidResume {
		return errors.New("the peer resumed a session, which this port never offers")
	}

	leaf := cs.PeerCertificates[0]
	if _, err := m.cfg.VerifyChain(leaf, x509.VerifyOptions{
		Roots:       m.cfg.Authorities(),
		CurrentTime: m.cfg.Now(),
		KeyUsages:   []x509.ExtKeyUsage{usage},
	}); errors.As(err, &x509.UnknownAuthorityError{}) {
		return fmt.Errorf("the peer's certificate is not valid for this cluster: %w; a node that has missed a rotation of the CA must join again, with an empty data folder and a new join token", err)
	} else if err != nil {
		return fmt.Errorf("the peer's certificate is not valid for this cluster: %w", err)
	}

	id, err := ca.IdentityOf(leaf)
	if err != nil {
		return err
	}
	if id.ClusterID != m.cfg.ClusterID {
		return fmt.Errorf("the peer belongs to cluster %q, this is cluster %q", id.ClusterID, m.cfg.ClusterID)
	}
	if node != "" && id.NodeID != node {
		return fmt.Errorf("node %q answered where node %q was expected; is its address in the configuration out of date?", id.NodeID, node)
	}
	if err := m.cfg.Check(id); err != nil {
		return fmt.Errorf("peer %q is refused: %w", id.NodeID, err)
	}
	return nil
}

// dial opens a verified TLS connection to another node within HandshakeTimeout. proto is the ALPN protocol.
// If node is not empty, the peer's certificate must have that node ID.
func (m *Mux) dial(ctx context.Context, addr, proto, node string) (*conn, error) {
	ctx, cancel := context.WithTimeout(ctx, m.cfg.HandshakeTimeout)
	defer cancel()
	go func() { // raft waits for its dials at a shutdown, and an unreachable machine never answers
		select {
		case <-m.done:
			cancel()
		case <-ctx.Done():
		}
	}()

	raw, err := m.dialTCP(ctx, addr)
	if err != nil {
		select {
		case <-m.done:
			err = net.ErrClosed
		default:
		}
		return nil, fmt.Errorf("dial the cluster port of %s: %w", addr, err)
	}

	c := &conn{Conn: tls.Client(raw, m.clientConfig(proto, node)), mux: m, usage: x509.ExtKeyUsageServerAuth}
	if err := m.registerConn(c); err != nil {
		_ = raw.Close()
		return nil, err
	}

	fail := func(err error) error {
		c.forceClose()
		return explainHandshake(addr, err)
	}
	if err := c.HandshakeContext(ctx); err != nil {
		return nil, fail(err)
	}
	if c.ConnectionState().NegotiatedProtocol != proto {
		return nil, fail(fmt.Errorf("the peer does not speak %s", proto))
	}
	if err := m.authorizeConn(c); err != nil {
		return nil, fail(err)
	}
	return c, nil
}
