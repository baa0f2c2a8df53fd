package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	treeBranches = 10 // tokens that are exchanged from the root token
	treeAudience = "bench-tree"
)

// treeStops measures how long the stop of a tree of delegated tokens takes to reach the gateways.
//
// The time is measured as for propagation_p99: from the request until a simulated gateway has the event. One more
// gateway is a real one. It must accept every token before the stop, and refuse every token after it.
type treeStops struct {
	*threeNodes
	agents         [3]proc.Client // one for each level of a tree
	gateways       []proc.GatewayCredential
	witness        proc.GatewayCredential
	trees, perTree int
}

// prepareTreeStops prepares the benchmark in which trees of 1,000 tokens are stopped at 20 gateways.
func (t *threeNodes) prepareTreeStops(ctx context.Context) (runner, error) {
	b := &treeStops{threeNodes: t, trees: 20, perTree: 1000}
	gateways := 20
	if t.s.o.small {
		b.trees = 2
		b.perTree = 50
		gateways = 5
	}

	if err := t.start(ctx); err != nil {
		return nil, err
	}
	all, err := t.register(ctx, gateways+1)
	if err != nil {
		return nil, err
	}
	b.witness = all[0]
	b.gateways = all[1:]

	api, owner := t.c.Nodes[0].API, "owner-"+rand.Text()
	if err := api.WriteAdmin(ctx, admin.CreateUser(admin.UserProfile{Username: owner}), nil); err != nil {
		return nil, fmt.Errorf("create the owner of the agents: %w", err)
	}
	for i := range b.agents {
		err := api.WriteAdmin(ctx, admin.CreateAgent(admin.AgentRequest{
			Name: fmt.Sprint("level ", i), Owner: owner, Purpose: "benchmark", ExpiresAt: time.Now().AddDate(0, 0, 7).Unix(),
			DefaultAudience: treeAudience, TokenExchangeSubjects: []string{treeAudience},
		}), &b.agents[i])
		if err != nil {
			return nil, fmt.Errorf("create an agent: %w", err)
		}
	}

	return func(ctx context.Context) (loadgen.Metrics, error) {
		return t.retryOnElection(ctx, atFollower, func(nodes []*proc.Node) (loadgen.Metrics, error) { return b.measure(ctx, nodes) })
	}, nil
}

// measure builds and stops the trees one after the other. nodes[0] gets the stops.
func (b *treeStops) measure(ctx context.Context, nodes []*proc.Node) (m loadgen.Metrics, err error) {
	witness, err := core.New(core.Config{
		Nodes: []string{nodes[1].Base}, Audience: []string{treeAudience},
		Credential: func(context.Context) (string, error) { return b.witness.Credential, nil },
	})
	if err != nil {
		return nil, err
	}

	running, stop := context.WithCancel(ctx)
	var ended sync.WaitGroup
	ended.Go(func() { _ = witness.Run(running) }) // a failure shows as wrong decisions below
	defer ended.Wait()
	defer stop()

	fl, err := b.startFleet(ctx, b.gateways)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, fl.stopPollers()) }()

	log := &revocations{sent: map[uint64]time.Time{}}
	for range b.trees {
		tree, err := b.buildTree(ctx, nodes)
		if err != nil {
			return nil, err
		}
		if err := awaitDecision(ctx, witness, tree, ""); err != nil {
			return nil, err
		}

		var receipt proc.Receipt
		sent := time.Now()
		if err := nodes[0].WriteAdmin(ctx, admin.CreateStop(nil, admin.StopRequest{Token: tree[0]}), &receipt); err != nil {
			return nil, fmt.Errorf("stop a tree: %w", err)
		}
		log.sent[receipt.Seq] = sent
		if err := errors.Join(fl.awaitSeq(ctx, receipt.Seq), awaitDecision(ctx, witness, tree, core.Revoked)); err != nil {
			return nil, err
		}
	}

	if err := fl.stopPollers(); err != nil {
		return nil, err
	}
	took, err := fl.deliveryTimes(log)
	if err != nil {
		return nil, err
	}
	return loadgen.Metrics{"reach_p50_ms": toMillis(took[len(took)/2]), "reach_p99_ms": toMillis(took[len(took)*99/100])}, nil
}

// buildTree returns a root token, followed by the perTree tokens that agents exchanged from it on two levels. The
// nodes take turns.
func (b *treeStops) buildTree(ctx context.Context, nodes []*proc.Node) ([]string, error) {
	root, err := nodes[0].IssueToken(ctx, b.agents[0], "")
	if err != nil {
		return nil, fmt.Errorf("get the root token: %w", err)
	}
	tree := make([]string, 1+b.perTree)
	tree[0] = root
	var failed [treeBranches]error
	var built sync.WaitGroup
	for branch := range treeBranches {
		built.Go(func() {
			agent, from := b.agents[1], root
			for i := 1 + branch; i < len(tree) && failed[branch] == nil; i += treeBranches {
				tree[i], failed[branch] = nodes[i%len(nodes)].RequestToken(ctx, agent, url.Values{
					"grant_type": {string(oauth.GrantTokenExchange)}, "subject_token": {from}, "subject_token_type": {string(oauth.TypeAccessToken)},
				})
				agent = b.agents[2]
				from = tree[1+branch]
			}
		})
	}
	built.Wait()
	return tree, errors.Join(failed[:]...)
}

// awaitDecision waits until the gateway gives the reason want for the root of a tree. The gateway must then give
// the same reason for every other token at once. An empty reason means that it accepts the token.
func awaitDecision(ctx context.Context, g *core.Gateway, tree []string, want core.Reason) error {
	check := func(ctx context.Context, i int) error {
		var got core.Reason
		if _, err := g.Validate(ctx, core.Request{Token: tree[i]}); err != nil {
			got = core.ReasonOf(err)
		}
		if got != want {
			return fmt.Errorf("a gateway decides %q for token %d of a tree, not %q", got, i, want)
		}
		return nil
	}
	waiting, cancel := context.WithTimeout(ctx, deliveryTimeout)
	defer cancel()
	err := proc.RetryUntil(waiting, "a gateway's decision on the root token", func(ctx context.Context) error { return check(ctx, 0) })
	for i := 1; i < len(tree) && err == nil; i++ {
		err = check(ctx, i)
	}
	return err
}
