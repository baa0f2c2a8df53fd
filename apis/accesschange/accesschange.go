// Package accesschange finds the applications and clients that lose or gain an API by a series of writes (ADR 42), and
// which of their effects need a yes. It also lists those that may call an API now.
//
// It asks package policy and the gateways' rules about the state before and after them. It knows what a caller could do, and not
// what it does, so where the effect of a setting cannot be worked out, it lists all who may be hit. Users are left out: a client
// counts with what any of its users could have.
package accesschange

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
)

const (
	maxListed = 20
	// maxComparisons bounds the work for a write that concerns many open APIs in a large tenant.
	maxComparisons             = 500_000
	maxComparisonsForDeveloper = 50_000
)

// The reasons for a loss, beside the values of subscription.Verdict.
const (
	apiDeleted         = "api_deleted"
	apiSunset          = "api_sunset"
	apiDisabled        = "api_disabled"
	managerDisabled    = "key_manager_disabled"
	managerRefused     = "key_manager_refused"
	apiKeysRefused     = "api_keys_refused"
	tokensRefused      = "tokens_refused"
	audienceChanged    = "audience_changed"
	audienceRestricted = "audience_restricted"
	audienceNeeded     = "audience_needed" // the caller can get the audience, but must now name it
	scopeNeeded        = "scope_needed"    // the caller can get the scope, but its tokens may lack it
	operationRefused   = "operation_refused"
	callerDeleted      = "caller_deleted"
	callerDisabled     = "caller_disabled"
	pathTaken          = "path_taken" // by another API, whose context or backend lies there
	hostTaken          = "host_taken" // it shares its context, and no longer answers on some host
	limitLowered       = "limit_lowered"
	keyForOtherAPIs    = "key_for_other_apis" // only in Report.CannotMove

	// With these, the caller may be hit by a changed setting.
	apiChanged     = "api_changed"
	managerChanged = "key_manager_changed"
	callerChanged  = "caller_changed"
	tenantChanged  = "tenant_changed"
)

// urgentReasons need no confirmation, since nothing must delay somebody who shuts a caller out.
var urgentReasons = []string{apiDisabled, managerDisabled, callerDisabled, string(subscription.IsBlocked)}

// Report is the result of Find, in the form of the admin API.
type Report struct {
	Loses List `json:"loses"`
	Gains List `json:"gains"`
	// ClearedDefaults lists those whose default audience goes with a deleted API. An entry that names nobody stands for the tenant.
	ClearedDefaults List `json:"cleared_defaults,omitzero"`
	// CannotMove lists the callers of an API that is being deprecated whom its newest version would refuse.
	CannotMove List `json:"cannot_move,omitzero"`
	// Confirmations lists all that needs a yes. The command line and the portal ask if, and only if, it has an entry.
	Confirmations     []Confirmation `json:"confirmations"`
	NeedsConfirmation bool           `json:"needs_confirmation"`
	Incomplete        bool           `json:"incomplete"` // there were too many callers to compare them all

	confirmed map[string]int // entries by reason
}

// List counts pairs of a caller and an API, and has the first of those that the reader may see.
type List struct {
	Count int     `json:"count"`
	Items []Entry `json:"items"`
}

// Entry names an API, and an application or a client that has none. With only a KeyManager, it stands for the clients of that
// server which Keyraft does not know.
type Entry struct {
	Tenant          string `json:"tenant,omitempty"` // unless it is the reader's
	API             string `json:"api"`
	APITitle        string `json:"api_title,omitempty"`
	OtherAPITitle   string `json:"other_api_title,omitempty"`
	Application     string `json:"application,omitempty"`
	ApplicationName string `json:"application_name,omitempty"`
	ClientID        string `json:"client_id,omitempty"`
	ClientName      string `json:"client_name,omitempty"`
	KeyManager      string `json:"key_manager,omitempty"`
	Anonymous       bool   `json:"anonymous,omitempty"` // it stands for all who call public operations without a credential
	change
}

