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

// changeOf returns a command's tenant and effects, which determine the permissions that the caller needs. An
// unknown command gets an empty result and is always denied (see TestEveryKindDeclaresItsEffects).
func changeOf(view func() *state.View, c command.Command) change {
	switch c := c.(type) {
	case *command.IssueOpaque, *command.Consume, *command.ClaimSubject, *command.Redeem, *command.RotateRefresh, *command.RecordAttempt,
		*command.PutSession, *command.JoinSession, *command.PutConsent, *command.UseCredential, *command.ConfirmRefresh,
		*command.StartDevice, *command.DecideDevice, *command.PollDevice,
		*command.PutProviderLogin, *command.RecheckProviderLogin,
		*command.StartBackchannel, *command.DecideBackchannel, *command.PollBackchannel:
		return change{"", Step}
	case *command.UseClient, *command.RecordUses, *command.PutSignalStream, *command.RecordSignal, *command.NoteKeySetUse,
		*command.AppendAudit, *command.PutKeyManagerKeys, *command.PutGatewayInstance, *command.ReportLostHistory, *command.ReserveKey,
		*command.RecordWebhookProgress:
		return change{"", Upkeep}
	case *command.RecordCounts:
		return change{"", Upkeep}
	case *command.Revoke:
		if c.GetTargetKind() == "key" && c.GetKeyManager() == "" {
			return change{c.GetTenant(), SigningKeys}
		}
		return change{c.GetTenant(), Withdraw}
	case *command.Undelete:
		return binChange(view(), c)
	case *command.Purge:
		return binChange(view(), c)
	case *command.EndGrant:
		return change{c.GetTenant(), Withdraw}
	case *command.StopAgent:
		return change{c.GetTenant(), Withdraw}
	case *command.StopUserAgents:
		return change{c.GetTenant(), Withdraw}
	case *command.EndSession:
		return change{c.GetTenant(), Withdraw}
	case *command.EndProviderLogin:
		return change{c.GetTenant(), Withdraw}
	case *command.DeleteConsent:
		return change{c.GetTenant(), Withdraw}
	case *command.DeleteInitialAccessToken:
		return change{c.GetTenant(), Withdraw}
	}
	if result := identityChange(view, c); result.effects != 0 {
		return result
	}
	if result := clientChange(view, c); result.effects != 0 {
		return result
	}
	if result := trustChange(view, c); result.effects != 0 {
		return result
	}
	return clusterChange(view, c)
}

