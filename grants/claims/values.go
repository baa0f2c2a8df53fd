package claims

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/verify"
)

// readsSubject reports whether a source reads the record of the token's subject.
func readsSubject(source string) bool {
	return source != "" && source != clients.SourceSubject && source != clients.SourceClientID &&
		!strings.HasPrefix(source, clients.ClientSource) && !strings.HasPrefix(source, clients.ApplicationSource)
}

// readsRoles reports whether a source reads the roles of the token's subject.
func readsRoles(source string) bool {
	return source == sourceRoles || strings.HasPrefix(source, keycloakSources)
}

// Named holds the rights that the claims of an access token name. An item can repeat.
type Named struct {
	Roles []string // of a user or a workload
	Lists []string // further lists of hers, such as state.ListOfGroups
	// OfClients holds the lists of the client that gets the token, and of the one that is its subject.
	OfClients []ClientList
}

// ClientList names the roles or the groups of a client.
type ClientList struct{ Client, List string }

// NamedRights returns what the claims of the access token name. A list counts even if a rule filters all of it out.
func (t *Token) NamedRights() (named Named) {
	for _, rule := range append(t.rulesFor(clients.InAccessToken), t.rulesFor(clients.InAudience)...) {
		list, isOfOwnClient := strings.CutPrefix(rule.GetSource(), clients.ClientSource)
		if readsRoles(list) {
			list = state.ListOfRoles
		}
		if list != state.ListOfRoles && list != state.ListOfGroups && list != state.ListOfEntitlements {
			continue
		}
		switch holder := t.holderFor(rule); {
		case !mayHaveAny(holder, list) || t.isWithheld(rule):
		case isOfOwnClient:
			named.OfClients = append(named.OfClients, ClientList{t.Client.GetId(), list})
		case t.Principal == verify.PrincipalClient:
			named.OfClients = append(named.OfClients, ClientList{t.Subject, list})
		case list == state.ListOfRoles:
			named.Roles = t.appendNamedRoles(named.Roles, rule)
		default:
			named.Lists = append(named.Lists, list)
		}
	}
	return named
}

func mayHaveAny(holder *state.User, list string) bool {
	if list == state.ListOfEntitlements {
		return len(holder.GetEntitlements()) > 0
	}
	return len(holder.GetGroups()) > 0 || list == state.ListOfRoles && len(holder.GetRoles()) > 0
}

func (t *Token) appendNamedRoles(named []string, rule *state.ClaimRule) []string {
	for _, role := range t.View.RolesOf(t.User) {
		probe := *t
		probe.User = &state.User{Tenant: t.Tenant.GetId(), Roles: []string{role}}
		if probe.valueOf(rule) != "" {
			named = append(named, role)
		}
	}
	return named
}

// valueOf returns the JSON that a rule gives, or "" if there is none.
func (t *Token) valueOf(rule *state.ClaimRule) string {
	if rule.GetValue() != "" {
		return rule.GetValue()
	}

	value := t.read(rule)
	isKeycloak := strings.HasPrefix(rule.GetSource(), keycloakSources)
	plain := !isKeycloak && !clients.HasSteps(rule) && !t.readsSourceNames(rule)
	if value == "" || plain {
		return value
	}

	items := splitList(value)
	if t.readsSourceNames(rule) {
		items = t.dropImpostors(rule, items)
	}
	if only := rule.GetOnly(); len(only) > 0 {
		items = slices.DeleteFunc(items, func(item string) bool { return !slices.Contains(only, unquote(item)) })
	}
	if rule.GetSource() == clients.SourceResourceAccess {
		return t.resourceAccess(items, rule.GetPrefix())
	}
	if isKeycloak {
		items = t.keycloakRoles(items, rule.GetSource())
	}

	var kept []string
	for _, item := range items {
		if item = convert(rename(item, rule), rule.GetType()); item != "" {
			kept = append(kept, item)
		}
	}
	switch {
	case len(kept) == 0:
		return ""
	case rule.GetList(), rule.List == nil && value[0] == '[':
		return joinList(kept)
	}
	return kept[0]
}

