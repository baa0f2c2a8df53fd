package claims

import (
	"cmp"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

// keycloakSources begins the sources that divide roles into those of the realm and those of clients.
const keycloakSources = "keycloak:"

var (
	bothTokens = []string{clients.InAccessToken, clients.InIDToken}

	// keycloakProfile adds what Keycloak's default client scopes put into tokens. Userinfo follows the scopes anyway.
	keycloakProfile = clients.ClaimRulesTo([]clients.ClaimRule{
		{Claim: "typ", Value: []byte(`"Bearer"`)},
		{Claim: "typ", Value: []byte(`"ID"`), Targets: []string{clients.InIDToken}},
		{Claim: "azp", Source: clients.SourceClientID, Targets: bothTokens},
		{Claim: "realm_access.roles", Source: clients.SourceRealmRoles},
		{Claim: "resource_access", Source: clients.SourceResourceAccess},
		{Claim: "preferred_username", Source: clients.SourceSubject, Prefix: identity.ServiceAccountPrefix, For: clients.ForClients},
		{Claim: "preferred_username", Source: "username", Targets: bothTokens},
		{Claim: "name", Source: "name", Targets: bothTokens},
		{Claim: "given_name", Source: "given_name", Targets: bothTokens},
		{Claim: "family_name", Source: "family_name", Targets: bothTokens},
		{Claim: "email", Source: clients.SourceAnyEmail, Targets: bothTokens},
		{Claim: "email_verified", Source: "email_verified", Targets: bothTokens},
	})
)

// profileOf returns the rules of a client's access_token_profile. A shared client has none, because another tenant
// has chosen its profile.
func profileOf(c *state.Client) []*state.ClaimRule {
	if c.GetAccessTokenProfile() != clients.ProfileKeycloak || c.GetSharedBy() != "" {
		return nil
	}
	return keycloakProfile
}

// splitRole returns a role's client and name as Keycloak has them. client is "" for a role of the realm.
func (t *Token) splitRole(stored string) (client, name string) {
	role := t.View.Role(t.Tenant.GetId(), stored)
	if name, isOfRealm := strings.CutPrefix(role.GetKeycloakName(), "/"); isOfRealm {
		return "", name
	}
	name = cmp.Or(role.GetKeycloakName(), stored)
	if i := strings.LastIndexByte(name, '/'); i > 0 { // a client's id can be a URL
		return name[:i], name[i+1:]
	}
	return "", name
}

// keycloakRoles picks the roles of the realm or those of clients, as source says. All are JSON strings.
func (t *Token) keycloakRoles(roles []string, source string) (picked []string) {
	for _, role := range roles {
		switch client, name := t.splitRole(unquote(role)); {
		case client == "" && source == clients.SourceRealmRoles:
			picked = append(picked, quote(name))
		case client != "" && source == clients.SourceClientRoles:
			picked = append(picked, quote(client+"/"+name))
		case client != "" && client != t.Client.GetId() && source == clients.SourceRoleClients:
			picked = append(picked, quote(client))
		}
	}
	return picked
}

// Audiences returns the audiences that rules take from the subject's roles, as Keycloak's "audience resolve" mapper does.
// Only approved clients get any. The caller must still ask the rules of the APIs.
func (t *Token) Audiences() (audiences []string) {
	if !t.Client.IsApproved() {
		return nil
	}
	for _, rule := range t.rulesFor(clients.InAudience) {
		for _, item := range splitList(cmp.Or(t.valueOf(rule), "[]")) {
			if audience := unquote(item); oauth.ValidAudience(audience) {
				audiences = append(audiences, audience)
			}
		}
	}
	return audiences
}

// resourceAccess returns the roles of clients as the JSON {CLIENT: {"roles": [...]}}, or "" if there are none.
func (t *Token) resourceAccess(roles []string, prefix string) string {
	var root node
	lists := map[string][]string{}
	for _, role := range roles {
		if client, name := t.splitRole(unquote(role)); client != "" {
			root.child(client)
			lists[client] = append(lists[client], quote(prefix+name))
		}
	}
	for client, list := range lists {
		root.child(client).child("roles").value = joinList(list)
	}
	return string(root.appendJSON(nil))
}
