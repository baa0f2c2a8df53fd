package gatewayapi

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/wire"
)

// Types used in revocation receipts, which list the gateways that acknowledged a revocation.
type (
	Instance     = wire.Instance
	Revocation   = wire.Revocation
	Confirmation = wire.Confirmation
)

// AllInstances returns the gateway processes that have not signed off. It asks every node for their last polls.
func (p *Pollers) AllInstances(ctx context.Context) (all []Instance, err error) {
	polls := mergeReports(p.queryAllNodes(ctx))
	v, err := p.cfg.View(ctx, state.Stale)
	if err != nil {
		return nil, err
	}
	records, err := listRecords(v)
	for _, record := range records {
		registered := v.Gateway(record.GetGateway()) != nil
		if record.MayAcceptInOutage() || registered && record.GetStatus() == state.InstanceClosed {
			all = append(all, describeInstance(record, polls))
		}
	}
	return all, err
}

// LocalInstances returns the gateway instances that poll this node. It does not query other nodes.
func (p *Pollers) LocalInstances() (all []Instance) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.cfg.Clock()
	for id, x := range p.known {
		all = append(all, describeInstance(x.record, map[string]instanceStatus{id: x.statusAt(now)}))
	}
	return all
}

func describeInstance(record *state.GatewayInstance, polls map[string]instanceStatus) Instance {
	instance := Instance{
		ID: record.GetId(), Gateway: record.GetGateway(), Instance: record.GetName(), Addr: record.GetAddr(),
		FailOpen: record.GetFailOpen(), BoundMS: record.GetBound(), Kinds: record.GetKinds(), LingerMS: record.GetLinger(),
		HeadMS: -1, SeenMS: -1,
	}
	if poll, ok := polls[record.GetId()]; ok {
		instance.Addr = poll.Addr
		instance.Epoch = poll.Epoch
		instance.Head = poll.Head
		instance.HeadMS = poll.HeadMS
		instance.SeenMS = poll.SeenMS
		instance.Live = poll.isLive()
	}
	return instance
}

// listRecords returns the records of all gateway processes, by gateway and name.
func listRecords(v *state.View) ([]*state.GatewayInstance, error) {
	records, err := v.GatewayInstances()
	if err != nil {
		return nil, err
	}
	slices.SortFunc(records, func(a, b *state.GatewayInstance) int {
		return cmp.Or(cmp.Compare(a.GetGateway(), b.GetGateway()), cmp.Compare(a.GetName(), b.GetName()), cmp.Compare(a.GetId(), b.GetId()))
	})
	return records, nil
}

const (
	queryWait       = 400 * time.Millisecond // how long a queried node may wait for its gateways to acknowledge
	queryPause      = 25 * time.Millisecond  // between two queries to a node
	pausePerProcess = 100 * time.Microsecond // long reports cost more to judge
	judgePause      = 100 * time.Millisecond // time alone can close a gateway
)

// AwaitReceipt waits up to timeout for the gateways to enforce a committed revocation. complete is true if every
// recorded process has confirmed it, has signed off or has provably closed, if none may have a connection of the
// tokens open, and if no node can serve without it in outage mode. That includes the tenants that the changes of
// r.Tenant have reached.
//
// The receipt lists the processes that have confirmed and whatever is missing, and it returns early if none of the
// missing ones can be expected. The optional progress callback receives the partial lists.
func (p *Pollers) AwaitReceipt(
	ctx context.Context, r Revocation, timeout time.Duration, progress func([]Confirmation),
) (receipt []Confirmation, complete bool) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	b := &receiptBuilder{pollers: p, revocation: r, lines: []Confirmation{}, acked: make(map[string]time.Time)}
	b.deadline = p.cfg.Clock().Add(timeout)
	for {
		if err := b.collect(ctx, progress); err == nil {
			return b.lines, b.complete
		}
		select { // a restore has replaced the store, or this node has lost its leader
		case <-ctx.Done():
			return b.lines, false
		case <-time.After(judgePause):
		}
	}
}

