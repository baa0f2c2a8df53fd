package authz

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// change describes a command for authorization: what it alters, and in which tenant ("" = the cluster).
type change struct {
	tenant  string
	effects Effect
}

// changeOf returns a command's tenant and effects, which determine the permissions that the caller needs. A command without the
// option (effects) gets none, and is always denied.
func changeOf(view func() *state.View, c command.Command) change {
	class := c.Kind().Class()
	var declared change
	for _, e := range class.Effects {
		declared.effects |= effectOf(e)
	}

	if declared.effects&^tenantless != 0 {
		declared.tenant = command.TenantOf(c)
	}
	if class.ByField {
		declared.effects = updateEffects(view(), c, declared.effects)
	}

	switch c := c.(type) { // these belong to the cluster or to a tenant, by their content
	case *command.PutClusterKey:
		if tenant, ok := strings.CutPrefix(c.GetKey().GetName(), state.SAMLKeyPrefix); ok {
			return change{tenant, SAMLKeys}
		}
	case *command.PutTenant:
		next := c.GetTenant()
		if old := view().Tenant(next.GetId()); old != nil {
			return change{next.GetId(), tenantEffects(old, next, c.GetExpect())}
		}
	}
	return change{declared.tenant, refineEffects(view, c, declared.effects)}
}

// refineEffects returns the effects of the commands whose content matters, and the declared ones for all others.
func refineEffects(view func() *state.View, c command.Command, declared Effect) Effect {
	switch c := c.(type) {
	case *command.Revoke:
		if c.GetTargetKind() == "key" && c.GetKeyManager() == "" {
			return SigningKeys
		}
	case *command.ReplaceKeys:
		if len(c.GetKeys()) == 0 {
			return SAMLKeys
		}
	case binCommand:
		return binEffects(view(), c)

	case *command.PutUser:
		old, _ := view().User(c.GetUser().GetTenant(), c.GetUser().GetId())
		effects := userEffects(old, c.GetUser(), c.GetExpect())
		if len(c.GetCredentials()) > 0 {
			effects |= Factors
		}
		return effects
	case *command.PutScope:
		if isNewBareScope(view(), c.GetScope()) {
			return Describe
		}

	case *command.PutClient:
		old := view().Client(c.GetClient().GetTenant(), c.GetClient().GetId())
		return clientEffects(old, c.GetClient(), c.GetExpect())
	case *command.PutAgent:
		if old := view().Client(c.GetClient().GetTenant(), c.GetClient().GetId()); old != nil {
			return clientEffects(old, c.GetClient(), c.GetExpect())
		}
	case *command.DeleteClient:
		if old := view().Client(c.GetTenant(), c.GetId()); old.GetApplication() != "" {
			return OwnApplications
		}
	case *command.PutApplication:
		old, _ := view().Application(c.GetApplication().GetTenant(), c.GetApplication().GetId())
		return applicationEffects(old, c.GetApplication(), c.GetExpect())
	case *command.PutApplicationKey:
		return applicationKeyEffects(view(), c)

	case *command.PutKeyManager:
		next := c.GetKeyManager()
		if old := view().KeyManager(next.GetTenant(), next.GetName()); old.GetGlobal() || next.GetGlobal() {
			return declared | Tenants
		}
	case *command.DeleteKeyManager:
		if old := view().KeyManager(c.GetTenant(), c.GetName()); old.GetGlobal() {
			return declared | Tenants
		}
	case *command.PutAPI:
		return apiEffects(view(), c)
	case *command.DeleteSubscription:
		if c.GetBySubscriber() {
			return OwnApplications
		}
	case *command.PutOwnership:
		return ownershipEffect(view, c.GetOwnership().GetTenant(), c.GetOwnership().GetName())
	case *command.DeleteOwnership:
		return ownershipEffect(view, c.GetTenant(), c.GetName())
	}
	return declared
}

// isNewBareScope reports whether s is new and adds no rights. A scope without roles is open to everyone, but so is an
// unregistered one, unless the tenant refuses those.
func isNewBareScope(v *state.View, s *state.Scope) bool {
	if v.Scope(s.GetTenant(), s.GetName()) != nil {
		return false
	}
	if v.Tenant(s.GetTenant()).GetSettings().GetRefuseUnknownScopes() {
		return false
	}
	return len(s.GetRoles())+len(s.GetIncludes())+len(s.GetClaims())+len(s.GetClaimRules())+len(s.GetAudiences()) == 0
}

