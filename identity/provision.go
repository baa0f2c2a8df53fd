package identity

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/directory"
	"github.com/keyraft/keyraft/internal/oauth"
)

// ExternalUser is a user as described by a directory, Kerberos realm or identity provider.
type ExternalUser struct {
	Tenant, Store string // the store's id
	ID            string // the user's permanent ID in that store
	Username      string // with the store's domain
	OwnName       string // her user name at an identity provider, which need not be valid here
	Email         string
	EmailVerified bool
	Name          string
	GivenName     string
	FamilyName    string
	PhoneNumber   string
	Locale        string
	Roles, Groups []string                   // names in the tenant
	RoleSource    string                     // see state.IdentityProvider.RoleSource
	Mapped        bool                       // Roles come from an administrator's role_mapping, except for ByName
	ByName        []string                   // those of Roles that only their name gives
	Rules         []*state.ClaimMapping      // the rules of role_mapping that gave Roles
	Claims        map[string]json.RawMessage // null removes a claim

	RolesInUserinfo bool // and not in the ID token
	IsDeveloper     bool // a new account gets the role developer, which an administrator can then take away
	IsPartner       bool // likewise the role partner, and it counts as signed up
	// ProvedAt is set if all this comes from a ticket, which she may have kept for hours: it is when she signed in to her realm,
	// in Unix seconds.
	ProvedAt int64

	// Account is the ID of her account, if that is not the one that follows from Store and ID. A new one is created with Link.
	Account string            `json:"-"`
	Link    *state.Credential `json:"-"`
	// SubjectOwner is set if her provider keeps its subjects; see state.User.SubjectOwner.
	SubjectOwner string `json:"-"`

	namedGroups []string // see state.User.NamedGroups

	// renamed reports whether owner was renamed or deleted in the store. It is nil if the store cannot be
	// queried.
	renamed func(ctx context.Context, owner *state.User) (bool, error)
}

// Limits for the roles and groups that an external store gives to one user.
const (
	maxStoreNames = state.MaxGroups // roles, and separately groups
	maxUserRecord = 120 << 10       // bytes beside the groups; with those, the record must fit into one Raft command
)

// ErrTooManyGroups means that an external store gives a user more roles or groups than a user record holds.
// The login fails, because a shortened list could lack a role that allows or denies access.
var ErrTooManyGroups = oauth.InvalidGrant.With("the user has more groups or roles than this server can store; ask the administrator to map fewer of them").ShownAs("refusal.groups")

var errAccountMoved = oauth.InvalidGrant.With("the account was deleted, or belongs to another identity now; sign in again, or ask the administrator").
	ShownAs("refusal.user_changed")

// maxProvisions is the maximum number of attempts to write a user record during concurrent logins.
const maxProvisions = 5

// ProvisionUser creates or updates the local record of a user from an external source, such as LDAP. All
// nodes compute the same record ID. Local additions such as roles are preserved. If the user name is taken, a
// number is appended. It returns ErrTooManyGroups if the user's roles and groups do not fit into a record.
func (u *Users) ProvisionUser(ctx context.Context, v *state.View, p *ExternalUser) (*state.User, error) {
	id := cmp.Or(p.Account, externalUserID(p))
	for range maxProvisions {
		old, err := v.User(p.Tenant, id)
		if err != nil {
			return nil, err
		}
		if err := p.checkNotEnded(v, old); err != nil {
			return nil, err
		}
		isMoved := old != nil && (old.GetStore() != p.Store || old.GetStoreUser() != p.ID)
		if isMoved || old == nil && p.Account != "" && p.Link == nil { // or deleted, since the caller has found it
			return nil, errAccountMoved
		}

		name, err := u.freeName(ctx, v, p, old, id)
		if err != nil {
			return nil, err
		}
		next, err := p.toRecord(old, id, name)
		if errors.Is(err, ErrTooManyGroups) {
			u.cfg.Log.Warn("a user can't sign in, because their store gives them too many roles or groups",
				"tenant", p.Tenant, "user", name, "roles", len(p.Roles), "groups", len(p.Groups), "limit", maxStoreNames)
		}
		if err != nil {
			return nil, err
		}
		u.reportDropped(p, next)
		if old != nil && proto.Equal(old, next) {
			return old, nil
		}

		var first []*state.Credential
		if old == nil && p.Link != nil {
			first = append(first, p.Link)
		}
		row, err := u.put(ctx, next, old.GetGeneration(), false, first...)
		switch {
		case err == nil:
			return row, nil
		case errors.Is(err, command.Conflict), errors.Is(err, command.Stale), errors.Is(err, command.Exists), errors.Is(err, command.NotFound):
		// Another node was quicker.
		default:
			return nil, err
		}
		if v, err = u.cfg.View(ctx, state.Linearizable); err != nil {
			return nil, err
		}
	}
	return nil, fmt.Errorf("store a user of a directory: %w", command.ErrUnavailable)
}

