package adminapi

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

const (
	apisPath      = "/admin/v1/apis"
	maxOperations = apiimport.MaxOperations
	maxAPIBody    = apiimport.MaxDocument * 4 / 3 // bytes
)

// apiBody is the JSON form of an API that gateways protect.
type apiBody struct {
	Kind        string           `json:"kind,omitempty"`
	Scopes      []string         `json:"scopes,omitempty"`
	Version     string           `json:"version,omitempty"`
	Succeeds    string           `json:"succeeds,omitempty"`
	LeftOut     []string         `json:"left_out,omitempty"`
	Context     string           `json:"context,omitempty"`
	Description string           `json:"description,omitempty"`
	Address     string           `json:"address,omitempty"`
	KeyManagers wire.KeyManagers `json:"key_managers"`
	Audience    stringList       `json:"audience,omitempty"`
	Typ         string           `json:"access_token_typ,omitempty"`
	Operations  []apiOperation   `json:"operations,omitempty"`
	Enabled     *bool            `json:"enabled,omitempty"`
	Warnings    []string         `json:"warnings,omitempty"`    // read-only
	Unconfirmed bool             `json:"unconfirmed,omitempty"` // read-only
	UnderWay    bool             `json:"under_way,omitempty"`   // read-only
	OpenAPI     *documentBody    `json:"openapi,omitempty"`     // not in lists, for which it would take too long
	OwnerName   string           `json:"owner_name,omitempty"`  // read-only

	AwaitsSubscribers bool `json:"awaits_subscribers,omitempty"` // read-only

	apiAccess
	apiKeySettings
	backendSettings
	catalogueSettings
	deprecationSettings
	openSettings
	originSettings
	planSettings

	refs          []*state.KeyManagerRef // KeyManagers, resolved during validation
	lastImport    *state.APIImport       // taken from the stored API during validation, unless it is set
	leftOut       []string               // the holders in LeftOut, resolved during validation
	byDeveloper   bool                   // set during validation
	hasCredential bool                   // of a developer's write, see command.PutAPI; set during validation

	documentation *state.APIDocumentation // set during validation; nil keeps the stored one
	newScopes     newScopesAnswer         // set during validation

}

type apiOperation struct {
	Method string   `json:"method,omitempty"`
	Path   string   `json:"path,omitempty"`
	Scopes []string `json:"scopes"`
	Public bool     `json:"public,omitempty"`

	ScopeSets [][]string `json:"scope_sets,omitempty"`
	Closed    bool       `json:"closed,omitempty"`
	UsersOnly bool       `json:"users_only,omitempty"`

	RatePerAddress *plans.Limit `json:"rate_per_address,omitempty"`
	WebSocket      *bool        `json:"websocket,omitempty"`
	WithoutSlash   bool         `json:"without_slash,omitempty"`
	BeyondBudget   bool         `json:"beyond_budget,omitempty"`

	MCPMethod string `json:"mcp_method,omitempty"`
	MCPName   string `json:"mcp_name,omitempty"`
	Tool      string `json:"tool,omitempty"`
}

