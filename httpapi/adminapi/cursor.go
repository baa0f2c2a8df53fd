package adminapi

import (
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/httpapi/access"
)

// pageLimit returns the page size from the limit query parameter.
func (r *request) pageLimit() (int, error) { return access.ParseLimit(r.query.Get("limit")) }

// cursorLabel returns the encryption label that limits a page cursor to one list of one tenant.
func (r *request) cursorLabel(list string) string { return "admin cursor/" + list + "/" + r.tenant }

func (a *api) cursorCodec() access.Cursors { return access.Cursors{Shared: a.Shared, Now: a.Now} }

// sealCursor returns an encrypted pagination cursor for the page that starts after the item id. list names
// the list for which the cursor is valid.
func (a *api) sealCursor(r *request, list, id string) (string, error) {
	return a.cursorCodec().Seal(r.view, r.cursorLabel(list), id)
}

// openCursor decodes the cursor query parameter. It returns the ID after which the page starts, or "" for the
// first page.
func (a *api) openCursor(r *request, list string) (string, error) {
	return a.cursorCodec().Open(r.view, r.cursorLabel(list), r.query.Get("cursor"))
}

// page is the JSON response of every list endpoint.
type page[T any] = access.Page[T]

// writeListPage sends the page of l that the limit, cursor and search parameters select. "list" names the
// list, so that its cursors work for no other list. The function "line" converts each row to its JSON form.
func writeListPage[R, T any](a *api, r *request, list string, l access.Listing[R], line func(R) T) error {
	p, err := readPage(a, r, list, l)
	if err != nil {
		return err
	}
	lines := page[T]{Items: make([]T, len(p.Items)), Next: p.Next}
	for i, row := range p.Items {
		lines.Items[i] = line(row)
	}
	return r.writeJSON(fasthttp.StatusOK, lines)
}

// pageOf sorts an in-memory list by ID and returns the page that the request asks for. list is the name of
// the list; page cursors are valid only for that name.
func pageOf[T any](a *api, r *request, list string, all []T, id func(*T) string) (page[T], error) {
	place := func(row T) string { return id(&row) }
	names := func(row T) []string { return []string{place(row)} }
	return readPage(a, r, list, access.Listing[T]{Read: access.SliceReader(all, place), Cursor: place, Names: names})
}

func readPage[R any](a *api, r *request, list string, l access.Listing[R]) (page[R], error) {
	return l.QueryPage(r.view, a.cursorCodec(), r.cursorLabel(list), r.query)
}
