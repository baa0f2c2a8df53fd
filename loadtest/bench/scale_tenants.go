package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/tokens"
)

// clientsEach is how many clients each tenant has: ten thousand tenants have a million.
const clientsEach = 100

// pageRows is the page size of list requests.
const pageRows = 100

// sweepTenants returns a function that measures one tenant's JWT requests, lists and restarts on a node with
// n tenants. One tenant's costs should not grow with n.
func (s *testbed) sweepTenants(ctx context.Context) (func(context.Context, int) (loadgen.Metrics, error), error) {
	v, err := s.startNode(ctx, "tenants")
	if err != nil {
		return nil, err
	}

	count := 0
	var callers []filledClient // of the first tenant
	return func(ctx context.Context, n int) (loadgen.Metrics, error) {
		kept, err := s.addTenants(ctx, v, count, n)
		if err != nil {
			return nil, err
		}
		if count == 0 {
			callers = kept
		}
		count = n

		ready, cpu, err := s.timedRestart(ctx, v)
		if err != nil {
			return nil, err
		}
		f, err := s.measureTenants(ctx, v, callers, n)
		if err != nil {
			return nil, err
		}
		f["ready_ms"] = ready
		f["ready_cpu_ms"] = cpu
		return f, nil
	}, nil
}

// addTenants adds tenants with clients to a node, raising the tenant count from `have` to n. It returns the
// client credentials, which are the same in all the new tenants.
func (s *testbed) addTenants(ctx context.Context, v *runningServer, count, n int) (kept []filledClient, err error) {
	template, err := v.register(ctx, map[string]any{
		"access_token_signed_response_alg": "ES256", "token_endpoint_auth_method": "client_secret_post",
	})
	if err != nil {
		return nil, err
	}
	ring, err := v.readKeyring()
	if err != nil {
		return nil, err
	}
	return kept, s.fillState(ctx, v, func(view *state.View) (iter.Seq[command.Command], error) {
		var clients iter.Seq[command.Command]
		if clients, kept, err = clientsLike(view, ring, template.ID, 0, clientsEach, clientsEach); err != nil {
			return nil, err
		}
		var keys []*state.SigningKey
		for i := count; i < n; i++ {
			k, err := tokens.NewSigningKey(ring, tenantID(i), "ES256")
			if err != nil {
				return nil, err
			}
			keys = append(keys, k)
		}
		return tenantsLike(clients, keys), nil
	})
}

// measureTenants benchmarks a node with n tenants. It times a snapshot, token requests by the clients in
// `asking`, and the admin API's tenant and client lists.
func (s *testbed) measureTenants(ctx context.Context, v *runningServer, callers []filledClient, n int) (loadgen.Metrics, error) {
	saved, size, err := v.timeSnapshot(ctx)
	if err != nil {
		return nil, err
	}
	figures, err := s.measureCallers(ctx, v, "/t/"+tenantID(0)+tokenPath, callers)
	if err != nil {
		return nil, err
	}
	figures["snapshot_ms"], figures["snapshot_bytes"] = saved, size
	lists := map[string]string{"list_tenants_us": "/admin/v1/tenants", "list_clients_us": "/t/" + tenantID(n-1) + "/admin/v1/clients"}
	for name, path := range lists {
		if figures[name], err = v.timeListPages(ctx, path); err != nil {
			return nil, err
		}
	}
	return figures, nil
}

func tenantID(i int) string { return fmt.Sprintf("t%05d", i) }

// tenantsLike returns commands that create one tenant for each signing key in keys. Each tenant gets that key
// and a copy of every client that the commands in clients would create.
func tenantsLike(clients iter.Seq[command.Command], keys []*state.SigningKey) iter.Seq[command.Command] {
	return func(yield func(command.Command) bool) {
		var all []*state.Client
		for c := range clients {
			if put, ok := c.(*command.PutClient); ok {
				all = append(all, put.GetClient())
			}
		}
		for _, key := range keys {
			id := key.GetTenant()
			if !yield(&command.PutTenant{Tenant: &state.Tenant{Id: id, DisplayName: "Tenant " + id, Settings: &state.TenantSettings{}}}) {
				return
			}
			if !yield(&command.PutSigningKey{Key: key}) {
				return
			}
			for _, c := range all {
				own := proto.CloneOf(c)
				own.Tenant = id
				if !yield(&command.PutClient{Client: own}) {
					return
				}
			}
		}
	}
}

// timedRestart restarts a node and returns the elapsed time and CPU time until it is ready, in milliseconds.
func (s *testbed) timedRestart(ctx context.Context, v *runningServer) (ready, cpu float64, err error) {
	if code := v.proc.Terminate(stopTimeout); code != 0 {
		return 0, 0, fmt.Errorf("the node ended with %d; see %s", code, v.proc.ReadLog())
	}
	name := filepath.Base(v.ready.DataDir)
	begun := time.Now()
	again, err := s.startNode(ctx, name)
	if err != nil {
		return 0, 0, err
	}
	took := time.Since(begun)
	used, err := (&loadgen.Process{PID: again.proc.PID()}).CPUTime()
	*v = *again
	s.servers[name] = v
	return float64(took.Microseconds()) / 1000, float64(used.Microseconds()) / 1000, err
}

// timeSnapshot downloads a snapshot and returns the time in milliseconds and the size in bytes.
func (v *runningServer) timeSnapshot(ctx context.Context) (took, size float64, err error) {
	begun := time.Now()
	err = v.downloadSnapshot(ctx, func(r io.Reader) error {
		n, err := io.Copy(io.Discard, r)
		size = float64(n)
		return err
	})
	return float64(time.Since(begun).Microseconds()) / 1000, size, err
}

// timeListPages reads up to a hundred pages of a list and returns the median time per page in microseconds.
func (v *runningServer) timeListPages(ctx context.Context, path string) (float64, error) {
	var took []time.Duration
	api := v.adminAPI()
	for cursor := ""; len(took) < 100; {
		query := url.Values{"limit": {fmt.Sprint(pageRows)}}
		if cursor != "" {
			query.Set("cursor", cursor)
		}
		var page struct {
			Items []json.RawMessage `json:"items"`
			Next  string            `json:"next_cursor"`
		}
		begun := time.Now()
		if err := api.Call(ctx, http.MethodGet, path+"?"+query.Encode(), nil, &page); err != nil {
			return 0, err
		}
		took = append(took, time.Since(begun))
		if len(page.Items) == 0 {
			return 0, errors.New("an empty page of " + path)
		}
		if cursor = page.Next; cursor == "" && len(took) >= 10 {
			break
		}
	}
	slices.SortFunc(took, cmp.Compare[time.Duration])
	return float64(took[len(took)/2].Nanoseconds()) / 1000, nil
}
