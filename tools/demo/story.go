package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/tools/proc"
)

// runScenario runs all steps of the demo. It returns an error if a step does not behave as described.
func (c *cluster) runScenario(ctx context.Context) error {
	c.s.printTitle("Keyraft: three nodes and a gateway on this machine", "data and logs in "+c.Dir)
	c.s.printLine("     " + c.s.withStyle(bold, "The cluster"))
	for _, part := range []func(context.Context) error{c.Run, c.startGateway, c.showRevocation, c.showFailover} {
		if err := part(ctx); err != nil {
			return err
		}
	}
	c.s.printLine("")
	return nil
}

// showRevocation demonstrates that a token is issued, accepted, revoked and then refused.
func (c *cluster) showRevocation(ctx context.Context) error {
	leader, err := c.awaitLeader(ctx, c.Nodes)
	if err != nil {
		return err
	}
	rest := c.NodesExcept(leader)
	c.s.printSection("A token is issued, by any node")
	// The first request opens the connection, so only the second is timed.
	if _, err := rest[0].IssueToken(ctx, c.Client, "read"); err != nil {
		return fmt.Errorf("issue a token: %w", err)
	}
	begun := time.Now()
	token, err := rest[0].IssueToken(ctx, c.Client, "read")
	if err != nil {
		return fmt.Errorf("issue a token: %w", err)
	}
	c.s.printStep(rest[0].Name+", a follower, issues a JWT; nothing is written for it", formatDuration(time.Since(begun)))
	if err := c.expectVerdict(ctx, token, http.StatusNoContent, ""); err != nil {
		return err
	}
	v, err := c.front.Validate(ctx, token)
	if err != nil {
		return err
	}
	c.s.printStep("the gateway accepts it without calling a node", formatDuration(v.Elapsed))

	c.s.printSection("It is revoked, and every gateway refuses it")
	at := rest[1]
	begun = time.Now()
	first := c.firstRefusal(ctx, token, begun)
	r, err := at.RevokeTarget(ctx, map[string]any{"token": token}, 5*time.Second)
	if err != nil {
		return fmt.Errorf("revoke it at %s: %w", at.Name, err)
	}
	elapsed := time.Since(begun)
	if err := c.expectVerdict(ctx, token, http.StatusUnauthorized, "revoked"); err != nil {
		return fmt.Errorf("after its receipt %w", err)
	}
	if !r.Complete || len(r.Receipt) == 0 {
		return fmt.Errorf("the receipt is not complete: %+v", r)
	}
	refused := <-first
	if refused.err != nil {
		return refused.err
	}
	c.s.printStep(fmt.Sprintf("revoked at %s, a follower; %s, the leader, made it number %d", at.Name, leader.Name, r.Seq), "")
	c.s.printStep("the gateway refuses it from then on: 401 revoked", formatDuration(refused.after))
	for _, g := range r.Receipt {
		c.s.printStep("the gateway has confirmed: "+g.Gateway, formatDuration(time.Duration(g.MS*float64(time.Millisecond))))
	}
	c.s.printStep("the caller has its receipt", formatDuration(elapsed))
	for _, n := range c.Nodes {
		if active, err := n.IsActive(ctx, c.Client, token); err != nil || active {
			return fmt.Errorf("%s reports it as active: %v, %v", n.Name, active, err)
		}
	}
	c.s.printStep("all three nodes say: not active", "")
	return nil
}

type refusal struct {
	after time.Duration
	err   error
}

// firstRefusal polls the gateway until it rejects the token. The returned channel then receives the time
// elapsed since the given start time.
func (c *cluster) firstRefusal(ctx context.Context, token string, begun time.Time) <-chan refusal {
	out := make(chan refusal, 1)
	go func() {
		for {
			v, err := c.front.Validate(ctx, token)
			if err != nil || v.Status != http.StatusNoContent {
				out <- refusal{time.Since(begun), err}
				return
			}
		}
	}()
	return out
}

// expectVerdict returns an error unless the gateway responds to the token with the given status and reason.
func (c *cluster) expectVerdict(ctx context.Context, token string, status int, reason string) error {
	v, err := c.front.Validate(ctx, token)
	if err != nil {
		return err
	}
	if v.Status != status || v.Reason != reason {
		return fmt.Errorf("the gateway says %d %q, not %d %q", v.Status, v.Reason, status, reason)
	}
	return nil
}

// awaitLeader waits until one of the given nodes is the leader, and returns it.
func (c *cluster) awaitLeader(ctx context.Context, among []*proc.Node) (leader *proc.Node, err error) {
	err = proc.RetryUntil(ctx, "a leader", func(ctx context.Context) error {
		leader = nil
		for _, n := range among {
			if s, err := n.GetStatus(ctx); err == nil && s.State == "leader" && s.LeaderID == n.Name {
				leader = n
			}
		}
		if leader == nil {
			return errors.New("no node leads")
		}
		return nil
	})
	return leader, err
}

