package state

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/storage"
)

// The kinds of records that others depend on.
const (
	RefScope  = "scope"
	RefRole   = "role"
	RefGroup  = "group"
	RefAPI    = "api"
	RefIssuer = "trusted_issuer"

	RefAudience = "audience" // of the API with that name

	refRegistration = "registration_policy" // of the tenant with that ID
)

// Ref identifies a record within a tenant.
type Ref struct {
	Kind string `json:"kind"`
	Name string `json:"name"`
}

// reference is a field of a rule that names other records.
type reference struct {
	field string // as in the admin API
	kind  string
	names []string
}

// describeRule returns the identity of a record and its references, or zero values if records of its type are no
// rules. The roles of a user and the scopes of a client are not references: a missing one only gives nothing.
func describeRule(record proto.Message) (Ref, []reference) {
	switch r := record.(type) {
	case *Scope:
		return Ref{RefScope, r.GetName()}, []reference{{"roles", RefRole, r.GetRoles()}, {"includes", RefScope, r.GetIncludes()}}
	case *Group:
		return Ref{RefGroup, r.GetName()}, []reference{{"roles", RefRole, r.GetRoles()}}
	case *API:
		return Ref{RefAPI, r.GetName()}, r.references()
	case *Client:
		return Ref{"client", r.GetId()}, []reference{{"only_roles", RefRole, r.GetOnlyRoles()}}
	case *KeyManager:
		return Ref{"key_manager", r.GetName()}, []reference{{"permissions.roles", RefRole, r.GetRoles()}}
	case *ServiceProvider:
		return Ref{"service_provider", r.GetEntityId()}, []reference{{"roles", RefRole, r.GetRoles()}}
	case *CrossAppRule:
		if r.GetDisabled() { // it only gives access, so its names count when it is enabled
			break
		}
		return Ref{"cross_app_rule", r.GetName()}, []reference{{"roles", RefRole, r.GetRoles()}, {"groups", RefGroup, r.GetGroups()}}
	case *TrustedIssuer:
		return Ref{RefIssuer, r.RecordName()}, []reference{mappedRoles(r.GetRoleMapping()), {"scopes", RefScope, r.GetScopes()}}
	case *IdentityProvider:
		return Ref{"identity_provider", r.GetName()}, []reference{mappedRoles(r.GetRoleMapping())}
	case *UserStore:
		return Ref{"user_store", r.GetName()}, []reference{mappedRoles(r.GetRoleMapping())}
	case *KerberosRealm:
		return Ref{"kerberos_realm", r.GetName()}, []reference{mappedRoles(r.GetRoleMapping())}
	case *Tenant:
		return Ref{refRegistration, r.GetId()}, []reference{{"scopes", RefScope, r.GetSettings().GetRegistration().GetScopes()}}
	}
	return Ref{}, nil
}

// NamedBy returns the roles, groups and scopes that a rule or a user names.
func NamedBy(record proto.Message) (named []Ref) {
	_, references := describeRule(record)
	if u, ok := record.(*User); ok {
		references = []reference{{"roles", RefRole, u.GetRoles()}, {"groups", RefGroup, u.GetGroups()}}
	}
	for _, reference := range references {
		for _, name := range reference.names {
			if ref := (Ref{reference.kind, name}); !slices.Contains(named, ref) {
				named = append(named, ref)
			}
		}
	}
	return named
}

func (a *API) references() []reference {
	all := []reference{{"visible_roles", RefRole, a.GetVisibleRoles()}}
	if group, isGroup := strings.CutPrefix(a.GetOwner(), GroupOwner); isGroup {
		all = append(all, reference{"owner", RefGroup, []string{group}})
	}
	if role := a.GetSubscriptionRole(); role != "" {
		all = append(all, reference{"subscription_role", RefRole, []string{role}})
	}
	if !a.NamesBuiltIn() { // its scopes are those of other key managers
		return all
	}
	all = append(all, reference{"scopes", RefScope, a.GetScopes()})
	for _, r := range a.GetOperations() {
		all = append(all, reference{"operations", RefScope, r.allScopes()})
	}
	return all
}

func mappedRoles(mapping []*ClaimMapping) reference {
	roles := make([]string, len(mapping))
	for i, m := range mapping {
		roles[i] = m.GetLocal()
	}
	return reference{"role_mapping", RefRole, roles}
}

func refersTo(references []reference, to Ref) bool {
	return slices.ContainsFunc(references, func(r reference) bool { return r.kind == to.Kind && slices.Contains(r.names, to.Name) })
}

// maxReported limits the records that a MissingError or an InUseError lists.
const maxReported = 200

