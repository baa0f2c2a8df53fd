// Package keycloak imports a realm export of Keycloak.
package keycloak

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// roleRef names a Keycloak role. client is empty for a realm role.
type roleRef struct{ client, name string }

// offlineAccess is both the scope for offline tokens and the realm role that Keycloak requires for it.
const offlineAccess = "offline_access"

// openIDConnect is the protocol of the clients, scopes and mappers that can come along.
const openIDConnect = "openid-connect"

// Limits of the admin API for roles, groups and scopes.
const (
	maxRecordText = 1500 // bytes of an imported description
)

// converter converts a realm. Each step uses the rows of the earlier steps to refer only to usable records.
type converter struct {
	*importer.Migration
	realm       *Realm
	definitions map[roleRef]*realmRole
	groupRoles  map[string][]roleRef     // by path, with the roles of parent groups
	lineages    map[string][]*realmGroup // by path: the group, then its parents
	readers     map[string][]realmMapper // by the name of the user attribute that they copy
	held        map[roleRef]bool         // by a user, a group or a service account
	accounts    map[string]*realmUser
	needsFactor bool // the login flow requires a second factor from everybody
	// limitsOffline is true if some user lacks the role offline_access. Only then must the scope require it.
	limitsOffline bool
	usesOffline   bool // some user has that role
	// hasOwnClientRoles is true if a role of the tenant would look like that of a client in tokens.
	hasOwnClientRoles bool
	// sessionLifetime is the tenant's, in seconds, or 0 if it is not known.
	sessionLifetime int64
	tenantGroups    map[string]importer.NamedRecord

	roles                     map[roleRef]*importer.Row
	groups, scopes, providers map[string]*importer.Row // by path, name and alias
}

func newConverter(m *importer.Migration, realm *Realm) *converter {
	k := &converter{
		Migration: m, realm: realm, definitions: map[roleRef]*realmRole{}, groupRoles: map[string][]roleRef{}, accounts: map[string]*realmUser{},
		roles: map[roleRef]*importer.Row{}, groups: map[string]*importer.Row{}, scopes: map[string]*importer.Row{},
		providers: map[string]*importer.Row{}, lineages: map[string][]*realmGroup{}, readers: realm.listReaders(), held: map[roleRef]bool{},
	}
	for i, role := range realm.Roles.Realm {
		k.definitions[roleRef{"", role.Name}] = &realm.Roles.Realm[i]
	}
	for client, roles := range realm.Roles.Client {
		for i, role := range roles {
			k.definitions[roleRef{client, role.Name}] = &roles[i]
		}
	}
	k.collectGroups("", nil, realm.Groups)
	for i := range realm.Users {
		if u := &realm.Users[i]; u.ServiceAccountClientID != "" {
			k.accounts[u.ServiceAccountClientID] = u
		} else if slices.Contains(k.allRolesOf(u), roleRef{"", offlineAccess}) {
			k.usesOffline = true
		} else {
			k.limitsOffline = true
		}
	}
	k.defineUsedRoles()
	return k
}

// Migrate imports the realm. It returns only errors that stop the import; the rest is in the report of m.
func (r *Realm) Migrate(ctx context.Context, m *importer.Migration) error {
	k := newConverter(m, r)
	k.checkRealm()
	roles, err := k.convertRoles(ctx)
	if err != nil {
		return err
	}
	k.announceNames(roles)

	if k.tenantGroups, err = m.ListRecords(ctx, importer.KindGroup); err != nil {
		return err
	}
	steps := map[string]func() []*importer.Row{
		importer.KindRole: func() []*importer.Row { return roles }, importer.KindGroup: k.convertGroups, importer.KindScope: k.convertScopes,
		importer.KindProvider: k.convertProviders, importer.KindClient: k.convertClients, importer.KindUser: k.convertUsers,
	}

	lifetimes, err := m.AdoptLifetimes(ctx, r.Realm, map[string]int64{
		"session_lifetime":      min(r.SSOSessionMaxLifespan, state.MaxSessionLifetime),
		"session_idle_lifetime": min(r.SSOSessionIdleTimeout, state.MaxSessionLifetime),
	})
	if err != nil {
		return err
	}
	k.sessionLifetime = lifetimes["session_lifetime"]

	for _, kind := range importer.Kinds() {
		if steps[kind] == nil {
			continue
		}
		if err := k.ImportRows(ctx, kind, steps[kind]()); err != nil {
			return err
		}
	}
	return m.NoteGone(ctx, r.Realm, importer.KindUser, importer.KindClient)
}

