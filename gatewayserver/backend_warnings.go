package gatewayserver

import (
	"log/slog"
	"sync"
	"time"
)

const (
	warningPeriod     = 10 * time.Second
	warningsPerPeriod = 10 // of one message about one API
)

// backendWarnings logs what goes wrong between the proxy and its backends. Under a flood it leaves lines out, since the metrics and
// the access log have each call. It is safe for concurrent use.
type backendWarnings struct {
	log *slog.Logger

	mu     sync.Mutex
	began  time.Time // the period
	counts map[backendWarning]int
}

type backendWarning struct{ api, message string }

func (w *backendWarnings) warn(api, message string, fields ...any) {
	if w.admit(backendWarning{api, message}, time.Now()) {
		w.log.Warn(message, append([]any{"api", api}, fields...)...)
	}
}

func (w *backendWarnings) admit(warning backendWarning, now time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	if now.Sub(w.began) >= warningPeriod {
		w.began = now
		w.counts = map[backendWarning]int{}
	}
	w.counts[warning]++
	return w.counts[warning] <= warningsPerPeriod
}
