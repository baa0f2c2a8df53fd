package adminapi

import (
	"math"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/accesschange"
	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
)

const (
	// purgeParam makes a deletion erase the record, instead of keeping it in the bin.
	purgeParam = "purge"
	// entryParam names the entry of the bin that an undeletion is for.
	entryParam = "entry"
	// ignoreBinParam adds a key manager or an identity provider although the bin has one with its issuer.
	ignoreBinParam = "ignore_bin"
)

func (a *api) binEndpoints() []endpoint {
	return []endpoint{
		{
			method: "GET", path: "/admin/v1/bin", tenanted: true, offersStale: true, apiScope: true,
			query: []string{"kind", "limit", "cursor", "search"}, serve: a.listBin,
		},
		{method: "DELETE", path: "/admin/v1/bin/{id}", tenanted: true, idempotent: true, apiScope: true, mayNeedYes: true, serve: a.purgeEntry},
		undeleteEndpoint(clientsPath+"/{id}", a.undeleteClient),
		undeleteEndpoint(usersPath+"/{id}", a.undeleteUser),
	}
}

func undeleteEndpoint(itemPath string, serve func(*request) error) endpoint {
	return endpoint{method: "POST", path: itemPath + "/undelete", tenanted: true, idempotent: true, query: []string{entryParam}, serve: serve}
}

func (a *api) purgeEntry(r *request) error {
	return httpapi.NoContentOr(r.RequestCtx, a.binOf(r).PurgeEntry(r.ctx, httpapi.PathParam(r.RequestCtx, "id"), state.BinKinds()...))
}

func (a *api) binOf(r *request) access.Bin {
	return access.Bin{View: r.view, Tenant: r.tenant, Propose: a.Propose}
}

func (a *api) listBin(r *request) error {
	p, err := a.binOf(r).List(r.ctx, a.cursorCodec(), r.query, state.BinKinds()...)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}

// undeleteAndShow brings a record back, and lets show answer with it.
func (a *api) undeleteAndShow(r *request, kind, id string, show func(*request) error) error {
	e, err := a.binOf(r).FindDeleted(r.ctx, kind, id, r.query.Get(entryParam))
	if err != nil {
		return err
	}
	if err := a.binOf(r).Undelete(r.ctx, kind, id, r.query.Get(entryParam)); err != nil {
		return err
	}
	if err := a.refreshView(r); err != nil {
		return err
	}
	if err := applications.AddMissedBlocks(r.ctx, r.view, a.Propose, e); err != nil {
		return err
	}
	return show(r)
}

func (a *api) undeleteClient(r *request) error {
	return a.undeleteAndShow(r, state.BinClient, r.pathClientID("id"), a.getClient)
}

func (a *api) undeleteUser(r *request) error {
	return a.undeleteAndShow(r, state.BinUser, httpapi.PathParam(r.RequestCtx, "id"), a.getUser)
}

func (g *collection[T]) handleUndelete(a *api, r *request) error {
	name, err := r.pathName()
	if err != nil {
		return err
	}
	e, err := a.binOf(r).FindDeleted(r.ctx, g.binKind, name, r.query.Get(entryParam))
	if m := e.GetKeyManager(); m != nil {
		err = a.KeyManagers.CheckTokenRules(r.view, m)
	}
	if e.GetApi() != nil && err == nil {
		err = r.checkNameHoldsNoRoute(e.GetApi(), true)
	}
	if err != nil {
		return err
	}
	return a.undeleteAndShow(r, g.binKind, name, func(r *request) error { return g.handleGet(a, r) })
}

// findAPIOfGateways returns what gateways have under this name, if the caller sees it: an API in use, or a deleted one as disabled.
func (r *request) findAPIOfGateways(name string) (*state.API, error) {
	api, err := r.viewer().FindAPI(name)
	if err != nil {
		return nil, err
	}
	if api != nil || len(name) > maxNameLength {
		return api, nil
	}

	e, err := r.view.BinEntry(r.tenant, state.BinAPI, name)
	if api = e.AsDisabledAPI(); api != nil && r.viewer().Sees(api) {
		return api, nil
	}
	return nil, err
}

