package counts

import (
	"cmp"
	"crypto/rand"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/plans"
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

	head  uint64 // of the state from which apis was read
	apis  map[[2]string]*offer
	books map[[2]string][]*state.UsageBook // of the names at which a deleted API was called
}

// total says what a caller with a plan has used at all gateways.
type total struct {
	apiCreatedAt int64
	round        int64
	plan         *plans.Plan // under which it has last called
	used         plans.Used
	fullAt       time.Time // of the rate's bucket
	seenAt       time.Time
	position     uint64 // in tally.usedUp
	models       modelCalls
	head         uint64 // of the state in which the round was last looked up

	seenBy   *reporter // that has last counted or asked
	isShared bool      // several gateways know it, and must hear of each change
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

	peers        int // the gateways that share a tenant with it
	countedAt    time.Time
	countedAmong int // reporters then; a new one takes its part of each budget at once
}

// offer is what counting needs of an API.
type offer struct {
	api   *state.API // only its creation time, its plans and whether it is open
	plans map[string]*plans.Plan
	book  *state.UsageBook
}

// newTally starts from the stored counts. It loads those that are used up, so that gateways which start later learn of them.
func newTally(v *state.View, term uint64, now time.Time) (*tally, error) {
	t := &tally{
		id: rand.Text(), term: term, epoch: v.Epoch(), startedAt: now, totals: map[plans.Key]*total{}, reporters: map[string]*reporter{},
	}
	err := v.EachCount(func(key plans.Key, c *state.Count) error {
		if c.GetPlan() == "" || plans.IsUser(key.Caller) {
			return nil
		}
		o, err := t.findOffer(v, key)
		if o == nil {
			return err
		}
		if plan := o.plans[c.GetPlan()]; plan != nil && plan.IsUsedUp(c.Used(), now.Unix()) {
			t.totals[key] = &total{
				apiCreatedAt: o.api.GetCreatedAt(), round: c.GetRound(), plan: plan, used: c.Used(),
				models: modelCalls{mean: c.GetMeanTokens()},
			}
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
		t.head = v.Head()
		t.apis = map[[2]string]*offer{}
		t.books = map[[2]string][]*state.UsageBook{}
	}

	name := [2]string{key.Tenant, key.API}
	if o := t.apis[name]; o != nil {
		return o, nil
	}

	api, err := v.API(key.Tenant, key.API)
	if err != nil {
		return nil, err
	}
	if api == nil {
		return nil, nil
	}

	o := &offer{plans: map[string]*plans.Plan{}}
	if o.book, err = v.UsageBook(key.Tenant, key.API, api.GetCreatedAt()); err != nil {
		return nil, err
	}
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
	id := r.process()
	from, err := t.findReporter(v, id)
	if err != nil {
		return nil, err
	}
	from.tenants = r.Tenants
	from.heardAt = now
	if len(r.Questions) > 0 {
		return t.answerQuestions(v, from, r.Questions, now)
	}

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
			if err := t.add(v, b.openLane(lane), from, &items[i], now.Add(-time.Duration(r.AgeMS)*time.Millisecond), now); err != nil {
				return nil, err
			}
		}
	}
	answer := t.newAnswer(from, now)
	for _, c := range items {
		if sum := t.totals[c.CountKey]; sum != nil && c.Plan != "" {
			answer.Items = append(answer.Items, sum.describe(c.CountKey, now))
		}
	}
	t.addUsedUp(answer, r, now)
	return answer, nil
}

func (t *tally) newAnswer(to *reporter, now time.Time) *wire.Totals {
	return &wire.Totals{
		Received: to.received, Logged: to.logged.GetLogged(), Gateways: t.countPeers(to, now),
		Partial: now.Sub(t.startedAt) < settleTime, Items: []wire.Total{},
	}
}

