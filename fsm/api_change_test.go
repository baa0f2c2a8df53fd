package fsm

import (
	"bytes"
	"fmt"
	"math"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
)

// crowd is how many subscribers the API popular has. They fill several batches, and every tenth is blocked.
const crowd = 2 * workOfBatch

// The first and the last active subscriber, in the order of the batches.
var firstHolder, lastHolder = crowdHolder(1), crowdHolder(crowd - 1)

func crowdHolder(i int) string { return subscription.OfClient(7, fmt.Sprintf("c%04d", i)) }

func apiWithAudience(name, audience string) *state.API {
	return &state.API{
		Tenant: "default", Name: name, Context: "/" + name, EveryKeyManager: true,
		Audience: []string{audience}, NormalAudience: []string{audience},
	}
}

func subscribeCommand(api, holder string, isBlocked bool) *command.PutSubscription {
	return &command.PutSubscription{
		Subscription: &state.Subscription{Tenant: "default", Api: api, Holder: holder, Granted: &state.Terms{}, Blocked: isBlocked},
	}
}

func deletePopular() *command.DeleteAPI {
	return &command.DeleteAPI{Tenant: "default", Name: "popular"}
}

func nextVersion() *command.PutAPI {
	api := apiWithAudience("next", "shop")
	api.Succeeds = "popular"
	api.Subscription = state.Open
	return &command.PutAPI{Api: api}
}

// addPopularAPI creates the API popular, with the audience shop and its crowd.
func (n *testNode) addPopularAPI() *testNode {
	all := []command.Command{&command.PutAPI{Api: apiWithAudience("popular", "shop")}}
	for i := range crowd {
		all = append(all, subscribeCommand("popular", crowdHolder(i), i%10 == 0))
	}
	for _, r := range n.do(all...) {
		require.Equal(n.t, command.Accepted, r.Reject)
	}
	return n
}

func (n *testNode) storedAPI(name string) *state.API {
	return recordOnly(n.View().API("default", name))
}

func (n *testNode) audienceChange(audience string) *command.PutAPI {
	return &command.PutAPI{Api: apiWithAudience("popular", audience), Expect: n.storedAPI("popular").GetGeneration()}
}

func (n *testNode) hasBatchesLeft() bool {
	hasAny, err := n.View().HasBatchesLeft("default")
	require.NoError(n.t, err)
	return hasAny
}

// finishChange runs the remaining batches of an API's change, each on a node that has just started from a snapshot.
func (n *testNode) finishChange(api string) {
	n.t.Helper()
	require.True(n.t, n.hasBatchesLeft(), "the first command has done it all")
	for recordOnly(n.View().APIChange("default", api)) != nil {
		n.mustRestore(bytes.NewReader(n.snapshot()))
		head := n.View().Head()
		n.must(&command.ContinueAPIChange{Tenant: "default", Api: api})
		require.LessOrEqual(n.t, n.View().Head()-head, uint64(workOfBatch), "events of one batch")
	}
	require.NoError(n.t, n.View().CheckMemory())
}

// countStates returns how many subscriptions to an API are in each state.
func (n *testNode) countStates(api string) map[string]int {
	counts := map[string]int{}
	_, _, err := n.View().FindSubscriptions("default", api, "", state.Query{Limit: math.MaxInt32}, func(s *state.Subscription) bool {
		counts[s.State()]++
		return false
	})
	require.NoError(n.t, err)
	return counts
}

// crowdStates is countStates for the crowd, after that many more of it were blocked.
func crowdStates(blocked int) map[string]int {
	blocked += crowd / 10
	return map[string]int{state.SubscriptionActive: crowd - blocked, state.SubscriptionBlocked: blocked}
}

func (n *testNode) hasLostAudience(holder, audience string) bool {
	_, isRevoked := n.View().IsRevoked("default", "", state.MarkerKind, state.SubscriptionMarker(audience, holder, false), 0, 0)
	return isRevoked
}

func TestGivingUpAnAudienceEndsOnlyTheTokensThatNoOtherAPIGives(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*testNode) command.Command{
		"a deletion":       func(*testNode) command.Command { return deletePopular() },
		"another audience": func(n *testNode) command.Command { return n.audienceChange("market") },
	} {
		t.Run(name, func(t *testing.T) {
			n := newBootedNode(t).addPopularAPI()
			loyal, stranger, leaver := crowdHolder(crowd-2), subscription.OfClient(7, "stranger"), crowdHolder(crowd-3)
			n.must(&command.PutAPI{Api: apiWithAudience("sibling", "shop")})
			n.must(subscribeCommand("sibling", loyal, false))
			n.must(subscribeCommand("sibling", stranger, false))

			n.must(change(n))
			require.False(t, n.hasLostAudience(leaver, "shop"), "the first batch has reached her")
			n.must(&command.DeleteSubscription{Tenant: "default", Api: "popular", Holder: leaver})
			assert.True(t, n.hasLostAudience(leaver, "shop"), "she has left between two batches")

			n.finishChange("popular")
			for i := range crowd {
				if holder := crowdHolder(i); holder != loyal {
					require.True(t, n.hasLostAudience(holder, "shop"), holder)
				}
			}
			assert.False(t, n.hasLostAudience(loyal, "shop"))
			assert.False(t, n.hasLostAudience(stranger, "shop"))
		})
	}
}

