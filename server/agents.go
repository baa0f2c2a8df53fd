package server

import (
	"context"
	"encoding/json"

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
	others, complete := askOthers[grants.ActivityReport](ctx, s.node, topicActivity, q)
	for _, report := range others {
		all.Merge(report)
	}
	return all, complete
}
