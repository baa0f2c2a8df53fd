package main

import (
	"context"
	"errors"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	benchRedirect  = "https://app.example/cb"
	benchPassword  = "a long phrase of the benchmark"
	loneRefreshRow = "refresh_lone_3voters"
)

func (s *testbed) loginSetups() []rowSetup {
	return []rowSetup{
		{"code_login", s.prepareLogin("code_login", false)}, {"refresh_rotate", s.prepareLogin("refresh_rotate", true)},
		{providerLoginRow, s.prepareProviderLogin},
	}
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
			return measureLogins(ctx, s.o, login, load{server: v}.serverProcess())
		}, err
	}
}

// measureLogins runs logins or refreshes once, and returns their cost at the server.
func measureLogins(ctx context.Context, o options, login loadgen.Login, server *loadgen.Process) (loadgen.Metrics, error) {
	if o.small { // many logins share the CPU, so that none would end within a short measurement
		o.connections = min(o.connections, 2)
	}
	workers, err := login.NewWorkers(ctx, o.connections)
	if err != nil {
		return nil, err
	}
	r, err := requireSuccess(loadgen.Run(ctx, loadgen.Load{
		Ops: []string{"login"}, Workers: workers, Warmup: o.warmup, Duration: o.long, Server: server,
	}))
	if err != nil {
		return nil, err
	}
	return r.ToMetrics(), nil
}

// prepareLoneRefresh prepares one client that refreshes again and again at the leader of three nodes.
func (t *threeNodes) prepareLoneRefresh(ctx context.Context) (runner, error) {
	if err := t.start(ctx); err != nil {
		return nil, err
	}
	login, err := newLogin(ctx, t.c.Nodes[0].API, "lone")
	login.Refresh = true
	return func(ctx context.Context) (loadgen.Metrics, error) {
		return t.retryOnElection(ctx, atLeader, func(nodes []*proc.Node) (loadgen.Metrics, error) {
			login.Server = nodes[0].Base
			workers, err := login.NewWorkers(ctx, 1)
			if err != nil {
				return nil, err
			}
			servers := load{server: t.serversOf(nodes[0])[0], others: t.serversOf(nodes[1:]...)}.serverProcess()
			before, errBefore := nodes[0].GetStatus(ctx)
			refreshes := loadgen.Load{Ops: []string{"refresh"}, Workers: workers, Duration: t.s.o.long, Server: servers}
			r, err := requireSuccess(loadgen.Run(ctx, refreshes))
			after, errAfter := nodes[0].GetStatus(ctx)
			if err := errors.Join(errBefore, err, errAfter); err != nil {
				return nil, err
			}
			f := r.ToMetrics()
			f["entries"] = float64(after.AppliedIndex-before.AppliedIndex) / float64(r.OK())
			return f, nil
		})
	}, err
}

// newLogin creates a user, and a confidential client with the default algorithms.
func newLogin(ctx context.Context, api proc.API, name string) (loadgen.Login, error) {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	if err := api.WriteAdmin(ctx, admin.CreateUser(admin.UserProfile{Username: name, Password: benchPassword}), nil); err != nil {
		return loadgen.Login{}, err
	}
	c, err := api.CreateClient(ctx, map[string]any{
		"client_id": name + "-app", "grant_types": []string{"authorization_code", "refresh_token"}, "response_types": []string{"code"},
		"redirect_uris": []string{benchRedirect}, "scope": "openid", "skip_consent": true,
	})
	return loadgen.Login{
		Server: api.Base, Client: loadgen.Credentials{ID: c.ID, Secret: c.Secret}, Redirect: benchRedirect, Scope: "openid",
		Username: name, Password: benchPassword,
	}, err
}
