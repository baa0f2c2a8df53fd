package counts

import (
	"crypto/rand"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/sdk/gateway/wire"
)

const (
	// settleTime is how long gateways need to send their reports to a new leader.
	settleTime = 3 * time.Second
	// heardWithin is for how long a silent gateway still takes a share of each limit.
	heardWithin = 10 * time.Second
	// idleTime is for how long an unused total or a silent gateway stays in memory.
	idleTime = time.Minute
	// maxSealed limits the batches that wait while the log takes none. Gateways then keep their counts.
	maxSealed = 32
	// usedUpPage limits the used-up counts in one answer.
	usedUpPage = 1000
	// maxClockLead is how far a gateway's clock may be ahead before its counts are moved to the present.
	maxClockLead = 5 * time.Minute
)

var errBacklog = oauth.TemporarilyUnavailable.With("the leader cannot log counts at present; try again later").WithRetryAfter(1)

// tally holds the totals of one leader's term. A total is the stored count plus what the batches hold for it.
type tally struct {
	id          string // tells its cursors from another's
	term, epoch uint64
	startedAt   time.Time

	mu        sync.Mutex
	totals    map[plans.Key]*total
	reporters map[string]*reporter
	batches   []*batch // not logged yet, oldest first; only the last may be open
	usedUp    []usedUp // in the order of their positions
	position  uint64

	head uint64 // of the state from which apis was read
	apis map[[2]string]*offer
}

// total says what a caller with a plan has used at all gateways.
type total struct {
	round    int64
	plan     *plans.Plan // under which it has last called
	used     plans.Used
	fullAt   time.Time // of the rate's bucket
	seenAt   time.Time
	position uint64 // in tally.usedUp
	models   modelCalls
}

// usedUp announces a total to all gateways, unless that has a later position by now.
type usedUp struct {
	key      plans.Key
	position uint64
}

// reporter is one gateway process.
type reporter struct {
	tenants  []string
	received uint64
	logged   *state.CountReporter // may be nil
	heardAt  time.Time

	peers     int // the gateways that share a tenant with it
	countedAt time.Time
}

// offer is what counting needs of an API.
type offer struct {
	api   *state.API // only its creation time, its plans and whether it is open
	plans map[string]*plans.Plan
}

// newTally starts from the stored counts. It loads those that are used up, so that gateways which start later learn of them.
func newTally(v *state.View, term uint64, now time.Time) (*tally, error) {
	t := &tally{
		id: rand.Text(), term: term, epoch: v.Epoch(), startedAt: now, totals: map[plans.Key]*total{}, reporters: map[string]*reporter{},
	}
	err := v.EachCount(func(key plans.Key, c *state.Count) error {
		if c.GetPlan() == "" {
			return nil
		}
		o, err := t.findOffer(v, key)
		if o == nil {
			return err
		}
		if plan := o.plans[c.GetPlan()]; plan != nil && plan.IsUsedUp(c.Used(), now.Unix()) {
			t.totals[key] = &total{round: c.GetRound(), plan: plan, used: c.Used(), models: newModelCalls(c.Used())}
			t.announce(key)
		}
		return nil
	})
	return t, err
}

// isFor reports whether t, which may be nil, belongs to this term and to no state from before a restore.
func (t *tally) isFor(term uint64, v *state.View) bool {
	return t != nil && t.term == term && t.epoch == v.Epoch()
}

