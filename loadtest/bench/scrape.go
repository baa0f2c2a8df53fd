package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/tools/proc"
)

// series maps Prometheus series names, including their labels, to values.
type series map[string]float64

// scrapeMetrics reads a node's metrics.
func scrapeMetrics(ctx context.Context, n *proc.Node) (_ series, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, n.Base+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	resp, err := n.HTTP.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, resp.Body.Close()) }()
	text, err := io.ReadAll(io.LimitReader(resp.Body, 16<<20))
	if err != nil || resp.StatusCode != http.StatusOK {
		return nil, errors.Join(err, fmt.Errorf("the metrics of %s: status %d", n.Name, resp.StatusCode))
	}
	return parseSeries(text), nil
}

// parseSeries parses the Prometheus text format. It skips comments and lines without a numeric value.
func parseSeries(text []byte) series {
	s := series{}
	for line := range bytes.Lines(text) {
		line = bytes.TrimSpace(line)
		at := bytes.LastIndexByte(line, ' ')
		if at <= 0 || line[0] == '#' {
			continue
		}
		if v, err := strconv.ParseFloat(string(line[at+1:]), 64); err == nil {
			s[string(line[:at])] = v
		}
	}
	return s
}

// bucket is a cumulative histogram bucket with its upper limit and count.
type bucket struct{ most, count float64 }

// bucketsSince returns the named histogram's sorted buckets, minus the counts of the given earlier scrape.
func (s series) bucketsSince(before series, name string) (out []bucket) {
	for key, count := range s {
		label, found := strings.CutPrefix(key, name+`_bucket{le="`)
		if !found {
			continue
		}
		upperBound, err := strconv.ParseFloat(strings.TrimSuffix(label, `"}`), 64)
		if err == nil && !math.IsNaN(upperBound) {
			out = append(out, bucket{upperBound, count - before[key]})
		}
	}
	slices.SortFunc(out, func(a, b bucket) int {
		if a.most < b.most {
			return -1
		}
		return 1
	})
	return out
}

// quantile estimates a quantile by linear interpolation within a bucket, like Prometheus. It returns 0 for an
// empty histogram.
func quantile(buckets []bucket, share float64) float64 {
	if len(buckets) == 0 {
		return 0
	}
	rank := share * buckets[len(buckets)-1].count
	var below bucket
	for _, b := range buckets {
		if b.count >= rank && b.count > below.count {
			if math.IsInf(b.most, 1) {
				return below.most
			}
			return below.most + (b.most-below.most)*(rank-below.count)/(b.count-below.count)
		}
		below = b
	}
	return 0
}
