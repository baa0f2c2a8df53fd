package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	writersEach   = 4                    // per node
	writePause    = 5 * time.Millisecond // between a writer's requests, for a steady rather than maximal load
	jwtRate       = 200                  // per second, across the surviving nodes
	resumeTimeout = 30 * time.Second
	jwtLongest    = 2 * resumeTimeout
)

// ack records a write request that the cluster confirmed as successful during a benchmark.
type ack struct {
	id          string
	begun, done time.Time
}

// writers is a background load that registers clients and records the acknowledged writes.
type writers struct {
	stop context.CancelFunc
	wg   sync.WaitGroup

	mu   sync.Mutex
	acks []ack
	news chan struct{} // closed and replaced on each acknowledgement
}

func (t *threeNodes) startWriters(ctx context.Context, nodes ...*proc.Node) *writers {
	ctx, stop := context.WithCancel(ctx)
	w := &writers{stop: stop, news: make(chan struct{})}
	for _, n := range nodes {
		for range writersEach {
			w.wg.Go(func() { w.run(ctx, n.API) })
		}
	}
	return w
}

// run registers clients until ctx is done. It does not retry failed writes.
func (w *writers) run(ctx context.Context, api proc.API) {
	pause := time.NewTicker(writePause)
	defer pause.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-pause.C:
		}
		a := ack{begun: time.Now()}
		var c proc.Client
		registration := admin.ClientRegistration{ClientName: "failover", GrantTypes: []string{"client_credentials"}}
		if err := api.CallAdmin(ctx, admin.CreateClient(registration), &c); err != nil {
			continue
		}
		a.id = c.ID
		a.done = time.Now()
		w.mu.Lock()
		w.acks = append(w.acks, a)
		close(w.news)
		w.news = make(chan struct{})
		w.mu.Unlock()
	}
}

// stopAndCollect stops the writers and returns the acknowledged writes.
func (w *writers) stopAndCollect() []ack {
	w.stop()
	w.wg.Wait()
	return w.acks
}

// awaitAcks waits until ok returns true for the writes acknowledged so far. After resumeTimeout it fails with
// the error "timed out waiting for <what>".
func (w *writers) awaitAcks(ctx context.Context, what string, ok func([]ack) bool) error {
	ctx, cancel := context.WithTimeout(ctx, resumeTimeout)
	defer cancel()
	for {
		w.mu.Lock()
		done, news := ok(w.acks), w.news
		w.mu.Unlock()
		if done {
			return nil
		}
		select {
		case <-news:
		case <-ctx.Done():
			return fmt.Errorf("timed out waiting for %s: %w", what, ctx.Err())
		}
	}
}

// awaitSteadyLoad waits until there are two acknowledged writes per writer.
func (w *writers) awaitSteadyLoad(ctx context.Context, nodes int) error {
	return w.awaitAcks(ctx, "the first writes", func(acks []ack) bool { return len(acks) >= 2*nodes*writersEach })
}

// firstAckAfter returns the earliest acknowledgement time of the writes that began after the given time.
func firstAckAfter(acks []ack, after time.Time) (first time.Time, ok bool) {
	for _, a := range acks {
		if a.begun.After(after) && (!ok || a.done.Before(first)) {
			first, ok = a.done, true
		}
	}
	return first, ok
}

// jwtLoad is a background load that requests JWTs until it is stopped.
type jwtLoad struct {
	stop context.CancelFunc
	done chan struct{}
	r    *loadgen.Result
	err  error
}

func (t *threeNodes) startJWTLoad(ctx context.Context, nodes ...*proc.Node) (*jwtLoad, error) {
	target := loadgen.Target{Client: loadgen.Credentials{ID: t.jwt.ID, Secret: t.jwt.Secret}}
	for _, n := range nodes {
		target.Servers = append(target.Servers, n.Base)
	}
	workers, err := target.NewWorkers(ctx, 4*len(nodes), loadgen.Mix{Issue: 1}, 0)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(ctx)
	i := &jwtLoad{stop: stop, done: make(chan struct{})}
	go func() {
		defer close(i.done)
		i.r, i.err = loadgen.Run(ctx, loadgen.Load{
			Ops: loadgen.OpNames("jwt"), Workers: workers, Rate: jwtRate, Duration: jwtLongest, GiveUp: jwtLongest,
		})
	}()
	return i, nil
}

