package main

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	limitsRow    = "plan_limits"
	proxyPlanRow = "proxy_with_plan"

	planGateways = 5
)

func planComparisons() (out []comparison) {
	for _, figure := range []string{"quota_even", "quota_uneven", "rate_even", "rate_uneven"} {
		out = append(out, comparison{limitsRow + "_" + figure, limitsRow, figure, "× limit"})
	}
	return out
}

func (s *testbed) planSetups() []rowSetup {
	b := &planBed{threeNodes: &threeNodes{s: s, name: "plans"}}
	return []rowSetup{
		{proxyPlanRow, s.prepareMetered},
		{limitsRow, func(ctx context.Context) (runner, error) { return b.measureLimits, b.startAll(ctx) }},
	}
}

// prepareMetered adds an API with a plan to the proxy's node. The other rows of the proxy also run on a base without plans.
func (s *testbed) prepareMetered(ctx context.Context) (runner, error) {
	node, err := s.namedNode(ctx, "keyraft-proxy")
	if err != nil {
		return nil, err
	}
	if _, err := s.proxyGateway(ctx, node); err != nil {
		return nil, err
	}
	for _, op := range []admin.Operation{
		admin.CreatePlan(admin.PlanMembers{
			Name: "ample", Rate: admin.PlanRate{Limit: 1_000_000, Per: "second"}, Quota: admin.PlanAmount{Limit: 1e12, Per: "month"},
		}),
		admin.CreateAPI(admin.APIMembers{
			Name: "metered", Context: "/metered", Subscription: "open", Audience: proxiedOrigin + "/metered", Plans: []string{"ample"},
			Operations: []admin.APIOperation{{Path: "/", Scopes: []string{"notes"}}},
		}),
	} {
		if err := node.api.WriteAdmin(ctx, op, nil); err != nil {
			return nil, err
		}
	}
	return s.prepareProxied("/metered", nil)(ctx)
}

// planBed has five gateways of the Go SDK, spread over three nodes, and an API for each kind of limit.
type planBed struct {
	*threeNodes
	gateways []*core.Gateway
}

func (b *planBed) startAll(ctx context.Context) error {
	if err := b.start(ctx); err != nil {
		return err
	}

	for name, plan := range map[string]object{
		"quota": {"quota": object{"limit": 1000, "per": "month"}},
		"rate":  {"rate": object{"limit": 100, "per": "second"}},
	} {
		plan["name"] = name
		errPlan := b.c.Nodes[0].Write(ctx, "POST", "/admin/v1/plans", plan, nil)
		errAPI := b.c.Nodes[0].Write(ctx, "POST", "/admin/v1/apis", object{"name": name, "plans": []string{name}}, nil)
		if err := errors.Join(errPlan, errAPI); err != nil {
			return err
		}
	}

	credentials, err := b.register(ctx, planGateways)
	for i, c := range credentials {
		g, err := core.New(core.Config{
			Nodes: []string{b.c.Nodes[i%len(b.c.Nodes)].Base}, Audience: []string{"*"}, Logger: slog.New(slog.DiscardHandler),
			Credential: func(context.Context) (string, error) { return c.Credential, nil },
		})
		if err != nil {
			return err
		}

		running, stop := context.WithCancel(context.WithoutCancel(ctx))
		b.s.cleanups = append(b.s.cleanups, stop)
		go func() { _ = g.Run(running) }() // a gateway that has stopped refuses the calls, which fails the row
		b.gateways = append(b.gateways, g)
	}
	return err
}

// subscribe returns the request of a new client that has a subscription to an API.
func (b *planBed) subscribe(ctx context.Context, api string) (r core.Request, err error) {
	node := b.c.Nodes[0]
	client, err := node.CreateClient(ctx, jwtClient("partner-"+strings.ToLower(rand.Text()), "ES256"))
	if err != nil {
		return r, err
	}
	if err := node.Write(ctx, "POST", "/admin/v1/subscriptions", object{"api": api, "client_id": client.ID}, nil); err != nil {
		return r, err
	}
	r.API = api
	r.Token, err = node.IssueToken(ctx, client, "")
	return r, err
}

// awaitAdmission waits until all gateways would admit r, and counts nothing.
func (b *planBed) awaitAdmission(ctx context.Context, r core.Request) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	return proc.RetryUntil(ctx, "the gateways to know a subscription", func(ctx context.Context) (err error) {
		for _, g := range b.gateways {
			err = errors.Join(err, g.Recheck(ctx, r))
		}
		return err
	})
}

// offer is a steady stream of one subscriber's calls.
type offer struct {
	figure, api string
	perSecond   int
	long        time.Duration
	allowed     float64
	turns       []int // the gateways that get its calls, in turn
}

// measureLimits offers twice as many calls as each limit allows, and returns the admitted ones divided by the limit.
func (b *planBed) measureLimits(ctx context.Context) (loadgen.Metrics, error) {
	even, uneven := []int{0, 1, 2, 3, 4}, []int{0, 0, 1, 0, 0, 2, 0, 0, 1, 0, 0, 3, 0, 0, 1, 0, 0, 2, 0, 4}
	quotaPace, rateTime := 100, 30*time.Second
	if b.s.o.small {
		quotaPace, rateTime = 1000, 2*time.Second
	}
	quotaTime := 2000 * time.Second / time.Duration(quotaPace)
	offers := []offer{
		{"quota_even", "quota", quotaPace, quotaTime, 1000, even}, {"quota_uneven", "quota", quotaPace, quotaTime, 1000, uneven},
		{"rate_even", "rate", 200, rateTime, 100 * rateTime.Seconds(), even},
		{"rate_uneven", "rate", 200, rateTime, 100 * rateTime.Seconds(), uneven},
	}
	admitted, errs := make([]int, len(offers)), make([]error, len(offers))
	var all sync.WaitGroup
	for i, o := range offers {
		all.Go(func() { admitted[i], errs[i] = b.send(ctx, o) })
	}
	all.Wait()
	m := loadgen.Metrics{}
	for i, o := range offers {
		m[o.figure] = float64(admitted[i]) / o.allowed
	}
	return m, errors.Join(errs...)
}

func (b *planBed) send(ctx context.Context, o offer) (admitted int, err error) {
	r, err := b.subscribe(ctx, o.api)
	if err != nil {
		return 0, err
	}
	if err := b.awaitAdmission(ctx, r); err != nil {
		return 0, err
	}

	began := time.Now()
	for i := range o.perSecond * int(o.long.Seconds()) {
		time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / time.Duration(o.perSecond))))
		_, err := b.gateways[o.turns[i%len(o.turns)]].Validate(ctx, r)
		switch refusal, _ := errors.AsType[*core.Refusal](err); {
		case err == nil:
			admitted++
		case refusal == nil || refusal.Limit == nil:
			return admitted, err
		case ctx.Err() != nil:
			return admitted, ctx.Err()
		}
	}
	return admitted, nil
}
