package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Losing a role ends the access tokens that rest on it (ADR 24). No command does that by itself. Instead, what users and
// applications may have is compared before and after each command, so a new way to lose a role cannot be forgotten.

// These limits keep one command from stalling Apply and flooding gateways. Beyond them, the tokens of all users end that
// rest on the roles in question.
const (
	maxUserMarkers = 4096
	// maxRoleHolders is how many users are compared if a scope is narrowed or a role is deleted. It is far lower, because an API
	// developer can narrow her scopes again and again.
	maxRoleHolders = 250
)

// roleReview collects what one command takes away in one tenant.
type roleReview struct {
	step
	tenant string
	before *state.View // only its roles, groups, scopes and providers are older than the command

	roles    []string       // that somebody may have lost
	groups   []string       // that have been deleted or renamed
	narrowed []string       // scopes that fewer roles give now, or that needed none before
	dropped  []string       // roles that no longer give one of narrowed
	changed  []string       // scopes that some client may no longer get for itself
	scopes   []*state.Scope // see restrictedScopes
	api      string         // to which the scopes belong that the command changes, if it changes nothing else

	userMarkers  []string
	isTooMuch    bool // userMarkers is incomplete
	hasLostAny   bool // a user has lost a group or an entitlement
	otherMarkers []string
	unmarked     []string // clients that lose all their own tokens
	losses       []applicationLoss
}

// applicationLoss lists the scopes that an application had by its owner's roles.
type applicationLoss struct {
	id     string
	scopes []string
}

// revokeLostScopes ends the tokens whose scopes c has taken from users and applications. It returns r, the result of c's handler, with
// the number of the last event. before and app are from readRulesBefore.
func (s step) revokeLostScopes(c command.Command, r command.Result, before *state.View, app *state.Application) command.Result {
	var ruled string
	if changesRules(c) && r.Reject == command.Accepted {
		ruled = tenantOf(c)
	}
	changes := s.TakeOwnerChanges()
	if len(changes) == 0 && ruled == "" {
		return r
	}

	head := s.Head()
	byOwner := func(a, b state.OwnerChange) int {
		return cmp.Or(strings.Compare(a.Tenant, b.Tenant), strings.Compare(a.Owner, b.Owner))
	}

	slices.SortStableFunc(changes, byOwner)
	changes = slices.CompactFunc(changes, func(a, b state.OwnerChange) bool { return byOwner(a, b) == 0 })

	var tenants []string
	for _, change := range changes {
		tenants = append(tenants, change.Tenant)
	}
	tenants = append(tenants, ruled)
	slices.Sort(tenants)

	for _, tenant := range slices.Compact(tenants) {
		if t := s.Tenant(tenant); t == nil || t.GetDeletion() != nil {
			continue
		}
		review := &roleReview{step: s, tenant: tenant, before: before}
		if tenant == ruled {
			review.compareRules(c, app)
		}
		review.compareOwners(changes)
		review.revokeMarkers()
	}

	if s.Head() > head {
		r.Seq = s.Head()
	}
	return r
}

// changesRules reports whether c can take something away without writing a user or a client.
func changesRules(c command.Command) bool {
	switch c.(type) {
	case *command.PutApplication, *command.PutAPI, *command.PutScope, *command.DeleteScope, *command.DeleteRole,
		*command.PutGroup, *command.PutScimGroup, *command.DeleteGroup,
		*command.PutIdentityProvider, *command.DeleteIdentityProvider, *command.PutUserStore, *command.DeleteUserStore,
		*command.PutKerberosRealm, *command.DeleteKerberosRealm:
		return true
	}
	return false
}

// compareOwners applies those of the changes that concern the tenant.
func (r *roleReview) compareOwners(changes []state.OwnerChange) {
	for _, change := range changes {
		if change.Tenant != r.tenant {
			continue
		}
		r.compareOwner(change)
		if r.isDeletedClient(r.tenant, change.Owner) {
			r.disownDeletedClients(r.tenant, state.HeldByOwner(change.Owner))
			r.disownAPIs(r.tenant, r.LookUp(r.tenant, state.APIsByOwner, change.Owner))
		}
	}
}

