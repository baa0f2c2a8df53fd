package core

import (
	"encoding/json"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/plans"
)

const (
	// meterIdleTime is for how long an unused meter stays, unless its quota or budget is used up.
	meterIdleTime = time.Minute
	// maxMeters limits the memory. Further callers share their API's meter for others, and so one count.
	maxMeters = 500_000
)

// ledger holds the meters of the callers that are active or have used up a limit. An account's meter is locked before that of
// its shared account, and both before the ledger.
type ledger struct {
	share atomic.Int64  // the number of gateways while this one is cut off; otherwise 1
	wake  chan struct{} // has room for one

	gateways    atomic.Int64  // that share its tenants, by the last answer
	leader      atomic.Int64  // grows with each new leader
	silentSince atomic.Int64  // when the first request without an answer began, in Unix nanoseconds; 0 after an answer
	wakeAsker   chan struct{} // has room for one

	mu      sync.Mutex
	meters  map[plans.Key]*meter
	peak    int      // of len(meters)
	changed []*meter // with something to report, in order
	unasked []*question
}

func (l *ledger) init() {
	l.share.Store(1)
	l.wake = make(chan struct{}, 1)
	l.wakeAsker = make(chan struct{}, 1)
	l.meters = map[plans.Key]*meter{}
}

// count counts n calls, or refuses them.
func (l *ledger) count(a *account, n int64, now time.Time) *Refusal {
	if m := a.meter.Load(); m != nil && a.plan == nil && m.apiCreatedAt.Load() == a.apiCreatedAt {
		if thisHour := uint64(now.Unix()-m.hour.Load()) < 3600; thisHour && m.plain.Add(n) > 0 {
			return nil
		}
	}

	m := l.lockMeter(a, now)
	defer m.mu.Unlock()
	share := l.share.Load()
	if a.shared == nil {
		return m.count(a.plan, n, share, now)
	}

	shared := l.lockMeter(a.shared, now)
	defer shared.mu.Unlock()
	if refusal := shared.refuse(a.plan, n, share, now); refusal != nil {
		m.noteThrottled(refusal.Reason, now)
		return refusal
	}

	if a.countsUser {
		m.open.Figures.Accepted += n
	} else if refusal := m.count(a.plan, n, share, now); refusal != nil {
		return refusal
	}
	shared.admit(n, share, now)
	return nil
}

// refuse notes and returns the refusal of one call, or returns nil if the account's plan has room for it.
func (l *ledger) refuse(a *account, now time.Time) *Refusal {
	m := l.lockMeter(a, now)
	defer m.mu.Unlock()
	if a.shared == nil {
		return m.refuse(a.plan, 1, l.share.Load(), now)
	}

	shared := l.lockMeter(a.shared, now)
	defer shared.mu.Unlock()
	refusal := shared.refuse(a.plan, 1, l.share.Load(), now)
	if refusal != nil {
		m.noteThrottled(refusal.Reason, now)
	}
	return refusal
}

// eachMeter calls fn with each of the account's meters, locked. hasPlan is false for one that has only the usage.
func (l *ledger) eachMeter(a *account, now time.Time, fn func(m *meter, hasPlan bool)) {
	for ; a != nil; a = a.shared {
		m := l.lockMeter(a, now)
		fn(m, a.plan != nil && !a.countsUser)
		m.mu.Unlock()
	}
}

// lockMeter returns the account's meter, locked, ready to count and listed for the next report.
func (l *ledger) lockMeter(a *account, now time.Time) *meter {
	m := l.lockAccount(a)
	m.begin(a, now)
	if !m.isListed {
		m.isListed = true
		l.mu.Lock()
		l.changed = append(l.changed, m)
		l.mu.Unlock()
		select {
		case l.wake <- struct{}{}:
		default:
		}
	}
	return m
}

func (l *ledger) lockAccount(a *account) *meter {
	m := l.lockLive(a.meter.Load(), a.key, a.holder != "")
	if a.meter.Load() != m {
		a.meter.Store(m)
	}
	return m
}

// lockLive locks and returns m, or the meter for key if m is nil or has retired. isShared means that it is that of a shared account.
func (l *ledger) lockLive(m *meter, key plans.Key, isShared bool) *meter {
	for ; ; m = nil {
		if m == nil {
			m = l.findMeter(key, isShared)
		}
		if m.mu.Lock(); !m.isRetired {
			return m
		}
		m.mu.Unlock()
	}
}

