package adminapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/valyala/fasthttp"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/apis/accesschange"
	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
)

const apiImportsPath = "/admin/v1/api-imports"

type apiImportBody struct {
	Document    string             `json:"document"`
	Name        string             `json:"name"`
	Succeeds    string             `json:"succeeds"`
	Context     string             `json:"context"`
	Address     string             `json:"address"`
	Audience    []string           `json:"audience"`
	KeyManagers []string           `json:"key_managers"`
	Schemes     map[string]*string `json:"schemes"` // null forgets a stand-in
	Overwrite   bool               `json:"overwrite"`
	DryRun      bool               `json:"dry_run"`
	Expect      string             `json:"expect"` // the fingerprint of a dry run

	Backend        string `json:"backend"`
	SandboxBackend string `json:"sandbox_backend"`

	// A document does not say who may call the API. nil leaves a member as it is.
	Subscription     *string `json:"subscription"`
	SubscriptionRole *string `json:"subscription_role"`
	Sandbox          *bool   `json:"sandbox"`
	Partners         *bool   `json:"partners"`
	PublicDocs       *bool   `json:"public_docs"`
	Owner            *string `json:"owner"`

	OpenTo      []string `json:"open_to"`
	AnyAudience *bool    `json:"any_audience"`

	// These replace the document's, if one is set.
	Visibility   string   `json:"visibility"`
	VisibleRoles []string `json:"visible_roles"`
}

type apiImportReport struct {
	Name        string             `json:"name"`
	Result      string             `json:"result"` // created, updated or unchanged
	DryRun      bool               `json:"dry_run"`
	Fingerprint string             `json:"fingerprint,omitempty"` // of a dry run
	Unconfirmed bool               `json:"unconfirmed,omitempty"` // the API, or its draft, waits for an administrator afterwards
	Operations  int                `json:"operations"`
	Closed      int                `json:"closed"`
	Public      int                `json:"public"`
	Changes     []apiimport.Change `json:"changes"`
	Notes       []apiimport.Note   `json:"notes"`

	AccessChanges *accesschange.Report `json:"access_changes,omitempty"`
}

func (r *apiImportReport) countOperations(all []apiOperation) {
	r.Operations = len(all)
	for _, o := range all {
		switch {
		case o.Closed:
			r.Closed++
		case o.Public:
			r.Public++
		}
	}
}

// apiImport is one attempt to import a document.
type apiImport struct {
	*request
	in       *apiImportBody
	stored   *state.API                // nil for a new API
	old      *state.API                // the caller's version of stored
	earlier  *apiimport.EarlierVersion // of a new version, unless the document is to overwrite it
	standIns map[string]string
	document *apiimport.Result
	put      *command.PutAPI
	report   apiImportReport
}

func (a *api) apiImportEndpoint() endpoint {
	return endpoint{
		method: "POST", path: apiImportsPath, tenanted: true, idempotent: true, apiScope: true,
		query: append([]string{discardDraftParam}, newScopesQuery...), maxBody: maxAPIBody, timeout: time.Minute, joinsDryRun: true,
		imported: true, serve: a.importAPI,
	}
}

// maxImportWait is how long an import waits for those before it.
const maxImportWait = 30 * time.Second

// awaitImportSlot waits until the request may parse a document. Call release unless there is an error.
func (a *api) awaitImportSlot(r *request) (release func(), err error) {
	wait, cancel := context.WithTimeout(r.ctx, maxImportWait)
	defer cancel()
	select {
	case a.importSlot <- struct{}{}:
		return func() { <-a.importSlot }, nil
	case <-wait.Done():
		return nil, oauth.Code("too_many_requests").With("this node is busy with other imports; try again soon").
			WithStatus(fasthttp.StatusTooManyRequests).WithRetryAfter(5)
	}
}

// importAPI creates or updates an API and its new scopes from a document, in one command (ADR 43).
func (a *api) importAPI(r *request) error {
	release, err := a.awaitImportSlot(r)
	if err != nil {
		return err
	}
	defer release()

	var in apiImportBody
	if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
		return err
	}
	for attempt := 1; ; attempt++ {
		x := &apiImport{request: r, in: &in}
		for _, step := range []func() error{x.convert, x.planAPI, x.planVisibleRoles, x.planScopes, x.planDocumentation, x.checkPreview} {
			if err := step(); err != nil {
				return err
			}
		}

		err := a.commitImport(x)
		overtaken := errors.Is(err, command.Stale) || errors.Is(err, command.Exists)
		switch {
		case err == nil:
			return r.writeJSON(fasthttp.StatusOK, x.report)
		case errors.Is(err, command.NotReady):
			return conflictError("conflict", "", "the tenant has no room for the document's scopes and roles; delete some first")
		case !overtaken || attempt == maxAttempts:
			return err
		}

		if err := a.refreshView(r); err != nil {
			return err
		}
	}
}