// announceNames tells the migration the names of all records, since each kind is converted only when its turn comes.
func (k *converter) announceNames(roles []*importer.Row) {
	for _, r := range roles {
		k.AnnounceName(importer.KindRole, r.Name)
	}
	for path := range k.groupRoles {
		k.AnnounceName(importer.KindGroup, strings.TrimPrefix(path, "/"))
	}
	for _, s := range k.realm.ClientScopes {
		k.AnnounceName(importer.KindScope, s.Name)
	}
	for _, p := range k.realm.IdentityProviders {
		k.AnnounceName(importer.KindProvider, p.Alias)
	}
	for _, c := range k.realm.Clients {
		k.AnnounceName(importer.KindClient, c.ClientID)
	}
	for _, u := range k.realm.Users {
		k.AnnounceName(importer.KindUser, u.Username)
	}
}

// checkRealm reports the realm's settings that stay behind.
func (k *converter) checkRealm() {
	realm := k.realm
	defaultAction := slices.Contains(realm.RequiredActions, struct{ Enabled, DefaultAction bool }{true, true})
	for _, gap := range []struct {
		applies   bool
		what, fix string
	}{
		{!realm.Enabled, "the realm is disabled, so its clients, users and identity providers are disabled", "enable the realm and export it again"},
		{len(realm.Users) == len(k.accounts), "the export has no users", "if the realm has users, export it with 'kc.sh export'; the admin console leaves them out"},
		{true, "sessions, refresh tokens, consents and signing keys", "users sign in again; let gateways accept both servers meanwhile"},
		{true, "an empty aud: without an audience mapper or client roles, a token gets the tenant's default audience, or else the issuer", importer.FixAudience},
		{true, importer.GapSubscriptions, importer.FixSubscriptions},
		{true, `the values of "acr" and "updated_at", which this server sets itself`, "let applications accept this server's values"},
		{true, "the lifetime of pushed requests, which is 90 seconds here", "let applications send the user on at once"},
		{!realm.RevokeRefreshToken, "reusable refresh tokens: here each use replaces the token", "let applications store the new token, or turn refresh_token_rotation off"},
		{!realm.OfflineSessionMaxLifespanEnabled, "offline tokens without a maximum lifetime: here they end after a year", "raise a client's offline_token_lifetime if that is too short"},
		{realm.BruteForceProtected, "the settings of brute force detection", "set lockout_failures, lockout_window and lockout_time with 'keyraft tenant set'"},
		{defaultAction, "the required actions for new users", "set must_change_password or second_factor when you create a user"},
		{true, "the mappers of client scopes become claim rules of the clients that have the scope now", "give a new client claim_rules, or the token profile keycloak"},
		{true, "empty claims: a token leaves out an empty text, list or object", "let applications accept a missing claim"},
		{true, "themes", "set the tenant's branding"},
		{realm.PasswordPolicy != "", "the password policy", "set password_min_length and password_refused with 'keyraft tenant set'"},
		{realm.RegistrationAllowed, "users cannot register themselves", "create users through the admin API"},
		{k.hasDefaultRights(), "the default roles and groups for new users; imported users keep theirs", "name the roles and groups when you create a user"},
		{hasGroupAttributes(realm.Groups), "the attributes of groups: members get a copy of those that go into tokens", "change the claims of a user who joins or leaves such a group"},
		{realm.SMTPServer.Text("host") != "", "the mail server", "configure it in the settings of the nodes"},
		{len(realm.ClientPolicies.Policies) > 0, "client policies", "set the same rules, such as require_pkce, with 'keyraft tenant set'"},
		{len(realm.Organizations) > 0, "organizations", "use groups or tenants"},
		{len(realm.FederatedUsers) > 0, "the data that Keycloak keeps about users of other stores", "assign their roles here, or map them from the directory"},
	} {
		if gap.applies {
			k.NoteServerGap(realm.Realm, gap.what, gap.fix)
		}
	}

	for _, kind := range slices.Sorted(maps.Keys(realm.Components)) {
		for _, component := range realm.Components[kind] {
			switch kind[strings.LastIndex(kind, ".")+1:] {
			case "KeyProvider", "ClientRegistrationPolicy": // keys are reported above, and registration stays as the tenant has it
			case "UserStorageProvider":
				k.NoteServerGap(realm.Realm, fmt.Sprintf("the user federation %.64q (%.32s)", component.Name, component.ProviderID),
					"connect the directory with 'keyraft user-store create'")
			default:
				k.NoteServerGap(realm.Realm, fmt.Sprintf("the component %.64q (%.100s)", component.ProviderID, kind), "check what it does in Keycloak, and set the same by hand")
			}
		}
	}

	k.checkFlow(realm.BrowserFlow, true, map[string]bool{})
	k.checkFlow(realm.DirectGrantFlow, true, map[string]bool{})
	k.NoteServerGaps(realm.Realm, realm.Rest.ListGaps("the member", harmlessInRealm))
	k.NoteServerGaps(realm.Realm, realm.Attributes.ListGaps("the attribute", harmlessInRealm))
}

