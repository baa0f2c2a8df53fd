package core

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
)

const (
	deregisterLimit = 3 * time.Second // for all nodes together
	maxDeregistered = 64              // nodes that are told
)

// The values of Gateway.admission. In both fail modes, only an admitted gateway accepts tokens, because receipts
// account only for the processes that the cluster has recorded.
const (
	unrecorded int32 = iota
	admitted
	resuming     // under the record of its predecessor; see awaitFirstContact
	expelled     // a node has refused its credential
	deregistered // for good
)

var errSignedOff = errors.New("the cluster has ended the record of this process, so it is recorded anew")

func (g *Gateway) setAdmission(next int32) {
	if next != admitted {
		g.lease.Store(nil)
	}
	if old := g.admission.Load(); old != deregistered {
		g.admission.CompareAndSwap(old, next)
	}
	g.endFirstContact()
}

// awaitFirstContact holds a request at a resuming gateway until it has synced or has failed to. Its record may have
// been written off, so the cache file is only for the case that no node answers.
func (g *Gateway) awaitFirstContact() {
	if g.running.Load() {
		<-g.firstContact.Done()
		g.admission.CompareAndSwap(resuming, admitted)
	}
}

// Deregister tells the cluster that this gateway process has stopped, so that the cluster no longer waits for
// it to confirm revocations. From then on Validate rejects every request as Stale, even in FailOpen mode.
// Call Deregister at shutdown, after the last request has been served and Run has returned.
//
// Deregister first stops the streams under Watch, and then takes at most three seconds. It returns an error if
// the cluster could not be told, which then treats the process as crashed. A FailOpen gateway with a cache file
// keeps its record during an outage, so that it can accept tokens again after a restart. So does one that
// serves a tenant in outage mode.
func (g *Gateway) Deregister(ctx context.Context) error {
	g.admission.Store(deregistered) // first, because the cluster relies on the refusals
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
	defer g.client.transport.CloseIdleConnections()
	defer g.process.unlock()

	if g.process.isResumable() {
		if err := g.callAnyNode(ctx, g.checkLeader); err != nil {
			return fmt.Errorf("gateway: the cluster cannot be reached, so this process keeps its record: %w", err)
		}
	}

	id, err := g.process.end(false)
	if err != nil {
		return fmt.Errorf("gateway: no node accepted the deregistration: %w", err)
	}
	if err := g.signOff(ctx, id); err != nil {
		return fmt.Errorf("gateway: no node accepted the deregistration: %w", err)
	}
	return nil
}

// checkLeader fails unless the node has just heard from its leader.
func (g *Gateway) checkLeader(ctx context.Context, node string) error {
	since := strconv.FormatUint(g.view.Load().head, 10)
	response, err := g.client.get(ctx, g.cfg.Clock, node+"/gateway/v1/events?since="+since, wire.TypeProto, wire.MaxDeltaBytes)
	switch {
	case errors.Is(err, errCredential):
		return nil
	case err != nil:
		return err
	case response.age > g.cfg.pace.probe, response.refused != nil && response.refused.Code == wire.Behind:
		return errors.New("the node has no leader")
	}
	return nil
}

// leaveRecord closes the gateway after a node has refused its credential or its process ID, and signs it off.
// The next successful poll records it again.
func (s *syncer) leaveRecord(ctx context.Context, cause error) {
	g := s.g
	g.setAdmission(expelled)
	g.recordedAs.Store(nil)
	if s.mayHaveRecord {
		var err error
		if s.unsigned, err = g.process.end(errors.Is(cause, errSignedOff)); err != nil {
			g.cfg.Logger.Error("the gateway cannot sign off; receipts wait for it until it is written off", "error", err)
		}
		s.mayHaveRecord = false
	}
	if s.unsigned == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, deregisterLimit)
	defer cancel()
	select {
	case <-ctx.Done():
	case <-g.stopRefusedStreams():
		if g.signOff(ctx, s.unsigned) == nil {
			s.unsigned = nil
		}
	}
}

func (g *Gateway) signOff(ctx context.Context, id *processID) error {
	return g.callAnyNode(ctx, func(ctx context.Context, node string) error { return g.client.deleteInstance(ctx, node, id) })
}

// callAnyNode calls all nodes at once, and returns when one call has succeeded, or when all have failed.
func (g *Gateway) callAnyNode(ctx context.Context, call func(ctx context.Context, node string) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	nodes := g.nodes.preferredURLs(maxDeregistered)
	results := make(chan error, len(nodes))
	for _, node := range nodes {
		go func() {
			err := call(ctx, node)
			if err != nil {
				err = fmt.Errorf("%s: %w", node, err)
			}
			results <- err
		}()
	}
	var failures []error
	for range nodes {
		if err := <-results; err != nil {
			failures = append(failures, err)
		} else {
			cancel()
		}
	}
	if len(failures) < len(nodes) {
		return nil
	}
	return errors.Join(failures...)
}

// deleteInstance tells one node that a start of this process has ended.
func (c *client) deleteInstance(ctx context.Context, node string, id *processID) error {
	resp, err := c.doAs(ctx, id, func() (*http.Request, error) {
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
