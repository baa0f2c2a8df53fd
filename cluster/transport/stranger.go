package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"github.com/keyraft/keyraft/cluster/ca"
)

// ErrOwnCluster means that the node at an address says that it belongs to this cluster.
var ErrOwnCluster = errors.New("the node belongs to this cluster")

// DialStranger opens a connection with the join protocol to a node of another cluster. Nothing about that node is verified,
// so send it only what a stranger may get.
func (m *Mux) DialStranger(ctx context.Context, addr string) (net.Conn, error) {
	raw, err := m.dialTCP(ctx, addr)
	if err != nil {
		return nil, fmt.Errorf("dial the cluster port of %s: %w", addr, err)
	}

	c := tls.Client(raw, &tls.Config{
		MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true, CurvePreferences: m.cfg.Curves, NextProtos: []string{protoJoin},
		InsecureSkipVerify: true, // no CA that we know has signed its certificate
	})
	if err := c.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		return nil, explainHandshake(addr, err)
	}

	id, err := ca.IdentityOf(c.ConnectionState().PeerCertificates[0])
	if err == nil && id.ClusterID == m.cfg.ClusterID {
		err = ErrOwnCluster
	}
	if err != nil {
		_ = raw.Close()
		return nil, err
	}
	return c, nil
}

// ChannelBinding returns a value that only the two ends of this connection of the cluster port share (RFC 9266).
func ChannelBinding(c net.Conn) ([]byte, error) {
	secured, ok := c.(interface{ ConnectionState() tls.ConnectionState })
	if !ok {
		return nil, errors.New("the connection has no TLS")
	}
	state := secured.ConnectionState()
	return state.ExportKeyingMaterial("EXPORTER-Channel-Binding", nil, 32)
}
