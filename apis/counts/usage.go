package counts

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/internal/validation"
)

// The default and the largest number of subscribers in an API's usage.
const (
	defaultSubscribers = 100
	maxSubscribers     = 10_000
)

// Query asks for the usage of a subscription, or of a whole API if Holder is "".
type Query struct {
	Tenant, API, Holder string
	By                  plans.Period
	KeyType             string // "": both
	Limit               int    // of an API's subscribers
	CreatedAt           int64  // of the API, in milliseconds; 0: the one in use
}

// findAPI settles which API of its name the query means.
func (q *Query) findAPI(v *state.View) error {
	api, err := v.API(q.Tenant, q.API)
	q.CreatedAt = cmp.Or(q.CreatedAt, api.GetCreatedAt())
	return err
}

// ParseQuery reads the parameters by, key_type and limit. The error is a *validation.FieldError.
func ParseQuery(tenant, api, holder string, get func(name string) string) (*Query, error) {
	q := &Query{Tenant: tenant, API: api, Holder: holder, By: cmp.Or(plans.Period(get("by")), plans.Hour), KeyType: get("key_type")}
	var err error
	q.Limit, err = strconv.Atoi(cmp.Or(get("limit"), strconv.Itoa(defaultSubscribers)))
	switch {
	case !slices.Contains([]plans.Period{plans.Hour, plans.Day, plans.Month}, q.By):
		return nil, validation.Errorf("by", "hour, day or month")
	case !slices.Contains([]string{"", subscription.Production, subscription.Sandbox}, q.KeyType):
		return nil, validation.Errorf("key_type", "%s or %s; leave it out for both", subscription.Production, subscription.Sandbox)
	case err != nil || q.Limit < 1 || q.Limit > maxSubscribers:
		return nil, validation.Errorf("limit", "a number from 1 to %d", maxSubscribers)
	}
	return q, nil
}

func (q *Query) covers(caller string, isSandbox bool) bool {
	return (q.KeyType == "" || q.KeyType == subscription.KeyType(isSandbox)) && (q.Holder == "" || q.Holder == caller)
}

// Sum is the JSON form of some usage.
type Sum struct {
	plans.Figures
	Served int64        `json:"served"`
	Models plans.Models `json:"models,omitempty"`
}

func sumOf(in *state.Interval) Sum {
	return Sum{Figures: in.Figures, Served: in.Figures.Served(), Models: in.Models}
}

// Series holds the figures of the last 48 hours, 90 days or 24 months.
type Series struct {
	By        plans.Period `json:"by"`
	Total     Sum          `json:"total"`
	Intervals []Interval   `json:"intervals"` // oldest first, without gaps
}

// Interval holds the figures of one hour, day or month.
type Interval struct {
	Start int64 `json:"start"`
	Sum
}

// SubscriptionUsage is the JSON form of a subscription's usage.
type SubscriptionUsage struct {
	Series
	Plan     *plans.Plan `json:"plan,omitempty"`
	Limits   []Limit     `json:"limits"`
	Refusals []Refusal   `json:"refusals"` // the latest for each reason, newest first
}

// Limit says what is left of a quota or a budget for one key type.
type Limit struct {
	KeyType   string       `json:"key_type"`
	Kind      string       `json:"kind"` // quota or model_tokens
	Amount    int64        `json:"limit"`
	Per       plans.Period `json:"per"`
	Used      int64        `json:"used"`
	Remaining int64        `json:"remaining"`
	ResetsAt  int64        `json:"resets_at"`
	// CountOf is subscription, or owner if her other applications share the count. Under a plan for each user, it holds the tokens
	// without a user.
	CountOf string `json:"count_of"`
}

// Refusal says when and why a gateway has refused a call.
type Refusal struct {
	KeyType string `json:"key_type"`
	Reason  string `json:"reason"`
	Message string `json:"message,omitempty"`
	At      int64  `json:"at"`
}