// userEffects returns the kinds of change (password, roles and so on) that a user update needs permission
// for. old is nil for a new user. expect is the record version that the update is based on.
func userEffects(old, next *state.User, expect uint64) Effect {
	if isStale(old, expect) {
		return Describe
	}

	effects := Describe
	if old.GetPassword() != next.GetPassword() || len(next.GetResetHash()) > 0 && string(old.GetResetHash()) != string(next.GetResetHash()) {
		effects |= Passwords
	}
	if !slices.Equal(old.GetRoles(), next.GetRoles()) || !slices.Equal(old.GetGroups(), next.GetGroups()) ||
		!slices.Equal(old.GetEntitlements(), next.GetEntitlements()) {
		effects |= Roles
	}
	if old.GetSignedUp() && !next.GetSignedUp() {
		effects |= Roles
	}
	sameAttribute := func(a, b *state.Attribute) bool { return proto.Equal(a, b) }
	if !slices.EqualFunc(old.GetAttributes(), next.GetAttributes(), sameAttribute) { // APIs may authorize by these claims
		effects |= Roles
	}
	if old.GetMustChangePassword() && !next.GetMustChangePassword() {
		effects |= Passwords
	}
	if old != nil && (old.GetDisabled() != next.GetDisabled() || !slices.Equal(old.GetDisabledBy(), next.GetDisabledBy())) {
		effects |= Accounts
	}

	newAddress := old != nil && old.GetEmail() != next.GetEmail() // invitations go to unverified addresses too
	email := newAddress || next.GetEmailVerified() && !old.GetEmailVerified()
	phone := next.GetPhoneNumberVerified() && (!old.GetPhoneNumberVerified() || old.GetPhoneNumber() != next.GetPhoneNumber())
	name := old != nil && (old.GetKey() != next.GetKey() || old.GetUsername() != next.GetUsername()) // issuers match the exact spelling
	directory := old.GetStore() != next.GetStore() || old.GetStoreUser() != next.GetStoreUser()
	dropsFactor := old.GetSecondFactor() && !next.GetSecondFactor()
	if email || phone || name || directory || dropsFactor {
		effects |= Factors
	}
	return effects
}

// applicationKeyEffects returns the effects of creating or changing the key of an application.
func applicationKeyEffects(v *state.View, c *command.PutApplicationKey) Effect {
	next := c.GetKey()
	old, err := v.ApplicationKey(next.GetTenant(), next.GetApplication(), next.GetId())

	effects := OwnApplications
	asked := next.GetState() == state.KeyPending // no caller may veto the record of what a key manager has done
	changed := err != nil || old != nil && !slices.Equal(old.GetRedirectUris(), next.GetRedirectUris())
	if asked && changed && !isStale(old, c.GetExpect()) {
		effects |= RedirectURIs
	}
	if next.GetKeyManagerId() != 0 && next.GetApprovedBy() != "" && old.GetApprovedBy() == "" { // its tokens count for more scopes
		effects |= Register
	}
	if next.GetManaged() && !old.GetManaged() { // developers may give the client a new secret from now on
		effects |= Secrets
	}
	return effects
}

// applicationEffects returns the kinds of change (Effect bits) that an application update must be authorized
// for. A new owner or group adds Secrets, because they could replace client secrets. Activating a share with
// another tenant adds Tenants, which requires a cluster operator. expect is the version that the update
// expects old to have.
func applicationEffects(old, next *state.Application, expect uint64) Effect {
	effects := OwnApplications
	newGroup := func(group string) bool { return !slices.Contains(old.GetGroups(), group) }
	addsPeople := old.GetOwner() != next.GetOwner() || slices.ContainsFunc(next.GetGroups(), newGroup)
	givesAccess := addsPeople || old.GetDisabled() && !next.GetDisabled()
	if old != nil && !isStale(old, expect) && givesAccess {
		effects |= Secrets
	}
	for _, share := range next.GetShares() {
		wasShared := func(s *state.ApplicationShare) bool {
			return s.GetTenant() == share.GetTenant() && s.GetState() == share.GetState()
		}
		if share.GetState() == state.ShareActive && !slices.ContainsFunc(old.GetShares(), wasShared) {
			return effects | Tenants
		}
	}
	return effects
}

