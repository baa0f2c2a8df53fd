package authz

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
)

// An API developer owns APIs, and with them their scopes. She can change those, and decide who calls her APIs. Nothing that she writes may
// change who can call another API (ADR 25).

func forbid(format string, args ...any) error {
	return oauth.Code("forbidden").Withf(format+"; ask an administrator", args...).WithStatus(http.StatusForbidden)
}

// checkAPIDeveloper returns an error unless the API developer owner may run c. isCovered is false for the commands that
// concern no API or scope, to which the general rules apply.
func checkAPIDeveloper(v *state.View, tenant, owner string, c command.Command) (isCovered bool, err error) {
	d := apiDeveloper{v: v, tenant: tenant, owner: owner}
	switch c := c.(type) {
	case *command.PutAPI:
		return true, d.checkAPI(c)
	case *command.DeleteAPI:
		return true, d.checkOwnsAPI(c.GetTenant(), c.GetName())
	case *command.Undelete:
		return c.GetRecordKind() == state.BinAPI, d.checkUndeletion(c)
	case *command.Purge: // see checkBin
		return c.GetRecordKind() == state.BinAPI, nil
	case *command.PutSubscription:
		return true, d.checkSubscription(c.GetSubscription())
	case *command.ResetCount:
		return true, d.checkOwnsAPI(c.GetTenant(), c.GetApi())
	case *command.DeleteSubscription:
		return !c.GetBySubscriber(), d.checkOwnsAPI(c.GetTenant(), c.GetApi())
	case *command.PutScope:
		return true, d.checkScope(c.GetScope())
	case *command.DeleteScope:
		return true, d.checkScopeDeletion(c.GetTenant(), c.GetName())
	case *command.PutOwnership:
		tenant, record := c.GetOwnership().GetTenant(), c.GetOwnership().GetName()
		covered, err := d.checkOwnership(tenant, record)
		if err != nil {
			return covered, err
		}
		return covered, d.checkObjectExists(tenant, record)
	case *command.DeleteOwnership:
		return d.checkOwnership(c.GetTenant(), c.GetName())
	}
	return false, nil
}

type apiDeveloper struct {
	v      *state.View
	tenant string
	owner  string
	since  uint64 // checkNeighbours passes over the APIs that were last written before this Raft index
}

func (d apiDeveloper) owns(record interface{ GetOwner() string }) bool {
	return d.v.ActsAs(d.tenant, d.owner, record.GetOwner())
}

// findAPI returns nil if there is none.
func (d apiDeveloper) findAPI(tenant, name string) (*state.API, error) {
	return d.v.API(tenant, name)
}

// checkOwnsAPI leaves it to the command to refuse an API that does not exist.
func (d apiDeveloper) checkOwnsAPI(tenant, name string) error {
	api, err := d.findAPI(tenant, name)
	if api != nil && !d.owns(api) {
		return forbid("the API %.100s is not yours", name)
	}
	return err
}

// checkSubscription allows her decisions at her API, except that she gives a partner nothing there until it is opened to partners.
func (d apiDeveloper) checkSubscription(next *state.Subscription) error {
	tenant := next.GetTenant()
	if err := d.checkOwnsAPI(tenant, next.GetApi()); err != nil {
		return err
	}
	api, err := d.findAPI(tenant, next.GetApi())
	if err != nil || api == nil || api.IsOpenToPartners() {
		return err
	}

	home, id := subscription.ApplicationIn(next.GetHolder())
	if id == "" {
		return nil
	}
	_, owner, err := d.v.ApplicationAndOwner(cmp.Or(home, tenant), id)
	if err != nil || !d.v.IsPartner(owner) {
		return err
	}

	old, err := d.v.Subscription(tenant, next.GetApi(), next.GetHolder())
	if err != nil || old.GetGranted().Covers(api, next.GetGranted()) {
		return err
	}
	return forbid("the application belongs to a partner, and the API %.100s is not opened to partners", api.GetName())
}

