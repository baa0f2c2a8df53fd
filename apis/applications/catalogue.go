package applications

import (
	"cmp"
	"errors"
	"slices"

	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/validation"
)

// Catalogue is the set of APIs that one developer may see (ADR 25). It serves one request, and is not safe for
// concurrent use.
type Catalogue struct {
	*Viewer
	managers []*state.KeyManager // where the developer may get keys

	versions map[string][]CatalogueVersion // by the name of an API; see listVersions
}

// OpenCatalogue returns the developer's catalogue.
func (s *Service) OpenCatalogue(v *state.View, dev *Developer) *Catalogue {
	return &Catalogue{Viewer: NewViewer(v, dev), managers: s.OfferedManagers(v, dev)}
}

// OpenPublicCatalogue returns what a tenant shows to people without an account.
func OpenPublicCatalogue(v *state.View, tenant string) *Catalogue {
	return &Catalogue{Viewer: &Viewer{v: v, dev: &Developer{Tenant: tenant}, isStranger: true}}
}

// Shows reports whether the developer may see the API and subscribe to it. It must be enabled and visible to her, and accept a
// key manager at which she can get a key. Check Err afterwards.
func (c *Catalogue) Shows(api *state.API) bool {
	usable := c.dev.Admin || c.isStranger || len(c.acceptedManagers(api)) > 0
	return !api.IsOffline() && usable && c.Sees(api)
}

func (c *Catalogue) needsNoApproval(api *state.API) bool {
	role := api.GetSubscriptionRole()
	adminToken := c.dev.Owner == "" && !c.isStranger
	eligible := role == "" || adminToken || slices.Contains(c.dev.Roles, role)
	return api.IsOpen() || api.GetSubscription() == state.SelfService && eligible
}

// acceptedManagers returns the names of the key managers that the API accepts and the developer may use.
func (c *Catalogue) acceptedManagers(api *state.API) []string {
	names := []string{}
	for _, m := range c.managers {
		if acceptsManager(api, m) {
			names = append(names, m.GetName())
		}
	}
	return names
}

func acceptsManager(api *state.API, m *state.KeyManager) bool {
	return api.GetEveryKeyManager() || slices.ContainsFunc(api.GetKeyManagers(), func(ref *state.KeyManagerRef) bool {
		return ref.GetName() == m.GetName() && (ref.GetId() == m.GetId() || m.GetName() == match.Resident)
	})
}

// CatalogueEntry is the JSON form of an API in the list for developers. It names no roles and no applications.
type CatalogueEntry struct {
	Name         string           `json:"name"`
	Title        string           `json:"title,omitempty"`
	Kind         string           `json:"kind,omitempty"`
	Version      string           `json:"version,omitempty"`
	Context      string           `json:"context,omitempty"`
	Summary      string           `json:"summary,omitempty"` // the start of the description, as plain text
	Address      string           `json:"address,omitempty"`
	Audience     []string         `json:"audience,omitempty"`
	KeyManagers  []string         `json:"key_managers"`
	SelfService  bool             `json:"self_service"` // a new application of the developer needs nobody's approval
	Subscription string           `json:"subscription"`
	Sandbox      bool             `json:"sandbox"`
	Scopes       []CatalogueScope `json:"scopes"`
	Deprecated   bool             `json:"deprecated,omitempty"`
	SunsetAt     int64            `json:"sunset_at,omitempty"` // Unix seconds

	Versions []CatalogueVersion `json:"versions,omitempty"` // if there are several, the oldest first
}

// CatalogueScope describes a scope that an API requires.
type CatalogueScope struct {
	Name         string `json:"name"`
	DisplayName  string `json:"display_name,omitempty"`
	Description  string `json:"description,omitempty"`
	Restricted   bool   `json:"restricted,omitempty"`    // the developer lacks a role for it, so her keys get it only for users who have one
	AssignedOnly bool   `json:"assigned_only,omitempty"` // a subscription gives it only if its approver names it
}

// CatalogueOperation is an HTTP operation, or a method of an MCP server.
type CatalogueOperation struct {
	Method string   `json:"method"`
	Target string   `json:"target"` // a path, or the name of an MCP tool, prompt or resource; "*" is any
	Scopes []string `json:"scopes"`
	Public bool     `json:"public,omitempty"`

	ScopeSets [][]string `json:"scope_sets,omitempty"`
	UsersOnly bool       `json:"users_only,omitempty"`
	apiimport.OperationDoc
}

// Describe returns the entry for an API that Shows has accepted. It fails only if the store cannot be read.
func (c *Catalogue) Describe(api *state.API) (CatalogueEntry, error) {
	versions, err := c.listVersions(api)
	if err != nil {
		return CatalogueEntry{}, err
	}

	e := CatalogueEntry{
		Name: api.GetName(), Kind: api.GetKind(), Version: api.GetVersion(), Context: api.ExpandedContext(), Audience: api.GetAudience(),
		KeyManagers: c.acceptedManagers(api), SelfService: c.needsNoApproval(api),
		Subscription: cmp.Or(api.GetSubscription(), state.ByApproval), Sandbox: api.GetSandbox(),
		Summary: Summarize(api.GetDescription()), Address: api.GetAddress(), Title: api.GetTitle(), Versions: versions,
		Scopes: []CatalogueScope{}, Deprecated: api.IsDeprecated(), SunsetAt: api.GetSunsetAt(),
	}
	owner := c.dev.Owner
	if c.dev.Admin {
		owner = ""
	}
	for _, name := range api.AllScopes() {
		err := checkRoles(c.v, c.dev, &state.Application{Tenant: c.dev.Tenant, Owner: owner}, &KeyInput{Scopes: []string{name}})
		_, restricted := errors.AsType[*validation.FieldError](err)
		if err != nil && !restricted {
			return CatalogueEntry{}, err
		}
		scope := c.v.Scope(c.dev.Tenant, name)
		restricted = restricted || opensKeyraft(c.v, c.dev.Tenant, name) && !c.dev.Admin
		e.Scopes = append(e.Scopes, CatalogueScope{
			Name: name, DisplayName: scope.GetDisplayName(), Description: scope.GetDescription(),
			Restricted: restricted && !c.isStranger, AssignedOnly: scope.GetAssignedOnly(),
		})
	}
	return e, nil
}