func (a *api) commitImport(x *apiImport) (err error) {
	if x.report.Result == "unchanged" || x.in.DryRun && a.DryRuns.IsInFork {
		return nil
	}
	if x.in.DryRun {
		x.report.AccessChanges, err = a.tryCommand(x.request, x.put, x.listLostDraft(x.stored, x.put.GetApi())...)
		return err
	}
	if err := x.checkKeepsDraft(x.stored, x.put.GetApi()); err != nil {
		return err
	}

	x.report.AccessChanges, err = a.observeAccess(x.request, func() error {
		ctx, cancel := context.WithTimeout(x.ctx, a.WriteTimeout)
		defer cancel()
		return a.Propose.Commit(ctx, x.put)
	})
	if err != nil {
		return err
	}

	if err := a.followAPIWrite(x.request, x.report.Name, x.stored); err != nil {
		return err
	}
	for _, warning := range x.warnings {
		x.note(warning)
	}
	return nil
}

// convert reads the document and the stored API.
func (x *apiImport) convert() (err error) {
	var unreadable error
	x.standIns = map[string]string{}
	x.document, err = apiimport.Convert(x.in.Document, func(heading apiimport.Heading) map[string]string {
		unreadable = x.findAPI(heading)
		for _, scheme := range x.old.GetLastImport().GetSchemes() {
			x.standIns[scheme.GetRemote()] = scheme.GetLocal()
		}
		for scheme, scope := range x.in.Schemes {
			if delete(x.standIns, scheme); scope != nil {
				x.standIns[scheme] = *scope
			}
		}
		return x.standIns
	})

	switch {
	case err != nil:
		return unreadableDocument("document", err)
	case x.report.Name == "":
		return invalidField("name", "the document has no title; give the API a name")
	case len(x.standIns) > maxListed:
		return invalidField("schemes", "at most 100 names")
	case x.old.IsMCP():
		return conflictError("exists", "name", "an MCP server has this name; choose another")
	case x.in.Owner == nil && x.isAnotherDevelopers(x.old.GetOwner()):
		return conflictError("exists", "owner", "the API %s belongs to a developer, %s, who would go on deciding who may call it; "+
			"delete it or choose another name, or name its owner to keep her settings and subscriptions", x.report.Name, x.nameOwner())
	}
	return unreadable
}

// isAnotherDevelopers reports whether an administrator's import has met a developer's API. She may have created it
// to wait for the import.
func (x *apiImport) isAnotherDevelopers(owner string) bool {
	return owner != "" && x.caller.IsAdmin() && owner != x.caller.AsOwner()
}

// nameOwner returns the stored API's owner in a form that the member owner takes.
func (x *apiImport) nameOwner() string {
	user, _ := x.view.User(x.tenant, x.old.GetOwner()) // the ID does as well
	return cmp.Or(user.GetUsername(), x.old.GetOwner())
}

// findAPI sets the API's name, and x.old. Unless the request names an API, a document never replaces another version
// of it, whose callers would be locked out.
func (x *apiImport) findAPI(h apiimport.Heading) error {
	if x.in.Name == "" && x.in.Succeeds != "" && h.Name != "" { // the versions of a document share its title
		return x.readAPI(h.VersionedName())
	}
	if err := x.readAPI(cmp.Or(x.in.Name, h.Name)); err != nil || x.in.Name != "" {
		return err
	}

	if !h.IsWSO2 && x.holdsOtherVersion(h) {
		return conflictError("exists", "name", "the API %s is version %s, which is served elsewhere; to keep both, give this one a name such as %s, and to replace it, name %[1]s; to publish it as a new version, use the option succeeds", h.Name, x.old.GetVersion(), h.VersionedName())
	}
	if !h.IsWSO2 || x.old != nil && !x.holdsOtherVersion(h) {
		return nil
	}

	// In WSO2, name and version together identify an API. The first version may have been deleted since.
	taken := x.old != nil
	if err := x.readAPI(h.VersionedName()); err != nil {
		return err
	}
	switch {
	case x.holdsOtherVersion(h):
		return conflictError("exists", "name", "other versions have the names %s and %s; give this one another name", h.Name, h.VersionedName())
	case x.old == nil && !taken:
		x.report.Name = h.Name
	}
	return nil
}

