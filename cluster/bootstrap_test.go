package cluster_test

import (
	"context"
	"log/slog"
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestAnInterruptedBootstrapResumes checks that bootstrap resumes if the first start stopped after creating the
// log but before writing the first configuration.
func TestAnInterruptedBootstrapResumes(t *testing.T) {
	t.Parallel()
	keys, err := seal.NewKeyring(seal.GenerateKey())
	require.NoError(t, err)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = taken.Close() }()
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Patience)
	defer cancel()
	cfg := cluster.Config{
		DataDir: t.TempDir(), NodeID: "n1", BindAddr: taken.Addr().String(), Keyring: keys,
		Bootstrap: &command.Bootstrap{
			Cluster: &state.Cluster{Issuer: "https://keyraft.test"}, Tenant: &state.Tenant{Id: "default", Settings: &state.TenantSettings{}},
			AdminToken: make([]byte, 32),
		},
		Logger: slog.New(slog.DiscardHandler), Fatal: func(err error) { t.Errorf("the node halted: %v", err) },
	}
	_, err = cluster.Start(ctx, cfg)
	require.ErrorIs(t, err, syscall.EADDRINUSE, "a start on a port in use")
	cfg.BindAddr, cfg.Bootstrap = "127.0.0.1:0", nil // restart as for an existing data folder
	n, err := cluster.Start(ctx, cfg)
	require.NoError(t, err)
	assert.NoError(t, n.AwaitReady(ctx), "the second start")
	assert.NoError(t, n.Close(ctx))
}
