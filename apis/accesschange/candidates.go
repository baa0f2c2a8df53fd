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

// These stand in the place of a holder.
const (
	anonymous   = ""       // those who call without a credential
	wholeTenant = "tenant" // all who have no default audience of their own
)

// question says whom to compare at one API.
type question struct {
	holders   map[string]bool
	isWhole   bool // also all others who may call it, before or after
	takeovers []takeover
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
	case s.provider != "", s.issuer != "", s.webhook != "":
		return nil
	case s.scope != "":
		x.askAboutScope(s.scope)
		return nil
	case s.manager != "":
		return x.askAboutManager(s.manager)
	case s.plan != "":
		return x.askAboutPlan(s.plan)
	case s.client != "":
		return x.askAboutClient(s.client)
	case s.api == "" && s.holder != "":
		return x.askAboutHolder(s.holder)
	case s.api == "":
		return x.askAboutTenant(s)
	}

	old, next, err := x.readBoth(s.api)
	if err != nil {
		return err
	}

	holders := []string{s.holder}
	if s.holder == "" {
		if announcesRetirement(old, next) {
			x.retiring = append(x.retiring, s.api)
		}
		if (old == nil) == (next == nil) && isHarmless(old, next) {
			return nil
		}
		err = errors.Join(x.askAboutRoute(old, next), x.confirmSharedBackend(old, next), x.confirmReopenedByVersion(old, next))
		if err != nil {
			return err
		}

		x.questionAbout(s.api).isWhole = true
		if holders, err = x.listSubscribers(s.api); err != nil {
			return err
		}
	}

	// A subscription gives a scope for every API that names it.
	related := map[string]bool{s.api: true}
	note := func(rule *state.AudienceRule) bool {
		related[rule.GetApi()] = true
		return true
	}
	for _, scope := range slices.Concat(old.SubscribableScopes(), next.SubscribableScopes()) {
		x.after.v.EachAPIWithScope(x.tenant, scope, note)
	}

	for api := range related {
		for _, holder := range holders {
			x.questionAbout(api).holders[holder] = true
		}
	}
	return x.askAboutReach(next, holders, s.holder == "")
}

// readBoth returns an API before and after the writes. Each may be nil.
func (x *comparison) readBoth(name string) (old, next *state.API, err error) {
	old, errOld := x.before.readAPI(name)
	next, errNext := x.after.readAPI(name)
	return old, next, errors.Join(errOld, errNext)
}