// MissingError says that a rule names records that do not exist.
type MissingError struct {
	Field   string // of the first reference, as in the admin API
	Missing []Ref
	API     string // if the rule is an API, to which the missing scopes would belong
}

// Error names the field.
func (e *MissingError) Error() string { return e.Field + " names a record that does not exist" }

// InUseError says that a record cannot be deleted.
type InUseError struct {
	Ref
	Tenant string
	// UsedBy lists the first records that depend on it. It is empty for a scope that would lose its restriction and
	// stay available.
	UsedBy []Ref
}

// Error names the kind of the record.
func (e *InUseError) Error() string { return "the " + e.Kind + " is in use" }

// Rules checks the references between the records of one tenant.
type Rules struct {
	v      *View
	scan   scanner
	tenant string
}

// Rules returns the rules of a tenant.
func (v *View) Rules(tenant string) Rules { return Rules{v, v.db.Scan, tenant} }

// Rules returns the rules of a tenant, with the batch's own writes.
func (b *Batch) Rules(tenant string) Rules { return Rules{&b.View, b.w.Scan, tenant} }

// ruleKinds lists the kinds of rule that describeRule knows, except the tenant's own record.
var ruleKinds = []string{
	RefScope, RefGroup, RefAPI, "key_manager", "service_provider", "cross_app_rule", RefIssuer,
	"identity_provider", "user_store", "kerberos_realm", "client",
}

// find returns up to limit records that have one of the names, as records of this kind.
func (r Rules) find(kind string, by Lookup, limit int, names ...string) (found []Ref, err error) {
	ids, err := lookUp(r.scan, r.tenant, by, limit, names...)
	for _, id := range ids {
		found = append(found, Ref{kind, id})
	}
	return found, err
}

// isIn reports whether one of the lookups finds a record with this name.
func (r Rules) isIn(name string, lookups ...Lookup) (bool, error) {
	for _, by := range lookups {
		if ids, err := lookUp(r.scan, r.tenant, by, 1, name); len(ids) > 0 || err != nil {
			return len(ids) > 0, err
		}
	}
	return false, nil
}

// isNamedBy reports whether the stored version of a rule names target.
func (r Rules) isNamedBy(rule, target Ref) (isNamed bool, err error) {
	if tenant := r.v.Tenant(r.tenant); rule.Kind == refRegistration {
		_, references := describeRule(tenant)
		return refersTo(references, target), nil
	}
	if len(rule.Name) > math.MaxUint16 { // it fits no key
		return false, nil
	}
	key := storage.Key(tableLookups, r.tenant, string(rulesNaming(rule.Kind, target.Kind)), shortName(target.Name), rule.Name)
	err = r.scan(key, storage.PrefixEnd(key), func(_, _ []byte) error {
		isNamed = true
		return nil
	})
	return isNamed, err
}

func (r Rules) has(ref Ref) (found bool) {
	if len(ref.Name) > math.MaxUint16 { // it fits no key
		return false
	}
	switch ref.Kind {
	case RefScope:
		found = r.v.Scope(r.tenant, ref.Name) != nil
	case RefRole:
		found = r.v.Role(r.tenant, ref.Name) != nil
	case RefIssuer:
		found = r.v.TrustedIssuer(r.tenant, ref.Name) != nil
	case RefGroup:
		found = r.v.Group(r.tenant, ref.Name) != nil
	}
	return found
}

// CheckWrite returns a *MissingError if a record names what the tenant does not have. Any other error is a failed
// read. The names in the stored version may stay, so that a rule that a restore or a forced deletion
// has left incomplete can still be changed or disabled. The records in alongside are created with it.
func (r Rules) CheckWrite(record proto.Message, alongside ...Ref) error {
	var created []reference
	for _, ref := range alongside {
		created = append(created, reference{kind: ref.Kind, names: []string{ref.Name}})
	}
	self, references := describeRule(record)
	tenant := r.v.Tenant(r.tenant)
	if tenant == nil {
		return nil
	}
	err := r.findMissing(tenant, self, references, created)
	if missing, ok := errors.AsType[*MissingError](err); ok && self.Kind == RefAPI {
		missing.API = self.Name
	}
	return err
}

func (r Rules) findMissing(tenant *Tenant, self Ref, references, created []reference) error {
	found := &MissingError{}
	for _, reference := range references {
		for _, name := range reference.names {
			ref := Ref{reference.kind, name}
			if len(found.Missing) == maxReported || r.has(ref) || slices.Contains(found.Missing, ref) {
				continue
			}
			needsRecord := ref.Kind != RefScope || reference.field == "includes" || !r.v.AllowsUnregistered(tenant, name)
			if !needsRecord || refersTo(created, ref) {
				continue
			}

			isKept, err := r.isNamedBy(self, ref)
			if err != nil {
				return err
			}
			if isKept {
				continue
			}
			if found.Missing = append(found.Missing, ref); found.Field == "" {
				found.Field = reference.field
			}
		}
	}

	if found.Missing == nil {
		return nil
	}
	return found
}

