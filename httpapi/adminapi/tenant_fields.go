package adminapi

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tenants"
	"github.com/keyraft/keyraft/tokens"
)

// branding is the JSON form of the name, logo and colors of a tenant's pages.
type branding struct {
	Name       string `json:"name,omitempty"`
	LogoURI    string `json:"logo_uri,omitempty"`
	Accent     string `json:"accent,omitempty"`
	Background string `json:"background,omitempty"`
}

func brandingOf(b *state.Branding) *branding {
	if b == nil {
		return nil
	}
	return &branding{b.GetName(), b.GetLogoUri(), b.GetAccent(), b.GetBackground()}
}

// readTenantChange decodes the body of a PUT or PATCH of the tenant in the path. The body may be the response
// to a GET, with or without changes.
func (a *api) readTenantChange(r *request) (access.Document, error) {
	sent := access.Document{}
	if err := httpapi.DecodeJSON(r.RequestCtx, &sent); err != nil {
		return nil, err
	}

	t := r.view.Tenant(httpapi.PathParam(r.RequestCtx, "id"))
	if t == nil {
		return nil, errNoTenant
	}
	shown := tenantOf(r.view, t)
	shown.Defaults = a.defaultSettings(r.view)
	current, err := access.DocumentOf(shown)
	if err != nil {
		return nil, err
	}
	if raw, ok := sent["id"]; ok && !access.SameValue(raw, current["id"]) {
		return nil, invalidField("id", "a tenant's id cannot be changed; create a new tenant")
	}

	// The state machine answers a repeated request with the stored result, whichever value is chosen here.
	upToDate := access.SameValue(sent["generation"], current["generation"]) || sent["generation"] != nil && command.HasKey(r.ctx)
	whole := sent["created_at"] != nil
	readOnly := []string{"id", "state", "issuer", "created_at", "generation", "deletion", "defaults", "warnings"}
	if err := access.DropMembers(r.RequestCtx, sent, current, readOnly...); err != nil {
		return nil, err
	}
	if err := mergeSettings(sent, current, upToDate); err != nil {
		return nil, err
	}

	if r.caller.Tenant != "" && whole { // only operators may change these, so they are read-only for this caller
		for _, name := range []string{"enabled", "hosts", "allow_never_expires", "operates_cluster"} {
			if access.SameValue(sent[name], current[name]) {
				delete(sent, name)
			}
		}
	}
	delete(sent, "settings")
	return sent, nil
}

// mergeSettings copies the fields of the "settings" object in the request body sent to its top level. A
// setting with different values in the two places is an error. The exception is when sent is based on the
// stored tenant (isCurrent) and only one value differs from the stored one. That value is then used.
func mergeSettings(sent, current access.Document, isCurrent bool) error {
	inner := access.Document{}
	if raw, ok := sent["settings"]; ok && json.Unmarshal(raw, &inner) != nil {
		return invalidField("settings", "an object of settings is needed")
	}
	for _, name := range slices.Sorted(maps.Keys(inner)) {
		outer, twice := sent[name]
		switch {
		case !twice, isCurrent && access.SameValue(outer, current[name]):
			sent[name] = inner[name]
		case access.SameValue(outer, inner[name]), isCurrent && access.SameValue(inner[name], current[name]):
		default:
			return invalidField(access.SanitizeName(name), "the field has one value at the top level and another in settings; send it once")
		}
	}
	return nil
}

// applyTenant applies JSON fields to t in alphabetical order. null resets a field to its default. Settings
// may be inside "settings" or at the top level.
func (r *request) applyTenant(t *state.Tenant, members map[string]json.RawMessage) error {
	members = maps.Clone(members)
	if err := mergeSettings(members, nil, false); err != nil {
		return err
	}
	delete(members, "settings")
	own := r.tenantSetters()
	for _, name := range slices.Sorted(maps.Keys(own)) {
		raw, ok := members[name]
		if !ok {
			continue
		}
		delete(members, name)
		if string(raw) == "null" {
			raw = nil
		}
		if err := own[name](t, raw); err != nil {
			return err
		}
	}
	return r.applySettings(t.Id, t.Settings, members)
}

