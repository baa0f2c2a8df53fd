package wording

import (
	"regexp"
	"strings"
)

var plainWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// IsShellWord reports whether a POSIX shell takes text as one word, and expands nothing in it.
func IsShellWord(text string) bool { return plainWord.MatchString(text) }

// ShellWord returns text as one word of a POSIX shell. Use it for every name in a command that somebody may copy.
func ShellWord(text string) string {
	if IsShellWord(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
