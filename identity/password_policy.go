package identity

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/validation"
)

// Policy holds the password rules and lockout settings. Zero values select the defaults.
type Policy struct {
	MinLength int           // characters; 0: 10
	MaxLength int           // characters; 0: 1024
	Refused   []string      // folded passwords to reject, in addition to the common ones
	Failures  uint32        // failures within Window that lock an account; 0: 10
	Window    time.Duration // 0: 15 minutes
	Lock      time.Duration // 0: 15 minutes
}

func (p *Policy) setDefaults() {
	p.MinLength = cmp.Or(p.MinLength, 10)
	p.MaxLength = cmp.Or(p.MaxLength, maxPassword)
	p.Failures = cmp.Or(p.Failures, 10)
	p.Window = cmp.Or(p.Window, 15*time.Minute)
	p.Lock = cmp.Or(p.Lock, 15*time.Minute)
}

// PolicyFor returns the password policy with the tenant's overrides applied.
func (u *Users) PolicyFor(v *state.View, tenant string) Policy {
	p := u.cfg.Policy
	t := v.Tenant(tenant) // an unknown tenant gets the defaults
	settings := t.GetSettings().GetPasswords()
	if settings.GetMinLength() != 0 {
		p.MinLength = int(settings.GetMinLength())
	}
	if settings.GetMaxLength() != 0 {
		p.MaxLength = int(settings.GetMaxLength())
	}
	p.Failures = cmp.Or(settings.GetFailures(), p.Failures)
	if settings.GetWindow() != 0 {
		p.Window = time.Duration(settings.GetWindow()) * time.Second
	}
	if settings.GetLock() != 0 {
		p.Lock = time.Duration(settings.GetLock()) * time.Second
	}
	p.Refused = settings.GetRefused()
	return p
}

// Limits for a tenant's password policy. NIST SP 800-63B §3.1.1.2 requires a minimum length of 8 and support
// for 64 characters. Endless or very early lockouts would allow denial of service.
const (
	leastMin, mostMin           = 8, 128
	leastMax, mostMax           = 64, maxPassword
	leastFailures, mostFailures = 3, 1000
	leastSpan, mostSpan         = 60, 86_400 // seconds
	maxRefused                  = 1000
	maxWord                     = 128 // bytes
)

// FoldPolicy validates a tenant's password policy and normalizes its list of forbidden passwords in place.
// The error is a *validation.FieldError.
func FoldPolicy(p *state.PasswordPolicy) error {
	for _, m := range [...]struct {
		field              string
		value, least, most int64
	}{
		{"password_min_length", int64(p.GetMinLength()), leastMin, mostMin}, {"password_max_length", int64(p.GetMaxLength()), leastMax, mostMax},
		{"lockout_failures", int64(p.GetFailures()), leastFailures, mostFailures},
		{"lockout_window", p.GetWindow(), leastSpan, mostSpan}, {"lockout_time", p.GetLock(), leastSpan, mostSpan},
	} {
		if m.value != 0 && (m.value < m.least || m.value > m.most) {
			return validation.Errorf(m.field, "%d to %d are allowed; clear it for the default", m.least, m.most)
		}
	}
	if minLength, maxLength := p.GetMinLength(), p.GetMaxLength(); maxLength != 0 && maxLength < minLength {
		return validation.Errorf("password_max_length", "it is less than password_min_length")
	}

	if len(p.GetRefused()) > maxRefused {
		return validation.Errorf("password_refused", "at most %d words", maxRefused)
	}
	words := make([]string, 0, len(p.GetRefused()))
	for _, word := range p.GetRefused() {
		folded, err := foldPassword(word)
		if err != nil || len(folded) > maxWord {
			return validation.Errorf("password_refused", "each is a password of at most %d bytes", maxWord)
		}
		words = append(words, strings.ToLower(folded))
	}
	slices.Sort(words)
	p.Refused = slices.Compact(words)
	return nil
}

// The password rules.
const (
	RuleShort  validation.Rule = "short"
	RuleLong   validation.Rule = "long"
	RuleName   validation.Rule = "name"   // it is the user name
	RuleCommon validation.Rule = "common" // it is a common or refused password
	RuleSame   validation.Rule = "same"   // it is the current password
	RuleTyped  validation.Rule = "typed"  // it has characters that RFC 8265 disallows
)

func passwordRuleError(rule validation.Rule, format string, args ...any) error {
	return &validation.FieldError{Field: "password", Detail: fmt.Sprintf(format, args...), Rule: rule}
}

// common lists the most common passwords, one per line, in lower case.
//
//go:embed common_passwords.txt
var common string