// apiCollection returns the APIs as the caller of one request reads and writes them.
func (a *api) apiCollection(r *request) *collection[apiBody] {
	var before *state.API // the version that is replaced
	var disables, dropsDocument, namesAddress, revokes bool
	var strayCopies []string // see fitVersionRules
	return &collection[apiBody]{
		path: apisPath, list: "apis", noun: "API", binKind: state.BinAPI, deleteQuery: []string{purgeParam},
		itemCost: httpapi.Costly, joinsDryRun: true, imported: true,
		createQuery: newScopesQuery, updateQuery: append([]string{discardDraftParam, revokeParam}, newScopesQuery...),
		renameFields: func(_ *request, sent access.Document) error {
			disables = string(sent["enabled"]) == "false"
			dropsDocument = string(sent["openapi"]) == "null"
			namesAddress = sent["address"] != nil
			return nil
		},
		row: func(v *state.View, tenant, name string) (row[apiBody], bool) {
			s, _ := v.API(tenant, name)
			before = s
			line := r.apiRow(s)
			if d, _ := r.readDocument(s); d != nil && r.mayDecideFor(name) { // a damaged one must not hide the API
				line.Body.OpenAPI = &documentBody{Digest: d.Digest, Schemes: d.Schemes}
			}
			return line, s != nil
		},
		check: func(r *request, name string, in *apiBody) (err error) {
			if dropsDocument {
				in.documentation = &state.APIDocumentation{}
				in.lastImport = &state.APIImport{}
			}
			if following := in.findFollowingAddress(r.ownVersion(before)); following != "" && namesAddress {
				r.warnings = append(r.warnings, "address: it still has the former context; unless a proxy rewrites the path, set it to "+following)
			} else if following != "" {
				in.Address = following
			}
			if err := checkAPI(r, name, in); err != nil {
				return err
			}
			if err := a.takeDocument(r, name, in); err != nil {
				return err
			}
			if err := r.checkNewScopes(name, in); err != nil || r.IsPost() {
				return err
			}
			if revokes, err = r.checkRevocation(in, disables); err != nil {
				return err
			}
			return r.checkKeepsDraft(before, in.toRecord(r.tenant, name))
		},
		put: func(tenant string, in *row[apiBody], expect uint64) command.Command {
			c := &command.PutAPI{
				Api: in.Body.toRecord(tenant, in.Name), Expect: expect, ByDeveloper: in.Body.byDeveloper, Disables: disables,
				Documentation: in.Body.documentation, HasCredential: in.Body.hasCredential, Revokes: revokes,
				GrantedScopes: in.Body.newScopes.granted, WithheldScopes: in.Body.newScopes.withheld,
			}
			strayCopies = r.fitVersionRules(c)
			return c
		},
		committed: func(a *api, r *request, name string) error {
			if err := a.followAPIWrite(r, name, before); err != nil {
				return err
			}
			return a.deleteStrayCopies(r, name, strayCopies)
		},
		remove: func(r *request, name string, expect uint64) (command.Command, error) {
			c := &command.DeleteAPI{Tenant: r.tenant, Name: name, Expect: expect, Purge: r.purges()}
			r.fitVersionRules(c)
			return c, nil
		},
	}
}

// apiEndpoints returns the endpoints that manage a tenant's APIs, with their key managers and required
// scopes. A tenant can have many APIs, so the list is read from the store page by page.
func (a *api) apiEndpoints() []endpoint {
	endpoints := a.apiCollection(nil).buildEndpoints(a)
	for i, e := range endpoints {
		endpoints[i].apiScope = true
		endpoints[i].changesAccess = e.method != "GET"
		if e.method != "GET" && e.method != "DELETE" {
			endpoints[i].maxBody = maxAPIBody
		}
		if e.method == "GET" && e.path == apisPath {
			endpoints[i].serve = a.listAPIs
			endpoints[i].query = append(e.query, "unconfirmed", "open")
			continue
		}

		endpoints[i].serve = func(r *request) error { // do not report a read error as "not found"
			name, err := r.pathName()
			if err != nil {
				return err
			}
			stored, err := r.view.API(r.tenant, name)
			if err != nil {
				return err
			}
			if viewer := r.viewer(); !viewer.Sees(stored) {
				if err := viewer.Err(); err != nil {
					return err
				}
				return notFound("there is no such API")
			}
			return a.apiCollection(r).buildEndpoints(a)[i].serve(r)
		}
	}

	document := endpoint{method: "GET", path: apisPath + "/{id}/document", tenanted: true, apiScope: true, serve: a.getAPIDocument}
	return append(append(endpoints, document, a.apiImportEndpoint(), a.apiVersionEndpoint()), a.confirmationEndpoints()...)
}

func (a *api) listAPIs(r *request) error {
	onlyUnconfirmed, err := r.boolParam("unconfirmed")
	if err != nil {
		return err
	}
	onlyOpen, err := r.boolParam("open")
	if err != nil {
		return err
	}

	viewer := r.viewer()
	err = writeListPage(a, r, "apis", access.Listing[*state.API]{
		Read:   func(q state.Query) ([]*state.API, string, error) { return r.view.FindAPIs(r.tenant, q) },
		Cursor: (*state.API).GetName,
		Filter: func(s *state.API) bool {
			if onlyOpen && !isOpenToAll(s) {
				return false
			}
			return (!onlyUnconfirmed || s.AwaitsConfirmation()) && viewer.Sees(s)
		},
	}, r.apiRow)
	if err != nil {
		return err
	}
	return viewer.Err()
}

