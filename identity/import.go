package identity

import (
	"context"
	"encoding/base32"
	"regexp"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/validation"
)

// Limits for an imported TOTP secret, in bytes. RFC 4226 §4 asks for 16, but many servers issue 10.
const (
	minImportedTOTP = 10
	maxImportedTOTP = 64
)

// importedID matches the IDs that an imported user may keep. No ID that this server generates has this form.
var importedID = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// IsImportableID reports whether a user from another server can keep id, which must be a UUID in lower case.
func IsImportableID(id string) bool { return importedID.MatchString(id) }

// ParseTOTPSecret decodes the base32 secret of an imported authenticator. The error is a *validation.FieldError.
func ParseTOTPSecret(text string) ([]byte, error) {
	secret, err := base32.StdEncoding.WithPadding(base32.NoPadding).DecodeString(strings.ToUpper(strings.TrimRight(text, "=")))
	if err != nil || len(secret) < minImportedTOTP || len(secret) > maxImportedTOTP {
		return nil, validation.Errorf("imported.totp_secret", "must be %d to %d bytes in base32", minImportedTOTP, maxImportedTOTP)
	}
	return secret, nil
}

// ImportUser creates a user who comes from another server. id is the ID that the user keeps, or "" for a new
// one. totp is the base32 secret of the user's authenticator (SHA-1, six digits, 30 seconds), or "".
//
// With an authenticator, the work takes three writes. The first stores only the ID and the name, so an
// interrupted import leaves no account that works without its second factor. A retry with the same
// Idempotency-Key completes the work.
func (f *Factors) ImportUser(ctx context.Context, v *state.View, tenant string, p *Profile, id, totp string) (*state.User, error) {
	u := f.cfg.Users
	record, err := p.toRecord(nil)
	if err != nil {
		return nil, err
	}
	var secret []byte
	if totp != "" {
		if secret, err = ParseTOTPSecret(totp); err != nil {
			return nil, err
		}
	}
	if id != "" && !IsImportableID(id) {
		return nil, validation.Errorf("imported.id", "must be a UUID in lower case; omit it to give the user a new id")
	}
	if _, err := u.applyPassword(ctx, v, tenant, record, p); err != nil {
		return nil, err
	}
	hasLogins := false
	if id == "" {
		id = userIDs(ctx, v)[0]
	} else if hasLogins, err = hasOldLogins(v, tenant, id); err != nil {
		return nil, err
	}
	record.Tenant = tenant
	record.Id = id
	if secret == nil && !hasLogins {
		return u.put(ctx, record, 0, false)
	}
	// The user is disabled until the old logins have ended, so that they never become valid again.
	bare := &state.User{Tenant: tenant, Id: id, Username: record.GetUsername(), Key: record.GetKey(), Disabled: hasLogins}
	created, err := u.put(ctx, proto.CloneOf(bare), 0, false)
	if err != nil {
		return nil, err
	}
	bare.Generation = created.GetGeneration()
	bare.SessionsHead = created.GetSessionsHead()
	bare.DisabledBy = created.GetDisabledBy()
	bare.CreatedAt = created.GetCreatedAt()
	bare.UpdatedAt = created.GetCreatedAt()
	if hasLogins && created.GetSessionsAfter() != 0 { // an earlier attempt has ended them
		bare.Disabled = false
		bare.SessionsAfter = created.GetSessionsAfter()
		bare.UpdatedAt = created.GetUpdatedAt()
	}
	if !proto.Equal(bare, created) { // an earlier attempt has finished
		return created, nil
	}
	ctx = command.WithoutKey(ctx)
	if bare.GetDisabled() {
		bare.Disabled = false
		if created, err = u.put(ctx, bare, created.GetGeneration(), true); err != nil {
			return nil, err
		}
	}
	if secret != nil {
		if err := f.importTOTP(ctx, created, secret); err != nil {
			return nil, err
		}
	}
	return u.put(ctx, record, created.GetGeneration(), false)
}

// hasOldLogins reports whether a deleted user with this ID has left sessions or refresh tokens.
func hasOldLogins(v *state.View, tenant, id string) (bool, error) {
	left, err := v.SessionsOf(tenant, id, "", 1)
	if err == nil && len(left) == 0 {
		left, err = v.FamiliesOf(tenant, id, "", 1)
	}
	return len(left) > 0, err
}

// importTOTP stores an authenticator for the user, unless an earlier attempt has stored it.
func (f *Factors) importTOTP(ctx context.Context, user *state.User, secret []byte) error {
	v, err := f.cfg.View(ctx, state.Stale) // this node has applied the user's creation
	if err != nil {
		return err
	}
	have, err := f.ListEnrolled(v, user)
	if err != nil || have.TOTP != nil {
		return err
	}
	sealed, err := f.cfg.Seal(v, totpLabel(user), secret)
	if err != nil {
		return err
	}
	return f.put(ctx, &command.PutCredential{
		Credential: &state.Credential{Tenant: user.GetTenant(), User: user.GetId(), Id: randomID(), Kind: state.KindTOTP, Sealed: []byte(sealed)},
	})
}

// verifyAsTyped checks a password that is not normalized against an imported hash, because other servers hash
// the text as it was typed. fresh is a hash of folded, the normalized password.
func (u *Users) verifyAsTyped(ctx context.Context, tenant, stored, typed, folded string) (isCorrect bool, fresh string, err error) {
	if isCorrect, _, err = u.cfg.Passwords.Verify(ctx, tenant, stored, typed); err != nil || !isCorrect {
		return false, "", err
	}
	fresh, err = u.cfg.Passwords.Hash(ctx, tenant, folded)
	return err == nil, fresh, err
}

// Check returns the *validation.FieldError that creating a user with this profile would give. It ignores the password.
func (p *Profile) Check() error {
	_, err := p.toRecord(nil)
	return err
}
