package adminapi

import (
	"cmp"
	"errors"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/tenants/audit"
)

const (
	maxFeedWait = time.Minute
	// feedInterval is how often a waiting request looks at this node's end of the log. It also gathers the rows of a
	// busy cluster into fewer responses.
	feedInterval = 100 * time.Millisecond
)

// auditFeedEndpoint returns the feed of one tenant if tenanted is set, and otherwise that of all.
func (a *api) auditFeedEndpoint(path string, tenanted bool) endpoint {
	return endpoint{
		method: "GET", path: path, tenanted: tenanted, poll: true, timeout: maxFeedWait + 3*a.WriteTimeout,
		query: append([]string{"after", "wait", "limit"}, auditFilters...),
		serve: func(r *request) error { return explainFeedError(a.serveAuditFeed(r)) },
	}
}

func (a *api) serveAuditFeed(r *request) (err error) {
	q := audit.FeedQuery{Log: state.AuditFeed, After: cmp.Or(r.query.Get("after"), audit.Start)}
	if r.endpoint.tenanted {
		q.Log = r.tenant
	}
	if q.Limit, err = r.pageLimit(); err != nil {
		return err
	}
	if q.Filter, err = r.auditFilter(); err != nil {
		return err
	}
	wait, err := parseDuration("wait", cmp.Or(r.query.Get("wait"), "0"))
	if err != nil {
		return err
	}

	deadline := time.Now().Add(min(wait, maxFeedWait))
	checkAccess := a.watchAccess(r, state.Local)
	for {
		p, err := audit.ReadFeed(r.view, q)
		if err != nil {
			return err
		}
		if err := checkAccess(); err != nil { // the log may have grown since the caller was admitted
			return err
		}
		if len(p.Items) > 0 || p.More || p.Missed > 0 || !a.awaitAuditRows(r, q.Log, p.Number, deadline) {
			for i, entry := range p.Items {
				p.Items[i].Row = r.auditRowView()(entry.Row)
			}
			return r.writeJSON(fasthttp.StatusOK, p)
		}

		if err := a.recheckAccess(r); err != nil {
			return err
		}
		if err := a.awaitPlace(r); err != nil {
			return err
		}
		q.After = p.Position
	}
}

// awaitAuditRows reports whether the log's end moves before the deadline, and before the node stops.
func (a *api) awaitAuditRows(r *request, log string, end uint64, deadline time.Time) bool {
	for time.Now().Before(deadline) {
		fairshare.StepAside(r.ctx)
		select {
		case <-r.ctx.Done():
			return false
		case <-time.After(feedInterval):
		}
		// A restore closes the view's store, so an error is a reason to look again too.
		if head, err := r.view.AuditHead(log); err != nil || head.GetSeq() != end {
			return true
		}
	}
	return false
}

func explainFeedError(err error) error {
	switch {
	case errors.Is(err, audit.ErrBadPosition):
		return invalidField("after", "must be start, now or a position from this feed")
	case errors.Is(err, audit.ErrExpired):
		return httpapi.NewProblem(fasthttp.StatusGone, "position_expired", "after",
			"rows after this position were older than audit_retention and are gone; continue from the position start")
	case errors.Is(err, audit.ErrOtherHistory):
		return httpapi.NewProblem(fasthttp.StatusGone, "position_unknown", "after",
			"this position is from another feed, or was lost in a restore or with a deleted tenant; continue from the position start or now")
	}
	return err
}
