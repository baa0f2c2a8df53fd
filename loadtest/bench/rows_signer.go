package main

import (
	"context"
	"errors"
	"sync"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	rs256Row = "jwt_client_credentials_rs256"
	// inGoRow measures RS256 tokens of a node that has no OpenSSL.
	inGoRow = rs256Row + "_in_go"
	// besideRS256Row measures the latency of another tenant's requests while a flood asks for RS256 tokens.
	besideRS256Row  = "beside_rs256_flood"
	neighbourLogins = 20 // a second
	neighbourRate   = 50 // other requests a second
)

func (s *testbed) prepareRSAInGo(ctx context.Context) (runner, error) {
	v, err := s.startNode(ctx, "keyraft-in-go", "--keys-signer-program", "/missing")
	if err != nil {
		return nil, err
	}
	client, err := v.register(ctx, jwtClient("RS256", "RS256"))
	return func(ctx context.Context) (loadgen.Metrics, error) {
		return s.measureLoad(ctx, load{server: v, client: client, mix: loadgen.Mix{Issue: 1}})
	}, err
}

func (s *testbed) prepareBesideRS256(ctx context.Context) (runner, error) {
	v, err := s.startNode(ctx, "keyraft-flooded")
	if err != nil {
		return nil, err
	}
	if err := v.api.WriteAdmin(ctx, admin.CreateTenant(admin.TenantCreation{}).WithBody(map[string]any{"id": "flood"}), nil); err != nil {
		return nil, err
	}
	tenant := v.api
	tenant.Base += "/t/flood"
	flooder, err := tenant.CreateClient(ctx, map[string]any{
		"access_token_signed_response_alg": "RS256", "token_endpoint_auth_method": "client_secret_post", "scope": "",
	})
	if err != nil {
		return nil, err
	}
	login, err := newLogin(ctx, v.api, "neighbour")

	flood := load{server: v, client: flooder, token: "/t/flood/oauth2/token", mix: loadgen.Mix{Issue: 1}}
	return func(ctx context.Context) (loadgen.Metrics, error) {
		browsers, err := login.NewWorkers(ctx, 2) // before the flood, since each checks a password
		if err != nil {
			return nil, err
		}

		var errFlood, errToken, errRevoke, errLogin error
		var token, revoke, logins loadgen.Metrics
		var all sync.WaitGroup
		all.Go(func() { _, errFlood = s.measureLoad(ctx, flood) })
		all.Go(func() { token, errToken = s.measureNeighbour(ctx, v, v.client, loadgen.Mix{Issue: 1}) })
		all.Go(func() { revoke, errRevoke = s.measureNeighbour(ctx, v, v.client, loadgen.Mix{Revoke: 1}) })
		all.Go(func() { logins, errLogin = s.measureAtRate(ctx, []string{"login"}, browsers, neighbourLogins) })
		all.Wait()
		return loadgen.Metrics{
			"token_p50_us": token["p50_us"], "token_p99_us": token["p99_us"], "revoke_p50_us": revoke["p50_us"], "revoke_p99_us": revoke["p99_us"],
			"login_p50_us": logins["p50_us"], "login_p99_us": logins["p99_us"],
		}, errors.Join(errFlood, errToken, errRevoke, errLogin)
	}, err
}

// measureNeighbour sends neighbourRate requests a second.
func (s *testbed) measureNeighbour(ctx context.Context, v *runningServer, c proc.Client, mix loadgen.Mix) (loadgen.Metrics, error) {
	target := loadgen.Target{Servers: []string{v.ready.URL}, Client: loadgen.Credentials{ID: c.ID, Secret: c.Secret}}
	workers, err := target.NewWorkers(ctx, 4, mix, mix.Revoke*neighbourRate*int(1+(s.o.warmup+s.o.long).Seconds()))
	if err != nil {
		return nil, err
	}
	return s.measureAtRate(ctx, loadgen.OpNames("issue"), workers, neighbourRate)
}

func (s *testbed) measureAtRate(ctx context.Context, ops []string, workers []loadgen.Worker, rate float64) (loadgen.Metrics, error) {
	r, err := requireSuccess(loadgen.Run(ctx, loadgen.Load{Ops: ops, Workers: workers, Rate: rate, Warmup: s.o.warmup, Duration: s.o.long}))
	if err != nil {
		return nil, err
	}
	return r.ToMetrics(), nil
}
