package keycloak

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/oauth"
)

// providerMapper turns what an identity provider says into a user's roles, attributes or name.
type providerMapper struct {
	Name, IdentityProviderAlias, IdentityProviderMapper string
	Config                                              importer.Members
}

// mappingEntry is an entry of a provider's role_mapping or claim_mapping.
type mappingEntry struct {
	Remote string `json:"remote"`
	Local  string `json:"local"`
}

// singleClaimTemplate matches a template for user names that is one claim or attribute, after the provider's alias at most.
var singleClaimTemplate = lazyregexp.New(`^(\$\{ALIAS\}\.)?\$\{(?:CLAIM|ATTRIBUTE)\.([^}| ]+)\}$`)

// convertProviderMappers gives the provider of r the rules that do what its mappers did, and reports the other mappers.
func (k *converter) convertProviderMappers(r *importer.Row, p realmProvider) {
	for _, m := range k.realm.IdentityProviderMappers {
		if m.IdentityProviderAlias != p.Alias {
			continue
		}
		mode := m.Config.Text("syncMode")
		isForced := mode == "FORCE" || mode == "INHERIT" && p.Config.Text("syncMode") == "FORCE"

		var fix string
		switch m.IdentityProviderMapper {
		case "oidc-role-idp-mapper", "saml-role-idp-mapper", "keycloak-oidc-role-to-role-idp-mapper",
			"oidc-advanced-role-idp-mapper", "saml-advanced-role-idp-mapper":
			fix = k.convertRoleMapper(r, m, isForced)
		case "oidc-user-attribute-idp-mapper", "saml-user-attribute-idp-mapper":
			fix = convertAttributeMapper(r, m, isForced)
		case "oidc-username-idp-mapper", "saml-username-idp-mapper":
			fix = convertUsernameMapper(r, m)
		default:
			fix = "check what it does in Keycloak; here a provider has role_mapping and claim_mapping"
		}
		if fix != "" {
			r.NoteGap(fmt.Sprintf("its mapper %.64q (%.64s)", m.Name, m.IdentityProviderMapper), fix)
		}
	}
}

// convertRoleMapper adds a mapper's rule, or returns what to do instead. isForced says that Keycloak applies it at every login, as
// this server would. Any other would give its role to users who do not get it in Keycloak.
func (k *converter) convertRoleMapper(r *importer.Row, m providerMapper, isForced bool) (fix string) {
	claim, value := m.findCondition()
	roles := k.nameRoles([]roleRef{k.findRole(m.Config.Text("role"))})
	switch {
	case claim == "" || value == "":
		return "a rule here compares one claim with one value; let the provider send such a claim, and add it to role_mapping"
	case len(roles) == 0:
		return "its role does not come along; name another in role_mapping"
	case r.Initial["roles_claim"] != nil && r.Initial["roles_claim"] != claim:
		return fmt.Sprintf("a provider has one roles_claim, so let it send %.64q in %.100q too, and add that to role_mapping",
			value, r.Initial["roles_claim"])
	case !isForced:
		return fmt.Sprintf("its sync mode is not Force, but rules here apply at every login; if you want that, set roles_claim to %.100q, "+
			"and map %.100q to %.200q in role_mapping", claim, value, roles)
	}

	r.Initial["roles_claim"] = claim
	for _, role := range roles {
		addMapping(r, "role_mapping", mappingEntry{value, role})
	}
	return ""
}

// findCondition returns the claim and the value for which a mapper gives its role. Both are "" if it asks for more than that.
func (m providerMapper) findCondition() (claim, value string) {
	if external := m.Config.Text("external.role"); external != "" {
		if i := strings.LastIndex(external, "."); i >= 0 {
			return "resource_access." + external[:i] + ".roles", external[i+1:]
		}
		return "realm_access.roles", external
	}
	if !strings.Contains(m.IdentityProviderMapper, "-advanced-") {
		return m.findClaim(), cmp.Or(m.Config.Text("claim.value"), m.Config.Text("attribute.value"))
	}

	var conditions []struct{ Key, Value string }
	err := json.Unmarshal([]byte(cmp.Or(m.Config.Text("claims"), m.Config.Text("attributes"))), &conditions)
	if err != nil || len(conditions) != 1 || m.Config.IsOn("are.claim.values.regex") || m.Config.IsOn("are.attribute.values.regex") {
		return "", ""
	}
	return unescapeDots(conditions[0].Key), conditions[0].Value
}

// findClaim returns the claim or SAML attribute that a mapper reads.
func (m providerMapper) findClaim() string {
	return cmp.Or(unescapeDots(m.Config.Text("claim")), m.Config.Text("attribute.name"), m.Config.Text("attribute.friendly.name"))
}

// unescapeDots converts Keycloak's path to a claim. Here a name may have dots as it is.
func unescapeDots(path string) string { return strings.ReplaceAll(path, `\.`, ".") }

// findRole returns the role that a mapper names as ROLE or CLIENT.ROLE. Both parts may have dots, and the longest client counts.
func (k *converter) findRole(name string) roleRef {
	for i := strings.LastIndex(name, "."); i > 0; i = strings.LastIndex(name[:i], ".") {
		if ref := (roleRef{name[:i], name[i+1:]}); k.definitions[ref] != nil {
			return ref
		}
	}
	return roleRef{"", name}
}

// convertAttributeMapper is like convertRoleMapper. Name and address follow a provider only at the accounts that it creates, so
// their sync mode does not matter.
func convertAttributeMapper(r *importer.Row, m providerMapper, isForced bool) (fix string) {
	claim, attribute := m.findClaim(), m.Config.Text("user.attribute")
	field := map[string]string{
		"email": "email", "firstname": "given_name", "lastname": "family_name", "locale": "locale", "phonenumber": "phone_number",
	}[strings.ToLower(attribute)]

	switch {
	case claim == "" || attribute == "":
		return "it names no claim or no attribute; add what you need to claim_mapping"
	case field != "":
	case storedNameOf(attribute) != attribute || oauth.ReservedClaim(strings.ToLower(attribute)):
		return fmt.Sprintf("a provider cannot set %.64q here; map %.100q to another name in claim_mapping", attribute, claim)
	case !isForced:
		return fmt.Sprintf("its sync mode is not Force, but rules here apply at every login; if you want that, map %.100q to %.64q in claim_mapping",
			claim, attribute)
	}

	addMapping(r, "claim_mapping", mappingEntry{claim, cmp.Or(field, attribute)})
	return ""
}

// convertUsernameMapper is like convertRoleMapper. With the target BROKER_ID, the mapper decides what the users' links hold.
func convertUsernameMapper(r *importer.Row, m providerMapper) (fix string) {
	parts := singleClaimTemplate.FindStringSubmatch(m.Config.Text("template"))
	switch identifies := m.Config.Text("target") == "BROKER_ID"; {
	case identifies && (parts == nil || parts[1] != ""):
		r.Refuse("it identifies its users by a template that is more than one claim", fixProviderByHand)
	case identifies:
		r.Body["subject_claim"] = parts[2]
	case parts == nil:
		return "a new user is named after one claim here; set username_claim"
	default:
		r.Initial["username_claim"] = parts[2]
	}
	return ""
}

func addMapping(r *importer.Row, member string, entry mappingEntry) {
	if all, _ := r.Initial[member].([]mappingEntry); !slices.Contains(all, entry) {
		r.Initial[member] = append(all, entry)
	}
}