// WouldChange reports whether a login of p would change the record of this user. In doubt, it says yes.
func (u *Users) WouldChange(ctx context.Context, v *state.View, p *ExternalUser, user *state.User) bool {
	if user.GetStore() != p.Store {
		next, err := p.toLinkedRecord(v, user)
		return err != nil || !proto.Equal(user, next)
	}
	name, err := u.freeName(ctx, v, p, user, user.GetId())
	if err != nil {
		return true
	}
	next, err := p.toRecord(user, user.GetId(), name)
	return err != nil || !proto.Equal(user, next)
}

// checkNotEnded refuses a ticket from before the end of its user's logins, before it can change her record old, which may be nil.
func (p *ExternalUser) checkNotEnded(v *state.View, old *state.User) (err error) {
	if p.ProvedAt == 0 {
		return nil
	}
	if old == nil {
		if old, err = FormerAccount(v, p); err != nil {
			return err
		}
	}
	return checkTicketTime(v, old, p.ProvedAt)
}

// FormerAccount stands for the account of an external user who has none. It tells only when her logins have ended, which is at
// its deletion, if there was one. It fails only if the store cannot be read.
func FormerAccount(v *state.View, p *ExternalUser) (*state.User, error) {
	d, err := v.Deletion(p.Tenant, state.DeletedUser, externalUserID(p))
	if p.SubjectOwner != "" && err == nil {
		var kept *state.Deletion
		if kept, err = v.Deletion(p.Tenant, state.DeletedUser, p.ID); kept.DeletedAt() > d.DeletedAt() {
			d = kept
		}
	}
	return &state.User{Tenant: p.Tenant, SessionsAfter: min(d.DeletedAt()*1000, v.Clock()), SessionsHead: d.GetHead()}, err
}

// LimitStoreRoles takes from a user the roles of the provider p that a roles claim no longer gives. claim may be nil. It returns
// command.Stale after a concurrent change.
func (u *Users) LimitStoreRoles(
	ctx context.Context, v *state.View, user *state.User, claim json.RawMessage, p *state.IdentityProvider,
) error {
	next := proto.CloneOf(user)
	if user.GetStore() == p.GetId() {
		limitStoreRoles(v, next, claim, p)
	} else {
		limitLinkedRoles(next, claim, p)
	}
	if proto.Equal(user, next) {
		return nil
	}
	_, err := u.put(ctx, next, user.GetGeneration(), false)
	return err
}

