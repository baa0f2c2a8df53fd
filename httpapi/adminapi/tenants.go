package adminapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/valyala/fasthttp"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

const (
	tenantsPath        = "/admin/v1/tenants"
	operatorTokensPath = "/admin/v1/admin-tokens"
)

// tenantEndpoints returns the endpoints that manage tenants and admin tokens. A tenant's administrators can
// read and patch their own tenant under its path prefix.
func (a *api) tenantEndpoints() []endpoint {
	const itemPath = tenantsPath + "/{id}"
	return []endpoint{
		{method: "POST", path: tenantsPath, idempotent: true, joinsDryRun: true, mayNeedYes: true, serve: a.createTenant},
		{
			method: "GET", path: tenantsPath, offersStale: true, query: []string{"limit", "cursor", "search"}, joinsDryRun: true,
			serve: a.listTenants,
		},
		{
			method: "GET", path: itemPath, tenanted: true, ownTenant: true, offersStale: true, cost: httpapi.Cheap, joinsDryRun: true,
			serve: a.getTenant,
		},
		{
			method: "PUT", path: itemPath, idempotent: true, query: []string{confirmLockout}, joinsDryRun: true, changesAccess: true,
			serve: a.putTenant,
		},
		{
			method: "PATCH", path: itemPath, tenanted: true, ownTenant: true, idempotent: true,
			query: []string{confirmLockout}, joinsDryRun: true, changesAccess: true, serve: a.patchTenant,
		},
		{
			method: "DELETE", path: itemPath, idempotent: true, query: []string{"force", "abandon", "wait", "timeout"},
			timeout: a.WriteTimeout + maxReceiptTimeout + 2*time.Second, joinsDryRun: true, serve: a.deleteTenant,
		},
		{method: "POST", path: itemPath + "/suspend", idempotent: true, query: []string{confirmLockout}, serve: a.enableTenant(false)},
		{method: "POST", path: itemPath + "/resume", idempotent: true, serve: a.enableTenant(true)},
		{method: "POST", path: itemPath + "/admin-tokens", idempotent: true, serve: a.createTenantToken},
		{method: "GET", path: itemPath + "/admin-tokens", query: []string{"limit", "cursor"}, serve: a.listTenantTokens},
		{method: "DELETE", path: itemPath + "/admin-tokens/{token}", idempotent: true, serve: a.deleteTenantToken},
		{method: "POST", path: operatorTokensPath, idempotent: true, serve: a.createTenantToken},
		{method: "GET", path: operatorTokensPath, query: []string{"limit", "cursor"}, serve: a.listOperatorTokens},
		{method: "DELETE", path: operatorTokensPath + "/{token}", idempotent: true, serve: a.deleteTenantToken},
	}
}

// States of a tenant.
const (
	tenantActive    = "active"
	tenantSuspended = "suspended"
	tenantDeleting  = "deleting"
)

// tenantLine is the JSON form of a tenant. Its settings appear twice: under "settings" and at the top level.
type tenantLine struct {
	ID          string        `json:"id"`
	DisplayName string        `json:"display_name"`
	Enabled     bool          `json:"enabled"`
	State       string        `json:"state"`
	Issuer      string        `json:"issuer"`
	Hosts       []string      `json:"hosts"`
	Branding    *branding     `json:"branding,omitempty"`
	CreatedAt   int64         `json:"created_at"`
	Generation  uint64        `json:"generation"` // the ETag
	Deletion    *deletionLine `json:"deletion,omitempty"`
	Settings    settingsLine  `json:"settings"`
	Defaults    *defaultsLine `json:"defaults,omitempty"` // omitted in lists
	Warnings    []string      `json:"warnings,omitempty"` // omitted in lists
	settingsLine
}

// deletionLine is the JSON form of the progress of a tenant's deletion.
type deletionLine struct {
	BeganAt   int64          `json:"began_at"`
	Removed   uint64         `json:"removed"`   // rows so far
	Remaining map[string]int `json:"remaining"` // by kind, each counted up to countLimit
	// The number of clients that must still be deleted at external key managers, and the first few of these
	// pending changes.
	Owed           int                 `json:"pending_deletions"`
	PendingChanges []pendingChangeLine `json:"pending_changes,omitempty"`
}

// firstPendingChanges limits how many queued key manager calls are listed for a tenant being deleted.
const firstPendingChanges = 10

// countLimit limits how many rows of each kind a request counts.
const countLimit = 10_000