// checkPassword validates a new password against the policy and returns the normalized text to hash. key is
// the normalized user name, which the password must not equal.
func (p *Policy) checkPassword(key, password string) (string, error) {
	if password == "" {
		return "", passwordRuleError(RuleShort, "it is empty")
	}
	folded, err := foldPassword(password)
	if err != nil {
		return "", err
	}
	lower := strings.ToLower(folded)
	switch n := utf8.RuneCountInString(folded); {
	case n < p.MinLength:
		return "", passwordRuleError(RuleShort, "at least %d characters are needed", p.MinLength)
	case n > p.MaxLength:
		return "", passwordRuleError(RuleLong, "at most %d characters are allowed", p.MaxLength)
	case sameName(folded, key):
		return "", passwordRuleError(RuleName, "it is the user name; choose another")
	case slices.Contains(strings.Fields(common), lower), slices.Contains(p.Refused, lower):
		return "", passwordRuleError(RuleCommon, "it is a very common password or is not allowed here; choose another")
	}
	return folded, nil
}

// applyPassword stores the profile's password or imported password hash in row, and reports whether the
// profile had either. The password policy cannot be applied to a hash.
func (u *Users) applyPassword(ctx context.Context, v *state.View, tenant string, row *state.User, p *Profile) (given bool, err error) {
	switch {
	case p.PasswordHash == "" && p.Password == "":
		return false, nil
	case p.isRetry && p.PasswordHash == "" && !row.HasIdentitySource():
		u.setHash(row, p.hash)
		return true, nil
	case p.PasswordHash == "":
		if err := u.setPassword(ctx, v, tenant, row, p.Password); err != nil {
			return false, err
		}
		p.hash = row.GetPassword()
		return true, nil
	case p.Password != "":
		return false, validation.Errorf("password_hash", "the password is given too; keep one of them")
	case row.HasIdentitySource():
		return false, errDirectoryManaged("password_hash")
	}

	err = seal.CheckPasswordHash(p.PasswordHash)
	if errors.Is(err, seal.ErrPasswordCost) {
		return false, validation.Errorf("password_hash", "the hash is too expensive to verify; the limits are 1500000 iterations for PBKDF2, and 65536 KiB of memory, 10 passes and 4 lanes for argon2id; give the user a new password")
	}
	if err != nil {
		return false, validation.Errorf("password_hash", "must be a PHC string of argon2id, pbkdf2-sha1, pbkdf2-sha256, pbkdf2-sha512, sha256 or sha512 with a salt of 8 to 64 bytes; for other hashes, give the user a new password")
	}
	u.setHash(row, p.PasswordHash)
	return true, nil
}

func errDirectoryManaged(field string) error {
	return validation.Errorf(field, "the user signs in at a directory or an identity provider, and has no password here; change it there")
}

// setPassword validates a new password and stores its hash in row. This invalidates any password reset link.
func (u *Users) setPassword(ctx context.Context, v *state.View, tenant string, row *state.User, password string) error {
	if row.HasIdentitySource() {
		return errDirectoryManaged("password")
	}
	p := u.PolicyFor(v, tenant)
	folded, err := p.checkPassword(row.GetKey(), password)
	if err != nil {
		return err
	}
	hash, err := u.cfg.Passwords.Hash(ctx, tenant, folded)
	if err != nil {
		return err
	}
	u.setHash(row, hash)
	return nil
}

func (u *Users) setHash(row *state.User, hash string) {
	row.Password = hash
	row.PasswordChangedAt = u.cfg.Now().UnixMilli()
	row.ResetHash = nil
	row.ResetUntil = 0
}

// ChangePassword sets a password chosen by the user, which must differ from the current password. The same
// write ends all their sessions and tokens and clears must_change_password. It returns a *validation.FieldError naming
// the broken password rule, command.Stale after a concurrent change, or seal.ErrBusy if hashing is
// overloaded.
func (u *Users) ChangePassword(ctx context.Context, v *state.View, user *state.User, password string) (*state.User, error) {
	if folded, err := foldPassword(password); err == nil && user.GetPassword() != "" {
		same, _, err := u.cfg.Passwords.Verify(ctx, user.GetTenant(), user.GetPassword(), folded)
		if err != nil {
			return nil, err
		}
		if same {
			return nil, passwordRuleError(RuleSame, "it is the same as the current password; choose another")
		}
	}

	row := proto.CloneOf(user)
	if err := u.setPassword(ctx, v, user.GetTenant(), row, password); err != nil {
		return nil, err
	}
	row.MustChangePassword = false
	return u.put(ctx, row, user.GetGeneration(), true)
}

// MustChange reports whether the user signed in with a password that they must change before continuing.
func MustChange(user *state.User, amr []string) bool {
	return user.GetMustChangePassword() && slices.Contains(amr, AMRPassword)
}

// AMRPassword is the amr value of a password login (RFC 8176).
const AMRPassword = "pwd"