// compareRules finds the roles and scopes that c puts in question, and then who has lost them.
func (r *roleReview) compareRules(c command.Command, app *state.Application) {
	switch c := c.(type) {
	case *command.PutApplication:
		r.compareWritten(app, c.GetApplication().GetId())
		return
	case *command.PutAPI:
		r.api = c.GetApi().GetName()
		for _, scope := range c.GetNewScopes() {
			r.compareScope(scope.GetName())
		}
	case *command.PutScope:
		if old := r.before.Scope(r.tenant, c.GetScope().GetName()); old == nil || old.GetApi() == c.GetScope().GetApi() {
			r.api = c.GetScope().GetApi()
		}
		r.compareScope(c.GetScope().GetName())
		r.compareIncludes(c.GetScope().GetName())
		r.compareGivenScopes(c.GetScope().GetName())
	case *command.DeleteScope:
		old := r.before.Scope(r.tenant, c.GetName())
		r.api = old.GetApi()
		r.compareScope(c.GetName())
		r.compareIncludes(c.GetName())
		r.compareGivenScopes(c.GetName())
	case *command.DeleteRole:
		r.compareDeletedRole(c.GetName())
	case *command.PutGroup:
		r.compareGroup(c.GetGroup().GetName())
		return
	case *command.PutScimGroup:
		r.compareGroup(c.GetName())
		return
	case *command.DeleteGroup:
		r.compareGroup(c.GetName())
		return
	default: // a provider, directory or realm, with which any owner may have become active or inactive
		r.compareMappings()
		r.compareHolders(r.roles, r.groupsGiving(r.roles), maxUserMarkers)
		r.eachApplication(r.tenant, "", r.compareUnchanged)
		return
	}

	r.compareChangedScopes()
	roles := slices.Concat(r.roles, r.dropped)
	r.compareHolders(roles, r.groupsGiving(roles), maxRoleHolders)
	r.compareApplications()
}

// compareApplications compares the applications that may have one of r.narrowed, or a scope by one of r.roles.
func (r *roleReview) compareApplications() {
	ids := r.findApplicationsWith(append(r.scopesGivenBy(r.roles), r.narrowed...))
	r.eachApplicationIn(r.tenant, ids, r.compareUnchanged)
}

// compareUnchanged is compareApplication if the command has written neither the application nor its owner.
func (r *roleReview) compareUnchanged(app *state.Application) {
	owner := r.User(r.tenant, app.GetOwner())
	r.compareApplication(app, app, owner)
}

func (r *roleReview) compareScope(name string) {
	r.compareRestrictions(name)
	names := []string{name}
	if all := state.ScopesOfAdministrators(); name == all[0] {
		names = all
	}
	for _, name := range names {
		old, next := r.before.RolesForScope(r.tenant, name), r.RolesForScope(r.tenant, name)
		if state.MakesAdminRoles(name) { // a SCIM source's groups cease to give its new roles
			r.roles = append(r.roles, without(next, old)...)
		}
		switch lost := without(old, next); {
		case len(next) == 0:
		case len(old) == 0: // any user may have it
			r.narrowed = append(r.narrowed, name)
			r.otherMarkers = append(r.otherMarkers, r.markersOfScope(name)...)
		case len(lost) > 0:
			r.narrowed = append(r.narrowed, name)
			r.dropped = append(r.dropped, lost...)
			r.otherMarkers = r.appendUserMarkers(r.otherMarkers, state.Workloads, needsOf(nil, []string{name}))
			if r.api != "" { // in place of AnyNeed
				r.otherMarkers = append(r.otherMarkers, r.markersOfUnlisted()...)
			}
		}
	}
}

// compareRestrictions adds a scope to r.changed if it decides otherwise now. Users' tokens with it end if it is closed in a way
// that no later loss of a role would find.
func (r *roleReview) compareRestrictions(name string) {
	old := r.before.Scope(r.tenant, name)
	next := r.Scope(r.tenant, name)
	tenant := r.Tenant(r.tenant)
	closed := next.GetAssignedOnly() && !old.GetAssignedOnly()
	gone := next == nil && (len(old.GetRoles()) > 0 || !r.KnowsScope(tenant, name))
	if old != nil && (closed || gone) {
		r.otherMarkers = append(r.otherMarkers, r.markersOfScope(name)...)
	}

	keepsLists := slices.Equal(old.GetRoles(), next.GetRoles()) && slices.Equal(old.GetIncludes(), next.GetIncludes())
	if closed || (old != nil) != (next != nil) || !keepsLists {
		r.changed = append(r.changed, name)
	}
}

