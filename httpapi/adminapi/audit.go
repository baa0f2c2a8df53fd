package adminapi

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/wording"
	"github.com/keyraft/keyraft/tenants/audit"
)

func (a *api) auditEndpoints() []endpoint {
	return []endpoint{
		{
			method: "GET", path: "/admin/v1/audit", tenanted: true, offersStale: true,
			query: append([]string{"limit", "cursor"}, auditFilters...), serve: a.listAudit,
		},
		{
			method: "GET", path: "/admin/v1/audit/export", tenanted: true, stream: true, timeout: snapshotTimeout,
			query: auditFilters, cost: httpapi.Lengthy, serve: a.exportAudit,
		},
		a.auditFeedEndpoint("/admin/v1/audit/feed", true),
		a.auditFeedEndpoint(clusterPath+"/audit/feed", false),
	}
}

var auditFilters = []string{"since", "until", "actor", "action", "kind", "target", "search", "hide_logins"}

func (r *request) auditFilter() (f audit.Filter, err error) {
	f = audit.Filter{Actor: r.query.Get("actor"), Action: r.query.Get("action"), Kind: r.query.Get("kind"), Target: r.query.Get("target")}
	f.Search = strings.TrimSpace(r.query.Get("search"))
	if f.HideLogins, err = r.boolParam("hide_logins"); err != nil {
		return f, err
	}
	if f.Since, err = r.timeParam("since"); err != nil {
		return f, err
	}
	f.Until, err = r.timeParam("until")
	return f, err
}

// timeParam parses a query parameter given as Unix seconds or in RFC 3339 format, and returns Unix milliseconds.
func (r *request) timeParam(name string) (int64, error) {
	text := r.query.Get(name)
	if text == "" {
		return 0, nil
	}
	if at, err := time.Parse(time.RFC3339, text); err == nil {
		return at.UnixMilli(), nil
	}
	n, err := strconv.ParseInt(text, 10, 53)
	if err != nil || n < 0 {
		return 0, invalidField(name, "give a time from 1970 on; %s", wording.TimeForms(name))
	}
	return n * 1000, nil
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

	after, err := a.openCursor(r, "audit")
	if err != nil {
		return err
	}
	before := uint64(math.MaxUint64)
	if after != "" {
		if before, err = strconv.ParseUint(after, 10, 64); err != nil {
			return err
		}
	}

	found, err := audit.List(r.view, r.tenant, filter, before, limit)
	if err != nil {
		return err
	}

	for i, line := range found.Rows {
		found.Rows[i] = r.auditRowView()(line)
	}
	p := page[json.RawMessage]{Items: found.Rows}
	if found.Before != 0 {
		if p.Next, err = a.sealCursor(r, "audit", strconv.FormatUint(found.Before, 10)); err != nil {
			return err
		}
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}

// auditRowView returns the function that turns a stored row into what the caller may see.
func (r *request) auditRowView() func(line []byte) []byte {
	if r.caller.IsReader() {
		return audit.ForReader
	}
	return audit.ForAdministrator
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
	if r.IsHead() {
		return nil
	}
	view, tenant, show := r.view, r.tenant, r.auditRowView()
	err = a.streamDownload(r, func(ctx context.Context, to io.Writer) error {
		return audit.Export(ctx, view, tenant, filter, rowWriter{to, show})
	})
	if errors.Is(err, errEmptyStream) {
		return nil // no row matches
	}
	return err
}

// rowWriter passes each write through show. audit.Export writes one row at a time.
type rowWriter struct {
	to   io.Writer
	show func(line []byte) []byte
}

func (w rowWriter) Write(line []byte) (int, error) {
	if _, err := w.to.Write(w.show(line)); err != nil {
		return 0, err
	}
	return len(line), nil
}