func (x *comparison) askAboutScope(name string) {
	rulesOf := func(v *state.View) *state.Scope {
		s := v.Scope(x.tenant, name)
		return &state.Scope{
			Name: s.GetName(), Roles: s.GetRoles(), Includes: s.GetIncludes(), AssignedOnly: s.GetAssignedOnly(), Api: s.GetApi(),
		}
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
	old := x.before.v.KeyManager(x.tenant, name)
	next := x.after.v.KeyManager(x.tenant, name)
	ids := []uint64{idOf(old), idOf(next)}

	if findManagerRisk(old, next) == nil {
		ids = slices.DeleteFunc(ids, func(id uint64) bool { return x.before.managers[id] == x.after.managers[id] })
	}
	if len(ids) == 0 {
		return nil
	}
	return x.eachAPI(func(api *state.API) {
		if slices.ContainsFunc(ids, api.Accepts) {
			x.questionAbout(api.GetName()).isWhole = true
		}
	})
}

// askAboutPlan asks nothing unless a limit gets lower, since no plan gives anybody an API.
func (x *comparison) askAboutPlan(name string) error {
	old, errOld := x.before.v.Plan(x.tenant, name)
	next, errNext := x.after.v.Plan(x.tenant, name)
	if err := errors.Join(errOld, errNext); err != nil || !lowersLimit(old, next) {
		return err
	}

	apis, err := x.after.v.APIsOffering(x.tenant, name)
	for _, api := range apis {
		x.questionAbout(api).isWhole = true
	}
	return err
}

// askAboutClient asks nothing about a new client, which has nothing to lose.
func (x *comparison) askAboutClient(id string) error {
	if x.before.v.Client(x.tenant, id) == nil {
		return nil
	}

	ref := state.ClientRef{Tenant: x.tenant, ID: id}
	row, err := x.before.v.Subscriber(ref)
	if err != nil {
		return err
	}
	return x.askAboutHolder(cmp.Or(row.GetHolder(), ref.Holder()))
}

// askAboutHolder asks about each API that an application or a client could call so far.
func (x *comparison) askAboutHolder(holder string) error {
	x.before.v.EachSubscriptionRule(x.tenant, holder, func(s *state.Subscription) {
		x.questionAbout(s.GetApi()).holders[holder] = true
	})

	callers, err := x.callersOf(holder)
	if err != nil || !slices.ContainsFunc(callers, func(c caller) bool { return x.before.findAbsence(c) == "" }) {
		return err
	}
	return x.eachAPI(func(api *state.API) {
		if admitsEverybody(api) {
			x.questionAbout(api.GetName()).holders[holder] = true
		}
	})
}

// askAboutTenant asks about everybody if a role, a group or the tenant's settings may have taken something away.
func (x *comparison) askAboutTenant(s subject) error {
	switch {
	case s.role != "":
	case s.group != "":
		old := x.before.v.Group(x.tenant, s.group)
		next := x.after.v.Group(x.tenant, s.group)
		if old == nil || next != nil && keepsAll(old.GetRoles(), next.GetRoles()) {
			return nil
		}
	default:
		if len(listChangedFields(x.before.tenant.GetSettings(), x.after.tenant.GetSettings(), state.Impact_COMPARED)) == 0 {
			return nil
		}
	}
	return x.eachAPI(func(api *state.API) { x.questionAbout(api.GetName()).isWhole = true })
}

// eachAPI calls fn for the APIs that exist before the writes.
func (x *comparison) eachAPI(fn func(*state.API)) (err error) {
	if x.apis == nil {
		if x.apis, err = x.before.v.ListAPIs(x.tenant, "", math.MaxInt32); err != nil {
			return err
		}
	}

	for _, api := range x.apis {
		fn(api)
	}
	return nil
}

func (x *comparison) listSubscribers(api string) (holders []string, err error) {
	collect := func(s *state.Subscription) bool {
		holders = append(holders, s.GetHolder())
		return false
	}
	for _, v := range slices.Compact([]*state.View{x.before.v, x.after.v}) {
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
		isNamed, errNamed := x.isAnyAudienceNamed(pair.claimed)
		if admitsEverybody(pair.before.api) || admitsEverybody(pair.after.api) || isNamed {
			err = errors.Join(err, x.readEverybody())
			holders = slices.AppendSeq(holders, maps.Keys(x.everybody))
		}
		if err := errors.Join(err, errNamed); err != nil {
			return nil, err
		}
		holders = append(holders, subscribers...)
	}
	slices.Sort(holders)
	return slices.Compact(holders), nil
}

// isAnyAudienceNamed reports whether a client may have one of the audiences without an API, before or after the writes.
func (x *comparison) isAnyAudienceNamed(audiences []string) (bool, error) {
	for _, audience := range audiences {
		for _, v := range []*state.View{x.before.v, x.after.v} {
			if isNamed, err := v.Rules(x.tenant).NamesAudience(oauth.NormalizeAudience(audience)); isNamed || err != nil {
				return isNamed, err
			}
		}
	}
	return false, nil
}

func admitsEverybody(api *state.API) bool { return api.IsOpen() && !api.IsOffline() }

// readEverybody fills x.everybody. No index says who calls an open API.
func (x *comparison) readEverybody() error {
	if x.everybody != nil {
		return nil
	}
	x.everybody = map[string][]caller{}
	clear(x.callers)

	known := map[state.ClientRef]bool{}
	for _, v := range slices.Compact([]*state.View{x.after.v, x.before.v}) {
		if err := x.addClients(v, known); err != nil {
			return err
		}
	}

	for q := (state.Query{Limit: 1000}); ; {
		keys, next, err := x.before.v.FindAPIKeys(x.tenant, "", "", q)
		for _, k := range keys {
			if holder := subscription.OfApplication("", k.GetApplication()); x.everybody[holder] == nil {
				x.everybody[holder] = []caller{}
			}
		}
		if err != nil || next == "" {
			return err
		}
		q.After = next
	}
}

// addClients adds the clients at all key managers to x.everybody, unless they are known.
func (x *comparison) addClients(v *state.View, known map[state.ClientRef]bool) error {
	rows, err := v.FindSubscribers(x.tenant, "", maxComparisons)
	if err != nil {
		return err
	}
	rowOf := map[string]*state.Subscriber{}
	for _, row := range rows {
		rowOf[row.GetName()] = row
	}

	add := func(manager uint64, id string) {
		ref := state.ClientRef{Tenant: x.tenant, KeyManager: manager, ID: id}
		if known[ref] {
			return
		}
		known[ref] = true
		row := rowOf[ref.Holder()]
		holder := cmp.Or(row.GetHolder(), ref.Holder())
		x.everybody[holder] = append(x.everybody[holder], caller{client: ref, isSandbox: row.GetSandbox()})
	}

	v.EachClient(x.tenant, func(c *state.Client) {
		if !oauth.IsOwnClient(c.GetId()) {
			add(0, c.GetId())
		}
	})
	for _, row := range rows {
		if manager, id := subscription.ClientIn(row.GetName()); manager != 0 {
			add(manager, id)
		}
	}
	for _, m := range v.KeyManagers(x.tenant) {
		if idOf(m) != 0 {
			add(idOf(m), unknownClient)
		}
	}
	return nil
}

// caller is a client at any key manager, an API key, a key that an application has yet to make, or anybody without a credential.
type caller struct {
	client state.ClientRef // unless app or anonymous is set

	app       *state.Application
	apiKey    *state.APIKey
	isSandbox bool
	anonymous bool
}

func (c caller) keyType() string {
	if c.isSandbox {
		return subscription.Sandbox
	}
	return subscription.Production
}

// callersAt returns the holder's clients and API keys. A subscriber that has none counts with the keys that it could make.
func (x *comparison) callersAt(pair *apiPair, holder string) ([]caller, error) {
	callers, err := x.callersOf(holder)
	if err != nil {
		return nil, err
	}

	useful := func(c caller) bool { return c.apiKey == nil || c.apiKey.IsFor(pair.name) }
	if slices.ContainsFunc(callers, useful) || !x.isSubscribed(pair.name, holder) {
		return callers, nil
	}

	app, err := x.readApplication(holder)
	if app == nil {
		return nil, err
	}
	return []caller{{app: app}, {app: app, isSandbox: true}}, nil
}

// readApplication returns nil if the holder is no application, or if that exists neither before nor after the writes.
func (x *comparison) readApplication(holder string) (*state.Application, error) {
	sharedBy, id := subscription.ApplicationIn(holder)
	if id == "" {
		return nil, nil
	}

	for _, v := range []*state.View{x.after.v, x.before.v} {
		if app, err := v.Application(cmp.Or(sharedBy, x.tenant), id); app != nil || err != nil {
			return app, err
		}
	}
	return nil, nil
}

// callersOf returns the clients and API keys that the holder has before or after the writes.
func (x *comparison) callersOf(holder string) ([]caller, error) {
	if callers, ok := x.callers[holder]; ok {
		return callers, nil
	}

	callers, err := x.readCallers(holder)
	x.callers[holder] = callers
	return callers, err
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

	for _, v := range slices.Compact([]*state.View{x.after.v, x.before.v}) {
		keys, err := v.ApplicationKeys(app.GetTenant(), app.GetId())
		if err != nil {
			return nil, err
		}
		for _, k := range keys {
			c := caller{client: k.ClientIn(x.tenant), isSandbox: k.GetKeyType() == subscription.Sandbox}
			if k.GetConsumerKey() != "" && !slices.Contains(callers, c) {
				callers = append(callers, c)
			}
		}
	}
	if app.GetTenant() != x.tenant {
		return callers, nil
	}

	assigned, err := x.before.v.ClientsAssignedTo(x.tenant, app.GetId())
	if err != nil {
		return nil, err
	}
	for _, id := range assigned {
		ref := state.ClientRef{Tenant: x.tenant, ID: id}
		if !slices.ContainsFunc(callers, func(c caller) bool { return c.client == ref }) {
			callers = append(callers, caller{client: ref})
		}
	}

	apiKeys, err := x.before.v.APIKeysOf(x.tenant, app.GetId()) // a write may have ended some
	for _, k := range apiKeys {
		callers = append(callers, caller{app: app, apiKey: k, isSandbox: k.GetSandbox()})
	}
	return callers, err
}
