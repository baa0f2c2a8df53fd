package applications

import (
	"slices"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
)

// maxVersions limits how many versions the catalogue looks for before an API, and how many after it.
const maxVersions = 20

// CatalogueVersion is one of the versions of an API.
type CatalogueVersion struct {
	Name       string `json:"name"`
	Version    string `json:"version,omitempty"`
	Deprecated bool   `json:"deprecated,omitempty"`
	SunsetAt   int64  `json:"sunset_at,omitempty"` // Unix seconds
}

// listVersions returns the versions of an API that the catalogue shows, the oldest first, or nil if it shows no other.
func (c *Catalogue) listVersions(api *state.API) ([]CatalogueVersion, error) {
	if known, ok := c.versions[api.GetName()]; ok {
		return known, nil
	}

	line, err := extendLine([]*state.API{api}, c.findEarlier)
	if err != nil {
		return nil, err
	}
	slices.Reverse(line)
	line, err = extendLine(line, c.v.SuccessorOf)
	if err != nil {
		return nil, err
	}

	var shown []CatalogueVersion
	for _, a := range line {
		if c.Shows(a) {
			shown = append(shown, CatalogueVersion{a.GetName(), a.GetVersion(), a.IsDeprecated(), a.GetSunsetAt()})
		}
	}
	if len(shown) < 2 {
		return nil, c.Err()
	}

	if c.versions == nil {
		c.versions = map[string][]CatalogueVersion{}
	}
	for _, version := range shown { // a list would otherwise read each version once for every other
		c.versions[version.Name] = shown
	}
	return shown, c.Err()
}

// findSuccessor returns the next version of an API, or the newest of a deprecated one, if the catalogue shows that. Otherwise it is nil.
func (c *Catalogue) findSuccessor(api *state.API, now time.Time) (*state.API, error) {
	if api.IsDeprecated() {
		return c.v.NewestVersionOf(api, now.Unix(), c.Shows)
	}

	next, err := c.v.SuccessorOf(api)
	if next == nil || !c.Shows(next) {
		return nil, err
	}
	return next, nil
}

// findEarlier returns the API that api succeeds, or nil.
func (c *Catalogue) findEarlier(api *state.API) (*state.API, error) {
	if api.EarlierVersion() == "" {
		return nil, nil
	}
	return c.v.API(api.GetTenant(), api.EarlierVersion())
}

// extendLine appends what next finds for the last API of line, until that is nil or leads in a circle.
func extendLine(line []*state.API, next func(*state.API) (*state.API, error)) ([]*state.API, error) {
	for range maxVersions {
		found, err := next(line[len(line)-1])
		if err != nil {
			return nil, err
		}
		if found == nil || slices.ContainsFunc(line, func(a *state.API) bool { return a.GetName() == found.GetName() }) {
			break
		}
		line = append(line, found)
	}
	return line, nil
}