// markersOfScope returns the markers of all tokens that users and workloads may have with a scope that the command changes.
func (r *roleReview) markersOfScope(name string) []string {
	if tenant := r.Tenant(r.tenant); !r.before.KnowsScope(tenant, name) { // so a new scope spares the tokens with many others
		return []string{state.ScopeMarker(name)}
	}
	return append(r.markersOfUnlisted(), state.ScopeMarker(name))
}

// markersOfUnlisted returns the markers of the tokens that may have such a scope, but have too many to list them.
func (r *roleReview) markersOfUnlisted() []string {
	if r.api == "" {
		return []string{state.ManyScopesMarker}
	}
	return []string{state.APIScopesMarker(r.api), state.ManyAPIsMarker}
}

// appendUserMarkers is appendMarkers for a user or for workloads. A change of an API's scope spares their tokens for other APIs.
func (r *roleReview) appendUserMarkers(markers []string, holder string, needs []state.Need) []string {
	if r.api == "" {
		return appendMarkers(markers, holder, needs)
	}
	anyNeed := func(need state.Need) bool { return need == state.AnyNeed }
	return appendMarkers(markers, holder, slices.DeleteFunc(slices.Clone(needs), anyNeed))
}

// compareIncludes ends the tokens that have a scope only because another included it, until the scope name was changed.
func (r *roleReview) compareIncludes(name string) {
	old := r.before.Scope(r.tenant, name)
	next := r.Scope(r.tenant, name)
	if len(without(old.GetIncludes(), next.GetIncludes())) == 0 {
		return
	}
	for _, scope := range r.before.Scopes(r.tenant) {
		if wide := []string{scope.GetName()}; len(r.findDroppedScopes(wide, wide)) > 0 {
			r.otherMarkers = append(r.otherMarkers, state.ScopeMarker(scope.GetName()), state.ManyScopesMarker)
		}
	}
}

// findDroppedScopes returns what the list of scopes old gave before the command, and next does not give after it.
func (r *roleReview) findDroppedScopes(old, next []string) []string {
	return without(r.before.WithIncluded(r.tenant, old), r.WithIncluded(r.tenant, next))
}

func (r *roleReview) compareDeletedRole(name string) {
	r.roles = []string{name}
	r.otherMarkers = appendMarkers(r.otherMarkers, state.Workloads, needsOf(r.roles, r.scopesGivenBy(r.roles)))
}

// compareGroup compares the members of a group that is gone, or gives fewer roles.
func (r *roleReview) compareGroup(name string) {
	old := r.before.Group(r.tenant, name)
	next := r.Group(r.tenant, name)
	r.roles = without(r.before.RolesGivenBy(old), r.RolesGivenBy(next))
	if old != nil && next == nil {
		r.groups = []string{name}
	}
	if len(r.roles)+len(r.groups) == 0 {
		return
	}
	r.compareHolders(nil, []string{name}, maxUserMarkers)
	r.compareApplications()
}

// compareMappings finds the roles of the rules that have left a role_mapping, or all if a provider reads them in another way.
func (r *roleReview) compareMappings() {
	var stores []string
	for _, p := range r.before.IdentityProviders(r.tenant) {
		stores = append(stores, p.GetId())
		next := r.IdentityProviderByID(r.tenant, p.GetId())
		stopsByName := p.GivesRolesByName() && !next.GivesRolesByName()
		if next != nil && p.RoleSource() != "" && (stopsByName || !next.ReadsRolesAs(p.RoleSource())) {
			for _, role := range r.AllRoles(r.tenant) {
				r.roles = append(r.roles, role.GetName())
			}
		}
	}

	for _, p := range r.before.UserStores(r.tenant) {
		stores = append(stores, p.GetId())
	}
	for _, p := range r.before.KerberosRealms(r.tenant) {
		stores = append(stores, p.GetId())
	}

	for _, store := range stores {
		if !r.IsActive(&state.User{Tenant: r.tenant, Store: store}) { // all tokens of its users have ended
			continue
		}
		rules := r.RoleMappingOf(r.tenant, store)
		for _, old := range r.before.RoleMappingOf(r.tenant, store) {
			same := func(m *state.ClaimMapping) bool {
				return m.GetLocal() == old.GetLocal() && m.GetRemote() == old.GetRemote()
			}
			if !slices.ContainsFunc(rules, same) {
				r.roles = append(r.roles, old.GetLocal())
			}
		}
	}
}

