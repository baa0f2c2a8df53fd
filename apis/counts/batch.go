package counts

import (
	"cmp"
	"hash/fnv"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/internal/subscription"
)

const (
	// entrySize is the most bytes of changes in one command, unless a single lane has more. All other writes wait while it is applied.
	entrySize = 24 << 10
	// framing is more than a message needs in its list beside its content, in bytes.
	framing = 4
)

// batch sums reports. It is logged lane after lane, in as few commands as entrySize allows.
type batch struct {
	isSealed bool
	size     int               // of all lanes, in bytes
	last     map[string]uint64 // the number of each reporter's last report
	lanes    [state.CountLanes]*lane
	logged   int // lanes
	keys     map[plans.Key]bool
	// subscriptions remembers the subscriptions of callers, in any state. It has nil for those without one.
	subscriptions map[datedKey]*state.Subscription
}

// lane sums some of the items of a batch's reports.
type lane struct {
	batch   *batch
	size    int // in bytes
	apis    []*command.APICounts
	byAPI   map[datedAPI]*command.APICounts
	changes map[datedKey][]*state.CountChange
}

// datedAPI tells an API from others of its name; see command.APICounts.
type datedAPI struct {
	API
	createdAt int64
}

// datedKey is the key of a count at a datedAPI.
type datedKey struct {
	plans.Key
	createdAt int64
}

func dateKey(key plans.Key, book *state.UsageBook) datedKey {
	return datedKey{key, book.GetApiCreatedAt()}
}

func newBatch() *batch {
	return &batch{last: map[string]uint64{}, keys: map[plans.Key]bool{}, subscriptions: map[datedKey]*state.Subscription{}}
}

// isFull reports whether a further report might not fit, if all were in one lane. A command has command.MaxCommand to spare, which is
// twice a report's size.
func (b *batch) isFull() bool { return b.size > command.MaxAPI }

func (b *batch) has(key plans.Key) bool { return b.keys[key] }

// include notes that the batch has a reporter's reports up to last.
func (b *batch) include(reporter string, last uint64) {
	if b.last[reporter] == 0 {
		b.size += len(reporter) + 8*framing
	}
	b.last[reporter] = last
}

// laneOf returns the lane of a report's item. Every leader must choose the same.
func laneOf(c *wire.Count) int {
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(c.Tenant + c.API + c.Caller)) // it takes everything
	return int(hash.Sum32() % state.CountLanes)
}

func (b *batch) openLane(number int) *lane {
	if b.lanes[number] == nil {
		b.lanes[number] = &lane{batch: b, byAPI: map[datedAPI]*command.APICounts{}, changes: map[datedKey][]*state.CountChange{}}
	}
	return b.lanes[number]
}

func (l *lane) grow(bytes int) {
	l.size += bytes
	l.batch.size += bytes
}

// update lets edit alter the first change of a count that fits, or else the new one, blank.
func (l *lane) update(key datedKey, blank *state.CountChange, fits func(*state.CountChange) bool, edit func(*state.CountChange)) {
	i := slices.IndexFunc(l.changes[key], func(c *state.CountChange) bool {
		return c.GetHour().GetStart() == blank.GetHour().GetStart() && fits(c)
	})
	if i >= 0 {
		l.grow(-proto.Size(l.changes[key][i]) - framing)
	} else {
		i = len(l.changes[key])
		l.append(key, blank)
	}

	edit(l.changes[key][i])
	l.grow(proto.Size(l.changes[key][i]) + framing)
}

func (l *lane) append(key datedKey, change *state.CountChange) {
	api := datedAPI{API{key.Tenant, key.API}, key.createdAt}
	if l.byAPI[api] == nil {
		l.byAPI[api] = &command.APICounts{Tenant: key.Tenant, Api: key.API, ApiCreatedAt: key.createdAt}
		l.apis = append(l.apis, l.byAPI[api])
		l.grow(proto.Size(l.byAPI[api]) + framing)
	}

	change.Caller = key.Caller
	change.Sandbox = key.Sandbox
	l.byAPI[api].Changes = append(l.byAPI[api].Changes, change)
	l.changes[key] = append(l.changes[key], change)
	l.batch.keys[key.Key] = true
}

// addCalls adds what c counts against its plan.
func (l *lane) addCalls(key datedKey, c *wire.Count) {
	blank := &state.CountChange{Hour: &state.UsageInterval{Start: c.Hour}, Plan: c.Plan, Round: c.Round}
	fits := func(change *state.CountChange) bool {
		return change.GetPlan() == c.Plan && change.GetRound() == c.Round
	}
	l.update(key, blank, fits, func(change *state.CountChange) {
		change.Calls = max(plans.Sum(change.GetCalls(), c.Calls-c.Returned), -plans.MaxAmount)
		change.ModelTokens = plans.Sum(change.GetModelTokens(), c.ModelTokens)
		change.MeanTokens = cmp.Or(c.MeanTokens, change.GetMeanTokens())
		if !plans.IsUser(c.Caller) { // only the audit rows need it
			change.Holder = c.Holder
		}
	})
}

