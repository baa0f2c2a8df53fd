package counts

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/internal/validation"
	sdk "github.com/keyraft/keyraft/sdk/gateway"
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

func (q *Query) covers(key plans.Key) bool {
	hasType := q.KeyType == "" || q.KeyType == subscription.KeyType(key.Sandbox)
	return hasType && (q.Holder == "" || q.Holder == key.Caller)
}

// Series holds the figures of the last 48 hours, 90 days or 24 months.
type Series struct {
	By        plans.Period  `json:"by"`
	Total     plans.Figures `json:"total"`
	Intervals []Interval    `json:"intervals"` // oldest first, without gaps
}

// Interval holds the figures of one hour, day or month.
type Interval struct {
	Start int64 `json:"start"`
	plans.Figures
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

	Subscribers     []Subscriber  // those with the most calls, in that order
	MoreSubscribers int           // that the limit has left out
	Others          plans.Figures // of all callers without a subscription
}

// Subscriber holds the sum of a subscription's figures in a Series.
type Subscriber struct {
	Holder string
	plans.Figures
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
	if err := s.takeTurn(ctx); err != nil { // or a batch could be both in memory and in the state
		return nil, err
	}
	defer s.endTurn()
	if s.tally.Load() != t {
		return nil, ErrNoLeader
	}
	r := newReading(q, s.cfg.Now().Unix())
	start := []string{q.Tenant, q.API}
	if q.Holder != "" {
		start = append(start, q.Holder)
	}
	err = v.EachCount(func(key plans.Key, c *state.Count) error {
		if !q.covers(key) || c.GetHour() == nil {
			return nil
		}
		finished, err := v.Usage(key)
		r.add(key, append(finished.By(q.By), c.GetHour()), c.GetRefusals())
		return err
	}, start...)
	for _, change := range t.copyChanges(q.Tenant, q.API) {
		if key := (plans.Key{Tenant: q.Tenant, API: q.API, Caller: change.GetCaller(), Sandbox: change.GetSandbox()}); q.covers(key) {
			r.add(key, []*state.UsageInterval{change.GetHour()}, change.GetRefusals())
		}
	}
	if q.Holder == "" {
		r.rankSubscribers()
		return &r.out, err
	}
	r.listRefusals()
	return &r.out, errors.Join(err, r.describeLimits(v, t))
}

// copyChanges returns what is not yet logged for an API.
func (t *tally) copyChanges(tenant, api string) (all []*state.CountChange) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, b := range t.batches {
		for _, change := range b.byAPI[[2]string{tenant, api}].GetChanges() {
			all = append(all, proto.CloneOf(change))
		}
	}
	return all
}

// findUsed returns what a caller has used in a round.
func (t *tally) findUsed(v *state.View, key plans.Key, round int64) (plans.Used, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if sum := t.totals[key]; sum != nil && sum.round == round {
		return sum.used, nil
	}
	stored, err := v.CountOf(key)
	return stored.Used(), err
}

// reading collects the answer to a Query.
type reading struct {
	*Query
	now      int64
	out      Usage
	byCaller map[string]plans.Figures
	refusals map[bool][]*state.LatestRefusal // by Key.Sandbox
}

func newReading(q *Query, now int64) *reading {
	r := &reading{Query: q, now: now, byCaller: map[string]plans.Figures{}, refusals: map[bool][]*state.LatestRefusal{}}
	r.out.By, r.out.Limits, r.out.Refusals = q.By, []Limit{}, []Refusal{}
	for n := 1 - q.By.Retention(); n <= 0; n++ {
		r.out.Intervals = append(r.out.Intervals, Interval{Start: q.By.Shift(now, n)})
	}
	return r
}

func (r *reading) add(key plans.Key, intervals []*state.UsageInterval, refusals []*state.LatestRefusal) {
	for _, in := range intervals {
		start := r.By.Start(min(in.GetStart(), r.now)) // a gateway's clock may be ahead
		i, found := slices.BinarySearchFunc(r.out.Intervals, start, func(in Interval, start int64) int { return cmp.Compare(in.Start, start) })
		if f := in.Figures(); found && f != (plans.Figures{}) {
			r.out.Intervals[i].Figures = r.out.Intervals[i].Plus(f)
			r.out.Total, r.byCaller[key.Caller] = r.out.Total.Plus(f), r.byCaller[key.Caller].Plus(f)
		}
	}
	if r.Holder != "" {
		r.refusals[key.Sandbox] = state.MergeRefusals(r.refusals[key.Sandbox], refusals)
	}
}

func (r *reading) rankSubscribers() {
	r.out.Others = r.byCaller[plans.Others]
	delete(r.byCaller, plans.Others)
	calls := func(holder string) int64 {
		f := r.byCaller[holder]
		return f.Accepted + f.Refused + f.Throttled
	}
	holders := slices.SortedFunc(maps.Keys(r.byCaller), func(a, b string) int {
		return cmp.Or(cmp.Compare(calls(b), calls(a)), cmp.Compare(a, b))
	})
	r.out.MoreSubscribers = max(len(holders)-r.Limit, 0)
	for _, holder := range holders[:len(holders)-r.out.MoreSubscribers] {
		r.out.Subscribers = append(r.out.Subscribers, Subscriber{holder, r.byCaller[holder]})
	}
}

func (r *reading) listRefusals() {
	for _, isSandbox := range [...]bool{false, true} {
		for _, refused := range r.refusals[isSandbox] {
			reason, keyType := refused.GetReason(), subscription.KeyType(isSandbox)
			r.out.Refusals = append(r.out.Refusals, Refusal{keyType, reason, sdk.Reason(reason).Describe(), refused.GetAt()})
		}
	}
	slices.SortStableFunc(r.out.Refusals, func(a, b Refusal) int { return cmp.Compare(b.At, a.At) })
}

// describeLimits adds the subscription's plan, and what is left of it for each key type that the API admits.
func (r *reading) describeLimits(v *state.View, t *tally) error {
	api, err := v.API(r.Tenant, r.API)
	if errors.Is(err, state.ErrNotFound) {
		return nil
	}
	found, errSubscription := v.Subscription(r.Tenant, r.API, r.Holder)
	plan, errPlan := v.PlanOf(api, found)
	if r.out.Plan = plan.Rule(); plan == nil || errors.Join(err, errSubscription) != nil {
		return errors.Join(err, errSubscription, errPlan)
	}
	for _, isSandbox := range [...]bool{false, true} {
		key := plans.Key{Tenant: r.Tenant, API: r.API, Caller: r.Holder, Sandbox: isSandbox}
		isAdmitted := api.GetSandbox()
		if !isSandbox {
			isAdmitted = !found.Terms().GetSandboxOnly() || api.IsOpen()
		}
		if !isAdmitted || !r.covers(key) {
			continue
		}
		used, err := t.findUsed(v, key, state.CountRound(api, found))
		if err != nil {
			return err
		}
		add := func(kind string, l plans.Limit, amount func(plans.Period) int64) {
			if n := amount(l.Per); l.IsSet() {
				left := Limit{subscription.KeyType(isSandbox), kind, l.Limit, l.Per, n, max(l.Limit-n, 0), l.Per.End(r.now)}
				r.out.Limits = append(r.out.Limits, left)
			}
		}
		add("quota", r.out.Plan.Quota, used.At(r.now).Calls)
		add("model_tokens", r.out.Plan.ModelTokens, used.At(r.now).Tokens)
	}
	return nil
}
