package devapi

import (
	"errors"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/access"
)

// maxSearchedName limits the text that is looked up as a key of the store, in bytes. No API has a longer name.
const maxSearchedName = 1024

func (a *api) catalogueEndpoints() []endpoint {
	return []endpoint{{method: "GET", path: "/devportal/v1/apis", query: []string{"limit", "cursor", "search"}, serve: a.listCatalogue}}
}

// listCatalogue lists the APIs that the developer may see, sorted by name. An API whose name is exactly the
// search text comes first.
func (a *api) listCatalogue(r *request) error {
	catalogue := a.Applications.OpenCatalogue(r.view, r.developer)
	tenant := r.developer.Tenant
	list := access.Listing[*state.API]{
		Read:   func(q state.Query) ([]*state.API, string, error) { return r.view.FindAPIsInNameOrder(tenant, q) },
		Cursor: (*state.API).GetName,
		Filter: catalogue.Shows,
		Lookup: func(name string) (*state.API, bool, error) {
			if len(name) > maxSearchedName {
				return nil, false, nil
			}
			row, err := r.view.API(tenant, name)
			if errors.Is(err, state.ErrNotFound) {
				return nil, false, nil
			}
			return row, err == nil, err
		},
	}
	found, err := list.QueryPage(r.view, a.Cursors, "catalogue/"+tenant, r.query)
	if err != nil {
		return err
	}
	p := access.Page[applications.CatalogueEntry]{Items: []applications.CatalogueEntry{}, Next: found.Next}
	for _, row := range found.Items {
		entry, err := catalogue.Describe(row)
		if err != nil {
			return err
		}
		p.Items = append(p.Items, entry)
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}
