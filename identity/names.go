package identity

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/secure/precis"

	"github.com/keyraft/keyraft/internal/validation"
)

const (
	maxUsername = 256  // bytes
	maxPassword = 1024 // bytes, checked before hashing
)

// FoldName returns the canonical form of a user name (RFC 8265 UsernameCaseMapped). Variants in width, case
// or composition map to one account. The error is a *validation.FieldError.
func FoldName(name string) (string, error) {
	if name == "" || len(name) > maxUsername || !utf8.ValidString(name) {
		return "", validation.Errorf("username", "1 to %d bytes of UTF-8 are needed", maxUsername)
	}

	folded, err := precis.UsernameCaseMapped.String(name)
	if err == nil {
		// Folding must be idempotent, or two names could collide later.
		var refolded string
		if refolded, err = precis.UsernameCaseMapped.String(folded); err == nil && refolded != folded {
			folded, err = precis.UsernameCaseMapped.String(refolded)
		}
	}

	isInvisible := func(r rune) bool {
		return unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp, unicode.Bidi_Control)
	}
	if err != nil || folded == "" || len(folded) > maxUsername || strings.ContainsFunc(folded, isInvisible) {
		return "", validation.Errorf("username", "only letters, digits and symbols are allowed, without spaces, control or invisible characters (RFC 8265)")
	}
	if strings.HasPrefix(folded, ".") || strings.HasSuffix(folded, ".") {
		return "", validation.Errorf("username", "a name must not begin or end with a dot, which is easy to overlook")
	}

	// The part before a slash or after an at sign is a domain, which may use another script.
	parts := strings.FieldsFunc(folded, func(r rune) bool { return r == '/' || r == '@' })
	if slices.ContainsFunc(parts, func(part string) bool { return !oneScript(part) }) {
		return "", validation.Errorf("username", "the letters of a name must be of one script, to prevent look-alike names (Unicode UTS 39)")
	}
	return folded, nil
}

// oneScript reports whether all letters of name are from one Unicode script, or from an allowed mix of Latin
// with Japanese, Chinese or Korean. This is the "highly restrictive" level of UTS 39 §5.2.
func oneScript(name string) bool {
	var latin, east, kana, hangul, bopomofo bool
	var other *unicode.RangeTable
	for _, r := range name {
		switch {
		case unicode.In(r, unicode.Common, unicode.Inherited):
		case unicode.Is(unicode.Latin, r):
			latin = true
		case unicode.Is(unicode.Han, r):
			east = true
		case unicode.In(r, unicode.Hiragana, unicode.Katakana):
			kana = true
		case unicode.Is(unicode.Hangul, r):
			hangul = true
		case unicode.Is(unicode.Bopomofo, r):
			bopomofo = true
		case other != nil:
			if !unicode.Is(other, r) {
				return false
			}
		default:
			if other = scriptOf(r); other == nil {
				return false
			}
		}
	}

	if other != nil {
		return !latin && !east && !kana && !hangul && !bopomofo
	}
	mixesLanguages := kana && (hangul || bopomofo) || hangul && bopomofo
	return !mixesLanguages
}

func scriptOf(r rune) *unicode.RangeTable {
	for _, table := range unicode.Scripts {
		if unicode.Is(table, r) {
			return table
		}
	}
	return nil
}

// foldPassword normalizes a password with the OpaqueString profile of RFC 8265.
func foldPassword(password string) (string, error) {
	if password == "" || len(password) > maxPassword || !utf8.ValidString(password) {
		return "", passwordRuleError(RuleLong, "1 to %d bytes of UTF-8 are needed", maxPassword)
	}
	folded, err := precis.OpaqueString.String(password)
	if err != nil || folded == "" || len(folded) > maxPassword {
		return "", passwordRuleError(RuleTyped, "it contains characters that can't be typed the same way on all devices (RFC 8265); choose others")
	}
	return folded, nil
}