// ownVersion returns the version of an API, which may be nil, that the caller reads and edits. Its developer has it as she has written
// it, and everybody else as it is in force. So each can send back what she has read, and nothing changes.
func (r *request) ownVersion(stored *state.API) *state.API {
	if stored.GetDraft() != nil && !r.caller.WritesAsAdmin() && r.view.ActsAs(r.tenant, r.caller.AsOwner(), stored.GetOwner()) {
		return stored.AsWritten()
	}
	return stored
}

// apiRow returns the caller's version of an API, with what she should know about it.
func (r *request) apiRow(stored *state.API) row[apiBody] {
	own := r.ownVersion(stored)
	b := apiBodyOf(r.view, own)
	if !r.mayDecideFor(stored.GetName()) { // she may not see its subscribers either
		b.LeftOut = nil
	}
	b.Unconfirmed = stored.AwaitsConfirmation()
	b.AwaitsSubscribers = b.Succeeds != "" && (own.AwaitsSubscribers() || stored.GetCopying())
	change, _ := r.view.APIChange(r.tenant, stored.GetName()) // a failed read fails the request
	b.UnderWay = change != nil
	if b.Owner != "" && r.mayDecideFor(stored.GetName()) {
		owner, _ := r.view.User(r.tenant, b.Owner) // nil for a client or a group
		b.OwnerName = owner.GetUsername()
	}
	b.Warnings = slices.Concat(b.Warnings, r.warnings, warnOfComingVersion(r.view, stored), warnOfConfirmation(r.view, stored))
	b.Warnings = append(b.Warnings, r.warnOfRefusedBackends(own)...)
	if stored.GetDisabledByAdmin() && !r.caller.IsAdmin() {
		b.Warnings = append(b.Warnings, "enabled: an administrator has disabled the API, and only an administrator can enable it")
	}
	return row[apiBody]{stored.GetName(), b, toSeconds(stored.GetCreatedAt()), stored.GetGeneration(), ""}
}

// apiBodyOf returns the JSON form of one version of an API.
func apiBodyOf(v *state.View, s *state.API) apiBody {
	enabled := !s.GetDisabled()
	b := apiBody{
		Kind: s.GetKind(), Scopes: s.GetScopes(), Version: s.GetVersion(), Context: s.GetContext(), Audience: s.GetAudience(), Enabled: &enabled,
		Description: s.GetDescription(), Address: s.GetAddress(),
	}
	if findPredecessor(v, s) != nil { // otherwise an export could not be applied
		b.Succeeds = s.GetSucceeds()
	}
	b.LeftOut, b.leftOut = nameHolders(v, s.GetTenant(), s.GetLeftOut()), s.GetLeftOut()

	b.showAccess(s)
	b.Warnings = slices.Concat(b.Warnings, warnOfAPI(s), warnOfBackends(s), warnOfVisibility(s))
	b.deprecationSettings = deprecationSettingsOf(s)
	b.apiKeySettings = apiKeySettingsOf(s)
	b.backendSettings = backendSettingsOf(s)
	b.catalogueSettings = catalogueSettingsOf(s)
	b.showOpenTo(v, s)
	b.PassIdentity = showPermission(s.GetHidesCaller())
	b.originSettings = originSettings{s.GetAllowedOrigins(), s.GetAllowCookies(), showPermission(s.GetChecksPreflights())}
	b.planSettings = planSettings{s.GetPlans(), s.GetDefaultPlan()}

	var deleted []string
	b.KeyManagers, deleted = splitKeyManagers(v, s)
	for _, name := range deleted {
		b.Warnings = append(b.Warnings, fmt.Sprintf("key_managers: %s was deleted; to trust a new key manager of this name, add it again", name))
	}

	for _, x := range s.GetOperations() {
		b.Operations = append(b.Operations, apiOperation{
			x.GetMethod(), x.GetPath(), append([]string{}, x.GetScopes()...), x.GetPublic(), x.ListScopeSets(), x.GetClosed(), x.GetUsersOnly(),
			showLimit(x.GetRatePerAddress()), showPermission(x.GetNoWebsocket() || !x.GetPublic()), x.GetWithoutSlash(), x.GetBeyondBudget(),
			x.GetMcpMethod(), x.GetMcpName(), x.GetTool(),
		})
	}
	return b
}

