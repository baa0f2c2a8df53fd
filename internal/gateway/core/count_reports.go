package core

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
)

const (
	// exchangePause is the least time between two exchanges of counts. It bounds how far a limit is overshot.
	exchangePause = 100 * time.Millisecond
	// idlePause is the time between two exchanges that no limit depends on, or that report nothing.
	idlePause = time.Second
	// exchangeTimeout limits one request.
	exchangeTimeout = 2 * time.Second
	// cutOffAfter is how long exchanges must fail before the gateway takes only its share. An election is shorter.
	cutOffAfter = 3 * time.Second
	// lastCountsLimit is how long a gateway that stops waits for a leader to log its counts, while a node answers.
	lastCountsLimit = 5 * time.Second
	// maxHeldCounts limits the items that wait for the leader to log them. The oldest are then only in the leader's memory.
	maxHeldCounts = 400_000
)

// countReporter exchanges the gateway's counts for the cluster's totals (ADR 49). Only its own goroutine uses it.
type countReporter struct {
	g *Gateway
	reportQueue

	earlier []*reportQueue // that earlier starts have left; they are sent first
	file    countFile

	last     uint64   // the number of the newest report
	awaiting []*meter // of the newest report, until that is answered
	cursor   string
	gateways int64

	hasNews    bool // the last answer had totals, so more may follow
	isStopping bool

	hasFailed    bool      // the last exchange
	failingSince time.Time // zero after a success
	sweptAt      time.Time

	table    *match.Table // for which hasPlans was found
	hasPlans bool
}

// reportQueue holds the reports of one start that are not logged yet.
type reportQueue struct {
	ID   string       `json:"reporter"`
	Held []heldReport `json:"reports"` // oldest first

	heldItems int
	received  uint64 // the number of the last report that the leader has
}

type heldReport struct {
	Number uint64       `json:"number"`
	MadeAt time.Time    `json:"made_at,omitzero"` // zero in the count file until the report is first sent
	Items  []wire.Count `json:"items"`
}

// newCountReporter takes over what the gateway's last start has left.
func (g *Gateway) newCountReporter() *countReporter {
	x := &countReporter{g: g, reportQueue: reportQueue{ID: rand.Text()}, gateways: 1, sweptAt: g.cfg.Clock.Now()}
	x.load()
	return x
}

// startCountReports exchanges counts until ctx ends. wait then sends the last reports, and saves those that it cannot.
func (g *Gateway) startCountReports(ctx context.Context) (wait func()) {
	x := g.reporter
	var running sync.WaitGroup
	running.Go(func() { x.run(ctx) })
	running.Go(func() { g.askQuestions(ctx, x.ID) })
	return func() {
		running.Wait()
		err := x.finish(context.WithoutCancel(ctx))
		if isSaved := x.save(); err != nil && isSaved {
			g.cfg.Logger.Warn("this gateway stops before its last counts are logged; its next start reports them", "error", err)
		} else if err != nil {
			g.cfg.Logger.Warn("this gateway stops before its last counts are logged, so they may be lost", "error", err)
		}
	}
}

// finish reports until the leader has logged everything, since nobody will be left to send it to the next one.
func (x *countReporter) finish(ctx context.Context) error {
	x.isStopping = true
	ctx, cancel := context.WithTimeout(ctx, lastCountsLimit)
	defer cancel()
	unreachable := time.AfterFunc(lastReportLimit, cancel)
	defer unreachable.Stop()

	for x.hasCounts() {
		more, err := x.exchange(ctx)
		if err == nil || errors.Is(err, errUnavailable) { // the latter is an election
			unreachable.Stop()
		}
		if ctx.Err() != nil {
			return cmp.Or(err, ctx.Err())
		}
		if !more && len(x.Held) > 0 || err != nil {
			sleepFor(ctx, exchangePause)
		}
	}
	return nil
}

// hasCounts reports whether any are not logged yet.
func (x *countReporter) hasCounts() bool {
	return len(x.Held) > 0 || len(x.earlier) > 0 || x.g.ledger.countChanged() > 0
}

func (x *countReporter) run(ctx context.Context) {
	for ctx.Err() == nil {
		if x.findPlans() || x.hasCounts() || x.hasFailed {
			began := x.g.cfg.Clock.Now()
			more, err := x.exchange(ctx)
			x.noteResult(began, err)
			x.noteBacklog(began, more, err)
			if more {
				continue
			}
		}
		if now := x.g.cfg.Clock.Now(); x.failingSince.IsZero() && now.Sub(x.sweptAt) > meterIdleTime/2 {
			x.g.ledger.sweep(x.table, now)
			x.sweptAt = now
		}
		x.awaitTurn(ctx)
	}
}