// Usage answers a Query.
type Usage struct {
	SubscriptionUsage // of an API, only its Series

	Subscribers     []Subscriber // those with the most calls, in that order
	MoreSubscribers int          // that the limit has left out
	Others          Sum          // of all callers without a row of their own
}

// Subscriber holds the sum of a subscription's figures in a Series.
type Subscriber struct {
	Holder string
	Name   string // that its application had when it last called, if that is logged
	Sum
}

// ReadRecent returns the sum of an API's last 24 hours, as far as it is logged. Its work does not depend on the number of callers.
func (s *Service) ReadRecent(v *state.View, api *state.API) (Sum, error) {
	figures, err := v.RecentUsage(api, s.cfg.Now().Unix())
	return sumOf(&state.Interval{Figures: figures}), err
}

// Read returns usage up to the gateways' latest reports. The error is ErrNoLeader if the leader does not answer.
func (s *Service) Read(ctx context.Context, q *Query) (*Usage, error) {
	return askLeader(ctx, s, question{Usage: q}, func() (*Usage, error) { return s.readHere(ctx, q) })
}

func (s *Service) readHere(ctx context.Context, q *Query) (*Usage, error) {
	t, v, err := s.findTally(ctx)
	if err != nil {
		return nil, err
	}

	if err := q.findAPI(v); err != nil {
		return nil, err
	}

	r := newReading(q, s.cfg.Now().Unix())
	if err := t.listUnlogged(q).collect(v, q, r); err != nil {
		return nil, err
	}

	r.sumIntervals()
	if q.Holder == "" {
		r.rankSubscribers()
		return &r.out, nil
	}
	r.listRefusals()
	return &r.out, r.describeLimits(v, t)
}

// findUsed returns what a caller has used in a round, or in a later one.
func (t *tally) findUsed(v *state.View, api *state.API, key plans.Key, round int64) (plans.Used, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	stored, err := v.CountOf(key)
	if err != nil {
		return plans.Used{}, err
	}

	var sum total
	if known := t.totals[key]; known != nil && known.apiCreatedAt == api.GetCreatedAt() {
		sum = *known
	}
	sum.beginRound(max(stored.GetRound(), api.GetCreatedAt()), stored.Used())
	sum.beginRound(round, plans.Used{})
	return sum.used, nil
}

// findLimiting returns what counts against the limits of a key's holder, and whose count that is. s may be nil.
func (t *tally) findLimiting(v *state.View, api *state.API, s *state.Subscription, key plans.Key, now int64) (plans.Used, string, error) {
	round := state.CountRound(api, s)
	own, err := t.findUsed(v, api, key, round)
	if err != nil {
		return own, "", err
	}

	owner, err := v.OwnerOf(key.Tenant, key.Caller)
	if err != nil || owner == "" || s.HasOwnCount() {
		return own.At(now), "subscription", err
	}

	key.Caller = plans.OwnerPrefix + owner
	shared, err := t.findUsed(v, api, key, round)
	return shared.Max(own).At(now), "owner", err
}

// reading collects the answer to a Query.
type reading struct {
	*Query
	now       int64
	out       Usage
	intervals []state.Interval // oldest first, without gaps
	byCaller  map[string]*state.Interval
	names     map[string]string               // by caller
	refusals  map[bool][]*state.LatestRefusal // by Key.Sandbox
}

func newReading(q *Query, now int64) *reading {
	r := &reading{
		Query: q, now: now, byCaller: map[string]*state.Interval{}, names: map[string]string{}, refusals: map[bool][]*state.LatestRefusal{},
	}
	r.out.By = q.By
	r.out.Limits = []Limit{}
	r.out.Refusals = []Refusal{}
	for n := 1 - q.By.Retention(); n <= 0; n++ {
		r.intervals = append(r.intervals, state.Interval{Start: q.By.Shift(now, n)})
	}
	return r
}

