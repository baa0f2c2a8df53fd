package adminapi

import (
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
)

const (
	pendingChangesPath = "/admin/v1/pending-changes"
	pendingChangePath  = pendingChangesPath + "/{id}/{key}"
	reconcilePath      = "/admin/v1/key-managers/{id}/reconcile"
	remoteScopesPath   = "/admin/v1/key-managers/{id}/scopes"
	reconcileTimeout   = 2 * time.Minute // key managers list their clients page by page
)

// pendingChangeEndpoints returns the endpoints for changes that are still pending at key managers, and for
// reconciling clients and scopes with a key manager.
func (a *api) pendingChangeEndpoints() []endpoint {
	return []endpoint{
		{method: "GET", path: pendingChangesPath, tenanted: true, query: []string{"limit", "cursor"}, serve: a.listPendingChanges},
		{method: "POST", path: pendingChangePath + "/retry", tenanted: true, timeout: 20 * time.Second, serve: a.retryPendingChange},
		{method: "DELETE", path: pendingChangePath, tenanted: true, serve: a.dropPendingChange},
		{
			method: "GET", path: reconcilePath, tenanted: true, timeout: reconcileTimeout,
			serve: func(r *request) error { return a.reconcileClients(r, false) },
		},
		{
			method: "POST", path: reconcilePath, tenanted: true, timeout: reconcileTimeout,
			serve: func(r *request) error { return a.reconcileClients(r, true) },
		},
		{
			method: "GET", path: remoteScopesPath, tenanted: true, timeout: reconcileTimeout,
			serve: func(r *request) error { return a.syncScopes(r, false) },
		},
		{
			method: "POST", path: remoteScopesPath, tenanted: true, timeout: reconcileTimeout,
			serve: func(r *request) error { return a.syncScopes(r, true) },
		},
	}
}

type pendingChangeLine struct {
	Application string `json:"application"`
	Key         string `json:"key"`
	KeyManager  string `json:"key_manager"`
	ClientName  string `json:"client_name,omitempty"`
	ConsumerKey string `json:"consumer_key,omitempty"`
	Attempts    uint32 `json:"attempts"`
	NextAt      int64  `json:"next_at,omitempty"` // seconds
	GivenUp     bool   `json:"given_up"`
	Error       string `json:"error,omitempty"`
	CreatedAt   int64  `json:"created_at"`
}

func pendingChangeLineOf(e *state.PendingChange) pendingChangeLine {
	l := pendingChangeLine{
		Application: e.GetApplication(), Key: e.GetKeyId(), KeyManager: e.GetKey().GetKeyManager(),
		ClientName: e.GetKey().GetClientName(), ConsumerKey: e.GetKey().GetConsumerKey(), Attempts: e.GetAttempts(),
		GivenUp: e.GetGivenUp(), Error: e.GetError(), CreatedAt: toSeconds(e.GetCreatedAt()),
	}
	if !l.GivenUp {
		l.NextAt = toSeconds(e.GetNextAt())
	}
	return l
}

func (a *api) listPendingChanges(r *request) error {
	var lines []pendingChangeLine
	for _, e := range a.Applications.PendingChanges(r.view, r.tenant) {
		lines = append(lines, pendingChangeLineOf(e))
	}
	p, err := pageOf(a, r, "pending-changes", lines, func(l *pendingChangeLine) string { return l.Application + "/" + l.Key })
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}

func (r *request) pendingChangeParams() (application, key string) {
	return httpapi.PathParam(r.RequestCtx, "id"), httpapi.PathParam(r.RequestCtx, "key")
}

// retryPendingChange tries again to send an undelivered change to an external key manager. It responds with
// 204 on success, or with 202 and the error if the change is still pending.
func (a *api) retryPendingChange(r *request) error {
	application, key := r.pendingChangeParams()
	pending, err := a.Applications.RetryPending(r.ctx, r.view, r.tenant, application, key)
	if err != nil {
		return err
	}
	if pending == nil {
		r.SetStatusCode(fasthttp.StatusNoContent)
		return nil
	}
	return r.writeJSON(fasthttp.StatusAccepted, pendingChangeLineOf(pending))
}

func (a *api) dropPendingChange(r *request) error {
	application, key := r.pendingChangeParams()
	return httpapi.NoContentOr(r.RequestCtx, a.Applications.DropPending(r.ctx, r.tenant, application, key))
}

type differenceLine struct {
	Only        string `json:"only"` // here, there
	Application string `json:"application,omitempty"`
	Key         string `json:"key,omitempty"`
	ConsumerKey string `json:"consumer_key,omitempty"`
	ClientName  string `json:"client_name,omitempty"`
	Repaired    bool   `json:"repaired"`
	Error       string `json:"error,omitempty"`
}

func (a *api) reconcileClients(r *request, repair bool) error {
	manager := httpapi.PathParam(r.RequestCtx, "id")
	found, isComplete, err := a.Applications.ReconcileKeys(r.ctx, r.view, r.tenant, manager, repair)
	if err != nil {
		return err
	}
	lines := []differenceLine{}
	for _, d := range found {
		lines = append(lines, differenceLine{d.Only, d.Application, d.Key, d.ConsumerKey, d.ClientName, d.Repaired, d.Detail})
	}
	return r.writeJSON(fasthttp.StatusOK, struct {
		Items []differenceLine `json:"items"`
		Both  bool             `json:"both_sides"` // false if the key manager cannot list clients; then only keys without a client are found
	}{lines, isComplete})
}

type remoteScope struct {
	Name  string `json:"name"`
	There bool   `json:"there"`
	Error string `json:"error,omitempty"`
}

// syncScopes responds with the tenant's scopes and whether each exists at the key manager named in the path.
// If put is true, it also writes the scopes there. Only cluster operators may write to a key manager that all
// tenants share.
func (a *api) syncScopes(r *request, put bool) error {
	name, err := r.pathName()
	if err != nil {
		return err
	}
	if m := r.view.KeyManager(r.tenant, name); m != nil && put {
		if err := r.mayChangeGlobal(m); err != nil {
			return err
		}
		if m.GetGlobal() && r.caller.Tenant != "" {
			return httpapi.NewProblem(fasthttp.StatusForbidden, "forbidden", "name", "only cluster operators may write the scopes of a global key manager")
		}
	}
	found, err := a.Applications.SyncScopes(r.ctx, r.view, r.tenant, name, put)
	if err != nil {
		return err
	}
	lines := []remoteScope{}
	for _, s := range found {
		lines = append(lines, remoteScope{s.Name, s.There, s.Detail})
	}
	return r.writeJSON(fasthttp.StatusOK, struct {
		Items []remoteScope `json:"items"`
	}{lines})
}
