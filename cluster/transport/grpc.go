package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/peer"

	"github.com/keyraft/keyraft/cluster/ca"
)

// MaxMessage is the maximum size of a sent or received gRPC message in bytes.
const MaxMessage = 16 << 20

// gRPC keepalive settings. A dead peer is detected after 10 s of silence plus a 5 s ping timeout, even
// without open streams.
const (
	pingEvery   = 10 * time.Second
	pingTimeout = 5 * time.Second
)

// gRPC flow control windows in bytes. Without fixed windows, gRPC estimates the bandwidth with a ping after
// nearly every message, which doubles the packets of a small call.
const (
	streamWindow = 4 << 20
	connWindow   = 16 << 20
)

// ListenerForGRPC returns the listener and credentials for a grpc.Server on the cluster port. The listener's
// connections have already passed mutual TLS, so the credentials only expose the peer's identity. See also
// ServerOptions.
func (m *Mux) ListenerForGRPC() (net.Listener, credentials.TransportCredentials) {
	return m.grpc, muxCredentials{}
}

// ServerOptions returns the limits and keepalive settings for a gRPC server on the cluster port.
func ServerOptions() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.MaxRecvMsgSize(MaxMessage),
		grpc.MaxSendMsgSize(MaxMessage),
		grpc.MaxConcurrentStreams(1024),
		grpc.StaticStreamWindowSize(streamWindow),
		grpc.StaticConnWindowSize(connWindow),
		grpc.MaxHeaderListSize(16 << 10),
		grpc.ConnectionTimeout(defaultHandshake),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: pingEvery, Timeout: pingTimeout}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: pingEvery / 2, PermitWithoutStream: true}),
	}
}

// PeerIdentity returns the identity of the caller of a gRPC handler. It comes from the verified certificate,
// never from metadata.
func PeerIdentity(ctx context.Context) (ca.Identity, error) {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return ca.Identity{}, errors.New("the call has no peer")
	}
	info, ok := p.AuthInfo.(credentials.TLSInfo)
	if !ok || len(info.State.PeerCertificates) == 0 {
		return ca.Identity{}, errors.New("the call did not come over the cluster port")
	}
	return ca.IdentityOf(info.State.PeerCertificates[0])
}

// DialGRPC creates a gRPC client for node nodeID at addr. The client connects on first use and reconnects as
// needed. The peer's certificate must name nodeID and pass Config.Check. Calls are never retried
// automatically. The caller must close the client.
func (m *Mux) DialGRPC(addr, nodeID string) (*grpc.ClientConn, error) {
	if err := ca.ValidID(nodeID); err != nil {
		return nil, fmt.Errorf("dial %s: node id: %w", addr, err)
	}

	client, err := grpc.NewClient("passthrough:///"+addr,
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
			c, err := m.dial(ctx, addr, protoGRPC, nodeID)
			if err != nil {
				return nil, err // avoid a non-nil net.Conn that holds a nil *conn
			}
			return c, nil
		}),
		grpc.WithTransportCredentials(muxCredentials{}),
		grpc.WithAuthority(ca.DNSName(nodeID)),
		grpc.WithStaticStreamWindowSize(streamWindow),
		grpc.WithStaticConnWindowSize(connWindow),
		grpc.WithUnaryInterceptor(traceCall),
		grpc.WithNoProxy(),
		grpc.WithDisableRetry(),
		grpc.WithDisableServiceConfig(),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(MaxMessage), grpc.MaxCallSendMsgSize(MaxMessage)),
		grpc.WithMaxHeaderListSize(16<<10),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingEvery, Timeout: pingTimeout, PermitWithoutStream: true}),
		grpc.WithConnectParams(grpc.ConnectParams{
			// A leader that comes back must be found within an election, not after minutes.
			Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: 2 * time.Second},
			MinConnectTimeout: m.cfg.HandshakeTimeout,
		}),
	)
	if err != nil {
		return nil, fmt.Errorf("create a client for node %q at %s: %w", nodeID, addr, err)
	}
	return client, nil
}

// muxCredentials implements gRPC transport credentials for connections whose TLS handshake the Mux has
// completed. It rejects all other connections.
type muxCredentials struct{}

func (muxCredentials) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	c, ok := raw.(*conn)
	if !ok {
		return nil, nil, fmt.Errorf("a %T did not come through the cluster port", raw)
	}
	return c, credentials.TLSInfo{
		State:          c.ConnectionState(),
		CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity},
	}, nil
}

func (f muxCredentials) ClientHandshake(_ context.Context, _ string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return f.ServerHandshake(raw)
}

func (muxCredentials) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}

func (f muxCredentials) Clone() credentials.TransportCredentials { return f }

func (muxCredentials) OverrideServerName(string) error { return nil }
