package gatewayapi

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/refusals"
)

var (
	codeForm  = lazyregexp.New(`^[a-z_]{0,40}$`) // of an error or a reason
	keyIDForm = lazyregexp.New(`^[\w-]{0,32}$`)
)

// handleRefusals handles POST /gateway/v1/refusals. It changes only this node's memory, so it also works without a
// leader, when a gateway's refusals matter most.
func (a *api) handleRefusals(c *fasthttp.RequestCtx, _ *state.View) error {
	gw, err := a.authenticateRequest(c)
	if err != nil {
		return err
	}
	if gw.revocationsOnly {
		return errRevocationsOnly
	}

	var report wire.RefusalReport
	if err := httpapi.DecodeJSON(c, &report); err != nil {
		return err
	}
	if !isValidInstanceName(report.Instance) {
		return badRequest("instance", "up to 64 letters, digits, '-', '_' and '.'")
	}
	if len(report.Items) > wire.MaxRefusedRequests || slices.ContainsFunc(report.Items, isMalformed) {
		return badRequest("items", "send at most 100 refusals, each with its request_id, a status from 400 to 599, a reason "+
			"in lower case, and an age_ms that is not negative")
	}

	v, err := a.View(httpapi.Context(c), state.Stale)
	if err != nil {
		return err
	}
	row := v.Gateway(gw.gateway) // nil for an admin token
	for _, item := range report.Items {
		record := gw.newRecord(v, &item)
		record.Gateway = cmp.Or(row.GetName(), "operator")
		record.Instance = report.Instance
		if a.Refused != nil {
			const oldest = 30 * 24 * time.Hour
			a.Refused(record, time.Duration(min(item.AgeMS, oldest.Milliseconds()))*time.Millisecond)
		}
	}

	c.SetStatusCode(fasthttp.StatusNoContent)
	return nil
}

func isMalformed(r wire.RefusedRequest) bool {
	return slices.Contains([]bool{
		refusals.IsRequestID(r.RequestID), r.AgeMS >= 0, r.Status >= 400 && r.Status < 600, r.Reason != "",
		codeForm.MatchString(r.Reason), codeForm.MatchString(r.Error), keyIDForm.MatchString(r.APIKeyID),
	}, false)
}

// newRecord returns the cleaned record of what the caller reports. It can belong only to a tenant that the caller serves.
func (w *caller) newRecord(v *state.View, item *wire.RefusedRequest) *refusals.Record {
	r := &refusals.Record{
		GatewayID: w.gateway, RequestID: item.RequestID, APIKey: item.APIKeyID, API: item.API, Method: item.Method, Path: item.Path,
		Status: item.Status, Error: item.Error, Reason: item.Reason, Cause: item.Cause,
	}
	if address, err := netip.ParseAddr(item.Remote); err == nil {
		r.Remote = address.WithZone("").String()
	}

	name := item.Tenant
	if w.servesTenant(name) {
		r.Client = item.ClientID
	} else if name = ""; len(w.tenants) == 1 { // before its first sync, a gateway does not know its tenant
		name = w.tenants[0]
	}
	if tenant := v.Tenant(name); tenant != nil && name != "" {
		r.Tenant = name
		r.Owner = refusals.Tenant{ID: name, CreatedAt: tenant.GetCreatedAt()}
	}

	if key, _ := v.APIKey(r.Tenant, r.APIKey); r.APIKey != "" && key != nil {
		r.Client = cmp.Or(r.Client, r.APIKey)
	}
	r.CleanAtGateway()
	return r
}
