package proc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"
)

// stopTimeout is the time after which a process that does not shut down is killed.
const stopTimeout = time.Minute

// Cluster manages --dev nodes and related processes on loopback. Their data and logs are in one folder.
type Cluster struct {
	Bin, Dir string // Dir is absolute
	Nodes    []*Node
	HTTP     *http.Client
	Admin    string // admin token; known once the first node has run
	Client   Client // confidential, may do client_credentials
	// Flags are added to every start of every node.
	Flags []string
	// Step is called after each completed setup step, with its duration.
	Step func(text string, took time.Duration)
	// Died receives the name of each process that exits unexpectedly.
	Died chan string

	mu       sync.Mutex
	expected map[*Process]bool // processes that are expected to exit
}

// String describes the cluster without its credentials.
func (c *Cluster) String() string { return fmt.Sprintf("%d nodes in %s", len(c.Nodes), c.Dir) }

// Node is a cluster member. It stays the same across process restarts.
type Node struct {
	API
	Name  string
	Port  int      // API port; 0 before the first start if the preferred port is taken
	Flags []string // added to every start of this node
	Proc  *Process
	Ready Ready
}

// NewCluster prepares a cluster with one node per port, named n1, n2 and so on. It starts nothing. If a port
// is 0 or in use, the node picks a free port.
func NewCluster(bin, dir string, ports ...int) (*Cluster, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	c := &Cluster{
		Bin: bin, Dir: dir, HTTP: NewHTTP(), Step: func(string, time.Duration) {},
		Died: make(chan string, 8), expected: map[*Process]bool{},
	}
	if entries, err := os.ReadDir(dir); err == nil && len(entries) > 0 && !c.hasData() {
		return nil, fmt.Errorf("%s is not empty and contains no cluster of an earlier run; remove it, or name another folder with -data", dir)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	for i, port := range ports {
		n := &Node{Name: "n" + strconv.Itoa(i+1), Port: PortIfFree(port)}
		n.HTTP = c.HTTP
		c.Nodes = append(c.Nodes, n)
	}
	return c, nil
}

// hasData reports whether the folder contains a cluster from an earlier run.
func (c *Cluster) hasData() bool {
	_, err := os.Stat(filepath.Join(c.Dir, "n1", "node.json"))
	return err == nil
}

// PortIfFree returns port if it is unused, and 0 otherwise.
func PortIfFree(port int) int {
	l, err := net.Listen("tcp", LoopbackAddr(port))
	if err != nil {
		return 0
	}
	_ = l.Close()
	return port
}

// LoopbackAddr returns the address 127.0.0.1:port.
func LoopbackAddr(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// LogPath returns the path of the named process's log file.
func (c *Cluster) LogPath(name string) string { return filepath.Join(c.Dir, "log", name+".log") }

// Start runs the keyraft binary with args. name determines its log file.
func (c *Cluster) Start(name string, args ...string) (*Process, error) {
	// Clear variables that a developer's shell may have set.
	p, err := Start(Spec{Bin: c.Bin, Args: args, Log: c.LogPath(name), Env: []string{"KEYRAFT_ADDR=", "KEYRAFT_TOKEN="}})
	if err != nil {
		return nil, err
	}
	go func() {
		<-p.Done()
		c.mu.Lock()
		defer c.mu.Unlock()
		if !c.expected[p] {
			select {
			case c.Died <- name:
			default:
			}
		}
	}()
	return p, nil
}

// ExpectExit marks the exit of p as intended, so that it is not reported as a crash on the channel c.Died.
func (c *Cluster) ExpectExit(p *Process) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expected[p] = true
}

// LaunchNode starts a node's process with the extra flags. It does not wait until the node is ready.
func (c *Cluster) LaunchNode(n *Node, extra ...string) error {
	common := []string{"server", "--dev", "--node-id", n.Name, "--data-dir", filepath.Join(c.Dir, n.Name), "--api-addr", LoopbackAddr(n.Port)}
	args := slices.Concat(common, c.Flags, n.Flags, extra)
	var err error
	n.Proc, err = c.Start(n.Name, args...)
	return err
}

// AwaitNode waits until a node is ready and records its address and credentials.
func (c *Cluster) AwaitNode(ctx context.Context, n *Node) error {
	r, err := n.Proc.AwaitReady(ctx)
	if err != nil {
		return fmt.Errorf("%s: %w", n.Name, err)
	}
	_, port, err := net.SplitHostPort(r.APIAddr)
	if err != nil {
		return fmt.Errorf("%s names the address %q: %w", n.Name, r.APIAddr, err)
	}
	if n.Port, err = strconv.Atoi(port); err != nil {
		return err
	}
	n.Ready = r
	n.Base = r.URL
	if r.AdminToken != "" {
		c.Admin = r.AdminToken
		c.Client = Client{ID: r.ClientID, Secret: r.ClientSecret}
	}
	n.Token = c.Admin
	return nil
}

// Run bootstraps the first node, joins the other nodes and waits until all are voters. If the folder has data
// from an earlier run, it restarts that cluster.
func (c *Cluster) Run(ctx context.Context) error {
	if c.hasData() {
		return c.resumeNodes(ctx)
	}

	begun := time.Now()
	first := c.Nodes[0]
	if err := c.LaunchNode(first, "--bootstrap"); err != nil {
		return err
	}
	if err := c.AwaitNode(ctx, first); err != nil {
		return err
	}
	c.Step("n1 creates a cluster, "+first.Base, time.Since(begun))

	for _, n := range c.Nodes[1:] {
		begun = time.Now()
		if err := c.LaunchJoining(ctx, n, first); err != nil {
			return err
		}
		if err := c.AwaitNode(ctx, n); err != nil {
			return err
		}
		c.Step(n.Name+" joins with a single-use token, "+n.Base, time.Since(begun))
	}
	return c.awaitVoters(ctx, begun)
}

// LaunchJoining starts a new node that joins through a member, and will vote. It does not wait until the node is ready.
func (c *Cluster) LaunchJoining(ctx context.Context, n, member *Node) error {
	token, err := member.JoinToken(ctx, "voter", "10m")
	if err != nil {
		return fmt.Errorf("create a join token: %w", err)
	}
	return c.LaunchNode(n, "--join", member.Base, "--join-token", token)
}

func (c *Cluster) resumeNodes(ctx context.Context) error {
	begun := time.Now()
	for _, n := range c.Nodes {
		if err := c.LaunchNode(n); err != nil {
			return err
		}
	}
	for _, n := range c.Nodes {
		if err := c.AwaitNode(ctx, n); err != nil {
			return err
		}
	}
	for _, n := range c.Nodes {
		n.Token = c.Admin // some nodes were ready before the token was known
		c.Step(n.Name+" restarts with its data, "+n.Base, time.Since(begun))
	}
	return c.awaitVoters(ctx, begun)
}

func (c *Cluster) awaitVoters(ctx context.Context, begun time.Time) error {
	err := RetryUntil(ctx, fmt.Sprintf("%d voters", len(c.Nodes)), func(ctx context.Context) error {
		members, err := c.Nodes[0].ListMembers(ctx)
		if err != nil {
			return err
		}
		voters := 0
		for _, m := range members {
			if m.Suffrage == "voter" && m.State == "ready" {
				voters++
			}
		}
		if voters != len(c.Nodes) {
			return fmt.Errorf("%d of %d nodes vote", voters, len(c.Nodes))
		}
		return nil
	})
	if err != nil {
		return err
	}
	c.Step(fmt.Sprintf("all %d vote: any one may fail now", len(c.Nodes)), time.Since(begun))
	return nil
}

// EqualChecksums waits until all nodes have applied the same Raft entries, and returns the checksum of their
// databases. It fails if the checksums differ.
func (c *Cluster) EqualChecksums(ctx context.Context) (Checksum, error) {
	var apis []API
	for _, n := range c.Nodes {
		apis = append(apis, n.API)
	}
	return EqualChecksums(ctx, apis...)
}

// EqualChecksums waits until the nodes have applied the same Raft entries, and returns the checksum of their
// databases. It fails if the checksums differ (invariant I4).
func EqualChecksums(ctx context.Context, nodes ...API) (Checksum, error) {
	var sums []Checksum
	err := RetryUntil(ctx, "one applied index at all nodes", func(ctx context.Context) error {
		sums = sums[:0]
		for _, n := range nodes {
			s, err := n.GetChecksum(ctx)
			if err != nil {
				return fmt.Errorf("%s: %w", n, err)
			}
			if sums = append(sums, s); s.AppliedIndex != sums[0].AppliedIndex {
				return fmt.Errorf("%s is at %d, %s at %d", n, s.AppliedIndex, nodes[0], sums[0].AppliedIndex)
			}
		}
		return nil
	})
	if err != nil {
		return Checksum{}, err
	}
	for i, s := range sums {
		if s.Checksum == "" || s != sums[0] {
			return Checksum{}, fmt.Errorf("at index %d %s has checksum %q and %s has %q", s.AppliedIndex, nodes[i], s.Checksum, nodes[0], sums[0].Checksum)
		}
	}
	return sums[0], nil
}

// RetryUntil calls ok until ok returns nil or ctx ends. The timeout error is "timed out waiting for <what>".
func RetryUntil(ctx context.Context, what string, ok func(context.Context) error) error {
	for {
		try, cancel := context.WithTimeout(ctx, 5*time.Second)
		err := ok(try)
		cancel()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("timed out waiting for %s: %w", what, err)
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// StopProcess terminates p and waits for a clean exit. It does nothing if p is nil or has already exited.
func (c *Cluster) StopProcess(name string, p *Process) error {
	if p == nil {
		return nil
	}
	select {
	case <-p.Done():
		return nil // killed on purpose, or already reported on Died
	default:
	}
	c.ExpectExit(p)
	if code := p.Terminate(stopTimeout); code != 0 {
		return fmt.Errorf("%s ended with exit code %d; its log is %s", name, code, c.LogPath(name))
	}
	return nil
}

// Stop terminates all nodes in parallel.
func (c *Cluster) Stop() error {
	c.HTTP.CloseIdleConnections()
	results := make([]error, len(c.Nodes))
	var all sync.WaitGroup
	for i, n := range c.Nodes {
		all.Go(func() { results[i] = c.StopProcess(n.Name, n.Proc) })
	}
	all.Wait()
	return errors.Join(results...)
}

// LogTails returns the last log lines of each started node, for diagnosing failures.
func (c *Cluster) LogTails() string {
	var out string
	for _, n := range c.Nodes {
		if n.Proc != nil {
			out += n.Proc.TitledLogTail(n.Name)
		}
	}
	return out
}

// NodesExcept returns all nodes of the cluster but n, in order.
func (c *Cluster) NodesExcept(n *Node) []*Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(other *Node) bool { return other == n })
}