// checkNameHoldsNoRoute refuses an API that is not in use yet, if a deleted one of its name would give requests to another API by that.
// isInForce is false if it has to wait for an administrator.
func (r *request) checkNameHoldsNoRoute(next *state.API, isInForce bool) error {
	e, err := r.view.BinEntry(r.tenant, state.BinAPI, next.GetName())
	if err != nil || e == nil || e.GetApi().GetCreatedAt() == next.GetCreatedAt() {
		return err
	}
	if !isInForce {
		next = nil
	}

	opens, err := accesschange.NewHeldRoutes(r.view, r.tenant).IsOpenedByNamesake(e, next)
	if err != nil || !opens {
		return err
	}
	return conflictError("conflict", "name", "a deleted API of this name keeps its requests from another API, which would get them; "+
		"choose another name, or undelete that API, or purge it if they may go there")
}

// warnOfHeldRoutes names the deleted APIs that keep requests from a new one.
func warnOfHeldRoutes(v *state.View, created *state.API) (warnings []string) {
	routes := accesschange.NewHeldRoutes(v, created.GetTenant())
	// The API is stored, so a failed read costs only the warning.
	_ = v.EachDeletedAPINear(created.GetTenant(), state.RefAPI, created, func(deleted *state.API) error {
		e, err := v.BinEntry(created.GetTenant(), state.BinAPI, deleted.GetName())
		if err != nil {
			return err
		}
		opens, err := routes.ListOpenedBy(e)
		if slices.Contains(opens, created.GetName()) {
			warnings = append(warnings, "gateways refuse the requests of the deleted API "+e.GetId()+" until you purge it from the bin")
		}
		return err
	})
	return warnings
}

// purges reports whether a deletion has purgeParam. The handler must have checked its value.
func (r *request) purges() bool { return r.query.Get(purgeParam) == "true" }

// purgeFromBin answers a deletion with purgeParam whose record is deleted already.
func (a *api) purgeFromBin(r *request, kind, id string) error {
	return httpapi.NoContentOr(r.RequestCtx, a.binOf(r).Purge(r.ctx, kind, id))
}

// checkIssuerNotInBin refuses a new key manager or identity provider if a deleted one has one of its issuers. Whoever adds
// it again mostly wants the old one back, with its keys or accounts.
func (r *request) checkIssuerNotInBin(kind, name string, issuers []string) error {
	if isIgnored, err := r.boolParam(ignoreBinParam); err != nil || isIgnored {
		return err
	}
	deleted, _, err := r.view.FindInBin(r.tenant, kind, state.Query{Limit: math.MaxInt32})
	for _, e := range deleted {
		had := append(e.GetKeyManager().AllIssuers(), e.GetIdentityProvider().GetIssuer())
		if !slices.ContainsFunc(issuers, func(issuer string) bool { return issuer != "" && slices.Contains(had, issuer) }) {
			continue
		}
		detail := "the key manager " + e.GetId() + " in the bin has this issuer; undelete it to get its keys, subscriptions and revocations back, " +
			"or purge it to start without them"
		effect := "the new one gets none of its keys, blocks and revocations, so revoked tokens can pass again"
		if kind == state.BinIdentityProvider {
			effect = "its users get new accounts at the new one"
			detail = "the identity provider " + e.GetId() + " in the bin has this issuer; undelete it so that its users keep their accounts, " +
				"or purge it to give them new ones"
		}

		c := accesschange.Confirmation{Reason: accesschange.InBin, Kind: kind, Name: name, About: e.GetId(), Option: ignoreBinParam}
		c.Detail = e.GetId() + " in the bin has this issuer, and " + effect + "; to keep them, undelete it instead"
		members := map[string]any{"deleted": e.GetId()}
		return r.requireOption(c, httpapi.NewProblemWith(fasthttp.StatusConflict, c.Reason, "issuer", detail, members))
	}
	return err
}
