package server

import (
	"context"
	"encoding/json"
	"sync"

	"github.com/keyraft/keyraft/grants"
)

// topicActivity is the RPC topic on which nodes ask each other what agents did.
const topicActivity = "keyraft.agents"

// answerActivity answers another node's grants.ActivityQuery. Both bodies are JSON.
func (s *Services) answerActivity(_ context.Context, _ string, body []byte) ([]byte, error) {
	var q grants.ActivityQuery
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, err
	}
	return json.Marshal(s.activity.Report(&q))
}

// collectActivity merges what all nodes remember of the agents in q. complete is false if a node did not answer
// in time.
func (s *Services) collectActivity(ctx context.Context, q *grants.ActivityQuery) (all grants.ActivityReport, complete bool) {
	all.Merge(s.activity.Report(q))
	body, err := json.Marshal(q)
	if err != nil {
		return all, false
	}
	ctx, cancel := context.WithTimeout(ctx, countersTimeout)
	defer cancel()
	complete = true
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, id := range s.node.NodeIDs() {
		if id == s.node.ID() {
			continue
		}
		wg.Go(func() {
			var report grants.ActivityReport
			answer, err := s.node.Ask(ctx, id, topicActivity, body)
			if err == nil {
				err = json.Unmarshal(answer, &report)
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				complete = false
				return
			}
			all.Merge(&report)
		})
	}
	wg.Wait()
	return all, complete
}