// readAPI sets the API's name, and x.old to the stored API or nil.
func (x *apiImport) readAPI(name string) error {
	x.report.Name = name
	if err := checkTexts(name, "", ""); err != nil {
		return err
	}

	stored, err := x.view.API(x.tenant, name)
	if err != nil {
		return err
	}
	x.stored = stored
	x.old = x.ownVersion(stored)
	return nil
}

func (x *apiImport) holdsOtherVersion(h apiimport.Heading) bool {
	stored := map[string]string{"version": x.old.GetVersion(), "context": x.old.GetContext(), "address": x.old.GetAddress()}
	chosen := map[string]string{"context": x.in.Context, "address": x.in.Address}
	return h.IsOtherVersion(stored, chosen, x.old.GetLastImport().GetBaseline())
}

// planAPI merges the document into the API, and validates the result like that of any other request.
func (x *apiImport) planAPI() error {
	if err := checkList("audience", x.in.Audience); err != nil {
		return err
	}
	if err := checkList("key_managers", x.in.KeyManagers); err != nil {
		return err
	}

	var body apiBody
	if x.old != nil {
		body = apiBodyOf(x.view, x.old)
	}
	before := body
	if err := x.startFromPredecessor(&body); err != nil {
		return err
	}
	if err := x.dropMissingPlans(); err != nil {
		return err
	}

	in := apiimport.Import{
		Stored: body.toDefinition(), Document: x.document.Definition, Baseline: x.old.GetLastImport().GetBaseline(), Overwrite: x.in.Overwrite,
		Chosen: map[string]string{
			"context": x.in.Context, "address": x.in.Address, "backend": x.in.Backend, "sandbox_backend": x.in.SandboxBackend,
			"audience": strings.Join(x.in.Audience, "\n"), "key_managers": strings.Join(x.in.KeyManagers, "\n"),
		},
	}
	if mismatch := apiimport.FindMismatch(in); mismatch != "" && x.old != nil && x.in.Name == "" {
		return conflictError("exists", "name", "the API %s %s, so it may be another service or version; to keep both, give this one "+
			"another name, and to replace it for its subscribers, name %[1]s", x.report.Name, mismatch)
	}
	if x.old == nil && x.in.Succeeds != "" { // what it has from its earlier version yields to the document
		in.Overwrite = true
		in.Earlier = x.earlier
	}

	merged := apiimport.Merge(in)
	body.setDefinition(merged.Definition)
	if following := body.findFollowingAddress(x.old); following != "" && x.in.Address == "" {
		merged.Changes = append(merged.Changes, setChosen("address", &body.Address, &following)...)
	}
	merged.Changes = x.moveDocumentAddress(&body, in.Stored.Settings["address"], merged.Changes)
	merged.Changes = slices.Concat(x.chooseVisibility(&body, merged.Changes), x.chooseOpenTo(&body),
		setChosen("any_audience", &body.AnyAudience, x.in.AnyAudience),
		setChosen("subscription", &body.Subscription, x.in.Subscription),
		setChosen("subscription_role", &body.SubscriptionRole, x.in.SubscriptionRole),
		setChosen("sandbox", &body.Sandbox, x.in.Sandbox), setChosen("owner", &body.Owner, x.in.Owner),
		setChosen("partners", &body.Partners, x.in.Partners), setChosen("public_docs", &body.PublicDocs, x.in.PublicDocs))
	if x.in.Succeeds != "" {
		merged.Changes = append(merged.Changes, setChosen("succeeds", &body.Succeeds, &x.in.Succeeds)...)
	}
	body.lastImport = describeImport(merged.Baseline, x.standIns)

	if err := checkAPI(x.request, x.report.Name, &body); err != nil {
		return body.nameOperation(err)
	}

	if err := x.checkNewScopes(x.report.Name, &body); err != nil {
		return err
	}

	record := body.toRecord(x.tenant, x.report.Name)
	x.put = &command.PutAPI{
		Api: record, Expect: x.old.GetGeneration(), ByDeveloper: body.byDeveloper, HasCredential: body.hasCredential,
		GrantedScopes: body.newScopes.granted, WithheldScopes: body.newScopes.withheld,
	}
	x.fitVersionRules(x.put)
	x.report.Result = "created"
	x.report.DryRun = x.in.DryRun
	x.report.countOperations(body.Operations)
	x.report.Changes = append([]apiimport.Change{}, merged.Changes...)
	x.report.Notes = append([]apiimport.Note{}, x.document.Notes...)
	if note := x.document.FindEncodedSlashes(); note != nil && !body.EncodedSlashes {
		x.report.Notes = append(x.report.Notes, *note)
	}

	if x.old != nil {
		before.view = x.view
		before.refs = x.old.GetKeyManagers()
		before.lastImport = x.old.GetLastImport()
		if x.report.Result = "updated"; proto.Equal(record, before.toRecord(x.tenant, x.report.Name)) {
			x.report.Result = "unchanged"
		}
	}

	x.noteCopiedBackend(in.Stored.Settings["backend"], body.Backend)
	x.noteWhatWaits(record)
	record.CopiedFrom = x.old.GetCopiedFrom()
	warnings := slices.Concat(x.warnings, warnOfAPI(record), warnOfComingVersion(x.view, record), x.warnOfRefusedBackends(record))
	for _, warning := range warnings {
		x.note(warning)
	}
	return nil
}

