package counts

import (
	"cmp"
	"hash/fnv"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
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
	subscriptions map[plans.Key]*state.Subscription
}

// lane sums some of the items of a batch's reports.
type lane struct {
	batch   *batch
	size    int // in bytes
	apis    []*command.APICounts
	byAPI   map[API]*command.APICounts
	changes map[plans.Key][]*state.CountChange
}

func newBatch() *batch {
	return &batch{last: map[string]uint64{}, keys: map[plans.Key]bool{}, subscriptions: map[plans.Key]*state.Subscription{}}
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
		b.lanes[number] = &lane{batch: b, byAPI: map[API]*command.APICounts{}, changes: map[plans.Key][]*state.CountChange{}}
	}
	return b.lanes[number]
}

func (l *lane) grow(bytes int) {
	l.size += bytes
	l.batch.size += bytes
}

// update lets edit alter a count's change for one hour and one plan. One without a plan goes with any.
func (l *lane) update(key plans.Key, hour int64, plan string, round int64, edit func(*state.CountChange)) {
	i := slices.IndexFunc(l.changes[key], func(c *state.CountChange) bool {
		return c.GetHour().GetStart() == hour && (plan == "" || c.GetPlan() == plan && c.GetRound() == round)
	})
	if i >= 0 {
		l.grow(-proto.Size(l.changes[key][i]) - framing)
	} else {
		i = len(l.changes[key])
		l.append(key, &state.CountChange{
			Caller: key.Caller, Sandbox: key.Sandbox, Hour: &state.UsageInterval{Start: hour}, Plan: plan, Round: round,
		})
	}

	edit(l.changes[key][i])
	l.grow(proto.Size(l.changes[key][i]) + framing)
}

func (l *lane) append(key plans.Key, change *state.CountChange) {
	api := API{key.Tenant, key.API}
	if l.byAPI[api] == nil {
		l.byAPI[api] = &command.APICounts{Tenant: key.Tenant, Api: key.API}
		l.apis = append(l.apis, l.byAPI[api])
		l.grow(proto.Size(l.byAPI[api]) + framing)
	}
	l.byAPI[api].Changes = append(l.byAPI[api].Changes, change)
	l.changes[key] = append(l.changes[key], change)
	l.batch.keys[key] = true
}

// addCalls adds what c counts against its plan.
func (l *lane) addCalls(c *wire.Count) {
	l.update(c.CountKey, c.Hour, c.Plan, c.Round, func(change *state.CountChange) {
		change.Calls = max(plans.Sum(change.GetCalls(), c.Calls-c.Returned), -plans.MaxAmount)
		change.ModelTokens = plans.Sum(change.GetModelTokens(), c.ModelTokens)
		change.MeanTokens = cmp.Or(c.MeanTokens, change.GetMeanTokens())
		if !plans.IsUser(c.Caller) { // only the audit rows need it
			change.Holder = c.Holder
		}
	})
}

// addUsage adds c to the usage of its caller, or else to that of its API's other callers.
func (l *lane) addUsage(v *state.View, api *state.API, c *wire.Count, now time.Time) error {
	if c.Figures == (plans.Figures{}) {
		return nil
	}

	key := c.CountKey
	isNamed, err := l.hasOwnUsage(v, api, c)
	if err != nil {
		return err
	}

	more := &state.Interval{Figures: c.Figures, Models: c.Models}
	var refusals []*state.LatestRefusal
	if isNamed {
		more.Plan = c.Plan
		if found := l.batch.subscriptions[key]; more.Plan == "" && found.IsActive() {
			more.Plan = api.PlanNameOf(found)
		}
		refusals = readRefusals(c, now)
	} else {
		key.Caller = plans.Others
	}

	l.update(key, c.Hour, "", 0, func(change *state.CountChange) {
		sum := change.GetHour().Interval()
		sum.Add(more)
		change.Hour = sum.Record()
		change.Refusals = state.MergeRefusals(change.GetRefusals(), refusals)
	})
	return nil
}

// hasOwnUsage reports whether the usage names the caller of c. That is so for a subscriber and for an application that was admitted,
// although either may be gone by now.
func (l *lane) hasOwnUsage(v *state.View, api *state.API, c *wire.Count) (bool, error) {
	if c.Caller == plans.Others || plans.IsUser(c.Caller) {
		return false, nil
	}

	found, isKnown := l.batch.subscriptions[c.CountKey]
	if !isKnown {
		var err error
		if found, err = v.Subscription(c.Tenant, c.API, c.Caller); err != nil {
			return false, err
		}
		l.batch.subscriptions[c.CountKey] = found
	}

	_, application := subscription.ApplicationIn(c.Caller)
	wasAdmitted := c.Figures != plans.Figures{Refused: c.Figures.Refused}
	named := application != "" || !api.IsOpen() // otherwise it may be any of the world's clients
	if found != nil || wasAdmitted && named {
		return true, nil
	}

	used := func(change *state.CountChange) bool { return change.GetHour().Figures() != plans.Figures{} }
	if slices.ContainsFunc(l.changes[c.CountKey], used) {
		return true, nil
	}
	earlier, err := v.RunningUsage(c.CountKey)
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
	byAPI := map[API]*command.APICounts{}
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
			api := API{at.GetTenant(), at.GetApi()}
			if byAPI[api] == nil {
				byAPI[api] = &command.APICounts{Tenant: api.Tenant, Api: api.Name}
				c.Apis = append(c.Apis, byAPI[api])
			}
			byAPI[api].Changes = append(byAPI[api].Changes, at.GetChanges()...)
		}
	}
	return c
}
