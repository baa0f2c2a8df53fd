package adminapi

import (
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/keymanagers/signals"
)

// signalsEndpoint returns the endpoint that shows the status of a source's signals. kind is the prefix of its ID.
func (a *api) signalsEndpoint(kind string) endpoint {
	path := "/admin/v1/" + kind + "{id}/signals"
	return endpoint{method: "GET", path: path, tenanted: true, cost: httpapi.Cheap, serve: func(r *request) error {
		name, err := r.pathName()
		if err != nil {
			return err
		}
		source := signals.Find(r.view, r.tenant, kind+name)
		if source == nil {
			return notFound("this tenant has no OpenID Connect provider or external key manager of this name")
		}
		status, err := a.Signals.ReadStatus(r.view, source)
		if err != nil {
			return err
		}
		return httpapi.WriteJSON(r.RequestCtx, fasthttp.StatusOK, status)
	}}
}