// startFromPredecessor gives a new API the settings of the one that it succeeds, but for those that tell the two apart.
func (x *apiImport) startFromPredecessor(body *apiBody) error {
	if x.old != nil || x.in.Succeeds == "" {
		return nil
	}
	if err := x.checkSuccession(x.report.Name, nil, &apiBody{Succeeds: x.in.Succeeds}); err != nil {
		return err
	}
	earlier, err := x.view.API(x.tenant, x.in.Succeeds)
	if err != nil {
		return err
	}
	if earlier == nil {
		return command.NotFound
	}
	if earlier.IsMCP() {
		return invalidField("succeeds", "this is an MCP server, and a document describes none")
	}

	if *body, err = copyForNextVersion(x.view, earlier); err != nil {
		return err
	}
	if !x.in.Overwrite {
		x.earlier = &apiimport.EarlierVersion{Operations: body.toDefinition().Operations, Baseline: earlier.GetLastImport().GetBaseline()}
	}
	body.Succeeds = "" // so that the report lists it
	body.Version = ""
	body.Context = ""
	body.Address = ""
	body.Operations = nil
	return nil
}

// noteCopiedBackend says so if a new version keeps a backend of the earlier one, since the report lists only what differs.
func (x *apiImport) noteCopiedBackend(copied, backend string) {
	if x.old == nil && backend != "" && backend == copied {
		x.note(fmt.Sprintf("the new version uses the backend of %s, %s; to give it another, use the option backend", x.in.Succeeds, backend))
	}
}

// noteWhatWaits says what an administrator has to confirm once record is stored.
func (x *apiImport) noteWhatWaits(record *state.API) {
	var next *state.API
	rule := x.view.Counters().DraftRule(x.put.GetHasCredential())
	switch {
	case x.stored.GetUnconfirmed(), x.stored == nil && !x.caller.IsAdmin():
		next = &state.API{Unconfirmed: true}
	case x.stored == nil:
		return
	case x.caller.IsAdmin():
		next = proto.CloneOf(record)
		next.Draft = x.stored.DraftAfter(record, rule)
		if next.GetDraft() == nil && x.stored.GetDraft() != nil {
			x.note(draftDiscarded)
		}
	default:
		next = x.stored.WithDraft(record, rule)
	}

	if next.AwaitsConfirmation() {
		x.report.Unconfirmed = true
		x.note(describeWaiting(x.view, next))
	}
}

// dropMissingPlans leaves the API's plans as they are unless each tier of the document is a plan. A document has only their names.
func (x *apiImport) dropMissingPlans() error {
	all, err := x.view.Plans(x.tenant)
	missing := slices.DeleteFunc(splitLines(x.document.Settings["plans"]), func(name string) bool {
		return slices.ContainsFunc(all, func(p *state.Plan) bool { return p.GetName() == name })
	})
	if len(missing) > 0 {
		delete(x.document.Settings, "plans")
		const text = "the subscription tiers are not converted, because these are no plans yet: %.200s; create them, and import again"
		x.document.Notes = append(x.document.Notes, apiimport.Note{Detail: fmt.Sprintf(text, strings.Join(missing, ", "))})
	}
	return err
}

