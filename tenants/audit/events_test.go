package audit_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/test/testutil/faketime"
)

// TestCountedEventsAreWrittenSoon checks that a crash loses only seconds of counted events, and that a flood
// causes no extra rows. It uses synctest's fake clock.
func TestCountedEventsAreWrittenSoon(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		var rows atomic.Int64
		var last atomic.Value
		events := audit.NewEvents(func(_ context.Context, c command.Command) (command.Result, error) {
			for _, row := range c.(*command.AppendAudit).GetRows() {
				rows.Add(1)
				last.Store(string(row))
			}
			return command.Result{}, nil
		}, slog.New(slog.DiscardHandler))

		ctx, stop := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { defer close(done); events.Run(ctx) }()

		after := func(d time.Duration) int64 {
			before := rows.Load()
			<-time.After(d)
			synctest.Wait()
			return rows.Load() - before
		}
		refused := func(address string) {
			events.Count(audit.Event{Tenant: "default", Action: "refuse", Kind: "login", Target: "alice", Address: address})
		}

		n := after(10 * time.Minute)
		assert.Zero(t, n, "nothing has happened, and %d rows tell of it", n)

		for range 5 { // a person who has forgotten a password
			refused("192.0.2.7")
			refused("192.0.2.7")
			n := after(3 * time.Second)
			assert.EqualValues(t, 1, n)
			assert.Contains(t, last.Load().(string), `"count":2`)
		}
		after(2 * time.Minute)

		for i := range 600 { // ten minutes of many addresses
			for j := range 30 {
				refused(fmt.Sprintf("192.0.%d.%d", i%250, j))
			}
			<-time.After(time.Second)
		}
		synctest.Wait()
		flood := rows.Load() - 5
		assert.GreaterOrEqual(t, flood, int64(100))
		assert.LessOrEqual(t, flood, int64(20+11*11))

		stop()
		<-done
	})
}
