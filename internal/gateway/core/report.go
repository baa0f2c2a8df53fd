package core

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/refusals"
)

// A quiet gateway reports a refusal at once. One under a flood sends a report a second, however much it refuses.
const (
	refusalPause      = time.Second
	shortRefusalPause = 50 * time.Millisecond // between the reports of a burst
	refusalBurst      = 20
	maxReportBytes    = 48 << 10 // a node reads 64 KiB by default
)

// ReportRefusal tells the cluster of a refused request, so that "keyraft refusals" finds it by the ID that the caller
// was given: 1 to 64 letters, digits, dashes and underscores. It ignores a request with another ID. Of r, it sends the method, the
// address, a known API, the ID of an API key, and the path as far as it consists of plain words.
//
// It never waits for a node, and drops refusals of the loudest callers if it gets over a hundred a second. It is
// safe for concurrent use. It returns the tenant under which it reports, or "". That is the API's, and need not be the token's.
func (g *Gateway) ReportRefusal(requestID string, r Request, refusal *Refusal) string {
	if !refusals.IsRequestID(requestID) || refusal == nil {
		return ""
	}

	record := &refusals.Record{
		At: g.cfg.Clock.Now().UnixMilli(), RequestID: strings.Clone(requestID), Method: r.Method, Path: r.URL,
		Status: refusal.Status, Error: refusal.Code, Reason: string(refusal.Reason), Cause: refusal.Message,
	}

	keys := g.view.Load().keys
	tenant, isOpen := g.resolveTenant(keys, r.Tenant)
	if isOpen && r.API == "" {
		tenant = cmp.Or(refusal.Tenant, tenant)
	}
	if r.Tenant == "" || keys.residentVerifier(tenant) != nil { // a caller may have put anything there
		record.Tenant = strings.Clone(tenant)
		record.Owner.ID = record.Tenant // so that an ID like a UUID is not taken for a secret
	}
	if refusal.Tenant == record.Tenant { // the refusal belongs to the API's tenant, which must not see another's client
		record.Client = refusal.ClientID
	}

	if record.API = r.API; r.API != "" && keys.table.API(tenant, r.API) == nil {
		record.API = refusals.Hidden
	}
	if hash, isKey := match.HashAPIKey(cmp.Or(r.Token, r.APIKey)); isKey {
		record.APIKey = hash.ID()
	}
	if r.ClientAddress.IsValid() {
		record.Remote = r.ClientAddress.WithZone("").String()
	}

	record.CleanAtGateway()
	g.refused.Add(record)
	g.wakeRefusalReports()
	return record.Tenant
}

func (g *Gateway) wakeRefusalReports() {
	select {
	case g.hasRefused <- struct{}{}:
	default:
	}
}

// startRefusalReports sends what ReportRefusal collects until ctx ends. wait then sends the last report.
func (g *Gateway) startRefusalReports(ctx context.Context) (wait func()) {
	var reporter sync.WaitGroup
	reporter.Go(func() {
		var due time.Time // of the next report; it lags behind while there are few
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-g.hasRefused:
				due = slices.MaxFunc([]time.Time{due, time.Now().Add(-refusalBurst * refusalPause)}, time.Time.Compare).Add(refusalPause)
				pause := shortRefusalPause
				if !g.reportRefusals(ctx) {
					pause = reportPause // the sync reports what is wrong with the nodes
				}
				sleepFor(ctx, max(pause, time.Until(due)))
			}
		}
	})
	return func() {
		reporter.Wait()
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastReportLimit)
		defer cancel()
		g.reportRefusals(last)
	}
}

// reportRefusals sends one report. If no node takes it, it keeps the refusals and returns false.
func (g *Gateway) reportRefusals(ctx context.Context) (isTaken bool) {
	records, more := g.refused.Take(wire.MaxRefusedRequests)
	report := wire.RefusalReport{Instance: g.cfg.Instance, Items: g.describeRefusals(records)}
	isTaken = len(records) == 0 || slices.ContainsFunc(g.nodes.preferredURLs(2), func(node string) bool {
		err := g.client.postReport(ctx, node+"/gateway/v1/refusals", report)
		return err == nil || errors.Is(err, errBadReport)
	})
	if isTaken {
		records = records[len(report.Items):]
	}
	for _, r := range slices.Backward(records) {
		g.refused.Add(r)
	}
	if more || len(records) > 0 {
		g.wakeRefusalReports()
	}
	return isTaken
}

// describeRefusals converts as many of the first records as fit into a report.
func (g *Gateway) describeRefusals(records []*refusals.Record) (items []wire.RefusedRequest) {
	now, size := g.cfg.Clock.Now().UnixMilli(), 0
	for _, r := range records {
		item := wire.RefusedRequest{
			RequestID: r.RequestID, AgeMS: max(now-r.At, 0), Tenant: r.Tenant, ClientID: r.Client, APIKeyID: r.APIKey, API: r.API,
			Method: r.Method, Path: r.Path, Remote: r.Remote, Status: r.Status, Error: r.Error, Reason: r.Reason, Cause: r.Cause,
		}
		text, _ := json.Marshal(item) // strings and numbers always marshal
		if size += len(text); size > maxReportBytes && items != nil {
			break
		}
		items = append(items, item)
	}
	return items
}
