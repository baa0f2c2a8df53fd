package directory

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// Bits of userAccountControl and msDS-User-Account-Control-Computed (MS-ADTS §2.2.16).
const (
	accountDisabled = 0x2
	accountLocked   = 0x10
	passwordExpired = 0x800000
)

// neverExpires is Active Directory's accountExpires value for an account without expiry.
const neverExpires = 0x7fffffffffffffff

// statusAttributes returns the attributes in which the supported servers keep the status of an account.
func statusAttributes() []string {
	return []string{
		"userAccountControl", "msDS-User-Account-Control-Computed", "accountExpires", // Active Directory
		"pwdAccountLockedTime", "pwdStartTime", "pwdEndTime", "pwdReset", "shadowExpire", // OpenLDAP
		"nsAccountLock", "accountUnlockTime", "passwordExpirationTime", // 389 DS
		"krbPrincipalExpiration", "krbPasswordExpiration", // FreeIPA
	}
}

// bind authenticates the connection c as dn. It returns ErrMustChange if the password is right but the server
// demands a new one. Servers report that in three ways, and two of them are a successful bind.
func (d *Directory) bind(c *conn, dn, password string) error {
	controls := []ldap.Control{ldap.NewControlBeheraPasswordPolicy()}
	result, err := c.SimpleBind(&ldap.SimpleBindRequest{Username: dn, Password: password, Controls: controls})
	switch {
	case result == nil || err != nil && !ldap.IsErrorWithCode(err, ldap.LDAPResultInvalidCredentials):
		return err
	case err != nil && (strings.Contains(err.Error(), ", data 773,") || strings.Contains(err.Error(), ", data 532,")):
		return ErrMustChange // Active Directory: ERROR_PASSWORD_MUST_CHANGE, ERROR_PASSWORD_EXPIRED
	case err != nil && d.cfg.Type == FreeIPA:
		return err // FreeIPA counts grace logins before it checks the password, so its control proves nothing
	}
	policy, _ := ldap.FindControl(result.Controls, ldap.ControlTypeBeheraPasswordPolicy).(*ldap.ControlBeheraPasswordPolicy)
	switch {
	case policy != nil && (policy.Error == ldap.BeheraPasswordExpired || policy.Error == ldap.BeheraChangeAfterReset):
		return ErrMustChange
	case policy != nil && policy.Grace >= 0: // the server's policy allows some logins with an expired password
	case ldap.FindControl(result.Controls, ldap.ControlTypeVChuPasswordMustChange) != nil:
		return ErrMustChange
	}
	return err
}

// checkEnabled returns ErrRefused if the LDAP account is disabled, expired or locked. The LDAP server checks
// this for password logins, but not for token refreshes or Kerberos logins.
func (d *Directory) checkEnabled(e *ldap.Entry) error {
	now := d.cfg.Now()
	expires := intValue(e, "accountExpires")
	shadowDay := intValue(e, "shadowExpire") // days since 1970 (RFC 2307)
	start, hasStart := timeValue(e, "pwdStartTime")
	switch {
	case intValue(e, "userAccountControl")&accountDisabled != 0, isTrue(e, "nsAccountLock"):
		return fmt.Errorf("%w: the account is disabled", ErrRefused)
	case expires > 0 && expires != neverExpires && !now.Before(fileTime(expires)),
		shadowDay > 0 && now.Unix()/86400 >= shadowDay,
		d.hasPassed(e, "pwdEndTime"), d.hasPassed(e, "krbPrincipalExpiration"):
		return fmt.Errorf("%w: the account has expired", ErrRefused)
	case hasStart && now.Before(start):
		return fmt.Errorf("%w: the account is not valid yet", ErrRefused)
	// 000001010000Z: locked until an administrator unlocks it (draft-behera-ldap-password-policy §5.3.3).
	case strings.HasPrefix(e.GetEqualFoldAttributeValue("pwdAccountLockedTime"), "0000"):
		return fmt.Errorf("%w: the account is locked", ErrRefused)
	}
	return nil
}

// isPasswordReset reports whether the entry demands a new password although the server accepted the bind.
// FreeIPA accepts an expired password by default, and marks a password from an administrator as expired.
func (d *Directory) isPasswordReset(e *ldap.Entry) bool {
	return isTrue(e, "pwdReset") || d.hasPassed(e, "krbPasswordExpiration")
}

// isPasswordExpired reports whether the user's LDAP entry shows that the password has expired or was reset,
// so that the user must change it.
func (d *Directory) isPasswordExpired(e *ldap.Entry) bool {
	return d.isPasswordReset(e) || intValue(e, "msDS-User-Account-Control-Computed")&passwordExpired != 0 ||
		strings.HasPrefix(e.GetEqualFoldAttributeValue("passwordExpirationTime"), "19700101")
}

// isLockedOut reports whether the entry shows a lockout after wrong passwords. Such a lockout does not end a
// user's tokens, because anybody can cause it.
func (d *Directory) isLockedOut(e *ldap.Entry) bool {
	until, locked := timeValue(e, "accountUnlockTime")
	return locked && d.cfg.Now().Before(until) || intValue(e, "msDS-User-Account-Control-Computed")&accountLocked != 0
}

// hasPassed reports whether the named attribute of LDAP entry e holds a time that is now or in the past.
func (d *Directory) hasPassed(e *ldap.Entry, attribute string) bool {
	at, ok := timeValue(e, attribute)
	return ok && !d.cfg.Now().Before(at)
}

func isTrue(e *ldap.Entry, attribute string) bool {
	return strings.EqualFold(e.GetEqualFoldAttributeValue(attribute), "true")
}

// intValue returns the value of an integer attribute, or 0 if it is missing or malformed.
func intValue(e *ldap.Entry, attribute string) int64 {
	n, _ := strconv.ParseInt(e.GetEqualFoldAttributeValue(attribute), 10, 64)
	return n
}

func timeValue(e *ldap.Entry, attribute string) (time.Time, bool) {
	return parseTime(e.GetEqualFoldAttributeValue(attribute))
}

// timePattern splits a GeneralizedTime into date and hour, minutes and seconds, and zone (RFC 4517 §3.3.13).
var timePattern = regexp.MustCompile(`^(\d{10})((?:\d\d){0,2})(?:[.,]\d+)?(Z|[+-]\d\d(?:\d\d)?)$`)

// parseTime parses a GeneralizedTime and reports whether it is well-formed. It ignores a fraction.
func parseTime(text string) (time.Time, bool) {
	parts := timePattern.FindStringSubmatch(text)
	if parts == nil {
		return time.Time{}, false
	}
	zone := parts[3]
	if len(zone) == len("+01") {
		zone += "00"
	}
	at, err := time.Parse("20060102150405Z0700", parts[1]+(parts[2] + "0000")[:4]+zone)
	return at, err == nil
}

// fileTime converts a Windows FILETIME (100 ns units since 1601) to a time.Time.
func fileTime(ticks int64) time.Time {
	const toUnix = 11644473600
	return time.Unix(ticks/10_000_000-toUnix, 0)
}