// hasDefaultRights reports whether Keycloak gives each new user a group, or a role that is not built in.
func (k *converter) hasDefaultRights() bool {
	roles := k.expandRoles([]roleRef{{"", k.realm.DefaultRole.Name}})
	isCustom := func(ref roleRef) bool { return !k.isBuiltinRole(ref) }
	return len(k.realm.DefaultGroups) > 0 || slices.ContainsFunc(roles, isCustom)
}

func hasGroupAttributes(groups []realmGroup) bool {
	return slices.ContainsFunc(groups, func(g realmGroup) bool { return len(g.Attributes) > 0 || hasGroupAttributes(g.SubGroups) })
}

// checkFlow looks for steps of the login flow that this server does not take by itself. always is false inside a
// conditional flow. seen holds the flows that were checked.
func (k *converter) checkFlow(alias string, always bool, seen map[string]bool) {
	i := slices.IndexFunc(k.realm.AuthenticationFlows, func(f realmFlow) bool { return f.Alias == alias })
	if i < 0 || seen[alias] {
		return
	}
	seen[alias] = true
	for _, step := range k.realm.AuthenticationFlows[i].AuthenticationExecutions {
		if step.Requirement == "DISABLED" {
			continue
		}
		switch step.Authenticator {
		case "":
			k.checkFlow(step.FlowAlias, always && step.Requirement != "CONDITIONAL", seen)
		case "auth-otp-form", "webauthn-authenticator", "direct-grant-validate-otp":
			k.needsFactor = k.needsFactor || always && step.Requirement != "OPTIONAL" // as conditions were written before Keycloak 8
		case "auth-cookie", "identity-provider-redirector", "organization", "auth-username-password-form",
			"auth-username-form", "auth-password-form", "conditional-user-configured", "conditional-credential",
			"auth-recovery-authn-code-form", "direct-grant-validate-username", "direct-grant-validate-password":
		default:
			k.NoteServerGap(k.realm.Realm, fmt.Sprintf("the step %.64s of the login flow", step.Authenticator), "check whom it stops; set second_factor or enabled for those users before they sign in")
		}
	}
}

func refsOf(realm []string, clients map[string][]string) (refs []roleRef) {
	for _, name := range realm {
		refs = append(refs, roleRef{"", name})
	}
	for _, client := range slices.Sorted(maps.Keys(clients)) {
		for _, name := range clients[client] {
			refs = append(refs, roleRef{client, name})
		}
	}
	return refs
}

