// Package anyquery finds or removes a parameter in a URL's query wherever some backend would.
package anyquery

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// escape also matches an ASCII character in the form %u0061, which ASP.NET and Perl decode.
var escape = regexp.MustCompile(`%([uU]00)?[[:xdigit:]]{2}`)

// Find returns the values of the parameters of a raw query whose decoded names match. Backends disagree on whether a
// semicolon separates parameters, so it returns those of both readings. A plus sign in a value stays.
func Find(query string, name *regexp.Regexp) (values []string) {
	read := func(pair string) {
		if key := Name(pair); key != "" && name.MatchString(key) {
			_, value, _ := strings.Cut(pair, "=")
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

// Name returns the decoded name of a raw parameter, such as "a b" for "a+b=1".
func Name(parameter string) string {
	name, _, _ := strings.Cut(parameter, "=")
	return decode(strings.ReplaceAll(name, "+", " "))
}

// Remove returns a raw query without the raw parameters that unwanted accepts. A semicolon ends a parameter too, so that none
// hides behind one, and none takes its neighbours along. The rest keeps its order and spelling.
func Remove(query string, unwanted func(parameter string) bool) string {
	var kept []string
	for pair := range strings.SplitSeq(query, "&") {
		if parts := slices.DeleteFunc(strings.Split(pair, ";"), unwanted); len(parts) > 0 {
			kept = append(kept, strings.Join(parts, ";"))
		}
	}
	return strings.Join(kept, "&")
}

// decode keeps the escapes that are not valid, as most backends do.
func decode(text string) string {
	if plain, err := url.PathUnescape(text); err == nil {
		return plain
	}
	return escape.ReplaceAllStringFunc(text, func(found string) string { return decode("%" + found[len(found)-2:]) })
}
