package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	newHourRow    = "usage_new_hour"
	usageQueryRow = "usage_query"

	usageSubscribers = 3000
	// reportItems is how many items fit a report.
	reportItems = 200
	// historyTimeout limits each step of making the history, and each round.
	historyTimeout = 10 * time.Minute
)

// usageBed has a node with an API whose subscribers have two years of usage. It reports their calls as a gateway would.
type usageBed struct {
	s       *testbed
	node    *runningServer
	writer  proc.Client
	gateway proc.API
	holders []string
	round   int64  // of their counts
	number  uint64 // of the last report
	hour    int64  // the latest with calls
}

func usageComparisons() []comparison {
	return []comparison{
		{newHourRow, newHourRow, "longest_wait_ms", "ms"},
		{usageQueryRow + "_hours", usageQueryRow, "hour_us", "µs CPU"},
		{usageQueryRow + "_days", usageQueryRow, "day_us", "µs CPU"},
		{usageQueryRow + "_months", usageQueryRow, "month_us", "µs CPU"},
	}
}

func (s *testbed) usageSetups() []rowSetup {
	b := &usageBed{s: s}
	return []rowSetup{
		{newHourRow, func(ctx context.Context) (runner, error) { return b.measureNewHour, b.start(ctx) }},
		{usageQueryRow, func(ctx context.Context) (runner, error) { return b.measureQueries, b.start(ctx) }},
	}
}

func (b *usageBed) start(ctx context.Context) (err error) {
	if b.node != nil {
		return nil
	}
	if b.node, err = b.s.namedNode(ctx, "keyraft-usage"); err != nil {
		return err
	}
	if b.writer, err = b.node.register(ctx, opaqueClient("usage")); err != nil {
		return err
	}

	credential, err := b.node.api.RegisterGateway(ctx, "usage")
	if err != nil {
		return err
	}
	b.gateway = b.node.api
	b.gateway.Token = credential.Credential

	if err := b.subscribe(ctx); err != nil {
		return err
	}
	return b.reportHistory(ctx)
}

// subscribe creates the API and its subscribers.
func (b *usageBed) subscribe(ctx context.Context) error {
	api := b.node.api
	plan := object{"name": "ample", "quota": object{"limit": 1_000_000_000, "per": "month"}}
	if err := api.Write(ctx, "POST", "/admin/v1/plans", plan, nil); err != nil {
		return err
	}
	if err := api.Write(ctx, "POST", "/admin/v1/apis", object{"name": "billed", "plans": []string{"ample"}}, nil); err != nil {
		return err
	}

	b.holders = make([]string, b.s.o.sized(usageSubscribers))
	errs := make([]error, 32)
	var writers sync.WaitGroup
	for w := range errs {
		writers.Go(func() {
			for i := w; i < len(b.holders) && errs[w] == nil; i += len(errs) {
				b.holders[i], errs[w] = b.addSubscriber(ctx, i)
			}
		})
	}
	writers.Wait()
	return errors.Join(errs...)
}

func (b *usageBed) addSubscriber(ctx context.Context, i int) (holder string, err error) {
	client, err := b.node.api.CreateClient(ctx, jwtClient(fmt.Sprint("partner-", i), "ES256"))
	if err != nil {
		return "", err
	}
	return "0/" + client.ID, b.node.api.Write(ctx, "POST", "/admin/v1/subscriptions", object{"api": "billed", "client_id": client.ID}, nil)
}

// reportHistory gives each subscriber calls in all months, days and hours that are kept. It leaves the last hours to the rounds.
func (b *usageBed) reportHistory(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()

	now := time.Now().Unix()
	last := plans.Hour.Shift(now, -min(b.s.o.rounds, 24))
	var hours []int64
	for _, by := range []plans.Period{plans.Month, plans.Day, plans.Hour} {
		for ago := range by.Retention() {
			hours = append(hours, min(by.Shift(now, -ago), last))
		}
	}
	slices.Sort(hours)

	for _, hour := range slices.Compact(hours) {
		if err := b.reportHour(ctx, hour); err != nil {
			return err
		}
	}
	return b.awaitLogged(ctx)
}

// reportHour reports calls of every subscriber in one hour.
func (b *usageBed) reportHour(ctx context.Context, hour int64) error {
	b.hour = hour
	for holders := range slices.Chunk(b.holders, reportItems) {
		b.number++
		report := wire.CountReport{Reporter: "bench", Number: b.number, Oldest: 1}
		for _, holder := range holders {
			report.Items = append(report.Items, wire.Count{
				CountKey: wire.CountKey{Tenant: "default", API: "billed", Caller: holder}, Hour: hour,
				Figures: wire.Figures{Accepted: 1000, Refused: 3}, Plan: "ample", Round: b.round, Calls: 1000,
			})
		}

		var totals wire.Totals
		err := proc.RetryUntil(ctx, "the leader to take a report", func(ctx context.Context) error {
			return b.gateway.Call(ctx, "POST", wire.CountsPath, report, &totals)
		})
		if err != nil {
			return err
		}
		if totals.Received != b.number || len(totals.Items) == 0 {
			return fmt.Errorf("the leader has not counted report %d", b.number)
		}
		b.round = totals.Items[0].Round
	}
	return nil
}

func (b *usageBed) awaitLogged(ctx context.Context) error {
	return proc.RetryUntil(ctx, "the leader to log all reports", func(ctx context.Context) error {
		var totals wire.Totals
		if err := b.gateway.Call(ctx, "POST", wire.CountsPath, wire.CountReport{Reporter: "bench"}, &totals); err != nil {
			return err
		}
		if totals.Logged < b.number {
			return fmt.Errorf("it has logged %d of %d", totals.Logged, b.number)
		}
		return nil
	})
}

// measureNewHour lets all subscribers call in a new hour, and returns the longest wait of a write until that is logged.
func (b *usageBed) measureNewHour(ctx context.Context) (loadgen.Metrics, error) {
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()

	longest, err := b.node.measureLongestWait(ctx, b.writer, func() error {
		if err := b.reportHour(ctx, plans.Hour.End(b.hour)); err != nil {
			return err
		}
		return b.awaitLogged(ctx)
	})
	return loadgen.Metrics{"longest_wait_ms": longest}, err
}

// measureQueries returns the CPU time of a query for the API's usage, for each 1,000 subscribers.
func (b *usageBed) measureQueries(ctx context.Context) (loadgen.Metrics, error) {
	const repeats = 5
	m := loadgen.Metrics{}
	for _, by := range []string{"hour", "day", "month"} {
		cpu, _, err := measureCPU(func() error {
			for range repeats {
				if err := b.node.api.Call(ctx, "GET", "/admin/v1/apis/billed/usage?by="+by, nil, nil); err != nil {
					return err
				}
			}
			return nil
		}, b.node.proc.PID())
		if err != nil {
			return nil, err
		}
		m[by+"_us"] = float64(cpu.Microseconds()) / repeats * 1000 / float64(len(b.holders))
	}
	return m, nil
}