func splitLines(text string) []string {
	return strings.FieldsFunc(text, func(c rune) bool { return c == '\n' })
}

// setChosen sets a member to the value that the request has chosen, unless that is nil, and returns the change.
func setChosen[T comparable](name string, member, chosen *T) []apiimport.Change {
	if chosen == nil || *chosen == *member {
		return nil
	}
	change := apiimport.Change{Action: "change", Kind: "setting", Name: name, Before: fmt.Sprint(*member), After: fmt.Sprint(*chosen)}
	if *member = *chosen; change.Before == "" {
		change.Action = "add"
	}
	return []apiimport.Change{change}
}

func (x *apiImport) note(detail string) {
	if !slices.ContainsFunc(x.report.Notes, func(n apiimport.Note) bool { return n.Detail == detail }) {
		x.report.Notes = append(x.report.Notes, apiimport.Note{Detail: detail})
	}
}

// nameOperation replaces the index in an error about an operation, which says nothing to the author of a document.
func (b *apiBody) nameOperation(err error) error {
	problem, _ := httpapi.AsProblem(err)
	var i int
	if count, _ := fmt.Sscanf(problem.Detail, "operations[%d]", &i); count == 0 || problem.Status != fasthttp.StatusBadRequest {
		return err
	}
	return invalidField("document", "%s %s: %s", b.Operations[i].Method, b.Operations[i].Path, problem.Detail)
}

// planScopes adds the scopes that the API needs and the tenant lacks. It changes no scope that exists.
func (x *apiImport) planScopes() error {
	isAdmin := x.caller.IsAdmin()                  // a developer's API names only scopes that have a record
	if isAdmin && !x.put.GetApi().NamesBuiltIn() { // its scopes are those of other key managers
		return nil
	}

	tenant := x.view.Tenant(x.tenant)
	usedBefore := x.old.AllScopes()
	var shared []string
	for _, name := range x.put.GetApi().AllScopes() {
		wanted := x.document.Scopes[name]
		stored := x.view.Scope(x.tenant, name)
		// A record for a scope that needs none would take it from the clients of other APIs.
		needsNoRecord := oauth.IsBuiltInScope(name) || isAdmin && len(wanted.Roles) == 0 && x.view.AllowsUnregistered(tenant, name)
		switch _, wasUsed := slices.BinarySearch(usedBefore, name); {
		case stored == nil && !needsNoRecord:
			if err := x.planScope(name, wanted); err != nil {
				return err
			}
		case len(wanted.Roles) > 0 && !slices.Equal(wanted.Roles, slices.Sorted(slices.Values(stored.GetRoles()))):
			x.note(fmt.Sprintf("the document limits the scope %s to the roles %s, but it exists with other rules, which stay", name, strings.Join(wanted.Roles, ", ")))
		case !wasUsed && stored.GetApi() != x.report.Name:
			shared = append(shared, name)
		}
	}

	if len(shared) > 0 {
		x.note(fmt.Sprintf("these scopes exist already, and keep their rules; subscriptions to this API will give them too: %s", strings.Join(shared, ", ")))
	}
	if len(x.put.GetNewScopes()) > 0 && x.old != nil {
		x.report.Result = "updated"
	}
	return x.checkAPISize(x.put)
}

func (x *apiImport) planScope(name string, wanted apiimport.Scope) error {
	switch isLeftOver, err := x.view.Rules(x.tenant).IsLeftOver(state.Ref{Kind: state.RefScope, Name: name}); {
	case err != nil:
		return err
	case isLeftOver && x.caller.IsAdmin(): // package authz lets a developer create her own again
		return invalidField("document", "the scope %.100s was deleted, and its former clients would get it back; "+
			"create it first if you intend that", name)
	}
	for _, role := range wanted.Roles {
		if err := x.planRole(role); err != nil {
			return err
		}
	}
	scope := &state.Scope{
		Name: name, DisplayName: wanted.DisplayName, Description: wanted.Description, Roles: wanted.Roles,
		Tenant: x.tenant, Api: x.report.Name,
	}
	change := apiimport.Change{Action: "add", Kind: "scope", Name: name}
	if len(wanted.Roles) > 0 {
		change.After = "roles " + strings.Join(wanted.Roles, ", ")
	}
	x.put.NewScopes = append(x.put.NewScopes, scope)
	x.report.Changes = append(x.report.Changes, change)
	return nil
}

