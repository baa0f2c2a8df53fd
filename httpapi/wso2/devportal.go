package wso2

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"
	"golang.org/x/text/secure/precis"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
)

// ApplicationsPath is the applications collection of API Manager's developer portal API. It exposes the
// same applications and keys as ours. An application's throttling policy and a generated key's token validity are ignored.
const ApplicationsPath = DeveloperPath + "/applications"

// DeveloperRequest is a request that the developer API has admitted.
type DeveloperRequest struct {
	Request
	Developer            *applications.Developer
	ApplicationID, KeyID string // from the path
	NativePath           string // of our own applications collection, for error messages
	Applications         *applications.Service

	// CurrentView returns a view that includes this request's writes.
	CurrentView func(context.Context) (*state.View, error)
	// LatestApplication returns the application in the path, even if the developer has just lost access to it.
	LatestApplication func() (*state.Application, error)
}

// errorCodes maps our error codes to WSO2's numeric codes. Other errors use the HTTP status as their code.
var errorCodes = map[string]int{
	applications.CodeForbidden: 902013, applications.CodeExists: 901408, applications.CodeNotSupported: 901405,
	"key_manager_refuses": 902003, "no_such_client": 902003, "key_manager_unreachable": 902004,
	"key_manager_failed": 902004, "key_manager_busy": 902004,
}

// AddErrorFields adds WSO2's error fields to an RFC 9457 problem. It returns other errors unchanged.
func AddErrorFields(err error) error {
	p, ok := httpapi.AsProblem(err)
	if !ok {
		return err
	}
	return httpapi.NewProblemWith(p.Status, "", "", p.Detail, map[string]any{
		"code": cmp.Or(errorCodes[p.Code], p.Status), "message": fasthttp.StatusMessage(p.Status),
		"description": p.Detail, "moreInfo": "", "error": []any{},
	})
}

type application struct {
	ID          string            `json:"applicationId"`
	Name        string            `json:"name"`
	Throttling  string            `json:"throttlingPolicy"`
	Description string            `json:"description"`
	TokenType   string            `json:"tokenType"`
	Status      string            `json:"status"`
	Groups      []string          `json:"groups"`
	Attributes  map[string]string `json:"attributes"`
	Owner       string            `json:"owner"`
	Keys        []keyLine         `json:"keys"`

	SubscriptionCount int         `json:"subscriptionCount"`
	Scopes            []scopeInfo `json:"subscriptionScopes"`
	HashEnabled       bool        `json:"hashEnabled"` // a secret is shown only once
}

// applicationBody is what a request may say of an application.
type applicationBody struct {
	Name        string            `json:"name"`
	Description string            `json:"description"`
	TokenType   string            `json:"tokenType"`
	Groups      []string          `json:"groups"`
	Attributes  map[string]string `json:"attributes"`
	Owner       string            `json:"owner"`
}

type scopeInfo struct {
	Key         string `json:"key"`
	Name        string `json:"name"`
	Description string `json:"description"`
}

func (r *DeveloperRequest) applicationOf(a *state.Application) application {
	out := application{
		ID: a.GetId(), Name: a.GetName(), Description: a.GetDescription(), Throttling: unlimitedTier, TokenType: "JWT", Status: "APPROVED",
		Groups: []string{}, Attributes: map[string]string{}, Keys: []keyLine{}, Scopes: []scopeInfo{}, HashEnabled: true,
	}
	if a.GetTenant() != r.Developer.Tenant { // hide the owning tenant's private fields
		return out
	}
	out.Owner = a.GetOwner()
	out.Groups = access.NonNil(a.GetGroups())
	if a.GetAccessTokenFormat() == "opaque" {
		out.TokenType = "OAUTH"
	}
	for _, attribute := range a.GetAttributes() {
		out.Attributes[attribute.GetName()] = attribute.GetValue()
	}
	return out
}

