package devapi

import (
	"regexp"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
)

// maxSearchedName limits the text that is looked up as a key of the store, in bytes. No API has a longer name.
const maxSearchedName = 1024

func (a *api) catalogueEndpoints() []endpoint {
	const path = "/devportal/v1/apis"
	return []endpoint{
		{method: "GET", path: path, query: []string{"limit", "cursor", "search"}, serve: a.listCatalogue, isPublic: true},
		{method: "GET", path: path + "/{id}", serve: a.getCataloguePage, isPublic: true},
		{method: "GET", path: path + "/{id}/document", serve: a.downloadDocument, isPublic: true},
	}
}

// serveStranger answers a request without credentials. Unless the tenant has a public catalogue, it returns refusal.
func (a *api) serveStranger(e *endpoint, r *request, refusal error) (err error) {
	if r.view, err = a.viewOf(r.ctx); err != nil {
		return err
	}
	checkOpen := func() error {
		if isOpen, err := r.view.HasPublicCatalogue(httpapi.TenantID(r.RequestCtx)); isOpen || err != nil {
			return err
		}
		return refusal
	}
	if err := checkOpen(); err != nil {
		return err
	}
	if err := r.parseQuery(e); err != nil {
		return err
	}

	err = httpapi.AwaitPlace(r.RequestCtx, "", "", func() (err error) {
		if r.view, err = a.View(r.ctx, state.Stale); err != nil { // no older than the confirmed one
			return err
		}
		return checkOpen()
	})
	if err != nil {
		return err
	}
	return e.serve(r)
}

func (a *api) openCatalogue(r *request) *applications.Catalogue {
	if r.developer == nil {
		return applications.OpenPublicCatalogue(r.view, httpapi.TenantID(r.RequestCtx))
	}
	return a.Applications.OpenCatalogue(r.view, r.developer)
}

// listCatalogue lists the APIs that the developer may see, sorted by name. An API whose name is exactly the
// search text comes first.
func (a *api) listCatalogue(r *request) error {
	catalogue := a.openCatalogue(r)
	tenant := httpapi.TenantID(r.RequestCtx)
	list := access.Listing[*state.API]{
		Read:   func(q state.Query) ([]*state.API, string, error) { return r.view.FindAPIsInNameOrder(tenant, q) },
		Cursor: (*state.API).GetName,
		Filter: catalogue.Shows,
		Lookup: func(name string) (*state.API, bool, error) {
			if len(name) > maxSearchedName {
				return nil, false, nil
			}
			row, err := r.view.API(tenant, name)
			return row, row != nil, err
		},
	}

	found, err := list.QueryPage(r.view, a.Cursors, "catalogue/"+tenant, r.query)
	if err != nil {
		return err
	}
	if err := catalogue.Err(); err != nil {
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

// findInCatalogue returns the API that the path names. One that the developer may not see does not exist for her.
func findInCatalogue(r *request, catalogue *applications.Catalogue) (*state.API, error) {
	name, err := access.PathName(r.RequestCtx)
	if err != nil {
		return nil, err
	}
	found, err := catalogue.Find(name)
	if err != nil {
		return nil, err
	}
	if found == nil {
		return nil, access.NotFound("there is no such API; the catalogue lists those that you may use")
	}
	return found, nil
}

func (a *api) getCataloguePage(r *request) error {
	catalogue := a.openCatalogue(r)
	found, err := findInCatalogue(r, catalogue)
	if err != nil {
		return err
	}
	page, err := catalogue.DescribeInFull(found, a.Callers.Now())
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, page)
}

var notInFileName = regexp.MustCompile(`[^\w-]+`)

// downloadDocument responds with an API's OpenAPI document. An API developer has written it, so no browser may render it.
func (a *api) downloadDocument(r *request) error {
	found, err := findInCatalogue(r, a.openCatalogue(r))
	if err != nil {
		return err
	}
	packed, err := a.documents.Find(r.view, found, a.Applications.FindTokenServer(r.view, r.developer, found))
	if err != nil {
		return err
	}
	if packed == nil {
		return access.NotFound("this API has no OpenAPI document to download")
	}

	if err := httpapi.SetGzippedBody(r.RequestCtx, packed); err != nil {
		return err
	}
	h := &r.Response.Header
	h.SetContentType("application/json")
	h.Set(fasthttp.HeaderContentDisposition, `attachment; filename="`+notInFileName.ReplaceAllString(found.GetName(), "-")+`.openapi.json"`)
	h.Set(fasthttp.HeaderXContentTypeOptions, "nosniff")
	h.Set(fasthttp.HeaderContentSecurityPolicy, "default-src 'none'; sandbox")
	h.Set(fasthttp.HeaderCacheControl, "no-store")
	h.Set(fasthttp.HeaderPragma, "no-cache")
	return nil
}
