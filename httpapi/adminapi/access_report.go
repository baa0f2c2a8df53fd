package adminapi

import (
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/accesschange"
	"github.com/keyraft/keyraft/apis/counts"
)

func (a *api) accessReportEndpoint() endpoint {
	return endpoint{
		method: "GET", path: "/admin/v1/apis/{id}/access", tenanted: true, timeout: checkTimeout, query: []string{"format"},
		serve: a.getAccessReport,
	}
}

// getAccessReport lists who may call an API. It is not for the API's developer, since an open API lists all clients of the tenant.
func (a *api) getAccessReport(r *request) error {
	format := r.query.Get("format")
	if format != "" && format != "json" && format != "csv" {
		return invalidField("format", "json or csv")
	}
	name, err := r.pathName()
	if err != nil {
		return err
	}
	api, err := r.view.API(r.tenant, name)
	if err != nil {
		return err
	}
	if api == nil {
		return notFound("there is no such API")
	}

	uses, err := a.Counts.ReadLastUses(r.ctx, counts.API{Tenant: r.tenant, Name: name}, api.GetCreatedAt())
	if err != nil {
		return err
	}
	report, err := accesschange.ListCallers(r.ctx, r.view, api, uses, r.now())
	if err != nil {
		return err
	}

	if format != "csv" {
		return r.writeJSON(fasthttp.StatusOK, report)
	}
	r.SetContentType("text/csv; charset=utf-8")
	r.Response.Header.Set("Cache-Control", "no-store")
	return report.WriteCSV(r.RequestCtx)
}