// awaitTurn waits for idlePause. With plans, something to report or to hear ends the wait after exchangePause.
func (x *countReporter) awaitTurn(ctx context.Context) {
	idle := time.NewTimer(idlePause)
	defer idle.Stop()
	if x.hasPlans {
		sleepFor(ctx, exchangePause)
	}
	if x.hasNews {
		return
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-idle.C:
			return
		case <-x.g.ledger.wake:
			if x.findPlans() {
				return
			}
		}
	}
}

// findPlans reports whether any API offers a plan.
func (x *countReporter) findPlans() bool {
	if table := x.g.view.Load().keys.table; !table.HasSameAPIs(x.table) {
		x.table = table
		x.hasPlans = false
		table.EachAPI(func(a *match.API) bool {
			x.hasPlans = x.hasPlans || len(a.Plans.Offered) > 0
			return !x.hasPlans
		})
	}
	return x.hasPlans
}

// noteResult makes the gateway take only its share while it is cut off.
func (x *countReporter) noteResult(began time.Time, err error) {
	share := int64(1)
	switch {
	case err == nil:
		x.failingSince = time.Time{}
	case x.failingSince.IsZero():
		x.failingSince = began
	}
	if err != nil && x.g.cfg.Clock.Now().Sub(x.failingSince) >= cutOffAfter {
		share = x.gateways
	}
	if was := x.g.ledger.share.Swap(share); share > was && x.hasPlans {
		x.g.cfg.Logger.Warn("counts cannot be exchanged, so this gateway admits only its share of each limit", "gateways", share, "error", err)
	}
}

// noteBacklog lets the gateway's polls say that it has fallen behind, and keeps its counts on disk meanwhile.
func (x *countReporter) noteBacklog(began time.Time, more bool, err error) {
	since := &x.g.client.unreportedSince
	switch {
	case err != nil:
		since.CompareAndSwap(0, began.Add(-2*idlePause).Unix())
		x.saveSoon()
	case !more && len(x.earlier) == 0 && x.findUnreceived() == nil:
		since.Store(0)
	}
}

// sendEarlier takes one step to have the oldest of the earlier starts' reports logged. It first asks what the leader has, so that a
// report is sent, and begins to age, only when somebody answers.
func (x *countReporter) sendEarlier(ctx context.Context) (more bool, err error) {
	q, now := x.earlier[0], x.g.cfg.Clock.Now()
	q.dropExpired(now)
	cluster := x.g.clusterID()
	if cluster == "" {
		return false, errors.New("the cluster is not known yet")
	}
	if cluster != x.file.cluster {
		x.g.cfg.Logger.Warn("the saved counts are dropped, since they are from another cluster")
		x.earlier = nil
		return true, nil
	}

	next := q.findUnreceived()
	if x.hasFailed {
		next = nil
	} else if next != nil && next.MadeAt.IsZero() {
		next.MadeAt = now.Add(-wire.MaxReportAge) // too old to count against a rate
	}
	answer, _, err := x.g.sendCounts(ctx, func(now time.Time) *wire.CountReport {
		request := q.buildRequest(next, now)
		request.Flush = q.findUnreceived() == nil
		return request
	})
	if err != nil {
		return false, err
	}

	more = x.hasFailed || answer.Received != q.received
	q.received = answer.Received
	if q.dropHeld(func(r heldReport) bool { return r.Number <= answer.Logged }); len(q.Held) == 0 {
		x.earlier = x.earlier[1:]
		more = true
	}
	return more, nil
}

// exchange sends the first report that the leader lacks, which may be a new one, or only asks. more means that the next exchange
// should follow at once.
func (x *countReporter) exchange(ctx context.Context) (more bool, err error) {
	if len(x.earlier) > 0 {
		more, err = x.sendEarlier(ctx)
		x.hasFailed = err != nil
		return more, err
	}

	now := x.g.cfg.Clock.Now()
	x.dropExpired(now)
	unreported := x.hasFailed // a report would grow too old in a long outage, so the meters keep their counts
	if x.findUnreceived() == nil && !x.hasFailed {
		x.forgetSaved()
		unreported = x.makeReport(now)
	}

	answer, askedAt, err := x.g.sendCounts(ctx, func(now time.Time) *wire.CountReport {
		request := x.buildRequest(x.findUnreceived(), now)
		request.Cursor = x.cursor
		request.Flush = x.isStopping && (request.Number == 0 || request.Number == x.last)
		return request
	})
	x.hasNews = len(answer.Items) > 0
	if x.hasFailed = err != nil; x.hasFailed {
		return false, err
	}

	moved := answer.Received != x.received
	x.received = answer.Received
	x.gateways = int64(max(answer.Gateways, 1))
	x.dropHeld(func(r heldReport) bool {
		return r.Number <= answer.Logged || x.heldItems > maxHeldCounts && r.Number <= answer.Received
	})
	if x.findUnreceived() != nil { // the totals lack some of this gateway's own counts
		return moved, nil
	}

	if leader := leaderOf(x.cursor); leader != "" && leader != leaderOf(answer.Cursor) {
		x.g.ledger.leader.Add(1)
	}
	x.g.ledger.settle(x.g.view.Load().keys.table, x.awaiting, &answer, askedAt)
	x.awaiting = nil
	x.cursor = answer.Cursor
	return answer.More || unreported, nil
}

