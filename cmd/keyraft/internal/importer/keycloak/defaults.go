package keycloak

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
)

// An export names every setting, but people also write realm files by hand. This file fills in what such a file
// leaves out, and reads the names of old versions.

// SetDefaults sets what Keycloak assumes for a realm.
func (r *Realm) SetDefaults() {
	r.Enabled = true
	r.LoginWithEmailAllowed = true
	r.DefaultSignatureAlgorithm = "RS256"
	r.BrowserFlow = "browser"
	r.DirectGrantFlow = "direct grant"
}

// SetDefaults enables the client.
func (c *realmClient) SetDefaults() { c.Enabled = true }

// SetDefaults enables the provider.
func (p *realmProvider) SetDefaults() { p.Enabled = true }

// SetDefaults chooses OpenID Connect.
func (s *realmScope) SetDefaults() { s.Protocol = openIDConnect }

// upgrade gives the realm the form in which a current Keycloak would export it.
func (r *Realm) upgrade() {
	for name, lifetime := range map[string]struct {
		field    *int64
		standard int64
	}{
		"accessTokenLifespan":             {&r.AccessTokenLifespan, 300},
		"ssoSessionIdleTimeout":           {&r.SSOSessionIdleTimeout, 1800},
		"ssoSessionMaxLifespan":           {&r.SSOSessionMaxLifespan, 36_000},
		"offlineSessionIdleTimeout":       {&r.OfflineSessionIdleTimeout, 30 * 86_400},
		"offlineSessionMaxLifespan":       {&r.OfflineSessionMaxLifespan, 60 * 86_400},
		"clientSessionIdleTimeout":        {&r.ClientSessionIdleTimeout, 0},
		"clientSessionMaxLifespan":        {&r.ClientSessionMaxLifespan, 0},
		"clientOfflineSessionIdleTimeout": {&r.ClientOfflineSessionIdleTimeout, 0},
		"clientOfflineSessionMaxLifespan": {&r.ClientOfflineSessionMaxLifespan, 0},
	} {
		seconds, _ := strconv.ParseInt(r.Attributes.Text(name), 10, 64) // some versions repeat it as an attribute
		*lifetime.field = cmp.Or(shortest(*lifetime.field, seconds), lifetime.standard)
	}
	r.OfflineSessionMaxLifespanEnabled = r.Attributes.IsOn("offlineSessionMaxLifespanEnabled") || r.OfflineSessionMaxLifespanEnabled

	for i := range r.OAuthClients {
		r.OAuthClients[i].ConsentRequired = true
		r.OAuthClients[i].FullScopeAllowed = new(false)
	}
	for _, c := range slices.Concat(r.Applications, r.OAuthClients) {
		c.ClientID = cmp.Or(c.Name, c.ClientID)
		r.Clients = append(r.Clients, c)
	}

	for i := range r.Clients {
		c := &r.Clients[i]
		// Authorization services turn the service account on, but then it gets no role for them.
		c.managesResources = c.ServiceAccountsEnabled && c.AuthorizationServicesEnabled
		c.ServiceAccountsEnabled = c.ServiceAccountsEnabled || c.AuthorizationServicesEnabled
		directOnly := c.DirectGrantsOnly != nil && *c.DirectGrantsOnly
		c.StandardFlowEnabled = cmp.Or(c.StandardFlowEnabled, new(len(c.RedirectURIs) > 0 && !directOnly))
		c.DirectAccessGrantsEnabled = cmp.Or(c.DirectAccessGrantsEnabled, &directOnly)
		c.FullScopeAllowed = cmp.Or(c.FullScopeAllowed, new(!c.ConsentRequired))
	}

	r.Roles.Client = preferNewer(r.Roles.Client, r.Roles.Application, r.Rest, "roles.application")
	r.ClientScopeMappings = preferNewer(r.ClientScopeMappings, r.ApplicationScopeMappings, r.Rest, "applicationScopeMappings")
	for i, path := range r.DefaultGroups {
		r.DefaultGroups[i] = absoluteGroupPath(path)
	}
	for i := range r.Users {
		r.Users[i].upgrade()
	}
}

// preferNewer chooses between a member and its old name. If there are both, it leaves the old one to the report.
func preferNewer[T any](newer, older map[string]T, rest importer.Members, oldName string) map[string]T {
	if newer == nil {
		return older
	}
	if len(older) > 0 {
		rest.Set(oldName, "ignored")
	}
	return newer
}