// expandRoles returns the roles with all roles that their composites contain, each once.
func (k *converter) expandRoles(refs []roleRef) (all []roleRef) {
	seen := map[roleRef]bool{}
	for next := slices.Clone(refs); len(next) > 0; next = next[1:] {
		if ref := next[0]; !seen[ref] {
			seen[ref] = true
			all = append(all, ref)
			if role := k.definitions[ref]; role != nil {
				next = append(next, refsOf(role.Composites.Realm, role.Composites.Client)...)
				if role.Composites.Client == nil {
					next = append(next, refsOf(nil, role.Composites.Application)...)
				}
			}
		}
	}
	return all
}

// allRolesOf returns every role that a user has in Keycloak.
func (k *converter) allRolesOf(u *realmUser) []roleRef {
	refs := refsOf(u.RealmRoles, u.ClientRoles)
	for _, path := range u.Groups {
		refs = append(refs, k.groupRoles[path]...)
	}
	return k.expandRoles(refs)
}

// nameRoles returns the names that the roles and their composites have in the tenant.
func (k *converter) nameRoles(refs []roleRef) []string {
	var names []string
	for _, ref := range k.expandRoles(refs) {
		if r := k.roles[ref]; r.IsUsable() {
			names = append(names, r.Name)
		}
	}
	return importer.SortedSet(names)
}

// isAdminClient reports whether the roles of a client administer Keycloak.
func (k *converter) isAdminClient(id string) bool {
	return id == "realm-management" || k.realm.Realm == "master" && strings.HasSuffix(id, "-realm")
}

// isBuiltinClient reports whether a client is a part of Keycloak itself.
func (k *converter) isBuiltinClient(id string) bool {
	builtins := []string{"account", "account-console", "admin-cli", "admin-permissions", "broker", "security-admin-console"}
	return k.isAdminClient(id) || slices.Contains(builtins, id)
}

// isBuiltinRole reports whether a role is one that Keycloak defines. It comes along only if tokens show it.
func (k *converter) isBuiltinRole(ref roleRef) bool {
	if ref.client != "" {
		return k.isBuiltinClient(ref.client) || ref.name == "uma_protection"
	}
	return ref.name == "uma_authorization" || ref.name == k.realm.DefaultRole.Name || ref.name == offlineAccess
}

// mark ends the description of an imported role or group. It tells those of an earlier run from the tenant's own.
func (k *converter) mark() string { return "(from the Keycloak realm " + k.realm.Realm + ")" }

// convertRoles names the realm's roles. A role gets the realm's name as a prefix if its own name already gives
// rights in the tenant.
func (k *converter) convertRoles(ctx context.Context) (rows []*importer.Row, err error) {
	existing, err := k.ListRecords(ctx, importer.KindRole)
	if err != nil {
		return nil, err
	}
	mark := k.mark()
	for name, role := range existing {
		k.hasOwnClientRoles = k.hasOwnClientRoles || strings.Contains(name, "/") && !strings.HasSuffix(role.Description, mark)
	}
	isTaken := func(name string) (bool, error) {
		role, exists := existing[name]
		scope, err := k.AdminScopeOfRole(ctx, name)
		return scope != "" || exists && !strings.HasSuffix(role.Description, mark), err
	}

	for _, ref := range slices.SortedFunc(maps.Keys(k.definitions), func(x, y roleRef) int {
		return cmp.Or(strings.Compare(x.client, y.client), strings.Compare(x.name, y.name))
	}) {
		if k.isAdminClient(ref.client) || k.isBuiltinRole(ref) && !k.held[ref] {
			continue
		}

		r := &importer.Row{Name: ref.name}
		if ref.client != "" {
			r.Name = ref.client + "/" + ref.name
		}
		inTokens := r.Name
		if ref.client == "" && strings.Contains(ref.name, "/") {
			inTokens = "/" + ref.name
		}

		taken, err := isTaken(r.Name)
		if err != nil {
			return nil, err
		}
		if taken {
			r.NoteGap(fmt.Sprintf("the name %.100s, because a role of this name has its own rights here", r.Name), "use the new name when you assign it; tokens keep the old one")
			r.Name = k.realm.Realm + "/" + r.Name
			if taken, err = isTaken(r.Name); err != nil {
				return nil, err
			}
		}
		if taken {
			r.Refuse("a role of this name has its own rights here", "assign it by hand where you intend that")
		}

		description := strings.TrimSpace(cleanDescription(r, k.definitions[ref].Description) + " " + mark)
		r.Body = map[string]any{"name": r.Name, "description": description}
		if inTokens != r.Name {
			r.Body["keycloak_name"] = inTokens
		}
		if ref.client != "" && strings.Contains(ref.name, "/") {
			r.Refuse("the slash in its name would make it the role of another client in tokens", "rename it in Keycloak")
		}
		r.AccountFor(k.definitions[ref].Rest, "the member", harmlessInRole)
		k.roles[ref] = r
		rows = append(rows, r)
	}
	return rows, nil
}

