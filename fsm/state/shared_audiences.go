package state

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
)

// Any API with an audience can let a caller get tokens for it, so only the APIs of one owner share an audience (ADR 25).

// OthersAudienceError says that an API may not have an audience, because an API of another owner has it.
type OthersAudienceError struct {
	Audience string
	API      string // that has it
}

// Error says what to do next.
func (e *OthersAudienceError) Error() string {
	return fmt.Sprintf("the audience %.200s belongs to the API %.100s, which has another owner; "+
		"choose another audience, or give both APIs the same owner", e.Audience, e.API)
}

// checkAudienceOwners returns an *OthersAudienceError if next has an audience beyond the checked ones that an API of another owner has.
func (r Rules) checkAudienceOwners(next *API, checked []string) error {
	for _, audience := range next.GetNormalAudience() {
		if slices.Contains(checked, audience) {
			continue
		}
		others, err := r.APIsWith(audience)
		if err != nil {
			return err
		}
		for _, other := range others {
			if other.GetOwner() != next.GetOwner() {
				return &OthersAudienceError{Audience: audience, API: other.GetName()}
			}
		}
	}
	return nil
}

// APIsWith returns the APIs that have one of the normalized audiences, also those that nobody has confirmed yet.
func (r Rules) APIsWith(audiences ...string) (apis []*API, err error) {
	names, err := lookUp(r.scan, r.tenant, livePlaces.audience, math.MaxInt, audiences...)
	if err != nil {
		return nil, err
	}

	for _, name := range SortedIDs(names) {
		api, err := r.readAPI(name)
		if err != nil {
			return nil, err
		}
		apis = append(apis, api)
	}
	return apis, nil
}

// APIsMovingWith returns the other APIs that change their owner together with api, in the order of their names. They share an
// audience with it, or with one another.
func (r Rules) APIsMovingWith(api *API) (moving []*API, err error) {
	found := []string{api.GetName()} // sorted
	for audiences := api.GetNormalAudience(); len(audiences) > 0; {
		others, err := r.APIsWith(audiences...)
		if err != nil {
			return nil, err
		}

		audiences = nil
		for _, other := range others {
			if i, isKnown := slices.BinarySearch(found, other.GetName()); !isKnown {
				found = slices.Insert(found, i, other.GetName())
				moving = append(moving, other)
				audiences = append(audiences, other.GetNormalAudience()...)
			}
		}
	}
	slices.SortFunc(moving, func(a, b *API) int { return strings.Compare(a.GetName(), b.GetName()) })
	return moving, nil
}

// AudiencesOnlyOf returns those of the normalized audiences that no other API than this one has in force. It reads only memory.
func (v *View) AudiencesOnlyOf(api *API, audiences []string) []string {
	return slices.DeleteFunc(slices.Clone(audiences), func(audience string) (isShared bool) {
		v.EachAudienceRule(api.GetTenant(), audience, func(rule *AudienceRule) bool {
			isShared = rule.GetApi() != api.GetName()
			return !isShared
		})
		return isShared
	})
}

// Defaults lists who has one of some audiences as the default_audience.
type Defaults struct {
	Tenant       bool
	Clients      []string // their IDs
	Applications []*Application
}

// DefaultsOf returns who has one of the normalized audiences as the default, with up to limit clients and as many applications.
func (r Rules) DefaultsOf(audiences []string, limit int) (d Defaults, err error) {
	tenant := r.v.Tenant(r.tenant)
	d.Tenant = slices.Contains(audiences, oauth.NormalizeAudience(tenant.GetSettings().GetDefaultAudience()))

	if d.Clients, err = lookUp(r.scan, r.tenant, clientsByDefaultAudience, limit, audiences...); err != nil {
		return Defaults{}, err
	}

	ids, err := lookUp(r.scan, r.tenant, applicationsByAudience, limit, audiences...)
	if err != nil {
		return Defaults{}, err
	}
	for _, id := range ids {
		apps, err := scanRecords[Application](r.scan, tableApplications, r.tenant, id)
		if err != nil {
			return Defaults{}, err
		}
		d.Applications = append(d.Applications, apps...)
	}
	return d, nil
}