// answerQuestions returns the totals that a gateway asks for. It leaves out those whose API or plan is unknown, and logs nothing.
func (t *tally) answerQuestions(v *state.View, from *reporter, questions []wire.Question, now time.Time) (*wire.Totals, error) {
	answer := t.newAnswer(from, now)
	for _, q := range questions {
		c := &wire.Count{CountKey: q.CountKey, Hour: now.Unix(), Plan: q.Plan, Round: q.Round}
		if !serves(from.tenants, q.Tenant) || !isWellFormed(c) || q.Caller == plans.Others {
			continue
		}

		o, err := t.findOffer(v, q.CountKey)
		if err != nil {
			return nil, err
		}
		if o == nil || o.plans[q.Plan] == nil {
			continue
		}

		sum, err := t.findTotal(v, o, c, now)
		if err != nil {
			return nil, err
		}
		sum.follow(o.plans[q.Plan], from, now)
		answer.Items = append(answer.Items, sum.describe(q.CountKey, now))
	}
	return answer, nil
}

// findLogged returns the last of a gateway process's reports that is logged.
func (t *tally) findLogged(r *Report) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if from := t.reporters[r.process()]; from != nil {
		return from.logged.GetLogged()
	}
	return 0
}

func serves(tenants []string, tenant string) bool {
	return len(tenants) == 0 || slices.Contains(tenants, tenant)
}

var reasonForm = lazyregexp.New(`^[a-z_]{1,40}$`)

func isWellFormed(c *wire.Count) bool {
	const maxName = 255
	fits := max(len(c.Tenant), len(c.API), len(c.Plan), len(c.UsagePlan)) <= maxName &&
		max(len(c.Caller), len(c.Holder)) <= wire.MaxCallerBytes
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
	if now.Sub(r.countedAt) < time.Second && r.countedAmong == len(t.reporters) {
		return r.peers
	}

	r.countedAmong = len(t.reporters)
	r.peers = 0
	r.countedAt = now
	for _, other := range t.reporters {
		peer := len(r.tenants) == 0 || slices.ContainsFunc(r.tenants, func(tenant string) bool { return serves(other.tenants, tenant) })
		if peer && now.Sub(other.heardAt) < heardWithin {
			r.peers++
		}
	}
	return r.peers
}

// add adds one item of a report, which was collected at the time madeAt, to its total and to the batch.
func (t *tally) add(v *state.View, b *lane, from *reporter, c *wire.Count, madeAt, now time.Time) error {
	o, err := t.findOffer(v, c.CountKey)
	if err != nil {
		return err
	}

	if c.Hour > now.Add(maxClockLead).Unix() {
		c.Hour = now.Unix()
	}
	c.Hour = plans.Hour.Start(c.Hour)

	book, err := t.findBook(v, o, c)
	if book == nil {
		return err
	}
	if o == nil || book != o.book { // a deleted API has no limits to keep
		if c.Holder != "" {
			return nil
		}
		return b.addUsage(v, nil, book, c, now)
	}

	if plan := o.plans[c.Plan]; plan != nil && c.Caller != plans.Others {
		sum, err := t.findTotal(v, o, c, now)
		if err != nil {
			return err
		}
		sum.follow(plan, from, now)

		// Not every application that shares a count learns of a reset from a subscription.
		first := madeAt.Add(-time.Duration(c.FirstAgeUS) * time.Microsecond)
		if c.Round < sum.round && first.After(time.UnixMilli(sum.round).Add(settleTime)) {
			c.Round = sum.round
			c.Returned = min(c.Returned, c.Calls)
		}
		if sum.round == c.Round {
			sum.add(c, first, now)
			b.addCalls(dateKey(c.CountKey, book), c)
		}

		news := c.Calls+c.ModelTokens > 0 || sum.position == 0
		roomAgain := c.Returned > 0 && sum.position != 0 // other gateways may take it for used up
		concernsOthers := sum.isShared && plan.HasAmount() || sum.refuses(c.CountKey, now)
		if roomAgain || news && concernsOthers {
			t.announce(c.CountKey)
		}
	}

	if c.Holder != "" {
		return nil
	}
	return b.addUsage(v, o.api, book, c, now)
}