func limitStoreRoles(v *state.View, user *state.User, claim json.RawMessage, rules RoleRules) {
	mapped, byName := MapExternalRoles(claim, rules)
	kept := slices.Concat(mapped, byName)
	kept = slices.DeleteFunc(kept, func(role string) bool { return !v.HoldsRole(user, role) }) // only a login gives roles
	lost := slices.DeleteFunc(slices.Clone(user.GetStoreRoles()), func(role string) bool { return slices.Contains(kept, role) })
	for _, list := range []*[]string{&user.Roles, &user.StoreRoles, &user.MappedRoles} {
		*list = slices.DeleteFunc(*list, func(role string) bool { return slices.Contains(lost, role) })
	}
	user.MappedRoles = slices.DeleteFunc(user.MappedRoles, func(role string) bool { return !slices.Contains(mapped, role) })
	user.MappedBy = rulesFor(MatchingRules(claim, rules.GetRoleMapping()), user.GetMappedRoles())
}

// FindProvisioned returns the account that was created for the user with the given ID in an external store, or nil. It may have
// moved to another key since.
func (u *Users) FindProvisioned(v *state.View, tenant, store, id string) (*state.User, error) {
	return v.User(tenant, externalUserID(&ExternalUser{Tenant: tenant, Store: store, ID: id}))
}

// externalUserID derives a local user ID from the tenant, store and external ID, so users of different stores
// never collide.
func externalUserID(p *ExternalUser) string {
	sum := sha256.Sum256([]byte("user of a store\x00" + p.Tenant + "\x00" + p.Store + "\x00" + p.ID))
	return base64.RawURLEncoding.EncodeToString(sum[:16])
}

// toRecord merges p into the existing user record old, which may be nil. It drops invalid values so that they
// do not block the login.
func (p *ExternalUser) toRecord(old *state.User, id, username string) (*state.User, error) {
	before := &Profile{}
	if old != nil {
		before = ProfileOf(old)
	}
	next := *before
	next.Username = username

	validText := func(s string) string {
		if s = strings.TrimSpace(s); !isPlainText(s) {
			return ""
		}
		return s
	}
	next.Name = validText(p.Name)
	next.GivenName = validText(p.GivenName)
	next.FamilyName = validText(p.FamilyName)
	next.PhoneNumber = validText(p.PhoneNumber)
	next.Locale = validText(p.Locale)
	if next.PhoneNumber != before.PhoneNumber {
		next.PhoneVerified = false
	}
	if next.Email = validText(p.Email); badEmail(next.Email) {
		next.Email = ""
	}
	next.EmailVerified = p.EmailVerified && next.Email != ""

	var roles, groups []string
	next.Roles, roles = splitBySource(old.GetRoles(), append(old.RolesOfLinks(), old.GetStoreRoles()...), normalizeNames(p.Roles))
	if old == nil && p.IsDeveloper {
		next.Roles, roles = splitBySource([]string{oauth.RoleDeveloper}, nil, normalizeNames(p.Roles))
	}
	if old == nil && p.IsPartner {
		next.Roles, roles = splitBySource([]string{oauth.RolePartner}, nil, normalizeNames(p.Roles))
		next.SignedUp = new(true)
	}
	if p.ProvedAt < old.GetProvedAt() { // a newer ticket has shown which she still has
		roles = slices.DeleteFunc(roles, func(role string) bool { return !slices.Contains(old.GetStoreRoles(), role) })
	}
	next.Groups, groups = splitBySource(old.GetGroups(), old.GetStoreGroups(), normalizeNames(p.Groups))

	for _, name := range old.GetStoreClaims() { // its rule may be gone
		delete(before.Claims, name)
	}
	next.Claims = withClaims(before.Claims, p.Claims)

	row, err := next.toRecord(old)
	if err != nil {
		return nil, err
	}
	row.Tenant = p.Tenant
	row.Id = id
	if old == nil && id == p.ID {
		row.SubjectOwner = p.SubjectOwner
	}
	row.Store = p.Store
	row.StoreUser = p.ID
	row.ProvedAt = max(old.GetProvedAt(), p.ProvedAt)
	row.Roles = slices.Concat(next.Roles, roles)
	row.LinkedRoles = proto.CloneOf(old).GetLinkedRoles()
	row.AddRolesOfLinks()
	row.Groups = slices.Concat(next.Groups, groups)
	row.StoreRoles = roles
	row.RoleSource = p.RoleSource
	row.RolesInUserinfo = p.RolesInUserinfo
	row.StoreClaims = slices.Sorted(maps.Keys(p.Claims))
	row.StoreGroups = groups
	row.NamedGroups = p.namedGroups
	row.MappedRoles = nil
	row.MappedBy = nil
	if p.Mapped {
		row.MappedRoles = slices.DeleteFunc(slices.Clone(roles), func(role string) bool { return slices.Contains(p.ByName, role) })
		row.MappedBy = rulesFor(p.Rules, roles)
	}

	if len(roles) > maxStoreNames || len(groups) > maxStoreNames || sizeBesideGroups(row) > maxUserRecord {
		return nil, ErrTooManyGroups.Sayingf("the user %s has more groups or roles than this server can store: %d groups and %d roles, "+
			"of at most %d each, and %d bytes beside the groups, of at most %d; ask the administrator to map fewer of them",
			username, len(groups), len(roles), maxStoreNames, sizeBesideGroups(row), maxUserRecord)
	}
	return row, nil
}

