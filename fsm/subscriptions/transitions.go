package subscriptions

import (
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

// WithdrawChosenScopes turns the assigned_only scopes that a developer has chosen without an approver into a request. It reports
// whether s had any.
func WithdrawChosenScopes(api *state.API, s *state.Subscription) bool {
	kept := withoutAssignedScopes(api, s.GetGranted())
	if !s.RestsOnRule() || len(kept) == len(s.GetGranted().GetScopes()) {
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
