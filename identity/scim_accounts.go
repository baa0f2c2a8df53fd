package identity

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"slices"
	"strings"

	"github.com/google/uuid"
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

// KnownBySubject returns the entry of ScimUser.KnownAs for a subject at an identity provider. The entries are hashes,
// because they outlast the user.
func KnownBySubject(subject string) string { return hashAlias("subject " + subject) }

// KnownByRecord returns the first entry of ScimUser.KnownAs, by which a later record counts as a leaver's return. A UUID is
// enough for that. Any other externalId may be a nickname that several people have, so the userName must be the same too.
func KnownByRecord(externalID, userName string) string {
	if id, err := uuid.Parse(externalID); err == nil && id != uuid.Nil {
		userName = ""
	}
	return hashAlias("record " + KnownByName(userName) + externalID)
}

// KnownByName returns the entry of ScimUser.KnownAs for a user name.
func KnownByName(name string) string { return hashAlias("name " + SCIMKey(name)) }

// KnownByAddress returns the entry of ScimUser.KnownAs for an email address.
func KnownByAddress(address string) string { return hashAlias("address " + strings.ToLower(address)) }

func hashAlias(text string) string {
	sum := sha256.Sum256([]byte(text))
	return base64.RawURLEncoding.EncodeToString(sum[:16])
}

// KnownAs returns the entries of ScimUser.KnownAs that a provider's user could have, the most reliable first.
func (p *ExternalUser) KnownAs() []string {
	_, name, _ := strings.Cut(p.Username, "/")
	all := []string{KnownBySubject(p.ID), KnownByName(name)}
	if p.OwnName != "" && p.OwnName != name {
		all = slices.Insert(all, 1, KnownByName(p.OwnName))
	}
	if p.Email != "" {
		all = append(all, KnownByName(p.Email), KnownByAddress(p.Email))
	}
	return all
}

// VerifiedAs is KnownAs without what she may have chosen freely, so that a colleague's name does not hide her own address.
func (p *ExternalUser) VerifiedAs() []string {
	if !p.EmailVerified {
		return []string{KnownBySubject(p.ID)}
	}
	return []string{KnownBySubject(p.ID), KnownByAddress(p.Email), KnownByName(p.Email)}
}

// AccountKnownAs is ExternalUser.KnownAs for the account that a login has created.
func AccountKnownAs(u *state.User) []string {
	p := &ExternalUser{ID: u.GetStoreUser(), Username: u.GetUsername(), Email: u.GetEmail()}
	if dash := strings.LastIndexByte(p.Username, '-'); dash > 0 {
		for n := 1; n < maxFreeNames; n++ {
			if plain := u.GetUsername()[:dash]; numberedName(plain, u.GetId(), n) == u.GetUsername() {
				p.Username = plain
			}
		}
	}
	return p.KnownAs()
}

// FindSCIMUsers returns the users of a source that have an index term. See state.ScimEverybody.
func FindSCIMUsers(v *state.View, source *state.ScimSource, term string) (users []*state.User, err error) {
	ids, err := v.ScimUserIDs(source.GetTenant(), source.GetName(), term)
	for _, id := range ids {
		switch user, err := v.User(source.GetTenant(), id); {
		case err == nil:
			users = append(users, user)
		case !errors.Is(err, state.ErrNotFound):
			return nil, err
		}
	}
	return users, err
}

// HasLeft reports whether a person is a disabled or deleted user of the source. The first entry of knownAs that the
// source knows decides, so that a leaver takes no colleague along who has the same address.
// Unless that is her subject, she has also left with any user to whom she is tied.
func HasLeft(v *state.View, source *state.ScimSource, knownAs []string) (bool, error) {
	mark, err := v.ScimLeaver(source.GetTenant(), source.GetName(), knownAs[0])
	if err != nil || mark.GetHeld() { // whatever other records the source has with her subject
		return true, err
	}
	for i, hash := range knownAs {
		users, hasLeft, err := lookUpSCIMUsers(v, source, hash)
		isKnown := hasLeft || len(users) > 0
		if err == nil && i == 0 && !isKnown {
			hasLeft, err = isTiedToLeaver(v, source, TieOf(knownAs))
		}
		if err != nil || hasLeft || isKnown {
			return hasLeft, err
		}
	}
	return false, nil
}

// lookUpSCIMUsers returns the users whom an entry of ScimUser.KnownAs stands for, and whether it stands only for leavers.
func lookUpSCIMUsers(v *state.View, source *state.ScimSource, hash string) (users []*state.User, hasLeft bool, err error) {
	mark, err := v.ScimLeaver(source.GetTenant(), source.GetName(), hash)
	if err == nil {
		users, err = FindSCIMUsers(v, source, hash)
	}
	if mark != nil && err == nil && len(users) == 0 { // the source may have provisioned her again, without knowing this subject or name
		users, err = FindSCIMUsers(v, source, mark.GetPerson())
	}
	return users, (len(users) > 0 || mark != nil) && !slices.ContainsFunc(users, isEnabled), err
}

func isEnabled(u *state.User) bool { return !u.GetDisabled() }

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
	isSame := p.Password == ""
	if folded, err := foldPassword(p.Password); err == nil && base.GetPassword() != "" { // some clients repeat it in every PUT
		if isSame, _, err = u.cfg.Passwords.Verify(ctx, base.GetTenant(), base.GetPassword(), folded); err != nil {
			return nil, err
		}
	}
	if !isSame {
		if err := u.setPassword(ctx, v, base.GetTenant(), row, p.Password); err != nil {
			return nil, err
		}
	}
	return u.put(ctx, row, base.GetGeneration(), !isSame && base.GetGeneration() != 0)
}

// DeactivateWith disables an account together with the SCIM user whose ID is given, or lifts that. It returns command.Stale
// after a concurrent change.
func (u *Users) DeactivateWith(ctx context.Context, account *state.User, id string, isDisabled bool) (*state.User, error) {
	row := proto.CloneOf(account)
	row.SetDisabledBy(state.ByScim+id, isDisabled)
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
