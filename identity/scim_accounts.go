package identity

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
)

// SCIMKey returns the canonical form of a SCIM userName, which need not be a valid name of an account.
func SCIMKey(userName string) string {
	if key, err := FoldName(userName); err == nil {
		return key
	}
	return strings.ToLower(userName)
}

// SCIMTerms returns the index terms that a SCIM source's user has if her userName is the person's name at her identity provider,
// and if her externalId is the person's subject.
func (p *ExternalUser) SCIMTerms() (name, subject string) {
	_, validName, _ := strings.Cut(p.Username, "/")
	return state.ScimNamed(SCIMKey(cmp.Or(p.OwnName, validName))), state.ScimExternalID(p.ID)
}

// SCIMKeyTerm returns the one of SCIMTerms by which the source joins.
func (p *ExternalUser) SCIMKeyTerm(source *state.ScimSource) string {
	name, subject := p.SCIMTerms()
	if source.JoinsByUserName() {
		return name
	}
	return subject
}

// FindSCIMUsers returns the users of a source that have an index term. See state.ScimEverybody.
func FindSCIMUsers(v *state.View, source *state.ScimSource, term string) (users []*state.User, err error) {
	ids, err := v.ScimUserIDs(source.GetTenant(), source.GetName(), term)
	for _, id := range ids {
		user, err := v.User(source.GetTenant(), id)
		if err != nil {
			return nil, err
		}
		if user != nil {
			users = append(users, user)
		}
	}
	return users, err
}

// StoreFromSCIM writes base with the profile p. base is a stored user with her new SCIM fields, or a new user without a
// generation. p.Enabled adds or lifts only the source's own disabling, and nil leaves that as it is. It returns a
// *validation.FieldError for a bad value, command.Conflict if the name is taken, and command.Stale after a concurrent change.
func (u *Users) StoreFromSCIM(ctx context.Context, v *state.View, base *state.User, p *Profile) (*state.User, error) {
	row, err := p.toRecord(base)
	if err != nil {
		return nil, err
	}
	if row.GetId() == "" {
		row.Id = randomID()
	}
	row.Disabled = base.GetDisabled()
	if p.Enabled != nil {
		row.SetDisabledBy(state.ByScim+row.GetId(), !*p.Enabled)
	}
	if row.GetEmail() != base.GetEmail() {
		endLinks(row)
	}

	samePassword := p.Password == ""
	if folded, err := foldPassword(p.Password); err == nil && base.GetPassword() != "" { // some clients repeat it in every PUT
		if samePassword, _, err = u.cfg.Passwords.Verify(ctx, base.GetTenant(), base.GetPassword(), folded); err != nil {
			return nil, err
		}
	}
	if !samePassword {
		if err := u.setPassword(ctx, v, base.GetTenant(), row, p.Password); err != nil {
			return nil, err
		}
	}

	return u.put(ctx, row, base.GetGeneration(), !samePassword && base.GetGeneration() != 0)
}

// SetDisabledBy adds or lifts one author's disabling of an account; see state.ByScim. It returns command.Stale after a concurrent
// change.
func (u *Users) SetDisabledBy(ctx context.Context, account *state.User, author string, isDisabled bool) (*state.User, error) {
	row := proto.CloneOf(account)
	row.SetDisabledBy(author, isDisabled)
	return u.put(ctx, row, account.GetGeneration(), false)
}

// DomainsOf returns the names of a tenant's directories, realms and identity providers. Each, with a slash, begins the names
// of its users and groups.
func DomainsOf(v *state.View, tenant string) (names []string) {
	for _, s := range v.UserStores(tenant) {
		names = append(names, s.GetName())
	}
	for _, r := range v.KerberosRealms(tenant) {
		names = append(names, r.GetName())
	}
	for _, p := range v.IdentityProviders(tenant) {
		names = append(names, p.GetName())
	}
	return names
}

// ServiceAccountPrefix begins the user name that Keycloak's tokens give a client.
const ServiceAccountPrefix = "service-account-"

// IsInDomain reports whether the name of a user or a group is one that a directory, realm or identity provider gives.
func IsInDomain(v *state.View, tenant, name string) bool {
	i := strings.IndexAny(name, `/\`)
	return i > 0 && slices.ContainsFunc(DomainsOf(v, tenant), func(domain string) bool { return strings.EqualFold(domain, name[:i]) })
}