// stopAndCollect stops the load and returns the fraction of requests that got a token.
func (i *jwtLoad) stopAndCollect() (served float64, err error) {
	i.stop()
	<-i.done
	switch {
	case i.err != nil:
		return 0, i.err
	case i.r.OK() == 0:
		return 0, errors.New("no JWT was issued")
	}
	failed := i.r.Failed() - i.r.Unsent // unsent requests were still queued at the stop
	if failed > 0 {
		fmt.Fprintf(os.Stderr, "bench: %d JWTs were not issued: %+v\n", failed, i.r.Failures())
	}
	return float64(i.r.OK()) / float64(i.r.OK()+failed), nil
}

// sleepContext waits for the given duration or until ctx is done.
func sleepContext(ctx context.Context, long time.Duration) error {
	select {
	case <-time.After(long):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// measureCrash kills the leader's process, whose connections then close.
func (t *threeNodes) measureCrash(ctx context.Context) (loadgen.Metrics, error) {
	return t.measureFailover(ctx, func(p *proc.Process) error {
		p.Kill()
		return nil
	})
}

// measureSilence pauses the leader's process. Like a dead machine, it then closes and answers nothing.
func (t *threeNodes) measureSilence(ctx context.Context) (loadgen.Metrics, error) {
	return t.measureFailover(ctx, (*proc.Process).Pause)
}

// measureFailover lets the leader fail under write load. The result "resume_ms" is the time until a new write is
// acknowledged.
func (t *threeNodes) measureFailover(ctx context.Context, fail func(*proc.Process) error) (f loadgen.Metrics, err error) {
	leader, err := t.awaitLeader(ctx)
	if err != nil {
		return nil, err
	}

	survivors := t.c.NodesExcept(leader)
	w := t.startWriters(ctx, survivors...)
	defer w.stopAndCollect()
	jwts, err := t.startJWTLoad(ctx, survivors...)
	if err != nil {
		return nil, err
	}
	defer jwts.stop()
	if err := w.awaitSteadyLoad(ctx, len(survivors)); err != nil {
		return nil, err
	}

	begun := time.Now()
	t.c.ExpectExit(leader.Proc)
	if err := fail(leader.Proc); err != nil {
		return nil, err
	}
	failedAt := time.Now()

	var first time.Time
	err = w.awaitAcks(ctx, "writes after the leader was gone", func(acks []ack) (ok bool) {
		first, ok = firstAckAfter(acks, failedAt)
		return ok
	})
	if err != nil {
		return nil, fmt.Errorf("%w\n%s", err, t.c.LogTails())
	}
	if err := sleepContext(ctx, t.s.o.long/4); err != nil { // check that writes continue
		return nil, err
	}

	acks := w.stopAndCollect()
	served, err := jwts.stopAndCollect()
	if err != nil {
		return nil, err
	}

	leader.Proc.Kill() // it may only be paused
	if err := t.restartNode(ctx, leader); err != nil {
		return nil, err
	}
	if err := checkDurable(ctx, acks, t.c.Nodes); err != nil {
		return nil, err
	}
	return loadgen.Metrics{"resume_ms": toMillis(first.Sub(begun)), "writes": float64(len(acks)), "served": served}, nil
}

// restartNode restarts a killed node on its existing data.
func (t *threeNodes) restartNode(ctx context.Context, n *proc.Node) error {
	if err := t.c.LaunchNode(n); err != nil {
		return err
	}
	if err := t.trackNode(n); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	if err := t.c.AwaitNode(ctx, n); err != nil {
		return err
	}
	return t.trackNode(n) // again, now that its address is known
}

// checkDurable returns an error unless every node has every acknowledged write.
func checkDurable(ctx context.Context, acks []ack, nodes []*proc.Node) error {
	apis := make([]proc.API, 0, len(nodes))
	for _, n := range nodes {
		apis = append(apis, n.API)
	}
	if _, err := proc.EqualChecksums(ctx, apis...); err != nil {
		return err
	}

	ids, err := nodes[0].ClientIDs(ctx)
	if err != nil {
		return err
	}
	for _, a := range acks {
		if !ids[a.id] {
			return fmt.Errorf("the acknowledged client %s is lost", a.id)
		}
	}
	return nil
}