// describeApplication is applicationOf with the owner's name and the subscriptions, which it reads from v.
func (r *DeveloperRequest) describeApplication(v *state.View, a *state.Application) (application, error) {
	out := r.applicationOf(a)
	owner, err := v.User(r.Developer.Tenant, out.Owner)
	if err != nil {
		return out, err
	}
	if owner != nil { // any other owner has no name
		out.Owner = owner.GetUsername()
	}
	subscriptions, err := r.Applications.ListSubscriptions(v, r.Developer, a.GetId())
	out.SubscriptionCount = len(subscriptions)
	for _, name := range listSubscribedScopes(v, a, subscriptions) {
		scope := v.Scope(r.Developer.Tenant, name)
		out.Scopes = append(out.Scopes, scopeInfo{name, cmp.Or(scope.GetDisplayName(), name), scope.GetDescription()})
	}
	return out, err
}

// listSubscribedScopes returns the scopes of an application's active subscriptions. It leaves out those for which its owner lacks a role,
// because clients ask for all of them in one token request.
func listSubscribedScopes(v *state.View, a *state.Application, subscriptions []*state.Subscription) (scopes []string) {
	for _, s := range subscriptions {
		if s.IsActive() {
			scopes = append(scopes, policy.ListScopesOf(v, s)...)
		}
	}
	if owner, _ := v.User(a.GetTenant(), a.GetOwner()); owner != nil {
		scopes = slices.DeleteFunc(scopes, func(name string) bool { return !v.HasRoleForScope(a.GetTenant(), owner, name) })
	}
	slices.Sort(scopes)
	return slices.Compact(scopes)
}

// GetApplication responds with an application and its keys.
func GetApplication(r *DeveloperRequest) error {
	return writeApplication(r, fasthttp.StatusOK, r.ApplicationID)
}

func writeApplication(r *DeveloperRequest, status int, id string) error {
	v, err := r.CurrentView(r.Context)
	if err != nil {
		return err
	}
	app, err := r.Applications.Get(v, r.Developer, id)
	if err != nil {
		return err
	}
	out, err := r.describeApplication(v, app)
	if err != nil {
		return err
	}
	if app.GetTenant() == r.Developer.Tenant {
		keys, err := r.Applications.ListKeys(v, r.Developer, id)
		if err != nil {
			return err
		}
		for _, k := range keys {
			out.Keys = append(out.Keys, keyLineOf(k))
		}
	}
	return r.writeJSON(status, out)
}

// maxOffset limits the offset of a WSO2 list request. Longer lists need the cursors of our own API.
const maxOffset = 10_000

// maxLimit is the size of the largest page.
const maxLimit = 1000

func (r *DeveloperRequest) pageBounds() (limit, offset int, err error) {
	limit = 25
	for name, at := range map[string]*int{"limit": &limit, "offset": &offset} {
		if text := r.Query.Get(name); text != "" {
			n, err := strconv.Atoi(text)
			if err != nil || n < 0 || n > maxOffset {
				return 0, 0, access.InvalidField(name, "a number up to 10000; for longer lists use %s", r.NativePath)
			}
			*at = n
		}
	}
	return min(max(limit, 1), maxLimit), offset, nil
}

// findApplications returns the developer's applications whose name has the text in it, in any case. It stops when it has more than
// any page can reach.
func (r *DeveloperRequest) findApplications(text string) (found []*state.Application, err error) {
	query := state.Query{Limit: maxLimit}
	for text = strings.ToLower(text); len(found) < maxOffset+maxLimit; {
		page, next, err := r.Applications.List(r.View, r.Developer, query)
		if err != nil {
			return nil, err
		}
		lacksText := func(a *state.Application) bool { return !strings.Contains(strings.ToLower(a.GetName()), text) }
		found = append(found, slices.DeleteFunc(page, lacksText)...)
		if query.After = next; next == "" {
			break
		}
	}
	return found, nil
}

