package identity

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
)

// roleAdmin is the administrator role. An external server can grant it only through an explicit mapping.
const roleAdmin = "admin"

// RoleRules are the rules by which an identity provider or a trusted issuer gives roles. They add up.
type RoleRules interface {
	GetRoleMapping() []*state.ClaimMapping
	GivesRolesByName() bool
}

// MapExternalRoles converts an external server's roles claim, a JSON list or comma-separated string, to tenant roles: those
// that its mapping gives, and the others that it gives by name. The administrator role is never among the latter.
func MapExternalRoles(value json.RawMessage, rules RoleRules) (mapped, byName []string) {
	for _, rule := range MatchingRules(value, rules.GetRoleMapping()) {
		mapped = append(mapped, rule.GetLocal())
	}
	if !rules.GivesRolesByName() {
		return mapped, nil
	}

	return mapped, slices.DeleteFunc(externalNames(value, rules.GetRoleMapping()), func(name string) bool {
		return name == "" || name == roleAdmin || slices.Contains(mapped, name)
	})
}

// MatchingRules returns the entries of mapping, from external to local role names, whose external name occurs
// in value. value is the JSON of the roles claim that an external server sent.
func MatchingRules(value json.RawMessage, mapping []*state.ClaimMapping) []*state.ClaimMapping {
	var out []*state.ClaimMapping
	for _, name := range externalNames(value, mapping) {
		for _, rule := range mapping {
			if rule.GetRemote() == name {
				out = append(out, rule)
			}
		}
	}
	return out
}

// externalNames returns the names in a roles claim. The members of a JSON list are taken exactly as they are. A
// string is split at commas, unless it is a DN, or mapping contains the whole string.
func externalNames(value json.RawMessage, mapping []*state.ClaimMapping) []string {
	var names []string
	if json.Unmarshal(value, &names) == nil {
		return names
	}
	var list string
	if json.Unmarshal(value, &list) != nil {
		return nil
	}
	first, _, isList := strings.Cut(list, ",")
	if !isList || isDN(first) || slices.ContainsFunc(mapping, func(m *state.ClaimMapping) bool { return m.GetRemote() == list }) {
		return []string{list}
	}
	names = strings.Split(list, ",")
	for i, name := range names {
		names[i] = strings.TrimSpace(name)
	}
	return names
}

// isDN reports whether a group's name looks like a distinguished name (RFC 4514).
func isDN(name string) bool { return strings.Contains(name, "=") }

// rulesFor selects the rules that map an external claim value to one of the given local roles. It returns
// them in the form stored in a user record, sorted and without duplicates.
func rulesFor(rules []*state.ClaimMapping, roles []string) []*state.MappingRule {
	var out []*state.MappingRule
	for _, rule := range rules {
		if slices.Contains(roles, rule.GetLocal()) {
			out = append(out, &state.MappingRule{Remote: rule.GetRemote(), Role: rule.GetLocal()})
		}
	}
	compare := func(a, b *state.MappingRule) int {
		return cmp.Or(strings.Compare(a.GetRole(), b.GetRole()), strings.Compare(a.GetRemote(), b.GetRemote()))
	}
	slices.SortFunc(out, compare)
	return slices.CompactFunc(out, func(a, b *state.MappingRule) bool { return compare(a, b) == 0 })
}