// leaderOf returns the part of a cursor that changes with the leader.
func leaderOf(cursor string) string {
	leader, _, _ := strings.Cut(cursor, ".")
	return leader
}

// sendCounts posts a request to the first of two nodes that answers. The error is errUnavailable if one of them has no leader.
func (g *Gateway) sendCounts(ctx context.Context, build func(now time.Time) *wire.CountReport) (wire.Totals, time.Time, error) {
	failure := errors.New("no node is known")
	for _, node := range g.nodes.preferredURLs(2) {
		askedAt := g.cfg.Clock.Now()
		g.ledger.silentSince.CompareAndSwap(0, askedAt.UnixNano())
		answer, err := g.client.postCounts(ctx, node, build(askedAt))
		if err == nil {
			g.ledger.silentSince.Store(0)
			g.ledger.gateways.Store(int64(answer.Gateways))
			return answer, askedAt, nil
		}
		if !errors.Is(failure, errUnavailable) {
			failure = err
		}
	}
	return wire.Totals{}, time.Time{}, failure
}

// makeReport collects a new report if there is something to report. isFull means that it had no room for all.
func (x *countReporter) makeReport(now time.Time) (isFull bool) {
	waiting := x.g.ledger.countChanged()
	reports, from := x.g.ledger.collect(now)
	x.awaiting = append(x.awaiting, from...)
	for _, items := range reports {
		x.last++
		x.Held = append(x.Held, heldReport{x.last, now, items})
		x.heldItems += len(items)
	}
	return len(from) < waiting
}

// buildRequest returns the request that sends r, or that only asks if r is nil.
func (q *reportQueue) buildRequest(r *heldReport, now time.Time) *wire.CountReport {
	request := &wire.CountReport{Reporter: q.ID}
	if r != nil {
		request.Number = r.Number
		request.Oldest = q.Held[0].Number
		request.Items = r.Items
		request.AgeMS = min(max(now.Sub(r.MadeAt), 0), wire.MaxReportAge).Milliseconds()
	}
	return request
}

func (q *reportQueue) findUnreceived() *heldReport {
	if i := slices.IndexFunc(q.Held, func(r heldReport) bool { return r.Number > q.received }); i >= 0 {
		return &q.Held[i]
	}
	return nil
}

// dropExpired forgets the reports of which the cluster may have forgotten that it has them.
func (q *reportQueue) dropExpired(now time.Time) {
	q.dropHeld(func(r heldReport) bool { return !r.MadeAt.IsZero() && now.Sub(r.MadeAt) > wire.RepeatFor })
}

// dropHeld forgets the oldest reports for as long as isDone holds.
func (q *reportQueue) dropHeld(isDone func(heldReport) bool) {
	n := 0
	for ; n < len(q.Held) && isDone(q.Held[n]); n++ {
		q.heldItems -= len(q.Held[n].Items)
	}
	q.Held = slices.Delete(q.Held, 0, n)
}

func (c *client) postCounts(ctx context.Context, node string, report *wire.CountReport) (answer wire.Totals, err error) {
	body, err := json.Marshal(report)
	if err != nil {
		return answer, err
	}

	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	resp, err := c.do(ctx, func() (*http.Request, error) {
		req, err := http.NewRequest(http.MethodPost, node+wire.CountsPath, bytes.NewReader(body))
		if err != nil {
			return nil, err
		}
		req.Header.Set("Content-Type", wire.TypeJSON)
		return req, nil
	})
	if err != nil {
		return answer, err
	}
	defer func() { _ = resp.Body.Close() }()

	if resp.StatusCode != http.StatusOK {
		return answer, statusError(resp)
	}
	if body, err = readBounded(resp.Body, wire.MaxDeltaBytes); err != nil {
		return answer, err
	}
	err = json.Unmarshal(body, &answer)
	return answer, err
}
