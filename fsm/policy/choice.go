package policy

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// CheckChoice returns nil if a developer may name the scope in the key that h describes, and otherwise ErrNeedsApproval or
// ErrNotSubscribed. It leaves roles to CheckScope. Any other error is a failed read.
func (h *Holder) CheckChoice(name string) (err error) {
	tenant := h.tenant.GetId()
	if slices.ContainsFunc(h.v.WithIncluded(tenant, []string{name}), isOwn) {
		return ErrNeedsApproval
	}

	best := noAPI
	h.v.EachAPIWithScope(tenant, name, func(rule *state.AudienceRule) bool {
		var api *state.API
		if api, err = h.v.API(tenant, rule.GetApi()); api != nil && h.isServedBy(api) {
			best = max(best, h.findSourceAt(rule, name))
		}
		return err == nil && best < open
	})

	scope := h.v.Scope(tenant, name)
	leftToRoles := scope.GetApi() == "" && h.v.RolesProtect(tenant, name)
	needsNoRecord := scope == nil && h.manager == 0 && h.v.AllowsUnregistered(h.tenant, name) // elsewhere it could mean anything
	switch {
	case err != nil, best >= open:
		return err
	case scope.GetAssignedOnly():
		return ErrNeedsApproval
	case h.isForEverybody(name), best == noAPI && (leftToRoles || needsNoRecord):
		return nil
	}
	return ErrNotSubscribed
}

// IsAudienceOffered reports whether an API offers the audience at the key manager of the key that h describes, and admits that key.
// The spelling must match, because another server may have another API under a similar one. It fails only if the store cannot be read.
func (h *Holder) IsAudienceOffered(audience string) (isOffered bool, err error) {
	caller := CallerOf(h.v, h.tenant.GetId(), h.app, h.isSandbox)
	h.v.EachAudienceRule(h.tenant.GetId(), oauth.NormalizeAudience(audience), func(rule *state.AudienceRule) bool {
		var api *state.API
		api, err = h.v.API(h.tenant.GetId(), rule.GetApi())
		if api == nil {
			return err == nil
		}
		isOffered = h.isServedBy(api) && slices.Contains(api.GetAudience(), audience) && caller.CheckAPI(api.GetName(), api.Rule()) == nil
		return !isOffered
	})
	return isOffered, err
}

// isServedBy reports whether an API, which may be nil, offers its scopes and audiences to keys at the holder's key manager. A
// developer's API must be confirmed for a global one, where these names may be another tenant's.
func (h *Holder) isServedBy(api *state.API) bool {
	if !api.Accepts(h.manager) || api.IsOffline() {
		return false
	}
	if h.manager == 0 || api.GetOwner() == "" {
		return true
	}
	return !slices.ContainsFunc(h.v.KeyManagers(h.tenant.GetId()), func(m *state.KeyManager) bool {
		return m.GetId() == h.manager && !api.IsConfirmedFor(m)
	})
}

// OthersScopeError says that an API may not name a scope, which is shared or belongs to another owner's API.
type OthersScopeError struct {
	Scope string
	API   string // that it belongs to; "" if it is shared
}

// Error says what to do next.
func (e *OthersScopeError) Error() string { return e.Text().String() }

// Text implements oauth.Worded.
func (e *OthersScopeError) Text() oauth.Text {
	if e.API == "" {
		return oauth.Textf("the scope %.100s is shared; give yours another name, or ask an administrator to add it to your API", e.Scope)
	}
	return oauth.Textf("the scope %.100s belongs to the API %.100s, which has another owner; "+
		"choose another name, or have an administrator make it shared", e.Scope, e.API)
}

// CheckAPIScopes decides whether the API next may name the scopes that old, which may be nil, does not. It may name its own, and
// those of its owner's other APIs, such as an earlier version. Only an administrator adds a shared one, or one without a record,
// which could become anybody's. A new version may name all that its owner's earlier one does. created lists the scopes that are
// created with the API.
//
// The error is an *OthersScopeError, a *state.MissingError, or a failed read.
func CheckAPIScopes(v *state.View, old, next *state.API, created []*state.Scope, byAdmin bool) error {
	tenant, kept := next.GetTenant(), old.AllScopes()
	if next.GetSucceeds() != "" && next.GetSucceeds() != old.GetSucceeds() {
		earlier, err := v.API(tenant, next.GetSucceeds())
		if err != nil {
			return err
		}
		if earlier.GetOwner() == next.GetOwner() {
			kept = slices.Sorted(slices.Values(slices.Concat(kept, earlier.AllScopes())))
		}
	}

	missing := &state.MissingError{Field: "operations", API: next.GetName()}
	for _, name := range next.AllScopes() {
		_, wasNamed := slices.BinarySearch(kept, name)
		creates := slices.ContainsFunc(created, func(s *state.Scope) bool { return s.GetName() == name })
		switch scope := v.Scope(tenant, name); {
		case wasNamed, creates, oauth.IsStandardScope(name), scope.GetApi() == next.GetName():
		case scope.GetApi() != "":
			owner, _, err := v.OwnerOfAPI(tenant, scope.GetApi())
			if err != nil {
				return err
			}
			if owner != next.GetOwner() {
				return &OthersScopeError{Scope: name, API: scope.GetApi()}
			}
		case byAdmin:
		case scope != nil || isOwn(name):
			return &OthersScopeError{Scope: name}
		default:
			missing.Missing = append(missing.Missing, state.Ref{Kind: state.RefScope, Name: name})
		}
	}

	if len(missing.Missing) == 0 {
		return nil
	}
	if slices.Contains(next.GetScopes(), missing.Missing[0].Name) {
		missing.Field = "scopes"
	}
	return missing
}
