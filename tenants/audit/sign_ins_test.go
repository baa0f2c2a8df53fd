package audit_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/test/testutil/faketime"
)

// TestSignInsCannotFloodTheLog checks that a flood of sign-ins costs a limited number of rows, that every
// sign-in is counted, and that the flood does not hide other users or tenants. It uses synctest's fake clock.
func TestSignInsCannotFloodTheLog(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		var mu sync.Mutex
		rows, signIns := map[string]int{}, 0
		events := audit.NewEvents(func(_ context.Context, c command.Command) (command.Result, error) {
			mu.Lock()
			defer mu.Unlock()
			batch := c.(*command.AppendAudit)
			if len(batch.GetRows()) > 100 {
				t.Errorf("the state machine would reject %d rows", len(batch.GetRows()))
			}

			for _, line := range batch.GetRows() {
				var row struct {
					Actor string
					Count int
				}
				json.Unmarshal(line, &row)
				rows[batch.GetTenant()]++
				rows[batch.GetTenant()+" "+row.Actor]++
				signIns += max(row.Count, 1)
			}
			return command.Result{}, nil
		}, slog.New(slog.DiscardHandler))

		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { events.Run(ctx) })
		signIn := func(tenant, name string) {
			events.QueueSignIn(audit.SignInOf(&state.User{Tenant: tenant, Id: name, Username: name}, "192.0.2.7", "password"))
		}

		for range 1000 {
			signIn("acme", "script")
		}
		signIn("acme", "alice")
		for i := range 6000 { // ten minutes of many users
			signIn("acme", fmt.Sprint(i))
			if i > 1000 {
				<-time.After(120 * time.Millisecond)
			}
		}

		signIn("globex", "bob")
		<-time.After(time.Hour)
		signIn("acme", "carol")
		<-time.After(3 * time.Second)

		stop()
		running.Wait()

		assert.LessOrEqual(t, rows["acme"], 601+11)
		assert.Equal(t, 20, rows["acme user script"])
		assert.Equal(t, 7003, signIns)
		for _, who := range []string{"acme user alice", "globex user bob", "acme user carol"} {
			assert.Equal(t, 1, rows[who], who)
		}
	})
}
