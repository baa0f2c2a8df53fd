package adminapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/mergepatch"
)

func (a *api) apiVersionEndpoint() endpoint {
	return endpoint{
		method: "POST", path: apisPath + "/{id}/versions", tenanted: true, idempotent: true, apiScope: true, maxBody: maxAPIBody,
		query: newScopesQuery, changesAccess: true, serve: a.createAPIVersion,
	}
}

// createAPIVersion creates an API that succeeds the one in the path. The request is a merge patch for a copy of that one.
func (a *api) createAPIVersion(r *request) error {
	earlier, err := r.pathAPI()
	if err != nil {
		return err
	}
	documentation, err := r.view.APIDocumentation(r.tenant, earlier.GetName())
	if err != nil {
		return err
	}
	if !r.mayDecideFor(earlier.GetName()) {
		return errNotYourVersion
	}

	var sent access.Document
	if err := httpapi.DecodeJSON(r.RequestCtx, &sent); err != nil {
		return err
	}
	members, err := planNextVersion(r.view, earlier, sent)
	if err != nil {
		return err
	}
	body, err := json.Marshal(members)
	if err != nil {
		return err
	}
	r.Request.SetBodyRaw(body)

	apis := a.apiCollection(r)
	putPlain := apis.put
	apis.put = func(tenant string, in *row[apiBody], expect uint64) command.Command {
		c := putPlain(tenant, in, expect).(*command.PutAPI)
		if c.GetDocumentation() != nil {
			return c
		}

		c.Api.LastImport = earlier.GetLastImport()                    // so that an import tells what was changed by hand
		if proto.Size(c)+proto.Size(documentation) < command.MaxAPI { // otherwise it needs an import of its own
			c.Documentation = documentation
		}
		return c
	}
	return apis.handleCreate(a, r)
}

var errNotYourVersion = httpapi.NewProblem(fasthttp.StatusForbidden, "forbidden", "succeeds",
	"only the owner of an API can publish a new version of it; ask an administrator")

// copyForNextVersion returns the settings that a new version takes from an API. These are the ones in force, so that an
// administrator's copy confirms nothing.
func copyForNextVersion(v *state.View, earlier *state.API) (apiBody, error) {
	if earlier.GetUnconfirmed() {
		return apiBody{}, conflictError("conflict", "", "the API %s is not confirmed yet; change it, or have it confirmed", earlier.GetName())
	}

	body := apiBodyOf(v, earlier)
	body.Succeeds = earlier.GetName()
	body.LeftOut, body.leftOut = nil, nil
	body.Enabled = nil
	body.deprecationSettings = deprecationSettings{}
	body.Warnings = nil
	return body, nil
}

// planNextVersion returns the members of a new version: those that were sent, and else those of the earlier one. Its context and
// its address follow its version, if they had the earlier one's.
func planNextVersion(v *state.View, earlier *state.API, sent access.Document) (access.Document, error) {
	var version, path, succeeds string
	_ = json.Unmarshal(sent["version"], &version) // the creation refuses other types
	_ = json.Unmarshal(sent["context"], &path)
	_ = json.Unmarshal(sent["succeeds"], &succeeds)
	if sent["succeeds"] != nil && succeeds != earlier.GetName() {
		return nil, invalidField("succeeds", "a new version succeeds the API that it is made from; leave this out")
	}

	body, err := copyForNextVersion(v, earlier)
	if err != nil {
		return nil, err
	}
	body.Version = cmp.Or(version, body.Version)
	body.Context = cmp.Or(path, replaceSegment(body.Context, earlier.GetVersion(), body.Version))
	if earlier.IsMCP() && earlier.GetContext() == contextOf(earlier.GetAudience()[0]) {
		body.Context = "" // it follows the new address
	}

	// An address that cannot follow is dropped, since the catalogue would send its callers to the earlier version.
	body.Address = moveAddress(body.Address, earlier.ExpandedContext(), body.expandedContext())

	merged, err := mergepatch.ApplyToJSON(body, sent)
	if err != nil {
		return nil, err
	}
	var members access.Document
	if err := json.Unmarshal(merged, &members); err != nil {
		return nil, err
	}
	return members, keepClosedOperations(members, body.Operations)
}

// keepClosedOperations adds the closed operations of the earlier version to members that have other operations, and do not name these.
func keepClosedOperations(members access.Document, earlier []apiOperation) (err error) {
	var sent []json.RawMessage // as they came, for the creation to check
	var read []apiOperation
	if json.Unmarshal(members["operations"], &sent) != nil || json.Unmarshal(members["operations"], &read) != nil || len(sent) == 0 {
		return nil //nolint:nilerr // the creation says what is wrong
	}

	keyOf := func(o apiOperation) [5]string {
		return [...]string{cmp.Or(o.Method, "*"), match.Shape(o.Path), o.Tool, o.MCPMethod, o.MCPName}
	}
	isNamed := map[[5]string]bool{}
	for _, o := range read {
		isNamed[keyOf(o)] = true
	}

	for _, o := range earlier {
		if o.Closed && !isNamed[keyOf(o)] {
			closed, _ := json.Marshal(o) // it has nothing that JSON cannot hold
			sent = append(sent, closed)
		}
	}
	members["operations"], err = json.Marshal(sent)
	return err
}

func replaceSegment(path, old, next string) string {
	segments := strings.Split(path, "/")
	if i := slices.Index(segments, old); i > 0 && old != "" {
		segments[i] = next
	}
	return strings.Join(segments, "/")
}