func sizeBesideGroups(u *state.User) int {
	return proto.Size(u) - proto.Size(&state.User{Groups: u.GetGroups(), StoreGroups: u.GetStoreGroups()})
}

// droppedClaims returns the sorted names of the external user's claims that are missing from row, the user's
// local record. Claims are left out of that record if they are too large or malformed.
func (p *ExternalUser) droppedClaims(row *state.User) (out []string) {
	for _, m := range [...]struct{ name, given, kept string }{
		{"email", p.Email, row.GetEmail()}, {"name", p.Name, row.GetName()}, {"given_name", p.GivenName, row.GetGivenName()},
		{"family_name", p.FamilyName, row.GetFamilyName()}, {"phone_number", p.PhoneNumber, row.GetPhoneNumber()},
		{"locale", p.Locale, row.GetLocale()},
	} {
		if strings.TrimSpace(m.given) != "" && m.kept == "" {
			out = append(out, m.name)
		}
	}
	for name, value := range p.Claims {
		if string(value) != "null" && AttributeJSON(row, name) == nil {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

// reportDropped logs a warning for each claim of the external user p that was too large or malformed to be
// saved in the local user record, row. It warns only once per claim name and user store, because every login
// and token refresh would otherwise repeat the warning.
func (u *Users) reportDropped(p *ExternalUser, row *state.User) {
	for _, name := range p.droppedClaims(row) {
		if _, logged := u.reported.LoadOrStore([2]string{p.Store, name}, true); !logged {
			u.cfg.Log.Warn("a mapped claim is left out, because its value is too large or malformed", "tenant", p.Tenant, "user", row.GetUsername(), "claim", name, "limit_bytes", maxClaim)
		}
	}
}

// maxClaim is the maximum size of one claim from an external store, in bytes of JSON.
const maxClaim = 4 << 10

// withClaims merges claims from an external store into a user's existing claims. Null removes a claim.
// Reserved claims and claims beyond the size limits are dropped.
func withClaims(before, objectClaims map[string]json.RawMessage) map[string]json.RawMessage {
	out := make(map[string]json.RawMessage, len(before)+len(objectClaims))
	size := 0
	for name, value := range before {
		if _, isDuplicate := objectClaims[name]; !isDuplicate {
			out[name] = value
			size += len(name) + len(value)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(objectClaims)) {
		value := objectClaims[name]
		if string(value) == "null" || len(value) > maxClaim || !IsCustomClaim(name) {
			continue
		}
		if len(out) == maxItems || size+len(name)+len(value) > maxClaims {
			continue
		}
		out[name] = value
		size += len(name) + len(value)
	}
	return out
}

// normalizeNames returns the valid names sorted and deduplicated.
func normalizeNames(names []string) []string {
	out := slices.DeleteFunc(slices.Clone(names), func(s string) bool { return s == "" || !isPlainText(s) })
	slices.Sort(out)
	return slices.Compact(out)
}

// splitBySource splits a user's roles or groups into local ones and those from an external store
// (given). `have` lists the user's stored names. `before` lists what the external store supplied last time,
// and `now` what it supplies this time.
func splitBySource(have, before, now []string) (local, given []string) {
	local = slices.DeleteFunc(slices.Clone(have), func(s string) bool { return slices.Contains(before, s) })
	given = slices.DeleteFunc(now, func(s string) bool { return slices.Contains(local, s) })
	return local, given
}

// memberNames lists the user fields that a claim mapping can fill. Any other target is a custom claim.
var memberNames = []string{"email", "name", "given_name", "family_name", "phone_number", "locale"}

// IsMappableField reports whether name is a user field that an external store can fill.
func IsMappableField(name string) bool { return slices.Contains(memberNames, name) }

// defaultMapping returns the attribute mapping for inetOrgPerson (RFC 2798), which also suits Active
// Directory.
func defaultMapping() []*state.ClaimMapping {
	return []*state.ClaimMapping{
		{Remote: "mail", Local: "email"}, {Remote: "displayName", Local: "name"}, {Remote: "givenName", Local: "given_name"},
		{Remote: "sn", Local: "family_name"}, {Remote: "telephoneNumber", Local: "phone_number"}, {Remote: "preferredLanguage", Local: "locale"},
	}
}

func mappingOf(s *state.UserStore) []*state.ClaimMapping {
	if len(s.GetClaimMapping()) > 0 {
		return s.GetClaimMapping()
	}
	return defaultMapping()
}

func attributesOf(s *state.UserStore) []string {
	var out []string
	for _, m := range mappingOf(s) {
		out = append(out, m.GetRemote())
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// userFromEntry converts an LDAP entry to an ExternalUser. The group "staff" of the store "CORP" becomes the
// tenant group CORP/staff, if that exists. The store's role_mapping maps groups to roles.
func userFromEntry(v *state.View, s *state.UserStore, e *directory.Entry) *ExternalUser {
	p := &ExternalUser{
		Tenant: s.GetTenant(), Store: s.GetId(), ID: e.ID, Username: s.GetName() + "/" + e.Name,
		EmailVerified: s.GetTrustEmail(), Mapped: true, Claims: map[string]json.RawMessage{},
	}

	members := map[string]*string{
		"email": &p.Email, "name": &p.Name, "given_name": &p.GivenName, "family_name": &p.FamilyName,
		"phone_number": &p.PhoneNumber, "locale": &p.Locale,
	}
	for _, m := range mappingOf(s) {
		values := e.Attributes[m.GetRemote()]
		if member := members[m.GetLocal()]; member != nil {
			if len(values) > 0 {
				*member = values[0]
			}
			continue
		}
		p.Claims[m.GetLocal()] = claimOf(values)
	}

	for _, g := range e.Groups {
		name := s.GetName() + "/" + g.Name
		if v.Group(s.GetTenant(), name) != nil {
			p.Groups = append(p.Groups, name)
		}
		for _, m := range s.GetRoleMapping() {
			namesIt := !isDN(m.GetRemote()) && strings.EqualFold(m.GetRemote(), g.Name) // a group can be named like another's DN
			if namesIt || strings.EqualFold(m.GetRemote(), g.DN) {
				p.Roles = append(p.Roles, m.GetLocal())
				p.Rules = append(p.Rules, m)
			}
		}
	}
	return p
}

// claimOf encodes attribute values as JSON: null for none, a string for one, a sorted list for several.
func claimOf(values []string) json.RawMessage {
	switch len(values) {
	case 0:
		return json.RawMessage("null")
	case 1:
		return jsonOf(values[0])
	}
	slices.Sort(values) // attribute values are unordered (RFC 4512 §2.2)
	return jsonOf(values)
}
