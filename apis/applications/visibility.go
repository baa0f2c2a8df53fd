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
	subscribed map[string]bool // whether it was granted, by the name of the API; nil until a hidden API needs it
	err        error
}

// NewViewer returns the viewer for a developer.
func NewViewer(v *state.View, dev *Developer) *Viewer { return &Viewer{v: v, dev: dev} }

// Sees reports whether the API's visibility includes the developer. A subscription of one of her applications counts in every
// state, because she needs the API's contact most while it waits or is blocked. For a partner, an API that is not opened to
// partners needs one that was granted. Check Err afterwards.
func (w *Viewer) Sees(api *state.API) bool {
	if w.isStranger {
		return api.IsReadableByAll()
	}
	if w.dev.Admin || w.v.ActsAs(w.dev.Tenant, w.dev.Owner, api.GetOwner()) {
		return true
	}

	offered := !w.dev.Partner || api.IsOpenToPartners()
	if offered && (!api.IsHidden() || slices.ContainsFunc(api.GetVisibleRoles(), w.hasRole)) {
		return true
	}

	if w.subscribed == nil {
		w.readSubscriptions()
	}
	isGranted, hasRecord := w.subscribed[api.GetName()]
	return isGranted || hasRecord && offered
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
				w.subscribed[s.GetApi()] = w.subscribed[s.GetApi()] || s.GetGranted() != nil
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

// checkOpenToPartners refuses a request by a partner, or for her application, at an API that is not opened to partners. She may see it
// for a subscription that she has, but only an administrator gives her more.
func checkOpenToPartners(v *state.View, dev *Developer, app *state.Application, api *state.API) error {
	if dev.Admin || api.IsOpenToPartners() {
		return nil
	}

	_, owner, err := v.ApplicationAndOwner(app.GetTenant(), app.GetId())
	if err != nil {
		return err
	}
	if dev.Partner || v.IsPartner(owner) {
		return &Refused{CodeForbidden, "this API is not opened to partners; ask an administrator for the subscription"}
	}
	return nil
}
