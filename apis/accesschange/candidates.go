package accesschange

import (
	"cmp"
	"errors"
	"maps"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
)

// unknownClient stands for the ID of any client at another key manager that Keyraft has no record of.
const unknownClient = "\x00"

// question says whom to compare at one API.
type question struct {
	holders map[string]bool
	isWhole bool // also all others who may call it, before or after
}

func (x *comparison) questionAbout(api string) *question {
	if x.questions[api] == nil {
		x.questions[api] = &question{holders: map[string]bool{}}
	}
	return x.questions[api]
}

// ask adds the questions that a written record raises.
func (x *comparison) ask(s subject) error {
	switch {
	case s.scope != "":
		x.askAboutScope(s.scope)
		return nil
	case s.manager != "":
		return x.askAboutManager(s.manager)
	}
	old, errOld := x.before.readAPI(s.api)
	next, errNext := x.after.readAPI(s.api)
	holders, err := []string{s.holder}, errors.Join(errOld, errNext)
	if s.holder == "" && err == nil {
		if proto.Equal(accessMembers(old), accessMembers(next)) {
			return nil
		}
		x.questionAbout(s.api).isWhole = true
		holders, err = x.listSubscribers(s.api)
	}
	// Every API with an audience must admit a caller, and a subscription gives a scope for every API that names it.
	related := map[string]bool{s.api: true}
	note := func(rule *state.AudienceRule) bool {
		related[rule.GetApi()] = true
		return true
	}
	for _, audience := range slices.Concat(old.AudiencesInForce(), next.AudiencesInForce()) {
		x.after.v.EachAudienceRule(x.tenant, audience, note)
	}
	sharesAudience := maps.Clone(related)
	for _, scope := range slices.Concat(old.SubscribableScopes(), next.SubscribableScopes()) {
		x.after.v.EachAPIWithScope(x.tenant, scope, note)
	}
	for api := range related {
		if s.holder == "" && sharesAudience[api] { // its callers need the written API's consent too
			x.questionAbout(api).isWhole = true
		}
		for _, holder := range holders {
			x.questionAbout(api).holders[holder] = true
		}
	}
	return err
}

// accessMembers returns the members of an API, which may be nil, that decide who may call it.
func accessMembers(a *state.API) *state.API {
	return &state.API{
		Name: a.GetName(), Kind: a.GetKind(), Disabled: a.GetDisabled(), Unconfirmed: a.GetUnconfirmed(),
		Audience: a.GetAudience(), Scopes: a.GetScopes(),
		EveryKeyManager: a.GetEveryKeyManager(), KeyManagers: a.GetKeyManagers(), KeysOff: a.GetKeysOff(),
		Subscription: a.GetSubscription(), Sandbox: a.GetSandbox(), Operations: a.GetOperations(),
		CopiedFrom: a.GetCopiedFrom(),
	}
}

func (x *comparison) askAboutScope(name string) {
	rulesOf := func(v *state.View) *state.Scope {
		s, _ := v.Scope(x.tenant, name)
		return &state.Scope{Name: s.GetName(), Roles: s.GetRoles(), Includes: s.GetIncludes(), AssignedOnly: s.GetAssignedOnly(), Api: s.GetApi()}
	}
	if proto.Equal(rulesOf(x.before.v), rulesOf(x.after.v)) {
		return
	}
	for _, v := range []*state.View{x.before.v, x.after.v} {
		for _, scope := range v.WithIncluded(x.tenant, []string{name}) {
			v.EachAPIWithScope(x.tenant, scope, func(rule *state.AudienceRule) bool {
				x.questionAbout(rule.GetApi()).isWhole = true
				return true
			})
		}
	}
}

func (x *comparison) askAboutManager(name string) error {
	old, _ := x.before.v.KeyManager(x.tenant, name)
	next, _ := x.after.v.KeyManager(x.tenant, name)
	ids := slices.DeleteFunc([]uint64{idOf(old), idOf(next)}, func(id uint64) bool { return x.before.managers[id] == x.after.managers[id] })
	for last := ""; len(ids) > 0; {
		page, err := x.after.v.ListAPIs(x.tenant, last, 100)
		if err != nil || len(page) == 0 {
			return err
		}
		for _, api := range page {
			if last = api.GetName(); slices.ContainsFunc(ids, api.Accepts) {
				x.questionAbout(last).isWhole = true
			}
		}
	}
	return nil
}

func (x *comparison) listSubscribers(api string) (holders []string, err error) {
	collect := func(s *state.Subscription) bool {
		holders = append(holders, s.GetHolder())
		return false
	}
	for _, v := range []*state.View{x.before.v, x.after.v} {
		if _, _, err := v.FindSubscriptions(x.tenant, api, "", state.Query{Limit: math.MaxInt}, collect); err != nil {
			return nil, err
		}
	}
	return holders, nil
}

