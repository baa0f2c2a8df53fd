package adminapi

import (
	"encoding/json"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
)

// previewClient validates a new client and reports its problems without registering it.
func (a *api) previewClient(r *request) error {
	reg, err := r.decodeClient()
	if err != nil {
		return err
	}
	reg.Author.MayChooseURL = true
	return a.writeClientPreview(r, nil, reg)
}

// previewChange validates a merge patch for an existing client without applying it.
func (a *api) previewChange(r *request) error {
	if err := r.dropReadOnlyOfClient(); err != nil {
		return err
	}
	patch := map[string]json.RawMessage{}
	if err := httpapi.DecodeJSON(r.RequestCtx, &patch); err != nil {
		return err
	}
	c, err := r.pathClient()
	if err != nil {
		return err
	}
	reg := new(clients.Registration)
	if err := r.patchedClient(&c.Registration, patch, reg); err != nil {
		return err
	}
	old := r.view.Client(r.tenant, c.ClientID)
	return a.writeClientPreview(r, old, reg)
}

func (a *api) writeClientPreview(r *request, old *state.Client, reg *clients.Registration) error {
	found, err := a.Clients.PreviewRegistration(r.view, r.tenant, old, reg, reg.SecretChange.Chosen)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, found)
}
