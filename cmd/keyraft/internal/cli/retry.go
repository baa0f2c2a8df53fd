package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keyraft/keyraft/docs"
)

// shortestPause is the least time between two rounds through the nodes.
const shortestPause = 100 * time.Millisecond

// callPatiently sends a request with sendPatiently. Every attempt has the same Idempotency-Key.
func (a *api) callPatiently(ctx context.Context, r request) (json.RawMessage, error) {
	a.chooseNode(ctx)
	pr := a.io.startProgress("waiting for "+a.currentNode(), 0)
	defer pr.Stop()

	key := newRandomID()
	return sendPatiently(ctx, a, r, func(node *api) (json.RawMessage, error) { return node.callAtRightNode(ctx, r, key) })
}

// sendPatiently calls send for one node after the other, and for a limited time, to outlast an election, a full queue or the death
// of a node. It repeats a request that may have arrived only if that cannot take effect twice.
func sendPatiently[T any](ctx context.Context, a *api, r request, send func(node *api) (T, error)) (answer T, err error) {
	a.chooseNode(ctx)
	deadline := time.Now().Add(a.io.RetryTimeout)

	var lost error // of the latest attempt that may have changed something
	defer func() {
		switch {
		case a.isDryRunLost != nil && isNodeLost(err):
			a.isDryRunLost.Store(true)
		case err == nil || lost == nil:
		case errors.Is(err, lost):
			err = withUnknownOutcome(err)
		default:
			err = fmt.Errorf("%w; before that: %s", err, withUnknownOutcome(lost).Error())
		}
	}()

	var passing error // the latest failure of this round that time may mend
	for tries := 1; ; tries++ {
		node := a.currentNode()
		answer, err = send(a.onlyAt(node))
		switch {
		case isUnanswered(err) && !r.isRead():
			if a.dryRun != "" {
				return answer, err
			}
			if lost, passing = err, err; !r.honoursKey() {
				return answer, err
			}
		case isUnanswered(err), askedWait(err) >= 0:
			passing = err
		case !isNodeLost(err):
			return answer, err
		case lost != nil && passing == nil: // the node may be starting again
			passing = lost
		}
		if ctx.Err() != nil {
			return answer, err
		}

		a.leaveNode(node)
		if tries%len(a.nodes) != 0 {
			continue
		}
		if passing == nil {
			return answer, err
		}
		if err := awaitRetry(ctx, passing, deadline); err != nil {
			return answer, err
		}
		passing = nil
	}
}

// isNodeLost reports whether a request has failed for lack of a working node.
func isNodeLost(err error) bool {
	_, ok := errors.AsType[*connError](err)
	return ok || isUnanswered(err)
}

// isUnanswered reports whether a request may have arrived, but nobody has said what became of it.
func isUnanswered(err error) bool {
	if failure, ok := errors.AsType[*connError](err); ok {
		return failure.mayHaveArrived
	}
	refusal, ok := errors.AsType[*apiError](err)
	if !ok {
		return false
	}
	isOfProxy := refusal.code == "" && (refusal.status == http.StatusBadGateway || refusal.status == http.StatusGatewayTimeout)
	return isOfProxy || refusal.code == "outcome_unknown"
}

func withUnknownOutcome(err error) error {
	return fmt.Errorf("%w; the outcome is unknown, since the node may have made the change; "+
		"look at the record or at 'keyraft audit list' before you try again", err)
}

// askedWait returns the Retry-After of a 503, or a negative duration.
func askedWait(err error) time.Duration {
	if refusal, ok := errors.AsType[*apiError](err); ok && refusal.status == http.StatusServiceUnavailable {
		return refusal.retryAfter
	}
	return -1
}

// awaitRetry waits for as long as the failure asks. It returns the failure if that would pass the deadline.
func awaitRetry(ctx context.Context, failure error, deadline time.Time) error {
	wait := max(askedWait(failure), shortestPause)
	if time.Now().Add(wait).After(deadline) {
		return failure
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(wait):
		return nil
	}
}

// isRead reports whether the request changes nothing.
func (r request) isRead() bool {
	target, rawQuery, _ := strings.Cut(r.path, "?")
	query, _ := url.ParseQuery(rawQuery) // this program has built it
	asks := slices.Contains([]string{"preview", "token-preview", "check", "discover", "explain", "introspect", "dry-runs"}, path.Base(target))
	return r.method == http.MethodGet || r.method == http.MethodPost && asks || query.Get("dry_run") == "true"
}

// honoursKey reports whether the request's route answers a repetition with the same Idempotency-Key as it did the first time.
func (r request) honoursKey() bool {
	target, _, _ := strings.Cut(r.path, "?")
	segments := strings.Split(target, "/")
	if len(segments) > 3 && segments[1] == "t" { // a tenant's prefix
		segments = slices.Delete(segments, 1, 3)
	}

	honours, fewest := false, len(segments)
	for template, methods := range readKeyedRoutes() {
		matches := slices.EqualFunc(strings.Split(template, "/"), segments, func(part, segment string) bool {
			return part == segment || strings.HasPrefix(part, "{")
		})
		takesKey, exists := methods[r.method]
		if variables := strings.Count(template, "{"); matches && exists && variables < fewest { // a fixed name wins
			honours, fewest = takesKey, variables
		}
	}
	return honours && r.form == nil
}

// readKeyedRoutes says by path and method whether an operation of the OpenAPI document takes an Idempotency-Key. That is slow, but
// only a lost answer needs it.
var readKeyedRoutes = sync.OnceValue(func() map[string]map[string]bool {
	type parameter struct {
		Ref string `json:"$ref"`
	}
	type operation struct{ Parameters []parameter }
	var doc struct {
		Paths map[string]struct{ Post, Put, Patch, Delete *operation }
	}
	text, _ := docs.OpenAPI() // without it, nothing is repeated
	_ = json.Unmarshal(text, &doc)

	routes := map[string]map[string]bool{}
	for template, at := range doc.Paths {
		routes[template] = map[string]bool{}
		for method, op := range map[string]*operation{"POST": at.Post, "PUT": at.Put, "PATCH": at.Patch, "DELETE": at.Delete} {
			if op != nil {
				routes[template][method] = slices.Contains(op.Parameters, parameter{"#/components/parameters/IdempotencyKey"})
			}
		}
	}
	return routes
})