// identityChange returns the permissions needed for a command on users, credentials, roles, groups or scopes.
func identityChange(view func() *state.View, c command.Command) change {
	switch c := c.(type) {
	case *command.PutUser:
		next := c.GetUser()
		old, _ := view().User(next.GetTenant(), next.GetId())
		effects := userEffects(old, next, c.GetExpect())
		if len(c.GetCredentials()) > 0 {
			effects |= Factors
		}
		return change{next.GetTenant(), effects}
	case *command.DeleteUser:
		return change{c.GetTenant(), Accounts}
	case *command.SwitchProviderAccount:
		return change{c.GetTenant(), Accounts}
	case *command.PutCredential:
		return change{c.GetCredential().GetTenant(), Factors}
	case *command.DeleteCredential:
		return change{c.GetTenant(), Factors}
	case *command.PutRole:
		next := c.GetRole()
		old := view().Role(next.GetTenant(), next.GetName())
		return change{next.GetTenant(), effectIfChanged(old, next, c.GetExpect(), Roles)}
	case *command.DeleteRole:
		return change{c.GetTenant(), Roles}
	case *command.PutGroup:
		next := c.GetGroup()
		old := view().Group(next.GetTenant(), next.GetName())
		return change{next.GetTenant(), effectIfChanged(old, next, c.GetExpect(), Roles)}
	case *command.DeleteGroup:
		return change{c.GetTenant(), Roles}
	case *command.PutScimGroup:
		return change{c.GetTenant(), Roles}
	case *command.PutScimSource:
		return change{c.GetSource().GetTenant(), Trust}
	case *command.DeleteScimSource:
		return change{c.GetTenant(), Trust}
	case *command.PutScope:
		next := c.GetScope()
		old := view().Scope(next.GetTenant(), next.GetName())
		// A new scope without roles is open to everyone. That adds no rights if the tenant already allows
		// unregistered scopes.
		tenant := view().Tenant(next.GetTenant())
		isBare := len(next.GetRoles())+len(next.GetIncludes())+len(next.GetClaims())+len(next.GetClaimRules())+len(next.GetAudiences()) == 0
		if old == nil && isBare && !tenant.GetSettings().GetRefuseUnknownScopes() {
			return change{next.GetTenant(), Describe}
		}
		return change{next.GetTenant(), effectIfChanged(old, next, c.GetExpect(), Roles)}
	case *command.DeleteScope:
		return change{c.GetTenant(), Roles}
	}
	return change{}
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
	if slices.Contains(changedFields(old, next), "attributes") { // APIs may authorize by these claims
		effects |= Roles
	}
	if old.GetMustChangePassword() && !next.GetMustChangePassword() {
		effects |= Passwords
	}
	if old != nil && (old.GetDisabled() != next.GetDisabled() || !slices.Equal(old.GetDisabledBy(), next.GetDisabledBy())) {
		effects |= Accounts
	}
	isNewAddress := old != nil && old.GetEmail() != next.GetEmail() // invitations go to unverified addresses too
	email := isNewAddress || next.GetEmailVerified() && !old.GetEmailVerified()
	phone := next.GetPhoneNumberVerified() && (!old.GetPhoneNumberVerified() || old.GetPhoneNumber() != next.GetPhoneNumber())
	name := old != nil && (old.GetKey() != next.GetKey() || old.GetUsername() != next.GetUsername()) // issuers match the exact spelling
	directory := old.GetStore() != next.GetStore() || old.GetStoreUser() != next.GetStoreUser()
	changesIdentity := email || phone || name
	dropsFactor := old.GetSecondFactor() && !next.GetSecondFactor()
	if changesIdentity || directory || dropsFactor {
		effects |= Factors
	}
	return effects
}

