package counts

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/sdk/gateway/wire"
)

// batch sums the reports that one command will log.
type batch struct {
	isSealed bool
	size     int // of the command, in bytes
	reports  []*command.ReportRange
	ranges   map[string]*command.ReportRange // by reporter
	apis     []*command.APICounts
	byAPI    map[[2]string]*command.APICounts
	changes  map[plans.Key][]*state.CountChange
	// subscribed remembers which callers have a subscription, in any state.
	subscribed map[plans.Key]bool
}

// framing is more than a message needs in its list beside its content, in bytes.
const framing = 4

func newBatch() *batch {
	return &batch{
		ranges: map[string]*command.ReportRange{}, byAPI: map[[2]string]*command.APICounts{},
		changes: map[plans.Key][]*state.CountChange{}, subscribed: map[plans.Key]bool{},
	}
}

// isFull reports whether a further report might not fit. A command has command.MaxCommand to spare, which is twice a report's size.
func (b *batch) isFull() bool { return b.size > command.MaxAPI }

func (b *batch) has(key plans.Key) bool { return len(b.changes[key]) > 0 }

// include notes that the batch has a reporter's report last, which follows the report after.
func (b *batch) include(reporter string, after, last uint64) {
	if b.ranges[reporter] == nil {
		b.ranges[reporter] = &command.ReportRange{Reporter: reporter, After: after}
		b.reports = append(b.reports, b.ranges[reporter])
		b.size += len(reporter) + 8*framing
	}
	b.ranges[reporter].Last = last
}

// update lets edit alter a count's change for one hour and one plan. One without a plan goes with any.
func (b *batch) update(key plans.Key, hour int64, plan string, round int64, edit func(*state.CountChange)) {
	i := slices.IndexFunc(b.changes[key], func(c *state.CountChange) bool {
		hasPlan := plan == "" || c.GetPlan() == plan && c.GetRound() == round
		return c.GetHour().GetStart() == hour && hasPlan
	})
	if i >= 0 {
		b.size -= proto.Size(b.changes[key][i]) + framing
	} else {
		i = len(b.changes[key])
		b.append(key, &state.CountChange{
			Caller: key.Caller, Sandbox: key.Sandbox, Hour: &state.UsageInterval{Start: hour}, Plan: plan, Round: round,
		})
	}
	edit(b.changes[key][i])
	b.size += proto.Size(b.changes[key][i]) + framing
}

func (b *batch) append(key plans.Key, change *state.CountChange) {
	name := [2]string{key.Tenant, key.API}
	if b.byAPI[name] == nil {
		b.byAPI[name] = &command.APICounts{Tenant: key.Tenant, Api: key.API}
		b.apis = append(b.apis, b.byAPI[name])
		b.size += proto.Size(b.byAPI[name]) + framing
	}
	b.byAPI[name].Changes = append(b.byAPI[name].Changes, change)
	b.changes[key] = append(b.changes[key], change)
}

// addCalls adds what c counts against its plan.
func (b *batch) addCalls(c *wire.Count) {
	b.update(c.CountKey, c.Hour, c.Plan, c.Round, func(change *state.CountChange) {
		change.Calls = max(plans.Sum(change.GetCalls(), c.Calls-c.Returned), -plans.MaxAmount)
		change.ModelTokens = plans.Sum(change.GetModelTokens(), c.ModelTokens)
	})
}

// addUsage adds c to the usage of its subscription, or else to that of its API's other callers.
func (b *batch) addUsage(v *state.View, c *wire.Count, now time.Time) error {
	key := c.CountKey
	if _, isKnown := b.subscribed[key]; !isKnown && key.Caller != plans.Others && !plans.IsUser(key.Caller) {
		found, err := v.Subscription(key.Tenant, key.API, key.Caller)
		if err != nil {
			return err
		}
		b.subscribed[key] = found != nil
	}
	var refusals []*state.LatestRefusal
	if !b.subscribed[key] {
		key.Caller = plans.Others
	}
	for _, r := range slices.Backward(c.Refusals) {
		if key.Caller != plans.Others && reasonForm.MatchString(r.Reason) {
			refusals = append(refusals, &state.LatestRefusal{Reason: r.Reason, At: min(max(r.At, 0), now.Unix())})
		}
	}
	b.update(key, c.Hour, "", 0, func(change *state.CountChange) {
		change.Hour = state.NewUsageInterval(c.Hour, change.GetHour().Figures().Plus(c.Figures))
		change.Refusals = state.MergeRefusals(change.GetRefusals(), refusals)
	})
	return nil
}

func (b *batch) buildCommand() *command.RecordCounts {
	return &command.RecordCounts{Reports: b.reports, Apis: b.apis}
}
