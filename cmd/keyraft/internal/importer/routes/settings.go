package routes

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Another gateway has these settings for each route, and an API has them once.

// DefaultTimeout is how many seconds Kong and APISIX wait for a backend if the file does not say.
const DefaultTimeout = 60

// CORS says which web pages may call a route. Without origins, that is left to the backend.
type CORS struct {
	Origins       []string // sorted
	AllowsCookies bool
	Gaps          []importer.Gap
}

var plainOrigin = lazyregexp.New(`^[a-z][a-z0-9-]*://[a-z0-9_-]+(\.[a-z0-9_-]+)*(:\d{1,5})?$`)

// Allow adds an origin, or match.AnyOrigin. Set AllowsCookies first.
func (c *CORS) Allow(text string) {
	if !c.add(text) {
		c.noteInexact(text)
	}
}

// AllowPattern adds the origins that a regular expression spells out, and reports it if it matches others too.
func (c *CORS) AllowPattern(pattern string) {
	texts := Expand(pattern)
	exact := texts != nil
	for _, text := range texts {
		text = strings.NewReplacer(Start, "", End, "", AnyChar, ".").Replace(text)
		if text == AnyRest || text == SomeRest {
			text = match.AnyOrigin
		}
		if !c.add(text) {
			exact = false
		}
	}

	if !exact {
		c.noteInexact(pattern)
	}
}

func (c *CORS) add(text string) (isAdded bool) {
	origin := strings.ToLower(strings.TrimSuffix(text, "/"))
	switch {
	case origin == match.AnyOrigin:
		if c.AllowsCookies {
			c.Gaps = append(c.Gaps, importer.Gap{
				What: "web pages cannot send cookies, because cors allows every origin",
				Fix:  apiimport.AdviceOnCORS + ", and set allow_cookies",
			})
		}
		c.Origins = []string{match.AnyOrigin}
		c.AllowsCookies = false
	case !plainOrigin.MatchString(origin):
		return false
	case !slices.Contains(c.Origins, match.AnyOrigin):
		asSent := cmp.Or(oauth.Origin(origin), origin) // without a default port
		c.Origins = importer.SortedSet(append(c.Origins, asSent))
	}
	return true
}

func (c *CORS) noteInexact(text string) {
	c.Gaps = append(c.Gaps, importer.Gap{
		What: fmt.Sprintf("calls from web pages at %.200q fail, because that is no exact origin", text),
		Fix:  apiimport.AdviceOnCORS,
	})
}

// intersect returns what both allow.
func (c CORS) intersect(other CORS) CORS {
	common := CORS{AllowsCookies: c.AllowsCookies && other.AllowsCookies}
	for _, origin := range importer.SortedSet(slices.Concat(c.Origins, other.Origins)) {
		if c.allows(origin) && other.allows(origin) {
			common.Origins = append(common.Origins, origin)
		}
	}
	return common
}

func (c CORS) allows(origin string) bool {
	return slices.Contains(c.Origins, origin) || slices.Contains(c.Origins, match.AnyOrigin)
}

// SetOrigin sets the backend's scheme and host. It leaves out a default port, so that Host has none.
func (r *Route) SetOrigin(scheme, host string) {
	defaultPort := map[string]string{"http": ":80", "https": ":443"}[scheme]
	r.Origin = scheme + "://" + strings.TrimSuffix(host, defaultPort)
}

// SendHost makes the backend get a fixed name in Host. Call it after SetOrigin. An API can send only the backend's name or the caller's,
// so any other closes the route, whose requests might reach another virtual host.
func (r *Route) SendHost(name string) {
	isSame := func(host string) bool { return strings.EqualFold(oauth.WithoutPort(host), oauth.WithoutPort(name)) }
	_, backend, _ := strings.Cut(r.Origin, "://")

	switch {
	case isSame(backend):
		r.KeepsHost = false
	case len(r.Hosts) == 1 && isSame(r.Hosts[0]):
		r.KeepsHost = true
	default:
		r.CloseWith("its backend must get a Host that is neither its own nor the caller's",
			"if that name leads to the backend, make it the backend's address in the file")
	}
}

// IsFixedPath reports whether a plugin's setting is a path without variables and query.
func IsFixedPath(text string) bool {
	return strings.HasPrefix(text, "/") && !strings.ContainsAny(text, "$?#") && IndexMark(text) < 0
}

// Timeout reads a member that is a time in units of which perSecond make a second. It returns whole seconds, rounded up and at most a
// day, or 0 if the member is missing or no positive number.
func Timeout(m importer.Members, name string, perSecond float64) int64 {
	units, err := strconv.ParseFloat(m.Text(name), 64)
	if err != nil || !(units > 0) {
		return 0
	}
	return int64(min(math.Ceil(units/perSecond), importer.Day))
}

// NoteCountedByAddress reports a limit of a public route that was not counted for each address.
func (r *Route) NoteCountedByAddress(was string) {
	r.NoteGap(fmt.Sprintf("a limit that was counted by %.100s is counted for each address", was), "check that the operation's rate_per_address fits")
}

// chooseRate returns the rate for each address at an operation of these public routes. isOpen is false if no rate is low enough.
func (a *api) chooseRate(contenders []*Route) (rate importer.Window, isOpen bool) {
	var limits []importer.Window
	for _, r := range contenders {
		limits = append(limits, r.AddressLimits...)
	}
	if len(limits) == 0 {
		return importer.Window{}, true
	}

	rate = importer.FitRate(limits)
	if rate.Calls == 0 {
		a.NoteGap("a public operation is closed, because its limit is less than one call an hour", "raise the limit in the file")
		return importer.Window{}, false
	}
	if slices.ContainsFunc(limits, func(w importer.Window) bool { return w != rate }) {
		a.NoteGap(fmt.Sprintf("a public operation becomes %s for each address, because it has one rate, for an hour at most",
			importer.Plan{Rate: rate}.Name()), "check that its rate_per_address fits")
	}
	return rate, true
}

// describeForwarding gives the API the Host header of the route whose backend it has, and the longest timeout.
func (a *api) describeForwarding() {
	var timeout int64
	for _, r := range a.open {
		timeout = max(timeout, r.Timeout)
		if r.KeepsHost != a.lead.KeepsHost {
			a.NoteGap(fmt.Sprintf("the route %s sends the same Host as %s, because an API has one keep_host", r.Name, a.lead.Name),
				"let the backend read X-Forwarded-Host")
		}
	}

	if a.lead.KeepsHost {
		a.Body["keep_host"] = true
	}
	a.Body["backend_timeout"] = timeout
}

// chooseCORS returns what all of the API's routes allow, so that no page can call more than before.
func (a *api) chooseCORS() CORS {
	if len(a.open) == 0 {
		return CORS{}
	}

	cors := a.open[0].CORS
	for _, r := range a.open[1:] {
		cors = cors.intersect(r.CORS)
	}
	return cors
}

func (a *api) describeCORS() {
	cors := a.chooseCORS()
	for _, r := range a.open {
		for _, gap := range r.CORS.Gaps {
			a.NoteGap(gap.What, gap.Fix)
		}
		if !slices.Equal(r.CORS.Origins, cors.Origins) || len(cors.Origins) > 0 && r.CORS.AllowsCookies != cors.AllowsCookies {
			a.NoteGap("its routes differ in cors, so web pages can do only what all of them allow", apiimport.AdviceOnCORS)
		}
	}

	if len(cors.Origins) == 0 {
		return
	}
	a.Body["allowed_origins"] = cors.Origins
	if cors.AllowsCookies {
		a.Body["allow_cookies"] = true
	}
}
