package gatewayapi

import (
	"context"
	"encoding/json"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/counts"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/gateway/wire"
)

// maxCountReport limits a report in bytes, whatever the limit for other bodies is.
const maxCountReport = wire.MaxCountBytes + 1<<10

// handleCounts handles POST /gateway/v1/counts. It ignores members that it does not know, so that a newer gateway loses no counts.
func (a *api) handleCounts(c *fasthttp.RequestCtx, _ *state.View, gw *caller) error {
	if err := httpapi.ReadLargeBody(c, func() error { return nil }); err != nil { // counts give no access
		return err
	}
	report := &wire.CountReport{}
	switch body := c.PostBody(); {
	case len(body) > maxCountReport || json.Unmarshal(body, report) != nil:
		return badRequest("items", "send a JSON object with at most 60 KiB of counts")
	case report.Reporter == "" || !isValidInstanceName(report.Reporter):
		return badRequest("reporter", "up to 64 letters, digits, '-', '_' and '.', new for each start")
	case report.Oldest > report.Number || (report.Number == 0) != (len(report.Items) == 0):
		return badRequest("number", "a report with items has a number from 1, which is not below oldest; leave it out of one without")
	case len(report.Questions) > 0 && (report.Number > 0 || report.Flush):
		return badRequest("questions", "send them in a request of their own")
	case report.AgeMS < 0 || report.AgeMS > (wire.MaxReportAge+time.Minute).Milliseconds():
		return badRequest("age_ms", "from 0 to one hour; give that for an older report")
	}
	totals, err := a.Counts.Exchange(httpapi.Context(c), &counts.Report{CountReport: report, Gateway: gw.gateway, Tenants: gw.tenants})
	if err != nil {
		return err
	}
	return httpapi.WriteJSON(c, fasthttp.StatusOK, totals)
}

// reportsWithin is how long a gateway that reaches the cluster takes to report a call, and to begin its next poll.
const reportsWithin = 3 * time.Second

// CountUnreported returns how many of a tenant's gateway processes may hold calls from before the given second. Those are the ones that
// say so, and the ones that have gone silent without signing off.
func (p *Pollers) CountUnreported(ctx context.Context, tenant string, before int64) (n int, err error) {
	v, err := p.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return 0, err
	}
	records, err := v.GatewayInstances()
	if err != nil || len(records) == 0 {
		return 0, err
	}

	polls := mergeReports(p.queryAllNodes(ctx))
	for _, record := range records {
		canCount := record.GetHasProcessId() && !v.Gateway(record.GetGateway()).GetRevocationsOnly()
		if !canCount || record.GetStatus() == state.InstanceSignedOff || !servesTenant(record.GetTenants(), tenant) {
			continue
		}

		last, isKnown := polls[record.GetId()]
		quietMS := last.QuietMS
		if last.Probes {
			quietMS = last.SeenMS
		}
		isSilent := !isKnown || !last.isLive() || quietMS > reportsWithin.Milliseconds()
		isBehind := last.UnreportedSince > 0 && last.UnreportedSince < before
		if isBehind || isSilent && last.seenAt.Add(-reportsWithin).Unix() < before {
			n++
		}
	}
	return n, nil
}
