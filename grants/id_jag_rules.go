package grants

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/issuers"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/tokens"
)

// crossAppAccess is what a tenant's cross-app rules grant to one request for an ID-JAG.
type crossAppAccess struct {
	rules        []*state.CrossAppRule // that apply; all name the same server, and the same client and user there
	resources    []string
	scope        string
	details      []byte
	includeEmail bool
}

// decideCrossAppAccess applies the client's cross-app rules to a request for an ID-JAG. Rules add up for each
// resource. A scope is granted only if it is allowed for every resource, because an ID-JAG has one scope claim.
// The errors are invalid_request, invalid_target, invalid_scope and invalid_authorization_details.
func decideCrossAppAccess(in *Input, user *state.User) (*crossAppAccess, error) {
	rules, err := findCrossAppRules(in, user)
	if err != nil {
		return nil, err
	}

	access := &crossAppAccess{}
	if access.resources, err = chooseResources(in.Form.All("resource"), rules); err != nil {
		return nil, err
	}
	targets := access.resources
	if len(targets) == 0 {
		targets = []string{""}
	}

	var scopes, types []string
	var hasScopes bool
	for i, target := range targets {
		sum, err := access.addRules(rules, target)
		if err != nil {
			return nil, err
		}
		if i == 0 {
			scopes = sum.GetScopes()
			types = sum.GetDetailsTypes()
		}
		scopes = keepShared(scopes, sum.GetScopes())
		types = keepShared(types, sum.GetDetailsTypes())
		hasScopes = hasScopes || len(sum.GetScopes()) > 0
	}

	if len(scopes) == 0 && hasScopes { // the other server might read a missing scope claim as "no limit"
		return nil, oauth.InvalidScope.With("no scope is allowed for all of these resources; ask for one resource at a time")
	}
	if access.scope, err = narrowToList(in.Scope, scopes, true); err != nil {
		return nil, err
	}

	// The types belong to the other server, so the rules take the place of the tenant's and the client's lists.
	tenant := &state.Tenant{Settings: &state.TenantSettings{DetailsTypes: types}}
	access.details, err = ParseDetails(tenant, &state.Client{DetailsTypes: types}, in.Form.Get("authorization_details"))
	return access, err
}

// findCrossAppRules returns the enabled rules for the request's client, user and audience. It returns an error
// if there is none.
func findCrossAppRules(in *Input, user *state.User) ([]*state.CrossAppRule, error) {
	audiences := in.Form.All("audience")
	if len(audiences) != 1 || audiences[0] == "" {
		return nil, oauth.InvalidRequest.With("a request for an ID-JAG needs exactly one audience: the issuer identifier of the other authorization server")
	}
	rules, err := in.View.CrossAppRulesOf(in.Tenant.GetId(), in.Client.GetId())
	if err != nil {
		return nil, err
	}
	rules = slices.DeleteFunc(rules, func(r *state.CrossAppRule) bool {
		// URL libraries add a slash to an issuer without a path. The ID-JAG gets the rule's spelling.
		return r.GetDisabled() || r.GetClientId() != in.Client.GetId() || !oauth.SameAudience(r.GetAudience(), audiences[0]) ||
			!admitsUser(in.View, r, user) || isOwnAudience(in.View, r)
	})
	// An unapproved client may have taken the ID of a deleted client (ADR 24).
	if len(rules) == 0 || !in.Client.IsApproved() {
		return nil, oauth.InvalidTarget.Withf("no cross-app rule lets this client reach %.200s for this user; ask the tenant's administrator", audiences[0])
	}
	return rules, nil
}

// admitsUser reports whether a rule covers the user. Deleted roles and groups cover nobody.
func admitsUser(v *state.View, r *state.CrossAppRule, user *state.User) bool {
	isMember := func(group string) bool {
		return v.Group(r.GetTenant(), group) != nil && slices.Contains(user.GetGroups(), group)
	}
	return r.GetAllUsers() || v.HasRole(r.GetTenant(), user, r.GetRoles()...) || slices.ContainsFunc(r.GetGroups(), isMember)
}

func isOwnAudience(v *state.View, r *state.CrossAppRule) bool {
	tenant, isOwn := tokens.TenantOf(v, oauth.NormalizeAudience(r.GetAudience()))
	return isOwn && tenant == r.GetTenant()
}

// chooseResources returns the requested resources in the spelling of the rules. If the request names none, it
// returns all resources of the rules, so that the other server learns of the limit. It returns nil if a rule
// allows a request without resources.
func chooseResources(asked []string, rules []*state.CrossAppRule) ([]string, error) {
	var allowed []string
	for _, r := range rules {
		if len(asked) == 0 && len(r.GetResources()) == 0 {
			return nil, nil
		}
		allowed = append(allowed, r.GetResources()...)
	}
	if len(asked) == 0 {
		asked = allowed
	}
	var out []string
	for _, resource := range asked {
		at := slices.IndexFunc(allowed, func(a string) bool { return oauth.SameAudience(a, resource) })
		switch {
		case at < 0:
			return nil, oauth.InvalidTarget.Withf("no cross-app rule lets this client reach %.200s for this user; ask the tenant's administrator", resource)
		case slices.Contains(out, allowed[at]):
		case len(out) == maxTargets:
			return nil, oauth.InvalidTarget.Withf("an ID-JAG can have at most %d resources; name those that you need in the parameter resource", maxTargets)
		default:
			out = append(out, allowed[at])
		}
	}
	return out, nil
}