// groupsGiving returns the groups that had one of the roles before the command.
func (r *roleReview) groupsGiving(roles []string) (names []string) {
	if len(roles) == 0 {
		return nil
	}
	for _, g := range r.before.Groups(r.tenant) {
		if overlaps(g.GetRoles(), roles) {
			names = append(names, g.GetName())
		}
	}
	return names
}

// compareHolders compares the clients and users that have one of the roles directly, or are in one of the groups. If the users are
// more than limit, it reads none of them.
func (r *roleReview) compareHolders(roles, groups []string, limit int) {
	if len(r.roles)+len(r.groups) > 0 { // a client's roles give it no scopes
		ids := append(r.LookUp(r.tenant, state.ClientsByRole, roles...), r.LookUp(r.tenant, state.ClientsByGroup, groups...)...)
		r.eachClientIn(state.SortedIDs(ids), func(c *state.Client) { r.compareClient(c, c) })
	}
	ids := state.SortedIDs(append(
		r.LookUpFirst(limit+1, r.tenant, state.UsersByRole, roles...), r.LookUpFirst(limit+1, r.tenant, state.UsersByGroup, groups...)...))
	r.isTooMuch = len(ids) > limit
	for i := 0; i < len(ids) && !r.isTooMuch; i++ {
		u := r.User(r.tenant, ids[i])
		r.compareUser(u, u)
	}
}

// compareOwner compares a user or a client that was written, and its applications.
func (r *roleReview) compareOwner(change state.OwnerChange) {
	next := r.User(r.tenant, change.Owner)
	if client := r.Client(r.tenant, change.ClientBefore.GetId()); client != nil {
		r.compareClient(change.ClientBefore, client)
		r.compareAdmission(change.ClientBefore, client)
		r.compareOwnScopes(change.ClientBefore, client, r.listPossibleScopes(change.ClientBefore, nil))
		if !slices.Equal(change.ClientBefore.GetScopes(), client.GetScopes()) {
			r.compareScopesForUsers(change.ClientBefore, client)
		}
	}
	r.compareUser(change.Before, next)
	r.noteTeamDeparturesOf(change.Before, next)
	r.eachApplication(r.tenant, state.HeldByOwner(change.Owner), func(app *state.Application) {
		r.NoteApplication(app)
		r.compareApplication(app, app, change.Before)
		r.updateAPIKeysOf(r.tenant, app.GetId())
	})
}

func (r *roleReview) compareUser(old, next *state.User) {
	needs := r.findLostNeeds(old, next)
	if len(needs) == 0 || r.isTooMuch {
		return
	}
	for _, subject := range r.subjectsOf(r.tenant, next.GetId()) {
		r.userMarkers = r.appendUserMarkers(r.userMarkers, subject, needs)
	}
	r.isTooMuch = len(r.userMarkers) > maxUserMarkers
}

// findLostNeeds returns the needs that a user no longer meets, and adds their roles to r.roles. It returns none for a user
// who has lost all her tokens anyway.
func (r *roleReview) findLostNeeds(old, next *state.User) []state.Need {
	if !r.before.IsActive(old) || !r.IsActive(next) {
		return nil
	}

	var roles []string
	weaker := len(r.narrowed) > 0
	for _, role := range r.before.RolesOf(old) {
		lost := r.before.HasRole(r.tenant, old, role) && !r.HasRole(r.tenant, next, role)
		if lost && !slices.Contains(roles, role) {
			roles = append(roles, role)
		}
		if lost || isGranted(r.before, old, role) && !isGranted(&r.View, next, role) {
			weaker = true
			r.roles = append(r.roles, without([]string{role}, r.roles)...)
		}
	}

	var scopes []string
	if weaker {
		scopes = slices.DeleteFunc(r.scopesGivenBy(r.before.RolesOf(old)), func(scope string) bool {
			return !r.before.HasRoleForScope(r.tenant, old, scope) || r.HasRoleForScope(r.tenant, next, scope)
		})
	}

	lists := r.findShortenedLists(old, next)
	r.hasLostAny = r.hasLostAny || len(lists) > 0
	return needsOf(roles, scopes, lists...)
}

