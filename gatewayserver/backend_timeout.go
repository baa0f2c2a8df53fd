package gatewayserver

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

var errBackendTimeout = &core.Refusal{
	Reason: BackendTimeout, Status: http.StatusGatewayTimeout,
	Message: "the API's server has not answered in time; it may still carry out the request, so check before you send it again",
}

// answerTimer limits the wait for the headers of a backend's answer. It stands still while the proxy waits for the caller's body, and
// begins anew with each piece. So a slow upload costs no time, but a backend that stops reading does.
type answerTimer struct {
	mu    sync.Mutex
	timer *time.Timer // nil once the wait is over
	limit time.Duration
}

// start calls expire after limit, unless stop comes first.
func (t *answerTimer) start(limit time.Duration, expire func()) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.limit = limit
	t.timer = time.AfterFunc(limit, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.timer != nil {
			t.timer = nil
			expire()
		}
	})
}

func (t *answerTimer) pause() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.timer != nil {
		t.timer.Stop()
	}
}

func (t *answerTimer) restart() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.timer != nil {
		t.timer.Reset(t.limit)
	}
}

// stop ends the wait. When it returns, expire has either run or never will.
func (t *answerTimer) stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.timer != nil {
		t.timer.Stop()
		t.timer = nil
	}
}

// limitWait ends the request if its backend does not begin to answer within the API's timeout.
func (g *guard) limitWait() {
	limit := g.backend.route.API.Backend.Timeout()
	g.answerTimer.start(limit, func() {
		g.interrupt(errBackendTimeout)
		g.proxy.warnings.warn(g.request.API, "a backend has not answered in time; if it needs longer, raise the API's backend_timeout",
			"timeout", limit.String())
	})
}

func (g *guard) hasTimedOut() bool { return errors.Is(context.Cause(g.ctx), errBackendTimeout) }
