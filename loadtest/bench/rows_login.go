package main

import (
	"context"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	benchRedirect = "https://app.example/cb"
	benchPassword = "a long phrase of the benchmark"
)

// loginMetrics defines the benchmark metrics for CPU time per authorization code flow and per refresh token
// rotation. Each is compared with the minimum cost of its HTTP requests and signatures.
func loginMetrics() []metricSpec {
	bound := func(requests, signatures float64) func(round) float64 {
		return func(r round) float64 { return requests*r["bare"]["cpu_us"] + signatures*r["sig_es256"]["cpu_us"] }
	}
	row := func(name, limit string, bound func(round) float64) metricSpec {
		return metricSpec{
			name: name, unit: "µs CPU", limit: limit, needs: []string{name, "bare", "sig_es256"},
			value: cpuMetric(name), bound: bound, less: true,
		}
	}
	return []metricSpec{
		row("code_login", "2 bare + 2 sig", bound(2, 2)),
		row("refresh_rotate", "bare + 2 sig", bound(1, 2)),
	}
}

func (s *testbed) loginSetups() []rowSetup {
	return []rowSetup{{"code_login", s.prepareLogin("code_login", false)}, {"refresh_rotate", s.prepareLogin("refresh_rotate", true)}}
}

// prepareLogin returns the setup function for a benchmark of logins or, if refresh is true, token refreshes.
// It uses a separate node, so that the stored refresh tokens do not affect other benchmarks.
func (s *testbed) prepareLogin(client string, refresh bool) func(context.Context) (runner, error) {
	return func(ctx context.Context) (runner, error) {
		v, err := s.namedNode(ctx, "keyraft-login")
		if err != nil {
			return nil, err
		}
		login, err := newLogin(ctx, v.api, client)
		login.Refresh = refresh
		return func(ctx context.Context) (loadgen.Metrics, error) {
			workers, err := login.NewWorkers(ctx, s.o.connections)
			if err != nil {
				return nil, err
			}
			r, err := requireSuccess(loadgen.Run(ctx, loadgen.Load{
				Ops: []string{client}, Workers: workers, Warmup: s.o.warmup, Duration: s.o.long, Server: load{server: v}.serverProcess(),
			}))
			if err != nil {
				return nil, err
			}
			return r.ToMetrics(), nil
		}, err
	}
}

// newLogin creates a user and a confidential client of that user.
func newLogin(ctx context.Context, api proc.API, name string) (loadgen.Login, error) {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	if err := api.WriteAdmin(ctx, admin.CreateUser(admin.UserProfile{Username: name, Password: benchPassword}), nil); err != nil {
		return loadgen.Login{}, err
	}
	c, err := api.CreateClient(ctx, map[string]any{
		"client_id": name + "-app", "grant_types": []string{"authorization_code", "refresh_token"}, "response_types": []string{"code"},
		"redirect_uris": []string{benchRedirect}, "scope": "openid", "skip_consent": true,
		"id_token_signed_response_alg": "ES256", "access_token_signed_response_alg": "ES256",
	})
	return loadgen.Login{
		Server: api.Base, Client: loadgen.Credentials{ID: c.ID, Secret: c.Secret}, Redirect: benchRedirect, Scope: "openid",
		Username: name, Password: benchPassword,
	}, err
}