func tenantOf(v *state.View, t *state.Tenant) tenantLine {
	cluster := v.Cluster()
	set := settingsOf(t.GetSettings())
	line := tenantLine{
		ID: t.GetId(), DisplayName: t.GetDisplayName(), Enabled: !t.GetDisabled(), State: tenantActive,
		Issuer: tokens.IssuerOf(cluster, t.GetId()), Hosts: append([]string{}, t.GetHosts()...), Branding: brandingOf(t.GetBranding()),
		CreatedAt: toSeconds(t.GetCreatedAt()), Generation: t.GetGeneration(), Settings: set, settingsLine: set,
	}
	if t.GetDisabled() {
		line.State = tenantSuspended
	}
	if t.GetDeletion() != nil {
		line.State = tenantDeleting
	}
	return line
}

func (a *api) listTenants(r *request) error {
	return writeListPage(a, r, "tenants", access.Listing[*state.Tenant]{
		Read: func(q state.Query) ([]*state.Tenant, string, error) {
			rows := r.view.TenantsAfter(q.After, q.Limit+1)
			if len(rows) <= q.Limit {
				return rows, "", nil
			}
			return rows[:q.Limit], rows[q.Limit-1].GetId(), nil
		},
		Cursor: (*state.Tenant).GetId,
		Names: func(t *state.Tenant) []string {
			return append([]string{t.GetId(), t.GetDisplayName()}, t.GetHosts()...)
		},
	}, func(t *state.Tenant) tenantLine { return tenantOf(r.view, t) })
}

var errNoTenant = notFound("there is no such tenant")

func (a *api) getTenant(r *request) error { return a.showTenant(r) }

// showTenant answers with the tenant in the path, and with these warnings beside its own.
func (a *api) showTenant(r *request, warnings ...string) error {
	t := r.view.Tenant(httpapi.PathParam(r.RequestCtx, "id"))
	if t == nil {
		return errNoTenant
	}
	return a.writeTenant(r, fasthttp.StatusOK, t, warnings...)
}

func (a *api) writeTenant(r *request, status int, t *state.Tenant, warnings ...string) error {
	line := tenantOf(r.view, t)
	line.Defaults = a.defaultSettings(r.view)
	if delay := (state.AlgChoice{}).ExplainDelay(t, r.view.AlgStates(t)); delay != "" {
		line.Warnings = []string{"access_token_signed_response_alg: " + delay}
	}
	if t.GetSettings().GetSignUp() != "" && !a.Mail.IsOn(r.view, t.GetId()) {
		line.Warnings = append(line.Warnings, "sign_up: nobody can sign up, because this tenant can send no mail; ask an operator to set up smtp")
	}
	line.Warnings = append(line.Warnings, warnings...)
	if d := t.GetDeletion(); d != nil {
		counts, err := r.countResources(t.GetId())
		if err != nil {
			return err
		}
		pending := a.Applications.PendingChanges(r.view, t.GetId())
		line.Deletion = &deletionLine{BeganAt: toSeconds(d.GetBeganAt()), Removed: d.GetRemoved(), Remaining: counts, Owed: len(pending)}
		for _, e := range pending[:min(len(pending), firstPendingChanges)] {
			line.Deletion.PendingChanges = append(line.Deletion.PendingChanges, pendingChangeLineOf(e))
		}
	}
	r.Response.Header.Set(fasthttp.HeaderETag, entityTag(t.GetGeneration()))
	return r.writeJSON(status, line)
}

func (r *request) countResources(tenant string) (map[string]int, error) {
	counts, err := r.view.CountResources(tenant, countLimit)
	out := make(map[string]int, len(counts))
	for _, h := range counts {
		out[h.Name] = h.Count
	}
	return out, err
}

