package gateway

import (
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/refusals"
)

// minOwnSecret is the length below which a request's credential is not looked for, since it would match plain words.
const minOwnSecret = 8

// secrets holds the credentials that a request has presented. Some are empty. A caller may have repeated them where a log would show them.
type secrets [2 + len(keyHeaders{}.all)]string

func (in *inputs) listSecrets() secrets {
	authorization := in.values[inAuthorization]
	list := secrets{authorization[strings.LastIndexByte(authorization, ' ')+1:], in.keys.other}
	for i, h := range in.keys.all {
		list[2+i] = h.value
	}
	return list
}

// overlap reports whether text holds one of the secrets, or is a long part of one.
func (s *secrets) overlap(text string) bool {
	return slices.ContainsFunc(s[:], func(secret string) bool {
		if len(secret) < minOwnSecret {
			return false
		}
		return strings.Contains(text, secret) || len(text) >= refusals.MinSecret && strings.Contains(secret, text)
	})
}

// hideIn returns up to limit bytes of text. It replaces each part between two separators that holds one of the secrets, or a word that
// could be any other. Unlike the refusals, which a tenant's administrators read, it keeps the usual IDs of a path.
func (s *secrets) hideIn(text, separator string, limit int) string {
	for _, secret := range s {
		if len(secret) >= minOwnSecret && strings.Contains(text, secret) { // it may have separators in it
			text = strings.ReplaceAll(text, secret, refusals.Hidden)
		}
	}

	for part := range strings.SplitSeq(text, separator) {
		if s.mayBeIn(part) {
			text = s.replaceParts(text, separator)
			break
		}
	}
	return text[:min(len(text), limit)]
}

func (s *secrets) replaceParts(text, separator string) string {
	parts := strings.Split(text, separator)
	for i, part := range parts {
		if s.mayBeIn(part) {
			parts[i] = refusals.Hidden
		}
	}
	return strings.Join(parts, separator)
}

func (s *secrets) mayBeIn(part string) bool {
	if len(part) < minOwnSecret {
		return false
	}
	part, err := url.PathUnescape(part)
	if err != nil || s.overlap(part) {
		return true
	}
	if strings.Contains(part, "?") && strings.Contains(part, "=") { // a query that was encoded by mistake
		return true
	}

	for word := range strings.FieldsFuncSeq(part, isOutsideWords) {
		if looksRandom(word) {
			return true
		}
	}
	return false
}

// isOutsideWords reports whether c is in neither alphabet of base64.
func isOutsideWords(c rune) bool {
	isLetter := 'a' <= c|0x20 && c|0x20 <= 'z'
	isDigit := '0' <= c && c <= '9'
	return !isLetter && !isDigit && !strings.ContainsRune("-_+/", c)
}

// looksRandom reports whether a word could be a token, key or secret. These have many more capitals and digits than the long names of
// operations and tools. A UUID passes, since it is nearly always the ID of a record.
func looksRandom(word string) bool {
	if len(word) < refusals.MinSecret || isUUID(word) {
		return false
	}

	var small, capitals, digits int
	for _, c := range []byte(word) {
		switch {
		case 'a' <= c && c <= 'z':
			small++
		case 'A' <= c && c <= 'Z':
			capitals++
		case '0' <= c && c <= '9':
			digits++
		}
	}

	hasSigns := small+capitals+digits < len(word)
	switch {
	case !hasSigns && digits > 1:
		return true
	case hasSigns && small == 0: // such as GITHUB_CREATE_AN_ISSUE
		return 4*digits > len(word)
	}
	return 4*(capitals+digits) > len(word)
}

func isUUID(word string) bool {
	const form = "00000000-0000-0000-0000-000000000000"
	if len(word) != len(form) {
		return false
	}
	for i := range len(form) {
		if (word[i] == '-') != (form[i] == '-') || !strings.ContainsRune("-0123456789abcdefABCDEF", rune(word[i])) {
			return false
		}
	}
	return true
}