// findBook returns the book of the API that c was counted at, or nil. inUse has its name now, and may be nil. A count that
// does not say which API it means belongs to that one.
func (t *tally) findBook(v *state.View, inUse *offer, c *wire.Count) (*state.UsageBook, error) {
	if inUse != nil && (c.APICreatedAt == inUse.book.GetApiCreatedAt() || c.APICreatedAt == 0) {
		return inUse.book, nil
	}

	name := [2]string{c.Tenant, c.API}
	books, isKnown := t.books[name]
	if !isKnown {
		var err error
		if books, err = v.UsageBooks(c.Tenant, c.API); err != nil {
			return nil, err
		}
		if len(books) > 0 { // a gateway can make up any number of names
			t.books[name] = books
		}
	}
	for _, book := range books {
		if book.GetApiCreatedAt() == c.APICreatedAt {
			return book, nil
		}
	}
	return nil, nil
}

// findTotal returns the total for c. A later round in c begins it at zero, and its round is later than c's if a reset has overtaken c.
func (t *tally) findTotal(v *state.View, o *offer, c *wire.Count, now time.Time) (*total, error) {
	sum := t.totals[c.CountKey]
	if sum == nil || sum.apiCreatedAt != o.api.GetCreatedAt() {
		sum = &total{apiCreatedAt: o.api.GetCreatedAt(), round: -1, plan: &plans.Plan{}}
	}

	if sum.round < 0 || sum.head != v.Head() { // a reset moves the head
		stored, err := v.CountOf(c.CountKey)
		if err != nil {
			return nil, err
		}
		sum.head = v.Head()
		sum.beginRound(max(stored.GetRound(), o.api.GetCreatedAt()), stored.Used())
		sum.models.mean = cmp.Or(sum.models.mean, stored.GetMeanTokens())
		t.totals[c.CountKey] = sum
	}

	if c.Round <= now.Add(maxClockLead).UnixMilli() { // or no reset could follow it
		sum.beginRound(c.Round, plans.Used{})
	}
	return sum, nil
}

// beginRound does nothing unless the round is later than the total's.
func (sum *total) beginRound(round int64, used plans.Used) {
	if round > sum.round {
		sum.round = round
		sum.used = used
		sum.models.fullAt = time.Time{}
		sum.fullAt = time.Time{}
	}
}

// follow notes that a gateway counts for this total under a plan.
func (sum *total) follow(plan *plans.Plan, from *reporter, now time.Time) {
	if plan.Rate != sum.plan.Rate {
		sum.fullAt = time.Time{}
	}
	if sum.seenBy != nil && sum.seenBy != from {
		sum.isShared = true
	}
	sum.plan = plan
	sum.seenBy = from
	sum.seenAt = now
}

// add adds the calls and tokens of c. first is the time of its first call.
func (sum *total) add(c *wire.Count, first, now time.Time) {
	plan := sum.plan
	sum.used.Add(c.Hour, c.Calls-c.Returned, c.ModelTokens)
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

// refuses reports whether the next call is refused for long enough that other gateways should be told. There can be any number of
// users, so gateways ask for their quotas instead.
func (sum *total) refuses(key plans.Key, now time.Time) bool {
	rate := sum.plan.Rate
	drained := rate.IsSet() && rate.Per != plans.Second && sum.fullAt.Sub(now) > rate.Per.Length()-rate.Interval()
	exhausted := !plans.IsUser(key.Caller) && sum.plan.IsUsedUp(sum.used, now.Unix())
	return drained || sum.models.isDrained(now) || exhausted
}

func (sum *total) describe(key plans.Key, now time.Time) wire.Total {
	out := wire.Total{
		CountKey: key, Plan: sum.plan.Name, Refuses: sum.refuses(key, now), Round: sum.round, Used: sum.used.At(now.Unix()), Rate: sum.plan.Rate,
	}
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

// addUsedUp adds the totals of the gateway's tenants that were announced after its cursor.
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
		logged := !slices.ContainsFunc(t.batches, func(b *batch) bool { return b.has(key) })
		idle := now.Sub(sum.seenAt) > idleTime && !sum.fullAt.After(now) && !sum.models.fullAt.After(now)
		return logged && idle && !sum.refuses(key, now)
	})
	t.usedUp = slices.DeleteFunc(t.usedUp, func(u usedUp) bool { return t.findAnnounced(u) == nil })
}