// listHolders returns whom to compare at an API, sorted.
func (x *comparison) listHolders(pair *apiPair, q *question) ([]string, error) {
	holders := slices.Collect(maps.Keys(q.holders))
	if q.isWhole {
		subscribers, err := x.listSubscribers(pair.name)
		if admitsEverybody(pair.before.api) || admitsEverybody(pair.after.api) || len(pair.claimed) > 0 {
			err = errors.Join(err, x.readEverybody())
			holders = slices.AppendSeq(holders, maps.Keys(x.everybody))
		}
		if holders = append(holders, subscribers...); err != nil {
			return nil, err
		}
	}
	slices.Sort(holders)
	return slices.Compact(holders), nil
}

func admitsEverybody(api *state.API) bool { return api.IsOpen() && !api.IsOffline() }

// readEverybody fills x.everybody. No index says who calls an open API, or who names an audience.
func (x *comparison) readEverybody() error {
	if x.everybody != nil {
		return nil
	}
	v := x.after.v
	x.everybody = map[string][]caller{}
	clear(x.callers)
	rows, err := v.FindSubscribers(x.tenant, "", maxComparisons)
	holderOf := map[string]string{}
	for _, row := range rows {
		holderOf[row.GetName()] = row.GetHolder()
	}
	add := func(manager uint64, id string) {
		ref := state.ClientRef{Tenant: x.tenant, KeyManager: manager, ID: id}
		holder := cmp.Or(holderOf[ref.Holder()], ref.Holder())
		x.everybody[holder] = append(x.everybody[holder], caller{client: ref})
	}
	v.EachClient(x.tenant, func(c *state.Client) {
		if c.GetId() != oauth.PortalClient {
			add(0, c.GetId())
		}
	})
	for _, row := range rows {
		if manager, id := subscription.ClientIn(row.GetName()); manager != 0 {
			add(manager, id)
		}
	}
	for _, m := range slices.Concat(x.before.v.KeyManagers(x.tenant), v.KeyManagers(x.tenant)) {
		if idOf(m) != 0 {
			add(idOf(m), unknownClient)
		}
	}
	for q := (state.Query{Limit: 1000}); err == nil; {
		var keys []*state.APIKey
		keys, q.After, err = v.FindAPIKeys(x.tenant, "", "", q)
		for _, k := range keys {
			if holder := subscription.OfApplication("", k.GetApplication()); x.everybody[holder] == nil {
				x.everybody[holder] = []caller{}
			}
		}
		if q.After == "" {
			break
		}
	}
	return err
}

// caller is a client at any key manager, an API key, or a key that an application has yet to make.
type caller struct {
	client state.ClientRef // unless app is set

	app       *state.Application
	apiKey    *state.APIKey
	isSandbox bool
}

// callersAt returns the holder's clients and API keys. A subscriber that has none counts with the keys that it could make.
func (x *comparison) callersAt(pair *apiPair, holder string) (callers []caller, err error) {
	callers, isKnown := x.callers[holder]
	if !isKnown {
		if callers, err = x.readCallers(holder); err != nil {
			return nil, err
		}
		x.callers[holder] = callers
	}
	isUseful := func(c caller) bool { return c.apiKey == nil || c.apiKey.IsFor(pair.name) }
	if slices.ContainsFunc(callers, isUseful) || !x.isSubscribed(pair.name, holder) {
		return callers, nil
	}
	app, err := x.readApplication(holder)
	if app == nil {
		return nil, err
	}
	return []caller{{app: app}, {app: app, isSandbox: true}}, nil
}

// readApplication returns nil if the holder is no application, or if that is gone or suspended.
func (x *comparison) readApplication(holder string) (*state.Application, error) {
	sharedBy, id := subscription.ApplicationIn(holder)
	if id == "" {
		return nil, nil
	}
	app, err := x.after.v.Application(cmp.Or(sharedBy, x.tenant), id)
	if errors.Is(err, state.ErrNotFound) || app.GetSuspended() {
		return nil, nil
	}
	return app, err
}

func (x *comparison) readCallers(holder string) ([]caller, error) {
	callers := slices.Clone(x.everybody[holder])
	if manager, id := subscription.ClientIn(holder); id != "" && callers == nil {
		return []caller{{client: state.ClientRef{Tenant: x.tenant, KeyManager: manager, ID: id}}}, nil
	}
	app, err := x.readApplication(holder)
	if app == nil {
		return callers, err
	}
	if x.everybody == nil {
		keys, err := x.after.v.ApplicationKeys(app.GetTenant(), app.GetId())
		if err != nil {
			return nil, err
		}
		for _, k := range keys {
			if k.GetConsumerKey() != "" {
				callers = append(callers, caller{client: k.ClientIn(x.tenant)})
			}
		}
	}
	apiKeys, err := x.before.v.APIKeysOf(x.tenant, app.GetId()) // a write may have ended some
	for _, k := range apiKeys {
		if app.GetTenant() == x.tenant {
			callers = append(callers, caller{app: app, apiKey: k, isSandbox: k.GetSandbox()})
		}
	}
	return callers, err
}
