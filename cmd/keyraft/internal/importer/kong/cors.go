package kong

import (
	"regexp"
	"strings"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer/routes"
	"github.com/keyraft/keyraft/internal/match"
)

// literalOrigin matches an origin that Kong does not take for a regular expression.
var literalOrigin = regexp.MustCompile(`^[A-Za-z0-9.:/-]*$`)

// readCORS reads the origins of a cors plugin, and whether their pages may send cookies.
func (f *file) readCORS(config importer.Members) routes.CORS {
	c := routes.CORS{AllowsCookies: f.Bool(config, "credentials", false)}
	listed := f.Texts(config, "origins")
	if len(listed) == 0 {
		listed = []string{match.AnyOrigin}
	}

	for _, text := range listed {
		switch {
		case text == ".*":
			c.Allow(match.AnyOrigin)
		case text == match.AnyOrigin, literalOrigin.MatchString(text):
			c.Allow(text)
		case strings.Contains(text, ":"):
			c.AllowPattern(text)
		default: // Kong compares it with the host alone
			c.AllowPattern("https?://(" + text + ")")
		}
	}
	return c
}