func (u *realmUser) upgrade() {
	u.Username = strings.ToLower(u.Username)
	u.Email = strings.ToLower(u.Email)
	u.ClientRoles = preferNewer(u.ClientRoles, u.ApplicationRoles, u.Rest, "applicationRoles")
	for i, path := range u.Groups {
		u.Groups[i] = absoluteGroupPath(path)
	}
	for i := range u.Credentials {
		c := &u.Credentials[i]
		if c.HashedSaltedValue == "" || c.SecretData != "" {
			continue
		}
		c.SecretData = string(encode(map[string]string{"value": c.HashedSaltedValue, "salt": c.Salt}))
		c.CredentialData = string(encode(map[string]any{
			"algorithm": c.Algorithm, "hashIterations": c.HashIterations, "subType": c.Type, "digits": c.Digits, "period": c.Period,
		}))
		if c.Type == "totp" {
			c.Type = "otp"
		}
	}
}

// encode returns the JSON of a value that consists of texts, numbers and booleans.
func encode(value any) json.RawMessage {
	text, _ := json.Marshal(value) // such a value always encodes
	return text
}

func absoluteGroupPath(path string) string { return "/" + strings.TrimPrefix(path, "/") }

// addBuiltins adds the scopes and roles that Keycloak creates if the file does not have them.
func (r *Realm) addBuiltins() {
	isDefined := func(name string) bool { return r.findScope(name) != nil }
	if r.Attributes.IsOn("CreateDefaultClientScopes") || r.ClientScopes == nil {
		r.ClientScopes = append(r.ClientScopes, slices.DeleteFunc(builtinScopes(), func(s realmScope) bool { return isDefined(s.Name) })...)
		r.DefaultDefaultClientScopes = append(r.DefaultDefaultClientScopes, "profile", "email", "roles", "web-origins", "acr", "basic")
		r.DefaultOptionalClientScopes = append(r.DefaultOptionalClientScopes, "address", "phone", "microprofile-jwt")
	}
	if r.DefaultDefaultClientScopes == nil && r.DefaultOptionalClientScopes == nil {
		r.DefaultOptionalClientScopes = slices.DeleteFunc([]string{"profile", "email", "address", "phone"}, isDefined)
	}

	if r.findScope(offlineAccess) == nil {
		r.ClientScopes = append(r.ClientScopes, realmScope{Name: offlineAccess, Protocol: openIDConnect})
		r.DefaultOptionalClientScopes = append(r.DefaultOptionalClientScopes, offlineAccess)
	}
	// Keycloak asks for the role before it issues an offline token, with or without this mapping.
	r.ScopeMappings = append(r.ScopeMappings, realmScopeMapping{ClientScope: offlineAccess, Roles: []string{offlineAccess}})

	for i := range r.Clients {
		if c := &r.Clients[i]; c.DefaultClientScopes == nil && c.OptionalClientScopes == nil {
			c.DefaultClientScopes = r.DefaultDefaultClientScopes
			c.OptionalClientScopes = r.DefaultOptionalClientScopes
		}
	}
	r.addBuiltinRoles()
}

func (r *Realm) addBuiltinRoles() {
	// define returns the index of a realm role, and whether the file lacked it.
	define := func(name string) (int, bool) {
		if i := slices.IndexFunc(r.Roles.Realm, func(role realmRole) bool { return role.Name == name }); i >= 0 {
			return i, false
		}
		r.Roles.Realm = append(r.Roles.Realm, realmRole{Name: name})
		return len(r.Roles.Realm) - 1, true
	}

	if _, isNew := define(offlineAccess); isNew {
		r.DefaultRoles = append(r.DefaultRoles, offlineAccess)
	}
	// Keycloak looks for this role after it has created those that users name.
	const uma = "uma_authorization"
	if _, isNew := define(uma); isNew && !slices.ContainsFunc(r.Users, func(u realmUser) bool { return slices.Contains(u.RealmRoles, uma) }) {
		r.DefaultRoles = append(r.DefaultRoles, uma)
	}

	r.DefaultRole.Name = cmp.Or(r.DefaultRole.Name, r.chooseDefaultRole())
	i, _ := define(r.DefaultRole.Name)
	defaults := &r.Roles.Realm[i].Composites
	defaults.Realm = append(defaults.Realm, r.DefaultRoles...)
	for _, c := range r.Clients {
		defaults.Client = appendAt(defaults.Client, c.ClientID, c.DefaultRoles...)
	}

	if !slices.ContainsFunc(r.Clients, func(c realmClient) bool { return c.ClientID == "account" }) {
		defaults.Client = appendAt(defaults.Client, "account", "view-profile", "manage-account")
		manager := realmRole{Name: "manage-account"}
		manager.Composites.Client = map[string][]string{"account": {"manage-account-links"}}
		r.Roles.Client = appendAt(r.Roles.Client, "account", manager)
	}
}

