package server

import (
	"context"
	"encoding/json"
	"math"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	dto "github.com/prometheus/client_model/go"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/adminapi"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
)

// topicMetrics is the RPC topic on which nodes request each other's counters.
const topicMetrics = "keyraft.figures"

// countersTimeout limits the wait for other nodes' metric counters. It is below one second, because the live
// metrics are refreshed every second.
const countersTimeout = 700 * time.Millisecond

// localCounters returns this node's counters from the metrics registry as JSON.
func (s *Server) localCounters(context.Context, string, []byte) ([]byte, error) {
	families, err := s.reg.Gather()
	if err != nil {
		return nil, err
	}

	c := adminapi.NodeMetrics{Tokens: map[string]uint64{}, Backups: s.services.Backups.List()}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			switch f.GetName() {
			case "keyraft_token_requests_total":
				if n := uint64(m.GetCounter().GetValue()); labelValue(m, "result") == "ok" {
					c.Tokens[labelValue(m, "grant")] += n
				} else {
					c.Refused += n
				}
			case "keyraft_http_request_seconds":
				c.Requests += m.GetHistogram().GetSampleCount()
				if labelValue(m, "route") == oauthapi.TokenPath {
					c.Token = histogramTimes(m.GetHistogram())
				}
			case "keyraft_raft_commit_seconds":
				c.Commit = histogramTimes(m.GetHistogram())
			case "keyraft_gateway_reach_seconds":
				c.Reach = histogramTimes(m.GetHistogram())
			}
		}
	}
	return json.Marshal(c)
}

func labelValue(m *dto.Metric, name string) string {
	for _, l := range m.GetLabel() {
		if l.GetName() == name {
			return l.GetValue()
		}
	}
	return ""
}

func histogramTimes(h *dto.Histogram) adminapi.Histogram {
	t := adminapi.Histogram{All: h.GetSampleCount()}
	for _, b := range h.GetBucket() {
		if !math.IsInf(b.GetUpperBound(), 1) {
			t.Bounds = append(t.Bounds, b.GetUpperBound())
			t.Counts = append(t.Counts, b.GetCumulativeCount())
		}
	}
	return t
}

// collectCounters returns the counters of all nodes by node id. It omits nodes that do not respond in time.
func (s *Server) collectCounters(ctx context.Context) map[string]adminapi.NodeMetrics {
	return askEveryNode[adminapi.NodeMetrics](ctx, s.node, countersTimeout, topicMetrics, nil)
}

// askEveryNode returns the JSON answers of all nodes by node id. It omits nodes that do not respond in time.
func askEveryNode[T any](ctx context.Context, nodes askedNodes, timeout time.Duration, topic string, question []byte) map[string]T {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	all := map[string]T{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, id := range nodes.NodeIDs() {
		wg.Go(func() {
			body, err := nodes.Ask(ctx, id, topic, question)
			var c T
			if err != nil || json.Unmarshal(body, &c) != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			all[id] = c
		})
	}
	wg.Wait()
	return all
}

// originForm matches the origins that a Content Security Policy can list. IPv6 addresses are not allowed
// there.
var originForm = regexp.MustCompile(`^https?://[a-z0-9.-]+(:\d+)?$`)

// maxOrigins limits the number of node origins in a Content Security Policy.
const maxOrigins = 16

// nodeOrigins returns the web origins of the issuer and of the nodes' APIs. It returns nil if issuer and nodes
// use different schemes, because browsers block mixed content.
func (s *Server) nodeOrigins(v *state.View) []string {
	scheme, port := "http://", ":80"
	if s.tls != nil {
		scheme, port = "https://", ":443"
	}
	cluster := v.Cluster()
	issuer, err := url.Parse(cluster.GetIssuer())
	if err != nil || issuer.Scheme+"://" != scheme {
		return nil
	}
	out := []string{}
	add := func(host string) {
		origin := strings.ToLower(scheme + strings.TrimSuffix(host, port))
		if len(out) < maxOrigins && originForm.MatchString(origin) && !slices.Contains(out, origin) {
			out = append(out, origin)
		}
	}
	add(issuer.Host)
	for _, n := range v.Nodes() {
		if !n.GetRemoved() {
			add(n.GetApiAddr())
		}
	}
	return out
}