// createTenant creates a tenant and its first token signing key.
func (a *api) createTenant(r *request) error {
	members := map[string]json.RawMessage{}
	if err := httpapi.DecodeJSON(r.RequestCtx, &members); err != nil {
		return err
	}

	var id string
	if json.Unmarshal(members["id"], &id) != nil {
		return invalidField("id", "the tenant's id is required: it is part of the tenant's paths and issuer")
	}
	delete(members, "id")
	if !state.TenantSlug([]byte(id)) {
		return invalidField("id", "must have 1 to 63 of a-z, 0-9, '-' and '.', start and end with a letter or digit, and not be a reserved name such as default or admin; put a readable name in display_name")
	}

	t := &state.Tenant{Id: id, DisplayName: id, CreatedAt: a.Now().UnixMilli(), Settings: newTenantSettings()}
	if err := r.applyTenant(t, members); err != nil {
		return err
	}
	if err := a.proposeTenant(r, &command.PutTenant{Tenant: t}); err != nil {
		if old := r.view.Tenant(id); errors.Is(err, command.Exists) && old != nil && old.GetDeletion() != nil {
			return conflictError("exists", "id", "a tenant of this id is being deleted; its id is free when that is done")
		}
		if errors.Is(err, command.Exists) {
			return conflictError("exists", "id", "a tenant with this id already exists; update it, or choose another id")
		}
		return err
	}

	// Ignore errors: the tenant exists, and its first token request will wait for a key.
	_, _ = a.keys.EnsureKey(r.ctx, id, "")
	if err := a.refreshView(r); err != nil {
		return err
	}

	tenant := r.view.Tenant(id)
	if tenant == nil {
		return conflictError("gone", "id", "the record has been deleted in the meantime")
	}
	r.Response.Header.Set(fasthttp.HeaderLocation, httpapi.BasePath(r.RequestCtx)+tenantsPath+"/"+id)
	return a.writeTenant(r, fasthttp.StatusCreated, tenant)
}

// proposeTenant commits c through Raft, which creates or updates a tenant. It returns a 409 error if another
// tenant has one of its host names.
func (a *api) proposeTenant(r *request, c *command.PutTenant) error {
	err := a.Propose.Commit(r.ctx, c)
	if errors.Is(err, command.Conflict) {
		return conflictError("taken", "hosts", "one of the hosts belongs to another tenant")
	}
	return err
}

// putTenant replaces a tenant's configuration and resets omitted fields to their defaults. It keeps the
// registration policy, which is a separate resource, and a suspension.
func (a *api) putTenant(r *request) error {
	members, err := a.readTenantChange(r)
	if err != nil {
		return err
	}
	id := httpapi.PathParam(r.RequestCtx, "id")
	return a.changeTenant(r, func(t *state.Tenant) error {
		t.DisplayName = id
		t.Hosts = nil
		t.Branding = nil
		policy := t.GetSettings().GetRegistration()
		t.Settings = newTenantSettings()
		t.Settings.Registration = policy
		return r.applyTenant(t, members)
	})
}

// patchTenant applies a JSON merge patch (RFC 7396) to a tenant. Only cluster operators may change enabled,
// hosts, allow_never_expires and operates_cluster.
func (a *api) patchTenant(r *request) error {
	patch, err := a.readTenantChange(r)
	if err != nil {
		return err
	}
	return a.changeTenant(r, func(t *state.Tenant) error { return r.applyTenant(t, patch) })
}

// enableTenant returns the handler that resumes (enabled is true) or suspends a tenant.
func (a *api) enableTenant(enabled bool) func(*request) error {
	return func(r *request) error {
		return a.changeTenant(r, func(t *state.Tenant) error { t.Disabled = !enabled; return nil })
	}
}

// changeTenant applies change to the tenant named in the path. After a concurrent update it retries, unless
// If-Match names a version.
func (a *api) changeTenant(r *request, change func(t *state.Tenant) error) error {
	for attempt := 1; ; attempt++ {
		t := r.view.Tenant(httpapi.PathParam(r.RequestCtx, "id"))
		if t == nil {
			return errNoTenant
		}
		if t.GetDeletion() != nil {
			return errDeleting
		}
		cond, err := r.ifMatch(t.GetGeneration())
		if err != nil {
			return err
		}

		next := proto.CloneOf(t)
		next.Settings = cmp.Or(next.Settings, &state.TenantSettings{})
		if err := change(next); err != nil {
			return err
		}
		byOperatingUser := r.caller.Token != nil && r.caller.Tenant == "" // not an admin token
		if byOperatingUser && t.OperatesCluster() && !next.OperatesCluster() {
			if err := r.requireConfirmation("operates_cluster", "you would no longer be able to operate the cluster"); err != nil {
				return err
			}
		}
		warnings, err := warnOfSignUp(r.view, t, next)
		if err != nil {
			return err
		}

		err = a.proposeTenant(r, &command.PutTenant{Tenant: next, Expect: cond.Expect})
		switch {
		case err == nil:
			if next.WantedAlg() != t.WantedAlg() {
				a.settleKeys(r, t.GetId())
			}
			if err := a.refreshView(r); err != nil {
				return err
			}
			return a.showTenant(r, warnings...)
		case !errors.Is(err, command.Stale):
			return err
		}
		if err := a.prepareRetry(r, cond, attempt, err); err != nil {
			return err
		}
	}
}

var errDeleting = conflictError("deleting", "", "the tenant is being deleted; this cannot be undone")