// addRules returns the scopes and details types of all rules for a resource. The resource "" selects the rules
// without resources. It adds them to a.rules. The error is invalid_target if one names a different
// client or subject at the other server, because an ID-JAG has only one of each.
func (a *crossAppAccess) addRules(rules []*state.CrossAppRule, resource string) (*state.CrossAppRule, error) {
	sum := &state.CrossAppRule{}
	for _, r := range rules {
		if !oauth.HasAudience(r.GetResources(), resource) && (resource != "" || len(r.GetResources()) > 0) {
			continue
		}
		a.rules = append(a.rules, r)
		if first := a.rules[0]; audienceClientID(r) != audienceClientID(first) || r.GetSsoClientId() != first.GetSsoClientId() {
			return nil, oauth.InvalidTarget.With("the cross-app rules for this request differ in audience_client_id or sso_client_id; " +
				"ask for one resource at a time, or ask the tenant's administrator to make the rules agree")
		}
		sum.Scopes = append(sum.Scopes, r.GetScopes()...)
		sum.DetailsTypes = append(sum.DetailsTypes, r.GetDetailsTypes()...)
		a.includeEmail = a.includeEmail || r.GetIncludeEmail()
	}
	return sum, nil
}

// keepShared returns the items of a that are also in b, without duplicates.
func keepShared(a, b []string) (out []string) {
	for _, item := range a {
		if slices.Contains(b, item) && !slices.Contains(out, item) {
			out = append(out, item)
		}
	}
	return out
}

func audienceClientID(r *state.CrossAppRule) string {
	return cmp.Or(r.GetAudienceClientId(), r.GetClientId())
}

// findSSOClient returns the client with which the other server signs users in. An ID-JAG has the sub of that
// client's ID tokens (draft §5). The result is nil if the rule names none; sub is then the user's ID. client is
// the rule's own client. The error is a *validation.FieldError.
func findSSOClient(v *state.View, client *state.Client, r *state.CrossAppRule) (*state.Client, error) {
	const field = "sso_client_id"
	switch {
	case r.GetSsoClientId() != "":
		return findRuleClient(v, r.GetTenant(), field, r.GetSsoClientId())
	case client.GetSubjectType() == tokens.SubjectPairwise:
		return nil, validation.Errorf(field, "the client has pairwise subjects and must not see the user's ID; name the client with which the other server signs users in")
	}
	return nil, nil
}

func findRuleClient(v *state.View, tenant, field, id string) (*state.Client, error) {
	client := v.Client(tenant, id)
	switch {
	case client == nil || oauth.IsOwnClient(id):
		return nil, validation.Errorf(field, "there is no client %.120q; create the client first", id)
	case !client.IsApproved():
		return nil, validation.Errorf(field, "no administrator has approved the client %.120q; approve it first", id)
	}
	return client, nil
}

// CheckCrossAppRule validates a rule, except for its name and description. The clients, roles and groups of a
// disabled rule need not exist, so that a rule can always be turned off. The error is a *validation.FieldError.
func CheckCrossAppRule(v *state.View, r *state.CrossAppRule) error {
	switch {
	case r.GetClientId() == "" || len(r.GetClientId()) > maxRuleClientID:
		return validation.Errorf("client_id", "name the client that may ask for ID-JAGs")
	case !isIssuerURL(r.GetAudience()):
		return validation.Errorf("audience", "give the issuer identifier of the other authorization server: an https URL without query and fragment")
	case isOwnAudience(v, r):
		return validation.Errorf("audience", "it is this tenant's own issuer; an ID-JAG is always for another server or tenant")
	case len(r.GetAudienceClientId()) > maxRuleClientID ||
		strings.ContainsFunc(r.GetAudienceClientId(), func(c rune) bool { return c < ' ' || c > '~' }):
		return validation.Errorf("audience_client_id", "at most %d bytes of printable ASCII", maxRuleClientID)
	case r.GetAllUsers() == (len(r.GetRoles())+len(r.GetGroups()) > 0):
		return validation.Errorf("all_users", "say whom the rule covers: either set all_users, or name roles or groups")
	case len(r.GetResources()) > maxTargets || slices.ContainsFunc(r.GetResources(), func(s string) bool { return !isValidResource(s) }):
		return validation.Errorf("resources", "at most %d absolute URIs without a fragment", maxTargets)
	}

	for _, s := range r.GetScopes() {
		if !oauth.ValidScope(s) {
			return validation.Errorf("scopes", "%.64q is not a valid scope", s)
		}
	}
	if err := issuers.CheckNames("scopes", r.GetScopes()); err != nil {
		return err
	}
	if err := issuers.CheckNames("authorization_details_types", r.GetDetailsTypes()); err != nil {
		return err
	}

	if r.GetDisabled() {
		return nil
	}
	return checkRuleReferences(v, r)
}

// maxRuleClientID is the maximum length of a client ID in a cross-app rule, in bytes.
const maxRuleClientID = 1024

// checkRuleReferences checks that the clients of a rule exist. The state machine checks its roles and groups.
func checkRuleReferences(v *state.View, r *state.CrossAppRule) error {
	client, err := findRuleClient(v, r.GetTenant(), "client_id", r.GetClientId())
	if err != nil {
		return err
	}
	_, err = findSSOClient(v, client, r)
	return err
}

// isIssuerURL reports whether s has the form of an issuer identifier (RFC 8414 §2). It allows http, because
// Keyraft never calls the URL and servers under development use it.
func isIssuerURL(s string) bool {
	u, err := url.Parse(s)
	return err == nil && (u.Scheme == "https" || u.Scheme == "http") &&
		u.Host != "" && u.User == nil &&
		!strings.Contains(s, "?") && oauth.ValidAudience(s)
}

func isValidResource(s string) bool { return oauth.ValidAudience(s) && isResourceURI(s) }
