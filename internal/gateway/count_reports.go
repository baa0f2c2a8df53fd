package gateway

import (
	"bytes"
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
	g  *Gateway
	id string

	held      []heldReport // not logged yet, oldest first
	heldItems int
	last      uint64   // the number of the newest report
	received  uint64   // and of the last that the leader has
	awaiting  []*meter // of the newest report, until that is answered
	cursor    string
	gateways  int64

	hasNews    bool // the last answer had totals, so more may follow
	isStopping bool

	hasFailed    bool      // the last exchange
	failingSince time.Time // zero after a success
	sweptAt      time.Time

	table    *match.Table // for which hasPlans was found
	hasPlans bool
}

type heldReport struct {
	number uint64
	madeAt time.Time
	items  []wire.Count
}

// startCountReports exchanges counts until ctx ends. wait then sends the last reports.
func (g *Gateway) startCountReports(ctx context.Context) (wait func()) {
	x := &countReporter{g: g, id: rand.Text(), gateways: 1, sweptAt: g.cfg.Clock.Now()}
	var running sync.WaitGroup
	running.Go(func() { x.run(ctx) })
	running.Go(func() { g.askQuestions(ctx, x.id) })
	return func() {
		running.Wait()
		x.finish(context.WithoutCancel(ctx))
	}
}

// finish reports until the leader has logged everything, since nobody will be left to send it to the next one.
func (x *countReporter) finish(ctx context.Context) {
	x.isStopping = true
	ctx, cancel := context.WithTimeout(ctx, lastCountsLimit)
	defer cancel()
	unreachable := time.AfterFunc(lastReportLimit, cancel)
	defer unreachable.Stop()

	for len(x.held) > 0 || x.g.ledger.countChanged() > 0 {
		more, err := x.exchange(ctx)
		if err == nil || errors.Is(err, errUnavailable) { // the latter is an election
			unreachable.Stop()
		}
		if ctx.Err() != nil {
			x.g.cfg.Logger.Warn("this gateway stops before its last counts are logged, so they may be lost", "error", err)
			return
		}
		if !more && len(x.held) > 0 || err != nil {
			sleepFor(ctx, exchangePause)
		}
	}
}

func (x *countReporter) run(ctx context.Context) {
	for ctx.Err() == nil {
		if x.findPlans() || len(x.held) > 0 || x.g.ledger.countChanged() > 0 {
			began := x.g.cfg.Clock.Now()
			more, err := x.exchange(ctx)
			if x.noteResult(began, err); more {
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

// exchange sends the first report that the leader lacks, which may be a new one, or only asks. more means that the next exchange
// should follow at once.
func (x *countReporter) exchange(ctx context.Context) (more bool, err error) {
	now := x.g.cfg.Clock.Now()
	x.dropHeld(func(r heldReport) bool { return now.Sub(r.madeAt) > wire.MaxReportAge })
	unreported := x.hasFailed // a report would grow too old in a long outage, so the meters keep their counts
	if x.findUnreceived() == nil && !x.hasFailed {
		unreported = x.makeReport(now)
	}

	answer, askedAt, err := x.g.sendCounts(ctx, x.buildRequest)
	x.hasNews = len(answer.Items) > 0
	if x.hasFailed = err != nil; x.hasFailed {
		return false, err
	}

	moved := answer.Received != x.received
	x.received = answer.Received
	x.gateways = int64(max(answer.Gateways, 1))
	x.dropHeld(func(r heldReport) bool {
		return r.number <= answer.Logged || x.heldItems > maxHeldCounts && r.number <= answer.Received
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
		x.held = append(x.held, heldReport{x.last, now, items})
		x.heldItems += len(items)
	}
	return len(from) < waiting
}

func (x *countReporter) buildRequest(now time.Time) *wire.CountReport {
	request := &wire.CountReport{Reporter: x.id, Cursor: x.cursor}
	if r := x.findUnreceived(); r != nil {
		request.Number = r.number
		request.Oldest = x.held[0].number
		request.Items = r.items
		request.AgeMS = max(now.Sub(r.madeAt).Milliseconds(), 0)
	}
	request.Flush = x.isStopping && (request.Number == 0 || request.Number == x.last)
	return request
}

func (x *countReporter) findUnreceived() *heldReport {
	if i := slices.IndexFunc(x.held, func(r heldReport) bool { return r.number > x.received }); i >= 0 {
		return &x.held[i]
	}
	return nil
}

// dropHeld forgets the oldest reports for as long as isDone holds.
func (x *countReporter) dropHeld(isDone func(heldReport) bool) {
	n := 0
	for ; n < len(x.held) && isDone(x.held[n]); n++ {
		x.heldItems -= len(x.held[n].items)
	}
	x.held = slices.Delete(x.held, 0, n)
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
