package adminapi

import (
	"math"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/accesschange"
	"github.com/keyraft/keyraft/apis/counts"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
)

func (a *api) accessReportEndpoint() endpoint {
	return endpoint{
		method: "GET", path: "/admin/v1/apis/{id}/access", tenanted: true, timeout: checkTimeout,
		query: []string{"format", "limit", "cursor", "search"}, cost: httpapi.Lengthy, serve: a.getAccessReport,
	}
}

// getAccessReport lists who may call an API. It is not for the API's developer, since an open API lists all clients of the tenant.
func (a *api) getAccessReport(r *request) error {
	format := r.query.Get("format")
	if format != "" && format != "json" && format != "csv" {
		return invalidField("format", "json or csv")
	}
	isPaged := r.query.Get("limit") != "" || r.query.Get("cursor") != ""
	if isPaged && format == "csv" {
		return invalidField("limit", "the CSV file has no pages; leave out limit and cursor")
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

	report, err := a.readCallers(r, api, isPaged)
	if err != nil {
		return err
	}
	if err := a.narrowLastUses(r, report.Items); err != nil {
		return err
	}

	if format != "csv" {
		return r.writeJSON(fasthttp.StatusOK, report)
	}
	r.SetContentType("text/csv; charset=utf-8")
	r.Response.Header.Set("Cache-Control", "no-store")
	return report.WriteCSV(r.RequestCtx)
}

// readCallers returns the whole report, or the page that the request asks for.
func (a *api) readCallers(r *request, api *state.API, isPaged bool) (*accesschange.Callers, error) {
	roster, err := accesschange.NewRoster(r.ctx, r.view, api, r.now())
	if err != nil {
		return nil, err
	}

	list := access.Listing[accesschange.Access]{Read: roster.Read, Cursor: accesschange.Access.Cursor}
	var found page[accesschange.Access]
	if isPaged {
		found, err = readPage(a, r, "callers/"+api.GetName(), list)
	} else {
		found, err = list.ReadPage("", math.MaxInt, r.query.Get("search"))
	}
	if err != nil {
		return nil, err
	}

	callers := &accesschange.Callers{API: api.GetName(), Items: found.Items, Next: found.Next}
	var holders []string // for all of them, one pass over the API's usage is quicker
	if isPaged {
		holders = callers.ListHolders()
	}
	uses, err := a.Counts.ReadLastUses(r.ctx, counts.API{Tenant: r.tenant, Name: api.GetName()}, api.GetCreatedAt(), holders...)
	callers.AddLastUses(uses)
	return callers, err
}
