package main

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/keyraft/keyraft/internal/loadgen"
)

// manyTenants and fewTenants are the tenant counts without and with -small. A tenant has 100 clients.
const manyTenants, fewTenants = 10_000, 50

func (o options) tenantCount() int {
	if o.small {
		return fewTenants
	}
	return manyTenants
}

// tenantMetrics returns the benchmark metrics for a server with many tenants. They compare its costs with
// those of a server with one tenant, and its time per list page with a fixed limit.
func tenantMetrics() []metricSpec {
	tenantCost := func(name, unit, metric string, floor float64) metricSpec {
		return costMetric(name, unit, "one tenant alone", floor, rowMetric("many_tenants", metric),
			rowMetric("one_tenant", metric), "one_tenant", "many_tenants")
	}
	page := func(name, metric string) metricSpec {
		return costMetric(name, "ms", "10 ms", 1, scaleMetric(0.001, rowMetric("many_tenants", metric)), constantMetric(10), "many_tenants")
	}
	return []metricSpec{
		tenantCost("jwt_10000_tenants", "µs CPU", "cpu_us", 0.8),
		page("list_10000_tenants", "list_tenants_us"),
		page("list_1m_clients", "list_clients_us"),
		tenantCost("start_ready_10000_tenants", "ms", "ready_ms", 0),
		tenantCost("snapshot_10000_tenants", "ms", "snapshot_ms", 0),
	}
}

func (s *testbed) tenantSetups() []rowSetup {
	return []rowSetup{{"one_tenant", s.prepareTenants("one_tenant", 1)}, {"many_tenants", s.prepareTenants("many_tenants", s.o.tenantCount())}}
}

// prepareTenants prepares a benchmark on a node with n tenants. The node runs only during this benchmark, so
// that it does not disturb the others.
func (s *testbed) prepareTenants(name string, n int) func(context.Context) (runner, error) {
	return func(ctx context.Context) (runner, error) {
		v, err := s.startNode(ctx, name)
		if err != nil {
			return nil, err
		}
		callers, err := s.addTenants(ctx, v, 0, n)
		if err != nil {
			return nil, fmt.Errorf("create %d tenants: %w", n, err)
		}
		if code := v.proc.Terminate(stopTimeout); code != 0 {
			return nil, fmt.Errorf("the node with %d tenants ended with %d: %s", n, code, v.proc.LogTail(5))
		}

		dir := filepath.Join(s.dir, name)
		return func(ctx context.Context) (loadgen.Metrics, error) {
			v, err := s.startInFolder(ctx, name, dir)
			if err != nil {
				return nil, err
			}
			defer v.proc.Terminate(stopTimeout)

			f, err := s.measureTenants(ctx, v, callers, n)
			if err != nil {
				return nil, err
			}
			f["ready_ms"] = float64(v.startup.Microseconds()) / 1000
			return f, nil
		}, nil
	}
}
