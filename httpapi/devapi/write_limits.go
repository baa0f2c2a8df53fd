package devapi

import (
	"cmp"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/internal/limit/window"
	"github.com/keyraft/keyraft/internal/oauth"
)

// writeKind says against which of a developer's hourly limits a request counts. They are apart, so that her edits never keep her
// from ending a key that has leaked.
type writeKind int

const (
	byMethod writeKind = iota // see endpoint.kindOfWrite
	noWrite                   // it is not counted
	edit                      // any write that is none of the following
	ending                    // it ends a credential, a subscription or an application
	creation                  // of an API key, whose revocation gateways then hold for a week
)

const defaultHourlyLimit = 1000

func (e *endpoint) kindOfWrite() writeKind {
	switch {
	case e.counts != byMethod:
		return e.counts
	case e.method == "GET":
		return noWrite
	case e.method == "DELETE":
		return ending
	}
	return edit
}

// writeLimit counts one kind of write for each developer. It is safe for concurrent use.
type writeLimit struct {
	most    int
	refusal string // with a verb for most
	window  window.Window
}

func newWriteLimits(d Deps) map[writeKind]*writeLimit {
	hourly := func(most int, refusal string) *writeLimit {
		return &writeLimit{most: cmp.Or(most, defaultHourlyLimit), refusal: refusal, window: window.Window{Duration: time.Hour}}
	}
	return map[writeKind]*writeLimit{
		edit: hourly(d.DeveloperWrites, "a developer may make %d changes in an hour; try again later, or ask an administrator. "+
			"You can still revoke and delete keys"),
		ending:   hourly(d.DeveloperWrites, "a developer may revoke or delete %d times in an hour; try again later, or ask an administrator"),
		creation: hourly(d.NewAPIKeys, "a developer may create %d API keys in an hour; try again later, or ask an administrator"),
	}
}

// countWrite counts a developer's request, whether or not it succeeds, and returns a 429 error above her limit.
func (a *api) countWrite(e *endpoint, dev *applications.Developer) error {
	limit := a.writeLimits[e.kindOfWrite()]
	if limit == nil || dev.Admin {
		return nil
	}

	now := a.Callers.Now()
	if limit.window.Add(now, dev.Tenant+"\x00"+dev.Owner, "") <= limit.most {
		return nil
	}
	return oauth.SlowDown.Withf(limit.refusal, limit.most).
		WithStatus(fasthttp.StatusTooManyRequests).WithRetryAfter(limit.window.SecondsLeft(now))
}
