package identity

import (
	"context"
	"crypto/sha256"
	"encoding/base32"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/validation"
)

// Limits for an imported TOTP secret, in bytes. RFC 4226 §4 asks for 16, but many servers issue 10.
const (
	minImportedTOTP = 10
	maxImportedTOTP = 64
)

// importedID matches the IDs that an imported user may keep. No ID that this server generates has this form.
var importedID = lazyregexp.New(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// IsImportableID reports whether a user from another server can keep id, which must be a UUID in lower case.
func IsImportableID(id string) bool { return importedID.MatchString(id) }

// ImportKey returns what identifies a stored user in each export of another server: her ID if it has come from there, or else her name.
func ImportKey(id, username string) string {
	if IsImportableID(id) {
		return id
	}
	name, _ := FoldName(username) // a stored name is valid
	return name
}

// ImportMark returns the name by which the server remembers that an import has created the record with this key. A hash fits into
// a URL, and keeps people's names out of logs.
func ImportMark(key string) string {
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:])
}

// ParseTOTPSecret decodes the base32 secret of an imported authenticator. The error is a *validation.FieldError.
func ParseTOTPSecret(text string) ([]byte, error) {
	secret, err := base32.StdEncoding.WithPadding(base32.NoPadding).DecodeString(strings.ToUpper(strings.TrimRight(text, "=")))
	if err != nil || len(secret) < minImportedTOTP || len(secret) > maxImportedTOTP {
		return nil, validation.Errorf("imported.totp_secret", "must be %d to %d bytes in base32", minImportedTOTP, maxImportedTOTP)
	}
	return secret, nil
}

// ImportedID is the ID that a user from another server keeps.
type ImportedID struct {
	ID           string // "" for a new one
	SubjectOwner string // set if it is her subject at a provider with keep_subjects, and FindSubjectObstacle has passed it
}

// ImportUser creates a user who comes from another server.
// totp is the base32 secret of the user's authenticator (SHA-1, six digits, 30 seconds), or "".
// links are her accounts at identity providers. One write stores all, so an interrupted import leaves no partial user.
func (f *Factors) ImportUser(
	ctx context.Context, v *state.View, tenant string, p *Profile, kept ImportedID, totp string, links ...*state.Credential,
) (*state.User, error) {
	u, id := f.cfg.Users, kept.ID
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
	if id != "" && !IsImportableID(id) && kept.SubjectOwner == "" {
		return nil, validation.Errorf("imported.id",
			"must be a UUID in lower case, or the subject of one of her links at a provider with keep_subjects; omit it to give the user a new id")
	}
	if _, err := u.applyPassword(ctx, v, tenant, record, p); err != nil {
		return nil, err
	}

	hasLogins := false
	if id == "" {
		id, err = u.newUserID(ctx)
	} else {
		hasLogins, err = hasOldLogins(v, tenant, id)
	}
	if err != nil {
		return nil, err
	}
	record.Tenant = tenant
	record.Id = id
	record.SubjectOwner = kept.SubjectOwner

	for _, link := range links {
		if v.FollowsPeople() { // or else her first login after that does it
			noteImportedRoles(record, link)
		}
	}
	credentials := slices.Clone(links)
	if secret != nil {
		sealed, err := f.cfg.Seal(v, totpLabel(record), secret)
		if err != nil {
			return nil, err
		}
		credentials = append(credentials, &state.Credential{Id: randomID(), Kind: state.KindTOTP, Sealed: []byte(sealed)})
	}
	for _, c := range credentials {
		c.Tenant = tenant
		c.User = id
	}
	return u.put(ctx, record, 0, hasLogins, credentials...)
}

// hasOldLogins reports whether a deleted user with this ID has left sessions or refresh tokens.
func hasOldLogins(v *state.View, tenant, id string) (bool, error) {
	left, err := v.SessionsOf(tenant, id, "", 1)
	if err != nil || len(left) > 0 {
		return len(left) > 0, err
	}
	left, err = v.FamiliesOf(tenant, id, "", 1)
	return len(left) > 0, err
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