// splitKeyManagers returns the names of the key managers that an API accepts, and of those that were deleted. The API's
// JSON form has only the first. Otherwise whoever sends it back, as an update or an export does, would trust another of that name.
func splitKeyManagers(v *state.View, s *state.API) (accepted wire.KeyManagers, deleted []string) {
	if s.GetEveryKeyManager() {
		return nil, nil
	}
	accepted = wire.KeyManagers{}
	for _, ref := range s.GetKeyManagers() {
		if v.HasKeyManager(s.GetTenant(), ref) {
			accepted = append(accepted, ref.GetName())
		} else {
			deleted = append(deleted, ref.GetName())
		}
	}
	return accepted, deleted
}

func (b *apiBody) toRecord(tenant, name string) *state.API {
	s := &state.API{
		Tenant: tenant, Name: name, Kind: b.Kind, Scopes: b.Scopes, Version: b.Version, Context: b.Context,
		Disabled: b.Enabled != nil && !*b.Enabled, EveryKeyManager: b.KeyManagers == nil, KeyManagers: b.refs, Audience: b.Audience,
		Description: b.Description, Address: b.Address, LastImport: b.lastImport, Succeeds: b.Succeeds, LeftOut: b.leftOut,
	}

	b.storeAccess(s)
	s.KeysOff = b.keysOff()
	s.KeyHeader = b.KeyHeader
	s.KeyQuery = b.KeyQuery
	b.storeBackendSettings(s)
	s.HidesCaller = !isTrue(b.PassIdentity, false)
	b.storeCatalogueSettings(s)
	s.ListsGrants = listsGrants(b.view)
	s.Partners = b.Partners
	s.OpenTo = b.openTo
	s.DeprecatedAt = b.deprecatedAt
	s.SunsetAt = b.SunsetAt
	s.AllowedOrigins = b.AllowedOrigins
	s.AllowCookies = b.AllowCookies
	s.ChecksPreflights = !isTrue(b.PassPreflights, false)
	s.Plans = b.Plans
	s.DefaultPlan = b.DefaultPlan

	for _, x := range b.Operations {
		var sets []*state.ScopeSet
		for _, set := range x.ScopeSets {
			sets = append(sets, &state.ScopeSet{Scopes: set})
		}
		s.Operations = append(s.Operations, &state.Operation{
			Method: x.Method, Path: x.Path, Scopes: x.Scopes, Public: x.Public, McpMethod: x.MCPMethod, McpName: x.MCPName, Tool: x.Tool,
			ScopeSets: sets, Closed: x.Closed, UsersOnly: x.UsersOnly, RatePerAddress: storeLimit(x.RatePerAddress),
			NoWebsocket: x.Public && !isTrue(x.WebSocket, false), WithoutSlash: x.WithoutSlash, BeyondBudget: x.BeyondBudget,
		})
	}
	b.view.SpellLike(b.old, s, b.byDeveloper)
	b.view.SpellLike(b.stored, s, b.byDeveloper)
	return s
}