// cleanDescription shortens a description, and drops one that is a key for Keycloak's translations.
func cleanDescription(r *importer.Row, text string) string {
	if strings.HasPrefix(text, "${") {
		return ""
	}
	if len(text) > maxRecordText {
		r.NoteGap(fmt.Sprintf("its description is cut to %d bytes", maxRecordText), "write a shorter one if the end matters")
	}
	return strings.ToValidUTF8(text[:min(len(text), maxRecordText)], "")
}

// collectGroups records the roles of groups and of their subgroups. inherited holds the parent's roles.
func (k *converter) collectGroups(parent string, inherited []roleRef, groups []realmGroup) {
	for _, g := range groups {
		path := absoluteGroupPath(cmp.Or(g.Path, parent+"/"+g.Name))
		refs := slices.Concat(inherited, refsOf(g.RealmRoles, g.ClientRoles))
		if _, twice := k.groupRoles[path]; twice { // a slash in a name can give two groups one path
			k.groupRoles[path] = nil
			k.NoteServerGap(k.realm.Realm, fmt.Sprintf("the roles of the groups that share the path %.200q", path), "rename one of the groups in Keycloak")
		} else {
			k.groupRoles[path] = refs
		}
		k.lineages[path] = append([]*realmGroup{&g}, k.lineages[parent]...)
		k.collectGroups(path, refs, g.SubGroups)
	}
}

func (k *converter) convertGroups() (rows []*importer.Row) {
	for _, path := range slices.Sorted(maps.Keys(k.groupRoles)) {
		r := &importer.Row{Name: strings.TrimPrefix(path, "/")}
		roles := k.nameRoles(k.groupRoles[path])
		r.Body = map[string]any{"name": r.Name, "roles": roles, "description": k.mark()}
		// Equal roles prove nothing, because applications and cross-app rules name groups too.
		if own, exists := k.tenantGroups[r.Name]; exists && !strings.HasSuffix(own.Description, k.mark()) {
			r.Result = importer.ResultDiffers
			r.NoteGap("its members, because a group of this name already exists with its own rights", "add them by hand where you intend that")
		}
		r.AccountFor(k.lineages[path][0].Rest, "the member", harmlessInGroup)
		k.groups[path] = r
		rows = append(rows, r)
	}
	return rows
}

// isStandardScope reports whether OpenID Connect defines the scope, so that the tenant need not.
func isStandardScope(name string) bool {
	return slices.Contains([]string{"openid", "profile", "email", "phone", "address", offlineAccess}, name)
}

// isOutOfUse reports whether the scope is offline_access, and no user can get it. The clients then lose it, because a
// required role would take it from the tenant's other users too.
func (k *converter) isOutOfUse(scope string) bool {
	return scope == offlineAccess && k.limitsOffline && !k.usesOffline
}