// change says what a caller loses or gains. Without an operation or an audience, that is the whole API.
type change struct {
	Reason    string `json:"reason,omitempty"`    // only of a loss
	Operation string `json:"operation,omitempty"` // the first of those concerned
	Audience  string `json:"audience,omitempty"`
	OtherAPI  string `json:"other_api,omitempty"` // with pathTaken, and in Report.CannotMove
	Setting   string `json:"setting,omitempty"`   // the first of those that may hit the caller
	KeyType   string `json:"key_type,omitempty"`  // if the caller has keys of both types, and only those of one lose

	isUnlikely bool // such a change usually refuses no call, or it leaves enough time to move
}

// Reader is who gets the report. Unless she is an administrator, she sees only the subscribers of her own APIs, and the
// subscriptions of her own applications. The others are counted.
type Reader struct {
	Tenant  string
	Owner   string // in the form of Application.owner
	IsAdmin bool
}

// Find compares the states before and after the writes. It reads only the subscribers of the APIs concerned, unless one of these
// is open, or is the first or last to have an audience that other records name. It fails if the store cannot be read, or when ctx ends.
func Find(ctx context.Context, before, after *state.View, writes *Writes, reader Reader, now time.Time) (*Report, error) {
	report := &Report{
		Loses: List{Items: []Entry{}}, Gains: List{Items: []Entry{}}, Confirmations: []Confirmation{}, confirmed: map[string]int{},
	}
	written, budget := writes.byTenant(before, after), maxComparisons
	if !reader.IsAdmin {
		budget = maxComparisonsForDeveloper
	}

	for _, tenant := range slices.Sorted(maps.Keys(written)) {
		x := &comparison{
			ctx: ctx, tenant: tenant, reader: reader, report: report, budget: &budget, writes: writes,
			before: newSide(before, tenant, now.Unix()), after: newSide(after, tenant, now.Unix()),
			questions: map[string]*question{}, callers: map[string][]caller{}, lostReaches: map[state.ClientRef]lostReach{},
			grantees: map[string]bool{}, unsubscribed: map[[2]string]bool{}, tokenHolders: map[string]bool{},
		}
		if x.after.tenant == nil {
			continue
		}
		if err := x.run(written[tenant]); err != nil {
			return nil, err
		}
	}

	for _, c := range writes.listConfirmations() {
		if c.Tenant == reader.Tenant {
			c.Tenant = ""
		}
		report.confirm(c)
	}
	report.describeConfirmations()
	report.addTitles(before, after, reader.Tenant)
	return report, nil
}

var errTooMany = errors.New("too many comparisons")

// comparison is the work of Find for one tenant.
type comparison struct {
	ctx           context.Context
	tenant        string
	reader        Reader
	report        *Report
	writes        *Writes
	budget        *int
	before, after *side
	managerRisks  map[uint64]*change
	lostReaches   map[state.ClientRef]lostReach
	asksNothing   bool               // see onlyDecides
	grantees      map[string]bool    // see noteGrantee
	unsubscribed  map[[2]string]bool // the APIs and holders of the subscriptions that the writes delete by name
	tokenHolders  map[string]bool    // see noteTokenHolder

	questions map[string]*question // by API
	callers   map[string][]caller  // by holder
	everybody map[string][]caller  // the clients of all holders; nil until they are needed
	retiring  []string             // the APIs whose deprecation is announced, moved or repeated
	cleared   []string             // the audiences whose defaults are listed
	apis      []*state.API         // all that exist before the writes; nil until they are needed
}

func (x *comparison) run(written []subject) (err error) {
	if x.asksNothing, err = x.onlyDecides(written); err != nil {
		return err
	}

	if !x.report.Incomplete {
		err = x.compareCallers(written)
	}
	if errors.Is(err, errTooMany) || x.report.Incomplete {
		x.report.Incomplete = true
		if !x.asksNothing {
			x.report.confirm(Confirmation{Reason: tooManyCallers})
		}
	} else if err != nil {
		return err
	}
	return x.confirmRecords(written)
}