// IsLeftOver reports whether a role, a group or a scope was deleted, but users, clients or rules still name it. Creating it would give
// it back to them, so nothing may do that as a side effect.
func (r Rules) IsLeftOver(target Ref) (bool, error) {
	if tenant := r.v.Tenant(r.tenant); r.has(target) || target.Kind == RefScope && r.v.AllowsUnregistered(tenant, target.Name) {
		return false, nil
	}
	if target.Kind != RefScope { // rules may name a scope that has no record
		if rules, err := r.usersOf(target, 1); len(rules) > 0 || err != nil {
			return len(rules) > 0, err
		}
	}
	return r.HasFormerHolders(target)
}

// HasFormerHolders reports whether a role, a group or a scope was deleted, but users or clients still have it.
func (r Rules) HasFormerHolders(target Ref) (bool, error) {
	if r.has(target) {
		return false, nil
	}
	if target.Kind == RefGroup {
		if change, err := r.v.GroupChange(r.tenant, target.Name); change != nil || err != nil {
			return change != nil, err
		}
	}
	if d, err := r.v.Deletion(r.tenant, target.Kind, target.Name); d == nil || err != nil {
		return false, err
	}
	switch target.Kind {
	case RefRole:
		return r.isIn(target.Name, ClientsByRole, UsersByRole)
	case RefGroup:
		return r.isIn(target.Name, ClientsByGroup, UsersByGroup)
	}
	return r.isIn(target.Name, ClientsByScope, OtherClientsByScope)
}

// IsScopeStillHeld reports whether a scope was deleted and means nothing without its record, but has yet to leave its holders.
func (r Rules) IsScopeStillHeld(name string) (bool, error) {
	tenant := r.v.Tenant(r.tenant)
	if tenant == nil || len(name) > math.MaxUint16 || r.v.KnowsScope(tenant, name) {
		return false, nil
	}
	if d, err := r.v.Deletion(r.tenant, RefScope, name); !d.GetIsReleased() || err != nil {
		return d != nil, err
	}
	return r.isIn(name, ClientsByScope, OtherClientsByScope, APIKeysByScope)
}

// LookUp returns the sorted IDs of the records that have one of the names.
func (r Rules) LookUp(by Lookup, names ...string) ([]string, error) {
	return lookUp(r.scan, r.tenant, by, math.MaxInt, names...)
}

// ClientsWithScope returns the sorted IDs of up to limit clients that name a scope.
func (r Rules) ClientsWithScope(name string, limit int) ([]string, error) {
	asking, errAsking := lookUp(r.scan, r.tenant, ClientsByScope, limit, name)
	others, errOthers := lookUp(r.scan, r.tenant, OtherClientsByScope, limit, name)
	ids := SortedIDs(append(asking, others...))
	return ids[:min(len(ids), limit)], errors.Join(errAsking, errOthers)
}

// RefuseLeftOver returns a *MissingError for the field if IsLeftOver is true. Any other error is a failed read.
func (r Rules) RefuseLeftOver(field string, target Ref) error {
	isLeftOver, err := r.IsLeftOver(target)
	if isLeftOver {
		return &MissingError{Field: field, Missing: []Ref{target}}
	}
	return err
}

// UsersOf returns the rules that name a scope, a role or a group.
func (r Rules) UsersOf(target Ref) ([]Ref, error) { return r.usersOf(target, math.MaxInt) }

// usersOf is UsersOf for up to limit rules of each kind.
func (r Rules) usersOf(target Ref, limit int) (users []Ref, err error) {
	tenant := r.v.Tenant(r.tenant)
	if self, references := describeRule(tenant); refersTo(references, target) {
		users = append(users, self)
	}

	for _, kind := range ruleKinds {
		found, err := r.find(kind, rulesNaming(kind, target.Kind), limit, target.Name)
		if err != nil {
			return nil, err
		}
		users = append(users, found...)
	}
	return users, nil
}

