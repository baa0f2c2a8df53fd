package cluster

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// These times decide only which voters are asked. No read relies on them.
const (
	// quorumLife is how long the leader asks the same voters. It then asks all voters again, and so finds the
	// fastest ones and reads their clocks.
	quorumLife = time.Second
	// quorumGrace is added to twice the last full round's duration. After that time, the leader asks all voters.
	quorumGrace = 10 * time.Millisecond
)

// quorum remembers the voters that confirmed this leader first. They form a majority with the leader, so
// later rounds ask only them (ADR 9). Only reader.runRounds uses it.
type quorum struct {
	voters   []raft.Server // the configuration in which they were chosen
	fastest  []raft.Server // without the leader
	term     uint64
	until    time.Duration // progress.sinceStart
	patience time.Duration
	running  atomic.Int32 // queries that have not returned yet
}

// confirmTerm checks that a majority of the voters, including this node, is in the given term. Each voter
// that counts has read its term after this call began.
func (r *reader) confirmTerm(ctx context.Context, voters []raft.Server, term uint64) error {
	q := &r.quorum
	if q.term == term && r.progress.sinceStart() < q.until && slices.Equal(q.voters, voters) && r.confirmWithFastest(q) {
		return nil
	}

	q.term = 0
	begun := r.progress.sinceStart()
	fastest, err := r.confirmQuorum(ctx, voters, term)
	if err != nil {
		return err
	}

	now := r.progress.sinceStart()
	q.voters = voters
	q.fastest = fastest
	q.term = term
	q.until = now + quorumLife
	q.patience = min(2*(now-begun)+quorumGrace, roundTimeout/4)
	return nil
}

// maxStuckQueries limits the queries that wait for silent voters. Each of them holds a connection.
const maxStuckQueries = 8

// confirmWithFastest reports whether each of the quorum's voters confirms the term in time.
func (r *reader) confirmWithFastest(q *quorum) bool {
	if len(q.fastest) == 0 {
		return true // this node is the only voter
	}
	if q.running.Load() >= maxStuckQueries {
		return false
	}

	term := q.term
	confirmed := make(chan bool, len(q.fastest)) // new for each round, so that no late answer counts
	for _, v := range q.fastest {
		q.running.Add(1)
		if !r.spawnTracked(func() {
			got, err := r.group.transport.QueryTerm(v.ID, v.Address)
			q.running.Add(-1)
			confirmed <- err == nil && got == term
		}) {
			return false
		}
	}

	late := time.NewTimer(q.patience)
	defer late.Stop()
	for range q.fastest {
		select {
		case ok := <-confirmed:
			if !ok {
				return false
			}
		case <-late.C:
			return false
		}
	}
	return true
}
