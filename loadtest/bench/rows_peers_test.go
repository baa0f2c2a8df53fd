package main

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/keyraft/keyraft/internal/loadgen"
)

// TestPeersThatCantRunAreLeftOut checks that peers whose programs are missing are skipped and reported,
// unless all are required.
func TestPeersThatCantRunAreLeftOut(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	s := &testbed{o: options{peers: "all", data: t.TempDir(), only: regexp.MustCompile("^peer_")}, leftOut: map[string]string{}}
	t.Setenv("KEYRAFT_REQUIRE", "")
	makers := s.peerSetups()
	if len(makers) != 10 { // four of oidc-provider, three each of the others
		t.Errorf("%d rows", len(makers))
	}
	for _, m := range makers {
		if _, err := m.prepare(t.Context()); !errors.Is(err, errSkipped) || !strings.Contains(err.Error(), "in PATH") {
			t.Errorf("%s: %v", m.row, err)
		}
	}
	t.Setenv("KEYRAFT_REQUIRE", "all")
	for _, m := range s.peerSetups() {
		if _, err := m.prepare(t.Context()); err == nil || errors.Is(err, errSkipped) {
			t.Errorf("%s is required: %v", m.row, err)
		}
	}
	s.leftOut["peer_zitadel_es256"] = "left out: no go"
	d := s.buildDocument(&loadgen.Table{Rounds: []map[string]loadgen.Metrics{{"jwt_client_credentials_es256": {"cpu_us": 50}}}}, "")
	if len(d.Results) != 0 || d.LeftOut["peer_zitadel_es256"] == "" {
		t.Errorf("%+v", d)
	}
}

// TestPeersThatAreAskedFor checks that Keycloak, which takes minutes, runs only on request, and that every
// floor refers to an existing result.
func TestPeersThatAreAskedFor(t *testing.T) {
	t.Parallel()
	names := map[string]bool{}
	for _, f := range peerMetrics(options{peers: "some"}) {
		names[f.name] = true
		if strings.HasPrefix(f.name, "peer_keycloak") {
			t.Errorf("%s was not asked for", f.name)
		}
		if strings.HasSuffix(f.name, "_rs256") && f.floor != 0 {
			t.Errorf("%s has a floor, and Keyraft loses there", f.name)
		}
	}
	for name := range peerFloors() {
		if !names[name] {
			t.Errorf("there is a floor for %s, and no figure", name)
		}
	}
	if got := peerMetrics(options{peers: "none"}); len(got) != 0 {
		t.Errorf("%d figures", len(got))
	}
}
