package gatewayapi

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/oauth"
)

// handleRevocations handles GET /gateway/v1/revocations. It returns the revocations and signing key changes
// that follow the event log position in the "since" query parameter.
func (a *api) handleRevocations(c *fasthttp.RequestCtx, _ *state.View) error {
	return a.servePoll(c, defaultKinds, true)
}

// handleEvents handles GET /gateway/v1/events, which returns events of every kind. These polls do not count
// as acknowledgements of revocations.
func (a *api) handleEvents(c *fasthttp.RequestCtx, _ *state.View) error {
	return a.servePoll(c, "", false)
}

func (a *api) servePoll(c *fasthttp.RequestCtx, kinds string, acknowledges bool) error {
	gw, err := a.authenticateRequest(c)
	if err != nil {
		return err
	}
	q, err := parsePollRequest(c)
	if err != nil {
		return err
	}
	acknowledges = acknowledges && q.isFromGateway()

	if q.kinds == "" {
		q.kinds = kinds
	}
	if q.extraKinds != "" && q.kinds != "" {
		q.kinds = addRegistryKinds(q.kinds, q.extraKinds)
		c.Response.Header.Set(wire.HeaderAlso, q.extraKinds)
	}
	if gw.revocationsOnly && (q.kinds == "" || slices.ContainsFunc(strings.Split(q.kinds, ","), isRegistryKind)) {
		return errRevocationsOnly
	}

	var age time.Duration
	if a.StateAge != nil { // first, so that the events and the sender's record are at least this recent
		age = a.StateAge(httpapi.Context(c), q.wait <= 0)
	}
	var active *activePoll
	if acknowledges {
		if active, err = a.admitPoll(httpapi.Context(c), gw, q, c.RemoteIP().String()); err != nil {
			return err
		}
		defer active.done()
	}

	body, err := a.awaitDelta(httpapi.Context(c), gw, q, active)
	if err != nil {
		return err
	}

	c.Response.Header.Set(wire.HeaderAge, strconv.FormatInt(age.Milliseconds(), 10))
	if spread := a.Pollers.reconnectSpread(); spread > 0 {
		c.Response.Header.Set(wire.HeaderSpread, strconv.FormatInt(spread.Milliseconds(), 10))
	}
	c.SetStatusCode(fasthttp.StatusOK)
	c.SetContentType(wire.TypeJSON)
	if q.proto {
		c.SetContentType(wire.TypeProto)
	}
	c.Response.SetBodyRaw(body) // shared between polls and never modified
	return nil
}

// addRegistryKinds appends the additional kinds extraKinds. It does not allocate for the usual poll.
func addRegistryKinds(kinds, extraKinds string) string {
	if kinds == defaultKinds && extraKinds == allRegistryKinds {
		return defaultKinds + "," + allRegistryKinds
	}
	return kinds + "," + extraKinds
}

// awaitDelta waits for new events for a gateway's poll and returns the encoded response. If reading the
// events fails, it retries once, because a restore from backup may have replaced the database.
func (a *api) awaitDelta(ctx context.Context, gw *caller, q *pollRequest, active *activePoll) ([]byte, error) {
	v, err := a.awaitEvents(ctx, gw, q, active)
	for again := true; err == nil; again = false {
		var current *caller
		if current, err = gw.recheckIn(v); err != nil {
			return nil, err
		}
		body, failed := a.encodeDelta(ctx, v, current, q)
		if failed == nil {
			return body, nil
		}
		newer, refusal := a.viewForPoll(context.WithoutCancel(ctx), q)
		if refusal != nil {
			return nil, refusal
		}
		if !again || newer == v {
			return nil, failed
		}
		v = newer
	}
	return nil, err
}

// awaitEvents waits until there are events after event number q.since, or q.wait has passed, and returns the
// current state. It fails early if the gateway's credential is revoked.
func (a *api) awaitEvents(ctx context.Context, gw *caller, q *pollRequest, active *activePoll) (*state.View, error) {
	moved := a.HeadMoved() // subscribe before reading, so that no change is missed
	if err := a.checkHash(ctx, gw, q); err != nil {
		return nil, err
	}
	v, err := a.viewForPoll(ctx, q)
	if err != nil {
		return nil, err
	}

	active.recordAck(v, q)
	a.Pollers.markHead(v.Head())
	if v.Head() > q.since || q.wait <= 0 {
		return v, nil
	}

	hold, err := a.Pollers.acquireSlot(gw, a.MaxPolls)
	if err != nil {
		return nil, err
	}
	defer hold.release()
	timer := time.NewTimer(q.wait) // ends before the request's deadline
	defer timer.Stop()

	for {
		over := false
		select {
		case <-moved:
			if burst := a.Pollers.joinBurst(); burst != nil {
				<-burst
			}
		case <-timer.C:
			over = true
		case <-httpapi.Stopping(ctx): // respond as if the wait had timed out
			over, ctx = true, context.WithoutCancel(ctx)
		case <-hold.ended:
			return nil, errCredential
		}

		moved = a.HeadMoved()
		if v, err = a.viewForPoll(ctx, q); err != nil {
			return nil, err
		}
		a.Pollers.markHead(v.Head()) // watchHead may not have recorded this head yet
		if over || v.Head() > q.since {
			return v, nil
		}
	}
}