// read returns the JSON of a rule's source, or "" if there is none.
func (t *Token) read(rule *state.ClaimRule) string {
	if source, ok := strings.CutPrefix(rule.GetSource(), clients.ApplicationSource); ok {
		return t.readApplication(source)
	}
	source := strings.TrimPrefix(rule.GetSource(), clients.ClientSource)
	switch source {
	case clients.SourceSubject:
		return quote(t.Subject)
	case clients.SourceClientID:
		return quote(t.Client.GetId())
	}
	holder := t.holderFor(rule)
	switch name, isAttribute := strings.CutPrefix(source, clients.AttributeSource); {
	case holder == nil:
		return ""
	case isAttribute: // another server may have supplied it, and a token that nobody can read cannot be revoked
		return validOrEmpty(string(identity.AttributeJSON(holder, name)))
	case source == clients.SourceAnyEmail && holder.GetEmail() != "":
		return quote(holder.GetEmail())
	case strings.HasPrefix(source, keycloakSources):
		source = "roles"
	}
	return string(identity.FieldJSON(t.View, holder, source))
}

// readApplication returns the JSON of the name or of an attribute of the client's application, or "". That of a shared
// client belongs to another tenant, and gives nothing.
func (t *Token) readApplication(source string) string {
	if t.application == nil && t.Client.GetApplication() != "" && t.Client.GetSharedBy() == "" {
		app, err := t.View.Application(t.Tenant.GetId(), t.Client.GetApplication())
		if err != nil {
			t.readErr = err
		}
		t.application = cmp.Or(app, new(state.Application))
	}
	name, isAttribute := strings.CutPrefix(source, clients.AttributeSource)
	if !isAttribute && t.application.GetName() != "" {
		return quote(t.application.GetName())
	}
	for _, attribute := range t.application.GetAttributes() {
		if isAttribute && attribute.GetName() == name {
			return validOrEmpty(quote(attribute.GetValue()))
		}
	}
	return ""
}

// holderFor returns the record that a rule reads, or nil if there is none.
func (t *Token) holderFor(rule *state.ClaimRule) *state.User {
	switch {
	case strings.HasPrefix(rule.GetSource(), clients.ClientSource):
		return holderOf(t.Client)
	case t.Principal == verify.PrincipalClient: // after an exchange, it is not the client that gets the token
		subject := t.View.Client(t.Tenant.GetId(), t.Subject)
		return holderOf(subject)
	case t.Principal == verify.PrincipalWorkload && rule.GetSubjects() != clients.ForWorkloads: // its issuer chooses the roles
		return nil
	}
	return t.User
}

// holderOf presents an approved client as a user, so that one reader serves both. The result must not leave this
// package, because a client's roles give it no rights in Keyraft.
func holderOf(c *state.Client) *state.User {
	if c == nil || !c.IsApproved() {
		return nil
	}
	return &state.User{Tenant: c.GetTenant(), Roles: c.GetRoles(), Groups: c.GetGroups(), Attributes: c.GetAttributes()}
}

// rename applies strip_prefix, last_segment and prefix to a JSON value. It returns "" to drop the value.
func rename(item string, rule *state.ClaimRule) string {
	if rule.GetStripPrefix() == "" && !rule.GetLastSegment() && rule.GetPrefix() == "" {
		return item
	}
	text, hasPrefix := strings.CutPrefix(unquote(item), rule.GetStripPrefix())
	if rule.GetLastSegment() {
		text = text[strings.LastIndexByte(text, '/')+1:]
	}
	if !hasPrefix || text == "" || item == "null" {
		return ""
	}
	return quote(rule.GetPrefix() + text)
}

// convert returns a JSON value as the given type, or "" if it is none of that type.
func convert(item, kind string) string {
	if item == "" || item == "null" {
		return ""
	}
	switch text := unquote(item); kind {
	case "":
		return item
	case "string":
		return quote(text)
	case "boolean":
		if text = strings.ToLower(text); text == "true" || text == "false" {
			return text
		}
	case "integer":
		if n, err := strconv.ParseInt(text, 10, 64); err == nil {
			return strconv.FormatInt(n, 10)
		}
	case "number":
		if _, err := strconv.ParseFloat(text, 64); err == nil {
			return validOrEmpty(text)
		}
	case "json":
		return validOrEmpty(text)
	}
	return ""
}

func validOrEmpty(value string) string {
	if !clients.ValidClaimValue(value) {
		return ""
	}
	return strings.TrimSpace(value)
}
