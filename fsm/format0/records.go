package format0

import (
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
)

// Field numbers of format 0 that the code names.
const (
	apiNormalAudience    = 12
	apiSubscription      = 13
	apiScopes            = 16
	apiOwner             = 23
	apiCreatedAt         = 24
	apiChosenByDeveloper = 40
	apiWaiting           = 45

	subscriptionState           = 4
	subscriptionSandboxOnly     = 5
	subscriptionWantsProduction = 6
	subscriptionCreatedAt       = 8
	subscriptionSelfMade        = 11
	subscriptionOwnState        = 13
	subscriptionNarrowed        = 14
	subscriptionLimited         = 15
	subscriptionScopes          = 16
	subscriptionWantedScopes    = 17

	countHour      = 10
	countRefusals  = 11
	countExpiresAt = 12
	usageExpiresAt = 4

	deletionAPI      = 3
	entryAPI         = 14
	partSubscription = 7
)

var (
	apiNumbers = numbers{
		1: 1, 2: 2, 3: 3, 4: 4, 5: 5, 6: 7, 7: 8, 8: 9, 9: 21, 10: 22, 11: 23, 12: 24, 13: 37, 14: 25, 15: 42, 16: 43, 17: 47, 18: 48,
		20: 57, 21: 38, 22: 39, 23: 12, 24: 58, 25: 59, 26: 60, 27: 11, 30: 51, 31: 52, 32: 53, 33: 54, 34: 44, 40: byHand, 41: 36,
		42: 26, 43: 27, 44: 34, 45: byHand, 50: 13, 51: 14, 52: 17, 53: 18, 54: 19, 55: 20, 60: 40, 61: 41, 62: 55, 63: 56, 67: 49,
	}
	waitingNumbers      = numbers{1: 26, 2: 27, 3: 23, 4: 24, 5: 5, 6: 43, 7: 42, 8: 3} // to those of an API
	subscriptionNumbers = numbers{
		1: 1, 2: 2, 3: 3, 4: byHand, 5: byHand, 6: byHand, 7: 6, 8: 16, 9: 17, 10: 18, 11: byHand, 12: 14, 13: byHand, 14: byHand,
		15: byHand, 16: byHand, 17: byHand, 18: 10, 19: 11, 20: 12, 30: 7, 31: 15,
	}
	countNumbers    = numbers{1: 1, 2: 2, 3: 3, 4: 4, 5: 5, 6: 6, 7: 7, 8: 9, 9: 10, 10: byHand, 11: byHand, 12: 11}
	refusalNumbers  = numbers{1: 1, 2: 2}
	usageNumbers    = numbers{1: byHand, 2: byHand, 3: byHand, 4: 2}
	intervalNumbers = numbers{1: 1, 2: 2, 3: 4, 4: 5, 5: 6, 6: 7}
	deletionNumbers = numbers{1: 1, 2: 2, 3: byHand, 4: 4}
	entryNumbers    = numbers{1: 1, 2: 2, 3: 3, 4: 4, 5: 5, 6: 6, 7: 7, 8: 8, 9: 9, 10: 10, 11: 11, 12: 12, 13: 13, 14: byHand, 15: 15, 16: 16}
	partNumbers     = numbers{1: 1, 2: 2, 3: 3, 4: 4, 5: 5, 6: 6, 7: byHand, 8: 8, 9: 9, 10: 10}
)

// decodeAPI converts an API. It returns nil for nil.
func decodeAPI(raw []byte) *state.API {
	if raw == nil {
		return nil
	}
	api := &state.API{}
	old := decodeAs(api, raw, apiNumbers)

	if api.GetTokenHeader() == "none" {
		api.TokenHeader = ""
		api.TokensOff = true
	}
	return withDraft(api, old.bytes(apiWaiting))
}

// withDraft gives api the change of its developer that waits, which may be nil. That had eight fields, and a draft has all that can wait.
func withDraft(api *state.API, waiting []byte) *state.API {
	if waiting == nil {
		return api
	}
	change := &state.API{}
	decodeAs(change, waiting, waitingNumbers)

	draft := proto.CloneOf(api).ProtoReflect()
	fields := draft.Descriptor().Fields()
	for _, number := range waitingNumbers[1:] {
		draft.Clear(fields.ByNumber(number))
	}
	proto.Merge(draft.Interface(), change)
	for i := range fields.Len() {
		if rule := state.ChangeOf(fields.Get(i)); rule != state.Change_WAITS && rule != state.Change_PARTLY_FREE {
			draft.Clear(fields.Get(i))
		}
	}

	api.Draft = draft.Interface().(*state.API)
	return api
}

// decodeSubscription converts a subscription to api, which may be nil. Format 0 had one word for its state, and one set of terms.
func decodeSubscription(raw []byte, api *state.API) *state.Subscription {
	s := &state.Subscription{}
	old := decodeAs(s, raw, subscriptionNumbers)
	terms := &state.Terms{
		SandboxOnly: old.flag(subscriptionSandboxOnly), Limited: old.flag(subscriptionLimited), Scopes: old.texts(subscriptionScopes),
	}
	more := &state.Terms{
		SandboxOnly: terms.GetSandboxOnly() && !old.flag(subscriptionWantsProduction), Limited: true, Scopes: old.texts(subscriptionWantedScopes),
	}
	wantsMore := old.flag(subscriptionWantsProduction) || len(more.GetScopes()) > 0

	word := string(old.bytes(subscriptionState))
	if s.Blocked = word == state.SubscriptionBlocked; s.GetBlocked() {
		word = stateBehindBlock(s, old)
	}

	s.ByApprover = old.flag(subscriptionNarrowed)
	switch {
	case word == state.SubscriptionActive:
		s.Granted = terms
		s.ByApprover = s.GetByApprover() || !old.flag(subscriptionSelfMade)
		if wantsMore {
			s.Asked = more
		}
	case word == state.SubscriptionRequested && wantsMore:
		s.Asked = terms.With(api, more)
	case word == state.SubscriptionRequested:
		s.Asked = terms
	case word != state.SubscriptionDeclined && !s.GetBlocked():
		state.Abort(errOlder)
	}
	return s
}

// stateBehindBlock returns the state that a subscription had before it was blocked, or "". Lifting the block must give no more.
func stateBehindBlock(s *state.Subscription, old message) string {
	switch {
	case s.GetPassedFrom() != "":
		return string(old.bytes(subscriptionOwnState))
	case old.flag(subscriptionNarrowed): // the block has taken something away
		return state.SubscriptionActive
	case s.GetRequester() != "":
		return state.SubscriptionRequested
	}
	return ""
}
