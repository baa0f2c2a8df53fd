package e2e

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// TestMonitoringNeedsNoQuorum freezes two of three voters, so that every request to them hangs.
func TestMonitoringNeedsNoQuorum(t *testing.T) {
	t.Parallel()

	w, nodes := startCluster(t)
	last := nodes[0]
	for _, n := range nodes[1:] {
		n.pause()
		defer n.resume()
	}

	expect := func(path string, status int, text string) {
		w.await(path, func(ctx context.Context) error {
			req := must(http.NewRequestWithContext(ctx, http.MethodGet, last.Base+path, nil))(t)
			req.Header.Set("Authorization", "Bearer "+w.admin)
			resp, err := w.http.Do(req)
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			if body := readAll(t, resp.Body); resp.StatusCode != status || !strings.Contains(body, text) {
				return fmt.Errorf("%d %.300s", resp.StatusCode, body)
			}
			return nil
		})
	}

	expect("/readyz?require=leader&verbose", 503, "no leader is reachable")
	expect("/livez", 200, "live")
	expect("/metrics", 200, `keyraft_admission_refused_total{class="oauth"} 0`)
	expect("/admin/v1/cluster/status", 200, `"healthy":false`)
}

func TestANodeThatRestartsAloneSaysForWhomItWaits(t *testing.T) {
	t.Parallel()
	w, nodes := startCluster(t)
	for _, n := range nodes {
		n.kill()
	}
	nodes[0].launch()
	var line string
	w.await("the hint", func(context.Context) error {
		if line = regexp.MustCompile(`waiting for a majority.*\n`).FindString(nodes[0].proc.ReadLog()); line == "" {
			return fmt.Errorf("the log ends with %s", nodes[0].proc.LogTail(1))
		}
		return nil
	})
	for _, n := range nodes[1:] {
		assert.Contains(t, line, n.ready.NodeID+" at ")
	}
	assert.NotContains(t, line, nodes[0].ready.NodeID+" at ")
	assert.Regexp(t, `needed\W+1\b`, line)
	assert.Contains(t, line, nodes[0].Base+"/portal")
	nodes[1].run()
	nodes[0].awaitReady()
}
