package loadgen

import (
	"errors"
	"os"
	"time"
)

// Sync measures disk sync speed by repeatedly appending and syncing 4 KiB in dir for the given duration. It
// returns "rate", "p50_us" and "p99_us".
func Sync(dir string, long time.Duration) (_ Metrics, err error) {
	f, err := os.CreateTemp(dir, "sync-*")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
	h := NewHistogram()
	block := make([]byte, 4<<10)
	begun := time.Now()
	for last := begun; last.Sub(begun) < long; {
		if _, err := f.Write(block); err != nil {
			return nil, err
		}
		if err := syncData(f); err != nil {
			return nil, err
		}
		now := time.Now()
		h.Record(now.Sub(last))
		last = now
	}
	return Metrics{"rate": float64(h.Count()) / time.Since(begun).Seconds(), "p50_us": toMicros(h.At(50)), "p99_us": toMicros(h.At(99))}, nil
}
