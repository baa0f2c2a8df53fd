package identity

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/limit/bounded"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/storetag"
	"github.com/keyraft/keyraft/internal/validation"
)

// UsersConfig configures user management and login. The fields Ended, Policy, Directories and Log are
// optional; all others are required.
type UsersConfig struct {
	Propose   command.Propose
	View      state.ViewFunc
	Passwords *seal.Passwords
	Now       func() time.Time
	// TokensEnd returns when all access tokens issued so far by the tenant will have expired, in Unix
	// seconds. A user's revocation is stored until then.
	TokensEnd func(v *state.View, tenant string) int64
	// Ended, if set, is called with each session that a user change ends and the clients that took part in
	// it.
	Ended  func(v *state.View, s *state.Session, clients []string)
	Policy Policy
	// Directories queries the tenants' directories. If nil, only the built-in store is used.
	Directories *Directories
	// Log receives warnings about values from external stores that do not fit into a user record.
	Log *slog.Logger
	// AdmitCheck, if set, is called before a password is checked. An error refuses the attempt.
	AdmitCheck func() error
}

// Users creates, updates and authenticates built-in users. It also authenticates directory users, who get a
// local record at their first login.
type Users struct {
	cfg   UsersConfig
	dummy string // a hash that no password matches, checked for unknown users

	reported bounded.Map[[2]string, bool] // keys of the warnings in reportDropped that were logged
}

// NewUsers validates cfg and returns a Users.
func NewUsers(cfg UsersConfig) (*Users, error) {
	if cfg.Propose == nil || cfg.View == nil || cfg.Passwords == nil || cfg.Now == nil || cfg.TokensEnd == nil {
		return nil, errors.New("identity: UsersConfig needs Propose, View, Passwords, Now and TokensEnd")
	}

	cfg.Policy.setDefaults()
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	return &Users{cfg: cfg, dummy: cfg.Passwords.NewDummyHash()}, nil
}

// newUserID returns an ID of 128 bits. It is random, but a retry with the request's Idempotency-Key gets the same.
func (u *Users) newUserID(ctx context.Context) (string, error) {
	seed, isDerived, err := u.cfg.Propose.Seed(ctx)
	if !isDerived {
		return randomID(), err
	}
	sum := sha256.Sum256(append([]byte("user\x00"), seed...))
	return seal.EncodeRandom(sum[:16]), err
}

// randomID returns 128 random bits in base64url.
func randomID() string {
	var id [16]byte
	rand.Read(id[:]) // never fails: crypto/rand ends the process instead
	return seal.EncodeRandom(id[:])
}

// Profile is a user as the admin API reads and writes it. Nil and omitted fields use the defaults. Password
// and PasswordHash are write-only.
type Profile struct {
	Username      string                     `json:"username" store:"Username"`
	Password      string                     `json:"password,omitempty" store:"-"`
	PasswordHash  string                     `json:"password_hash,omitempty" store:"-"` // imported from another server; see seal.CheckPasswordHash
	Enabled       *bool                      `json:"enabled,omitempty" store:"!Disabled"`
	Email         string                     `json:"email,omitempty" store:"Email"`
	EmailVerified bool                       `json:"email_verified,omitempty" store:"EmailVerified"`
	Name          string                     `json:"name,omitempty" store:"Name"`
	GivenName     string                     `json:"given_name,omitempty" store:"GivenName"`
	FamilyName    string                     `json:"family_name,omitempty" store:"FamilyName"`
	PhoneNumber   string                     `json:"phone_number,omitempty" store:"PhoneNumber"`
	PhoneVerified bool                       `json:"phone_number_verified,omitempty" store:"PhoneNumberVerified"`
	Locale        string                     `json:"locale,omitempty" store:"Locale"`
	Roles         []string                   `json:"roles,omitempty" store:"Roles"`
	Groups        []string                   `json:"groups,omitempty" store:"Groups"`
	Entitlements  []string                   `json:"entitlements,omitempty" store:"Entitlements"`
	Claims        map[string]json.RawMessage `json:"claims,omitempty" store:"-"`
	SecondFactor  bool                       `json:"second_factor,omitempty" store:"SecondFactor"`
	// MustChange forces a password change at the next password login.
	MustChange bool `json:"must_change_password,omitempty" store:"MustChangePassword"`
	// SignedUp marks a partner's account. An update keeps the mark unless it names it, since the mark is a restriction.
	SignedUp *bool `json:"signed_up,omitempty" store:"-"`
	// KeepsStatus means that the caller has not said whether she is enabled, so an update is no disabling of its own.
	KeepsStatus bool `json:"-" store:"-"`

	hash    string // of Password, once it has been computed
	isRetry bool
}

