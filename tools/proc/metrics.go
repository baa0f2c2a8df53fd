package proc

import (
	"bufio"
	"context"
	"net/http"
	"strconv"
	"strings"
)

// ReadMetrics returns a node's metrics by the name of each series, such as `keyraft_table_rows{table="sessions"}`.
func (a API) ReadMetrics(ctx context.Context) (map[string]float64, error) {
	req, err := a.newRequest(ctx, http.MethodGet, "/metrics", nil)
	if err != nil {
		return nil, err
	}
	resp, err := a.HTTP.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }() // only read
	if resp.StatusCode != http.StatusOK {
		return nil, &StatusError{Status: resp.StatusCode}
	}

	series := map[string]float64{}
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		name, text, _ := strings.CutLast(lines.Text(), " ")
		if value, err := strconv.ParseFloat(text, 64); err == nil && !strings.HasPrefix(name, "#") {
			series[name] = value
		}
	}
	return series, lines.Err()
}
