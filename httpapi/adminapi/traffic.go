package adminapi

import (
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/refusals"
	"github.com/keyraft/keyraft/tenants/traffic"
)

func (a *api) trafficEndpoints() []endpoint {
	return []endpoint{
		{
			method: "GET", path: "/admin/v1/refusals", tenanted: true, offersStale: true,
			query: []string{"limit", "client_id", "request_id", "all_tenants"}, cost: httpapi.Lengthy, serve: a.listRefusals,
		},
		{method: "GET", path: "/admin/v1/traffic", tenanted: true, offersStale: true, cost: httpapi.Lengthy, serve: a.getTraffic},
		{method: "GET", path: clientsPath + "/{id}/usage", tenanted: true, offersStale: true, cost: httpapi.Lengthy, serve: a.getClientUsage},
	}
}

func (a *api) listRefusals(r *request) (err error) {
	f := refusals.Filter{Tenant: r.tenant, Client: r.query.Get("client_id"), RequestID: r.query.Get("request_id")}
	if f.Limit, err = r.pageLimit(); err != nil {
		return err
	}
	all, err := r.boolParam("all_tenants")
	switch {
	case err != nil:
		return err
	case f.RequestID != "" && !refusals.IsRequestID(f.RequestID):
		return invalidField("request_id", "copy the X-Request-Id header of the response: up to 64 letters, digits, dashes and underscores")
	case r.caller.Tenant != "" && all:
		return oauth.InsufficientScope.With("this call is for the whole cluster; use the cluster's admin token")
	case r.caller.Tenant != "":
		tenant := r.view.Tenant(r.tenant)
		f.Owner = traffic.KeyOfTenant(tenant)
	case all, f.RequestID != "" && r.tenant == state.GlobalTenant: // an ID does not show its tenant
		f.Tenant = ""
	}
	f.SkipsMistakes = !all && f.Client == "" && f.RequestID == ""
	return r.writeJSON(fasthttp.StatusOK, a.Traffic.FindRefusals(r.ctx, f))
}

func (a *api) getTraffic(r *request) error {
	tenant := r.view.Tenant(r.tenant)
	return r.writeJSON(fasthttp.StatusOK, a.Traffic.DescribeTenant(r.ctx, tenant))
}

func (a *api) getClientUsage(r *request) error {
	client := r.view.Client(r.tenant, r.pathClientID("id"))
	if client == nil {
		return notFound("there is no such client")
	}
	usage, err := a.Traffic.DescribeClient(r.ctx, r.view, client)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, usage)
}
