package server

import (
	"context"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/limit/window"
	"github.com/keyraft/keyraft/tenants/audit"
)

// newRefusalReporter returns a function that writes to the audit log why a client with the right secret
// or key was refused. Such a client tends to retry for ever, so each cause is reported once an hour.
func (s *Services) newRefusalReporter() func(context.Context, *state.Client, string) {
	reports := &window.Window{Duration: time.Hour}
	return func(ctx context.Context, client *state.Client, cause string) {
		if reports.Add(s.cfg.Now(), client.GetTenant(), client.GetId()+" "+cause) != 1 {
			return
		}
		s.Events.Count(audit.Event{
			Tenant: client.GetTenant(), Actor: "client " + client.GetId(), Action: "refuse",
			Kind: "client authentication", Target: cause, Address: httpapi.ClientIPFrom(ctx),
		})
	}
}
