package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/tools/proc"
)

const (
	// regionRoundTrip is the distance between the two regions.
	regionRoundTrip = 150 * time.Millisecond
	// regionsIssuer leads nowhere, so that no redirect can take a client from the far node to a nearer one.
	regionsIssuer = "http://127.0.0.1:1"
)

// twoRegions is a cluster with two voters at home and a third far away. All traffic on the cluster port passes
// through proxies. Gossip does not, but it carries only addresses and hints.
type twoRegions struct {
	threeNodes
	leader, far *proc.Node // the leader is the first one, at home
	farPID      atomic.Int64
	wan, lan    line
}

// clusterPorts counts the addresses that newClusterAddr has handed out.
var clusterPorts atomic.Int32

// newClusterAddr returns an address that stays free while its node restarts, because this process has a loopback
// address of its own.
func newClusterAddr() string {
	pid := os.Getpid()
	return fmt.Sprintf("127.%d.%d.%d:%d", 64+pid>>16, pid>>8&255, pid&255, 22000+clusterPorts.Add(1))
}

// startRegions starts the cluster. Its proxies run until ctx ends.
func (s *testbed) startRegions(ctx context.Context) (*twoRegions, error) {
	c, err := proc.NewCluster(s.o.bin, filepath.Join(s.dir, "regions"), 0, 0, 0)
	if err != nil {
		return nil, err
	}
	r := &twoRegions{threeNodes: threeNodes{s: s, name: "regions", c: c}, leader: c.Nodes[0], far: c.Nodes[2]}
	r.wan.delay = regionRoundTrip / 2
	s.cleanups = append(s.cleanups, func() {
		for _, n := range c.Nodes {
			if n.Proc != nil {
				n.Proc.Kill()
			}
		}
	})
	if err := r.configureNodes(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 3*readyTimeout)
	defer cancel()
	c.Nodes = c.Nodes[:2] // the proxies must know the far node's process before it joins
	if err := c.Run(ctx); err != nil {
		return nil, err
	}
	c.Nodes = append(c.Nodes, r.far)
	return r, errors.Join(r.trackNode(c.Nodes[0]), r.trackNode(c.Nodes[1]), r.joinFar(ctx))
}

// configureNodes gives each node a proxy, and those settings for regions that its build knows.
func (r *twoRegions) configureNodes(ctx context.Context) error {
	settings, err := exec.CommandContext(ctx, r.c.Bin, "config", "reference").Output()
	if err != nil {
		return err
	}
	r.c.Flags = []string{"--issuer", regionsIssuer}
	if containing(" wan")(settings) {
		r.c.Flags = append(r.c.Flags, "--timing", "wan")
	}
	for _, n := range r.c.Nodes {
		region, route := "home", r.routeToHome
		if n == r.far {
			region, route = "far", func(net.Conn) *line { return &r.wan }
		}
		addr := newClusterAddr()
		proxy, err := startProxy(ctx, addr, route)
		if err != nil {
			return err
		}
		n.Flags = []string{"--cluster-addr", addr, "--cluster-advertise-addr", proxy}
		if containing("--leader-regions")(settings) {
			n.Flags = append(n.Flags, "--region", region, "--leader-regions", "home")
		}
	}
	return nil
}

// routeToHome chooses the line for a connection to a node at home, by the process that has opened it.
func (r *twoRegions) routeToHome(conn net.Conn) *line {
	inode, err := proc.SocketInode(conn.RemoteAddr().(*net.TCPAddr).Port, conn.LocalAddr().(*net.TCPAddr).Port)
	switch {
	case err != nil: // the sender is gone
		return nil
	case proc.OwnsSocket(int(r.farPID.Load()), inode):
		return &r.wan
	}
	return &r.lan
}

func (r *twoRegions) joinFar(ctx context.Context) error {
	token, err := r.leader.JoinToken(ctx, "voter", "10m")
	if err != nil {
		return err
	}
	if err := r.startFar(ctx, "--join", r.leader.Base, "--join-token", token); err != nil {
		return err
	}
	return pollUntil(ctx, "the far node's vote", func() bool {
		members, _ := r.leader.ListMembers(ctx) // ask again after an error
		return slices.ContainsFunc(members, func(m proc.Member) bool { return m.ID == r.far.Name && m.Suffrage == "voter" })
	})
}

// startFar starts the far node and waits until it reports that it serves.
func (r *twoRegions) startFar(ctx context.Context, flags ...string) error {
	if err := r.c.LaunchNode(r.far, flags...); err != nil {
		return err
	}
	r.farPID.Store(int64(r.far.Proc.PID()))
	if err := r.trackNode(r.far); err != nil {
		return err
	}
	return r.c.AwaitNode(ctx, r.far)
}

// pollUntil waits until done returns true or ctx ends. It asks rarely enough not to load the nodes.
func pollUntil(ctx context.Context, what string, done func() bool) error {
	for !done() {
		if err := sleepContext(ctx, 100*time.Millisecond); err != nil {
			return fmt.Errorf("wait for %s: %w", what, err)
		}
	}
	return nil
}

// readApplied returns the index of the last entry that a node has applied. The node needs no leader to answer.
func readApplied(ctx context.Context, n *proc.Node) (float64, error) {
	const name = "keyraft_applied_index"
	all, err := scrapeMetrics(ctx, n)
	if err != nil {
		return 0, err
	}
	if all[name] == 0 {
		return 0, fmt.Errorf("%s reports no %s", n.Name, name)
	}
	return all[name], nil
}

// awaitEqualData waits until the far node has caught up, and checks that all nodes have the same data.
func (r *twoRegions) awaitEqualData(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 4*readyTimeout)
	defer cancel()
	want, err := readApplied(ctx, r.leader)
	if err != nil {
		return err
	}

	err = pollUntil(ctx, "the far node to catch up", func() bool {
		got, _ := readApplied(ctx, r.far) // ask again after an error
		return got >= want
	})
	if err != nil {
		return err
	}

	_, err = r.c.EqualChecksums(ctx)
	return err
}