// isHidden reports whether Keycloak leaves the scope's name out of tokens.
func (s *realmScope) isHidden() bool { return s.Attributes.Text("include.in.token.scope") == "false" }

func (r *Realm) findScope(name string) *realmScope {
	if i := slices.IndexFunc(r.ClientScopes, func(s realmScope) bool { return s.Name == name }); i >= 0 {
		return &r.ClientScopes[i]
	}
	return nil
}

// requiredRolesOf returns the roles of which a user needs one to get a scope. None means that everybody gets it.
func (k *converter) requiredRolesOf(scope string) []roleRef {
	if scope == offlineAccess && !k.limitsOffline {
		return nil
	}
	return k.mappedRolesOf("", scope)
}

// mappedRolesOf returns the roles in the scope mappings of a client or of a scope. One of the two is "".
func (k *converter) mappedRolesOf(clientID, scope string) (refs []roleRef) {
	add := func(client string, mappings []realmScopeMapping) {
		for _, m := range mappings {
			if m.Client != clientID || m.ClientScope != scope {
				continue
			}
			for _, name := range m.Roles {
				refs = append(refs, roleRef{client, name})
			}
		}
	}
	add("", k.realm.ScopeMappings)
	for client, mappings := range k.realm.ClientScopeMappings {
		add(client, mappings)
	}
	return refs
}

func (k *converter) convertScopes() (rows []*importer.Row) {
	for _, s := range k.realm.ClientScopes {
		required := k.requiredRolesOf(s.Name)
		if s.Protocol != openIDConnect { // it serves only clients that are refused
			continue
		}
		if k.isOutOfUse(s.Name) {
			k.NoteServerGap(k.realm.Realm, "the scope offline_access, because no user has its role", "add it to the clients that need offline tokens")
			continue
		}

		r := &importer.Row{Name: s.Name}
		var audiences []string
		if !isStandardScope(s.Name) { // every client of the tenant can have those
			audiences = k.audiencesOf(s.Name)
		}
		if s.isHidden() {
			r.NoteGap("Keycloak leaves its name out of tokens; here they have it if it is requested or requires a role", "make sure that no API takes the name for a right")
		}

		r.AccountFor(s.Rest, "the member", harmlessInScope)
		r.AccountFor(s.Attributes, "the attribute", harmlessInScope)
		if isStandardScope(s.Name) && len(required) == 0 { // it needs no record
			for _, gap := range r.Gaps {
				k.NoteServerGap(k.realm.Realm, fmt.Sprintf("the scope %q: %s", s.Name, gap.What), gap.Fix)
			}
			continue
		}

		roles := k.nameRoles(required)
		r.Body = map[string]any{
			"name": s.Name, "description": cleanDescription(r, s.Description), "roles": roles, "audiences": audiences,
			"includes": []string{}, "claims": []string{}, "claim_rules": []string{}, // a scope of the tenant that has any of these differs
		}
		r.Body["assigned_only"] = !isStandardScope(s.Name) // in Keycloak, a client has only the scopes that were assigned to it
		switch {
		case strings.HasPrefix(s.Name, oauth.OwnScopes):
			r.Refuse("scopes that begin with keyraft: give access to this server's own APIs", "rename it in Keycloak")
		case !oauth.ValidScope(s.Name):
			r.Refuse("its name is not printable ASCII without spaces, quotes and backslashes", "rename it in Keycloak")
		case len(required) > 0 && len(roles) == 0:
			r.Refuse("none of the roles that it requires comes along", "create it by hand with other roles, and add it to its clients")
		case s.Attributes.Text("is.dynamic.scope") == "true":
			r.Refuse("it is a dynamic scope", "define each value as a scope, or use authorization_details")
		case s.Name == offlineAccess:
			r.NoteGap("some users lack the role offline_access, so the scope requires this role in the whole tenant", "give the role to the tenant's other users, or delete the scope's definition")
		}

		k.scopes[s.Name] = r
		rows = append(rows, r)
	}
	return rows
}
