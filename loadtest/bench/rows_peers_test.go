package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/loadgen"
)

// TestPeersThatCantRunAreLeftOut checks that peers whose programs are missing are skipped and reported,
// unless all are required.
func TestPeersThatCantRunAreLeftOut(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	s := &testbed{o: options{peers: "all", data: t.TempDir(), only: regexp.MustCompile("^peer_")}, leftOut: map[string]string{}}
	t.Setenv("KEYRAFT_REQUIRE", "")
	makers := s.peerSetups()
	// seven of oidc-provider, six of Keycloak, three of zitadel/oidc
	assert.Len(t, makers, 16)
	for _, m := range makers {
		_, err := m.prepare(t.Context())
		assert.ErrorIs(t, err, errSkipped, m.row)
		assert.ErrorContains(t, err, "in PATH", m.row)
	}
	t.Setenv("KEYRAFT_REQUIRE", "all")
	for _, m := range s.peerSetups() {
		_, err := m.prepare(t.Context())
		require.Error(t, err, "%s is required", m.row)
		assert.NotErrorIs(t, err, errSkipped, "%s is required", m.row)
	}
	s.leftOut["peer_zitadel_es256"] = "left out: no go"
	d := s.buildDocument(&loadgen.Table{Rounds: []map[string]loadgen.Metrics{{"jwt_client_credentials_es256": {"cpu_us": 50}}}}, "")
	assert.Empty(t, d.Results)
	assert.NotEmpty(t, d.LeftOut["peer_zitadel_es256"])
}

// TestPeersFlagSelectsPeers checks that Keycloak, which takes minutes, runs only on request, and that every
// floor refers to an existing result.
func TestPeersFlagSelectsPeers(t *testing.T) {
	t.Parallel()
	names := map[string]bool{}
	for _, f := range peerMetrics(options{peers: "some"}) {
		names[f.name] = true
		assert.False(t, strings.HasPrefix(f.name, "peer_keycloak"), "%s was not asked for", f.name)
	}
	for name := range peerFloors() {
		assert.True(t, names[name], "there is a floor for %s, and no figure", name)
	}
	assert.Empty(t, peerMetrics(options{peers: "none"}))
}
