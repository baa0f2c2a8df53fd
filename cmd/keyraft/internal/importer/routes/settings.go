package routes

import (
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
)

// Another gateway has these settings for each route, and an API has them once.

// CORS says which web pages may call a route. Without origins, that is left to the backend.
type CORS struct {
	Origins       []string // sorted
	AllowsCookies bool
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

// chooseRate returns the rate for each address at an operation of these public routes.
func (a *api) chooseRate(contenders []*Route) importer.Window {
	var limits []importer.Window
	for _, r := range contenders {
		limits = append(limits, r.AddressLimits...)
	}

	plan, isExact := importer.FitPlan(limits)
	if !isExact || plan.Quota.Calls > 0 {
		a.NoteGap(fmt.Sprintf("a public operation becomes %s for each address, because it has one rate, for an hour at most",
			importer.Plan{Rate: plan.Rate}.Name()), "check that its rate_per_address fits")
	}
	return plan.Rate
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
	if timeout > 0 {
		a.Body["backend_timeout"] = timeout
	}
}

// describeCORS gives the API the origins of its routes if these agree, so that no page can call more than before.
func (a *api) describeCORS() {
	cors := a.lead.CORS
	for _, r := range a.open {
		if !slices.Equal(r.CORS.Origins, cors.Origins) || r.CORS.AllowsCookies != cors.AllowsCookies {
			a.NoteGap("its routes differ in cors, so calls from web pages at other origins fail", apiimport.AdviceOnCORS)
			return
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
