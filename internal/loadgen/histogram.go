package loadgen

import (
	"encoding/json"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Range and precision of a Histogram: three significant digits from 128 ns to one hour. Longer durations
// count as one hour.
const (
	shortest = 128
	longest  = time.Hour
	digits   = 3
)

// Histogram records durations with three significant digits. It wraps HdrHistogram, because
// Prometheus's fixed buckets are too coarse for p99.9 and the maximum. It is not safe for
// concurrent use.
type Histogram struct{ hdr *hdrhistogram.Histogram }

// NewHistogram returns an empty histogram, which uses about 200 KiB.
func NewHistogram() *Histogram {
	return &Histogram{hdrhistogram.New(shortest, int64(longest), digits)}
}

// Record counts one duration.
func (h *Histogram) Record(d time.Duration) { h.RecordN(d, 1) }

// RecordN counts one duration n times.
func (h *Histogram) RecordN(d time.Duration, n int64) {
	_ = h.hdr.RecordValues(int64(min(max(d, 0), longest)), n) // fails only outside the bounds
}

// Merge adds the samples of other to h.
func (h *Histogram) Merge(other *Histogram) { h.hdr.Merge(other.hdr) }

// Reset removes all samples.
func (h *Histogram) Reset() { h.hdr.Reset() }

// Count returns the number of samples.
func (h *Histogram) Count() int64 { return h.hdr.TotalCount() }

// At returns the duration at the given percentile, or 0 if the histogram is empty.
func (h *Histogram) At(percent float64) time.Duration {
	if h.Count() == 0 {
		return 0
	}
	return time.Duration(h.hdr.ValueAtPercentile(percent))
}

// Max is the longest duration, to the precision of the histogram.
func (h *Histogram) Max() time.Duration {
	if h.Count() == 0 {
		return 0
	}
	return time.Duration(h.hdr.Max())
}

// Mean is the mean duration.
func (h *Histogram) Mean() time.Duration {
	if h.Count() == 0 {
		return 0
	}
	return time.Duration(h.hdr.Mean())
}

// MarshalJSON writes the usual percentiles, in microseconds.
func (h *Histogram) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		Count int64   `json:"count"`
		Mean  float64 `json:"mean"`
		P50   float64 `json:"p50"`
		P90   float64 `json:"p90"`
		P99   float64 `json:"p99"`
		P999  float64 `json:"p99_9"`
		Max   float64 `json:"max"`
	}{h.Count(), toMicros(h.Mean()), toMicros(h.At(50)), toMicros(h.At(90)), toMicros(h.At(99)), toMicros(h.At(99.9)), toMicros(h.Max())})
}