// findShortenedLists returns the needs for the groups and the entitlements, if one of them is lost.
func (r *roleReview) findShortenedLists(old, next *state.User) (needs []state.Need) {
	lost := func(group string) bool {
		existed := r.before.Group(r.tenant, group) != nil
		return existed && (slices.Contains(r.groups, group) || !slices.Contains(next.GetGroups(), group))
	}
	if slices.ContainsFunc(old.GetGroups(), lost) {
		needs = append(needs, state.NeedOfAll(state.ListOfGroups))
	}
	if len(without(old.GetEntitlements(), next.GetEntitlements())) > 0 {
		needs = append(needs, state.NeedOfAll(state.ListOfEntitlements))
	}
	return needs
}

// compareClient notes the markers of the tokens that name the roles or the groups of a client, if it has lost one.
func (r *roleReview) compareClient(old, next *state.Client) {
	if !old.HasMemberships() {
		return
	}
	had, has := &state.User{Tenant: r.tenant, Roles: old.GetRoles(), Groups: old.GetGroups()}, &state.User{Tenant: r.tenant}
	if next.HasMemberships() {
		has.Roles = next.GetRoles()
		has.Groups = next.GetGroups()
	}

	needs := r.findShortenedLists(had, has)
	lost := func(role string) bool {
		return r.before.HasRole(r.tenant, had, role) && !r.HasRole(r.tenant, has, role)
	}
	if slices.ContainsFunc(r.before.RolesOf(had), lost) {
		needs = append(needs, state.NeedOfAll(state.ListOfRoles))
	}
	r.otherMarkers = appendMarkers(r.otherMarkers, old.GetId(), needs)
}

// compareAdmission ends the users' access tokens of a client that admits fewer roles, and those of the agents below it.
func (r *roleReview) compareAdmission(old, next *state.Client) {
	if !state.AllowsLess(old.GetOnlyRoles(), next.GetOnlyRoles()) {
		return
	}
	below := r.DescendantIDs(r.tenant, next.GetId())
	for _, id := range append(below, next.GetId()) {
		r.otherMarkers = append(r.otherMarkers, state.AdmissionMarker(id))
	}
}

func isGranted(v *state.View, u *state.User, role string) bool {
	return v.IsRoleGranted(u, role) || v.HasGrantedRole(u.GetTenant(), u, role)
}

// restrictedScopes returns the scopes that needed a role before the command. Only their names and roles count.
func (r *roleReview) restrictedScopes() []*state.Scope {
	if r.scopes == nil {
		builtIn := append(state.ScopesOfAdministrators(), oauth.ScopeAPIs)
		if r.before.HasReadScope(r.tenant) {
			builtIn = append(builtIn, oauth.ScopeRead)
		}
		for _, name := range builtIn {
			r.scopes = append(r.scopes, &state.Scope{Name: name, Roles: r.before.RolesForScope(r.tenant, name)})
		}
		for _, scope := range r.before.Scopes(r.tenant) {
			if len(scope.GetRoles()) > 0 && !slices.Contains(builtIn, scope.GetName()) {
				r.scopes = append(r.scopes, scope)
			}
		}
	}
	return r.scopes
}

// scopesGivenBy returns the scopes that one of the roles gave before the command.
func (r *roleReview) scopesGivenBy(roles []string) (names []string) {
	if len(roles) == 0 {
		return nil
	}
	for _, scope := range r.restrictedScopes() {
		if overlaps(scope.GetRoles(), roles) {
			names = append(names, scope.GetName())
		}
	}
	return names
}