// receiptBuilder collects the gateway acknowledgements of one revocation from all nodes.
type receiptBuilder struct {
	pollers    *Pollers
	revocation Revocation
	deadline   time.Time

	// These fields describe one attempt of collect.
	view         *state.View
	committed    time.Time // the revocation was committed before this time
	query        statusQuery
	first        uint64         // the number of the revocation's first event; 0 if it stands for all so far
	events       []*state.Event // one for each issuer and kind that it has written in its own tenant
	reach        []*state.Event // the last of each sort that the tenant's changes have caused elsewhere
	nodes        []string
	reports      []*report       // by node; nil until it has answered
	inOutageMode []*state.Tenant // those that the revocation concerns

	lines    []Confirmation
	complete bool
	acked    map[string]time.Time // when each process acknowledged
}

// collect asks the nodes until the receipt is settled or ctx ends.
func (b *receiptBuilder) collect(ctx context.Context, progress func([]Confirmation)) error {
	if err := b.findEvents(ctx); err != nil {
		return err
	}

	type answer struct {
		node   int
		report *report
	}
	answers := make(chan answer)
	var askers sync.WaitGroup
	defer askers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	nodes := b.pollers.listNodes()
	b.nodes = nodes
	b.inOutageMode = outageTenants(b.view, b.mayLackInOutage)
	b.query.Outage = b.inOutageMode != nil
	b.reports = make([]*report, len(nodes))
	for i, node := range nodes {
		askers.Go(func() {
			b.followNode(ctx, node, func(r *report) {
				select {
				case answers <- answer{i, r}:
				case <-ctx.Done():
				}
			})
		})
	}

	for {
		select {
		case a := <-answers:
			b.reports[a.node] = a.report
		case <-time.After(judgePause):
		case <-ctx.Done():
		}
		if settled, err := b.judge(context.WithoutCancel(ctx)); err != nil || settled || ctx.Err() != nil {
			return err
		}
		if progress != nil {
			progress(b.lines)
		}
	}
}

