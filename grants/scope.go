package grants

import (
	"errors"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// maxScopes limits the number of scopes in a request.
const maxScopes = 256

// errLeftOut makes narrow go on without a scope.
var errLeftOut = errors.New("the scope is left out")

var (
	errNothingAllowed = oauth.InvalidScope.With("none of the scopes that were asked for is allowed")
	errTooManyScopes  = oauth.InvalidScope.Withf("the client has more than %d scopes, which do not fit into a token; name those that it needs in scope", maxScopes)
)

// narrow returns the asked scopes that check accepts, in order and without duplicates (RFC 6749 §3.3). check returns nil,
// errLeftOut, or the error for the whole request. At least one scope must remain. narrow allocates only if one goes.
func narrow(asked string, check func(name string) error) (string, error) {
	if strings.Count(asked, " ") >= maxScopes {
		return "", oauth.InvalidScope.Withf("scope has more than %d items; ask for fewer", maxScopes)
	}

	var space [16]string
	kept := space[:0]
	for name := range strings.SplitSeq(asked, " ") {
		if !oauth.ValidScope(name) {
			return "", oauth.InvalidScope.With("scope must be a list of names separated by single spaces, of printable ASCII without quotes and backslashes")
		}
		if slices.Contains(kept, name) {
			continue
		}
		if err := check(name); err == nil {
			kept = append(kept, name)
		} else if !errors.Is(err, errLeftOut) {
			return "", err
		}
	}

	switch len(kept) {
	case 0:
		return "", errNothingAllowed
	case strings.Count(asked, " ") + 1:
		return asked, nil
	}
	return strings.Join(kept, " "), nil
}

// narrowToList returns the asked scopes that are in allowed, or all of those if it asks for none. Any other causes
// invalid_scope, unless drop is set.
func narrowToList(asked string, allowed []string, drop bool) (string, error) {
	if asked == "" {
		return strings.Join(allowed, " "), nil
	}
	return narrow(asked, func(name string) error {
		switch {
		case slices.Contains(allowed, name):
			return nil
		case drop:
			return errLeftOut
		}
		return errExceedsGrant(name)
	})
}

func errExceedsGrant(name string) error {
	return oauth.InvalidScope.Withf("the scope %.100s exceeds this grant; request fewer scopes", name)
}

// scopeRequest turns the decisions of package policy into the scope of one token, or into an OAuth error.
type scopeRequest struct {
	policy.Holder

	v      *state.View
	tenant *state.Tenant
	client *state.Client

	forUser     bool
	drop        bool // leave out what is denied, instead of failing
	dropForUser bool // the same, but only for what the user lacks a role for
	narrowsUser bool // the same, except for Keyraft's own scopes, without which a tool for Keyraft can do nothing

	sunsets policy.Sunsets // for a request without a scope; may be nil
}

// scopesForUser returns the request for a user's token. user is nil if she is not known yet.
func scopesForUser(v *state.View, tenant *state.Tenant, client *state.Client, user *state.User) scopeRequest {
	holder, drop := policy.ForUser(v, tenant, client, user), tenant.GetSettings().GetNarrowScopes()
	narrowsUser := user.GetId() != "" && tenant.GetSettings().GetNarrowUserScopes()
	return scopeRequest{Holder: holder, v: v, tenant: tenant, client: client, forUser: true, drop: drop, narrowsUser: narrowsUser}
}

// scopesForClient returns the request for a token without a user.
func scopesForClient(in *Input) scopeRequest {
	holder, drop := policy.ForClient(in.View, in.Tenant, in.Client), in.Tenant.GetSettings().GetNarrowScopes()
	return scopeRequest{Holder: holder, v: in.View, tenant: in.Tenant, client: in.Client, drop: drop, sunsets: in.sunsets}
}

// limitTo adds a limit to those that the request has.
func (r *scopeRequest) limitTo(allows func(scope string) bool) {
	if earlier := r.Limit; earlier != nil {
		r.Limit = func(scope string) bool { return earlier(scope) && allows(scope) }
	} else {
		r.Limit = allows
	}
}

// decide returns the part of the asked scope that the holder may have. An empty request gets the client's scopes, and those of
// its subscriptions, as far as they are allowed, but not openid and offline_access (OpenID Connect Core §3.1.2.1, §11).
func (r *scopeRequest) decide(asked string) (string, error) {
	if asked == "" {
		var space [16]string
		r.Sunsets = r.sunsets // or deleting an API that has ended would still revoke the tokens for its successor
		scopes := r.AppendScopes(space[:0])
		r.Sunsets = nil
		return r.keepAllowed(scopes, func(name string) bool { return isUserOnlyScope(name) || needsRequest(r.client, name) })
	}

	// Programs often ask for openid in every grant, so a client's scopes that need a user are passed over.
	passedOver, lacksRole := false, ""
	scope, err := narrow(asked, func(name string) error {
		err := r.CheckScope(name)
		denial, isDenied := errors.AsType[policy.Denial](err)
		switch {
		case !isDenied:
			return err
		case denial == policy.ErrNeedsUser && isUserOnlyScope(name):
			passedOver = true
			return nil
		case r.drop:
			return errLeftOut
		case denial == policy.ErrNeedsRole && (r.dropForUser || r.narrowsUser && !hasOwnScope(name)):
			lacksRole = name
			return errLeftOut
		}
		return r.explain(name, denial)
	})
	if lacksRole != "" && errors.Is(err, errNothingAllowed) {
		return "", r.explain(lacksRole, policy.ErrNeedsRole)
	}
	if passedOver {
		scope = strings.Join(slices.DeleteFunc(strings.Fields(scope), isUserOnlyScope), " ")
	}
	return scope, err
}

// keepAllowed joins the scopes that the holder may have, except those that skip names. It refuses more than a token can hold.
func (r *scopeRequest) keepAllowed(scopes []string, skip func(string) bool) (string, error) {
	var space [16]string
	kept := space[:0]
	for _, name := range scopes {
		if skip(name) || slices.Contains(kept, name) {
			continue
		}
		err := r.CheckScope(name)
		if _, isDenied := errors.AsType[policy.Denial](err); err != nil && !isDenied {
			return "", err
		}
		if err == nil {
			kept = append(kept, name)
		}
		if len(kept) > maxScopes {
			return "", errTooManyScopes
		}
	}
	return strings.Join(kept, " "), nil
}

// withDefaults adds the client's default scopes to the scope of a new grant, as far as they are allowed. A refresh or an
// exchange must not call it, because these can only narrow what was granted.
func (r *scopeRequest) withDefaults(scope string) string {
	for _, name := range r.client.GetDefaultScopes() {
		wanted := slices.Contains(r.client.GetScopes(), name) && !isUserOnlyScope(name) && !hasScope(scope, name)
		if wanted && strings.Count(scope, " ") < maxScopes-1 && r.CheckScope(name) == nil {
			scope = strings.TrimPrefix(scope+" "+name, " ")
		}
	}
	return scope
}

// needsRequest reports whether the client has default scopes, and name is not among them.
func needsRequest(client *state.Client, name string) bool {
	return len(client.GetDefaultScopes()) > 0 && !slices.Contains(client.GetDefaultScopes(), name)
}

// explain returns the error for a denied scope. It does not tell a client which scopes others have.
func (r *scopeRequest) explain(name string, denial policy.Denial) error {
	registered := r.v.Scope(r.tenant.GetId(), name) != nil
	listed := slices.Contains(r.client.GetScopes(), name)
	seemsStandard := name == "groups" || name == "roles" // to many applications

	switch {
	case denial == policy.ErrExceedsGrant:
		return errExceedsGrant(name)
	case !r.forUser && policy.NeedsUser(name):
		return oauth.InvalidScope.Withf("the scope %s needs a user, and a token for the client itself has none, so there is no ID token or refresh token either; leave it out", name)
	case name == oauth.ScopeCluster && !r.tenant.OperatesCluster():
		return oauth.InvalidScope.Withf("no user of this tenant can have the scope %s; leave it out", name)
	case denial == policy.ErrNeedsRole && r.forUser:
		return oauth.InvalidScope.Withf("the user may not have the scope %.100s; ask for less, or ask the tenant's administrator for a role that it needs", name)
	case denial == policy.ErrNeedsRole && !r.client.NeedsRolesForItself():
		return oauth.InvalidScope.Withf("the scope %.100s needs a role, so a subscription does not give it to a client that acts for itself; an administrator can register the client for all the scopes that it needs", name)
	case denial == policy.ErrNeedsRole:
		return oauth.InvalidScope.Withf("the client may not have the scope %.100s, which needs a role of its application's owner; ask for less, or ask the tenant's administrator", name)
	case r.forUser && !registered && seemsStandard:
		return oauth.InvalidScope.Withf("%s is not a standard scope; an administrator can create the scope %[1]s with the claim %[1]s, and add it to the client's scope", name)
	case denial == policy.ErrUnknown && listed:
		return oauth.InvalidScope.Withf("the tenant has no scope %.100s; an administrator can create it", name)
	case denial == policy.ErrNotRegistered && r.client.GetStaysNarrow():
		return oauth.InvalidScope.Withf("the scopes that this client named have been deleted, so it has no others; add %.100s to its scopes", name)
	case denial == policy.ErrNotSubscribed, r.client.TakesSubscribedScopes() && !oauth.IsBuiltInScope(name):
		return oauth.InvalidScope.Withf("no subscription of the application gives this key the scope %.100s; ask for less, or ask the API's developer for it", name)
	case listed:
		return oauth.InvalidScope.Withf("the client may not have the scope %.100s: %s", name, denial)
	}
	return oauth.InvalidScope.Withf("the client may not have the scope %.100s; ask for less, add it to the client's scope, or name it in the client's subscription", name)
}

// remainingScope returns the part of a previously granted scope that the client and the user may still have.
// audience is that of the new token. It returns invalid_scope if nothing remains.
func remainingScope(
	v *state.View, tenant *state.Tenant, client *state.Client, user *state.User, granted string, audience []string,
) (string, error) {
	if granted == "" {
		return "", nil
	}
	r := scopesForUser(v, tenant, client, user)
	r.drop = true
	r.Offer = findOffer(v, client, audience).scopes()
	return r.decide(granted)
}

// IsOperator reports whether a user may currently get the cluster administration scope through the given
// client. subject is the user's sub claim. The user and the client must belong to the default tenant.
func IsOperator(v *state.View, client, subject string) bool {
	t := v.Tenant(tokens.DefaultTenant)
	c := v.Client(tokens.DefaultTenant, client)
	user, _ := v.UserBySubject(tokens.DefaultTenant, subject)
	if user == nil || user.GetDisabled() || c.GetDisabled() {
		return false
	}
	holder := policy.ForUser(v, t, c, user)
	return holder.CheckScope(oauth.ScopeCluster) == nil
}

// hasScope reports whether the space-separated list contains item.
func hasScope(list, item string) bool {
	for rest, hasMore := list, list != ""; hasMore; {
		var have string
		have, rest, hasMore = strings.Cut(rest, " ")
		if have == item {
			return true
		}
	}
	return false
}

// scopeItems splits a space-separated scope into its items.
func scopeItems(scope string) []string { return strings.Fields(scope) }

// isUserOnlyScope reports whether scope is openid or offline_access, which require a grant with a user (RFC
// 6749 §4.4.3).
func isUserOnlyScope(scope string) bool { return scope == "openid" || scope == "offline_access" }
