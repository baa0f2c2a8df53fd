package server

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/crypto/peerproof"
	"github.com/keyraft/keyraft/test/testutil/faketime"
)

func TestOnlyOneOfTwoClustersServes(t *testing.T) {
	t.Parallel()
	type claim = peerproof.Cluster
	older, newer := claim{ID: "z", CreatedAt: 1, HasLeader: true}, claim{ID: "a", CreatedAt: 2, HasLeader: true}
	for name, test := range map[string]struct {
		own, other claim
		want       verdict
	}{
		"the newer cluster yields":                {newer, older, yielded},
		"the older one waits for that":            {older, newer, waiting},
		"and then serves":                         {older, claim{ID: "a", CreatedAt: 2, Yielded: true}, serving},
		"a forgotten disk stops nothing":          {newer, claim{ID: "z", CreatedAt: 1}, interim},
		"a cluster yields to its restored copy":   {older, claim{ID: "a", CreatedAt: 2, SourceID: "z", HasLeader: true}, yielded},
		"a node that does not know its age waits": {claim{ID: "z"}, newer, waiting},
		"and does not count as the older":         {older, claim{ID: "a", HasLeader: true}, interim},
	} {
		assert.Equal(t, test.want, judge(test.own, test.other, rival{}), name)
	}
}

func TestANodeYieldsUntilTheOtherClusterIsGone(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	start := func() *rivals {
		r, err := loadRivals(dir, slog.New(slog.DiscardHandler))
		require.NoError(t, err)
		return r
	}
	own := peerproof.Cluster{ID: "newer", CreatedAt: 2}
	start().noteAnswer("peer:1", own, peerproof.Cluster{ID: "older", CreatedAt: 1, HasLeader: true})
	r := start()
	assert.Error(t, r.Err(), "after a restart")
	r.noteSilence("peer:1")
	assert.Error(t, r.Err(), "while the peer is silent")
	r.noteAnswer("peer:1", own, peerproof.Cluster{ID: "older", CreatedAt: 1})
	assert.Error(t, r.Err(), "during the other cluster's election")
	r.noteAnswer("peer:1", own, peerproof.Cluster{})
	assert.NoError(t, r.Err(), "once the peer is empty")
	assert.NoError(t, start().Err(), "after another restart")
}

func TestANodeThatBootstrapsAloneWaitsToBeFound(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		// Without a join secret these nodes ask nobody, so only the wait can hold them back.
		start := func(bootstrap bool, peers ...string) *Server {
			s := &Server{rivals: &rivals{}}
			s.cfg.Bootstrap = bootstrap
			s.cfg.Peers = peers
			go s.watchPeers(t.Context())
			synctest.Wait()
			return s
		}
		assert.NoError(t, start(false, "self:1").checkPeersAsked(), "without bootstrap")
		assert.NoError(t, start(true, "self:1", "other:1").checkPeersAsked(), "with a peer to ask")

		alone := start(true, "self:1")
		time.Sleep(2*comparePeersEvery - time.Nanosecond)
		synctest.Wait()
		assert.Error(t, alone.checkPeersAsked(), "another node may need a timeout and a pause before it asks again")
		time.Sleep(time.Nanosecond)
		synctest.Wait()
		assert.NoError(t, alone.checkPeersAsked(), "after the wait")
	})
}
