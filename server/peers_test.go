package server

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/keyraft/keyraft/cluster/ca"
	"github.com/keyraft/keyraft/internal/require"
)

// newPeerConfig returns the configuration of an empty node whose address is self.
func newPeerConfig(t *testing.T, self string, peers ...string) *Config {
	t.Helper()
	tokenFile := filepath.Join(t.TempDir(), "admin.token")
	require.NoError(t, os.WriteFile(tokenFile, []byte("the-admin-token-of-all-the-peers\n"), 0o600))
	c := &Config{Config: nodeConfig(t, map[string]string{
		"bootstrap": "false", "data-dir": t.TempDir(), "admin-token-file": tokenFile, "api-advertise-addr": self, "peers": strings.Join(peers, ","),
	})}
	c.setDefaults()
	return c
}

// TestPeersCreateOnlyOneCluster checks that a node creates a cluster only if it is the first peer, and every
// other peer has said that it has no data. "make release-test" runs whole clusters with this setting.
func TestPeersCreateOnlyOneCluster(t *testing.T) {
	t.Parallel()
	const self, silent = "127.0.0.1:2", "127.0.0.1:1"
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	empty := l.Addr().String()
	waiting := newPeerConfig(t, empty, self, empty)
	waiting.Hooks.Listen = func(string) (net.Listener, error) { return l, nil }
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- waiting.chooseFirstStart(ctx) }()
	notReady := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	defer notReady.Close()
	alias := strings.Replace(empty, "127.0.0.1", "localhost", 1)

	for _, tt := range []struct {
		name    string
		peers   []string
		creates bool
	}{
		{"the only peer", []string{self}, true},
		{"the first of empty peers", []string{self, empty}, true},
		{"the second of empty peers", []string{empty, self}, false},
		{"a node that is not listed", []string{empty}, false},
		{"a peer's name leads to another empty node", []string{self, empty, alias}, false},
		{"a peer is silent", []string{self, empty, silent}, false},
		{"a peer has data but no quorum", []string{self, empty, notReady.Listener.Addr().String()}, false},
	} {
		c := newPeerConfig(t, self, tt.peers...)
		if err := c.askPeers(t.Context(), newPeerClient(nil)); c.Bootstrap != tt.creates || (err == nil) != tt.creates {
			t.Errorf("%s: bootstrap is %t, error %v", tt.name, c.Bootstrap, err)
		}
	}
	rival := newPeerConfig(t, silent, silent, empty)
	if err := rival.askPeers(t.Context(), newPeerClient(nil)); err == nil || !strings.Contains(err.Error(), "the same list") || rival.Bootstrap {
		t.Errorf("two nodes disagree about the first peer: bootstrap is %t, error %v", rival.Bootstrap, err)
	}
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) || waiting.Bootstrap {
		t.Errorf("the waiting node: bootstrap is %t, error %v", waiting.Bootstrap, err)
	}

	member := newPeerConfig(t, self, self, silent).Config
	member.Peers = nil
	member.APIAdvertise = member.APIAddr
	member.Bootstrap = true
	runUntilReady(t, member, func(ready map[string]any) {
		addr, _ := ready["api_addr"].(string)
		c := newPeerConfig(t, self, self, silent, addr)
		require.NoError(t, c.chooseFirstStart(t.Context()))
		if _, err := ca.ParseJoinToken(c.JoinToken.Reveal()); err != nil || c.Bootstrap || c.Join != "http://"+addr {
			t.Errorf("the first peer has lost its disk: bootstrap is %t, join is %q, token: %v", c.Bootstrap, c.Join, err)
		}
		c = newPeerConfig(t, self, self, addr)
		require.NoError(t, os.WriteFile(c.AdminTokenFile, []byte("a-wrong-token"), 0o600))
		if err := c.askPeers(t.Context(), newPeerClient(nil)); err == nil || !strings.Contains(err.Error(), "refuses the token in admin_token_file") || c.Bootstrap {
			t.Errorf("a wrong admin token: bootstrap is %t, error %v", c.Bootstrap, err)
		}
	})
}

// TestPeersVerifyCertificates checks that the admin token goes only to a peer with a trusted certificate.
func TestPeersVerifyCertificates(t *testing.T) {
	t.Parallel()
	peer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(`{"token":"t"}`)) }))
	defer peer.Close()
	other, err := devCertificate("127.0.0.1:1")
	require.NoError(t, err)
	for own, accepted := range map[*tls.Certificate]bool{&peer.TLS.Certificates[0]: true, other: false} {
		client := newPeerClient(&tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return own, nil }})
		if _, err := client.createJoinToken(t.Context(), peer.Listener.Addr().String(), "secret"); (err == nil) != accepted {
			t.Errorf("the peer has this node's certificate: %t; error: %v", accepted, err)
		}
	}
}
