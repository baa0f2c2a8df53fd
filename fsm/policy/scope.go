package policy

import (
	"errors"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
)

// Denial is the error that says why a holder may not have a scope.
type Denial string

// The denials, in the order of the checks.
const (
	ErrUnknown       Denial = "the tenant has no such scope"
	ErrNotRegistered Denial = "the client is not registered for it"
	ErrNeedsApproval Denial = "only an administrator, or the approver of a subscription, can give it"
	ErrNeedsUser     Denial = "only a user's token can have it"
	ErrNeedsRole     Denial = "it needs a role"
	ErrNotSubscribed Denial = "no subscription of the application gives it"
	ErrExceedsGrant  Denial = "it exceeds this grant"
)

// Error returns the reason.
func (d Denial) Error() string { return string(d) }

// IsDenial reports whether err is a Denial, and not a failed read.
func IsDenial(err error) bool { return errors.As(err, new(Denial)) }

// CheckScope returns nil if the holder may have the scope, and otherwise a Denial. Any other error is a failed read, which
// can happen only for an application's client that acts for itself.
func (h *Holder) CheckScope(name string) error {
	if !h.v.KnowsScope(h.tenant, name) {
		return ErrUnknown
	}

	registered := h.isRegisteredFor(name)
	switch {
	case !registered && !h.isSubscribedTo(name) && !h.MayAskAtOpenAPI(name):
		return ErrNotRegistered
	case !registered && h.lacksOwnerFor(name):
		return ErrNeedsRole
	case h.lacksApproval(name):
		return ErrNeedsApproval
	case !h.forUser && NeedsUser(name):
		return ErrNeedsUser
	}

	if err := h.checkRoles(name); err != nil {
		return err
	}
	if h.lacksSubscription(name) {
		return ErrNotSubscribed
	}
	if h.Limit != nil && !h.Limit(name) {
		return ErrExceedsGrant
	}
	return nil
}

// NeedsUser reports whether only a user's token can have the scope.
func NeedsUser(scope string) bool {
	return scope == "openid" || scope == "offline_access" || scope == oauth.ScopeCluster
}

func (h *Holder) isRegisteredFor(name string) bool {
	scopes, isChild := h.namedScopes(), len(h.client.GetAgent().GetAncestors()) > 0
	switch {
	case h.client == nil, slices.Contains(scopes, name), slices.Contains(h.Offer, name):
		return true
	case len(scopes) == 0 && !h.client.GetStaysNarrow() && h.forUser && oauth.IsStandardScope(name): // OpenID Connect Core §5.4, §11
		return true
	case isOwn(name) && (!h.isApproved || isChild): // it must not reach Keyraft's APIs through another scope
		return false
	}
	includesName := func(wide string) bool { return h.v.ScopeImplies(h.tenant.GetId(), wide, name) }
	return slices.ContainsFunc(scopes, includesName) || h.takesAsWSO2(name)
}

// lacksOwnerFor reports whether a scope needs a role, and the client acts for itself without an owner who could have one. Only an
// administrator gives such a client the scope, by registering it, or an API's developer could hand out what a role protects.
func (h *Holder) lacksOwnerFor(name string) bool {
	if h.forUser || h.client.NeedsRolesForItself() {
		return false
	}
	scope := h.v.Scope(h.tenant.GetId(), name)
	return len(scope.GetRoles()) > 0
}

// takesAsWSO2 reports whether the client gets a scope such as device_x, which nobody has registered, as it does at WSO2.
func (h *Holder) takesAsWSO2(name string) bool {
	if !h.tenant.GetSettings().GetWso2Compatibility() || h.client.GetSelfRegistered() || h.isShared() {
		return false
	}
	if h.v.Scope(h.tenant.GetId(), name) != nil || oauth.IsStandardScope(name) || isOwn(name) {
		return false
	}
	return h.v.MatchesScopePattern(h.tenant, name)
}

func isOwn(scope string) bool { return strings.HasPrefix(scope, oauth.OwnScopes) }

func (h *Holder) lacksApproval(name string) bool {
	revokes := name == oauth.ScopeRevoke && h.client.GetWasGivenRevoking()
	if (oauth.IsAdminScope(name) || revokes) && !h.forUser { // for a user, her role decides
		return !h.isApproved || h.isShared()
	}
	if h.isApproved {
		return false
	}
	scope := h.v.Scope(h.tenant.GetId(), name)
	return scope.GetAssignedOnly() && h.findSource(name) != subscribed && !h.hasOwnSubscriptionTo(name)
}

// checkRoles returns ErrNeedsRole unless the holder has a role for name, or for one of its scopes that includes name.
func (h *Holder) checkRoles(name string) error {
	if ok, err := h.hasRoleFor(name); ok || err != nil {
		return err
	}
	if isOwn(name) { // no other scope's role may stand for an administrator's
		return ErrNeedsRole
	}
	for _, wide := range append(h.AppendScopes(nil), h.Offer...) {
		if wide == name || !h.v.ScopeImplies(h.tenant.GetId(), wide, name) || h.lacksApproval(wide) {
			continue
		}
		if ok, err := h.hasRoleFor(wide); ok || err != nil {
			return err
		}
	}
	return ErrNeedsRole
}

func (h *Holder) hasRoleFor(name string) (bool, error) {
	if h.forUser {
		return h.user == nil || h.hasUserRoleFor(name), nil
	}
	if h.client != nil && !h.client.NeedsRolesForItself() {
		return true, nil
	}
	if scope := h.v.Scope(h.tenant.GetId(), name); len(scope.GetRoles()) == 0 {
		return true, nil
	}
	lacksOwner := h.client != nil && !h.client.HasRolesOfOwner()
	if h.isShared() || lacksOwner {
		return false, nil
	}

	if !h.hasOwner {
		var err error
		if h.app, h.owner, err = h.v.ApplicationAndOwner(h.tenant.GetId(), h.client.GetApplication()); err != nil {
			return false, err
		}
		h.hasOwner = true
	}
	byAdmin := h.app.GetOwner() == "" && h.isApproved // a member of its group is no administrator
	return byAdmin || h.v.IsActive(h.owner) && h.v.HasRoleForScope(h.tenant.GetId(), h.owner, name), nil
}

func (h *Holder) hasUserRoleFor(name string) bool {
	scope := h.v.Scope(h.tenant.GetId(), name)
	givenToClient := h.isApproved && !oauth.IsOwnClient(h.client.GetId())
	switch {
	case name == oauth.ScopeCluster && !h.tenant.OperatesCluster():
		return false
	case name == oauth.ScopeApplications && len(scope.GetRoles()) == 0 && givenToClient: // its only_roles says for whom
		return true
	}
	return h.v.HasRoleForScope(h.tenant.GetId(), h.user, name)
}
