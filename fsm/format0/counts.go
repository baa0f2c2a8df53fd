package format0

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/storage"
)

// In format 0, a count also held its caller's latest hour, and one row of usage held all earlier hours, days and months.

var periods = [...]plans.Period{plans.Hour, plans.Day, plans.Month} // in the order of their fields in that row

func (c *conversion) convertCounts() {
	c.each(tableUsage, func(key []string, value []byte) { c.convertUsage(countKey(key), value) })
	c.each(tableCounts, func(parts []string, value []byte) {
		key, count := countKey(parts), &state.Count{}
		old := decodeAs(count, value, countNumbers)

		usage := c.RunningUsage(key)
		for _, raw := range old.all(countRefusals) {
			refusal := &state.LatestRefusal{}
			decodeAs(refusal, raw, refusalNumbers)
			usage.Refusals = append(usage.Refusals, refusal)
		}
		if raw := old.bytes(countHour); raw != nil {
			hour := decodeInterval(raw)
			hour.Plan = count.GetPlan()
			c.nameCaller(key, usage)
			c.AddUsage(key, usage, hour, c.now())
			c.AddRecentUsage(key.Tenant, key.API, []*state.CountChange{{Hour: hour}}, c.now())
		}

		if count.GetPlan() != "" {
			c.PutCount(key, count, c.now())
			c.addToOwner(key, count)
		}
	})
}

func (c *conversion) now() int64 { return c.Clock() / 1000 }

func countKey(parts []string) plans.Key {
	return plans.Key{Tenant: parts[0], API: parts[1], Caller: parts[2], Sandbox: parts[3] == subscription.Sandbox}
}

func decodeInterval(raw []byte) *state.UsageInterval {
	in := &state.UsageInterval{}
	decodeAs(in, raw, intervalNumbers)
	return in
}

// convertUsage makes the last interval of each period the running one, and gives the earlier ones a row for each period.
func (c *conversion) convertUsage(key plans.Key, value []byte) {
	whole := &state.Usage{}
	old := decodeAs(whole, value, usageNumbers)
	keyType := subscription.KeyType(key.Sandbox)

	var latest [len(periods)]*state.UsageInterval
	for i, by := range periods {
		earlier := &state.Usage{ExpiresAt: whole.GetExpiresAt()}
		for _, raw := range old.all(protowire.Number(i + 1)) {
			in := decodeInterval(raw)
			if by == plans.Hour {
				c.AddRecentUsage(key.Tenant, key.API, []*state.CountChange{{Hour: in}}, c.now())
			}
			if latest[i] != nil {
				earlier.Intervals = append(earlier.Intervals, latest[i])
			}
			latest[i] = in
		}
		if len(earlier.GetIntervals()) > 0 {
			c.putRow(earlier, tableUsage, key.Tenant, key.API, string(by), key.Caller, keyType)
		}
	}

	running := &state.RunningUsage{Hour: latest[0], Day: latest[1], Month: latest[2], ExpiresAt: whole.GetExpiresAt()}
	c.nameCaller(key, running)
	c.putRow(running, tableRunningUsage, key.Tenant, key.API, key.Caller, keyType)
}

func (c *conversion) putRow(record proto.Message, table byte, key ...string) {
	value := must(proto.MarshalOptions{Deterministic: true}.Marshal(record))
	c.CopyRow(state.TableByNumber(table), storage.Key(table, key...), value)
}

// nameCaller puts the name and the owner of an application into its usage, so that it can be billed when it is gone.
func (c *conversion) nameCaller(key plans.Key, usage *state.RunningUsage) {
	sharedBy, id := subscription.ApplicationIn(key.Caller)
	tenant := cmp.Or(sharedBy, key.Tenant)
	app := cmp.Or(c.Application(tenant, id), c.BinEntry(tenant, state.BinApplication, id).GetApplication())

	usage.Name = app.GetName()
	if sharedBy == "" {
		usage.Owner = app.GetOwner()
	}
}

// addToOwner adds what an application has used to its owner's count, unless it has limits of its own. Format 0 had no such counts, and
// a quota that is used up must not fill again.
func (c *conversion) addToOwner(key plans.Key, count *state.Count) {
	sharedBy, id := subscription.ApplicationIn(key.Caller)
	owner := c.Application(key.Tenant, id).GetOwner()
	if sharedBy != "" || owner == "" || c.Subscription(key.Tenant, key.API, key.Caller).HasOwnCount() {
		return
	}

	key.Caller = plans.OwnerPrefix + owner
	sum := c.CountOf(key)
	if sum.GetPlan() == "" {
		c.noteSharedLimits(key, owner)
	}
	sum.Plan = count.GetPlan()
	sum.Round = max(sum.GetRound(), count.GetRound())
	sum.SetUsed(sum.Used().Plus(count.Used()))
	c.PutCount(key, sum, c.now())
}

// noteSharedLimits lists the applications of an owner that can call an API without limits of their own, if there are several.
func (c *conversion) noteSharedLimits(key plans.Key, owner string) {
	var names []string
	for _, id := range c.ApplicationsHeldBy(key.Tenant, state.HeldByOwner(owner), math.MaxInt) {
		s := c.Subscription(key.Tenant, key.API, subscription.OfApplication("", id))
		if !s.HasOwnCount() && (s.IsActive() || c.API(key.Tenant, key.API).IsOpen()) {
			names = append(names, c.Application(key.Tenant, id).GetName()+" ("+id+")")
		}
	}

	if len(names) > 1 {
		slices.Sort(names)
		c.note(key.Tenant, "the applications %s have one owner, so they share their limits at the API %q, and what each has used counts "+
			"for all; approve a subscription to give it limits of its own", strings.Join(names, ", "), key.API)
	}
}
