package devapi

import (
	"fmt"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
)

func (a *api) binEndpoints() []endpoint {
	return []endpoint{
		{method: "GET", path: "/devportal/v1/bin", query: []string{"kind", "limit", "cursor", "search"}, serve: a.listBin},
		{method: "DELETE", path: "/devportal/v1/bin/{id}", canBeTried: true, serve: a.purgeEntry},
		{method: "POST", path: applicationPath + "/undelete", query: []string{"entry"}, serve: a.undeleteApplication},
	}
}

func (a *api) binOf(r *request) access.Bin {
	return access.Bin{View: r.view, Tenant: r.developer.Tenant, Propose: a.Propose}
}

func (a *api) listBin(r *request) error {
	p, err := a.binOf(r).List(r.ctx, a.Cursors, r.query, state.BinApplication)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}

func (a *api) purgeEntry(r *request) error {
	return httpapi.NoContentOr(r.RequestCtx, a.binOf(r).PurgeEntry(r.ctx, httpapi.PathParam(r.RequestCtx, "id"), state.BinApplication))
}

func (a *api) undeleteApplication(r *request) error {
	e, err := a.binOf(r).FindDeleted(r.ctx, state.BinApplication, r.applicationID(), r.query.Get("entry"))
	if err != nil {
		return err
	}
	warnings, err := warnOfLostKeys(r, e)
	if err != nil {
		return err
	}
	if err := a.binOf(r).Undelete(r.ctx, state.BinApplication, r.applicationID(), r.query.Get("entry")); err != nil {
		return err
	}
	app, err := a.latestApplication(r)
	if err != nil {
		return err
	}
	if r.developer.Admin { // nobody else can have deleted an application that is blocked
		v, err := a.viewOf(r.ctx)
		if err != nil {
			return err
		}
		if err := applications.AddMissedBlocks(r.ctx, v, a.Propose, e); err != nil {
			return err
		}
	}
	return a.writeApplication(r, fasthttp.StatusOK, app, warnings...)
}

// warnOfLostKeys returns a warning for each key that does not come back with the application in e, which may be nil.
func warnOfLostKeys(r *request, e *state.BinEntry) (warnings []string, err error) {
	parts, err := r.view.BinParts(e)
	for _, part := range parts {
		k := part.GetKey()
		if k == nil || part.GetClient() != nil {
			continue
		}
		remedy := "create a new one"
		if k.GetMapped() {
			remedy = "map its client again"
		}
		warnings = append(warnings, fmt.Sprintf("the %s key at %s has not come back; %s", k.GetKeyType(), k.GetKeyManager(), remedy))
	}
	slices.Sort(warnings)
	return warnings, err
}
