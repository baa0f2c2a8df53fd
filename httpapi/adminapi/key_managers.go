package adminapi

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/httpapi/wso2"
	"github.com/keyraft/keyraft/identity/servertls"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/mergepatch"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/check"
	"github.com/keyraft/keyraft/keymanagers/signals"
)

const keyManagersPath = "/admin/v1/key-managers"

// keyManagerEndpoints returns the endpoints that manage a tenant's key managers (authorization servers),
// including the built-in one, and that list the connector types.
func (a *api) keyManagerEndpoints() []endpoint {
	const path, itemPath = keyManagersPath, keyManagersPath + "/{id}"
	g := a.keyManagers(path)
	g.joinsDryRun = true
	g.changesAccess = []string{"POST", "PUT", "PATCH", "DELETE"}
	g.binKind = state.BinKeyManager
	g.deleteQuery = append(g.deleteQuery, purgeParam)
	g.issuers = func(in *keyManagerBody) []string { return in.record.AllIssuers() }
	return slices.Concat(g.buildEndpoints(a), []endpoint{
		{method: "POST", path: path + "/discover", tenanted: true, timeout: checkTimeout, joinsDryRun: true, serve: a.discoverKeyManager},
		{
			method: "GET", path: itemPath + "/discovery", tenanted: true, timeout: checkTimeout, cost: httpapi.Lengthy,
			serve: a.rediscoverKeyManager,
		},
		{method: "POST", path: itemPath + "/check", tenanted: true, timeout: check.Timeout, serve: a.checkKeyManagerServer},
		{method: "POST", path: itemPath + "/check/sign-in", tenanted: true, timeout: check.Timeout, serve: a.beginCheckSignIn},
		{
			method: "POST", path: itemPath + "/permissions/preview", tenanted: true, onlyReads: true, timeout: checkTimeout,
			serve: a.previewPermissions,
		},
		{method: "POST", path: itemPath + "/notify-credential", tenanted: true, idempotent: true, serve: a.createNotifyCredential},
		a.signalsEndpoint(signals.KeyManagers),
		{
			method: "GET", path: "/admin/v1/connectors", tenanted: true, stale: true, cost: httpapi.Cheap, joinsDryRun: true,
			serve: a.listConnectors,
		},
	})
}

func (a *api) keyManagers(path string) *collection[keyManagerBody] {
	line := func(m *state.KeyManager) row[keyManagerBody] {
		return row[keyManagerBody]{m.GetName(), a.keyManagerBodyOf(m), toSeconds(m.GetCreatedAt()), m.GetGeneration(), ""}
	}
	return &collection[keyManagerBody]{
		path: path, list: "key managers", noun: "key manager", apiScope: path == keyManagersPath,
		deleteQuery: []string{"force"},
		updateQuery: []string{confirmLockout}, renameFields: a.renameKeyManager,
		rows: func(v *state.View, tenant string) access.Reader[row[keyManagerBody]] {
			return rowsOf(a.KeyManagers.List(v, tenant), line, (*state.KeyManager).GetName, (*state.KeyManager).GetDisplayName)
		},
		row: func(v *state.View, tenant, name string) (row[keyManagerBody], bool) {
			m, ok := a.KeyManagers.Get(v, tenant, name)
			return line(m), ok
		},
		check: a.checkKeyManager,
		put: func(_ string, in *row[keyManagerBody], expect uint64) command.Command {
			return &command.PutKeyManager{KeyManager: in.Body.record, Expect: expect}
		},
		remove: removeKeyManager,
		inUse: "APIs, application keys, or subscriptions or blocks of its clients use this key manager: remove those uses first; " +
			"to delete it anyway, use the option force; its clients' subscriptions then count again only if you undelete it",
		uses: usesOfKeyManager,
	}
}

// renameKeyManager converts members from WSO2's format, and notes in r what it has ignored.
func (a *api) renameKeyManager(r *request, members map[string]json.RawMessage) (err error) {
	name, _ := r.pathName() // the handler reports a bad name
	stored, _ := a.KeyManagers.Get(r.view, r.tenant, name)
	r.warnings, err = wso2.RenameKeyManager(members, func(kind string) (keymanagers.Vendor, bool) {
		return a.KeyManagers.Vendor(cmp.Or(kind, stored.GetType()))
	})
	return err
}

// checkTimeout limits requests that call an external server or scan all users.
const checkTimeout = 40 * time.Second

