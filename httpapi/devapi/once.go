package devapi

import (
	"slices"

	"github.com/keyraft/keyraft/httpapi/access"
)

// withOnce adds access.OnceParam to an endpoint by which imports create records.
func (a *api) withOnce(e endpoint) endpoint {
	if !e.imported {
		return e
	}
	create := e.serve
	e.query = append(slices.Clip(e.query), access.OnceParam)
	e.serve = func(r *request) error {
		dev, name := r.developer, r.query.Get(access.OnceParam)
		if name == "" {
			return create(r)
		}
		once := access.Once{View: r.view, Propose: a.Propose, Tenant: dev.Tenant, Collection: e.path, Name: name, ByAdmin: dev.Admin}
		return once.Create(r.ctx, func() error {
			dev.Owner = "" // or else what she imports would be suspended when she leaves
			return create(r)
		})
	}
	return e
}