func TestBlocksReachANewAudienceInBatches(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t).addPopularAPI()
	n.must(n.audienceChange("market"))
	n.mustReject(n.audienceChange("fair"), command.Busy)
	n.mustReject(deletePopular(), command.Busy)
	n.mustReject(nextVersion(), command.Busy)

	n.finishChange("popular")
	for i := range crowd {
		require.Equal(t, i%10 == 0, n.hasLostAudience(crowdHolder(i), "market"), i)
	}
	n.must(n.audienceChange("fair"))
}

func TestADeletedAPIKeepsItsNameUntilTheLastBatch(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t).addPopularAPI()
	n.must(deletePopular())
	entry := n.binEntry("default", state.BinAPI, "popular").GetGeneration()

	log, err := n.View().OpenLog()
	require.NoError(t, err)
	assert.True(t, recordOnly(log.API("default", "popular")).GetDisabled(), "what gateways get")
	log.Close()

	assert.False(t, n.View().HasAPIWith("default", "shop"), "it decides nothing any more")
	n.mustReject(&command.PutAPI{Api: apiWithAudience("popular", "shop")}, command.Exists)
	n.mustReject(n.audienceChange("shop"), command.Busy)
	n.mustReject(&command.Undelete{Tenant: "default", RecordKind: state.BinAPI, Id: "popular", Expect: entry}, command.Busy)
	n.mustReject(&command.Purge{Tenant: "default", RecordKind: state.BinAPI, Id: "popular", Expect: entry}, command.Busy)
	n.mustReject(subscribeCommand("popular", firstHolder, false), command.Busy)

	n.finishChange("popular")
	assert.Nil(t, n.storedAPI("popular"))
	n.must(&command.PutAPI{Api: apiWithAudience("popular", "shop")})
	assert.Empty(t, n.countStates("popular"), "the next API of its name")
}

func TestAtLevel1GatewaysLoseADeletedAPIBeforeTheLastBatch(t *testing.T) {
	t.Parallel()
	n := newNodeAtLevel(t, 1).addPopularAPI()
	n.must(deletePopular())
	require.True(t, n.hasBatchesLeft())

	log, err := n.View().OpenLog()
	require.NoError(t, err)
	defer log.Close()
	assert.Nil(t, recordOnly(log.API("default", "popular")))
}

func TestAnUndeletedAPIServesOnlyWithAllItsSubscriptionsAndBlocks(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t).addPopularAPI()
	n.must(deletePopular())
	n.must(subscribeCommand("popular", firstHolder, true)) // her subscription is in the bin already
	n.must(subscribeCommand("popular", lastHolder, true))
	n.finishChange("popular")

	n.undelete("default", state.BinAPI, "popular")
	assert.True(t, n.storedAPI("popular").IsOffline())
	n.mustReject(n.audienceChange("shop"), command.Busy) // which would enable it

	n.passDays(31) // its time in the bin ends
	n.finishChange("popular")
	assert.Equal(t, crowdStates(2), n.countStates("popular"))
	assert.Empty(t, recordOnly(n.View().BinParts(&state.BinEntry{Tenant: "default", Kind: state.BinAPI, Id: "popular"})))
	n.must(n.audienceChange("shop"))
}

func TestPurgingAPopularAPILeavesNothingOfItsSubscriptions(t *testing.T) {
	t.Parallel()
	for _, isAtOnce := range []bool{true, false} {
		n := newBootedNode(t).addPopularAPI()
		n.must(&command.DeleteAPI{Tenant: "default", Name: "popular", Purge: isAtOnce})
		n.finishChange("popular")
		if e := n.binEntry("default", state.BinAPI, "popular"); !isAtOnce {
			n.must(&command.Purge{Tenant: "default", RecordKind: state.BinAPI, Id: "popular", Expect: e.GetGeneration()})
		}
		assert.NotContains(t, n.dump(), "bin part", "purged at once: %v", isAtOnce)
	}
}

