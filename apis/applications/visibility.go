package applications

import (
	"errors"
	"math"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
)

// Viewer decides which APIs a developer may know of (ADR 25). It serves one request, and is not safe for concurrent use.
type Viewer struct {
	v          *state.View
	dev        *Developer
	isStranger bool            // she has no account
	subscribed map[string]bool // by the name of the API; nil until a hidden API needs it
	err        error
}

// NewViewer returns the viewer for a developer.
func NewViewer(v *state.View, dev *Developer) *Viewer { return &Viewer{v: v, dev: dev} }

// Sees reports whether the API's visibility includes the developer. A subscription of one of her applications counts in every
// state, because she needs the API's contact most while it waits or is blocked. Check Err afterwards.
func (w *Viewer) Sees(api *state.API) bool {
	if w.isStranger {
		return api.IsReadableByAll()
	}
	if w.dev.Admin || w.v.ActsAs(w.dev.Tenant, w.dev.Owner, api.GetOwner()) {
		return true
	}

	offered := !w.dev.Partner || api.GetPartners() || api.IsOpen()
	if offered && (!api.IsHidden() || slices.ContainsFunc(api.GetVisibleRoles(), w.hasRole)) {
		return true
	}

	if w.subscribed == nil {
		w.readSubscriptions()
	}
	return w.subscribed[api.GetName()]
}

// Err returns the error of a read that has failed, and may have made Sees return false.
func (w *Viewer) Err() error { return w.err }

func (w *Viewer) hasRole(role string) bool {
	return w.v.Role(w.dev.Tenant, role) != nil && slices.Contains(w.dev.Roles, role)
}

func (w *Viewer) readSubscriptions() {
	w.subscribed = map[string]bool{}
	tenant, all := w.dev.Tenant, func(*state.Subscription) bool { return true }
	for _, holder := range w.dev.holders() {
		ids, err := w.v.ApplicationsHeldBy(tenant, holder, "", math.MaxInt)
		w.err = errors.Join(w.err, err)
		for _, id := range ids {
			app := &state.Application{Tenant: tenant, Id: id}
			found, _, err := w.v.FindSubscriptions(tenant, "", app.HolderIn(tenant), state.Query{Limit: math.MaxInt}, all)
			w.err = errors.Join(w.err, err)
			for _, s := range found {
				w.subscribed[s.GetApi()] = true
			}
		}
	}
}

// FindAPI returns an API that the developer sees. For any other name, it returns nil.
func (w *Viewer) FindAPI(name string) (*state.API, error) {
	api, err := w.v.API(w.dev.Tenant, name[:min(len(name), maxAPIName+1)])
	switch {
	case api == nil:
		return nil, err
	case w.Sees(api):
		return api, nil
	}
	return nil, w.err
}