// checkOwnsScope leaves it to the command to refuse a scope that does not exist.
func (d apiDeveloper) checkOwnsScope(tenant, name string) error {
	if scope := d.v.Scope(tenant, name); scope != nil {
		return d.checkManages(scope)
	}
	return nil
}

// checkManages allows a scope of her API. A new one may have a free name there, because an API can name only a scope that exists.
func (d apiDeveloper) checkManages(scope *state.Scope) error {
	if scope.GetApi() == "" {
		return forbid("the scope %.100s is not yours: one that names no api is shared", scope.GetName())
	}

	owner, exists, err := d.v.OwnerOfAPI(scope.GetTenant(), scope.GetApi())
	if err != nil {
		return err
	}
	free := !exists && d.v.Scope(scope.GetTenant(), scope.GetName()) == nil
	if !free && !d.v.ActsAs(d.tenant, d.owner, owner) {
		return forbid("the scope %.100s is not yours: it belongs to the API %.100s", scope.GetName(), scope.GetApi())
	}
	return nil
}

func (d apiDeveloper) checkScopeDeletion(tenant, name string) error {
	if err := d.checkOwnsScope(tenant, name); err != nil {
		return err
	}
	return d.checkGuardsNoOtherAPI(tenant, name)
}

// checkOwnership covers the records by which "keyraft apply --prune" deletes an object.
func (d apiDeveloper) checkOwnership(tenant, record string) (isCovered bool, err error) {
	switch kind, name, _ := strings.Cut(record, "/"); kind {
	case "API":
		return true, d.checkOwnsAPI(tenant, name)
	case "Scope":
		return true, d.checkOwnsScope(tenant, name)
	case "Subscription":
		return true, d.checkOwnsAPI(tenant, SubscribedAPI(name))
	}
	return false, nil
}

// checkObjectExists refuses an ownership record for a missing API or scope, which somebody else may create later.
func (d apiDeveloper) checkObjectExists(tenant, record string) error {
	kind, name, _ := strings.Cut(record, "/")
	if kind == "Subscription" {
		name = SubscribedAPI(name)
	}
	api, err := d.findAPI(tenant, name)
	exists := api != nil
	if kind == "Scope" {
		exists = d.v.Scope(tenant, name) != nil
	}
	if err != nil || exists {
		return err
	}
	return forbid("there is no %.100s, so it is not yours", name)
}

// SubscribedAPI returns the API in the name that "keyraft apply" gives a subscription. It is the first segment, escaped as
// in a URL's path.
func SubscribedAPI(name string) string {
	segment, _, _ := strings.Cut(name, "/")
	api, _ := url.PathUnescape(segment)
	return api
}

// checkScope allows a scope that only guards operations: it brings no claim, audience or other scope.
func (d apiDeveloper) checkScope(next *state.Scope) error {
	tenant, name := next.GetTenant(), next.GetName()
	old := d.v.Scope(tenant, name)
	if err := d.checkManages(cmp.Or(old, next)); err != nil {
		return err
	}
	if old != nil && old.GetApi() != next.GetApi() {
		if err := d.checkScopeMove(old, next.GetApi()); err != nil {
			return err
		}
	}

	decidesAccess := old == nil
	for _, f := range changedFields(old, next) {
		field := f.Name()
		if field == "roles" || field == "assigned_only" || field == "api" {
			decidesAccess = true
		} else if state.ClassOf(f).Effect != state.Effect_DESCRIBE {
			return forbid("an API developer cannot set %s of a scope", field)
		}
	}
	if !decidesAccess {
		return nil
	}

	t := d.v.Tenant(tenant)
	reserved := oauth.IsBuiltInScope(name) || d.v.MatchesScopePattern(t, name) || strings.HasPrefix(name, oauth.OwnScopes)
	if old == nil && (reserved || d.v.Rules(tenant).GivesClaims(name)) {
		return forbid("the scope %.100s cannot be yours", name)
	}

	if err := d.checkNotLeftOver(tenant, name); err != nil {
		return err
	}
	for _, included := range d.v.WithIncluded(tenant, old.GetIncludes()) {
		if err := d.checkOwnsScope(tenant, included); err != nil {
			return err
		}
	}
	return d.checkGuardsNoOtherAPI(tenant, name)
}