// clientChange returns the tenant and the effects of a command on OAuth clients or developer applications. The
// effects determine which permissions the caller needs.
func clientChange(view func() *state.View, c command.Command) change {
	switch c := c.(type) {
	case *command.PutClient:
		next := c.GetClient()
		old := view().Client(next.GetTenant(), next.GetId())
		return change{next.GetTenant(), clientEffects(old, next, c.GetExpect())}
	case *command.PutAgent:
		next := c.GetClient()
		old := view().Client(next.GetTenant(), next.GetId())
		if old == nil {
			return change{next.GetTenant(), Register}
		}
		return change{next.GetTenant(), clientEffects(old, next, c.GetExpect())}
	case *command.ResumeAgent:
		return change{c.GetTenant(), Register}
	case *command.DeleteClient:
		if old := view().Client(c.GetTenant(), c.GetId()); old.GetApplication() != "" {
			return change{c.GetTenant(), OwnApplications}
		}
		return change{c.GetTenant(), Register}
	case *command.RegisterClient:
		return change{c.GetClient().GetTenant(), Register}
	case *command.PutDocumentClient:
		return change{c.GetClient().GetTenant(), Register}
	case *command.PutInitialAccessToken:
		return change{c.GetToken().GetTenant(), Register}
	case *command.PutApplication:
		next := c.GetApplication()
		old, _ := view().Application(next.GetTenant(), next.GetId())
		return change{next.GetTenant(), applicationEffects(old, next, c.GetExpect())}
	case *command.DeleteApplication:
		return change{c.GetTenant(), OwnApplications}
	case *command.PutApplicationKey:
		next := c.GetKey()
		old, err := view().ApplicationKey(next.GetTenant(), next.GetApplication(), next.GetId())
		effects := OwnApplications
		isAsked := next.GetState() == state.KeyPending // no caller may veto the record of what a key manager has done
		isChanged := err != nil || old != nil && !slices.Equal(old.GetRedirectUris(), next.GetRedirectUris())
		if isAsked && isChanged && !isStale(old, c.GetExpect()) {
			effects |= RedirectURIs
		}
		if next.GetKeyManagerId() != 0 && next.GetApprovedBy() != "" && old.GetApprovedBy() == "" { // its tokens count for more scopes
			effects |= Register
		}
		if next.GetManaged() && !old.GetManaged() { // developers may give the client a new secret from now on
			effects |= Secrets
		}
		return change{next.GetTenant(), effects}
	case *command.PutAPIKey:
		return change{c.GetKey().GetTenant(), OwnApplications | Secrets}
	case *command.RequestSubscription:
		return change{c.GetTenant(), OwnApplications}
	case *command.RevokeApplicationKey:
		return change{c.GetTenant(), OwnApplications}
	case *command.ReviewAPIKeys, *command.ContinueAPIChange:
		return change{"", Upkeep}
	case *command.DeleteApplicationKey:
		return change{c.GetTenant(), OwnApplications}
	case *command.PutPendingChange:
		return change{c.GetChange().GetTenant(), OwnApplications}
	case *command.DeletePendingChange:
		return change{c.GetTenant(), OwnApplications}
	case *command.DecideShare: // the deciding tenant accepts another tenant's client
		return change{c.GetTenant(), Trust}
	}
	return change{}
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
	if old == nil {
		isOwnScope := func(scope string) bool { return strings.HasPrefix(scope, oauth.OwnScopes) }
		privileged := next.GetSkipConsent() || next.GetIntrospectAny() || next.GetIntrospectAudience() ||
			next.GetExchangeImpersonation() || len(next.GetExchangeSubjects())+len(next.GetExchangeAudiences()) > 0 || shapesClaims(next)
		approved := next.GetApproval().GetBy() != "" && (HasUserGrant(next.GetGrantTypes()) || len(next.GetScopes())+len(next.GetResources()) > 0)
		isOrdinary := !approved && !privileged && !slices.ContainsFunc(next.GetScopes(), isOwnScope)
		if next.GetApplication() != "" && isOrdinary {
			return OwnApplications
		}
		return Register
	}
	effects := Effect(0)
	for _, name := range changedFields(old, next) {
		switch {
		case descriptiveFields[name]:
		case clientSecrets[name]:
			effects |= Secrets
		case clientAddresses[name]:
			effects |= RedirectURIs
		default:
			effects |= Register
		}
	}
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

// trustChange returns the tenant that command c affects and the kind of change, for checking the caller's
// permission. It handles commands that change APIs or trusted parties, such as issuers, identity providers
// and key managers. It returns the zero value for other commands.
func trustChange(view func() *state.View, c command.Command) change {
	switch c := c.(type) {
	case *command.PutTrustedIssuer:
		next := c.GetIssuer()
		old := view().TrustedIssuer(next.GetTenant(), next.RecordName())
		return change{next.GetTenant(), effectIfChanged(old, next, c.GetExpect(), Trust)}
	case *command.AssignSubject:
		return change{c.GetTenant(), Trust}
	case *command.DeleteTrustedIssuer:
		return change{c.GetTenant(), Trust}
	case *command.PutCrossAppRule:
		next := c.GetRule()
		old, _ := view().CrossAppRule(next.GetTenant(), next.GetName())
		return change{next.GetTenant(), effectIfChanged(old, next, c.GetExpect(), Trust)}
	case *command.DeleteCrossAppRule:
		return change{c.GetTenant(), Trust}
	case *command.PutWebhook: // its receiver reads the audit log
		return change{c.GetWebhook().GetTenant(), Trust}
	case *command.DeleteWebhook:
		return change{c.GetTenant(), Trust}
	case *command.ReplayWebhook: // it can skip events
		return change{c.GetTenant(), Trust}
	case *command.PutIdentityProvider:
		next := c.GetProvider()
		old := view().IdentityProvider(next.GetTenant(), next.GetName())
		return change{next.GetTenant(), effectIfChanged(old, next, c.GetExpect(), Trust)}
	case *command.DeleteIdentityProvider:
		return change{c.GetTenant(), Trust}
	case *command.PutServiceProvider:
		next := c.GetProvider()
		old := view().ServiceProvider(next.GetTenant(), next.GetEntityId())
		return change{next.GetTenant(), effectIfChanged(old, next, c.GetExpect(), Trust)}
	case *command.DeleteServiceProvider:
		return change{c.GetTenant(), Trust}
	case *command.PutUserStore:
		next := c.GetStore()
		old := view().UserStore(next.GetTenant(), next.GetName())
		effects := effectIfChanged(old, next, c.GetExpect(), Trust)
		if !isStale(old, c.GetExpect()) && old.GetOrder() != next.GetOrder() { // a username may now resolve in a different directory
			effects |= Trust
		}
		return change{next.GetTenant(), effects}
	case *command.DeleteUserStore:
		return change{c.GetTenant(), Trust}
	case *command.PutKerberosRealm:
		next := c.GetRealm()
		old := view().KerberosRealm(next.GetTenant(), next.GetName())
		return change{next.GetTenant(), effectIfChanged(old, next, c.GetExpect(), Trust)}
	case *command.DeleteKerberosRealm:
		return change{c.GetTenant(), Trust}
	case *command.PutKeyManager:
		next := c.GetKeyManager()
		old := view().KeyManager(next.GetTenant(), next.GetName())
		effects := effectIfChanged(old, next, c.GetExpect(), Trust)
		if old.GetGlobal() || next.GetGlobal() {
			effects |= Tenants
		}
		return change{next.GetTenant(), effects}
	case *command.DeleteKeyManager:
		if old := view().KeyManager(c.GetTenant(), c.GetName()); old.GetGlobal() {
			return change{c.GetTenant(), Trust | Tenants}
		}
		return change{c.GetTenant(), Trust}
	case *command.PutAPI:
		if tenant := c.GetApi().GetTenant(); c.GetConfirm() || len(c.GetConfirmFor()) > 0 {
			isGlobal := func(m *state.KeyManager) bool { return m.GetGlobal() && slices.Contains(c.GetConfirmFor(), m.GetId()) }
			if slices.ContainsFunc(view().KeyManagers(tenant), isGlobal) {
				return change{tenant, GuardedAPIs | Trust | Tenants}
			}
			return change{tenant, GuardedAPIs | Trust}
		}
		if len(c.GetNewScopes())+len(c.GetNewRoles()) > 0 {
			return change{c.GetApi().GetTenant(), GuardedAPIs | Roles}
		}
		return change{c.GetApi().GetTenant(), GuardedAPIs}
	case *command.DeleteAPI:
		return change{c.GetTenant(), GuardedAPIs}
	case *command.PutPlan:
		return change{c.GetPlan().GetTenant(), GuardedAPIs}
	case *command.DeletePlan:
		return change{c.GetTenant(), GuardedAPIs}
	case *command.ResetCount:
		return change{c.GetTenant(), GuardedAPIs}
	case *command.PutSubscription:
		return change{c.GetSubscription().GetTenant(), GuardedAPIs}
	case *command.DeleteSubscription:
		if c.GetBySubscriber() {
			return change{c.GetTenant(), OwnApplications}
		}
		return change{c.GetTenant(), GuardedAPIs}
	case *command.PutOwnership:
		next := c.GetOwnership()
		return change{next.GetTenant(), ownershipEffect(view, next.GetTenant(), next.GetName())}
	case *command.DeleteOwnership:
		return change{c.GetTenant(), ownershipEffect(view, c.GetTenant(), c.GetName())}
	}
	return change{}
}

// clusterChange returns the tenant and the kinds of data that the command c changes, for permission checks.
// It handles the commands for keys, tenants and the cluster itself, and returns the zero value for others.
func clusterChange(view func() *state.View, c command.Command) change {
	switch c := c.(type) {
	case *command.PutSigningKey:
		return change{c.GetKey().GetTenant(), SigningKeys}
	case *command.RotateSigningKey:
		return change{c.GetTenant(), SigningKeys}
	case *command.ReplaceKeys:
		if len(c.GetKeys()) == 0 {
			return change{c.GetTenant(), SAMLKeys}
		}
		return change{c.GetTenant(), SigningKeys}
	case *command.DropSigningKey:
		return change{c.GetTenant(), SigningKeys}
	case *command.PutClusterKey:
		if tenant, ok := strings.CutPrefix(c.GetKey().GetName(), state.SAMLKeyPrefix); ok {
			return change{tenant, SAMLKeys}
		}
		return change{"", ClusterKeys}
	case *command.RotateClusterKey, *command.ResealKeys:
		return change{"", ClusterKeys}
	case *command.PutTenant:
		next := c.GetTenant()
		old := view().Tenant(next.GetId())
		if old == nil {
			return change{"", Tenants}
		}
		return change{next.GetId(), tenantEffects(old, next, c.GetExpect())}
	case *command.DeleteTenant, *command.EraseTenant:
		return change{"", Tenants}
	case *command.PutAdminToken, *command.PutTenantToken, *command.DeleteTenantToken:
		return change{"", AdminTokens}
	case *command.RecordBackup:
		return change{"", Backups}
	case *command.PutGateway, *command.DeleteGateway, *command.WriteOffGatewayInstance:
		return change{"", Gateways}
	case *command.PutJoinToken, *command.Join, *command.PutNode, *command.RemoveNode, *command.Bootstrap,
		*command.SetIssuer, *command.SetFeatureLevel,
		*command.ResetClock:
		return change{"", Members}
	case *command.TermStart, *command.ClockAdvance, *command.Expire, *command.TrimAudit, *command.IndexAudit:
		return change{"", Upkeep}
	}
	return change{}
}

// tenantEffects classifies the update of a tenant from old to next, to decide which permissions it needs.
// expect is the record version that the update is based on.
func tenantEffects(old, next *state.Tenant, expect uint64) Effect {
	if isStale(old, expect) {
		return Describe
	}
	effects := Describe
	for _, name := range changedFields(old, next) {
		if !descriptiveFields[name] && name != "settings" && name != "branding" {
			effects |= Tenants
		}
	}
	for _, name := range changedFields(old.GetSettings(), next.GetSettings()) {
		switch {
		case name == "operates_cluster" || name == "allow_never_expires":
			effects |= Tenants
		case name == "former_keys" || name == "former_keys_until":
			effects |= Trust
		case !descriptiveFields[name]:
			effects |= Settings
		}
	}
	return effects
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

// effectIfChanged returns the permission needed to update the record old to next, which is normally `effect`.
// The weaker permission Describe is enough if only fields that grant no rights change, or if the update is
// bound to fail because the version `expect` is outdated. Creating a record always needs `effect`: an
// identity provider may already assign a new role's or group's name to users.
func effectIfChanged(old, next record, expect uint64, effect Effect) Effect {
	if isStale(old, expect) {
		return Describe
	}
	if old.GetGeneration() == 0 { // new record
		return effect
	}
	for _, name := range changedFields(old, next) {
		if !descriptiveFields[name] {
			return effect
		}
	}
	return Describe
}

// changedFields returns the names of the fields in which two records of one type differ. Nil is an
// empty record.
func changedFields(old, next proto.Message) (names []protoreflect.Name) {
	before, after := old.ProtoReflect(), next.ProtoReflect()
	fields := after.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if f.HasPresence() && before.Has(f) != after.Has(f) || !before.Get(f).Equal(after.Get(f)) {
			names = append(names, f.Name())
		}
	}
	return names
}

// Names of record fields, grouped by the permission needed to change them. An unlisted field needs the
// strictest permission for its record type, so new fields are safe by default.
var (
	descriptiveFields = newFieldSet(
		"tenant", "id", "name", "generation", "created_at", "updated_at", "longest_lifetime", "sessions_head", // row metadata
		"key_set", "alg_changes", // the state machine sets them
		"display_name", "description", "order", "uri", "logo_uri", "policy_uri", "tos_uri", "contacts", "software_id", "software_version",
		"access_token_format", "access_token_lifetime", "user_access_token_lifetime", "refresh_token_lifetime", "refresh_idle_lifetime",
		"offline_token_lifetime", "offline_idle_lifetime",
		"refresh_grace", "id_token_lifetime", "signing_alg", "max_applications", "max_application_keys", "max_apis", "unused_until",
	)
	clientSecrets = newFieldSet(
		"auth_method", "secrets", "jwks", "jwks_uri", "assertion_alg", "registration_token", "registration_token_key", "secret_post_allowed",
		"tls_subject_dn", "tls_san_dns", "tls_san_uri", "tls_san_ip", "tls_san_email", "secret_twice_allowed",
	)
	clientAddresses = newFieldSet(
		"redirect_uris", "post_logout_redirect_uris", "request_uris", "sector_identifier_uri", "initiate_login_uri",
		"frontchannel_logout_uri", "backchannel_logout_uri", "allowed_origins",
	)
)

func newFieldSet(names ...protoreflect.Name) map[protoreflect.Name]bool {
	out := make(map[protoreflect.Name]bool, len(names))
	for _, name := range names {
		out[name] = true
	}
	return out
}