// findPredecessor returns the API that s succeeds, or nil.
func findPredecessor(v *state.View, s *state.API) *state.API {
	if s.GetSucceeds() == "" {
		return nil
	}
	earlier, _ := v.API(s.GetTenant(), s.GetSucceeds()) // it may have been deleted
	return earlier
}

// checkSuccession validates the member succeeds. old is the caller's version of the stored API, or nil.
func (r *request) checkSuccession(name string, old *state.API, in *apiBody) error {
	if in.Succeeds == "" && findPredecessor(r.view, old) == nil { // the caller has not seen the name of a deleted one
		in.Succeeds = old.GetSucceeds()
	}
	kept := in.Succeeds == old.GetSucceeds()
	if in.Succeeds == "" || kept && !old.AwaitsSubscribers() {
		return nil
	}

	earlier, err := r.view.API(r.tenant, in.Succeeds[:min(len(in.Succeeds), maxNameLength+1)])
	switch {
	case err != nil:
		return err
	case earlier == nil && kept:
		return nil
	case earlier == nil, in.Succeeds == name:
		return invalidField("succeeds", "there is no other API %q; name the earlier version, or none", access.SanitizeName(in.Succeeds))
	case !kept && !r.mayDecideFor(in.Succeeds):
		return errNotYourVersion
	case old != nil && applications.IsLaterVersion(r.view, earlier, name):
		return invalidField("succeeds", "%s is a later version of this API; name an earlier one, or none", earlier.GetName())
	case in.toRecord(r.tenant, name).SharesRouteWith(earlier):
		return invalidField("context", "the earlier version %s is served there; give the new one a context of its own", earlier.GetName())
	}
	return nil
}

// warnOfComingVersion is warnOfLostTerms for an API that has yet to get its subscribers.
func warnOfComingVersion(v *state.View, stored *state.API) []string {
	if written := stored.AsWritten(); written.AwaitsSubscribers() {
		return warnOfLostTerms(v, written)
	}
	return nil
}

// warnOfLostTerms returns what the subscribers that a new version takes over will have otherwise there.
func warnOfLostTerms(v *state.View, next *state.API) (warnings []string) {
	earlier := findPredecessor(v, next)
	if earlier == nil {
		return nil
	}

	lost, instead := listLostPlans(earlier, next)
	if len(lost) > 0 {
		warnings = append(warnings, fmt.Sprintf("plans: subscribers who have %s at %s have %s here; offer their plans too",
			strings.Join(lost, " or "), earlier.GetName(), instead))
	} else if earlier.GetDefaultPlan() != "" && earlier.GetDefaultPlan() != next.GetDefaultPlan() {
		warnings = append(warnings, fmt.Sprintf("default_plan: subscribers who have the default %s at %s have %s here",
			earlier.GetDefaultPlan(), earlier.GetName(), instead))
	}

	if quotaPlan := findPlanWithQuota(v, next); quotaPlan != "" && earlier.GetDefaultPlan() != "" {
		warnings = append(warnings, fmt.Sprintf("plans: each version counts its own quota, so a subscriber with %s has it here in addition "+
			"to hers at %s", quotaPlan, earlier.GetName()))
	}
	warnings = append(warnings, warnOfReopened(v, earlier, next)...)

	if earlier.GetSandbox() && !next.GetSandbox() {
		warnings = append(warnings, fmt.Sprintf("sandbox: sandbox keys work only at %s, until this has a sandbox too", earlier.GetName()))
	}
	keepsSandbox := ownSandboxURL(next.GetSandboxBackend()) != "" && next.GetSandboxBackend() == earlier.GetSandboxBackend()
	if keepsSandbox && next.GetBackend() != earlier.GetBackend() {
		warnings = append(warnings, fmt.Sprintf("sandbox_backend: sandbox calls still go to the sandbox backend of %s; "+
			"change it if this version has its own", earlier.GetName()))
	}
	return warnings
}

// findPlanWithQuota returns the name of one of the API's plans that has a quota, or "".
func findPlanWithQuota(v *state.View, api *state.API) string {
	for _, name := range api.GetPlans() {
		if plan, _ := v.Plan(api.GetTenant(), name); plan.GetQuota() != nil { // a failed read costs only the warning
			return name
		}
	}
	return ""
}

// warnOfReopened names the operations of next that are closed at its earlier version.
func warnOfReopened(v *state.View, earlier, next *state.API) []string {
	if !slices.ContainsFunc(earlier.GetOperations(), (*state.Operation).GetClosed) {
		return nil
	}

	before, after := apiBodyOf(v, earlier), apiBodyOf(v, next)
	names := apiimport.ListReopened(before.toDefinition().Operations, after.toDefinition().Operations)
	if len(names) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("operations: closed at %s, but open here: %.500s", earlier.GetName(), strings.Join(names, ", "))}
}

// listLostPlans returns the plans of old that next lacks, and says what their subscribers have instead. old may be nil.
func listLostPlans(old, next *state.API) (lost []string, instead string) {
	lost = slices.DeleteFunc(slices.Clone(old.GetPlans()), func(plan string) bool { return slices.Contains(next.GetPlans(), plan) })
	if next.GetDefaultPlan() == "" {
		return lost, "no limit"
	}
	return lost, "the plan " + next.GetDefaultPlan()
}

// warnOfRemovedPlans says what becomes of the subscribers of the plans that a write has taken off an API. before may be nil.
func warnOfRemovedPlans(before, after *state.API) []string {
	lost, instead := listLostPlans(before, after)
	if len(lost) == 0 || after.GetUnconfirmed() {
		return nil
	}
	return []string{fmt.Sprintf("plans: subscribers who had %s now have %s", strings.Join(lost, " or "), instead)}
}