// planRole adds a missing role, unless that would give more than the new scopes to users who already carry its name.
func (x *apiImport) planRole(name string) error {
	if checkTexts(name, "", "") != nil || len(x.put.GetNewRoles()) > maxListed {
		return invalidField("document", "the role %.100q cannot be created: its name is not valid, or the document has too many new roles", name)
	}
	if x.view.Role(x.tenant, name) != nil || slices.Contains(x.put.GetNewRoles(), name) {
		return nil
	}
	if err := x.view.Rules(x.tenant).RefuseLeftOver("document", state.Ref{Kind: state.RefRole, Name: name}); err != nil {
		return err
	}
	x.put.NewRoles = append(x.put.NewRoles, name)
	x.report.Changes = append(x.report.Changes, apiimport.Change{Action: "add", Kind: "role", Name: name})
	return nil
}

func (b *apiBody) toDefinition() apiimport.Definition {
	d := apiimport.Definition{Settings: map[string]string{
		"version": b.Version, "context": b.Context, "description": b.Description, "address": b.Address, "enabled": "", "api_keys": "",
		"audience": strings.Join(b.Audience, "\n"), "key_managers": strings.Join(b.KeyManagers, "\n"), "token_header": b.TokenHeader,
		"plans": strings.Join(b.Plans, "\n"), "backend": b.Backend, "sandbox_backend": b.SandboxBackend, "sandbox": "",
		"deprecated": "",
	}}
	if b.Sandbox {
		d.Settings["sandbox"] = "true"
	}
	if b.Deprecated {
		d.Settings["deprecated"] = "true"
	}

	b.addToDefinition(d.Settings)
	if b.Enabled != nil && !*b.Enabled {
		d.Settings["enabled"] = "false"
	}
	if b.keysOff() {
		d.Settings["api_keys"] = "false"
	}

	for _, r := range b.Operations {
		d.Operations = append(d.Operations, match.Operation{
			Method: r.Method, Path: r.Path, Scopes: r.Scopes, Public: r.Public, ScopeSets: r.ScopeSets, Closed: r.Closed, UsersOnly: r.UsersOnly,
			RatePerAddress: storeLimit(r.RatePerAddress).Rule(), NoWebSocket: r.WebSocket == nil, WithoutSlash: r.WithoutSlash,
			BeyondBudget: r.BeyondBudget,
		})
	}
	return d
}

func (b *apiBody) setDefinition(d apiimport.Definition) {
	settings := d.Settings
	b.Version = settings["version"]
	b.Context = settings["context"]
	b.Description = settings["description"]
	b.Address = settings["address"]
	b.TokenHeader = settings["token_header"]
	b.Backend = settings["backend"]
	b.SandboxBackend = settings["sandbox_backend"]
	b.Sandbox = settings["sandbox"] != ""

	if names := settings["plans"]; names != strings.Join(b.Plans, "\n") {
		b.Plans = splitLines(names)
	}
	if b.Deprecated = settings["deprecated"] != ""; !b.Deprecated {
		b.SunsetAt = 0
	}
	b.setFromDefinition(settings)

	b.Enabled = new(settings["enabled"] == "")
	b.AcceptsKeys = new(settings["api_keys"] == "")
	if audience := settings["audience"]; audience != strings.Join(b.Audience, "\n") {
		b.Audience = splitLines(audience)
	}
	switch names := settings["key_managers"]; names {
	case strings.Join(b.KeyManagers, "\n"):
	case "", "all":
		b.KeyManagers = nil
	default:
		b.KeyManagers = strings.Split(names, "\n")
	}

	b.Operations = nil
	for _, r := range d.Operations {
		operation := apiOperation{
			Method: r.Method, Path: r.Path, Scopes: r.Scopes, Public: r.Public, ScopeSets: r.ScopeSets, Closed: r.Closed, UsersOnly: r.UsersOnly,
			WebSocket: showPermission(r.NoWebSocket || !r.Public), WithoutSlash: r.WithoutSlash, BeyondBudget: r.BeyondBudget,
		}
		if r.RatePerAddress.IsSet() {
			operation.RatePerAddress = &r.RatePerAddress
		}
		b.Operations = append(b.Operations, operation)
	}
}