func (l *ledger) findMeter(key plans.Key, isShared bool) *meter {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.meters[key] == nil && len(l.meters) >= maxMeters {
		key.Caller = plans.Others
		if isShared { // a call locks both
			key.Caller = plans.UserPrefix
		}
	}
	m := l.meters[key]
	if m == nil {
		m = &meter{key: key}
		m.plain.Store(disarmed)
		l.meters[key] = m
		l.peak = max(l.peak, len(l.meters))
	}
	return m
}

// takeChanged removes and returns the meter that has waited longest for a report, or nil.
func (l *ledger) takeChanged() *meter {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.changed) == 0 {
		l.changed = nil
		return nil
	}
	m := l.changed[0]
	l.changed[0], l.changed = nil, l.changed[1:]
	return m
}

func (l *ledger) countMeters() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.meters)
}

func (l *ledger) countChanged() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.changed)
}

// collect takes unreported counts until they nearly fill a report, and returns them with their meters. There is a further report only
// if a meter has many hours to report.
func (l *ledger) collect(now time.Time) (reports [][]wire.Count, from []*meter) {
	var p packer
	for left := l.countChanged(); left > 0 && p.total < wire.MaxCountBytes*9/10; left-- { // a busy meter is listed again at once
		m := l.takeChanged()
		p.add(m.take(now))
		from = append(from, m)
	}
	return p.reports, from
}

// packer divides counts into reports.
type packer struct {
	reports     [][]wire.Count
	room, total int // in bytes
}

func (p *packer) add(counts []wire.Count) {
	for _, count := range counts {
		text, _ := json.Marshal(count) // numbers and strings always marshal
		p.total += len(text) + 1
		if p.room -= len(text) + 1; p.room < 0 {
			p.reports, p.room = append(p.reports, nil), wire.MaxCountBytes-len(text)
		}
		last := len(p.reports) - 1
		p.reports[last] = append(p.reports[last], count)
	}
}

// settle takes the leader's answer. sent has the meters of the report that it has received last.
func (l *ledger) settle(table *match.Table, sent []*meter, answer *wire.Totals, askedAt time.Time) {
	for i := range answer.Items {
		t := &answer.Items[i]
		plan := findPlan(table, t.CountKey, t.Plan)
		if plan == nil || !t.Refuses && !l.hasMeter(t.CountKey) {
			continue
		}

		m := l.lockLive(nil, t.CountKey, false)
		if m.key == t.CountKey {
			l.hear(m, plan, t, answer.Partial, askedAt)
		}
		m.mu.Unlock()
	}
	for _, m := range sent {
		m.mu.Lock()
		m.settle(nil, false, askedAt)
		m.mu.Unlock()
	}
}

// hear gives a locked meter its total.
func (l *ledger) hear(m *meter, plan *match.Plan, t *wire.Total, isPartial bool, askedAt time.Time) {
	if t.Round < m.round {
		return
	}
	if t.Round > m.round || m.plan == "" { // otherwise the gateway may know of a newer plan
		m.follow(plan, t.Round)
	}
	m.settle(t, isPartial, askedAt)

	if plan.HasAmount() { // the leader tells of no other total's changes
		m.heardAt = askedAt
		m.leader = l.leader.Load()
	}
	if m.question != nil {
		m.question.end()
		m.question = nil
	}
}

func (l *ledger) hasMeter(key plans.Key) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.meters[key] != nil
}

// findPlan returns the plan of this name if a count's API offers it, or nil.
func findPlan(table *match.Table, key plans.Key, name string) *match.Plan {
	if api := table.API(key.Tenant, key.API); api != nil {
		return api.Plans.Find(name)
	}
	return nil
}

// sweep forgets the meters that are idle, unless they must refuse the next call. There can be any number of users, so theirs go
// even then, and ask again.
func (l *ledger) sweep(table *match.Table, now time.Time) {
	l.mu.Lock()
	all := maps.Clone(l.meters)
	l.mu.Unlock()

	for key, m := range all {
		m.mu.Lock()
		plan := findPlan(table, key, m.plan)
		usedUp := plan != nil && !plans.IsUser(key.Caller) && plan.IsUsedUp(m.known, now.Unix())
		busy := m.isListed || now.Sub(m.usedAt) < meterIdleTime || m.fullAt.After(now)
		awaitsModel := m.models.running > 0 || m.models.fullAt.After(now)
		if m.isRetired = !usedUp && !busy && !awaitsModel; m.isRetired {
			l.mu.Lock()
			delete(l.meters, key)
			l.mu.Unlock()
		}
		m.mu.Unlock()
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.meters) < l.peak/4+1 { // a map never shrinks, and neither does its clone
		l.meters = maps.Collect(maps.All(l.meters))
		l.peak = len(l.meters)
	}
}
