package accountmail

import (
	"strings"
	"unicode"

	"github.com/keyraft/keyraft/internal/lazyregexp"
)

// maxNameLength limits a name in a mail, in characters. It is too short for a message.
const maxNameLength = 40

var (
	// longNumber finds what a phone offers to call. Its first digits are the group.
	longNumber = lazyregexp.New(`(\pN(?:[ ().+-]*\pN){3})(?:[ ().+-]*\pN){3,}`)
	// version finds a number such as 2.1 at the end of a word, and dottedWord any word with a dot inside.
	version    = lazyregexp.New(`^[^.]*\pN(\.\pN+){1,2}[^.\pL\pN]*$`)
	dottedWord = lazyregexp.New(`[^ ]*\.[^ ]+`)
)

// shortenName returns a name on one short line, without the characters of a URL, an address or a quotation.
func shortenName(name string) string {
	name = strings.ReplaceAll(name, "@", " at ")
	words := strings.FieldsFunc(name, func(r rune) bool {
		return !unicode.In(r, unicode.Letter, unicode.Mark, unicode.Digit) && !strings.ContainsRune(".,-_&+!()'’", r)
	})

	runes := []rune(strings.Join(words, " "))
	if len(runes) > maxNameLength {
		return string(runes[:maxNameLength-1]) + "…"
	}
	return string(runes)
}

// disarmName is shortenName for a name that a stranger may have chosen. No mail program makes a link of the result.
func disarmName(name string) string {
	name = longNumber.ReplaceAllString(shortenName(name), "$1…")
	return dottedWord.ReplaceAllStringFunc(name, func(word string) string {
		if version.MatchString(word) {
			return word
		}
		return strings.ReplaceAll(word, ".", "[.]")
	})
}
