package oauthapi

import (
	"cmp"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/limit/window"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Limits holds rate limits per caller and node. They count per minute, unless a field says otherwise. Zero
// selects the default, which is far above normal use.
type Limits struct {
	// Pushed limits the pushed authorization requests per client and IP address (RFC 9126 §2.3).
	Pushed int
	// Guesses limits a client's introspections of tokens that this cluster never issued. Real tokens are
	// never limited, so an attacker cannot disable an API by sending it garbage.
	Guesses int
	// ChildAgents limits the agents that one tree of agents starts in an hour. A full tree can replace its
	// children, and each child leaves audit rows and a revocation.
	ChildAgents int
}

const (
	defaultPushed  = 6000
	defaultGuesses = 6000

	defaultChildAgents = 1000
)

// rateLimiter limits one kind of request per caller and minute.
type rateLimiter struct {
	perMinute int
	window    window.Window
	now       func() time.Time
}

func newRateLimiter(limit, otherwise int, now func() time.Time) *rateLimiter {
	limit = cmp.Or(limit, otherwise)
	return &rateLimiter{perMinute: limit, window: window.Window{Duration: time.Minute}, now: now}
}

// countRequest counts one request against a per-minute limit and returns a 429 error above the limit.
// Requests are counted per caller ID (owner) and IP address, which may be "". `what` describes the counted
// requests in the error message.
func (l *rateLimiter) countRequest(owner, address, what string) error {
	if l.window.Add(l.now(), owner, address) <= l.perMinute {
		return nil
	}
	return oauth.SlowDown.Withf("more than %d %s within a minute; wait before you send more", l.perMinute, what).
		WithStatus(fasthttp.StatusTooManyRequests).WithRetryAfter(int(time.Minute / time.Second))
}
