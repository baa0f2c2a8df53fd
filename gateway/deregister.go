package gateway

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"
)

const (
	deregisterLimit = time.Second // for all nodes together
	maxDeregistered = 64          // nodes that are told
)

// Deregister tells the cluster that this gateway process has stopped, so that the cluster no longer waits for
// it to confirm revocations. From then on Validate rejects every request as Stale, even in FailOpen mode.
// Call Deregister at shutdown, after the last request has been served and Run has returned.
//
// Deregister first stops the streams under Watch, and then takes at most one second. It returns an error if no node could be told. The cluster then treats
// the process as crashed.
func (g *Gateway) Deregister(ctx context.Context) error {
	g.deregistered.Store(true) // first, because the cluster relies on the refusals
	select {
	case <-g.stopRefusedStreams():
	case <-ctx.Done():
		return fmt.Errorf("gateway: a watched stream has not stopped: %w", ctx.Err())
	}
	if g.counts.polls.Load() == 0 {
		return nil // no node knows this process
	}
	ctx, cancel := context.WithTimeout(ctx, deregisterLimit)
	defer cancel()
	defer g.client.http.CloseIdleConnections()
	// Each node remembers the processes that polled it, so every node is told.
	nodes := g.nodes.preferredURLs(maxDeregistered)
	failures := make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, node := range nodes {
		wg.Go(func() {
			if err := g.client.deleteInstance(ctx, node); err != nil {
				failures[i] = fmt.Errorf("%s: %w", node, err)
			}
		})
	}
	wg.Wait()
	if slices.Contains(failures, nil) {
		return nil
	}
	return fmt.Errorf("gateway: no node accepted the deregistration: %w", errors.Join(failures...))
}

// deleteInstance tells one node that this process has stopped.
func (c *client) deleteInstance(ctx context.Context, node string) error {
	resp, err := c.do(ctx, func() (*http.Request, error) {
		return http.NewRequest(http.MethodDelete, node+"/gateway/v1/instances?instance="+url.QueryEscape(c.instance), nil)
	})
	if err != nil {
		return err
	}
	_ = resp.Body.Close()
	if resp.StatusCode != http.StatusNoContent {
		return fmt.Errorf("the node answered %d", resp.StatusCode)
	}
	return nil
}