// followNode passes one node's reports to deliver until ctx is done.
func (b *receiptBuilder) followNode(ctx context.Context, node string, deliver func(*report)) {
	query := b.query // the first report comes at once, so that a short timeout still names the right gateways
	for ctx.Err() == nil {
		pause := judgePause
		if r := b.pollers.queryNode(ctx, node, query); r != nil {
			deliver(r)
			pause = max(queryPause, time.Duration(len(r.Items))*pausePerProcess)
		}
		if query.WaitMS == 0 {
			query.WaitMS = queryWait.Milliseconds()
			continue
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

// findEvents looks up what the revocation has written, and the position that gateways must confirm.
func (b *receiptBuilder) findEvents(ctx context.Context) error {
	r := b.revocation
	v, err := b.pollers.cfg.View(ctx, state.Stale)
	if err != nil || v.Epoch() != r.Epoch || v.Head() < r.Seq {
		if v, err = b.pollers.cfg.View(ctx, state.Linearizable); err != nil {
			return err
		}
	}
	b.view = v
	b.committed = b.pollers.cfg.Clock()

	first, last := r.Seq, r.Seq
	span, err := v.SpanAt(r.Seq)
	switch {
	case err != nil:
		return err
	case r.Seq == 0, v.Epoch() != r.Epoch, r.Seq < resumedAt(v): // an earlier write has ended the access, or its events have new numbers
		first, last = 0, v.Head()
	case span.GetOneCommand():
		first, last = span.GetFirst(), span.GetLast()
	}
	b.first = first

	if b.events, err = sampleEvents(v, r.Tenant, first, last); err != nil {
		return err
	}
	if b.reach, err = listReach(v, r.Tenant); err != nil {
		return err
	}
	for _, e := range b.reach {
		last = max(last, e.GetSeq())
	}

	span, err = v.SpanAt(last)
	b.query = statusQuery{Tenant: r.Tenant, Epoch: v.Epoch(), Seq: last, Hash: span.GetHash()}
	return err
}

// sampleEvents returns the tenant's last event of each issuer and kind from first to last. If first is 0 or there is
// none, another write has done the work, so it takes all of the tenant's revocations.
func sampleEvents(v *state.View, tenant string, first, last uint64) (sample []*state.Event, err error) {
	add := func(e *state.Event) {
		if e.GetTenant() != tenant {
			return
		}
		i := slices.IndexFunc(sample, func(s *state.Event) bool { return s.GetKind() == e.GetKind() && s.GetIssuer() == e.GetIssuer() })
		if i < 0 {
			sample = append(sample, e)
		} else if e.GetSeq() > sample[i].GetSeq() {
			sample[i] = e
		}
	}

	if first != 0 {
		_, _, err = v.EachChange(first-1, func(e *state.Event) bool {
			if e.GetSeq() <= last {
				add(e)
			}
			return e.GetSeq() < last
		})
		if err != nil {
			return sample, err
		}
	}

	if len(sample) == 0 {
		err = v.EachRevocation("", add)
	}
	return sample, err
}

// listReach returns the last event of each sort that the tenant's changes have caused elsewhere, under the number
// that a gateway must confirm for it. That includes what a tenant that has parted from it had passed on by then.
func listReach(v *state.View, tenant string) (events []*state.Event, err error) {
	upTo := map[string]uint64{tenant: v.Head()} // the rows may be newer than the view
	for queue := []string{tenant}; len(queue) > 0; queue = queue[1:] {
		rows, err := v.Reach(queue[0])
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			seq := min(max(row.GetSeq(), resumedAt(v)), upTo[queue[0]])
			events = append(events, &state.Event{Seq: seq, Tenant: row.GetTenant(), Issuer: row.GetIssuer(), Kind: row.GetKind()})
			if row.GetKind() == state.KindUnshared && seq > upTo[row.GetTenant()] {
				upTo[row.GetTenant()], queue = seq, append(queue, row.GetTenant())
			}
		}
	}
	return events, nil
}

// resumedAt returns the head from which the cluster went on after it last lost events, or 0.
func resumedAt(v *state.View) uint64 {
	cluster := v.Cluster()
	return cluster.GetLostHistory().GetResumedAt()
}

// judge builds the receipt from the reports so far. settled means that waiting is of no further use.
func (b *receiptBuilder) judge(ctx context.Context) (settled bool, err error) {
	v, err := b.pollers.cfg.View(ctx, state.Stale)
	if err != nil {
		return false, err
	}
	if v.Epoch() != b.view.Epoch() || resumedAt(v) != resumedAt(b.view) {
		return false, errRenumbered
	}

	polls := mergeReports(b.reports)
	records, err := listRecords(v)
	if err != nil {
		return false, err
	}

	now := b.pollers.cfg.Clock()
	blindUntil := b.blindUntil()
	b.lines = append([]Confirmation{}, b.cutOffNodes(v, now)...)
	settled = len(b.lines) == 0
	b.complete = settled
	for _, record := range records {
		owed := b.dutyOf(record)
		if !owed.concerned || !record.MayAcceptInOutage() {
			continue
		}
		poll, polled := polls[record.GetId()]
		line, isShown := b.judgeProcess(record, &poll, owed, now)
		if !isShown {
			continue
		}

		mayBePolling := polled && poll.isLive() || now.Sub(blindUntil) < defaultBound
		canConfirm := !line.OK && line.Reason != wire.UnsupportedKind
		expected := canConfirm && (mayBePolling || !line.FailOpen)
		if line.Reason == wire.Lingering {
			expected = !line.LingersUntil.IsZero() && line.LingersUntil.Before(b.deadline)
		}

		settled = settled && !expected
		b.complete = b.complete && line.OK
		b.lines = append(b.lines, line)
	}
	return settled, nil
}

// judgeProcess returns the line of a process. isShown is false if it has closed, or has nothing to do with the
// revocation itself and owes nothing.
func (b *receiptBuilder) judgeProcess(
	record *state.GatewayInstance, poll *instanceStatus, owed duty, now time.Time,
) (line Confirmation, isShown bool) {
	line = b.newLine(record, poll, owed)
	lastAccepted := b.acked[record.GetId()]
	switch {
	case line.Reason == wire.Unconfirmed && !line.FailOpen:
		lastAccepted = b.closesAt(record, later(poll.seenAt, b.blindUntil()))
		if !now.After(lastAccepted) {
			line.ClosesAt = lastAccepted
			line.LingersUntil = lingersUntil(record, lastAccepted)
			return line, true
		}
	case !line.OK:
		return line, true
	}
	if record.GetLinger() != 0 && owed.lastRevocation != 0 {
		// Without the event, it would have gone stale. That limit stays put while the process confirms later events.
		line.LingersUntil = lingersUntil(record, earlier(lastAccepted, b.writtenBy(owed.lastRevocation).Add(closingTime(record))))
		if record.GetLinger() == wire.Unbounded || now.Before(line.LingersUntil) {
			line.OK = false
			line.Reason = wire.Lingering
			return line, true
		}
	}
	return line, line.OK && owed.isNews
}

// lingersUntil returns when the connections that a process has accepted up to lastAccepted end. It returns the zero
// time if they end at once, or never.
func lingersUntil(record *state.GatewayInstance, lastAccepted time.Time) time.Time {
	if record.GetLinger() <= 0 {
		return time.Time{}
	}
	return lastAccepted.Add(withMargin(record.GetLinger()))
}

var errRenumbered = errors.New("the events have new numbers")

// blindUntil returns the latest time at which a gateway may have got fresh data without the revocation, in a poll
// that no report shows. A gateway counts the age of its data from the leader's last confirmation, so this is
// never after the commit, whatever a silent node does.
func (b *receiptBuilder) blindUntil() (until time.Time) {
	for _, r := range b.reports {
		if r == nil || r.Lacks {
			return b.committed
		}
		until = later(until, r.timeOf(r.KnownMS))
	}
	if until.IsZero() || until.After(b.committed) {
		return b.committed
	}
	return until
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// revokingKinds lists the kinds of event that can end tokens: a tenant or its key manager may also be disabled.
const revokingKinds = defaultKinds + "," + wire.KindManager

// duty is what a receipt needs from one process.
type duty struct {
	concerned      bool
	understood     bool   // it enforces every kind of revocation that concerns it
	seq            uint64 // the event that it must confirm
	lastRevocation uint64 // the last event that may have ended one of the cluster's own tokens there; 0: none
	isNews         bool   // the revocation itself concerns it, and not only an earlier change of the tenant
}

// dutyOf returns what the revocation needs from a process. One of another tenant must confirm only the last event
// that has reached it from the revocation's tenant.
func (b *receiptBuilder) dutyOf(record *state.GatewayInstance) duty {
	gw := caller{tenants: record.GetTenants()}
	d := duty{understood: true}
	if servesTenant(gw.tenants, b.revocation.Tenant) {
		d.concerned = true
		d.isNews = true
		d.seq = b.query.Seq
		if b.first == 0 { // a connection may outlive the revocation of its token
			d.lastRevocation = b.view.Counters().Floor
		}
	}

	for _, e := range slices.Concat(b.events, b.reach) {
		if !gw.canSeeEvent(e) {
			continue
		}
		d.concerned = true
		d.seq = max(d.seq, e.GetSeq())
		revokes := e.GetTenant() != "" && e.GetIssuer() == "" && wire.HasKind(revokingKinds, e.GetKind())
		if revokes || e.GetKind() == state.KindUnshared && e.GetSeq() > b.view.Counters().Floor { // nothing tells the time of an older one
			d.lastRevocation = max(d.lastRevocation, e.GetSeq())
		}
		if wire.HasKind(revocationKinds, e.GetKind()) {
			d.isNews = d.isNews || e.GetSeq() >= b.first
			d.understood = d.understood && wire.HasKind(record.GetKinds(), e.GetKind())
		}
	}
	return d
}

// writtenBy returns a time at which the event with this number had been committed.
func (b *receiptBuilder) writtenBy(seq uint64) time.Time {
	span, err := b.view.SpanAt(seq)
	if err != nil || span == nil {
		return b.committed
	}
	return earlier(b.committed, time.UnixMilli(span.GetWrittenAt()).Add(clockSpread))
}

func (b *receiptBuilder) newLine(record *state.GatewayInstance, poll *instanceStatus, owed duty) Confirmation {
	line := Confirmation{Gateway: record.GetGateway(), Instance: record.GetName(), FailOpen: record.GetFailOpen(), Head: poll.Head, MS: -1}
	gateway := b.view.Gateway(record.GetGateway())
	line.Name = gateway.GetName()
	line.LingerMS = record.GetLinger()
	switch {
	case record.GetStatus() == state.InstanceUnknown:
		line.Reason = wire.UnknownProcesses
	case !owed.understood && record.MayAccept():
		line.Reason = wire.UnsupportedKind
	case poll.Generation != record.GetGeneration() || !poll.hasAcked(&statusQuery{Epoch: b.query.Epoch, Seq: owed.seq}):
		line.Reason = wire.Unconfirmed
	default:
		if _, ok := b.acked[record.GetId()]; !ok {
			b.acked[record.GetId()] = poll.headAt
		}
		line.OK = true
		line.MS = max(b.acked[record.GetId()].Sub(cmp.Or(b.revocation.At, b.committed)).Milliseconds(), 0)
	}
	return line
}
