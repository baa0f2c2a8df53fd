package main

import (
	"context"
	"fmt"
	"net/url"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	tokenExchange   = "urn:ietf:params:oauth:grant-type:token-exchange"
	accessTokenType = "urn:ietf:params:oauth:token-type:access_token"
	chainPassword   = "a long walk by the harbour"

	// A measurement gets one token for each such part of its time, and exchanges each once. With a token that the node has seen before,
	// it would measure the node's cache.
	timePerExchange = 500 * time.Microsecond
)

// exchangeChain is a user's app and three services, each of which passes her token on to the next. They have no hops, so that the
// builds from before those can be compared.
type exchangeChain struct {
	app      proc.Client
	services [3]proc.Client
}

func serviceAudience(n int) string { return fmt.Sprintf("https://service-%d.example", n) }

func createChain(ctx context.Context, api proc.API) (c exchangeChain, err error) {
	grants := object{"grant_types": []string{"password", "client_credentials", tokenExchange}}
	if err := api.Write(ctx, "PATCH", "/admin/v1/tenants/default", grants, nil); err != nil {
		return c, err
	}
	if err := api.Write(ctx, "POST", "/admin/v1/users", object{"username": "ann", "password": chainPassword}, nil); err != nil {
		return c, err
	}

	c.app, err = api.CreateClient(ctx, object{
		"client_id": "app", "grant_types": []string{"password"}, "skip_consent": true, "default_audience": serviceAudience(0),
	})
	for n := 0; n < len(c.services) && err == nil; n++ {
		next := []string{serviceAudience(n + 1)}
		c.services[n], err = api.CreateClient(ctx, object{
			"client_id": fmt.Sprint("service-", n), "grant_types": []string{"client_credentials", tokenExchange}, "skip_consent": true,
			"token_exchange_subjects": []string{serviceAudience(n)}, "resources": next, "token_exchange_audiences": next,
		})
	}
	return c, err
}

func newExchangeForm(n int, token string) url.Values {
	return url.Values{
		"grant_type": {tokenExchange}, "subject_token_type": {accessTokenType}, "subject_token": {token},
		"audience": {serviceAudience(n + 1)}, "scope": {"read"},
	}
}

// prepareSecondExchange signs the user in, and returns the request by which the second service gets a new token each time.
func (c exchangeChain) prepareSecondExchange(ctx context.Context, api proc.API) (loadgen.Request, error) {
	login := url.Values{"grant_type": {"password"}, "username": {"ann"}, "password": {chainPassword}, "scope": {"read"}}
	token, err := api.RequestToken(ctx, c.app, login)
	if err == nil {
		token, err = api.RequestToken(ctx, c.services[0], newExchangeForm(0, token))
	}
	return loadgen.Request{Path: tokenPath, Header: basicHeader(c.services[1]), Body: []byte(newExchangeForm(1, token).Encode())}, err
}

// prepareThirdExchange returns the setup for the third exchange of a chain, at the leader. signedAt has signed its subject tokens.
func (s *testbed) prepareThirdExchange(name string, signedAt targetRole) func(context.Context) (runner, error) {
	return func(ctx context.Context) (runner, error) {
		three := &threeNodes{s: s, name: name}
		if err := three.start(ctx); err != nil {
			return nil, err
		}
		chain, err := createChain(ctx, three.c.Nodes[0].API)
		if err != nil {
			return nil, err
		}
		if _, err := three.c.EqualChecksums(ctx); err != nil { // all nodes must know the clients
			return nil, err
		}

		// The hash of her password leaves much garbage, so she signs in only once.
		second, err := chain.prepareSecondExchange(ctx, three.c.Nodes[0].API)
		if err != nil {
			return nil, err
		}

		return func(ctx context.Context) (loadgen.Metrics, error) {
			nodes, err := three.orderNodes(ctx, atLeader)
			if err != nil {
				return nil, err
			}
			servers := three.serversOf(nodes...)
			if signedAt == atLeader {
				return s.measureThirdExchange(ctx, chain, second, servers[0], servers[0])
			}
			return s.measureThirdExchange(ctx, chain, second, servers[1], servers[0])
		}, nil
	}
}

func (s *testbed) measureThirdExchange(
	ctx context.Context, chain exchangeChain, second loadgen.Request, signer, v *runningServer,
) (loadgen.Metrics, error) {
	checker, err := newJWTChecker(ctx, v.api)
	if err != nil {
		return nil, err
	}

	count := uint64(s.o.long / timePerExchange)
	forms := make([][]byte, count)
	err = s.newTraffic(signer, func(n uint64) loadgen.Request {
		request := second
		request.Check = func(answer []byte) bool {
			forms[n] = []byte(newExchangeForm(2, accessTokenOf(answer)).Encode())
			return loadgen.HasToken(answer)
		}
		return request
	}).send(ctx, count)
	if err != nil {
		return nil, err
	}

	header, isForLast := basicHeader(chain.services[2]), checker.expect("aud", serviceAudience(3))
	third := s.newTraffic(v, func(n uint64) loadgen.Request {
		return loadgen.Request{Path: tokenPath, Header: header, Body: forms[n], Check: isForLast}
	})
	workers, err := third.NewWorkers(ctx, third.connections) // outside the measurement, as in the other benchmarks
	if err != nil {
		return nil, err
	}
	defer closeWorkers(workers)

	warmup := count / 4
	if err := third.sendBy(ctx, workers, warmup); err != nil {
		return nil, err
	}
	cpu, elapsed, err := measureCPU(func() error { return third.sendBy(ctx, workers, count-warmup) }, third.pid)
	measured := float64(count - warmup)
	return loadgen.Metrics{"cpu_us": float64(cpu.Microseconds()) / measured, "rate": measured / elapsed.Seconds()}, err
}