// showFailover kills the leader and demonstrates that the cluster keeps working.
func (c *cluster) showFailover(ctx context.Context) error {
	leader, err := c.awaitLeader(ctx, c.Nodes)
	if err != nil {
		return err
	}
	rest := c.NodesExcept(leader)
	revoked, err := rest[0].IssueToken(ctx, c.Client, "read")
	if err != nil {
		return err
	}
	if r, err := rest[0].RevokeTarget(ctx, map[string]any{"token": revoked}, 5*time.Second); err != nil || !r.Complete {
		return fmt.Errorf("revoke a token: %+v, %w", r, err)
	}

	c.s.printSection("The leader dies, and nobody notices")
	load := c.load(ctx, rest)
	c.ExpectExit(leader.Proc)
	leader.Proc.Kill()
	begun := time.Now()
	c.s.printFault("SIGKILL to " + leader.Name + ", the leader, while tokens are issued at the others")

	next, err := c.awaitLeader(ctx, rest)
	if err != nil {
		load.stopAndCount()
		return err
	}
	elected := time.Since(begun)
	client, err := next.CreateClient(ctx, map[string]any{"client_name": "made after the kill"})
	written := time.Since(begun)
	issued, failed := load.stopAndCount()
	if err != nil {
		return fmt.Errorf("write after the kill: %w", err)
	}
	if failed > 0 || issued == 0 {
		return fmt.Errorf("%d tokens were issued meanwhile and %d refused: %s", issued, failed, load.firstError())
	}

	c.s.printStep(fmt.Sprintf("%s and %s issued %d tokens meanwhile, none failed", rest[0].Name, rest[1].Name, issued), "")
	c.s.printStep(next.Name+" leads now", formatDuration(elected))
	c.s.printStep("writes are accepted again: client "+truncateID(client.ID), formatDuration(written))

	if err := c.expectVerdict(ctx, revoked, http.StatusUnauthorized, "revoked"); err != nil {
		return err
	}
	c.s.printStep("the gateway still refuses the revoked token", "")
	if err := c.revokeAgain(ctx, rest); err != nil {
		return err
	}
	return c.restartNode(ctx, leader)
}

// revokeAgain demonstrates that a revocation reaches the gateway while one node is down. rest holds the two
// nodes that are still running.
func (c *cluster) revokeAgain(ctx context.Context, rest []*proc.Node) error {
	token, err := rest[1].IssueToken(ctx, c.Client, "read")
	if err != nil {
		return err
	}
	if err := c.expectVerdict(ctx, token, http.StatusNoContent, ""); err != nil {
		return err
	}
	begun := time.Now()
	if r, err := rest[0].RevokeTarget(ctx, map[string]any{"token": token}, 5*time.Second); err != nil || !r.Complete {
		return fmt.Errorf("revoke a token with one node gone: %+v, %w", r, err)
	}
	if err := c.expectVerdict(ctx, token, http.StatusUnauthorized, "revoked"); err != nil {
		return err
	}
	c.s.printStep("a new revocation reaches the gateway, with its receipt", formatDuration(time.Since(begun)))
	return nil
}

// restartNode restarts the killed node from its data folder and compares the checksums of all nodes.
func (c *cluster) restartNode(ctx context.Context, n *proc.Node) error {
	begun := time.Now()
	if err := c.LaunchNode(n); err != nil {
		return err
	}
	if err := c.AwaitNode(ctx, n); err != nil {
		return err
	}
	sum, err := c.EqualChecksums(ctx)
	if err != nil {
		return err
	}
	c.s.printStep(n.Name+" is back on its data; all three have checksum "+truncateID(sum.Checksum), formatDuration(time.Since(begun)))
	return nil
}

func truncateID(text string) string {
	if len(text) > 12 {
		return text[:12] + "…"
	}
	return text
}

// load requests tokens continuously from several nodes and counts the results.
type load struct {
	stop           context.CancelFunc
	wg             sync.WaitGroup
	issued, failed atomic.Int64
	mu             sync.Mutex
	first          error
}

func (c *cluster) load(ctx context.Context, nodes []*proc.Node) *load {
	ctx, stop := context.WithCancel(ctx)
	l := &load{stop: stop}
	for _, n := range nodes {
		for range 2 {
			l.wg.Go(func() {
				for ctx.Err() == nil {
					_, err := n.IssueToken(ctx, c.Client, "read")
					switch {
					case err == nil:
						l.issued.Add(1)
					case ctx.Err() == nil:
						l.recordFailure(err)
					}
				}
			})
		}
	}
	return l
}

func (l *load) recordFailure(err error) {
	l.failed.Add(1)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.first == nil {
		l.first = err
	}
}

// stopAndCount stops the load and returns the numbers of issued tokens and failed requests.
func (l *load) stopAndCount() (issued, failed int64) {
	l.stop()
	l.wg.Wait()
	return l.issued.Load(), l.failed.Load()
}

// firstError returns the first request error, if any.
func (l *load) firstError() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.first
}

// printNextSteps prints commands that the user can try against the running cluster.
func (c *cluster) printNextSteps(s *screen) {
	s.printLine("  " + s.withStyle(bold, "It is yours now.") + " In another terminal:\n")
	at := c.Nodes[1].Base
	for _, command := range []string{
		"export KEYRAFT_ADDR=" + at + " KEYRAFT_TOKEN=" + c.Admin,
		"export KEYRAFT_CLIENT_ID=" + c.Client.ID + " KEYRAFT_CLIENT_SECRET=" + c.Client.Secret,
		"TOKEN=$(" + c.o.bin + " token issue)",
		"curl -i -H \"Authorization: Bearer $TOKEN\" " + c.front.Base + "/validate",
		c.o.bin + " token revoke \"$TOKEN\" --wait gateways",
		c.o.bin + " operator members",
		fmt.Sprintf("kill -9 %d   # %s; 'operator members' shows the leader", c.Nodes[2].Proc.PID(), c.Nodes[2].Name),
	} {
		s.printLine("    " + s.withStyle(cyan, command))
	}
	s.printLine("")
	for _, n := range c.Nodes {
		s.printNote(fmt.Sprintf("%-8s %s   log %s", n.Name, n.Base, c.LogPath(n.Name)))
	}
	s.printNote(fmt.Sprintf("%-8s %s   log %s", "gateway", c.front.Base, c.LogPath("gateway")))
	s.printLine("")
	s.printNote("Ctrl-C stops everything" + map[bool]string{false: " and removes " + c.Dir, true: ""}[c.o.keep])
}
