package applications

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
)

// maxAudiences limits the audiences that Keyraft gives one client, since each of its tokens has them all.
const maxAudiences = 100

// needs holds what a key's client must have at another server, so that its tokens pass at the APIs of its application.
type needs struct {
	audiences []string
	scopes    []string // empty if the key names its own
	offered   []string // all that the subscriptions give
	// unconfirmed names the APIs whose audiences and scopes are left out, because nobody has confirmed them for that server.
	unconfirmed []string
	isGlobal    bool // the key manager is, so only an operator can confirm them
}

// findNeeds returns the needs of the key k at m. A mapped client has none, because it is not Keyraft's to change.
func (s *Service) findNeeds(v *state.View, m *state.KeyManager, k *state.ApplicationKey) (n needs, err error) {
	if m == nil || k.GetKeyManagerId() == 0 || k.GetMapped() {
		return n, nil
	}
	return s.findGiven(v, m, k)
}

// findGiven returns what its application's subscriptions give the key k at m, which may be the built-in key manager.
func (s *Service) findGiven(v *state.View, m *state.KeyManager, k *state.ApplicationKey) (n needs, err error) {
	app, err := v.Application(k.GetTenant(), k.GetApplication())
	if err != nil {
		return n, err
	}
	if app == nil {
		return n, command.NotFound
	}

	n.isGlobal = m.GetGlobal()
	caller := policy.CallerOf(v, app.GetTenant(), app, k.GetKeyType() == Sandbox)
	apis, err := findSubscribedAPIs(v, app, m, caller)
	if err != nil {
		return n, err
	}
	holder, err := holderOf(v, app, policy.Key{Manager: m.GetId(), IsSandbox: caller.IsSandbox, ForUsers: isOnlyForUsers(k.GetGrantTypes())})
	if err != nil {
		return n, err
	}

	for _, api := range apis {
		given := holder.AppendScopesAt(nil, api.GetName())
		if api.AwaitsConfirmationFor(m) {
			n.unconfirmed = append(n.unconfirmed, api.GetName())
			// A change of the API must not lock out those who have what was confirmed earlier.
			n.offered = append(n.offered, intersect(k.GetPreparedScopes(), given)...)
			continue
		}
		n.offered = append(n.offered, given...)
		n.audiences = append(n.audiences, api.GetAudience()...)
	}

	n.audiences = sortedSet(n.audiences)
	n.offered = sortedSet(n.offered)
	n.audiences = n.audiences[:min(len(n.audiences), maxAudiences)]

	if !state.NarrowsKey(k.GetCheckedScopes()) {
		for _, name := range n.offered {
			if len(n.scopes) < maxScopeItems && s.mayHave(v, holder, app, m, name) {
				n.scopes = append(n.scopes, name)
			}
		}
	}
	return n, nil
}

// findSubscribedAPIs returns the APIs to which app has a subscription, and which admit the caller with a token of m.
func findSubscribedAPIs(v *state.View, app *state.Application, m *state.KeyManager, caller *policy.Caller) (apis []*state.API, err error) {
	tenant, all := app.GetTenant(), func(*state.Subscription) bool { return true }
	subscriptions, _, err := v.FindSubscriptions(tenant, "", app.HolderIn(tenant), state.Query{Limit: math.MaxInt}, all)
	if err != nil {
		return nil, err
	}
	for _, one := range subscriptions {
		api, err := v.API(tenant, one.GetApi())
		if err != nil {
			return nil, err
		}
		if api == nil {
			continue
		}

		err = caller.CheckAPI(api.GetName(), api.Rule())
		switch {
		case err == nil && !api.GetDisabled() && api.Accepts(m.GetId()):
			apis = append(apis, api)
		case err != nil && !isAPIRefusal(err):
			return nil, err
		}
	}
	return apis, nil
}

// mayHave reports whether a key at m gets a scope of its subscriptions: it has a role for it, and that server does not reserve it.
func (s *Service) mayHave(v *state.View, holder *policy.Holder, app *state.Application, m *state.KeyManager, name string) bool {
	vendor, _ := s.cfg.Registry.Vendor(m.GetType())
	owner := &Developer{Tenant: app.GetTenant(), Owner: app.GetOwner()}
	return !errors.Is(holder.CheckScope(name), policy.ErrNeedsRole) && checkPrivileges(v, owner, m, &vendor, []string{name}, nil) == nil
}

func isAPIRefusal(err error) bool {
	_, ok := errors.AsType[*policy.APIRefusal](err)
	return ok
}

func sortedSet(lists ...[]string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}

func intersect(list, others []string) []string { return subtract(list, subtract(list, others)) }

// Missing says what a key's client lacks at another server, so that an API of its application would refuse its tokens.
type Missing struct {
	Scopes, Audiences []string
	// UnconfirmedAPIs names the APIs whose audiences and scopes wait for an administrator.
	UnconfirmedAPIs []string
	Reason          string // says what to do; "" if nothing is missing
}

// missingIn returns those needs that k's client is not known to have.
func (n *needs) missingIn(k *state.ApplicationKey) Missing {
	m := Missing{
		Scopes: subtract(n.scopes, k.GetPreparedScopes()), Audiences: subtract(n.audiences, k.GetPreparedAudiences()),
		UnconfirmedAPIs: n.unconfirmed,
	}
	switch {
	case m.canBePrepared():
		m.Reason = cmp.Or(k.GetPrepareError(), "the key manager has not been told yet; prepare the key")
	case len(m.UnconfirmedAPIs) > 0 && n.isGlobal:
		m.Reason = "ask an operator to confirm the API's audiences and scopes for this global key manager"
	case len(m.UnconfirmedAPIs) > 0:
		m.Reason = "ask an administrator to confirm the API"
	}
	return m
}

func (m Missing) canBePrepared() bool { return len(m.Scopes)+len(m.Audiences) > 0 }
