package core

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/plans"
)

const (
	// questionWait is how long calls wait for a total. It leaves them time to go on within the 250 ms that the manual promises.
	questionWait = 240 * time.Millisecond
	// silentAfter is how long the cluster may leave a request unanswered before calls no longer wait for it.
	silentAfter = time.Second
	// heardFor is how long a total is good without further news. The leader tells of each change until a count is idle for a minute.
	heardFor = 55 * time.Second
	// maxUnasked limits the questions that wait for their turn. The totals of the others come with the answers to reports.
	maxUnasked = 10_000
)

// question asks for a meter's total, once for all calls that need it.
type question struct {
	wire.Question
	meter    *meter
	gateways int64         // among which the meter divides what is left until it hears
	over     chan struct{} // closed once nobody should wait any longer
	end      func()        // closes it; may be called again
}

// learn makes sure that the gateway knows what is left of the account's quota and budget, if the cluster answers in time.
func (l *ledger) learn(a *account, now time.Time) {
	if a.plan == nil || !a.plan.HasAmount() {
		return
	}

	var open [2]*question
	if !a.countsUser {
		open[0] = l.ask(a, now)
	}
	if a.shared != nil {
		open[1] = l.ask(a.shared, now)
	}
	for _, q := range open {
		if q != nil && !l.isSilentFor(silentAfter, now) {
			<-q.over
		}
	}
}

// ask returns the open question for the account's meter, which may be new, or nil if the meter needs none.
func (l *ledger) ask(a *account, now time.Time) *question {
	m := l.lockAccount(a)
	defer m.mu.Unlock()
	m.follow(a.plan, a.round)
	if m.question != nil || l.isInformed(m, now) || m.key != a.key {
		return m.question
	}

	q := &question{
		Question: wire.Question{CountKey: m.key, Plan: a.plan.Name, Round: m.round},
		meter:    m, gateways: l.gateways.Load(), over: make(chan struct{}),
	}
	q.end = sync.OnceFunc(func() { close(q.over) })
	time.AfterFunc(questionWait, q.end)
	m.question = q
	m.usedAt = now

	l.mu.Lock()
	if len(l.unasked) < maxUnasked {
		l.unasked = append(l.unasked, q)
	}
	l.mu.Unlock()
	select {
	case l.wakeAsker <- struct{}{}:
	default:
	}
	return q
}

// isInformed reports whether the present leader knows that this gateway has the meter, and so tells it what the others count.
func (l *ledger) isInformed(m *meter, now time.Time) bool {
	return m.leader == l.leader.Load() && now.Sub(m.heardAt) < heardFor
}

// knowsTotal reports whether the gateway can state what is left of a meter's quota and budget.
func (l *ledger) knowsTotal(m *meter, now time.Time) bool {
	return l.isInformed(m, now) && !l.isSilentFor(cutOffAfter, now)
}

func (l *ledger) isSilentFor(d time.Duration, now time.Time) bool {
	since := l.silentSince.Load()
	return since != 0 && now.UnixNano()-since >= int64(d)
}

// takeUnasked removes and returns as many questions as fit one request.
func (l *ledger) takeUnasked() []*question {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	for size := 0; n < len(l.unasked); n++ {
		text, _ := json.Marshal(l.unasked[n].Question) // numbers and strings always marshal
		if size += len(text) + 1; size > wire.MaxCountBytes {
			break
		}
	}

	taken := l.unasked[:n]
	l.unasked = append([]*question(nil), l.unasked[n:]...)
	return taken
}

// askQuestions sends questions until ctx ends. It has its own goroutine, so that they wait neither for a report nor for its pause.
func (g *Gateway) askQuestions(ctx context.Context, reporter string) {
	for ctx.Err() == nil {
		questions := g.ledger.takeUnasked()
		if len(questions) == 0 {
			select {
			case <-ctx.Done():
			case <-g.ledger.wakeAsker:
			}
			continue
		}

		request := &wire.CountReport{Reporter: reporter}
		for _, q := range questions {
			request.Questions = append(request.Questions, q.Question)
		}
		answer, askedAt, _ := g.sendCounts(ctx, func(time.Time) *wire.CountReport { return request }) // a report brings what is missing
		g.takeAnswers(questions, answer.Items, askedAt)
	}
}

// takeAnswers gives each question its total, and ends the wait of those that have none.
func (g *Gateway) takeAnswers(questions []*question, totals []wire.Total, askedAt time.Time) {
	byKey := map[plans.Key]*wire.Total{}
	for i := range totals {
		byKey[totals[i].CountKey] = &totals[i]
	}

	table := g.view.Load().keys.table
	for _, q := range questions {
		m, t, plan := q.meter, byKey[q.CountKey], findPlan(table, q.CountKey, q.Plan)
		m.mu.Lock()
		switch {
		case t == nil || plan == nil:
			q.end()
		case m.question == q && m.sent == plans.Used{}: // otherwise a report's answer tells whether the total includes what was sent
			g.ledger.hear(m, plan, t, true, askedAt)
		}
		m.mu.Unlock()
	}
}
