package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/sdk/admin"
)

// maxDryRunMisses limits how often a request is repeated because a load balancer has led it to another node.
const maxDryRunMisses = 100

// startDryRun returns a client whose changes stay in a private copy of the node's state, and a function that
// discards that copy.
func (a *api) startDryRun(ctx context.Context) (dry *api, end func(), err error) {
	live := *a
	answer, err := live.callPatiently(ctx, requestOf(admin.CreateDryRun()))
	if err != nil {
		return nil, nil, err
	}
	var run struct{ ID string }
	if json.Unmarshal(answer, &run) != nil || run.ID == "" {
		return nil, nil, fmt.Errorf("%s did not start a dry run; is it a Keyraft node?", a.currentNode())
	}
	live = *live.onlyAt(live.currentNode()) // it holds the dry run
	dry = new(live)
	dry.dryRun = run.ID
	dry.isDryRunLost = new(atomic.Bool)
	return dry, func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		for range maxDryRunMisses {
			if _, err := live.callOnce(ctx, requestOf(admin.DeleteDryRun(run.ID)), ""); admin.StatusOf(err) != http.StatusNotFound {
				return // after any other failure, the node frees it by itself
			}
		}
	}, nil
}

// callAtRightNode is callOnce, repeated until it reaches the node that holds the dry run.
func (a *api) callAtRightNode(ctx context.Context, r request, key string) (json.RawMessage, error) {
	for misses := 0; ; misses++ {
		answer, err := a.callOnce(ctx, r, key)
		if codeOf(err) != "dry_run_unknown" || misses == maxDryRunMisses {
			return answer, err
		}
	}
}

// lostDryRunError is the failure of a dry run that has ended with its node. Another one may succeed.
type lostDryRunError struct{ error }

func (e lostDryRunError) Unwrap() error { return e.error }

// markLostDryRun returns err, as a lostDryRunError if the node of a's dry run has failed.
func (a *api) markLostDryRun(err error) error {
	if err != nil && a.isDryRunLost.Load() {
		return lostDryRunError{err}
	}
	return err
}
