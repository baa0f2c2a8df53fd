package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/tools/proc"
)

// threeNodes is a cluster of three voting Raft nodes, each in its own process, on the same CPU core. All
// cluster benchmarks with default settings share one.
type threeNodes struct {
	s           *testbed
	name        string        // of the cluster's folder
	flags       []string      // of every node
	trust       *tls.Config   // of a client, if the flags turn TLS on
	c           *proc.Cluster // nil: not started yet
	opaque, jwt proc.Client
}

// start starts the nodes unless they are already running.
func (t *threeNodes) start(ctx context.Context) error {
	if t.c != nil {
		return nil
	}

	var err error
	if t.c, err = proc.NewCluster(t.s.o.bin, filepath.Join(t.s.dir, t.name), 0, 0, 0); err != nil {
		return err
	}
	t.c.Flags = t.flags
	if t.trust != nil {
		t.c.HTTP.Transport = &http.Transport{TLSClientConfig: t.trust.Clone()}
	}

	ctx, cancel := context.WithTimeout(ctx, 2*readyTimeout)
	defer cancel()
	err = t.c.Run(ctx)
	for _, n := range t.c.Nodes {
		if n.Proc != nil { // track started nodes for cleanup, even if others failed
			err = errors.Join(err, t.trackNode(n))
		}
	}
	if err != nil {
		return fmt.Errorf("start three nodes: %w", err)
	}

	if t.opaque, err = t.c.Nodes[0].CreateClient(ctx, opaqueClient("three")); err != nil {
		return err
	}
	t.jwt, err = t.c.Nodes[0].CreateClient(ctx, jwtClient("three-jwt", "ES256"))
	return err
}

// trackNode registers a node for cleanup and pins it to the servers' core.
func (t *threeNodes) trackNode(n *proc.Node) error {
	t.s.servers[t.name+"-"+n.Name] = &runningServer{proc: n.Proc, ready: n.Ready, api: n.API}
	return t.s.pinProcess(n.Proc.PID())
}

// serversOf returns the runningServer of each node.
func (t *threeNodes) serversOf(nodes ...*proc.Node) (out []*runningServer) {
	for _, n := range nodes {
		out = append(out, t.s.servers[t.name+"-"+n.Name])
	}
	return out
}

// awaitLeader waits until all nodes are healthy and agree on a leader. It returns the leader.
func (t *threeNodes) awaitLeader(ctx context.Context) (leader *proc.Node, err error) {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	err = proc.RetryUntil(ctx, "three nodes with one leader", func(ctx context.Context) error {
		leader = nil
		var id string
		for _, n := range t.c.Nodes {
			s, err := n.GetStatus(ctx)
			switch {
			case err != nil:
				return fmt.Errorf("%s: %w", n.Name, err)
			case !s.Healthy || s.LeaderID == "":
				return fmt.Errorf("%s is not healthy, or knows no leader", n.Name)
			case id != "" && id != s.LeaderID:
				return errors.New("the nodes report different leaders")
			}
			if id = s.LeaderID; s.NodeID == s.LeaderID {
				leader = n
			}
		}
		if leader == nil {
			return fmt.Errorf("the reported leader %s is not one of the nodes", id)
		}
		return nil
	})
	return leader, err
}

// targetRole selects whether a benchmark sends its requests to the leader or to a follower.
type targetRole bool

const (
	atLeader   targetRole = true
	atFollower targetRole = false
)

// orderNodes returns the nodes, starting with a node that has the given role.
func (t *threeNodes) orderNodes(ctx context.Context, first targetRole) ([]*proc.Node, error) {
	leader, err := t.awaitLeader(ctx)
	if err != nil {
		return nil, err
	}
	followers := t.c.NodesExcept(leader)
	if first == atLeader {
		return append([]*proc.Node{leader}, followers...), nil
	}
	return append(followers, leader), nil
}

// maxElections limits how often a benchmark is repeated because of a leader election.
const maxElections = 3

// retryOnElection runs a benchmark and repeats it if a Raft election happened meanwhile, until maxElections is
// reached. run receives all nodes; first selects whether nodes[0] is the leader or a follower. The number of
// elections is added to the returned metrics as "elections".
func (t *threeNodes) retryOnElection(
	ctx context.Context, first targetRole, run func(nodes []*proc.Node) (loadgen.Metrics, error),
) (loadgen.Metrics, error) {
	for elections := uint64(0); ; {
		nodes, err := t.orderNodes(ctx, first)
		if err != nil {
			return nil, err
		}
		before, err := nodes[0].GetStatus(ctx)
		if err != nil {
			return nil, err
		}

		f, runErr := run(nodes)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}

		if _, err := t.orderNodes(ctx, first); err != nil { // wait until they agree on a leader
			return nil, errors.Join(runErr, err)
		}
		after, err := nodes[0].GetStatus(ctx)
		if err != nil {
			return nil, errors.Join(runErr, err)
		}

		elections += after.Term - before.Term
		if after.Term == before.Term || elections >= maxElections {
			if runErr == nil {
				f["elections"] = float64(elections)
			}
			return f, runErr
		}
		fmt.Fprintf(os.Stderr, "bench: %d elections during the benchmark; repeating it\n", after.Term-before.Term)
	}
}

// measureLoad runs the benchmark load l against one node and reports the total CPU time of all three nodes.
// `first` selects whether the leader or a follower receives the requests.
func (t *threeNodes) measureLoad(ctx context.Context, l load, first targetRole) (loadgen.Metrics, error) {
	return t.retryOnElection(ctx, first, func(nodes []*proc.Node) (loadgen.Metrics, error) {
		l.server = t.serversOf(nodes[0])[0]
		l.others = t.serversOf(nodes[1:]...)
		return t.s.measureLoad(ctx, l)
	})
}
