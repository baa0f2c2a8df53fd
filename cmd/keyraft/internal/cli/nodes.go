package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
)

// probeTimeout is how long one node of a list may take to say that it is ready.
const probeTimeout = 2 * time.Second

// nodeChoice is the node of --addr that a command has found to work. All its clients share it.
type nodeChoice = atomic.Pointer[string]

// readNodes returns the URLs in --addr or KEYRAFT_ADDR, which commas separate.
func readNodes(cmd *cobra.Command, c console) (nodes []string, err error) {
	for addr := range strings.SplitSeq(fromFlag(cmd, c, "addr", "KEYRAFT_ADDR", defaultAddr), ",") {
		node, err := nodeURL(strings.TrimSpace(addr))
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, node)
	}
	return withoutRepeats(nodes), nil
}

// currentNode returns the URL of the node that gets the next request.
func (a *api) currentNode() string {
	if len(a.nodes) == 1 {
		return a.nodes[0]
	}
	if chosen := a.io.Node.Load(); chosen != nil && slices.Contains(a.nodes, *chosen) { // a login may have fewer nodes
		return *chosen
	}
	return a.nodes[0]
}

// onlyAt returns a copy of a that stays with one node.
func (a *api) onlyAt(node string) *api {
	pinned := *a
	pinned.nodes = []string{node}
	return &pinned
}

// chooseNode finds the first node of a list that is ready, or else the first that answers at all. A request itself
// cannot find that out: a node that hangs would hold it for long, and a change must not be sent twice.
func (a *api) chooseNode(ctx context.Context) {
	if len(a.nodes) == 1 || a.io.Node.Load() != nil {
		return
	}
	chosen, hasAnswered := a.nodes[0], false
	for _, node := range a.nodes {
		status := a.probe(ctx, node)
		if status == http.StatusOK || status != 0 && !hasAnswered {
			chosen, hasAnswered = node, true
		}
		if status == http.StatusOK {
			break
		}
	}
	a.io.Node.CompareAndSwap(nil, &chosen)
}

// probe returns the status of a node's /readyz, or 0 if it does not answer.
func (a *api) probe(ctx context.Context, node string) int {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, node+"/readyz", nil)
	if err != nil {
		return 0
	}
	resp, err := a.http.Do(req)
	if err != nil {
		return 0
	}
	_ = resp.Body.Close() // only the status counts
	return resp.StatusCode
}

// leaveNode moves on from a node that has failed, unless a concurrent request has done so.
func (a *api) leaveNode(failed string) {
	if len(a.nodes) > 1 && a.currentNode() == failed {
		a.io.Node.Store(&a.nodes[(slices.Index(a.nodes, failed)+1)%len(a.nodes)])
	}
}

// connError means that a node has not answered.
type connError struct {
	error               // explains it
	mayHaveArrived bool // there was a connection
}

func (e *connError) Unwrap() error { return e.error }

// do sends a request. If it gets no answer, the error is a *connError.
func (a *api) do(req *http.Request) (*http.Response, error) {
	var wasConnected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { wasConnected.Store(true) }}
	resp, err := a.http.Do(req.WithContext(httptrace.WithClientTrace(req.Context(), trace)))
	if err == nil {
		return resp, nil
	}

	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		err = wrapped.Err // the wrapper repeats the method and URL
	}
	if !wasConnected.Load() || req.Method == http.MethodGet {
		return nil, &connError{a.explainConnError(err), wasConnected.Load()}
	}
	return nil, &connError{fmt.Errorf("%s did not answer (%w)", a.currentNode(), err), true}
}
