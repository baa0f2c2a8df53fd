package accesschange

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
)

// What the writes name needs no yes. This file tells that from the records, so that it holds for every way to write them.

// onlyDecides reports whether the writes do nothing but block, disable and approve. Nothing may delay that, whatever follows from it.
func (x *comparison) onlyDecides(written []subject) (bool, error) {
	for _, s := range written {
		if decides, err := x.isDecision(s); !decides || err != nil {
			return false, err
		}
	}
	return true, nil
}

// isDecision is onlyDecides for one record. A change of an API that concerns no caller does not count.
func (x *comparison) isDecision(s subject) (bool, error) {
	after := x.after.v
	switch {
	case s.api != "" && s.holder != "":
		old, err := x.before.v.Subscription(x.tenant, s.api, s.holder)
		next := after.SubscriptionRule(x.tenant, s.api, s.holder)
		return next.IsBlock() || isLifted(old, next) || next.IsActive() && (!old.IsActive() || old.GetAsked() != nil), err
	case s.api != "":
		return x.isOnlyDisabled(s.api)
	case s.client != "":
		return after.Client(x.tenant, s.client).GetDisabled(), nil
	case s.manager != "":
		return x.before.v.KeyManager(x.tenant, s.manager) != nil && after.KeyManager(x.tenant, s.manager).GetDisabled(), nil
	case s.holder != "":
		_, id := subscription.ApplicationIn(s.holder)
		app, err := after.Application(x.tenant, id)
		return app.GetSuspended(), err
	}
	return false, nil
}

func (x *comparison) isOnlyDisabled(name string) (bool, error) {
	old, next, err := x.readBoth(name)
	if old == nil || next == nil || old.GetDisabled() && !next.GetDisabled() {
		return false, err
	}
	return isHarmless(asEnabled(old), asEnabled(next)), nil
}

// isLifted reports whether a subscription that was nothing but a block is gone, which is how such a block is lifted.
func isLifted(old, next *state.Subscription) bool {
	return old.IsBlock() && old.GetGranted() == nil && next == nil
}

// noteGrantee remembers the holder of a written client, application or subscription. A client that loses its last scope gets all those
// of its subscriptions, which the write does not say, so its holder does not count.
func (x *comparison) noteGrantee(s subject) error {
	note := func(holder string, isGranted bool) {
		wasGranted, isKnown := x.grantees[holder]
		x.grantees[holder] = isGranted && (wasGranted || !isKnown)
	}

	switch {
	case s.client != "":
		ref := state.ClientRef{Tenant: x.tenant, ID: s.client}
		row, err := x.after.v.Subscriber(ref)
		old, next := x.before.v.Client(x.tenant, s.client), x.after.v.Client(x.tenant, s.client)
		note(cmp.Or(row.GetHolder(), ref.Holder()), len(next.GetScopes()) > 0 || len(old.GetScopes()) == 0)
		return err
	case s.holder != "" && (s.api == "" || x.after.v.SubscriptionRule(x.tenant, s.api, s.holder).IsActive()):
		note(s.holder, true)
	case s.holder != "" && x.after.v.SubscriptionRule(x.tenant, s.api, s.holder) == nil:
		x.unsubscribed[[2]string{s.api, s.holder}] = true
	}
	return nil
}

// isGranted reports whether the writes have themselves given the holder the rights that it now has at an API.
func (x *comparison) isGranted(pair *apiPair, holder string) (bool, error) {
	old, next := x.before.v.SubscriptionRule(x.tenant, pair.name, holder), x.after.v.SubscriptionRule(x.tenant, pair.name, holder)
	if !old.IsActive() || !next.IsActive() || proto.Equal(old.GetGranted(), next.GetGranted()) {
		return x.grantees[holder] || next.IsActive() && !old.IsActive() || isLifted(old, next), nil
	}

	// A file grants a subscription without a list all scopes anew, and so names none that the API gets in the same run.
	if keepsAll(pair.after.scopes, pair.before.scopes) || x.writes.grantsNewScopes(x.tenant, pair.name) {
		return true, nil
	}
	stored, err := x.after.v.Subscription(x.tenant, pair.name, holder)
	return len(stored.GetGranted().GetScopes()) > 0 && !stored.GetGranted().GetUnnamed(), err
}

// isSwitchedOn reports whether a caller's refusal can only end by a write that says so, or that creates the API or the caller.
func isSwitchedOn(refusal string) bool {
	return slices.Contains([]string{
		apiDeleted, apiDisabled, managerDisabled, callerDeleted, callerDisabled, string(subscription.NoSandbox),
	}, refusal)
}

// asEnabled returns the API, which may be nil, as it would be if nobody had disabled it.
func asEnabled(api *state.API) *state.API {
	if !api.GetDisabled() {
		return api
	}
	enabled := proto.CloneOf(api)
	enabled.Disabled = false
	return enabled
}
