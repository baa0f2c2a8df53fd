package main

import (
	"context"
	"fmt"
	"time"

	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/tools/proc"
)

// disturbance is something that an operator or a machine does to a running cluster.
type disturbance struct {
	name string
	do   func(context.Context) error
}

// disturb goes through the disturbances again and again, one in each period.
func disturb(ctx context.Context, w *workload, period time.Duration) error {
	all := listDisturbances(w)
	return repeat(ctx, period, func(round int) error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience) // the run must not end with a node away
		defer cancel()
		d := all[round%len(all)]
		if err := d.do(ctx); err != nil {
			return fmt.Errorf("%s: %w", d.name, err)
		}
		w.counts.add(d.name)
		return nil
	})
}

func listDisturbances(w *workload) []disturbance {
	c := w.cluster
	write := func(op admin.Operation) func(context.Context) error {
		return func(ctx context.Context) error { return c.anyNode().WriteAdmin(ctx, op, nil) }
	}
	rotate := func(key string) disturbance {
		return disturbance{"rotations of a cluster key", write(admin.RotateClusterKey(key, admin.RotateClusterKeyJSONBody{}))}
	}

	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	killLeader := func(ctx context.Context) error {
		if err := c.makeLeader(ctx, n2.Name); err != nil {
			return err
		}
		return c.restartNode(ctx, n2, func() error {
			c.ExpectExit(n2.Proc)
			n2.Proc.Kill()
			return nil
		})
	}
	restartFollower := func(ctx context.Context) error {
		if err := c.makeLeader(ctx, n1.Name); err != nil {
			return err
		}
		return c.restartNode(ctx, n3, func() error { return c.StopProcess(n3.Name, n3.Proc) })
	}

	return []disturbance{
		{"kills of the leader", killLeader},
		{"rotations of a signing key", write(admin.RotateKey(nil, admin.RotateKeyRequest{}))},
		rotate("hash"),
		{"restarts of a gateway", func(ctx context.Context) error { return c.restartGateway(ctx, c.gateways[1]) }},
		rotate("tag"),
		{"rotations of a client's secret", w.rotateSecret},
		{"restarts of a follower", restartFollower},
		{"rotations of a signing key", write(admin.RotateKey(nil, admin.RotateKeyRequest{Alg: "RS256"}))},
		rotate("code"),
		{"rotations of the gossip keys", write(admin.RotateGossipKeys(admin.RotateGossipRequest{}))},
		rotate("ca"),
	}
}

func (c *cluster) makeLeader(ctx context.Context, name string) error {
	return proc.RetryUntil(ctx, name+" to lead", func(ctx context.Context) error {
		status, err := c.anyNode().GetStatus(ctx)
		if err != nil || status.LeaderID == name {
			return err
		}
		return c.anyNode().CallAdmin(ctx, admin.TransferLeader(admin.TransferRequest{ID: name}), nil)
	})
}
