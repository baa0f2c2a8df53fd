package subscriptions

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
)

// restOnApprover makes what s is granted independent of the API's rule, and of the role that it asks for.
func restOnApprover(s *state.Subscription) {
	s.ByApprover = true
	s.Role = ""
}

// SettleDecision gives next what follows from an approver's change of old, whoever has built it. old may be nil.
func SettleDecision(api *state.API, old, next *state.Subscription) {
	if !proto.Equal(old.GetGranted(), next.GetGranted()) {
		next.ByApprover = true
	}
	if !old.GetGranted().Covers(api, next.GetGranted()) { // it no longer rests on the API's rule
		next.Role = ""
	}
	if next.GetGranted().Covers(api, next.GetAsked()) {
		closeRequest(next)
	}
	next.PassedFrom = ""
}

// NoteGrant records who has decided, and when, if next gives more than old or no longer rests on the API's rule. old may be nil.
func NoteGrant(api *state.API, old, next *state.Subscription, actor string, now int64) {
	isNew := !old.GetGranted().Covers(api, next.GetGranted()) || next.GetByApprover() != old.GetByApprover()
	if actor == "" || next.GetGranted() == nil || !isNew {
		return
	}

	next.GrantedAt = now
	next.Approver = ""
	if next.GetByApprover() {
		next.Approver = actor
	}
}

// ListGrant makes what an approver has granted a list of the API's present scopes, and takes from any list those that the API has
// lost. client is the record of the holder, if that is one of our clients. It reports whether s has changed.
func ListGrant(api *state.API, s *state.Subscription, client *state.Client) bool {
	old := s.GetGranted()
	followsAPI := !old.GetLimited() && !s.GetByApprover()
	if old == nil || followsAPI || api.GetDeleting() {
		return false
	}

	next := &state.Terms{SandboxOnly: old.GetSandboxOnly(), Limited: true, Scopes: old.ScopesAt(api), Unnamed: !old.NamesScopes()}
	if next.GetUnnamed() {
		all := api.SubscribableScopes()
		isOfAPI := func(name string) bool { return slices.Contains(all, name) }
		next.ByRegistration = old.GetByRegistration() || slices.ContainsFunc(client.GetScopes(), isOfAPI)
	}
	s.Granted = next
	return !proto.Equal(old, next)
}

// GrantNewScopes gives s those scopes that the API has for its subscribers and earlier lacks, unless somebody has named its scopes.
// earlier is the API before a change, or the version that it succeeds.
func GrantNewScopes(earlier, api *state.API, s *state.Subscription) {
	if !s.GetGranted().GetUnnamed() || len(api.GetScopesForSubscribers()) == 0 {
		return
	}

	had := earlier.SubscribableScopes()
	added := slices.DeleteFunc(slices.Clone(api.GetScopesForSubscribers()), func(name string) bool { return slices.Contains(had, name) })
	s.Granted = proto.CloneOf(s.GetGranted())
	s.Granted.Scopes = slices.Compact(slices.Sorted(slices.Values(append(added, s.GetGranted().GetScopes()...))))
}

// WithdrawChosenScopes turns the assigned_only scopes that a developer has chosen without an approver into a request. It reports
// whether s had any.
func WithdrawChosenScopes(api *state.API, s *state.Subscription) bool {
	kept := withoutAssignedScopes(api, s.GetGranted())
	if !s.RestsOnRule() || s.GetGranted().GetUnnamed() || len(kept) == len(s.GetGranted().GetScopes()) {
		return false
	}

	s.Asked = proto.CloneOf(s.GetGranted()).With(api, s.GetAsked())
	s.Granted.Scopes = kept
	return true
}

// IsNewSubscriber reports whether next grants its holder the first terms, or makes its first request. old may be nil.
func IsNewSubscriber(old, next *state.Subscription) bool {
	if old.GetGranted() != nil {
		return false
	}
	return next.GetGranted() != nil || old.GetAsked() == nil && next.GetAsked() != nil
}

// TurnIntoRequest takes back what the API's rule has granted, and lets it wait for an approver.
func TurnIntoRequest(api *state.API, s *state.Subscription) {
	s.Asked = s.GetGranted().With(api, s.GetAsked())
	s.Granted = nil
	s.Role = ""
}
