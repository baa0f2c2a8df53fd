package main

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/tools/proc"
)

// tenantReadSetups returns the benchmarks that only read the large tenant.
func (s *testbed) tenantReadSetups() []rowSetup {
	return []rowSetup{
		{"large_tenant_waiting_requests", s.prepareAct(listAct("?state=requested", 0))},
		{"large_tenant_search_subscriptions", s.prepareAct(listAct("?search=Application+0", subscriptionsPerApp))},
		{"large_tenant_export", s.prepareExport},
	}
}

// listAct returns an act that reads all pages of a list of subscriptions, which must have count items.
func listAct(query string, count int) tenantAct {
	return tenantAct{prepare: func(ctx context.Context, t *largeTenant) (do, undo func() error, err error) {
		return func() error {
			items, err := proc.List[json.RawMessage](ctx, t.api, subscriptionsPath+query)
			if err != nil {
				return err
			}
			if len(items) != count {
				return fmt.Errorf("%s has %d subscriptions instead of %d", query, len(items), count)
			}
			return nil
		}, nil, nil
	}}
}

// prepareExport is the setup for `keyraft export`. Only the command's CPU time counts.
func (s *testbed) prepareExport(ctx context.Context) (runner, error) {
	t, err := s.largeTenant(ctx)
	return func(ctx context.Context) (loadgen.Metrics, error) {
		c, err := s.runCommand(ctx, t.runningServer, apiName(0), "export")
		return loadgen.Metrics{"cpu_us": float64(c.ownCPU.Microseconds())}, err
	}, err
}