// CheckDeletion returns an *InUseError if a rule names the record, or if somebody would gain access without it.
// Any other error is a failed read.
func (r Rules) CheckDeletion(target Ref) (err error) {
	var users []Ref
	switch {
	case target.Kind == RefAPI:
		users, err = r.heldBackBy(target.Name, nil)
	case target.Kind == RefIssuer && r.has(target):
		// A key manager with the same issuer would exchange its tokens without its rules.
		record := r.v.TrustedIssuer(r.tenant, target.Name)
		if m := r.v.KeyManagerOf(r.tenant, record.GetIssuer()); m.AllowsExchange() {
			ref, _ := describeRule(m)
			users = []Ref{ref}
		}
	case r.has(target):
		users, err = r.usersOf(target, maxReported)
		users = append(users, r.denyingMembersOf(target)...)
		if len(users) == 0 {
			users = r.guardedBy(target)
		}
	default:
		return nil
	}
	if err != nil || len(users) == 0 && !r.wouldOpen(target) {
		return err
	}
	return &InUseError{target, r.tenant, users[:min(len(users), maxReported)]}
}

// encloses reports whether a would get the requests for inner if that were gone.
func (a *API) encloses(inner *API) bool {
	return a.GetContext() != "" && strings.HasPrefix(inner.ExpandedContext(), a.ExpandedContext()+"/")
}

func (m *KeyManager) deniesMembersOf(group *Group) bool {
	given := func(role string) bool { return slices.Contains(group.GetRoles(), role) }
	return m.GetPermission() == "deny" && slices.ContainsFunc(m.GetRoles(), given)
}

// wouldOpen reports whether target is a restricted scope that is also available without its record.
func (r Rules) wouldOpen(target Ref) bool {
	if target.Kind != RefScope {
		return false
	}
	scope := r.v.Scope(r.tenant, target.Name)
	tenant := r.v.Tenant(r.tenant)
	return scope.IsRestricted() && r.v.AllowsUnregistered(tenant, target.Name)
}

// guardedBy returns the APIs that name target, if that is a scope that is restricted or belongs to an API. Without its record, other
// key managers alone would decide who gets it, and these APIs would give a later scope of its name.
func (r Rules) guardedBy(target Ref) (users []Ref) {
	if scope := r.v.Scope(r.tenant, target.Name); target.Kind != RefScope || !scope.IsRestricted() && scope.GetApi() == "" {
		return nil
	}
	r.v.EachAPIWithScope(r.tenant, target.Name, func(api *AudienceRule) bool {
		users = append(users, Ref{RefAPI, api.GetApi()})
		return true
	})
	return users
}

// denyingMembersOf returns the key managers that shut out the members of target, if that is a group.
func (r Rules) denyingMembersOf(target Ref) (users []Ref) {
	if target.Kind != RefGroup {
		return nil
	}
	group := r.v.Group(r.tenant, target.Name)
	for _, m := range r.v.KeyManagers(r.tenant) {
		if m.deniesMembersOf(group) {
			ref, _ := describeRule(m)
			users = append(users, ref)
		}
	}
	return users
}

// CheckAudiences returns an *OthersAudienceError if next takes the audience of another owner's API. It returns an *InUseError if next
// takes an audience off a stored API, and somebody would gain access by that. Any other error is a failed read. What drafted,
// which may be nil, has added or taken off already is not checked again.
func (r Rules) CheckAudiences(next, drafted *API) error {
	stored, err := r.readAPI(next.GetName())
	if err != nil {
		return err
	}
	if err := r.checkAudienceOwners(next, slices.Concat(stored.GetNormalAudience(), drafted.GetNormalAudience())); err != nil {
		return err
	}
	if len(stored.AudiencesBeyond(next)) == 0 || drafted != nil && len(drafted.AudiencesBeyond(next)) == 0 {
		return nil
	}

	users, err := r.heldBackBy(next.GetName(), next)
	if err != nil || len(users) == 0 {
		return err
	}
	return &InUseError{Ref{RefAudience, next.GetName()}, r.tenant, users[:min(len(users), maxReported)]}
}

// AudiencesBeyond returns the normalized audiences of a that other lacks. Both may be nil.
func (a *API) AudiencesBeyond(other *API) []string {
	common := func(audience string) bool { return slices.Contains(other.AudiencesInForce(), audience) }
	return slices.DeleteFunc(slices.Clone(a.AudiencesInForce()), common)
}

// undoTime is how long, in milliseconds, a new API without subscribers and blocks holds nothing back. Taking it away then only
// restores what held before.
const undoTime = 24 * 60 * 60 * 1000