// addUsage adds c to the usage of its caller, or else to that of its API's other callers. api is nil if it is deleted.
func (l *lane) addUsage(v *state.View, api *state.API, book *state.UsageBook, c *wire.Count, now time.Time) error {
	if c.Figures == (plans.Figures{}) {
		return nil
	}

	key := dateKey(c.CountKey, book)
	found, err := l.findSubscription(v, api, key)
	if err != nil {
		return err
	}
	isNamed := found != nil
	if !isNamed {
		if isNamed, err = l.hasOwnUsage(v, api, book, c); err != nil {
			return err
		}
	}

	more := &state.Interval{Figures: c.Figures, Models: c.Models}
	var refusals []*state.LatestRefusal
	if isNamed {
		more.Plan = findBilledPlan(api, found, c)
		refusals = readRefusals(c, now)
	} else {
		key.Caller = plans.Others
	}

	fits := func(change *state.CountChange) bool {
		return change.GetHour().GetPlan() == more.Plan || !hasUsage(change)
	}
	l.update(key, &state.CountChange{Hour: &state.UsageInterval{Start: c.Hour}}, fits, func(change *state.CountChange) {
		sum := change.GetHour().Interval()
		sum.Add(more)
		change.Hour = sum.Record()
		change.Refusals = state.MergeRefusals(change.GetRefusals(), refusals)
	})
	return nil
}

func hasUsage(change *state.CountChange) bool { return change.GetHour().Figures() != plans.Figures{} }

// findBilledPlan returns the plan in whose row c belongs. A gateway names none for a refusal.
func findBilledPlan(api *state.API, found *state.Subscription, c *wire.Count) string {
	plan := cmp.Or(c.UsagePlan, c.Plan)
	if plan == "" && !c.Figures.WasAdmitted() && found.IsActive() {
		return api.PlanNameOf(found)
	}
	return plan
}

// findSubscription returns a caller's subscription in any state, or nil. api is nil if it is deleted.
func (l *lane) findSubscription(v *state.View, api *state.API, key datedKey) (found *state.Subscription, err error) {
	if api == nil || key.Caller == plans.Others || plans.IsUser(key.Caller) {
		return nil, nil
	}

	found, isKnown := l.batch.subscriptions[key]
	if !isKnown {
		if found, err = v.Subscription(key.Tenant, key.API, key.Caller); err != nil {
			return nil, err
		}
		l.batch.subscriptions[key] = found
	}
	return found, nil
}

// hasOwnUsage reports whether the usage names a caller without a subscription. That is so for a former subscriber, for an application
// that was admitted, and for the tenant's own callers of an open API after its sunset. api is nil if it is deleted.
func (l *lane) hasOwnUsage(v *state.View, api *state.API, book *state.UsageBook, c *wire.Count) (bool, error) {
	if c.Caller == plans.Others || plans.IsUser(c.Caller) {
		return false, nil
	}

	isOpen := api.IsOpen()
	if api == nil {
		isOpen = book.GetWasOpen()
	}
	_, application := subscription.ApplicationIn(c.Caller)
	wasAdmitted := c.Figures != plans.Figures{Refused: c.Figures.Refused}
	if wasAdmitted && (application != "" || !isOpen) { // otherwise it may be any of the world's clients
		return true, nil
	}

	manager, client := subscription.ClientIn(c.Caller)
	isOurs := application != "" || manager == 0 && v.Client(c.Tenant, client) != nil
	isAfterSunset := slices.ContainsFunc(c.Refusals, func(r wire.LatestRefusal) bool { return r.Reason == string(core.APISunset) })
	if isOpen && isOurs && isAfterSunset || slices.ContainsFunc(l.changes[dateKey(c.CountKey, book)], hasUsage) {
		return true, nil
	}

	stored := c.CountKey
	stored.API = book.RowName(c.API)
	earlier, err := v.RunningUsage(stored)
	return earlier != nil, err
}

// readRefusals returns the well-formed refusals of c, newest first.
func readRefusals(c *wire.Count, now time.Time) (refusals []*state.LatestRefusal) {
	for _, r := range slices.Backward(c.Refusals) {
		if reasonForm.MatchString(r.Reason) {
			refusals = append(refusals, &state.LatestRefusal{Reason: r.Reason, At: min(max(r.At, 0), now.Unix())})
		}
	}
	return refusals
}

// buildCommand returns the command for the next lanes of a sealed batch, without its reports.
func (b *batch) buildCommand() *command.RecordCounts {
	c := &command.RecordCounts{}
	byAPI := map[datedAPI]*command.APICounts{}
	size := 0
	for i := b.logged; i < state.CountLanes; i++ {
		l := b.lanes[i]
		if l == nil {
			continue
		}
		if size > 0 && size+l.size > entrySize {
			c.LanesLeft = uint32(state.CountLanes - i)
			break
		}

		size += l.size
		for _, at := range l.apis {
			api := datedAPI{API{at.GetTenant(), at.GetApi()}, at.GetApiCreatedAt()}
			if byAPI[api] == nil {
				byAPI[api] = &command.APICounts{Tenant: api.Tenant, Api: api.Name, ApiCreatedAt: api.createdAt}
				c.Apis = append(c.Apis, byAPI[api])
			}
			byAPI[api].Changes = append(byAPI[api].Changes, at.GetChanges()...)
		}
	}
	return c
}