// deleteTenant starts the deletion of a tenant, which ends its tokens; with ?wait=gateways, the response is the
// receipt for that. The leader then removes the tenant's data, and GET shows the progress. Repeating the request
// with ?abandon=true stops the attempts to delete the tenant's clients at unreachable key managers.
func (a *api) deleteTenant(r *request) error {
	timeout, err := r.receiptTimeout()
	if err != nil {
		return err
	}
	force, err := r.boolParam("force")
	if err != nil {
		return err
	}
	abandon, err := r.boolParam("abandon")
	if err != nil {
		return err
	}

	id := httpapi.PathParam(r.RequestCtx, "id")
	if id == tokens.DefaultTenant {
		return conflictError("conflict", "", "the default tenant can't be deleted; suspend it if nobody is to use it")
	}
	t := r.view.Tenant(id)
	if t == nil {
		return errNoTenant
	}
	cond, err := r.ifMatch(t.GetGeneration())
	if err != nil {
		return err
	}

	tokensEnd := a.Revoker.TokensEnd(r.view, id)
	ctx, cancel := context.WithDeadline(r.ctx, r.Time().Add(a.WriteTimeout)) // leave the remaining time for the receipt
	defer cancel()
	err = a.Propose.Commit(ctx, &command.DeleteTenant{
		Id: id, Expect: cond.NamedGeneration(), Force: force, Abandon: abandon, TokensEnd: tokensEnd,
	})
	switch {
	case errors.Is(err, command.Stale):
		return errChanged
	case errors.Is(err, command.Conflict):
		return a.tenantNotEmptyError(r, id)
	case err != nil:
		return err
	}

	if err := a.refreshView(r); err != nil {
		return err
	}
	if timeout != 0 {
		return a.writeDeletionReceipt(ctx, r, revokeResponse{tenant: id}, timeout)
	}
	if t = r.view.Tenant(id); t == nil { // gone already
		r.SetStatusCode(fasthttp.StatusNoContent)
		return nil
	}
	return a.writeTenant(r, fasthttp.StatusAccepted, t)
}

// tenantNotEmptyError returns the 409 error for deleting a tenant that still has resources, and lists them.
func (a *api) tenantNotEmptyError(r *request, id string) error {
	if err := a.refreshView(r); err != nil {
		return err
	}
	counts, err := r.countResources(id)
	if err != nil {
		return err
	}
	var names []string
	for name := range counts {
		names = append(names, strings.ReplaceAll(name, "_", " "))
	}
	slices.Sort(names)
	detail := fmt.Sprintf("the tenant is not empty: it has %s; to delete all that for good, use the option force", strings.Join(names, ", "))
	return httpapi.NewProblemWith(fasthttp.StatusConflict, "in_use", "", detail, map[string]any{"holds": counts})
}

// checkOwnTenant lets tenant administrators access only their own tenant, under its path prefix. Other
// tenants return 404.
func (r *request) checkOwnTenant() error {
	id := httpapi.PathParam(r.RequestCtx, "id")
	everywhere := r.tenant == tokens.DefaultTenant && r.caller.Tenant == ""
	if !everywhere && (id != r.tenant || r.caller.Tenant != "" && r.caller.Tenant != id) {
		return errNoTenant
	}
	return r.checkNotSuspended(id)
}

// checkNotSuspended returns an error if the tenant is suspended and the caller is not a cluster operator.
func (r *request) checkNotSuspended(tenant string) error {
	if t := r.view.Tenant(tenant); t != nil && t.GetDisabled() && r.caller.Tenant != "" {
		return access.ErrSuspended
	}
	return nil
}

// writeDeletionReceipt sends the receipt for a tenant that is being deleted. Its applications go first and take their
// tokens in other tenants with them, so it waits for that until ctx ends.
func (a *api) writeDeletionReceipt(ctx context.Context, r *request, done revokeResponse, timeout time.Duration) error {
	for {
		page, err := r.view.ListApplications(done.tenant, "", 1)
		switch {
		case err != nil:
			return err
		case len(page) == 0:
			if err := a.refreshView(r); err != nil {
				return err
			}
			done.Revoked = tokens.Revoked{Epoch: r.view.Epoch(), Seq: r.view.Head(), Head: r.view.Head()}
			return a.writeReceipt(r, done, r.Time(), timeout)
		}
		select {
		case <-ctx.Done():
			return oauth.TemporarilyUnavailable.With("the deletion has begun, but has not ended all applications yet; repeat the request").
				WithRetryAfter(1)
		case <-time.After(50 * time.Millisecond):
		}
	}
}
