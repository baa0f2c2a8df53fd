package transport_test

import (
	"context"
	"net"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/keyraft/keyraft/cluster/ca"
	"github.com/keyraft/keyraft/cluster/transport"
)

// identityServer is a health server that records each caller's identity.
type identityServer struct {
	grpc_health_v1.UnimplementedHealthServer
	seen chan ca.Identity
}

func (w *identityServer) Check(ctx context.Context, _ *grpc_health_v1.HealthCheckRequest) (*grpc_health_v1.HealthCheckResponse, error) {
	id, err := transport.PeerIdentity(ctx)
	if err != nil {
		return nil, status.Error(codes.Unauthenticated, err.Error())
	}
	w.seen <- id
	return &grpc_health_v1.HealthCheckResponse{}, nil
}

func serveGRPC(t *testing.T, cfg transport.Config) (*transport.Mux, *identityServer) {
	t.Helper()
	m := listen(t, cfg)
	l, creds := m.ListenerForGRPC()
	w := &identityServer{seen: make(chan ca.Identity, 4)}
	server := grpc.NewServer(append(transport.ServerOptions(), grpc.Creds(creds))...)
	grpc_health_v1.RegisterHealthServer(server, w)
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(l) }()
	t.Cleanup(func() {
		server.Stop() // hangs when the listener's Accept does not end on its own Close
		err := <-ended
		assert.NoError(t, err, "serve")
	})
	return m, w
}

func call(t *testing.T, m *transport.Mux, addr, node string) error {
	t.Helper()
	client, err := m.DialGRPC(addr, node)
	require.NoError(t, err)
	defer func() { _ = client.Close() }()
	ctx, cancel := context.WithTimeout(t.Context(), wait)
	defer cancel()
	_, err = grpc_health_v1.NewHealthClient(client).Check(ctx, &grpc_health_v1.HealthCheckRequest{})
	return err
}

func TestGRPCSeesThePeer(t *testing.T) {
	t.Parallel()
	cluster := newCluster(t, "c1")
	server, w := serveGRPC(t, cluster.config(t, "n1"))
	client := listen(t, cluster.config(t, "n2"))
	require.NoError(t, call(t, client, server.Addr().String(), "n1"))
	id := <-w.seen
	assert.Equal(t, "n2", id.NodeID)
	assert.Equal(t, "c1", id.ClusterID)
	assert.NotEmpty(t, id.Serial)
}

func TestGRPCRefusesStrangersAndRemovedMembers(t *testing.T) {
	t.Parallel()
	cluster, other := newCluster(t, "c1"), newCluster(t, "c1")
	server, w := serveGRPC(t, cluster.config(t, "n1"))
	client := listen(t, cluster.config(t, "n2"))
	stranger := listen(t, other.config(t, "n2"))
	cluster.remove("gone")
	removedNode := listen(t, cluster.config(t, "gone"))
	addr := server.Addr().String()
	for name, err := range map[string]error{
		"an address where another node answers": call(t, client, addr, "n3"),
		"a stranger":                            call(t, stranger, addr, "n1"),
		"a removed member":                      call(t, removedNode, addr, "n1"),
	} {
		assert.Equal(t, codes.Unavailable, status.Code(err), "%s: %v, want unavailable", name, err)
	}
	assert.Empty(t, w.seen, "a refused call reached the handler")
	_, err := client.DialGRPC(addr, "")
	assert.Error(t, err, "a client that names no node is accepted")
}

func TestGRPCRefusesOversizedMessages(t *testing.T) {
	t.Parallel()
	cluster := newCluster(t, "c1")
	server, w := serveGRPC(t, cluster.config(t, "n1"))
	client, err := listen(t, cluster.config(t, "n2")).DialGRPC(server.Addr().String(), "n1")
	require.NoError(t, err)
	defer func() { _ = client.Close() }()
	huge := &grpc_health_v1.HealthCheckRequest{Service: string(make([]byte, transport.MaxMessage+1))}
	ctx, cancel := context.WithTimeout(t.Context(), wait)
	defer cancel()
	// The sender's own limit is lifted, so that the receiver's is what refuses.
	_, err = grpc_health_v1.NewHealthClient(client).Check(ctx, huge, grpc.MaxCallSendMsgSize(1<<30))
	assert.Equal(t, codes.ResourceExhausted, status.Code(err), "a message above the limit: %v", err)
	assert.Empty(t, w.seen, "a message above the limit")
}

func TestPeerIdentityNeedsThisPort(t *testing.T) {
	t.Parallel()
	id, err := transport.PeerIdentity(t.Context())
	assert.Error(t, err, "a call without a peer is %v", id)
	_, creds := listen(t, newCluster(t, "c1").config(t, "n1")).ListenerForGRPC()
	a, b := net.Pipe()
	defer func() { _, _ = a.Close(), b.Close() }()
	_, _, err = creds.ServerHandshake(a)
	assert.Error(t, err, "a connection that did not come through the port is taken for a verified one")
}
