package gatewayapi_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/gatewayapi"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

type follower struct {
	*testServer
	credential string
	query      url.Values
}

type feedPage struct {
	Cursor      string
	Revocations []struct{ Target string }
	Issuers     map[string]any
	FreshMS     *int64 `json:"fresh_ms"`
}

func (p feedPage) targets() (all []string) {
	for _, r := range p.Revocations {
		all = append(all, r.Target)
	}
	return all
}

// newFollower returns a process named web. pairs override its parameters.
func (n *testServer) newFollower(pairs ...string) follower {
	query := url.Values{"instance": {"web"}, "process": {rand.Text()}, "kinds": {wire.RevocationKinds}, "bound_ms": {"30000"}}
	for i := 0; i < len(pairs); i += 2 {
		query.Set(pairs[i], pairs[i+1])
	}
	return follower{n, n.mustCreateGateway("g1", "default"), query}
}

func (f follower) ask() testResponse {
	return f.get(f.credential, "/gateway/v1/feed?"+f.query.Encode())
}

func (f follower) next() (page feedPage) {
	f.t.Helper()
	resp := f.ask()
	require.Equal(f.t, 200, resp.status, "%s", resp.body)
	require.NoError(f.t, json.Unmarshal(resp.body, &page))
	f.query.Set("cursor", page.Cursor)
	return page
}

func TestFeedIsFreshAndConfirmedOnlyAfterItsLastPage(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{deps: func(d *gatewayapi.Deps) {
			d.PageItems = 2
			d.StateAge = func(context.Context, bool) time.Duration { return 4 * time.Second }
		}})
		n.mustCreateTenant("acme")
		n.mustRevokeClient("acme", "hidden")
		n.must(&command.PutKeyManager{KeyManager: &state.KeyManager{Tenant: "default", Name: "other", Type: "oidc"}})
		n.must(&command.Revoke{Tenant: "default", KeyManager: "other", TargetKind: "token", Target: "t", ExpiresAt: time.Now().Unix() + 99})
		n.mustRevokeClient("default", "a")
		n.mustRevokeClient("default", "b")
		seq := n.mustRevokeClient("default", "c")
		f := n.newFollower()

		first, last := f.next(), f.next()
		assert.Equal(t, []string{"a", "b"}, first.targets())
		assert.Nil(t, first.FreshMS)
		assert.Nil(t, first.Issuers)
		assert.Equal(t, []string{"c"}, last.targets())
		assert.Equal(t, new(int64(26_000)), last.FreshMS)
		assert.NotNil(t, last.Issuers)
		n.assertMissing(seq, "web unconfirmed")
		idle := f.next()
		assert.Empty(t, idle.Revocations)
		assert.Nil(t, idle.Issuers)
		n.assertMissing(seq)
	})
}

func TestFeedBeginsAgainWhenACursorCannotGoOn(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var ahead atomic.Int64
		n := startServer(newTestEnv(t), options{deps: func(d *gatewayapi.Deps) {
			d.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		}})
		f := n.newFollower()
		backup := n.Backup(t)
		n.mustRevokeClient("default", "a")
		f.next()
		f.next()

		n.Restore(t, backup)
		assert.Subset(t, f.next().targets(), []string{"a", "resident"}, "after a restore")
		n.assertMissing(0, "web unconfirmed")

		ahead.Store(int64(24 * time.Hour))
		assert.Empty(t, f.next().targets())
		n.assertMissing(0)
		ahead.Store(0)
		assert.Contains(t, f.next().targets(), "a", "after the clock was set back")

		f.query.Set("process", rand.Text())
		assert.Contains(t, f.next().targets(), "a", "for a process that has inherited the cursor")
		n.assertMissing(0, "web unconfirmed")
	})
}

func TestFeedBeginsAfterARevocationHasExpired(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{})
		f := n.newFollower()
		short := n.must(&command.Revoke{Tenant: "default", TargetKind: "token", Target: "t1", ExpiresAt: time.Now().Unix() + 60}).Seq
		n.mustRevokeClient("default", "a")
		testwait.Until(t, "the first revocation to expire", func() bool {
			n.must(&command.Expire{UpTo: time.Now().Add(4 * time.Minute).UnixMilli(), Limit: 100})
			n.must(&command.ClockAdvance{To: n.fsm.View().Clock() + 60_000})
			return n.fsm.View().Counters().Floor >= short
		})
		assert.Equal(t, []string{"a"}, f.next().targets())
		f.next()
		n.assertMissing(0)
	})
}

func TestFeedIsRefusedByANodeBehindTheCursor(t *testing.T) {
	t.Parallel()
	n := startServer(newTestEnv(t), options{})
	f := n.newFollower()
	f.next()
	old := n.fsm.View()
	n.mustRevokeClient("default", "a")
	f.next()
	n.lagging.Store(old)
	n.noLeader.Store(true)
	assert.Equal(t, wire.Behind, f.ask().object(t)["code"])
}