// clientEffects returns the permissions needed to create the client next (old is nil) or to update old to
// next. Creating a client needs Register. OwnApplications is enough if the client belongs to a developer's
// application and has no special privileges. expect is the record version on which an update is based.
func clientEffects(old, next *state.Client, expect uint64) Effect {
	if isStale(old, expect) {
		return Describe
	}
	if old == nil && len(next.GetHops()) > 0 {
		return Register | Trust
	}
	if old == nil {
		ownScope := func(scope string) bool { return strings.HasPrefix(scope, oauth.OwnScopes) }
		privileged := next.GetSkipConsent() || next.GetIntrospectAny() || next.GetIntrospectAudience() ||
			next.GetExchangeImpersonation() || len(next.GetExchangeSubjects())+len(next.GetExchangeAudiences()) > 0 || shapesClaims(next)
		approved := next.GetApproval().GetBy() != "" && (HasUserGrant(next.GetGrantTypes()) || len(next.GetScopes())+len(next.GetResources()) > 0)
		if next.GetApplication() != "" && !approved && !privileged && !slices.ContainsFunc(next.GetScopes(), ownScope) {
			return OwnApplications
		}
		return Register
	}

	effects := fieldEffects(old, next, Register)
	if effects == 0 && next.GetApplication() != "" {
		return OwnApplications
	}
	return cmp.Or(effects, Describe)
}

// shapesClaims reports whether a client has settings that add claims to its tokens.
func shapesClaims(c *state.Client) bool {
	rules := len(c.GetClaimRules()) + len(c.GetExtraAudiences())
	return rules+len(c.GetRoles())+len(c.GetGroups())+len(c.GetAttributes()) > 0 || c.GetAccessTokenProfile() == "keycloak"
}

// HasUserGrant reports whether grants contains a grant type other than client_credentials.
func HasUserGrant(grants []string) bool {
	return slices.ContainsFunc(grants, func(grant string) bool { return grant != string(oauth.GrantClientCredentials) })
}

// apiEffects returns the effects of creating or changing an API.
func apiEffects(v *state.View, c *command.PutAPI) Effect {
	if c.GetConfirm() || len(c.GetConfirmFor()) > 0 {
		global := func(m *state.KeyManager) bool { return m.GetGlobal() && slices.Contains(c.GetConfirmFor(), m.GetId()) }
		if slices.ContainsFunc(v.KeyManagers(c.GetApi().GetTenant()), global) {
			return GuardedAPIs | Trust | Tenants
		}
		return GuardedAPIs | Trust
	}

	if len(c.GetNewScopes())+len(c.GetNewRoles()) > 0 {
		return GuardedAPIs | Roles
	}
	return GuardedAPIs
}

// tenantEffects classifies the update of a tenant from old to next, to decide which permissions it needs.
// expect is the record version that the update is based on.
func tenantEffects(old, next *state.Tenant, expect uint64) Effect {
	if isStale(old, expect) {
		return Describe
	}
	return Describe | fieldEffects(old, next, Tenants)
}

// record is a stored row with a generation number that increases on every change.
type record interface {
	proto.Message
	GetGeneration() uint64
}

// isStale reports whether a command expects an older version of a record than the stored one. Such a command
// cannot change anything. A command that expects a newer version is not stale: a concurrent update may create
// that version before the command is applied.
func isStale(old record, expect uint64) bool {
	return expect != 0 && expect < old.GetGeneration()
}

// updateEffects returns the effects of a command with the option (by_field). Describe is enough if only fields that grant no
// rights change, or if the update is bound to fail because it is stale. A new record always has the declared effects: an
// identity provider may already assign a new role's or group's name to users.
func updateEffects(v *state.View, c command.Command, declared Effect) Effect {
	next := command.RecordOf(c)
	if next == nil {
		return declared
	}
	stored, _ := v.StoredVersion(next) // a record that cannot be read counts as new
	old, exists := stored.(record)
	if !exists || old.GetGeneration() == 0 { // a built-in role has no row
		return declared
	}

	if isStale(old, c.(interface{ GetExpect() uint64 }).GetExpect()) {
		return Describe
	}
	return cmp.Or(fieldEffects(old, next, declared), Describe)
}

// fieldEffects returns the effects of the fields in which two records differ, without Describe. A field without the option
// (effect) has the fallback, so a new one is safe by default.
func fieldEffects(old, next proto.Message, fallback Effect) (effects Effect) {
	for _, f := range changedFields(old, next) {
		effect := effectOf(state.ClassOf(f).Effect)
		if effect != 0 && f.Message() != nil && !f.IsList() {
			effects |= fieldEffects(old.ProtoReflect().Get(f).Message().Interface(), next.ProtoReflect().Get(f).Message().Interface(), effect)
		} else {
			effects |= cmp.Or(effect, fallback)
		}
	}
	return effects &^ Describe
}

// changedFields returns the fields in which two records of one type differ. Nil is an empty record.
func changedFields(old, next proto.Message) (changed []protoreflect.FieldDescriptor) {
	before, after := old.ProtoReflect(), next.ProtoReflect()
	fields := after.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if f.HasPresence() && before.Has(f) != after.Has(f) || !before.Get(f).Equal(after.Get(f)) {
			changed = append(changed, f)
		}
	}
	return changed
}
