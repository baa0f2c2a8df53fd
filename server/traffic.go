package server

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/refusals"
	"github.com/keyraft/keyraft/tenants/traffic"
)

// topicTraffic is the RPC topic on which nodes ask each other for their refusals, counts and times of last use.
const topicTraffic = "keyraft.traffic"

func (s *Services) buildTraffic() {
	s.refusalLog = refusals.NewLog(s.log)
	s.Traffic = traffic.New(traffic.Config{
		View: s.node.LocalView, Propose: s.Propose, Now: s.cfg.Now,
		AskOthers: func(ctx context.Context, q *traffic.Query) ([]*traffic.Report, bool) {
			return askOthers[traffic.Report](ctx, s.node, topicTraffic, q)
		},
	})
}

// recordRefusal keeps and logs a refusal. It implements httpapi.Config.Refused.
func (s *Services) recordRefusal(r *refusals.Record, byOutsider bool) {
	r.Node = s.node.ID()
	s.Traffic.AddRefusal(r, byOutsider)
	s.refusalLog.Add(r)
}

// keepReportedRefusal keeps a gateway's refusal, which the gateway has logged itself. It implements gatewayapi.Deps.Refused.
func (s *Services) keepReportedRefusal(r *refusals.Record, ago time.Duration) {
	r.Node = s.node.ID()
	s.Traffic.AddReportedRefusal(r, ago)
}

// answerTraffic answers another node's traffic.Query. Both bodies are JSON.
func (s *Services) answerTraffic(_ context.Context, _ string, body []byte) ([]byte, error) {
	var q traffic.Query
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, err
	}
	return json.Marshal(s.Traffic.Report(&q))
}

// askOthers sends a query as JSON to all other nodes at once. complete is false if one did not answer in time.
func askOthers[Answer any](ctx context.Context, node Node, topic string, query any) (answers []*Answer, complete bool) {
	body, err := json.Marshal(query)
	if err != nil {
		return nil, false
	}

	ctx, cancel := context.WithTimeout(ctx, countersTimeout)
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(node.NodeIDs()), func(id string) bool { return id == node.ID() })
	answers = make([]*Answer, len(others))
	var wg sync.WaitGroup
	for i, id := range others {
		wg.Go(func() {
			var answer Answer
			if text, err := node.Ask(ctx, id, topic, body); err == nil && json.Unmarshal(text, &answer) == nil {
				answers[i] = &answer
			}
		})
	}
	wg.Wait()

	answers = slices.DeleteFunc(answers, func(a *Answer) bool { return a == nil })
	return answers, len(answers) == len(others)
}
