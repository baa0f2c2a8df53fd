package kong

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/sdk/match"
)

// plainOrigin matches an origin that is no regular expression.
var plainOrigin = regexp.MustCompile(`^[a-z][a-z0-9-]*://[a-z0-9-]+(\.[a-z0-9-]+)*(:\d{1,5})?$`)

// readCORS reads the origins of a cors plugin, and whether their pages may send cookies.
func (f *file) readCORS(p *plugin, config importer.Members) {
	listed := f.Texts(config, "origins")
	p.cors.AllowsCookies = f.Bool(config, "credentials", false)

	if len(listed) == 0 || slices.Contains(listed, "*") || slices.Contains(listed, ".*") {
		if p.cors.AllowsCookies {
			p.gaps = append(p.gaps, importer.Gap{
				What: "web pages cannot send cookies, because cors allows every origin",
				Fix:  apiimport.AdviceOnCORS + ", and set allow_cookies",
			})
		}
		p.cors.Origins = []string{match.AnyOrigin}
		p.cors.AllowsCookies = false
		return
	}

	var origins []string
	for _, text := range listed {
		origin := strings.ToLower(strings.TrimSuffix(text, "/"))
		if !plainOrigin.MatchString(origin) {
			p.gaps = append(p.gaps, importer.Gap{
				What: fmt.Sprintf("calls from web pages at %.200q fail, because that is no exact origin", text),
				Fix:  apiimport.AdviceOnCORS,
			})
			continue
		}
		if asSent := oauth.Origin(origin); asSent != "" { // without a default port
			origin = asSent
		}
		origins = append(origins, origin)
	}
	p.cors.Origins = importer.SortedSet(origins)
}