func checkAPI(r *request, name string, in *apiBody) error {
	if err := checkTexts(name, "", ""); err != nil {
		return err
	}
	if in.Address != "" && !apiimport.IsAddress(in.Address) {
		return invalidField("address", "an https or http URL without user, query and fragment")
	}
	if len(in.Version) > maxNameLength || strings.ContainsFunc(in.Version, func(c rune) bool { return c <= ' ' || c == '/' || c > '~' }) {
		return invalidField("version", "at most 255 visible ASCII characters without a slash")
	}
	if err := r.checkKind(name, in); err != nil {
		return err
	}

	if in.Context != "" {
		unversioned := strings.ReplaceAll(in.Context, "{version}", "")
		sample := &match.Operation{Path: in.Context}
		if sample.Check() != nil || strings.ContainsAny(unversioned, "{}*") {
			return invalidField("context", "the path below which the API is served, such as /orders or /orders/{version}")
		}
		filled := &match.Operation{Path: strings.ReplaceAll(in.Context, "{version}", cmp.Or(in.Version, "v"))}
		if filled.Check() != nil || strings.ContainsAny(filled.Path, "{}*") {
			return invalidField("version", "the context contains it, so it must be fit for a path, such as v1 or 1.0.0")
		}
	}

	if err := checkList("audience", in.Audience); err != nil {
		return err
	}
	stored, err := r.view.API(r.tenant, name)
	if err != nil {
		return err
	}

	old := r.ownVersion(stored)
	if err := r.checkAccess(in, old); err != nil {
		return err
	}
	if err := in.checkDeprecation(old, r.now()); err != nil {
		return err
	}
	if err := in.checkOrigins(); err != nil {
		return err
	}
	if err := in.checkKeySettings(); err != nil {
		return err
	}
	if err := in.checkBackendSettings(); err != nil {
		return err
	}
	if err := in.checkCatalogueSettings(); err != nil {
		return err
	}
	// A new version has copied its default plan, which like a stored one gives way if it is no longer offered.
	earlier := findPredecessor(r.view, &state.API{Tenant: r.tenant, Succeeds: in.Succeeds[:min(len(in.Succeeds), maxNameLength+1)]})
	if err := r.checkPlanSettings(cmp.Or(old, earlier), &in.planSettings); err != nil {
		return err
	}
	if err := r.checkKeyManagers(old, in); err != nil {
		return err
	}
	if err := r.checkOpenTo(stored, old, in); err != nil {
		return err
	}
	if err := in.checkOperations(); err != nil {
		return err
	}
	if err := r.checkSuccession(name, old, in); err != nil {
		return err
	}
	if err := r.checkLeftOut(name, old, in); err != nil {
		return err
	}

	in.lastImport = cmp.Or(in.lastImport, old.GetLastImport())
	record := in.toRecord(r.tenant, name)
	if err := checkEffect(old, record); err != nil {
		return err
	}
	if err := r.checkAPISize(&command.PutAPI{Api: record}); err != nil {
		return err
	}
	if err := r.checkAPIScopes(old, record); err != nil {
		return err
	}
	if stored == nil {
		if err := r.checkNameHoldsNoRoute(record, !in.byDeveloper); err != nil {
			return err
		}
	}
	if in.byDeveloper && stored != nil { // what stays in force beside her free changes must fit too
		if in.hasCredential, err = hasBackendCredential(r.view, stored); err != nil {
			return err
		}
		inForce := stored.WithDraft(record, r.view.Counters().DraftRule(in.hasCredential))
		inForce.Draft = nil
		if err := r.checkAPISize(&command.PutAPI{Api: inForce}); err != nil {
			return err
		}
	}
	return in.checkPublishedMCP(r.tenant, name)
}

// checkAPIScopes keeps an administrator from adding a scope of another owner's API, who would decide who gets it. Package authz
// checks a developer. old may be nil.
func (r *request) checkAPIScopes(old, next *state.API) error {
	if !r.caller.IsAdmin() {
		return nil
	}
	err := policy.CheckAPIScopes(r.view, old, next, nil, true)
	if refusal, ok := errors.AsType[*policy.OthersScopeError](err); ok {
		return conflictError("exists", "operations", "%s", refusal)
	}
	return err
}

// checkKeyManagers verifies that the key managers named in an API definition exist; they may be disabled. It
// stores their names and IDs in in.refs. old is the stored API, or nil.
func (r *request) checkKeyManagers(old *state.API, in *apiBody) error {
	if in.KeyManagers == nil {
		return nil
	}
	if accepted, deleted := splitKeyManagers(r.view, old); len(deleted) > 0 && slices.Equal(accepted, in.KeyManagers) {
		in.refs = old.GetKeyManagers()
		return nil
	}

	if enabled := in.Enabled == nil || *in.Enabled; enabled && len(in.KeyManagers) == 0 {
		return invalidField("key_managers", "choose at least one key manager, or all; to close the API, disable it")
	}
	if err := checkList("key_managers", in.KeyManagers); err != nil {
		return err
	}

	in.refs = nil
	for _, name := range in.KeyManagers {
		m := r.view.KeyManager(r.tenant, name)
		if m == nil && name != match.Resident {
			return invalidField("key_managers", "there is no key manager %q; there are: %s", access.SanitizeName(name), r.keyManagerNames())
		}
		ref := &state.KeyManagerRef{Name: name, Id: m.GetId()}
		if name == match.Resident {
			ref.Id = 0
		}
		in.refs = append(in.refs, ref)
	}
	return nil
}