// Retries tells p that it repeats an update that was overtaken, so that the same password is not hashed again. Hashing is
// so slow that a user who keeps changing her record would overtake every attempt. earlier may be nil.
func (p *Profile) Retries(earlier *Profile) {
	if earlier != nil && earlier.hash != "" && earlier.Password == p.Password {
		p.hash = earlier.hash
		p.isRetry = true
	}
}

var profileFields = storetag.MustMap[Profile, state.User]()

// ProfileOf returns the profile of a stored user, without the password.
func ProfileOf(u *state.User) *Profile {
	p := new(profileFields.ToBody(u))
	if u.GetSignedUp() {
		p.SignedUp = new(true)
	}
	for _, a := range u.GetAttributes() {
		if p.Claims == nil {
			p.Claims = make(map[string]json.RawMessage)
		}
		p.Claims[a.GetName()] = a.GetJson()
	}
	return p
}

// Size limits for a user record.
const (
	maxText   = 256 // bytes per string
	maxItems  = 256 // per list
	maxClaims = 16 << 10
)

// reservedClaims lists the claims that a user's custom attributes may not set.
var reservedClaims = []string{
	"iss", "sub", "aud", "exp", "nbf", "iat", "jti", "client_id", "azp", "scope", "ev", "gid", "root", "app", "cnf", "act", "may_act",
	"auth_time", "acr", "amr", "nonce", "sid", "at_hash", "c_hash", "s_hash", "email", "email_verified", "name", "given_name",
	"family_name", "phone_number", "phone_number_verified", "locale", "preferred_username", "roles",
	"groups", "entitlements", "updated_at", "userinfo_claims", "login_scope",
	"token_use",
}

// toRecord validates the profile and converts it to a user record. Fields outside the profile are copied from
// old.
func (p *Profile) toRecord(old *state.User) (*state.User, error) {
	key, err := FoldName(p.Username)
	if err != nil {
		return nil, err
	}
	for _, m := range [...]struct{ field, value string }{
		{"email", p.Email}, {"name", p.Name}, {"given_name", p.GivenName}, {"family_name", p.FamilyName},
		{"phone_number", p.PhoneNumber}, {"locale", p.Locale},
	} {
		if !isPlainText(m.value) {
			return nil, validation.Errorf(m.field, "at most %d bytes of UTF-8 without control characters", maxText)
		}
	}
	if badEmail(p.Email) {
		return nil, validation.Errorf("email", "an address such as alice@example.com is needed")
	}
	for _, m := range [...]struct {
		field string
		list  []string
		limit int
		given []string // names from an external store, which have their own limit
	}{
		{"roles", p.Roles, maxItems, append(old.RolesOfLinks(), old.GetStoreRoles()...)},
		{"groups", p.Groups, state.MaxGroups, old.GetStoreGroups()},
		{"entitlements", p.Entitlements, maxItems, nil},
	} {
		if count := len(m.list) - len(m.given); count > m.limit {
			return nil, errTooManyNames(m.field, p.Username, count, m.limit)
		}
		if slices.ContainsFunc(m.list, func(s string) bool { return s == "" || !isPlainText(s) }) {
			return nil, validation.Errorf(m.field, "each name needs 1 to %d bytes, without control characters", maxText)
		}
	}

	u := &state.User{}
	if old != nil {
		u = proto.CloneOf(old)
	}
	u.Attributes, err = p.toAttributes()
	if err != nil {
		return nil, err
	}
	profileFields.ToRecord(p, u)
	if p.Enabled == nil { // only an update that says so enables a user
		u.Disabled = old.GetDisabled()
	}
	u.Key = key
	if p.SignedUp != nil {
		u.SignedUp = *p.SignedUp
	}

	// A store's role or group that an administrator removes and adds again counts as locally assigned.
	isRemoved := func(name string) bool { return !slices.Contains(p.Roles, name) }
	u.StoreRoles = slices.DeleteFunc(u.StoreRoles, isRemoved)
	u.MappedRoles = slices.DeleteFunc(u.MappedRoles, isRemoved)
	u.ForgetLostRoles()
	u.StoreClaims = slices.DeleteFunc(u.StoreClaims, func(name string) bool {
		var before, after any // a missing claim stays nil
		_, _ = json.Unmarshal(ProfileOf(old).Claims[name], &before), json.Unmarshal(p.Claims[name], &after)
		return !reflect.DeepEqual(before, after)
	})
	u.StoreGroups = slices.DeleteFunc(u.StoreGroups, func(name string) bool { return !slices.Contains(p.Groups, name) })
	return u, nil
}

