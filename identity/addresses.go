package identity

import (
	"strings"
	"unicode"

	"github.com/keyraft/keyraft/fsm/state"
)

// maxAddress is the longest address in bytes (RFC 5321 §4.5.3.1.3).
const maxAddress = 254

// FoldAddress returns an email address in lower case, or "" if Keyraft cannot send mail to it.
//
// Only ASCII is allowed, because Unicode case folding maps different mailboxes to one text. Quotes, "%" and "!"
// are not allowed, because mail servers may route such an address to another domain (RFC 5321 §3.6.1). Nor is "=?", with
// which an encoded word begins (RFC 2047).
func FoldAddress(address string) string {
	local, domain, _ := strings.Cut(address, "@")
	if len(address) > maxAddress || !isDotted(local, "#$&'*+-/=?^_`{|}~") || !isDotted(domain, "-") {
		return ""
	}
	if strings.Contains(local, "=?") {
		return ""
	}
	return strings.ToLower(address)
}

// SameAddress reports whether two addresses differ only in the case of ASCII letters. Unicode case folding would take
// the Kelvin sign for a k, and so one person for another.
func SameAddress(a, b string) bool {
	lower := func(r rune) rune {
		if r > unicode.MaxASCII {
			return r
		}
		return unicode.ToLower(r)
	}
	return strings.Map(lower, a) == strings.Map(lower, b)
}

// isDotted reports whether s consists of parts between dots, each of ASCII letters, digits and symbols.
func isDotted(s, symbols string) bool {
	isOther := func(r rune) bool {
		alphanumeric := r <= unicode.MaxASCII && (unicode.IsLetter(r) || unicode.IsDigit(r))
		return !alphanumeric && !strings.ContainsRune(symbols, r)
	}
	for part := range strings.SplitSeq(s, ".") {
		if part == "" || strings.ContainsFunc(part, isOther) {
			return false
		}
	}
	return true
}

// addressKey returns the key under which the address index lists a user, or "". Only the verified address of
// an enabled built-in user counts. A directory or provider could give its users any address.
func addressKey(user *state.User) string {
	if user.GetStore() != "" || user.GetDisabled() {
		return ""
	}
	return FoldAddress(VerifiedEmail(user))
}

// UsersByAddress returns up to limit enabled built-in users who have this verified address.
func UsersByAddress(v *state.View, tenant, address string, limit int) ([]*state.User, error) {
	key := FoldAddress(address)
	if key == "" {
		return nil, nil
	}
	ids, err := v.UsersByAddress(tenant, key, limit)
	if err != nil {
		return nil, err
	}
	var users []*state.User
	for _, id := range ids {
		user, err := v.User(tenant, id)
		if err != nil {
			return nil, err
		}
		if user.GetEmailKey() == key { // the user may have changed since the index was read
			users = append(users, user)
		}
	}
	return users, nil
}

// findByAddress returns the only user with this verified address, or nil. An address that
// several users share identifies nobody.
func findByAddress(v *state.View, tenant, address string) (*state.User, error) {
	users, err := UsersByAddress(v, tenant, address, 2)
	if err != nil || len(users) != 1 {
		return nil, err
	}
	return users[0], nil
}

// IsUserName reports whether the tenant has a record of a user with this name.
func IsUserName(v *state.View, tenant, name string) bool {
	user, _ := findBuiltinByName(v, tenant, name)
	return user != nil
}

// findBuiltinByName returns the user with this name, without looking for it in the domains of directories.
func findBuiltinByName(v *state.View, tenant, name string) (*state.User, error) {
	key, err := FoldName(name)
	if err != nil {
		key = "" // matches no user
	}
	return v.UserByName(tenant, key)
}

// findByLogin returns the user for the text that somebody typed at login. A name wins over an address, so
// that nobody can take over a name by verifying an address. The lockout and the password check must both use
// it. Otherwise guesses at one user's password would count for another user.
func findByLogin(v *state.View, tenant, login string) (*state.User, error) {
	login = strings.TrimSpace(login)
	user, err := findByName(v, tenant, login)
	if user != nil || err != nil {
		return user, err
	}
	return findByAddress(v, tenant, login)
}

// isAddressOfOther reports whether signedIn has used a directory name that is also the address of another user,
// whose ID is account. Such a login must not clear that user's count of wrong passwords.
func isAddressOfOther(v *state.View, account, login string, signedIn *state.User) bool {
	if account == signedIn.GetId() {
		return false
	}
	owner, _ := findByAddress(v, signedIn.GetTenant(), login) // nil after an error
	return owner.GetId() == account
}