func (x *comparison) compareCallers(written []subject) error {
	x.managerRisks = findManagerRisks(x.before, x.after)
	for _, s := range written {
		if err := errors.Join(x.noteGrantee(s), x.ask(s)); err != nil {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(x.questions)) {
		if err := x.compareAPI(name, x.questions[name]); err != nil {
			return err
		}
	}

	for _, name := range slices.Sorted(slices.Values(x.retiring)) {
		if err := x.listStranded(name); err != nil {
			return err
		}
	}
	return nil
}

func (x *comparison) compareAPI(name string, q *question) error {
	pair, err := x.newPair(name)
	if err != nil {
		return err
	}
	pair.lostRoutes = listLostRoutes(pair.before, q.takeovers)
	holders, err := x.listHolders(pair, q)
	if err != nil {
		return err
	}

	for _, holder := range holders {
		if *x.budget--; *x.budget < 0 {
			return errTooMany
		}
		if err := x.ctx.Err(); err != nil {
			return err
		}
		if err := x.compareHolder(pair, holder); err != nil {
			return err
		}
	}

	if !q.isWhole {
		return nil
	}
	x.addLoss(pair, anonymous, pair.findAnonymousLoss())
	x.confirmOpenedRules(pair)
	return x.addClearedDefaults(pair)
}

func (x *comparison) addClearedDefaults(pair *apiPair) error {
	if pair.after.api != nil {
		return nil
	}

	list := &x.report.ClearedDefaults
	for _, audience := range pair.before.api.AudiencesInForce() {
		if x.after.v.HasAPIWith(x.tenant, audience) || slices.Contains(x.cleared, audience) {
			continue
		}
		x.cleared = append(x.cleared, audience)
		defaults, err := x.before.v.Rules(x.tenant).DefaultsOf([]string{audience}, maxComparisons)
		if err != nil {
			return err
		}

		if list.Items == nil && (defaults.Tenant || len(defaults.Applications)+len(defaults.Clients) > 0) {
			list.Items = []Entry{}
		}
		cleared := &change{Audience: audience}
		if defaults.Tenant {
			x.add(list, pair, wholeTenant, cleared)
		}
		for _, app := range defaults.Applications {
			x.add(list, pair, app.HolderIn(x.tenant), cleared)
		}
		for _, id := range defaults.Clients {
			x.add(list, pair, state.ClientRef{Tenant: x.tenant, ID: id}.Holder(), cleared)
		}
	}
	return nil
}

// compareHolder adds the first loss and the first gain among the holder's clients and API keys.
func (x *comparison) compareHolder(pair *apiPair, holder string) error {
	callers, err := x.callersAt(pair, holder)
	if err != nil {
		return err
	}

	isGranted, err := x.isGranted(pair, holder)
	if err != nil {
		return err
	}

	var lost, gained, opened *change
	had, loses := map[string]bool{}, map[string]bool{} // by key type
	for _, c := range callers {
		result, err := pair.compare(c)
		if err != nil {
			return err
		}
		x.noteTokenHolder(pair, holder, c)
		if result.had {
			had[c.keyType()] = true
		}
		if result.loss != nil {
			loses[c.keyType()] = true
		}
		lost = graver(lost, result.loss)
		gained = cmp.Or(gained, result.gain)
		if opened = cmp.Or(opened, result.byRules); !isGranted {
			opened = cmp.Or(opened, result.byAnything)
		}
	}

	if len(loses) == 1 && len(had) == 2 {
		lost = new(*lost)
		lost.KeyType = slices.Collect(maps.Keys(loses))[0]
	}
	if (lost == nil || lost.isUnlikely) && len(had) > 0 {
		lowered, err := pair.comparePlans(holder)
		if err != nil {
			return err
		}
		lost = graver(lost, lowered)
	}

	x.addLoss(pair, holder, lost)
	x.add(&x.report.Gains, pair, holder, cmp.Or(opened, gained))
	if opened != nil {
		x.confirmCaller(callersGain, pair, holder)
	}
	return nil
}

// addLoss counts a loss unless it is nil.
func (x *comparison) addLoss(pair *apiPair, holder string, lost *change) {
	x.add(&x.report.Loses, pair, holder, lost)
	if lost.needsConfirmation() && !x.unsubscribed[[2]string{pair.name, holder}] {
		x.confirmCaller(callersLose, pair, holder)
	}
}

func (x *comparison) confirmCaller(reason string, pair *apiPair, holder string) {
	c := Confirmation{Reason: reason, Kind: state.BinAPI, Count: 1}
	owner := cmp.Or(pair.after.api, pair.before.api).GetOwner()
	if x.maySee(pair, holder) || x.tenant == x.reader.Tenant && x.before.v.ActsAs(x.tenant, x.reader.Owner, owner) {
		c.Name = pair.name
	}
	x.confirm(c)
}

// graver returns the first of two losses, unless only the second needs a confirmation. Each may be nil.
func graver(first, second *change) *change {
	if !first.needsConfirmation() && second.needsConfirmation() {
		return second
	}
	return cmp.Or(first, second)
}

func (c *change) needsConfirmation() bool {
	return c != nil && c.Reason != "" && !c.isUnlikely && !slices.Contains(urgentReasons, c.Reason)
}

// add counts a change unless it is nil.
func (x *comparison) add(list *List, pair *apiPair, holder string, c *change) {
	if c == nil {
		return
	}

	list.Count++
	if len(list.Items) == maxListed || !x.maySee(pair, holder) {
		return
	}

	e := x.describe(holder)
	e.API = pair.name
	e.change = *c
	if x.tenant != x.reader.Tenant {
		e.Tenant = x.tenant
	}
	list.Items = append(list.Items, e)
}

// describe returns an entry that names the holder, whose application or key manager may have been deleted.
func (x *comparison) describe(holder string) Entry {
	if holder == anonymous || holder == wholeTenant {
		return Entry{Anonymous: holder == anonymous}
	}

	s := &state.Subscription{Tenant: x.tenant, Holder: holder}
	now, earlier := applications.DescribeSubscription(x.after.v, s), applications.DescribeSubscription(x.before.v, s)
	e := Entry{
		Application: now.Application, ApplicationName: cmp.Or(now.ApplicationName, earlier.ApplicationName), ClientID: now.ClientID,
		KeyManager: cmp.Or(now.KeyManager, earlier.KeyManager),
	}
	if e.ClientID == unknownClient {
		e.ClientID = ""
	}
	return e
}

func (x *comparison) maySee(pair *apiPair, holder string) bool {
	if x.reader.IsAdmin {
		return true
	}
	if x.tenant != x.reader.Tenant {
		return false
	}

	var owners []string
	subscribed := x.isSubscribed(pair.name, holder)
	if subscribed || holder == anonymous {
		owners = append(owners, cmp.Or(pair.after.api, pair.before.api).GetOwner())
	}
	knowsAPI := subscribed || pair.before.api.IsOpen()
	if sharedBy, id := subscription.ApplicationIn(holder); id != "" && sharedBy == "" && knowsAPI {
		app, _ := x.before.v.Application(x.tenant, id) // without it, she sees less
		owners = append(owners, app.GetOwner())
		for _, group := range app.GetGroups() {
			owners = append(owners, state.GroupOwner+group)
		}
	}
	return slices.ContainsFunc(owners, func(owner string) bool { return x.before.v.ActsAs(x.tenant, x.reader.Owner, owner) })
}

// isSubscribed reports whether the holder has a subscription in any state, before or after the writes.
func (x *comparison) isSubscribed(api, holder string) bool {
	return cmp.Or(x.before.v.SubscriptionRule(x.tenant, api, holder), x.after.v.SubscriptionRule(x.tenant, api, holder)) != nil
}