// checkKeyManager validates a request to save a key manager, and puts the record to store in in.record.
func (a *api) checkKeyManager(r *request, name string, in *keyManagerBody) error {
	old, ok := a.KeyManagers.Get(r.view, r.tenant, name)
	if ok && old.GetTenant() != r.tenant {
		if r.IsPost() {
			old = nil // its name is refused below
		} else if err := r.mayChangeGlobal(old); err != nil {
			return err
		}
	}
	// With the same type, this may be a repeated request, which only the state machine can tell.
	if old != nil && r.IsPost() && old.GetType() != in.Type {
		return invalidField("name", "a key manager of the type %s has this name; choose another name", old.GetType())
	}

	if in.Global != old.GetGlobal() || in.Global {
		if r.caller.Tenant != "" {
			return httpapi.NewProblem(fasthttp.StatusForbidden, "forbidden", "global", "only cluster operators may create or change a global key manager")
		}
		if r.tenant != state.GlobalTenant {
			return invalidField("global", "create a global key manager in the tenant %s; it is then available to all tenants", state.GlobalTenant)
		}
	}

	m, err := in.keyManager(r.tenant, name)
	if err != nil {
		return err
	}
	if len(in.Connection) == 0 && old.GetConnection() == nil && a.KeyManagers.NeedsConnection(in.Type) {
		m.Registration, m.TokenGeneration = isTrue(in.Registration, false), isTrue(in.TokenGeneration, false)
		m.OutOfBand = isTrue(in.OutOfBand, false)
	}
	if err := a.KeyManagers.SetTLS(r.view, old, m, in.Settings, in.Signals.AddsAddress(old.GetSignals())); err != nil {
		return err
	}
	if err := a.KeyManagers.PrepareRecord(r.view, old, m); err != nil {
		return err
	}
	if m.Signals, err = a.Signals.Prepare(r.view, signals.OfKeyManager(m), in.Signals, old.GetSignals()); err != nil {
		return err
	}

	in.record = m
	return a.checkKeyManagerLockout(r, old, m)
}

// mayChangeGlobal returns a 403 error if m is a global key manager that belongs to another tenant.
func (r *request) mayChangeGlobal(m *state.KeyManager) error {
	if m.GetTenant() == r.tenant {
		return nil
	}
	return httpapi.NewProblem(fasthttp.StatusForbidden, "forbidden", "name", "this key manager is global; cluster operators change it in the tenant %s", m.GetTenant())
}

func removeKeyManager(r *request, name string, expect uint64) (command.Command, error) {
	if name == match.Resident {
		return nil, conflictError("built_in", "name", "the built-in key manager can't be deleted; disable it to refuse its tokens")
	}
	if m := r.view.KeyManager(r.tenant, name); m != nil {
		if err := r.mayChangeGlobal(m); err != nil {
			return nil, err
		}
		if m.GetGlobal() && r.caller.Tenant != "" {
			return nil, httpapi.NewProblem(fasthttp.StatusForbidden, "forbidden", "name", "only cluster operators may delete a global key manager")
		}
	}
	force, err := r.boolParam("force")
	return &command.DeleteKeyManager{Tenant: r.tenant, Name: name, Expect: expect, Force: force, Purge: r.purges()}, err
}

// connectorLine describes a key manager type and its fields. The portal builds its forms from it.
type connectorLine struct {
	Type        string              `json:"type"`
	DisplayName string              `json:"display_name"`
	Connection  []keymanagers.Field `json:"connection"`
	Application []keymanagers.Field `json:"application"`
	Abilities   []string            `json:"abilities"`

	keymanagers.Reading
}

func (a *api) listConnectors(r *request) error {
	lines := []connectorLine{}
	for _, v := range a.KeyManagers.Vendors() {
		lines = append(lines, connectorLine{
			v.Type, v.DisplayName, access.NonNil(v.Connection), access.NonNil(v.Application), v.Abilities(), v.DefaultReading(),
		})
	}
	return r.writeJSON(fasthttp.StatusOK, lines)
}

// discoverKeyManager handles POST /admin/v1/key-managers/discover. It builds a key manager from a server's
// metadata, ready to be sent in a create request. Request fields other than url and type override the
// discovered values.
func (a *api) discoverKeyManager(r *request) error {
	typed := map[string]json.RawMessage{}
	if err := httpapi.DecodeJSON(r.RequestCtx, &typed); err != nil {
		return err
	}
	url, _ := access.DecodeString(typed["url"])
	delete(typed, "url")
	if err := a.renameKeyManager(r, typed); err != nil {
		return err
	}

	kind, _ := access.DecodeString(typed["type"])
	tls := servertls.Settings{ClientKey: typed["client_key"]}
	tls.CACertificates, _ = access.DecodeString(typed["ca_certificates"])
	tls.ClientCertificate, _ = access.DecodeString(typed["client_certificate"])
	found, err := a.KeyManagers.Discover(r.ctx, r.view, url, kind, tls)
	if err != nil {
		return err
	}

	body, err := mergepatch.ApplyToJSON(a.keyManagerBodyOf(found.KeyManager), typed)
	if err != nil {
		return err
	}
	keys := map[string]json.RawMessage{"client_key": json.RawMessage("null")}
	if typed["connection"] != nil {
		keys["connection"] = json.RawMessage(`{"private_key":null}`)
	}

	out := mergepatch.Apply(body, keys) // no response shows a private key
	out["recognised"] = found.Recognised
	out["warnings"] = access.NonNil(append(found.Warnings, r.warnings...))
	return r.writeJSON(fasthttp.StatusOK, out)
}

// rediscoverKeyManager shows what the server of a stored key manager publishes today, without the member by which it was found.
func (a *api) rediscoverKeyManager(r *request) error {
	name, err := r.pathName()
	if err != nil {
		return err
	}
	m, ok := a.KeyManagers.Get(r.view, r.tenant, name)
	if !ok || name == match.Resident {
		return notFound("there is no such key manager of another server")
	}

	found, err := a.KeyManagers.Rediscover(r.ctx, r.view, m)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, struct {
		keyManagerBody
		Recognised string   `json:"recognised"`
		Warnings   []string `json:"warnings"`
	}{a.keyManagerBodyOf(found.KeyManager), found.Recognised, access.NonNil(found.Warnings)})
}
