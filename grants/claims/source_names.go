package claims

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/verify"
)

// A SCIM source chooses the names of its users and groups, and a provider's user may choose her own. Whatever a rule makes of
// such a name must not stand for another record (ADR 32). Rules and records come and go, so this is checked for each token.

const (
	sourceGroups   = "groups"
	sourceRoles    = "roles"
	sourceUsername = "username"
)

// readsSourceNames reports whether a rule reads names that somebody outside may have chosen. Those under only are an
// administrator's choice.
func (t *Token) readsSourceNames(rule *state.ClaimRule) bool {
	if t.Principal != verify.PrincipalUser || len(rule.GetOnly()) > 0 {
		return false
	}
	if t.User.GetScim() != nil {
		return rule.GetSource() == sourceGroups || rule.GetSource() == sourceUsername
	}
	if rule.GetSource() != sourceUsername || t.User.GetStore() == "" {
		return false
	}
	return t.View.IdentityProviderByID(t.Tenant.GetId(), t.User.GetStore()) != nil
}

// dropImpostors removes the JSON strings from items of which rule makes the value of another record.
func (t *Token) dropImpostors(rule *state.ClaimRule, items []string) []string {
	if rule.GetSource() == sourceUsername {
		return slices.DeleteFunc(items, func(item string) bool { return t.namesAnotherSubject(rule, valueFor(rule, unquote(item))) })
	}
	var taken map[string]bool
	return slices.DeleteFunc(items, func(item string) bool {
		if group := t.View.Group(t.Tenant.GetId(), unquote(item)); group.GetScim() == nil {
			return false
		}
		if taken == nil {
			taken = t.findValuesOfOthers(rule)
		}
		return taken[strings.ToLower(valueFor(rule, unquote(item)))]
	})
}

// valueFor returns the text that a rule makes of a name, or "".
func valueFor(rule *state.ClaimRule, name string) string {
	if value := convert(rename(quote(name), rule), rule.GetType()); value != "" {
		return unquote(value)
	}
	return ""
}

// findPeers returns the rules that write the same claim as rule, for any subject and target. It is among them.
// Those of other scopes count too, because an API cannot know what a client has left out.
func (t *Token) findPeers(rule *state.ClaimRule) []*state.ClaimRule {
	all := slices.Concat(t.Tenant.GetSettings().GetClaimRules(), t.Client.GetClaimRules(), profileOf(t.Client))
	for _, scope := range t.View.Scopes(t.Tenant.GetId()) {
		all = append(all, scope.GetClaimRules()...)
	}
	return slices.DeleteFunc(all, func(other *state.ClaimRule) bool {
		return other.GetClaim() != rule.GetClaim() || !slices.Equal(other.GetPath(), rule.GetPath())
	})
}

// findValuesOfOthers returns, in lower case, the values in the claim of rule that are fixed, or stand for a role or for a group
// of somebody else.
func (t *Token) findValuesOfOthers(rule *state.ClaimRule) map[string]bool {
	taken := map[string]bool{}
	peers := t.findPeers(rule)
	if len(peers) == 1 && !clients.HasSteps(rule) { // the names of groups are unique
		return taken
	}

	for _, peer := range peers {
		add := func(name string) {
			taken[strings.ToLower(name)], taken[strings.ToLower(valueFor(peer, name))] = true, true
		}

		switch source := strings.TrimPrefix(peer.GetSource(), clients.ClientSource); {
		case peer.GetValue() != "":
			for _, item := range splitList(peer.GetValue()) {
				add(unquote(item))
			}
		case source == sourceGroups:
			for _, group := range t.View.Groups(t.Tenant.GetId()) {
				if group.GetScim().GetSource() != t.User.GetScim().GetSource() {
					add(group.GetName())
				}
			}
		case readsRoles(source):
			for _, role := range t.View.AllRoles(t.Tenant.GetId()) {
				_, inKeycloak := t.splitRole(role.GetName())
				add(role.GetName())
				add(inKeycloak)
			}
		}
	}
	return taken
}

// namesAnotherSubject reports whether value, which rule has made of the user's name, also stands for a client or another
// user. It reads from disk only for a rule that shortens names, and takes a failed read for a match.
func (t *Token) namesAnotherSubject(rule *state.ClaimRule, value string) bool {
	tenant := t.Tenant.GetId()
	for _, peer := range t.findPeers(rule) {
		namesClients := peer.GetSource() == clients.SourceSubject || peer.GetSource() == clients.SourceClientID
		if id, ok := strings.CutPrefix(value, peer.GetPrefix()); ok && namesClients {
			if t.View.Client(tenant, id) != nil {
				return true
			}
		}
	}

	if rule.GetStripPrefix() == "" && !rule.GetLastSegment() {
		return false
	}
	short := strings.TrimPrefix(value, rule.GetPrefix())
	if strings.HasPrefix(strings.ToLower(short), identity.ServiceAccountPrefix) { // as no source may name a user outright
		return true
	}

	names := []string{short, rule.GetStripPrefix() + short}
	if rule.GetLastSegment() {
		for _, domain := range identity.DomainsOf(t.View, tenant) {
			if domain != t.User.GetScim().GetProvider() { // there it is the same person
				names = append(names, domain+"/"+short)
			}
		}
	}
	return slices.ContainsFunc(names, func(name string) bool {
		other, err := t.View.UserByName(tenant, identity.SCIMKey(name))
		return err != nil || other != nil && other.GetId() != t.User.GetId()
	})
}