func TestANewVersionComesIntoForceWithItsLastBlock(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t).addPopularAPI()
	checkAudience := func(holder string) error {
		_, err := policy.CallerOfHolder(n.View(), "default", holder, false).CheckAudience("shop")
		return err
	}
	rival := apiWithAudience("rival", "other")
	rival.Context = "/next"

	generation := n.must(nextVersion()).Generation
	assert.True(t, n.storedAPI("next").IsOffline())
	assert.Error(t, checkAudience(crowdHolder(crowd-10)), "a block that is yet to be copied")
	assert.NoError(t, checkAudience(lastHolder), "a subscriber of the earlier version")
	n.mustReject(deletePopular(), command.Busy)
	n.mustReject(&command.PutAPI{Api: rival}, command.Conflict)
	n.must(subscribeCommand("popular", firstHolder, true)) // her subscription is copied already

	n.finishChange("next")
	assert.False(t, n.storedAPI("next").IsOffline())
	assert.Equal(t, generation, n.storedAPI("next").GetGeneration())
	assert.Equal(t, crowdStates(1), n.countStates("next"))
	events := n.events()
	assert.Equal(t, "next", events[len(events)-1].GetTarget(), "gateways hear of it after its blocks")
}

func TestAnAPIThatServesAlreadyGoesOnWhileItGetsSubscribers(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t).addPopularAPI()
	version := nextVersion()
	version.Expect = n.must(&command.PutAPI{Api: apiWithAudience("next", "own")}).Generation

	n.must(version)
	assert.False(t, n.storedAPI("next").IsOffline())
	n.finishChange("next")
	assert.Equal(t, crowdStates(0), n.countStates("next"))
}

func TestAPIKeysCountAsWorkOfABatch(t *testing.T) {
	t.Parallel()
	const applications, keysOfEach = 10, 90
	n := newBootedNode(t)
	api := apiWithAudience("popular", "shop")
	api.Scopes = []string{"read"}
	n.must(&command.PutUser{User: testUser("u1", "alice")})
	n.must(&command.PutAPI{Api: api})
	for i := range applications {
		id := fmt.Sprint("a", i)
		all := []command.Command{&command.PutApplication{Application: testApplication(id)}, subscribeCommand("popular", "app/"+id, false)}
		for k := range keysOfEach {
			key := putAPIKeyCommand(fmt.Sprint(id, "-", k))
			key.Key.Application = id
			key.Key.AllScopes = true
			all = append(all, key)
		}
		n.do(all...)
	}

	version := nextVersion()
	version.Api.Scopes = []string{"write"}
	n.must(version)
	assert.Less(t, n.countStates("next")[state.SubscriptionActive], applications)

	n.finishChange("next")
	assert.Equal(t, []string{"read", "write"}, n.apiKey("a9-89").GetScopes())
}

func TestABackupFromBetweenTwoBatchesHasTheWholeChange(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		begin func(*testNode)
		api   string
		want  map[string]int
	}{
		"a deletion":    {func(n *testNode) { n.must(deletePopular()) }, "popular", map[string]int{}},
		"a new version": {func(n *testNode) { n.must(nextVersion()) }, "next", crowdStates(0)},
		"an undeletion": {func(n *testNode) {
			n.must(deletePopular())
			n.finishChange("popular")
			n.undelete("default", state.BinAPI, "popular")
		}, "popular", crowdStates(0)},
	} {
		t.Run(name, func(t *testing.T) {
			n := newBootedNode(t).addPopularAPI()
			c.begin(n)
			backup := n.snapshot()

			scratch := filepath.Join(t.TempDir(), "scratch")
			_, err := PrepareRestore(bytes.NewReader(backup), new(bytes.Buffer), scratch, smallStoreOptions(), n.plan())
			require.ErrorContains(t, err, "try again in a few seconds")
			n.finishChange(c.api)
			wasOffline := n.storedAPI(c.api).IsOffline()

			n.restoreWith(t, backup, nil)
			assert.False(t, n.hasBatchesLeft())
			assert.Equal(t, c.want, n.countStates(c.api))
			assert.Equal(t, wasOffline, n.storedAPI(c.api).IsOffline())
		})
	}
}

func TestAChangeEndsWithItsTenant(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.PutTenant{Tenant: &state.Tenant{Id: "acme"}})
	all := []command.Command{&command.PutAPI{Api: &state.API{Tenant: "acme", Name: "popular", EveryKeyManager: true}}}
	for i := range workOfBatch/2 + 1 {
		c := subscribeCommand("popular", crowdHolder(i), false)
		c.Subscription.Tenant = "acme"
		all = append(all, c)
	}
	n.do(append(all, &command.DeleteAPI{Tenant: "acme", Name: "popular"})...)
	require.Len(t, recordOnly(n.View().APIChanges()), 1)

	n.mustDeleteTenant("acme")
	assert.Nil(t, recordOnly(n.View().APIChange("acme", "popular")))
}
