package fsm

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// endedInstanceTTL is how many milliseconds the record of a closed or signed-off process stays, so that
// operators can still see it and a late poll does not record it again.
const endedInstanceTTL = 3_600_000

func (s step) putGatewayInstance(c *command.PutGatewayInstance) command.Result {
	next := c.GetInstance()
	statuses := []string{state.InstanceActive, state.InstanceClosing, state.InstanceClosed, state.InstanceSignedOff}
	if !validIDs(next.GetId()) || !fitsKey(state.UnknownInstanceID(next.GetGateway())) || !slices.Contains(statuses, next.GetStatus()) {
		return reject(command.Invalid)
	}
	old := s.GatewayInstance(next.GetId())
	switch {
	case c.GetExpect() != 0 && c.GetExpect() != old.GetGeneration(), old.Supersedes(next):
		return reject(command.Stale)
	case old.Matches(next): // a process sends two polls at once
		return command.Result{Generation: old.GetGeneration()}
	}
	next.Generation = s.index
	next.ExpiresAt = 0
	if !next.MayAccept() {
		next.ExpiresAt = s.now + endedInstanceTTL
	}
	if next.GetSilentSince() != 0 {
		next.ExpiresAt += state.MaxOutageBound * 1000
	}
	if next.GetStatus() == state.InstanceActive {
		s.DeleteGatewayInstance(state.UnknownInstanceID(next.GetGateway()))
	}
	s.PutGatewayInstance(next)
	return command.Result{Generation: s.index}
}

func (s step) writeOffGatewayInstance(c *command.WriteOffGatewayInstance) command.Result {
	if !fitsKey(c.GetRecords()...) {
		return reject(command.Invalid)
	}
	if len(c.GetRecords()) == 0 {
		return reject(command.NotFound)
	}
	for _, id := range c.GetRecords() {
		s.DeleteGatewayInstance(id)
	}
	return command.Result{}
}

// assumeUnknownInstances is for moments at which records may be missing. Receipts then wait for each gateway
// without a record, until one of its processes polls or an operator writes it off.
func (s step) assumeUnknownInstances() {
	known := s.GatewayInstances()
	for _, instance := range s.UnknownInstances(known) {
		instance.Generation = s.index
		s.PutGatewayInstance(instance)
	}
}

// reportLostHistory handles the proof that the cluster has lost events. It moves the head above every number
// that the lost history can have used, and makes all gateways load a snapshot.
func (s step) reportLostHistory(c *command.ReportLostHistory) command.Result {
	span := s.SpanAt(c.GetSeq())
	cluster := s.Cluster()
	wellFormed := len(c.GetHash()) == state.SpanHashSize && c.GetSeq() < 1<<62
	if cluster == nil || !wellFormed || bytes.Equal(span.GetHash(), c.GetHash()) {
		return reject(command.Invalid)
	}
	if resumed := cluster.GetLostHistory().GetResumedAt(); c.GetSeq() < resumed {
		return command.Result{Seq: resumed} // another gateway has shown this loss
	}
	reused := s.FirstEventSince(c.GetWrittenAt())
	s.skipLostEvents(max(s.Head(), c.GetSeq()))
	s.renumberRevocations(reused)
	s.RequireSnapshot()
	cluster = cloneOf(cluster)
	cluster.LostHistory = &state.LostHistory{NoticedAt: s.now, Gateway: c.GetGateway(), Seq: c.GetSeq(), ResumedAt: s.Head()}
	s.PutCluster(cluster)
	seq := s.Head()
	s.assumeUnknownInstances()
	return command.Result{Seq: seq}
}

// renumberRevocations repeats the revocations from the number `first` on. A token from the lost history can
// carry a higher number than they do, and would seem to have been issued after them.
func (s step) renumberRevocations(first uint64) {
	var events []*state.Event
	abortOn(s.EachRevocation("", func(e *state.Event) {
		if isRevocationKind(e.GetKind()) && e.GetSeq() >= first {
			events = append(events, e)
		}
	}))
	slices.SortFunc(events, func(a, b *state.Event) int { return cmp.Compare(a.GetSeq(), b.GetSeq()) })
	for _, e := range events {
		s.PutRevocation(&state.Revocation{Seq: e.GetSeq()}, e)
	}
}

// HeadMargin is more than the number of events that a cluster can write in a second. Times the Unix time, it stays below 2^53,
// which JSON can hold.
const HeadMargin = 1 << 20

// skipLostEvents moves the head above every number that another history of this state can have used (I5), or its tokens would
// look newer than our revocations. known is the highest that anybody has reported. The clock covers the others, including those
// of earlier restores of the same backup.
func (s step) skipLostEvents(known uint64) {
	s.SkipTo(max(known+HeadMargin, uint64(s.now/1000)*HeadMargin))
}

func (s step) putGateway(c *command.PutGateway) command.Result {
	g := c.GetGateway()
	if g.GetId() == "" || !fitsKey(g.GetId()) || len(g.GetCredential()) != 32 {
		return reject(command.Invalid)
	}
	old := s.Gateway(g.GetId())
	if c.GetExpect() != 0 && c.GetExpect() != old.GetGeneration() {
		return reject(command.Stale)
	}
	if other := s.GatewayByCredential([32]byte(g.GetCredential())); other != nil && other.GetId() != g.GetId() {
		return reject(command.Conflict)
	}
	g.Generation = s.index
	s.PutGateway(old, g)
	return command.Result{Generation: s.index}
}

func (s step) deleteGateway(c *command.DeleteGateway) command.Result {
	if !fitsKey(c.GetId()) {
		return reject(command.Invalid)
	}
	g := s.Gateway(c.GetId())
	if g == nil {
		return reject(command.NotFound)
	}
	s.DeleteGateway(g)
	return command.Result{}
}