// keyManagerNames returns the tenant's key manager names as a comma-separated list for error messages.
func (r *request) keyManagerNames() string {
	names := []string{match.Resident}
	for _, m := range r.view.KeyManagers(r.tenant) {
		if m.GetName() != match.Resident {
			names = append(names, m.GetName())
		}
	}
	const limit = 20
	if len(names) > limit {
		return strings.Join(names[:limit], ", ") + fmt.Sprintf(" and %d more", len(names)-limit)
	}
	return strings.Join(names, ", ")
}

func (in *apiBody) checkOperations() error {
	if len(in.Operations) > maxOperations {
		return invalidField("operations", "at most %d operations; a path may end in * for all below it", maxOperations)
	}

	for i := range in.Operations {
		x := &in.Operations[i]
		field := fmt.Sprintf("operations[%d]", i)
		if err := x.checkRate(field + ".rate_per_address"); err != nil {
			return err
		}
		if x.WebSocket != nil && *x.WebSocket && !x.Public {
			return invalidField(field+".websocket", "only a public operation needs this; any other takes a WebSocket with a valid token")
		}
		if x.WithoutSlash && x.Path != "/" {
			return invalidField(field+".without_slash", "this is only for the path /; any other path differs from its twin with a slash already")
		}

		if x.BeyondBudget && x.isMCPRule() {
			return invalidField(field+".beyond_budget", "an MCP rule calls no model; leave this out")
		}

		if x.isMCPRule() {
			continue // see checkMCPRules
		}
		if err := (&match.Operation{Method: x.Method, Path: x.Path}).Check(); err != nil {
			return invalidField(field, "%s", err)
		}

		if x.Method == "*" {
			x.Method = ""
		}
		if x.Public && len(x.Scopes) > 0 {
			return invalidField(field+".public", "a public operation needs no token, so it cannot require scopes; remove public or the scopes")
		}
		if x.UsersOnly && (x.Public || x.Closed) {
			return invalidField(field+".users_only", "a public or closed operation cannot be for users only; remove one of the two")
		}
		if err := x.checkScopes(field); err != nil {
			return err
		}
	}
	return nil
}

func (x *apiOperation) checkRate(field string) error {
	switch {
	case x.RatePerAddress == nil:
	case !x.Public:
		return invalidField(field, "only a public operation has a rate for each address; limit the callers of the others with a plan")
	case !x.RatePerAddress.IsRate():
		return invalidField(field, rateRule, plans.MaxRate)
	}
	return nil
}

func (x *apiOperation) checkScopes(field string) error {
	isInvalid := func(scopes []string) bool {
		isBadName := func(s string) bool { return !oauth.ValidScope(s) || len(s) > maxNameLength }
		return len(scopes) > maxListed || slices.ContainsFunc(scopes, isBadName)
	}
	isBadSet := func(set []string) bool { return len(set) == 0 || isInvalid(set) }
	hasSets, hasPlainRule := len(x.ScopeSets) > 0, x.Public || len(x.Scopes) > 0

	switch {
	case isInvalid(x.Scopes):
		return invalidField(field+".scopes", "at most 100 scopes, of up to 255 bytes of printable ASCII without spaces, quotes and backslashes")
	case len(x.ScopeSets) > maxListed || slices.ContainsFunc(x.ScopeSets, isBadSet):
		return invalidField(field+".scope_sets", "at most 100 sets, each with 1 to 100 scopes of printable ASCII without spaces, quotes and backslashes")
	case hasSets && hasPlainRule, x.Closed && (hasSets || hasPlainRule):
		return invalidField(field, "give only one of scopes, scope_sets, public and closed")
	}
	return nil
}

// roomForAdministrators is how many bytes an API developer must leave free in an API, so that it can still be closed.
const roomForAdministrators = 4 << 10

// checkAPISize refuses an API that would not fit the log, or an event for gateways.
func (r *request) checkAPISize(c *command.PutAPI) error {
	c = proto.CloneOf(c)
	record := c.GetApi()
	if !r.caller.IsAdmin() {
		record.Context += strings.Repeat(" ", roomForAdministrators)
	}
	record.AssignedScopes = record.SubscribableScopes() // the most that the state machine fills in
	if _, fits := wire.EncodeAPI(gatewayform.API(record)); !fits || proto.Size(c) > command.MaxAPI {
		return invalidField("operations", "the API definition is too large; split the API, or combine paths by ending them in *")
	}
	return nil
}