// checkScopeMove lets her scope pass to a confirmed API with the same owner. Its owner decides which APIs may name a scope, so such a
// move gives nobody anything.
func (d apiDeveloper) checkScopeMove(scope *state.Scope, to string) error {
	owner, _, err := d.v.OwnerOfAPI(scope.GetTenant(), scope.GetApi())
	if err != nil {
		return err
	}
	api, err := d.findAPI(scope.GetTenant(), to)
	if err != nil {
		return err
	}

	if api == nil || api.GetUnconfirmed() || api.GetRestored() || api.GetOwner() != owner {
		return forbid("the scope %.100s belongs to the API %.100s, and you can move it only to a confirmed API with the same owner",
			scope.GetName(), scope.GetApi())
	}
	return nil
}

// checkNotLeftOver refuses another's deleted scope, if its former clients would get it back.
func (d apiDeveloper) checkNotLeftOver(tenant, name string) error {
	deletion, err := d.v.Deletion(tenant, state.RefScope, name)
	if err != nil || d.owns(deletion) {
		return err
	}
	isLeftOver, err := d.v.Rules(tenant).IsLeftOver(state.Ref{Kind: state.RefScope, Name: name})
	if isLeftOver {
		return forbid("the scope %.100s was not yours when it was deleted, and its former clients would get it back", name)
	}
	return err
}

// checkGuardsNoOtherAPI refuses a scope that another's API names, or that includes such a scope.
func (d apiDeveloper) checkGuardsNoOtherAPI(tenant, name string) error {
	given := d.v.WithIncluded(tenant, []string{name})
	like := &state.API{Tenant: tenant, Scopes: given}
	return d.eachOtherAPI(like, func(other *state.API, which string) error { // it may name the scope of another key manager
		if at := slices.IndexFunc(given, func(scope string) bool { return slices.Contains(other.AllScopes(), scope) }); at >= 0 {
			return forbid("the scope %.100s is used by %s, which is not yours", given[at], which)
		}
		return nil
	})
}

func (d apiDeveloper) checkAPI(c *command.PutAPI) error {
	next := c.GetApi()
	tenant := next.GetTenant()
	old, err := d.findAPI(tenant, next.GetName())
	if err != nil {
		return err
	}

	drafted := old.AsWritten()
	newOwner := old == nil || next.GetOwner() != old.GetOwner() && next.GetOwner() != drafted.GetOwner()
	switch {
	case old != nil && !d.owns(old):
		return forbid("the API %.100s is not yours", next.GetName())
	case old.GetRestored(): // its audience, path and scopes may have become another's meanwhile
		return forbid("the API %.100s has come back from a backup, and nobody has checked it yet", next.GetName())
	case newOwner && !d.owns(next):
		return forbid("you can give an API only to a group of yours")
	case c.GetConfirm() || len(c.GetConfirmFor()) > 0:
		return forbid("you cannot confirm an API")
	case old.GetDisabledByAdmin() && !next.GetDisabled():
		return forbid("an administrator has disabled the API %.100s, so you cannot enable it", next.GetName())
	case len(c.GetNewRoles()) > 0:
		return forbid("the role %.100s does not exist, and you cannot create it", c.GetNewRoles()[0])
	}

	if earlier := next.GetSucceeds(); earlier != "" && earlier != old.GetSucceeds() && earlier != drafted.GetSucceeds() {
		if err := d.checkOwnsAPI(tenant, earlier); err != nil {
			return err
		}
	}
	if newOwner {
		if err := d.checkNewOwner(old, next); err != nil {
			return err
		}
	}
	for _, scope := range c.GetNewScopes() {
		scope = proto.CloneOf(scope)
		scope.Tenant = tenant // as the state machine stores it
		scope.Api = next.GetName()
		if err := d.checkScope(scope); err != nil {
			return err
		}
	}

	// What her draft has already was checked when she wrote it, and must not keep her from a free change such as disabling.
	if old.GetDraft() != nil && d.checkNewNames(drafted, c) == nil {
		return nil
	}
	return d.checkNewNames(old, c)
}