func TestReceiptForEverythingNeedsEveryKindSoFar(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{})
		n.mustRevokeClient("default", "a")
		last := n.must(&command.Revoke{Tenant: "default", TargetKind: "token", Target: "t", ExpiresAt: time.Now().Unix() + 99}).Seq
		f := n.newFollower("kinds", "token,future")
		f.next()
		f.next()
		n.assertMissing(last)
		n.assertMissing(0, "web unsupported_kind")
	})
}

func TestReceiptsAreIncompleteUntilOpenConnectionsEnd(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{})
		seq, began := n.mustRevokeClient("default", "a"), time.Now()
		for _, linger := range []string{"300000", "unbounded"} {
			f := n.newFollower("instance", linger, "linger_ms", linger)
			f.next()
			f.next()
		}
		lines := n.assertMissing(seq, "300000 lingering", "unbounded lingering")
		assert.WithinRange(t, lines[0].LingersUntil, began.Add(300*time.Second), began.Add(305*time.Second))
		assert.EqualValues(t, wire.Unbounded, lines[1].LingerMS)
		assert.Zero(t, lines[1].LingersUntil)

		for _, want := range [][]string{{"300000 lingering", "unbounded lingering"}, {"unbounded lingering"}} {
			for range 20 {
				time.Sleep(12 * time.Second)
				require.NoError(t, n.pollers.CloseSilent(t.Context()))
			}
			n.assertMissing(n.mustRevokeClient("default", "b"), want...)
		}
	})
}

func TestLaterEventsDoNotKeepAReceiptLingering(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{})
		n.mustCreateTenant("acme")
		f := n.newFollower("linger_ms", "60000")
		n.mustRevokeClient("default", "a")
		f.next()
		f.next()
		n.assertMissing(0, "web lingering")
		for i := range 6 {
			time.Sleep(20 * time.Second)
			n.mustRevokeClient("acme", fmt.Sprint(i))
			f.next()
			f.next()
		}
		assert.Len(t, n.assertMissing(0), 1)
	})
}

func TestFeedRecordsNobodyWithBadParameters(t *testing.T) {
	t.Parallel()
	n := startServer(newTestEnv(t), options{})
	for name, values := range map[string][]string{
		"instance": {"", "a/b"}, "process": {"", "short"}, "kinds": {"", " ", "colour"}, "cursor": {"!", "e30", "bnVsbA"},
		"bound_ms": {"", "999", "-1", "86400001", "30s"}, "linger_ms": {"-1", "forever", "9223372036854775807"},
	} {
		for _, value := range values {
			resp := n.newFollower(name, value).ask()
			assert.Equal(t, 400, resp.status, "%s=%s", name, value)
			assert.Contains(t, string(resp.body), name)
		}
	}
	assert.Empty(t, n.instances())
}

func TestSnapshotAsJSONIsAPollResponse(t *testing.T) {
	t.Parallel()
	n := startServer(newTestEnv(t), options{})
	credential := n.mustCreateGateway("g1")
	for i := range 100 { // more than one chunk
		n.mustRevokeClient("default", fmt.Sprintf("%0250d", i))
	}
	d, err := wire.ParseJSON(n.get(credential, pollPath+"/snapshot", "Accept", wire.TypeJSON).body)
	require.NoError(t, err)
	assert.Len(t, d.Items, 100)
	n.pollHead(credential, "hash="+d.Hash)
}

func TestFollowersThatShareFullPagesMissNoRevocation(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		n := startServer(newTestEnv(t), options{deps: func(d *gatewayapi.Deps) { d.PageItems = 2 }})
		n.mustCreateTenant("acme")
		own, other := n.newFollower(), n.newFollower()
		other.credential = n.mustCreateGateway("g2", "acme")
		start := func(f follower) (targets []string) {
			f.query.Del("cursor")
			for page := (feedPage{}); page.Issuers == nil; targets = append(targets, page.targets()...) {
				page = f.next()
			}
			return targets
		}

		backup := n.Backup(t)
		for _, id := range []string{"a", "b", "c"} {
			n.mustRevokeClient("default", id)
			n.mustRevokeClient("acme", "acme-"+id)
		}
		assert.Equal(t, []string{"a", "b", "c"}, start(own))
		n.mustRevokeClient("default", "d")
		assert.Equal(t, []string{"a", "b", "c", "d"}, start(own))
		assert.Equal(t, []string{"acme-a", "acme-b", "acme-c"}, start(other))

		n.Restore(t, backup)
		assert.Subset(t, start(own), []string{"a", "b", "c", "d"})
	})
}
