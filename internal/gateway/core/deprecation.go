package core

import (
	"cmp"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/match"
)

// Deprecation tells callers that an API is being retired.
type Deprecation struct {
	Since  time.Time
	Sunset time.Time // from when the API answers 410; zero if no date is set
	Link   string    // the URL of a page that says more, or ""
}

// Headers returns Deprecation (RFC 9745), and Sunset (RFC 8594) and Link if they are known. Add the Link after any other of the
// response, since some clients read only the first. d may be nil, and then has none.
func (d *Deprecation) Headers() []Header {
	if d == nil {
		return nil
	}

	headers := []Header{{"Deprecation", "@" + strconv.FormatInt(d.Since.Unix(), 10)}}
	if !d.Sunset.IsZero() {
		headers = append(headers, Header{"Sunset", d.Sunset.UTC().Format(http.TimeFormat)})
	}
	if d.Link != "" { // clients miss it if anything stands beside rel
		headers = append(headers, Header{"Link", "<" + d.Link + `>; rel="deprecation"`})
	}
	return headers
}

// Deprecation returns nil unless the call is to an API that is deprecated. Send its Headers with your response.
func (c Call) Deprecation() *Deprecation {
	if c.account == nil || c.account.api.Deprecation.Since == 0 {
		return nil
	}
	return describeDeprecation(c.g.view.Load().keys.table, c.account.api)
}

// describeDeprecation links to the API's page in the catalogue, unless it has documentation of its own.
func describeDeprecation(table *match.Table, api *match.API) *Deprecation {
	d := &Deprecation{Since: time.Unix(api.Deprecation.Since, 0), Link: api.Deprecation.Link}
	if api.Deprecation.Sunset != 0 {
		d.Sunset = time.Unix(api.Deprecation.Sunset, 0)
	}

	if own := table.Manager(api.Tenant, match.Resident); d.Link == "" && own != nil && len(own.Issuers) > 0 {
		d.Link = strings.TrimSuffix(own.Issuers[0], "/") + "/portal/catalogue?api=" + url.QueryEscape(api.Name)
	}
	return d
}

// newSunsetRefusal returns the refusal of an API whose sunset has come.
func newSunsetRefusal(table *match.Table, api *match.API, now time.Time) *Refusal {
	refusal := newRefusal(APISunset)
	refusal.Deprecation = describeDeprecation(table, api)
	refusal.Message = describeSunset(api)

	if next := table.SuccessorOf(api, now); next != nil {
		refusal.Message += "; use " + next.Name
		if at := cmp.Or(next.Address, next.Context); at != "" {
			refusal.Message += " at " + at
		}
	}
	return refusal
}

func describeSunset(api *match.API) string {
	return "the API was retired on " + time.Unix(api.Deprecation.Sunset, 0).UTC().Format("2006-01-02 15:04 UTC")
}