// checkNewOwner checks that next can go to its owner. old may be nil. A change of an unconfirmed API is stored at once, so it must
// not take a confirmed one along.
func (d apiDeveloper) checkNewOwner(old, next *state.API) error {
	if err := d.checkRoom(next.GetTenant(), next.GetOwner()); err != nil || !old.GetUnconfirmed() {
		return err
	}

	moving, err := d.v.Rules(next.GetTenant()).APIsMovingWith(next)
	if err != nil {
		return err
	}
	for _, other := range moving {
		if !other.GetUnconfirmed() && other.GetOwner() == old.GetOwner() {
			return forbid("the API %.100s would get the new owner too, so change the owner there", other.GetName())
		}
	}
	return nil
}

// checkNewNames checks the scopes, the audiences and the context that the API of c has beyond old, which may be nil.
func (d apiDeveloper) checkNewNames(old *state.API, c *command.PutAPI) error {
	next := c.GetApi()
	if err := d.checkNamedScopes(old, next, c.GetNewScopes()); err != nil {
		return err
	}
	if err := d.checkAudiences(old, next); err != nil {
		return err
	}
	if err := d.checkNeighbours(old, next); err != nil {
		return err
	}
	return d.checkInheritedScopes(old, next)
}

func (d apiDeveloper) checkNamedScopes(old, next *state.API, created []*state.Scope) error {
	err := policy.CheckAPIScopes(d.v, old, next, created, false)
	if refusal, ok := errors.AsType[*policy.OthersScopeError](err); ok {
		return oauth.Code("forbidden").Withf("%s", refusal).WithStatus(http.StatusForbidden)
	}
	return err
}

// checkInheritedScopes refuses a new API whose name would give her scopes that are not hers.
func (d apiDeveloper) checkInheritedScopes(old, next *state.API) error {
	if old != nil {
		return nil
	}
	for _, scope := range d.v.Scopes(next.GetTenant()) {
		if scope.GetApi() == next.GetName() {
			return d.checkManages(scope)
		}
	}
	return nil
}

// checkUndeletion refuses an API whose audience, context or scope has become another's since its deletion.
func (d apiDeveloper) checkUndeletion(c *command.Undelete) error {
	e, err := d.v.BinEntryOf(c.GetTenant(), state.BinAPI, c.GetId(), c.GetExpect())
	if e == nil {
		return err
	}

	d.since = e.GetGeneration()
	unchanged := &state.API{Scopes: slices.DeleteFunc(e.GetApi().AllScopes(), func(name string) bool {
		scope := d.v.Scope(c.GetTenant(), name)
		return scope.GetGeneration() > d.since
	})}

	if err := d.checkRoom(c.GetTenant(), e.GetOwner()); err != nil {
		return err
	}
	if err := d.checkNamedScopes(unchanged, e.GetApi(), nil); err != nil {
		return err
	}
	return d.checkNeighbours(nil, e.GetApi())
}