func errTooManyNames(field, username string, count, limit int) error {
	return validation.Errorf(field, "the user %s would have %d, and at most %d are allowed; remove some", username, count, limit)
}

func badEmail(s string) bool {
	lacksTwoParts := strings.Count(s, "@") != 1 || strings.HasPrefix(s, "@") || strings.HasSuffix(s, "@")
	return s != "" && (lacksTwoParts || strings.ContainsAny(s, " \t"))
}

// IsCustomClaim reports whether name is allowed as a custom claim in a user record.
func IsCustomClaim(name string) bool {
	return name != "" && isPlainText(name) && !slices.Contains(reservedClaims, name)
}

// CanMapClaim reports whether name is a user field or custom claim that a claim_mapping may fill.
func CanMapClaim(name string) bool {
	return slices.Contains(memberNames, name) || IsCustomClaim(name)
}

func (p *Profile) toAttributes() ([]*state.Attribute, error) {
	names, size := make([]string, 0, len(p.Claims)), 0
	for name, value := range p.Claims {
		if !IsCustomClaim(name) {
			return nil, validation.Errorf("claims", "%.64q is not a claim that a user's record can set here", name)
		}
		names, size = append(names, name), size+len(name)+len(value)
	}
	if len(names) > maxItems || size > maxClaims {
		return nil, validation.Errorf("claims", "at most %d claims of %d bytes in all", maxItems, maxClaims)
	}
	slices.Sort(names)
	var out []*state.Attribute
	for _, name := range names {
		out = append(out, &state.Attribute{Name: name, Json: p.Claims[name]})
	}
	return out, nil
}

// isPlainText reports whether s is short UTF-8 without control characters, line breaks or bidirectional
// controls.
func isPlainText(s string) bool {
	return len(s) <= maxText && utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool {
		return unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control)
	})
}

// Create creates a user. If the profile has no password, the user cannot sign in by password.
func (u *Users) Create(ctx context.Context, tenant string, p *Profile) (*state.User, error) {
	row, err := p.toRecord(nil)
	if err != nil {
		return nil, err
	}
	v, err := u.cfg.View(ctx, state.Local)
	if err != nil {
		return nil, err
	}
	if _, err := u.applyPassword(ctx, v, tenant, row, p); err != nil {
		return nil, err
	}
	row.Tenant = tenant
	if row.Id, err = u.newUserID(ctx); err != nil {
		return nil, err
	}
	return u.put(ctx, row, 0, false)
}

// Update replaces a user's profile. Disabling the user, setting a password or marking her as signed up ends her logins.
// expect is the version that the stored record must have; 0 means the version seen in v.
func (u *Users) Update(ctx context.Context, v *state.View, tenant, id string, p *Profile, expect uint64) (*state.User, error) {
	old, err := u.getUser(v, tenant, id)
	if err != nil {
		return nil, err
	}
	row, err := p.toRecord(old)
	if err != nil {
		return nil, err
	}
	if old.GetStore() != "" && row.GetKey() != old.GetKey() {
		return nil, validation.Errorf("username", "it is managed by the user's directory; change it there")
	}
	if err := checkKeepsGivenRoles(v, old, p.Roles); err != nil && !row.GetDisabled() { // nothing holds up a disabling
		return nil, err
	}
	given, err := u.applyPassword(ctx, v, tenant, row, p)
	if err != nil {
		return nil, err
	}
	if row.GetEmail() != old.GetEmail() || row.GetEmailVerified() != old.GetEmailVerified() {
		endLinks(row)
	}
	if row.GetDisabled() && p.Enabled != nil && !p.KeepsStatus {
		row.SetDisabledBy(state.ByAdministrator, true)
	}
	expect = cmp.Or(expect, old.GetGeneration())
	return u.put(ctx, row, expect, given || row.GetSignedUp() && !old.GetSignedUp())
}

