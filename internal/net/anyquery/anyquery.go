// Package anyquery finds a parameter in a URL's query wherever some backend would.
package anyquery

import (
	"net/url"
	"regexp"
	"strings"
)

var escape = regexp.MustCompile(`%[[:xdigit:]]{2}`)

// Find returns the values of the parameters of a raw query whose decoded names match. Backends disagree on whether a
// semicolon separates parameters, so it returns those of both readings. A plus sign in a value stays.
func Find(query string, name *regexp.Regexp) (values []string) {
	read := func(pair string) {
		key, value, _ := strings.Cut(pair, "=")
		if key != "" && name.MatchString(decode(strings.ReplaceAll(key, "+", " "))) {
			values = append(values, decode(value))
		}
	}
	for pair := range strings.SplitSeq(query, "&") {
		read(pair)
		if strings.Contains(pair, ";") {
			for part := range strings.SplitSeq(pair, ";") {
				read(part)
			}
		}
	}
	return values
}

// decode keeps the escapes that are not valid, as most backends do.
func decode(text string) string {
	if plain, err := url.PathUnescape(text); err == nil {
		return plain
	}
	return escape.ReplaceAllStringFunc(text, decode)
}