// ListApplications responds with the developer's applications by name. The parameter query is a part of a name. One that has just
// that name comes first, because scripts take the first.
func ListApplications(r *DeveloperRequest) error {
	wanted := strings.TrimPrefix(r.Query.Get("query"), "name:")
	found, err := r.findApplications(wanted)
	if err != nil {
		return err
	}
	sortKey := func(a *state.Application) string {
		if strings.EqualFold(a.GetName(), wanted) {
			return ""
		}
		return strings.ToLower(a.GetName())
	}
	slices.SortStableFunc(found, func(a, b *state.Application) int { return strings.Compare(sortKey(a), sortKey(b)) })
	if r.Query.Get("sortOrder") == "desc" {
		slices.Reverse(found)
	}
	return writePage(r, found, func(a *state.Application) (application, error) { return r.describeApplication(r.View, a) })
}

// checkNameIsFree returns a 409 error if the owner has an application of this name, other than the one in the path. Scripts rely on it
// to find or create.
func (r *DeveloperRequest) checkNameIsFree(owner, name string) error {
	found, err := r.findApplications(name)
	isTwin := func(a *state.Application) bool {
		sameOwner := a.GetTenant() == r.Developer.Tenant && a.GetOwner() == owner
		return sameOwner && strings.EqualFold(a.GetName(), name) && a.GetId() != r.ApplicationID
	}
	if slices.ContainsFunc(found, isTwin) {
		return access.ConflictError("conflict", "", "an application of this name already exists; find it with the parameter query")
	}
	return err
}

// CreateApplication creates an application without keys.
func CreateApplication(r *DeveloperRequest) error {
	input, err := r.decodeApplication()
	if err != nil {
		return err
	}
	if err := r.checkNameIsFree(cmp.Or(input.Owner, r.Developer.Owner), input.Name); err != nil {
		return err
	}
	id, err := r.Applications.Create(r.Context, r.View, r.Developer, input)
	if err != nil {
		return err
	}
	r.Response.Header.Set(fasthttp.HeaderLocation, httpapi.TenantPrefix(r.RequestCtx)+ApplicationsPath+"/"+id)
	return writeApplication(r, fasthttp.StatusCreated, id)
}

// decodeApplication converts the application in the request body from WSO2's format to ours.
func (r *DeveloperRequest) decodeApplication() (*applications.Input, error) {
	var in applicationBody
	if err := decodeKnown(r.RequestCtx, &in); err != nil {
		return nil, err
	}
	format, ok := map[string]string{"": "", "JWT": "", "OAUTH": "opaque", "DEFAULT": ""}[in.TokenType]
	if !ok {
		return nil, access.InvalidField("tokenType", "JWT, or OAUTH for opaque tokens")
	}

	if key, err := precis.UsernameCaseMapped.String(in.Owner); err == nil && key != "" {
		owner, err := r.View.UserByName(r.Developer.Tenant, key)
		if err != nil {
			return nil, err
		}
		if owner != nil { // otherwise it may be an ID
			in.Owner = owner.GetId()
		}
	}

	return &applications.Input{
		Name: in.Name, Description: in.Description, Groups: in.Groups, Attributes: in.Attributes, Owner: in.Owner, AccessTokenFormat: format,
	}, nil
}

// PutApplication replaces an application, keeping the fields that WSO2's format lacks.
func PutApplication(r *DeveloperRequest) error {
	input, err := r.decodeApplication()
	if err != nil {
		return err
	}
	current, err := r.Applications.Get(r.View, r.Developer, r.ApplicationID)
	if err != nil {
		return err
	}
	if input.Name != current.GetName() {
		if err := r.checkNameIsFree(cmp.Or(input.Owner, current.GetOwner()), input.Name); err != nil {
			return err
		}
	}

	input.Tenants = r.Developer.SharedWith(current)
	input.DefaultAudience = current.GetDefaultAudience()
	input.KeepOrigin(current) // an administrator's scripts do not know of it either
	if err := r.Applications.Update(r.Context, r.View, r.Developer, r.ApplicationID, input, current.GetGeneration()); err != nil {
		return err
	}

	if err := writeApplication(r, fasthttp.StatusOK, r.ApplicationID); !errors.Is(err, command.NotFound) {
		return err
	}
	app, err := r.LatestApplication() // the update removed the caller's access
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, r.applicationOf(app))
}