// chooseDefaultRole returns the name of the role that Keycloak creates for a file without defaultRole. It leaves a
// role of the file alone that has the usual name, and appends a number instead (RealmManager.determineDefaultRoleName).
func (r *Realm) chooseDefaultRole() string {
	usual := "default-roles-" + strings.ToLower(r.Realm)
	name := usual
	for i := 1; slices.ContainsFunc(r.Roles.Realm, func(role realmRole) bool { return role.Name == name }); i++ {
		name = usual + "-" + strconv.Itoa(i)
	}
	return name
}

// appendAt appends to a list in a map, which may be nil.
func appendAt[T any](lists map[string][]T, key string, items ...T) map[string][]T {
	if lists == nil {
		lists = map[string][]T{}
	}
	if len(items) > 0 {
		lists[key] = append(lists[key], items...)
	}
	return lists
}

// builtinScopes returns the client scopes of a new realm in Keycloak 26, with the mappers that need a rule here.
func builtinScopes() []realmScope {
	mapper := func(kind, claim string, settings ...string) realmMapper {
		m := realmMapper{Name: claim, ProtocolMapper: kind, Config: importer.Members{}}
		for _, setting := range append(settings, "claim.name="+claim, "access.token.claim=true") {
			name, value, _ := strings.Cut(setting, "=")
			m.Config.Set(name, value)
		}
		return m
	}

	const inID, list, boolean = "id.token.claim=true", "multivalued=true", "jsonType.label=boolean"
	attribute := func(claim, name string, settings ...string) realmMapper {
		return mapper(attributeMapper, claim, append(settings, inID, "user.attribute="+name)...)
	}
	scope := func(name string, isShown bool, mappers ...realmMapper) realmScope {
		s := realmScope{Name: name, Protocol: openIDConnect, ProtocolMappers: mappers, Attributes: importer.Members{}}
		s.Attributes.Set("include.in.token.scope", strconv.FormatBool(isShown))
		return s
	}

	profile := []realmMapper{
		mapper(nameMapper, "name", inID), attribute("preferred_username", "username"), attribute("given_name", "firstName"),
		attribute("family_name", "lastName"), attribute("middle_name", "middleName"),
	}
	for _, name := range []string{"nickname", "profile", "picture", "website", "gender", "birthdate", "zoneinfo", "locale"} {
		profile = append(profile, attribute(name, name))
	}

	return []realmScope{
		scope("profile", true, profile...),
		scope("email", true, attribute("email", "email"),
			mapper(propertyMapper, "email_verified", inID, boolean, "user.attribute=emailVerified")),
		scope("address", true, mapper(addressMapper, "address", inID)),
		scope("phone", true, attribute("phone_number", "phoneNumber"), attribute("phone_number_verified", "phoneNumberVerified", boolean)),
		scope("microprofile-jwt", true, attribute("upn", "username"), mapper(realmRoleMapper, "groups", inID, list)),
		scope("roles", false, mapper(realmRoleMapper, "realm_access.roles", list),
			mapper(clientRoleMapper, "resource_access.${client_id}.roles", list), mapper(roleAudienceMapper, "aud")),
		scope("web-origins", false, mapper(originsMapper, "allowed-origins")), scope("acr", false), scope("basic", false),
	}
}

// defineUsedRoles records which roles somebody has, and adds those that the file does not define.
func (k *converter) defineUsedRoles() {
	define := func(refs []roleRef) {
		for _, ref := range k.expandRoles(refs) {
			k.held[ref] = true
			if k.definitions[ref] == nil {
				k.definitions[ref] = &realmRole{Name: ref.name}
			}
		}
	}
	for _, refs := range k.groupRoles {
		define(refs)
	}
	for i := range k.realm.Users {
		define(refsOf(k.realm.Users[i].RealmRoles, k.realm.Users[i].ClientRoles))
	}
	for i := range k.realm.Clients {
		if c := &k.realm.Clients[i]; c.ServiceAccountsEnabled {
			define(k.allRolesOf(k.serviceAccountOf(c)))
		}
	}
}