// findOffer returns the plans of a count's API, or nil if there is no such API. Every change of them moves the head.
func (t *tally) findOffer(v *state.View, key plans.Key) (*offer, error) {
	if t.apis == nil || v.Head() > t.head {
		t.head, t.apis = v.Head(), map[[2]string]*offer{}
	}
	name := [2]string{key.Tenant, key.API}
	if o := t.apis[name]; o != nil {
		return o, nil
	}
	api, err := v.API(key.Tenant, key.API)
	if errors.Is(err, state.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	o := &offer{plans: map[string]*plans.Plan{}}
	o.api = &state.API{
		CreatedAt: api.GetCreatedAt(), Subscription: api.GetSubscription(), Plans: api.GetPlans(), DefaultPlan: api.GetDefaultPlan(),
	}
	for _, name := range api.GetPlans() {
		plan, err := v.Plan(key.Tenant, name)
		if err != nil {
			return nil, err
		}
		o.plans[name] = plan.Rule()
	}
	t.apis[name] = o
	return o, nil
}

func (t *tally) exchange(v *state.View, r *Report, now time.Time) (*wire.Totals, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	id := r.Gateway + "/" + r.Reporter // no gateway can speak for another's process
	from, err := t.findReporter(v, id)
	if err != nil {
		return nil, err
	}
	from.tenants, from.heardAt = r.Tenants, now
	items := slices.DeleteFunc(r.Items, func(c wire.Count) bool { return !serves(r.Tenants, c.Tenant) || !isWellFormed(&c) })
	if r.Number > from.received && (r.Number == from.received+1 || r.Number == r.Oldest) {
		if len(t.batches) > maxSealed {
			return nil, errBacklog
		}
		b := t.openBatch()
		b.include(id, r.Number)
		from.received = r.Number // first, so that a failure loses counts and repeats none
		for i := range items {
			lane := laneOf(&items[i])
			if from.logged.LoggedIn(lane) >= r.Number { // an earlier leader has got so far
				continue
			}
			if err := t.add(v, b.openLane(lane), &items[i], now.Add(-time.Duration(r.AgeMS)*time.Millisecond), now); err != nil {
				return nil, err
			}
		}
	}
	answer := &wire.Totals{
		Received: from.received, Logged: from.logged.GetLogged(), Gateways: t.countPeers(from, now),
		Partial: now.Sub(t.startedAt) < settleTime, Items: []wire.Total{},
	}
	for _, c := range items {
		if sum := t.totals[c.CountKey]; sum != nil && c.Plan != "" {
			answer.Items = append(answer.Items, sum.describe(c.CountKey, now))
		}
	}
	t.addUsedUp(answer, r, now)
	return answer, nil
}

func serves(tenants []string, tenant string) bool {
	return len(tenants) == 0 || slices.Contains(tenants, tenant)
}

var reasonForm = regexp.MustCompile(`^[a-z_]{1,40}$`)

func isWellFormed(c *wire.Count) bool {
	const maxName = 255
	fits := max(len(c.Tenant), len(c.API), len(c.Plan)) <= maxName && len(c.Caller) <= wire.MaxCallerBytes
	areCounts := c.Figures.IsValid() && c.Models.IsValid() && plans.AreCounts(c.Calls, c.Returned, c.ModelTokens, c.FirstAgeUS, c.MeanTokens)
	return fits && areCounts && c.Hour >= 3600
}

func (t *tally) findReporter(v *state.View, id string) (*reporter, error) {
	if t.reporters[id] == nil {
		stored, err := v.CountReporter(id)
		if err != nil {
			return nil, err
		}
		t.reporters[id] = &reporter{received: stored.GetLogged(), logged: stored}
	}
	return t.reporters[id], nil
}

// countPeers returns the number of gateways that could admit the same callers as r, with r.
func (t *tally) countPeers(r *reporter, now time.Time) int {
	if now.Sub(r.countedAt) < time.Second {
		return r.peers
	}
	r.peers, r.countedAt = 0, now
	for _, other := range t.reporters {
		isPeer := len(r.tenants) == 0 || slices.ContainsFunc(r.tenants, func(tenant string) bool { return serves(other.tenants, tenant) })
		if isPeer && now.Sub(other.heardAt) < heardWithin {
			r.peers++
		}
	}
	return r.peers
}

// add adds one item of a report, which was collected at the time madeAt, to its total and to the batch.
func (t *tally) add(v *state.View, b *lane, c *wire.Count, madeAt, now time.Time) error {
	o, err := t.findOffer(v, c.CountKey)
	if o == nil {
		return err
	}
	if c.Hour > now.Add(maxClockLead).Unix() {
		c.Hour = now.Unix()
	}
	c.Hour = plans.Hour.Start(c.Hour)
	if plan := o.plans[c.Plan]; plan != nil && c.Caller != plans.Others {
		sum, err := t.findTotal(v, o, c)
		if err != nil {
			return err
		}
		if sum.seenAt = now; sum.round == c.Round {
			sum.add(plan, c, madeAt, now)
			b.addCalls(c)
		}
		isNews := c.Calls+c.ModelTokens > 0 || sum.position == 0
		hasRoomAgain := c.Returned > 0 && sum.position != 0 // other gateways may take it for used up
		if hasRoomAgain || isNews && sum.refuses(now) {
			t.announce(c.CountKey)
		}
	}
	return b.addUsage(v, o.api, c, now)
}

// findTotal returns the total for c. Its round differs from c's if a reset has overtaken c.
func (t *tally) findTotal(v *state.View, o *offer, c *wire.Count) (*total, error) {
	sum := t.totals[c.CountKey]
	if sum != nil && sum.round == c.Round {
		return sum, nil
	}
	stored, errCount := v.CountOf(c.CountKey)
	current, errSubscription := v.Subscription(c.Tenant, c.API, c.Caller)
	if err := errors.Join(errCount, errSubscription); err != nil {
		return nil, err
	}
	round := state.CountRound(o.api, current)
	// A reset or a new API has replaced the stored count. A new subscription only changes the round.
	isReplaced := stored == nil || stored.GetRound() == round
	if sum == nil || sum.round != round && isReplaced {
		sum = &total{plan: &plans.Plan{}, used: stored.Used(), models: newModelCalls(stored.Used())}
		t.totals[c.CountKey] = sum
	}
	sum.round = round
	return sum, nil
}

func (sum *total) add(plan *plans.Plan, c *wire.Count, madeAt, now time.Time) {
	if plan.Rate != sum.plan.Rate {
		sum.fullAt = time.Time{}
	}
	sum.plan = plan
	sum.used.Add(c.Hour, c.Calls-c.Returned, c.ModelTokens)
	first := madeAt.Add(-time.Duration(c.FirstAgeUS) * time.Microsecond)
	sum.models.add(plan.ModelTokenRate, c, first, now)
	// A gateway that was cut off has kept to its share, and its old calls must not stop the others now.
	if !plan.Rate.IsSet() || c.Calls == 0 || now.Sub(first) > plan.Rate.Per.Length()+settleTime {
		return
	}
	if first.After(sum.fullAt) {
		sum.fullAt = first
	}
	sum.fullAt = sum.fullAt.Add(plan.Rate.Interval() * time.Duration(min(c.Calls, 2*plan.Rate.Limit)))
}

// refuses reports whether the next call is refused for long enough that other gateways should be told.
func (sum *total) refuses(now time.Time) bool {
	rate := sum.plan.Rate
	isDrained := rate.IsSet() && rate.Per != plans.Second && sum.fullAt.Sub(now) > rate.Per.Length()-rate.Interval()
	return isDrained || sum.models.isDrained(now) || sum.plan.IsUsedUp(sum.used, now.Unix())
}

func (sum *total) describe(key plans.Key, now time.Time) wire.Total {
	out := wire.Total{CountKey: key, Round: sum.round, Used: sum.used.At(now.Unix()), Rate: sum.plan.Rate}
	if sum.fullAt.After(now) {
		out.FullInUS = sum.fullAt.Sub(now).Microseconds()
	}
	sum.models.describe(&out, now)
	return out
}

func (t *tally) announce(key plans.Key) {
	t.position++
	t.totals[key].position = t.position
	t.usedUp = append(t.usedUp, usedUp{key, t.position})
}

// findAnnounced returns the total of an announcement, or nil if that is out of date.
func (t *tally) findAnnounced(u usedUp) *total {
	if sum := t.totals[u.key]; sum != nil && sum.position == u.position {
		return sum
	}
	return nil
}

// addUsedUp adds the totals of the gateway's tenants that were used up after its cursor.
func (t *tally) addUsedUp(answer *wire.Totals, r *Report, now time.Time) {
	prefix := t.id + "."
	var after uint64
	if text, isOurs := strings.CutPrefix(r.Cursor, prefix); isOurs {
		after, _ = strconv.ParseUint(text, 10, 64) // at worst it gets all
	}
	first, _ := slices.BinarySearchFunc(t.usedUp, after+1, func(u usedUp, position uint64) int { return int(u.position - position) })
	room := usedUpPage
	for _, u := range t.usedUp[first:] {
		if answer.More = room == 0; answer.More {
			break
		}
		if sum := t.findAnnounced(u); sum != nil && serves(r.Tenants, u.key.Tenant) {
			answer.Items, room = append(answer.Items, sum.describe(u.key, now)), room-1
		}
		after = u.position
	}
	answer.Cursor = prefix + strconv.FormatUint(after, 10)
}

func (t *tally) openBatch() *batch {
	if n := len(t.batches); n == 0 || t.batches[n-1].isSealed || t.batches[n-1].isFull() {
		t.batches = append(t.batches, newBatch())
	}
	return t.batches[len(t.batches)-1]
}

// sealBatches returns the batches that are not logged yet. They do not change any more.
func (t *tally) sealBatches() []*batch {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, b := range t.batches {
		b.isSealed = true
	}
	return slices.Clone(t.batches)
}

// buildCommand returns the next command for the oldest batch, b.
func (t *tally) buildCommand(b *batch) *command.RecordCounts {
	c := b.buildCommand()

	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(b.last)) {
		logged := t.reporters[id].logged
		c.Reports = append(c.Reports, &command.ReportRange{Reporter: id, After: logged.GetLogged(), Ahead: logged.GetAhead(), Last: b.last[id]})
	}
	return c
}

// markLogged notes that a command for the oldest batch, b, is logged. It removes b after its last.
func (t *tally) markLogged(b *batch, c *command.RecordCounts) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range c.GetReports() {
		t.reporters[r.GetReporter()].logged = c.LoggedAfter(r)
	}

	b.logged = state.CountLanes - int(c.GetLanesLeft())
	if b.logged == state.CountLanes {
		t.batches = slices.Delete(t.batches, 0, 1)
	}
}

// forgetIdle drops what the state can tell again.
func (t *tally) forgetIdle(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.reporters, func(_ string, r *reporter) bool {
		return r.logged.GetLogged() == r.received && now.Sub(r.heardAt) > idleTime
	})
	maps.DeleteFunc(t.totals, func(key plans.Key, sum *total) bool {
		isLogged := !slices.ContainsFunc(t.batches, func(b *batch) bool { return b.has(key) })
		isIdle := now.Sub(sum.seenAt) > idleTime && !sum.fullAt.After(now) && !sum.models.fullAt.After(now)
		return isLogged && isIdle && !sum.refuses(now)
	})
	t.usedUp = slices.DeleteFunc(t.usedUp, func(u usedUp) bool { return t.findAnnounced(u) == nil })
}
