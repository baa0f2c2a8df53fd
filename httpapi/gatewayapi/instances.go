package gatewayapi

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/gateway/wire"
)

// recordTimeout limits the write that a poll may need.
const recordTimeout = 5 * time.Second

// process is what a gateway process says about who it is. Every part is optional.
type process struct {
	instance string
	id       string // see wire.HeaderProcess
	start    uint64 // see wire.HeaderStart
}

func readProcess(c *fasthttp.RequestCtx, instance string) (p process, err error) {
	p = process{instance: instance, id: string(c.Request.Header.Peek(wire.HeaderProcess))}
	if !isValidInstanceName(p.instance) {
		return p, badRequest("instance", "up to 64 letters, digits, '-', '_' and '.'")
	}
	if !isValidInstanceName(p.id) {
		return p, badRequest(wire.HeaderProcess, "up to 64 letters, digits, '-', '_' and '.'")
	}
	start := c.Request.Header.Peek(wire.HeaderStart)
	if len(start) == 0 {
		return p, nil
	}
	if p.start, err = parsePosition(wire.HeaderStart, string(start)); err != nil || p.start == 0 || len(p.id) < wire.MinProcessID {
		return p, badRequest(wire.HeaderStart, "count the starts from 1, and send at least %d random characters in %s", wire.MinProcessID, wire.HeaderProcess)
	}
	return p, nil
}

// newRecord returns a record that identifies the process. It holds only a hash of the process's secret ID.
func (p process) newRecord(gateway, status string) *state.GatewayInstance {
	name := cmp.Or(p.instance, "unnamed")
	if gateway == "" {
		name = cmp.Or(p.instance, "operator")
	}
	identity := p.id
	if p.start == 0 {
		identity = gateway + "/" + name + "/" + p.id
	}
	sum := sha256.Sum256([]byte(identity))
	return &state.GatewayInstance{
		Id: hex.EncodeToString(sum[:16]), Gateway: gateway, Name: name, HasProcessId: p.id != "", Start: p.start, Status: status,
	}
}

// describe returns the record that the poll's sender must have.
func (q *pollRequest) describe(who *caller, addr string) *state.GatewayInstance {
	record := q.newRecord(who.gateway, state.InstanceActive)
	record.Tenants = who.tenants
	record.FailOpen = q.failOpen
	record.Bound = q.bound.Milliseconds()
	record.Kinds = q.enforced
	record.Linger = q.linger
	record.Addr = addr
	if q.instance == "" && !q.declared { // such as a person with curl, who counts only while the polls go on
		record.FailOpen = false
		record.Bound = maxWait.Milliseconds()
	}
	return record
}

// admitPoll makes sure that the cluster has recorded the poll's sender, which takes a write only for a new or
// returning process. Every view that is read afterwards includes the record, and with it all the events whose
// receipts did not wait for this process.
func (a *api) admitPoll(ctx context.Context, who *caller, q *pollRequest, addr string) (*activePoll, error) {
	v, err := a.recentView(ctx)
	if err != nil {
		return nil, a.outdatedError(ctx)
	}

	record := q.describe(who, addr)
	if !who.revocationsOnly {
		record.CredentialsFor = q.credentialsFor
		record.Backends = q.backends
	}
	if who.revocationsOnly && (record.GetFailOpen() || q.bound > maxFeedBound) {
		return nil, badRequest("", "with a credential for revocations only, send %s: closed and a %s of at most %d; or follow %s",
			wire.HeaderFailMode, wire.HeaderBound, maxFeedBound.Milliseconds(), feedPath)
	}

	stored, err := v.GatewayInstance(record.GetId())
	if stored.MayAcceptInOutage() { // it may still hold the keys that an earlier credential gave it
		record.Tenants = uniteTenants(stored.GetTenants(), record.GetTenants())
	}
	switch {
	case err != nil:
		return nil, a.outdatedError(ctx) // a restore has replaced the store
	case stored.Matches(record) && stored.GetGeneration() <= v.Index():
		return a.Pollers.beginPoll(stored, q, addr), nil
	case stored.Supersedes(record):
		return nil, signedOffError(v)
	}

	if err := a.Pollers.checkRoom(record); err != nil {
		return nil, err
	}
	if err := a.Pollers.checkWriteRate(record.GetGateway()); err != nil {
		return nil, err
	}

	result, err := a.proposeForPoll(ctx, &command.PutGatewayInstance{Instance: record})
	switch {
	case err != nil:
		return nil, a.outdatedError(ctx)
	case result.Reject == command.Stale:
		return nil, signedOffError(v)
	case result.Err() != nil:
		return nil, a.outdatedError(ctx)
	}
	record.Generation = result.Generation
	return a.Pollers.beginPoll(record, q, addr), nil
}