// tenantSetters maps the JSON names of a tenant's display_name, branding, enabled and hosts fields to
// functions that validate and set them.
func (r *request) tenantSetters() map[string]func(t *state.Tenant, raw json.RawMessage) error {
	return map[string]func(*state.Tenant, json.RawMessage) error{
		"display_name": func(t *state.Tenant, raw json.RawMessage) error {
			t.DisplayName = t.GetId()
			if raw != nil && json.Unmarshal(raw, &t.DisplayName) != nil {
				return invalidField("display_name", "must be a string")
			}
			return tenants.CheckName("display_name", t.DisplayName)
		},
		"branding": func(t *state.Tenant, raw json.RawMessage) error { return r.patchBranding(t, raw) },
		"enabled": r.forOperators("enabled", func(t *state.Tenant, raw json.RawMessage) error {
			enabled := !t.GetDisabled()
			if raw != nil && json.Unmarshal(raw, &enabled) != nil {
				return invalidField("enabled", "true or false")
			}
			t.Disabled = !enabled
			return nil
		}),
		"hosts": r.forOperators("hosts", func(t *state.Tenant, raw json.RawMessage) error {
			var hosts []string
			if raw != nil && json.Unmarshal(raw, &hosts) != nil {
				return invalidField("hosts", "a list of host names is needed")
			}
			cluster := r.view.Cluster()
			folded, err := tenants.FoldHosts(hosts, cluster.GetIssuer())
			if err != nil {
				return err
			}
			t.Hosts = folded
			return r.checkHostsFree(cluster, t)
		}),
	}
}

// checkHostsFree checks the custom host names of tenant t, each of which gives t an issuer URL. It returns a
// 409 error if any key manager, or one of t's trusted issuers, already uses such a URL.
func (r *request) checkHostsFree(cluster *state.Cluster, t *state.Tenant) error {
	for _, host := range t.GetHosts() {
		for _, issuer := range tokens.IssuersAt(cluster, host) {
			var owner string
			r.view.IssuerOwners(issuer, func(tenant, name string) bool {
				owner = name + " in the tenant " + tenant
				return false
			})
			if owner != "" {
				return conflictError("taken", "hosts", "%s hosts the issuer of the key manager %s; change the key manager, or choose another host", host, owner)
			}
			if r.view.HasTrustedIssuer(t.GetId(), issuer) {
				return conflictError("taken", "hosts", "%s hosts the trusted issuer %s; delete the issuer, or choose another host", host, issuer)
			}
		}
	}
	return nil
}

// forOperators restricts a tenant field to cluster operators. It returns the given setter for an operator,
// and otherwise a setter that fails with insufficient_scope.
func (r *request) forOperators(name string, put func(*state.Tenant, json.RawMessage) error) func(*state.Tenant, json.RawMessage) error {
	if r.caller.Tenant == "" {
		return put
	}
	return func(*state.Tenant, json.RawMessage) error {
		return oauth.InsufficientScope.Withf("%s is for the cluster's operators; use the cluster's admin token", name)
	}
}

// patchBranding applies a merge patch to the tenant's branding. A nil patch restores the default.
func (r *request) patchBranding(t *state.Tenant, raw json.RawMessage) error {
	if raw == nil {
		t.Branding = nil
		return nil
	}
	patch := map[string]json.RawMessage{}
	if json.Unmarshal(raw, &patch) != nil {
		return invalidField("branding", "must be an object; clear it for the default branding")
	}
	var next branding
	if err := r.decodePatched(brandingOf(t.GetBranding()), patch, &next); err != nil {
		return err
	}
	t.Branding = &state.Branding{Name: next.Name, LogoUri: next.LogoURI, Accent: next.Accent, Background: next.Background}
	return tenants.CheckBranding(t.Branding)
}
