package main

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/tools/proc"
)

// Creating these clients and users also writes 60,000 audit rows.
const listedClients, listedUsers = 50_000, 10_000

func listedClient(n uint64) string { return fmt.Sprintf("service-%05d", n) }
func listedUser(n uint64) string   { return fmt.Sprintf("person-%05d", n) }

func (s *testbed) listSetups() []rowSetup {
	return []rowSetup{
		{"search_50000_clients", s.prepareSearch(admin.ListClients(nil).Path+"?search=", listedClients, listedClient)},
		{"search_10000_users", s.prepareSearch(admin.ListUsers(nil).Path+"?search=", listedUsers, listedUser)},
		{"audit_of_one_target", s.prepareSearch(admin.ListAudit(nil).Path+"?target=", listedClients, listedClient)},
	}
}

// listNode returns the node with many clients and users, and fills it on first use.
func (s *testbed) listNode(ctx context.Context) (*runningServer, error) {
	const name = "keyraft-lists"
	if v := s.servers[name]; v != nil {
		return v, nil
	}
	v, err := s.startNode(ctx, name)
	if err != nil {
		return nil, err
	}
	err = s.createMany(ctx, v, admin.ListClients(nil).Path, s.o.sized(listedClients), func(n uint64) (string, string) {
		id := listedClient(n)
		return id, fmt.Sprintf(`{"client_id":%q,"client_name":"Backend %d","grant_types":["client_credentials"],"scope":"read"}`, id, n)
	})
	if err != nil {
		return nil, err
	}
	err = s.createMany(ctx, v, admin.ListUsers(nil).Path, s.o.sized(listedUsers), func(n uint64) (string, string) {
		id := listedUser(n)
		return id, fmt.Sprintf(`{"username":%q,"email":"mail%d@example.com","name":"Alex Doe %d"}`, id, n, n)
	})
	if err != nil {
		return nil, err
	}
	return v, awaitIdle(ctx, 1500*time.Millisecond, v) // the job that indexes the audit log runs every second
}

// prepareSearch returns the setup for one administrator, who looks for another of count names each time.
func (s *testbed) prepareSearch(query string, count uint64, nameOf func(uint64) string) func(context.Context) (runner, error) {
	return func(ctx context.Context) (runner, error) {
		v, err := s.listNode(ctx)
		if err != nil {
			return nil, err
		}
		var done uint64
		searchFor := func(ctx context.Context, d time.Duration) error {
			const stride = 7919 // a prime, which spreads a few searches over all rows
			for end := time.Now().Add(d); ; {
				done++
				if err := findOnly(ctx, v.api, query, nameOf(done*stride%s.o.sized(count))); err != nil || time.Now().After(end) {
					return err
				}
			}
		}
		return func(ctx context.Context) (loadgen.Metrics, error) {
			before := done
			cpu, _, err := measureCPU(func() error { return searchFor(ctx, s.o.long) }, v.proc.PID())
			return loadgen.Metrics{"cpu_us": float64(cpu.Microseconds()) / float64(done-before)}, err
		}, searchFor(ctx, s.o.warmup)
	}
}

// findOnly reads all pages of a search for name. It fails unless they hold that one item.
func findOnly(ctx context.Context, api proc.API, query, name string) error {
	items, err := proc.List[json.RawMessage](ctx, api, query+name)
	if err != nil {
		return err
	}
	if len(items) != 1 || !containing(`"`+name+`"`)(items[0]) {
		return fmt.Errorf("%s%s: the %d items found are not just that one", query, name, len(items))
	}
	return nil
}