// uniteTenants returns the tenants that are in a or b. An empty list stands for all tenants.
func uniteTenants(a, b []string) []string {
	switch {
	case len(a) == 0 || len(b) == 0:
		return nil
	case slices.Equal(a, b):
		return a
	}
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// proposeForPoll returns without an error only after this node has applied the command.
func (a *api) proposeForPoll(ctx context.Context, c command.Command) (command.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()

	result, err := a.Propose(ctx, c)
	if err != nil {
		return result, err
	}
	_, err = a.View(ctx, state.Linearizable)
	return result, err
}

func signedOffError(v *state.View) error {
	return positionError(v, fasthttp.StatusConflict, wire.SignedOff, "this process has signed off or was replaced; refuse all tokens, and poll with a new process ID")
}

// handleDeregister handles DELETE /gateway/v1/instances, with which a process signs off after it has stopped
// accepting tokens. If its credential was deleted, its secret process ID is proof enough.
func (a *api) handleDeregister(c *fasthttp.RequestCtx, _ *state.View) error {
	who, refusal := a.authenticateRequest(c)
	hasSecretID := len(c.Request.Header.Peek(wire.HeaderStart)) > 0
	if errors.Is(refusal, errCredential) && hasSecretID {
		who = &caller{}
	} else if refusal != nil {
		return refusal
	}

	values, err := httpapi.ParseQuery(c)
	if err != nil {
		return err
	}
	sender, err := readProcess(c, values.Get("instance"))
	if err != nil {
		return err
	}
	if sender.instance == "" {
		return badRequest("instance", "up to 64 letters, digits, '-', '_' and '.'")
	}
	return httpapi.NoContentOr(c, a.signOff(httpapi.Context(c), sender.newRecord(who.gateway, state.InstanceSignedOff), refusal))
}

// signOff stores the record of a process that has signed off. refusal is the error for its credential, or nil.
func (a *api) signOff(ctx context.Context, record *state.GatewayInstance, refusal error) error {
	v, err := a.View(ctx, state.Stale)
	if err != nil {
		return err
	}
	stored, err := v.GatewayInstance(record.GetId())
	if err != nil {
		return err
	}

	if refusal != nil {
		if !stored.MayAcceptInOutage() {
			return refusal
		}
		record.Gateway = stored.GetGateway()
	}

	if err := a.Pollers.checkWriteRate(record.GetGateway()); err != nil {
		return err
	}
	result, err := a.Propose(ctx, &command.PutGatewayInstance{Instance: record})
	if err != nil || result.Reject == command.Stale { // that start has ended already
		return err
	}
	if err := result.Err(); err != nil {
		return err
	}

	a.Pollers.forget(record)
	return nil
}

// forget drops what this node has seen of a process that has signed off.
func (p *Pollers) forget(record *state.GatewayInstance) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if x := p.known[record.GetId()]; x != nil && x.record.GetStart() <= record.GetStart() {
		delete(p.known, record.GetId())
		p.wakeWaiters()
	}
}

// closeMargin covers the half second in which a stale gateway notices that its streams must stop.
const closeMargin = time.Second

// closingTime returns how long after its last fresh data a fail-closed process has certainly closed.
func closingTime(record *state.GatewayInstance) time.Duration { return withMargin(record.GetBound()) }

// withMargin returns the time in which a bound has certainly ended. It allows for a clock that is slow by a thousandth.
func withMargin(millis int64) time.Duration {
	bound := time.Duration(millis) * time.Millisecond
	return bound + bound/1000 + closeMargin
}

type recordVersion struct {
	id         string
	generation uint64
}

// CloseSilent records that silent fail-closed processes have closed, so that receipts can leave them out even
// while a node is down. The leader calls it every few seconds.
//
// It takes two writes. Once a record says "closing", no node gives the process newer data without recording it
// again. If the record is unchanged one bound later, the process has closed, whatever the nodes have reported.
func (p *Pollers) CloseSilent(ctx context.Context) error {
	p.closingMu.Lock()
	defer p.closingMu.Unlock()

	v, err := p.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return err
	}
	records, err := v.GatewayInstances()
	if err != nil || len(records) == 0 {
		return err
	}

	polls := mergeReports(p.queryAllNodes(ctx))
	now := p.cfg.Clock()
	firstSeen := make(map[recordVersion]time.Time)
	var changes []*state.GatewayInstance
	for _, record := range records {
		if record.GetFailOpen() || !record.MayAccept() || record.GetLinger() == wire.Unbounded {
			continue
		}
		version := recordVersion{record.GetId(), record.GetGeneration()}
		firstSeen[version] = cmp.Or(p.firstSeen[version], now)
		switch {
		case now.Sub(firstSeen[version]) < closingTime(record):
		case record.GetStatus() == state.InstanceClosing:
			if now.Sub(firstSeen[version]) >= withMargin(record.GetBound()+record.GetLinger()) { // its connections have ended too
				changes = append(changes, closedRecord(v, record, firstSeen[version]))
			}
		case now.Sub(polls[record.GetId()].seenAt) > max(closingTime(record), defaultBound):
			changes = append(changes, record.WithStatus(state.InstanceClosing))
		}
	}
	p.firstSeen = firstSeen

	for _, record := range changes { // a rejection means that the process is back
		if _, err := p.cfg.Propose(ctx, &command.PutGatewayInstance{Instance: record, Expect: record.GetGeneration()}); err != nil {
			return err
		}
	}
	return nil
}
