package applications

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// List returns up to limit applications visible to the developer. Administrators see the tenant's
// applications, then applications shared with the tenant. Other users see their own and their groups'
// applications. `next` is the cursor to pass as `after` for the following page, or "" on the last page.
// q.Search only saves work: the page may hold applications that do not match.
func (s *Service) List(v *state.View, dev *Developer, q state.Query) (page []*state.Application, next string, err error) {
	after, limit := q.After, q.Limit
	if !dev.Admin {
		return s.listAccessible(v, dev, after, limit)
	}

	shared, isShared := strings.CutPrefix(after, "/") // no ID starts with "/"
	if !isShared {
		if page, next, err = v.FindApplications(dev.Tenant, q); err != nil || next != "" {
			return page, next, err
		}
		if len(page) == limit {
			return page, page[limit-1].GetId(), nil
		}
		shared = ""
	}

	for len(page) < limit {
		names, err := v.SharedWith(dev.Tenant, shared, limit-len(page))
		if err != nil || len(names) == 0 {
			return page, "", err
		}
		for _, name := range names {
			shared = name.String()
			app, err := v.Application(name.Owner, name.ID)
			if err != nil {
				return nil, "", err
			}
			if app != nil {
				page = append(page, app)
			}
		}
	}
	return page, "/" + shared, nil
}

// CursorOf returns the pagination cursor that makes Applications.List continue after app.
func (dev *Developer) CursorOf(app *state.Application) string {
	if app.GetTenant() == dev.Tenant {
		return app.GetId()
	}
	return "/" + state.SharedApplication{Owner: app.GetTenant(), ID: app.GetId()}.String()
}

// holders returns the keys under which the store lists the developer's applications.
func (dev *Developer) holders() (holders []string) {
	if dev.Owner != "" {
		holders = append(holders, state.HeldByOwner(dev.Owner))
	}
	for _, g := range dev.Groups {
		holders = append(holders, state.HeldByGroup(g))
	}
	return holders
}

// listAccessible returns a page of the applications that the developer owns or shares through a group.
func (s *Service) listAccessible(
	v *state.View, dev *Developer, after string, limit int,
) (page []*state.Application, next string, err error) {
	var ids []string
	for _, h := range dev.holders() {
		found, err := v.ApplicationsHeldBy(dev.Tenant, h, after, limit)
		if err != nil {
			return nil, "", err
		}
		ids = append(ids, found...)
	}
	slices.Sort(ids) // IDs have equal length, so this matches the store's order
	ids = slices.Compact(ids)
	for _, id := range ids[:min(limit, len(ids))] {
		app, err := v.Application(dev.Tenant, id)
		if err != nil {
			return nil, "", err
		}
		if app != nil {
			page = append(page, app)
		}
	}
	if len(ids) >= limit {
		next = ids[limit-1]
	}
	return page, next, nil
}

// maxSharedWith limits how many applications shared by other tenants are scanned in a lookup by ID.
const maxSharedWith = 10_000

func (s *Service) findShared(v *state.View, tenant, id string) (*state.Application, error) {
	all, err := v.SharedWith(tenant, "", maxSharedWith)
	if err != nil {
		return nil, err
	}

	for _, share := range all {
		if share.ID == id {
			app, err := v.Application(share.Owner, share.ID)
			if err != nil {
				return nil, err
			}
			if app == nil {
				return nil, command.NotFound
			}
			return app, nil
		}
	}
	return nil, command.NotFound
}
