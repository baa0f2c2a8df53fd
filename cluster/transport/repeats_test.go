package transport

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/faketime"
)

func TestOnlyARepeatToAHealthyFollowerIsLeftOut(t *testing.T) {
	const gap = 200 * time.Millisecond
	type request = raft.AppendEntriesRequest
	heartbeat, accepted := &request{Term: 2}, &raft.AppendEntriesResponse{Term: 2, Success: true}
	beatFor := func(r *repeats, d time.Duration) {
		for range d / (gap / 2) {
			time.Sleep(gap / 2)
			r.note("n2", "here", heartbeat, accepted)
		}
	}

	for name, c := range map[string]struct {
		leftOut bool
		change  func(*repeats, *request)
	}{
		"the same":          {true, func(*repeats, *request) {}},
		"after heartbeats":  {true, func(r *repeats, _ *request) { beatFor(r, time.Second) }},
		"after a long time": {false, func(r *repeats, _ *request) { beatFor(r, repeatAnyway) }},
		"after silence":     {false, func(*repeats, *request) { time.Sleep(gap) }},
		"after a refusal":   {false, func(r *repeats, _ *request) { r.note("n2", "here", heartbeat, &raft.AppendEntriesResponse{Term: 3}) }},
		"after a restart":   {false, func(r *repeats, _ *request) { r.note("n2", "here", heartbeat, nil); beatFor(r, gap) }},
		"another address":   {false, func(r *repeats, q *request) { r.note("n2", "there", q, accepted) }},
		"a new commit":      {false, func(_ *repeats, q *request) { q.LeaderCommitIndex++ }},
		"a new term":        {false, func(_ *repeats, q *request) { q.Term++ }},
		"a longer log":      {false, func(_ *repeats, q *request) { q.PrevLogEntry++ }},
		"entries":           {false, func(_ *repeats, q *request) { q.Entries = []*raft.Log{{Index: 8}} }},
		"a heartbeat":       {false, func(r *repeats, q *request) { beatFor(r, gap); *q = *heartbeat }},
	} {
		faketime.RunInProcess(t, func(t *testing.T) {
			r, q := &repeats{}, &request{Term: 2, PrevLogEntry: 7, PrevLogTerm: 2, LeaderCommitIndex: 6}
			r.note("n2", "here", q, accepted)
			c.change(r, q)
			_, leftOut := r.recall("n2", "here", q, gap)
			assert.Equal(t, c.leftOut, leftOut, name)
		})
	}
}