// viewForPoll returns a recent view of the state for answering a gateway's poll for the events after number
// q.since. It fails if this node is out of date, if q.since is beyond the end of the event log, or if a
// backup restore or log compaction removed those events.
func (a *api) viewForPoll(ctx context.Context, q *pollRequest) (*state.View, error) {
	v, err := a.recentView(ctx)
	if err != nil {
		return nil, a.outdatedError(ctx)
	}
	if q.isAheadOf(v) {
		if v, err = a.catchUp(ctx, q); err != nil {
			return nil, a.stalePositionError(ctx, fasthttp.StatusConflict, wire.Behind, "this node has seen less of the log than the gateway; use another node")
		}
	}
	switch {
	case q.hasEpoch && v.Epoch() != q.epoch:
		return nil, positionError(v, fasthttp.StatusConflict, wire.Epoch, "the log was replaced by a restore; load the snapshot and continue from its head")
	case v.Head() < q.since:
		return nil, positionError(v, fasthttp.StatusConflict, wire.Ahead, `"since" is greater than the head of the log; load the snapshot and continue from its head`)
	case q.since < v.Counters().Floor && !q.wantsAll:
		return nil, compactedError(v)
	}
	return v, nil
}

// isAheadOf reports whether the poll names a later position in the event log than v has.
func (q *pollRequest) isAheadOf(v *state.View) bool {
	return v.Head() < q.since || q.hasEpoch && v.Epoch() < q.epoch
}

// catchUp returns the state that shows whether a gateway is ahead, or only this node was behind. The read
// index covers all acknowledged writes. But a gateway can see a committed event before the leader has applied
// and acknowledged it. So catchUp also waits up to applyTimeout for the gateway's position.
func (a *api) catchUp(ctx context.Context, q *pollRequest) (*state.View, error) {
	v, err := a.linearizableView(ctx)
	if err != nil || !q.isAheadOf(v) {
		return v, err
	}
	timer := time.NewTimer(applyTimeout)
	defer timer.Stop()
	for {
		moved := a.HeadMoved()
		if v, err = a.View(ctx, state.Stale); err != nil || !q.isAheadOf(v) {
			return v, err
		}
		select {
		case <-moved:
		case <-timer.C:
			return v, nil
		}
	}
}

// outdatedError sends a gateway to another node.
func (a *api) outdatedError(ctx context.Context) error {
	return a.stalePositionError(ctx, fasthttp.StatusConflict, wire.Behind, "this node cannot confirm that its state is up to date; use another node")
}

// compactedError tells a gateway that it has missed events, and must load a snapshot.
func compactedError(v *state.View) error {
	return positionError(v, fasthttp.StatusGone, wire.Compacted, `the log no longer reaches back to "since"; load the snapshot and continue from its head`)
}

// stalePositionError builds an error response for a gateway's poll. The response includes this node's
// position in the event log: the latest event number and the epoch, which changes when a backup is restored.
// The position is read without asking the leader, so it may be outdated.
func (a *api) stalePositionError(ctx context.Context, status int, code, detail string) error {
	v, err := a.View(ctx, state.Stale)
	if err != nil {
		return oauth.TemporarilyUnavailable.Withf("%s", detail).WithRetryAfter(1)
	}
	return positionError(v, status, code, detail)
}

// snapshotPath serves all revocations to a gateway that cannot catch up from the event log.
const snapshotPath = "/gateway/v1/revocations/snapshot"

func positionError(v *state.View, status int, code, detail string) error {
	field := "since"
	if code == wire.Epoch {
		field = "epoch"
	}
	members := map[string]any{"epoch": v.Epoch(), "head": v.Head()}
	if code == wire.Behind || code == wire.SignedOff {
		return httpapi.NewProblemWith(status, code, field, detail, members)
	}
	members["snapshot"] = snapshotPath
	return needsSnapshotError{httpapi.NewProblemWith(status, code, field, detail, members)}
}

// needsSnapshotError marks the refusal of a position from which the log cannot go on.
type needsSnapshotError struct{ error }

func (e needsSnapshotError) Unwrap() error { return e.error }