// heldBackBy returns the records that would allow more if an API became next: whatever else has an audience that no API would
// restrict any longer. If next is nil, the API is deleted. Then the APIs that would get its paths count too, but no default audience
// does, since the deletion clears these.
func (r Rules) heldBackBy(name string, next *API) (users []Ref, err error) {
	api, err := r.readAPI(name)
	if err != nil || api == nil {
		return nil, err
	}
	if api.GetDeleting() || next != nil && len(api.AudiencesBeyond(next)) == 0 {
		return nil, nil
	}

	if r.v.Clock()-api.GetCreatedAt() < undoTime {
		isUsed, err := r.hasSubscription(api, func(s *Subscription) bool { return s.Access() != subscription.None })
		if err != nil || !isUsed {
			return nil, err
		}
	}

	if next == nil {
		if users, err = r.listEnclosing(api); err != nil {
			return nil, err
		}
	}

	holders, err := r.holdersOf(r.v.AudiencesOnlyOf(api, api.AudiencesBeyond(next)), next != nil, maxReported)
	if err != nil {
		return nil, err
	}
	if len(holders) > 0 && api.IsOpen() && api.AcceptsOwnTokens() {
		hasBlock, err := r.hasSubscription(api, (*Subscription).IsBlock)
		if err != nil || !hasBlock {
			return users, err
		}
	}
	return append(users, holders...), nil
}

// readAPI returns nil if there is no API with this name.
func (r Rules) readAPI(name string) (*API, error) {
	if len(name) > math.MaxUint16 { // it fits no key
		return nil, nil
	}
	stored, err := scanRecords[API](r.scan, tableAPIs, r.tenant, name)
	return cmp.Or(stored...), err
}

// listEnclosing returns the APIs that are online, and would get the requests for an API if that were gone.
func (r Rules) listEnclosing(api *API) (found []Ref, err error) {
	paths := pathsAbove(api.ExpandedContext())
	for i, path := range paths {
		paths[i] = foldPath(path)
	}
	above, err := lookUp(r.scan, r.tenant, livePlaces.path, math.MaxInt, paths...)
	if err != nil {
		return nil, err
	}

	for _, name := range SortedIDs(above) {
		other, err := r.readAPI(name)
		if err != nil {
			return nil, err
		}
		if other.holdsRoutes() && other.encloses(api) {
			found = append(found, Ref{RefAPI, name})
		}
	}
	return found, nil
}

// holdersOf returns the records that would get tokens for one of the normalized audiences if no API had a rule for it. It returns
// up to limit of each kind. Those that have it as their default count only if withDefaults is set.
func (r Rules) holdersOf(audiences []string, withDefaults bool, limit int) (users []Ref, err error) {
	scopes, errScopes := r.find(RefScope, scopesByAudience, limit, audiences...)
	clients, errClients := r.find("client", clientsByAudience, limit, audiences...)
	if err := errors.Join(errScopes, errClients); err != nil || !withDefaults {
		return slices.Concat(scopes, clients), err
	}

	defaults, err := r.DefaultsOf(audiences, limit)
	if err != nil {
		return nil, err
	}
	if defaults.Tenant {
		users = append(users, Ref{"tenant", r.tenant})
	}
	users = slices.Concat(users, scopes, clients)
	for _, id := range defaults.Clients {
		if client := (Ref{"client", id}); !slices.Contains(clients, client) {
			users = append(users, client)
		}
	}
	for _, app := range defaults.Applications {
		if !app.GetAudienceNeedsApi() {
			users = append(users, Ref{"application", app.GetName()})
		}
	}
	return users, nil
}

// NamesAudience reports whether a record gives a normalized audience a meaning: one that would get tokens for it, a client that may
// exchange its tokens, a cross-app rule, or a role of the Keycloak client with that ID.
func (r Rules) NamesAudience(audience string) (bool, error) {
	for _, role := range r.v.AllRoles(r.tenant) {
		name := cmp.Or(role.GetKeycloakName(), role.GetName())
		if i := strings.LastIndexByte(name, '/'); i > 0 && oauth.SameAudience(name[:i], audience) {
			return true, nil
		}
	}
	if holders, err := r.holdersOf([]string{audience}, true, maxReported); len(holders) > 0 || err != nil {
		return len(holders) > 0, err
	}
	return r.isIn(audience, clientsByExchange, crossAppByAudience)
}

// GivesClaims reports whether a claim rule applies only with this scope. It takes a failed read for a yes.
func (r Rules) GivesClaims(scope string) bool {
	namesIt := func(rule *ClaimRule) bool { return rule.GetScope() == scope }
	tenant := r.v.Tenant(r.tenant)
	found := slices.ContainsFunc(tenant.GetSettings().GetClaimRules(), namesIt)
	for _, other := range r.v.Scopes(r.tenant) {
		found = found || slices.ContainsFunc(other.GetClaimRules(), namesIt)
	}
	isAtClient, err := r.isIn(scope, clientsByClaimScope)
	return found || isAtClient || err != nil
}
