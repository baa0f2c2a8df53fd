package main

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// TestPeersThatCantRunAreErrors checks that the page is not written without a peer whose programs are missing.
func TestPeersThatCantRunAreErrors(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	s := &testbed{o: options{peers: "all", data: t.TempDir()}}
	setups := s.peerSetups()
	// seven of oidc-provider, six of Keycloak, three of zitadel/oidc
	assert.Len(t, setups, 16)

	for _, m := range setups {
		_, err := m.prepare(t.Context())
		assert.ErrorContains(t, err, "in PATH", m.row)
		assert.NotErrorIs(t, err, errSkipped, m.row)
	}
}

// TestPeersFlagSelectsPeers checks that Keycloak, which takes minutes, can be left out.
func TestPeersFlagSelectsPeers(t *testing.T) {
	t.Parallel()
	assert.Contains(t, rowsOfPeerTable(options{peers: "all"}), "peer_keycloak_es256")

	some := rowsOfPeerTable(options{peers: "some"})
	assert.Contains(t, some, "peer_zitadel_es256")
	for _, row := range some {
		assert.NotContains(t, row, "keycloak")
	}
}
