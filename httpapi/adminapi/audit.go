package adminapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/tenants/audit"
)

const (
	// maxAuditScan limits the audit rows that one request scans. At the limit it returns a short page with a
	// cursor.
	maxAuditScan = 20_000
	auditChunk   = 500
)

func (a *api) auditEndpoints() []endpoint {
	return []endpoint{
		{
			method: "GET", path: "/admin/v1/audit", tenanted: true, offersStale: true,
			query: append([]string{"limit", "cursor"}, auditFilters...), serve: a.listAudit,
		},
		{
			method: "GET", path: "/admin/v1/audit/export", tenanted: true, stream: true, timeout: snapshotTimeout,
			query: auditFilters, serve: a.exportAudit,
		},
	}
}

var auditFilters = []string{"since", "until", "actor", "action", "kind", "target", "hide_logins"}

// auditFilter holds the query parameters that select audit rows.
type auditFilter struct {
	since, until                float64 // Unix seconds; 0 means no limit
	actor, action, kind, target string
	hideLogins                  bool
}

func (r *request) auditFilter() (f auditFilter, err error) {
	f = auditFilter{actor: r.query.Get("actor"), action: r.query.Get("action"), kind: r.query.Get("kind"), target: r.query.Get("target")}
	if f.hideLogins, err = r.boolParam("hide_logins"); err != nil {
		return f, err
	}
	if f.since, err = r.timeParam("since"); err == nil {
		f.until, err = r.timeParam("until")
	}
	return f, err
}

// timeParam parses a query parameter given as Unix seconds or in RFC 3339 format, and returns Unix seconds.
func (r *request) timeParam(name string) (float64, error) {
	text := r.query.Get(name)
	if text == "" {
		return 0, nil
	}
	if at, err := time.Parse(time.RFC3339, text); err == nil {
		return float64(at.UnixMilli()) / 1000, nil
	}
	n, err := strconv.ParseInt(text, 10, 53)
	if err != nil || n < 0 {
		return 0, invalidField(name, "seconds since 1970, or a time such as 2026-12-19T08:00:00Z")
	}
	return float64(n), nil
}

// matchRow reports whether an audit row matches the filter, and whether older rows can still match.
func (f *auditFilter) matchRow(line []byte) (matches, older bool) {
	if *f == (auditFilter{}) {
		return true, true
	}
	row := struct {
		Time                                      float64
		Actor, Action, Kind, Target, Client, User string
		ActorID                                   string `json:"actor_id"`
	}{}
	if json.Unmarshal(line, &row) != nil {
		return true, true // include corrupt rows so that they are noticed
	}
	if f.since != 0 && row.Time < f.since {
		return false, false
	}
	is := func(want, have string) bool { return want == "" || want == have }
	isTooNew := f.until != 0 && row.Time > f.until
	if isTooNew || f.hideLogins && strings.HasPrefix(row.Kind, audit.KindLogin) {
		return false, true
	}
	byActor := strings.Contains(row.Actor, f.actor) || f.actor == row.ActorID || f.actor == row.Client
	byAction := is(f.action, row.Action) && is(f.kind, row.Kind)
	byTarget := is(f.target, row.Target) || f.target == row.User
	return byActor && byAction && byTarget, true
}

// listAudit returns a page of audit rows, newest first. Rows are sent as stored, so their hashes can be
// verified.
func (a *api) listAudit(r *request) error {
	limit, err := r.pageLimit()
	if err != nil {
		return err
	}
	filter, err := r.auditFilter()
	if err != nil {
		return err
	}
	head, err := r.view.AuditHead(r.tenant)
	if err != nil {
		return err
	}
	after, err := a.openCursor(r, "audit")
	if err != nil {
		return err
	}
	next := head.GetSeq() + 1 // rows with a lower sequence number are still unread
	if after != "" {
		if next, err = strconv.ParseUint(after, 10, 64); err != nil {
			return err
		}
	}
	p := page[json.RawMessage]{Items: []json.RawMessage{}}
	for looked, older := 0, true; older && next > head.GetTrimmed()+1; {
		from := max(head.GetTrimmed()+1, next-min(next, auditChunk))
		var chunk [][]byte
		if err := r.view.AuditRows(r.tenant, from, next-1, func(_ uint64, line []byte) bool {
			chunk = append(chunk, bytes.Clone(line))
			return true
		}); err != nil {
			return err
		}
		if looked += len(chunk); len(chunk) == 0 {
			break // they were trimmed meanwhile
		}
		for i := len(chunk) - 1; i >= 0 && older; i-- {
			if len(p.Items) == limit {
				if p.Next, err = a.sealCursor(r, "audit", strconv.FormatUint(next, 10)); err != nil {
					return err
				}
				return r.writeJSON(fasthttp.StatusOK, p)
			}
			var matches bool
			if matches, older = filter.matchRow(chunk[i]); matches {
				p.Items = append(p.Items, chunk[i])
			}
			next--
		}
		if looked >= maxAuditScan && older && next > head.GetTrimmed()+1 {
			if p.Next, err = a.sealCursor(r, "audit", strconv.FormatUint(next, 10)); err != nil {
				return err
			}
			break
		}
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}

// exportAudit streams the matching audit rows, one per line, oldest first. audit.Verify can check an
// unfiltered export.
func (a *api) exportAudit(r *request) error {
	filter, err := r.auditFilter()
	if err != nil {
		return err
	}
	r.SetContentType("application/x-ndjson")
	r.SetStatusCode(fasthttp.StatusOK)
	head, err := r.view.AuditHead(r.tenant)
	if err != nil || r.IsHead() || head.GetSeq() == 0 {
		return err
	}
	view, tenant := r.view, r.tenant
	err = r.streamResponse(func(ctx context.Context, to io.Writer) error {
		var failed error
		err := view.AuditRows(tenant, 0, head.GetSeq(), func(_ uint64, line []byte) bool {
			if matches, _ := filter.matchRow(line); matches {
				_, failed = to.Write(append(bytes.Clone(line), '\n'))
			}
			return failed == nil && ctx.Err() == nil
		})
		if err == nil {
			err = failed
		}
		if err == nil {
			err = ctx.Err()
		}
		return err
	})
	if errors.Is(err, errEmptyStream) {
		return nil // no row matches
	}
	return err
}