// EndLogins ends every session, refresh token and access token of a user.
func (u *Users) EndLogins(ctx context.Context, v *state.View, tenant, id string) error {
	old, err := u.getUser(v, tenant, id)
	if err != nil {
		return err
	}
	_, err = u.put(ctx, proto.CloneOf(old), old.GetGeneration(), true)
	return err
}

// Delete moves a user to the bin and revokes their tokens. expect is the version that the record must have.
func (u *Users) Delete(ctx context.Context, v *state.View, tenant, id string, expect uint64) error {
	return u.remove(ctx, v, &command.DeleteUser{Tenant: tenant, Id: id, Expect: expect})
}

// Purge is like Delete, but keeps nothing in the bin.
func (u *Users) Purge(ctx context.Context, v *state.View, tenant, id string, expect uint64) error {
	return u.remove(ctx, v, &command.DeleteUser{Tenant: tenant, Id: id, Expect: expect, Purge: true})
}

func (u *Users) remove(ctx context.Context, v *state.View, c *command.DeleteUser) error {
	tenant, id := c.GetTenant(), c.GetId()
	old, err := u.getUser(v, tenant, id)
	if err != nil && !errors.Is(err, command.NotFound) { // a retry finds no user and gets the stored result
		return err
	}
	c.RevokeUntil = u.cfg.TokensEnd(v, tenant)
	if err := u.cfg.Propose.Commit(ctx, c); err != nil {
		return fmt.Errorf("delete user %q: %w", id, err)
	}
	if old == nil {
		return nil
	}
	if v, err = u.cfg.View(ctx, state.Stale); err != nil {
		return fmt.Errorf("read the ended sessions of %q: %w", id, err)
	}
	return u.notifyEndedBetween(v, tenant, id, old.GetSessionsAfter(), v.Clock())
}

func (u *Users) getUser(v *state.View, tenant, id string) (*state.User, error) {
	old, err := v.User(tenant, id)
	if err != nil {
		return nil, err
	}
	if old == nil {
		return nil, fmt.Errorf("user %q: there is no such user: %w", id, command.NotFound)
	}
	return old, nil
}

// errClientHasID means that a new user's ID equals a client ID, which would make the sub claim ambiguous. New
// clients cannot get IDs that look like user IDs, so only clients created before that rule cause this.
var errClientHasID = oauth.AccessDenied.With("a client of this tenant has the id that the account would get; an administrator has to delete that client first").
	ShownAs("refusal.user_id_taken").WithStatus(http.StatusConflict)

// put stores a user. first holds the credentials that a new one is created with.
func (u *Users) put(ctx context.Context, row *state.User, expect uint64, endLogins bool, first ...*state.Credential) (*state.User, error) {
	return u.commitUser(ctx, &command.PutUser{User: row, Expect: expect, EndLogins: endLogins, Credentials: first})
}

// commitUser is put for a command, which it completes.
func (u *Users) commitUser(ctx context.Context, change *command.PutUser) (*state.User, error) {
	v, err := u.cfg.View(ctx, state.Local)
	if err != nil {
		return nil, err
	}

	row, expect := change.GetUser(), change.GetExpect()
	row.EmailKey = addressKey(row)
	change.Login = command.LoginFrom(ctx)
	if change.GetEndLogins() || row.GetDisabled() { // only when revoking, because TokensEnd is slow with many clients
		change.RevokeUntil = u.cfg.TokensEnd(v, row.GetTenant())
	}
	putErr := u.cfg.Propose.Commit(ctx, change)

	// This node has applied the command, so the local view includes it.
	if v, err = u.cfg.View(ctx, state.Stale); err == nil && expect == 0 && errors.Is(putErr, command.Conflict) {
		if v.Client(row.GetTenant(), row.GetId()) != nil {
			return nil, errClientHasID
		}
	}
	if putErr != nil {
		return nil, fmt.Errorf("store user %q: %w", row.GetUsername(), putErr)
	}
	if err != nil {
		return nil, fmt.Errorf("read user %q back: %w", row.GetUsername(), err)
	}

	stored, err := u.getUser(v, row.GetTenant(), row.GetId())
	if err != nil {
		return nil, err
	}
	return stored, u.notifyEndedBetween(v, row.GetTenant(), row.GetId(), row.GetSessionsAfter(), stored.GetSessionsAfter())
}