// listScopesAtStake returns the scopes with roles that an application may have had, and may lose. old and oldOwner are from before
// the command.
func (r *roleReview) listScopesAtStake(old, next *state.Application, oldOwner *state.User) []string {
	names := slices.Concat(r.narrowed, r.scopesGivenBy(r.before.RolesOf(oldOwner)))
	if old.GetOwner() == "" && next.GetOwner() != "" { // an application of the administrators needs no roles
		for _, scope := range r.restrictedScopes() {
			names = append(names, scope.GetName())
		}
	}
	return state.SortedIDs(names)
}

// compareWritten compares an application that was written with its old record, which may be nil.
func (r *roleReview) compareWritten(old *state.Application, id string) {
	next := r.Application(r.tenant, id)
	owner := r.User(r.tenant, old.GetOwner())
	if next == nil {
		return
	}
	r.noteTeamDeparturesFrom(old, next, owner)
	r.compareApplication(old, next, owner)
	r.updateAPIKeysOf(r.tenant, id)
}

// compareApplication suspends or resumes the stored application next, and notes the scopes that it has lost. old and
// oldOwner are the records from before the command, and may be nil.
func (r *roleReview) compareApplication(old, next *state.Application, oldOwner *state.User) {
	suspended := r.updateSuspension(next)
	hadTokens := old != nil && !old.GetSuspended()
	if suspended || !hadTokens {
		return
	}

	owner := r.User(r.tenant, next.GetOwner())
	var lost []string
	for _, scope := range r.listScopesAtStake(old, next, oldOwner) {
		if hasByOwner(r.before, old, oldOwner, scope) && !hasByOwner(&r.View, next, owner, scope) {
			lost = append(lost, scope)
		}
	}
	if len(lost) == 0 {
		return
	}

	r.losses = append(r.losses, applicationLoss{next.GetId(), lost})
	if len(r.listAPIKeys(r.tenant, next.GetId())) > 0 {
		r.otherMarkers = appendMarkers(r.otherMarkers, state.APIKeySubject(next.GetId()), needsOf(nil, lost))
	}
	r.updateAPIKeysOf(r.tenant, next.GetId())
}

// hasByOwner reports whether the roles of an application's owner allow it a scope.
func hasByOwner(v *state.View, app *state.Application, owner *state.User, name string) bool {
	scope := v.Scope(app.GetTenant(), name)
	if app.GetOwner() == "" || len(scope.GetRoles()) == 0 {
		return true
	}
	return v.IsActive(owner) && v.HasRoleForScope(app.GetTenant(), owner, name)
}

// revokeMarkers records a revocation for each marker that the review has found.
func (r *roleReview) revokeMarkers() {
	if r.isTooMuch {
		r.userMarkers = r.markersOfUnlisted()
		if r.api == "" && (len(r.roles)+len(r.groups) > 0 || r.hasLostAny) {
			r.userMarkers = append(r.userMarkers, state.RolesMarker)
		}
		scopes := r.narrowed
		if r.api == "" {
			scopes = append(r.scopesGivenBy(r.roles), scopes...)
		}
		for _, scope := range scopes {
			r.userMarkers = append(r.userMarkers, state.ScopeMarker(scope))
		}
	}

	r.passLossesOn()
	markers := slices.Concat(r.userMarkers, r.otherMarkers)
	if len(markers) == 0 {
		return
	}

	end := r.accessTokensEnd(r.tenant)
	slices.Sort(markers)
	for _, marker := range slices.Compact(markers) {
		r.recordRevocation(&state.Event{Tenant: r.tenant, Kind: state.MarkerKind, Target: marker, ExpiresAt: end})
	}
	for _, client := range slices.Compact(r.unmarked) { // a client is the subject of its own tokens only
		r.recordRevocation(&state.Event{Tenant: r.tenant, Kind: "subject", Target: client, ExpiresAt: end})
	}
}

// needsOf returns the needs that are unmet without these roles and scopes, after the given ones.
func needsOf(roles, scopes []string, needs ...state.Need) []state.Need {
	for _, role := range roles {
		needs = append(needs, state.NeedOfRole(role))
	}
	for _, scope := range scopes {
		needs = append(needs, state.NeedOfScope(scope))
	}
	if len(needs) > 0 {
		needs = append(needs, state.AnyNeed)
	}
	return needs
}

func appendMarkers(markers []string, holder string, needs []state.Need) []string {
	for _, need := range needs {
		markers = append(markers, need.MarkerOf(holder))
	}
	return markers
}