// checkAudiences refuses a new audience that stands for something else, which the API would open or close.
func (d apiDeveloper) checkAudiences(old, next *state.API) error {
	for _, audience := range next.GetNormalAudience() {
		if slices.Contains(old.GetNormalAudience(), audience) || d.v.HasAPIWith(next.GetTenant(), audience) { // see checkNeighbours
			continue
		}
		isNamed, err := d.v.Rules(next.GetTenant()).NamesAudience(audience)
		if d.v.Client(next.GetTenant(), audience) != nil || isNamed {
			return forbid("the audience %.200s is already in use", audience)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkNeighbours refuses an audience or a context by which the API would get another's tokens or requests.
func (d apiDeveloper) checkNeighbours(old, next *state.API) error {
	moved := next.GetContext() != "" && (old.GetContext() == "" || old.ExpandedContext() != next.ExpandedContext())
	rehosted := next.GetContext() != "" && !slices.Equal(old.Hosts(), next.Hosts())
	path := foldPath(next)

	check := func(other *state.API, which string) error {
		if other.GetGeneration() < d.since {
			return nil
		}
		for _, audience := range other.GetNormalAudience() {
			if slices.Contains(next.GetNormalAudience(), audience) && !slices.Contains(old.GetNormalAudience(), audience) {
				return forbid("the audience %.200s belongs to %s, which is not yours", audience, which)
			}
		}
		if old == nil && strings.EqualFold(other.GetName(), next.GetName()) { // proxies take the name from a path
			return forbid("the name is too close to that of %s, which is not yours", which)
		}

		otherPath := foldPath(other)
		overlaps := strings.HasPrefix(path, otherPath) || strings.HasPrefix(otherPath, path)
		switch {
		case other.GetContext() == "" || !overlaps:
		case path == otherPath && haveHostsOfTheirOwn(next, other):
		case moved, rehosted && path == otherPath:
			return forbid("the context overlaps with that of %s, which is not yours", which)
		}
		return nil
	}

	checkLeft := func(api *state.API) error {
		if !d.owns(api) && api.GetName() != next.GetName() {
			return check(api, fmt.Sprintf("an earlier version of the API %.100s", api.GetName()))
		}
		return nil
	}

	like := &state.API{
		Tenant: next.GetTenant(), Name: next.GetName(), NormalAudience: next.GetNormalAudience(),
		Context: next.GetContext(), Version: next.GetVersion(),
	}
	if err := d.eachOtherAPI(like, check); err != nil {
		return err
	}
	return d.v.EachDeletedAPINear(next.GetTenant(), state.LeftByAPI, like, checkLeft)
}

// haveHostsOfTheirOwn reports whether both APIs name hosts, and none that the other has on any port.
func haveHostsOfTheirOwn(a, b *state.API) bool {
	for _, one := range a.Hosts() {
		if slices.ContainsFunc(b.Hosts(), func(other string) bool { return oauth.WithoutPort(one) == oauth.WithoutPort(other) }) {
			return false
		}
	}
	return len(a.Hosts()) > 0 && len(b.Hosts()) > 0
}

// foldPath returns an API's context as the most lenient backend reads it, with a slash at the end.
func foldPath(api *state.API) string {
	path := api.ExpandedContext()
	if decoded, err := url.PathUnescape(path); err == nil {
		path = decoded
	}
	return strings.ToLower(strings.ToUpper(path)) + "/" // some compare capitals, in which ı is I
}

// eachOtherAPI calls check with each API near like that is not hers, and with the words for it. Deleted ones count, because their
// services and proxies may still run, and they may come back. So do her own from a backup, until an administrator has checked them.
func (d apiDeveloper) eachOtherAPI(like *state.API, check func(api *state.API, which string) error) error {
	visit := func(kind string) func(*state.API) error {
		return func(api *state.API) error {
			if d.owns(api) && !api.GetRestored() {
				return nil
			}
			return check(api, fmt.Sprintf("the %s %.100s", kind, api.GetName()))
		}
	}
	if err := d.v.EachAPINear(like.GetTenant(), like, visit("API")); err != nil {
		return err
	}
	return d.v.EachDeletedAPINear(like.GetTenant(), state.RefAPI, like, visit("deleted API"))
}

// defaultMaxAPIs bounds the memory that one API developer takes at every node and gateway.
const defaultMaxAPIs = 100

// checkRoom refuses a further API if owner, which is she or her group, has as many as the tenant allows.
func (d apiDeveloper) checkRoom(tenant, owner string) error {
	t := d.v.Tenant(tenant)
	limit := int(cmp.Or(t.GetSettings().GetMaxApis(), defaultMaxAPIs))
	owned, err := d.v.APIsOwnedBy(tenant, owner, limit)
	if len(owned) >= limit {
		return forbid("a developer or a group owns at most %d APIs, which is the tenant's max_apis, so delete one first", limit)
	}
	return err
}