func (r *reading) addIntervals(key plans.Key, intervals []state.Interval) {
	sum := r.byCaller[key.Caller]
	at := 0
	for i := range intervals {
		in := &intervals[i]
		if in.Start < r.intervals[0].Start || in.Figures == (plans.Figures{}) {
			continue
		}
		for at+1 < len(r.intervals) && r.intervals[at+1].Start <= in.Start { // the last takes those of a gateway whose clock is ahead
			at++
		}

		if sum == nil {
			sum = &state.Interval{}
			r.byCaller[key.Caller] = sum
		}
		sum.Add(in)
		r.intervals[at].Add(in)
	}
}

func (r *reading) addLatest(key plans.Key, latest *state.RunningUsage) {
	if latest.GetName() != "" {
		r.names[key.Caller] = latest.GetName()
	}
	if r.Holder != "" {
		r.refusals[key.Sandbox] = state.MergeRefusals(r.refusals[key.Sandbox], latest.GetRefusals())
	}
}

func (r *reading) sumIntervals() {
	var total state.Interval
	for i := range r.intervals {
		total.Add(&r.intervals[i])
		r.out.Intervals = append(r.out.Intervals, Interval{Start: r.intervals[i].Start, Sum: sumOf(&r.intervals[i])})
	}
	r.out.Total = sumOf(&total)
}

func (r *reading) rankSubscribers() {
	for holder, sum := range r.byCaller {
		if holder == plans.Others {
			r.out.Others = sumOf(sum)
		} else {
			r.out.Subscribers = append(r.out.Subscribers, Subscriber{Holder: holder, Name: r.names[holder], Sum: sumOf(sum)})
		}
	}

	slices.SortFunc(r.out.Subscribers, func(a, b Subscriber) int {
		if more := cmp.Compare(b.Accepted+b.Refused+b.Throttled, a.Accepted+a.Refused+a.Throttled); more != 0 {
			return more
		}
		return cmp.Compare(a.Holder, b.Holder)
	})
	r.out.MoreSubscribers = max(len(r.out.Subscribers)-r.Limit, 0)
	r.out.Subscribers = r.out.Subscribers[:len(r.out.Subscribers)-r.out.MoreSubscribers]
}

func (r *reading) listRefusals() {
	for _, isSandbox := range [...]bool{false, true} {
		for _, refused := range r.refusals[isSandbox] {
			reason, keyType := refused.GetReason(), subscription.KeyType(isSandbox)
			r.out.Refusals = append(r.out.Refusals, Refusal{keyType, reason, core.Reason(reason).Describe(), refused.GetAt()})
		}
	}
	slices.SortStableFunc(r.out.Refusals, func(a, b Refusal) int { return cmp.Compare(b.At, a.At) })
}

// describeLimits adds the subscription's plan, and what is left of it for each key type that the API admits.
func (r *reading) describeLimits(v *state.View, t *tally) error {
	api, err := v.API(r.Tenant, r.API)
	if api == nil {
		return err
	}
	found, err := v.Subscription(r.Tenant, r.API, r.Holder)
	if err != nil {
		return err
	}
	plan, err := v.PlanOf(api, found)
	if plan == nil {
		return err
	}

	r.out.Plan = plan.Rule()
	for _, isSandbox := range [...]bool{false, true} {
		key := plans.Key{Tenant: r.Tenant, API: r.API, Caller: r.Holder, Sandbox: isSandbox}
		admitted := api.GetSandbox()
		if !isSandbox {
			admitted = !found.Terms().GetSandboxOnly() || api.IsOpen()
		}
		if !admitted || !r.covers(r.Holder, isSandbox) {
			continue
		}

		used, countOf, err := t.findLimiting(v, api, found, key, r.now)
		if err != nil {
			return err
		}
		add := func(kind string, l plans.Limit, amount func(plans.Period) int64) {
			if n := amount(l.Per); l.IsSet() {
				left := Limit{subscription.KeyType(isSandbox), kind, l.Limit, l.Per, n, max(l.Limit-n, 0), l.Per.End(r.now), countOf}
				r.out.Limits = append(r.out.Limits, left)
			}
		}
		add("quota", r.out.Plan.Quota, used.Calls)
		add("model_tokens", r.out.Plan.ModelTokens, used.Tokens)
	}
	return nil
}
