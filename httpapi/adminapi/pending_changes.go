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
			method: "GET", path: reconcilePath, tenanted: true, timeout: reconcileTimeout, cost: httpapi.Lengthy,
			serve: func(r *request) error { return a.reconcileClients(r, false) },
		},
		{
			method: "POST", path: reconcilePath, tenanted: true, timeout: reconcileTimeout,
			serve: func(r *request) error { return a.reconcileClients(r, true) },
		},
		{
			method: "GET", path: remoteScopesPath, tenanted: true, timeout: reconcileTimeout, cost: httpapi.Lengthy,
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
