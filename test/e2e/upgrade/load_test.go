package upgrade

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

// load sends JWT requests and writes to a cluster, and remembers what the cluster has acknowledged.
type load struct {
	t           *testing.T
	nodes       []*node
	jwt, opaque proc.Client
	turn        atomic.Uint64
	steps       []*atomic.Int64 // completed steps of each worker
	failures    atomic.Int64
	repeated    atomic.Int64 // writes that got a 503
	stop        func()

	paused   sync.RWMutex // each step holds the read lock
	gateways []proc.API   // change only while the load is paused

	// Each list has one writer, and is read after stop.
	clients, active, revoked []string
}

// startLoad starts the workers. They end with l.stop or with the test.
func startLoad(t *testing.T, nodes []*node, gateways []proc.API, c contents) *load {
	l := &load{t: t, nodes: nodes, gateways: gateways, jwt: c.Clients[""][0], opaque: c.Clients[""][1]}
	done := make(chan struct{})
	var workers sync.WaitGroup

	run := func(every time.Duration, step func(context.Context) error) {
		count := &atomic.Int64{}
		l.steps = append(l.steps, count)
		workers.Go(func() {
			for {
				select {
				case <-done:
					return
				case <-time.After(every):
				}

				l.paused.RLock()
				ctx, cancel := context.WithTimeout(context.Background(), patience)
				if err := step(ctx); err != nil && l.failures.Add(1) <= 10 {
					t.Errorf("under load, at %s: %v", time.Now().Format(time.StampMilli), err)
				}
				cancel()
				l.paused.RUnlock()
				count.Add(1)
			}
		})
	}

	run(20*time.Millisecond, l.useJWT)
	run(20*time.Millisecond, l.useJWT)
	run(100*time.Millisecond, l.createClient)
	run(100*time.Millisecond, l.issueAndRevoke)

	l.stop = sync.OnceFunc(func() {
		close(done)
		workers.Wait()
	})
	t.Cleanup(l.stop)
	return l
}

// balance sends one request as a load balancer does. It tries the next node only if the connection to a
// stopping node fails. It never repeats a request that has got a response.
func (l *load) balance(call func(proc.API) error) error {
	first := int(l.turn.Add(1))
	for i := range l.nodes {
		n := l.nodes[(first+i)%len(l.nodes)]
		if !n.rotation.TryRLock() {
			continue
		}
		err := call(n.API)
		hasStopped := err != nil && proc.StatusOf(err) == 0 && n.stopping.Load()
		n.rotation.RUnlock()
		if err == nil {
			return nil
		}
		if !hasStopped {
			return fmt.Errorf("%s: %w", n.name, err)
		}
	}
	return errors.New("no node takes requests")
}

// repeat is like balance, but repeats a request after a 503. A change of the leader may cause one for a write.
func (l *load) repeat(ctx context.Context, call func(proc.API) error) error {
	for {
		err := l.balance(call)
		if proc.StatusOf(err) != http.StatusServiceUnavailable || ctx.Err() != nil {
			return err
		}
		l.repeated.Add(1)
		<-time.After(50 * time.Millisecond)
	}
}

// useJWT gets a JWT and shows it to each gateway. No request may ever fail.
func (l *load) useJWT(ctx context.Context) error {
	var token string
	err := l.balance(func(a proc.API) (err error) {
		token, err = a.IssueToken(ctx, l.jwt, "")
		return err
	})
	if err != nil {
		return fmt.Errorf("a JWT request failed: %w", err)
	}
	for _, gateway := range l.gateways {
		if v, err := gateway.Validate(ctx, token); err != nil || v.Status != http.StatusNoContent {
			return fmt.Errorf("a gateway refuses a new JWT: %d %q %v", v.Status, v.Reason, err)
		}
	}
	return nil
}

func (l *load) createClient(ctx context.Context) error {
	id := fmt.Sprint("load-", len(l.clients))
	err := l.repeat(ctx, func(a proc.API) error {
		return a.CallWithKey(ctx, "POST", "/admin/v1/clients", id, object{"client_id": id, "grant_types": []string{"client_credentials"}}, nil)
	})
	if err != nil {
		return fmt.Errorf("create a client: %w", err)
	}
	l.clients = append(l.clients, id)
	return nil
}

// issueAndRevoke gets one opaque token to keep. It then revokes a JWT or an opaque token, in turns.
func (l *load) issueAndRevoke(ctx context.Context) error {
	owner := []proc.Client{l.jwt, l.opaque}[len(l.revoked)%2]
	var kept, revoked string
	var active bool
	for i, call := range []func(proc.API) error{
		func(a proc.API) (err error) { kept, err = a.IssueToken(ctx, l.opaque, ""); return err },
		func(a proc.API) (err error) { revoked, err = a.IssueToken(ctx, owner, ""); return err },
		func(a proc.API) error { return a.RevokeOwn(ctx, owner, revoked) },
		func(a proc.API) (err error) { active, err = a.IsActive(ctx, owner, revoked); return err },
	} {
		if err := l.repeat(ctx, call); err != nil {
			return fmt.Errorf("request %d of issuing and revoking: %w", i+1, err)
		}
	}
	l.active = append(l.active, kept)
	l.revoked = append(l.revoked, revoked)
	if active {
		return errors.New("a token is active after its revocation")
	}
	return nil
}

// awaitProgress waits until every worker has made further steps.
func (l *load) awaitProgress() {
	l.t.Helper()
	for _, count := range l.steps {
		goal := count.Load() + 5
		testwait.Until(l.t, "progress of the load", func() bool { return count.Load() >= goal })
	}
}

// pause runs do while no request is under way.
func (l *load) pause(do func()) {
	l.paused.Lock()
	defer l.paused.Unlock()
	do()
}

// checkNode verifies that a node has every write that was acknowledged. Call it after stop.
func (l *load) checkNode(n *node) {
	l.t.Helper()
	ids, err := n.ClientIDs(l.t.Context())
	require.NoError(l.t, err)
	for _, id := range l.clients {
		if !ids[id] {
			l.t.Errorf("%s has lost the client %s", n.name, id)
		}
	}
	s := n.site(l.t)
	isActive := func(token string) bool {
		return strings.Contains(s.Await(200, "POST", "/oauth2/introspect", "token="+token).Body, `"active":true`)
	}
	for i := range l.active {
		assert.True(l.t, isActive(l.active[i]), "%s, pair %d: the kept token is not active", n.name, i)
		assert.False(l.t, isActive(l.revoked[i]), "%s, pair %d: the revoked token is active", n.name, i)
	}
}

// checkGateway verifies that a gateway refuses every revoked token. Call it while the load is paused or stopped.
func (l *load) checkGateway(gateway proc.API) {
	l.t.Helper()
	for i, token := range l.revoked {
		await(l.t, fmt.Sprint("the refusal of revoked token ", i), func(ctx context.Context) error {
			if v, err := gateway.Validate(ctx, token); err != nil || v.Status != http.StatusUnauthorized {
				return fmt.Errorf("%d %q %v", v.Status, v.Reason, err)
			}
			return nil
		})
	}
}
