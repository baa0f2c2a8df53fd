package cluster_test

import (
	"crypto/tls"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"io"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/cluster/transport"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
)

func TestAStrangerCannotClaimANode(t *testing.T) {
	t.Parallel()
	keys, err := seal.NewKeyring(seal.GenerateKey())
	require.NoError(t, err)
	otherKeys, err := seal.NewKeyring(seal.GenerateKey())
	require.NoError(t, err)
	heard := make(chan cluster.Claim, 1)
	n, err := cluster.Start(t.Context(), cluster.Config{
		DataDir: t.TempDir(), NodeID: "n1", BindAddr: "127.0.0.1:0", Keyring: keys,
		Bootstrap: &command.Bootstrap{
			Cluster: &state.Cluster{Issuer: "https://keyraft.test"}, Tenant: &state.Tenant{Id: "default", Settings: &state.TenantSettings{}},
			AdminToken: make([]byte, 32),
		},
		Logger: slog.New(slog.DiscardHandler), Fatal: func(err error) { t.Errorf("the node halted: %v", err) },
		Claimed: func(claim cluster.Claim, _ *state.View) { heard <- claim },
	})
	require.NoError(t, err)
	defer func() { assert.NoError(t, n.Close(t.Context())) }()

	// send returns after the node has dealt with the claim, which write makes for the connection's label.
	send := func(write func(label string) []byte) (sent []byte) {
		conn, err := tls.Dial("tcp", n.ClusterAddr(), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"keyraft-join/1"}})
		require.NoError(t, err)
		defer conn.Close()
		binding, err := transport.ChannelBinding(conn)
		require.NoError(t, err)
		sent = write("member-claim/" + hex.EncodeToString(binding))
		message, err := json.Marshal(map[string]any{"claim": sent})
		require.NoError(t, err)
		_, err = conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(message))), message...))
		require.NoError(t, err)
		answer, _ := io.ReadAll(conn)
		assert.Empty(t, answer)
		return sent
	}
	sealWith := func(keys *seal.Keyring, node string) func(string) []byte {
		return func(label string) []byte {
			sealed, err := keys.Seal(label, []byte(`{"cluster_id":"older","node_id":"`+node+`"}`))
			require.NoError(t, err)
			return sealed
		}
	}

	genuine := send(sealWith(keys, "n1"))
	require.Len(t, heard, 1)
	assert.Equal(t, "older", (<-heard).ClusterID)

	for name, write := range map[string]func(string) []byte{
		"another sealing key": sealWith(otherKeys, "n1"),
		"for another member":  sealWith(keys, "n2"),
		"a recording":         func(string) []byte { return genuine },
		"no seal":             func(string) []byte { return []byte(`{"cluster_id":"older","node_id":"n1"}`) },
	} {
		send(write)
		require.Empty(t, heard, name)
	}
}
