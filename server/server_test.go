package server

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/server/config"
	"github.com/keyraft/keyraft/server/process"
	"github.com/keyraft/keyraft/test/testutil/testkey"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// brokenWriter simulates a closed standard output.
type brokenWriter struct{}

func (brokenWriter) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

// firstLine is a writer that sends the first line to its channel.
type firstLine chan []byte

func (f firstLine) Write(p []byte) (int, error) {
	select {
	case f <- bytes.Clone(p):
	default:
	}
	return len(p), nil
}

func nodeConfig(t *testing.T, flags map[string]string) config.Config {
	t.Helper()
	all := map[string]string{
		"bootstrap": "true", "issuer": "https://login.example.com", "log-level": "error", "api-addr": "127.0.0.1:0",
		"cluster-addr": "127.0.0.1:0", "gossip-addr": "127.0.0.1:0", "storage-ballast": "0", "shutdown-delay": "0s",
		"seal-key-in-data-dir": "true",
	}
	for k, v := range flags {
		all[k] = v
	}
	cfg, _, err := config.Load(config.Sources{Flags: all})
	require.NoError(t, err)
	return cfg
}

func runServer(ctx context.Context, cfg config.Config, stdout io.Writer) error {
	s, err := New(ctx, Config{Config: cfg, Process: process.Process{Stdout: stdout}, RSAKeys: testkey.GenerateRSA})
	if err != nil {
		return err
	}
	return s.Run(ctx)
}

// runUntilReady runs a node until it is ready, and stops it again after use.
func runUntilReady(t *testing.T, cfg config.Config, use func(ready map[string]any)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Patience)
	defer cancel()
	out, ended := make(firstLine, 1), make(chan error, 1)
	go func() { ended <- runServer(ctx, cfg, out) }()
	var line []byte
	select {
	case line = <-out:
	case err := <-ended:
		t.Fatalf("the node ended: %v", err)
	}
	var ready map[string]any
	require.NoError(t, json.Unmarshal(line, &ready), "%q", line)
	use(ready)
	cancel()
	err := <-ended
	assert.NoError(t, err, "the node's end")
}

// TestAdminTokenOutlivesAStartThatFailed checks that the admin token survives a first start that fails before
// the ready line. The token stays sealed in the data folder only until it is printed (I6).
func TestAdminTokenOutlivesAStartThatFailed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cfg := nodeConfig(t, map[string]string{"data-dir": dir})
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Patience)
	defer cancel()

	require.ErrorIs(t, runServer(ctx, cfg, brokenWriter{}), io.ErrClosedPipe, "a start whose ready line nobody reads")
	_, err := os.Stat(filepath.Join(dir, adminFile))
	require.NoError(t, err, "the token is not kept")

	runUntilReady(t, cfg, func(ready map[string]any) {
		assert.Nil(t, ready["admin_token"], "a log would keep it")
		file, _ := ready["admin_token_file"].(string)
		saved, err := os.ReadFile(file)
		require.NoError(t, err, "the second start names no admin token: %v", ready)
		token := string(bytes.TrimSpace(saved))
		if raw, err := os.ReadFile(filepath.Join(dir, adminFile)); err == nil && bytes.Contains(raw, []byte(token)) {
			t.Error("I6: the token lies in clear text in the data folder")
		}

		url, _ := ready["url"].(string)
		q, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url+"/admin/v1/clients", nil)
		require.NoError(t, err)
		q.Header.Set("Authorization", "Bearer "+token)
		a, err := http.DefaultClient.Do(q)
		require.NoError(t, err)
		_ = a.Body.Close()
		assert.Equal(t, http.StatusOK, a.StatusCode, "the cluster answers %s to its admin token", a.Status)
	})

	_, err = os.Stat(filepath.Join(dir, adminFile))
	assert.ErrorIs(t, err, os.ErrNotExist, "a token that was shown is still kept")
	runUntilReady(t, cfg, func(ready map[string]any) {
		assert.Nil(t, ready["admin_token_file"], "the token was shown twice")
	})
}

// TestAPortInUseChangesNothing checks that a busy port fails the start with the setting's name, before any
// state is written or a join token is consumed.
func TestAPortInUseChangesNothing(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	for _, key := range []string{"api", "cluster", "gossip", "gateway-gossip", "ops"} {
		t.Run(key, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			err := runServer(t.Context(), nodeConfig(t, map[string]string{"data-dir": dir, key + "-addr": l.Addr().String()}), brokenWriter{})
			var mistake *config.Error
			require.ErrorAs(t, err, &mistake)
			assert.Equal(t, strings.ReplaceAll(key, "-", "_")+"_addr", mistake.Key)
			assert.Contains(t, mistake.Problem, "in use")
			assert.False(t, hasState(dir), "the folder holds a node")
		})
	}
}

// TestNodeIDIsGeneratedOnce checks that a generated node ID survives a failed start, because the node's certificate
// contains it.
func TestNodeIDIsGeneratedOnce(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first, second := config.Config{Data: dir}, config.Config{Data: dir}
	for _, cfg := range []*config.Config{&first, &second} {
		_, err := loadSavedAddrs(cfg, slog.New(slog.DiscardHandler))
		require.NoError(t, err)
	}
	assert.NotEmpty(t, first.NodeID)
	assert.Equal(t, second.NodeID, first.NodeID)
}

func TestGossipAddressesAreAdvertised(t *testing.T) {
	t.Parallel()
	cfg := nodeConfig(t, map[string]string{
		"data-dir": t.TempDir(), "gossip-advertise-addr": "192.0.2.1:7001", "gateway-gossip-advertise-addr": "192.0.2.2:7002",
	})
	runUntilReady(t, cfg, func(ready map[string]any) {
		assert.Equal(t, cfg.GossipAdvertise, ready["gossip_addr"])
		assert.Equal(t, cfg.GatewayGossipAdvertise, ready["gateway_gossip_addr"])
	})
}

func TestCollectorsDescribeAllMetrics(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	s, err := New(ctx, Config{Config: nodeConfig(t, map[string]string{"data-dir": t.TempDir()}), Process: process.Process{Stdout: io.Discard}})
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Run(ctx) }) // ctx is canceled, so Run only stops the node
	s.reg = prometheus.NewPedanticRegistry()
	s.registerMetrics()
	_, err = s.reg.Gather()
	assert.NoError(t, err)
}
