package accountmail

import (
	"context"
	"errors"
	"math"
	"net/url"
	"slices"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
)

const kindLeftTeam = "left_team"

const (
	// maxDepartureAge is how far a new leader looks back. It may repeat a mail of the former leader, which is better than none.
	maxDepartureAge = 2 * time.Minute
	maxTeamMails    = 200 // in one round for a tenant
	maxTeamLinks    = 50  // in one mail
)

// TellTeams mails the teams that somebody has left since the last call, if she could know one of their secrets. Each member gets one
// mail with links to her applications. The leader calls it periodically, and never concurrently.
func (s *Service) TellTeams(ctx context.Context) error {
	if s.cfg.Mailer == nil {
		return nil
	}

	v, err := s.cfg.View(ctx, state.Stale)
	if err != nil {
		return err
	}
	all, err := v.TeamDepartures()
	if err != nil {
		return err
	}

	byTenant, told := map[string][]*state.TeamDeparture{}, s.toldUpTo
	for _, d := range all {
		recent := s.cfg.Now().Sub(time.UnixMilli(d.GetLeftAt())) < maxDepartureAge
		untold := d.GetGeneration() > told && d.GetGeneration() <= v.Applied().Index // the disk can be ahead of the view
		if untold && recent && s.IsOn(v, d.GetTenant()) {
			byTenant[d.GetTenant()] = append(byTenant[d.GetTenant()], d)
		}
	}
	s.toldUpTo = v.Applied().Index

	for tenant, departures := range byTenant {
		apps, errApps := s.findExposed(v, departures)
		err = errors.Join(err, errApps, s.tellTeamsOf(v, tenant, apps))
	}
	return err
}

// findExposed returns the applications whose secrets somebody could know because of one of the departures.
func (s *Service) findExposed(v *state.View, departures []*state.TeamDeparture) (apps []*state.Application, err error) {
	tenant := departures[0].GetTenant()
	var ids []string
	for _, d := range departures {
		found := []string{d.GetApplication()}
		if d.GetApplication() == "" {
			if found, err = v.ApplicationsHeldBy(tenant, state.HeldByGroup(d.GetGroup()), "", math.MaxInt); err != nil {
				return nil, err
			}
		}
		ids = append(ids, found...)
	}

	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		app, err := v.Application(tenant, id)
		if err != nil {
			return nil, err
		}
		if app == nil {
			continue
		}

		known, err := v.FindKnownSecrets(app, s.cfg.Now().UnixMilli())
		if err != nil {
			return nil, err
		}
		isNews := func(d *state.TeamDeparture) bool { return d.GetGeneration() == known.Departures[0].GetGeneration() }
		if known != nil && slices.ContainsFunc(departures, isNews) {
			apps = append(apps, app)
		}
	}
	return apps, nil
}

// tellTeamsOf mails the owners of the applications and the members of their groups. It may read all of the tenant's users.
func (s *Service) tellTeamsOf(v *state.View, tenant string, apps []*state.Application) error {
	mails := 0
	for query := (state.UserQuery{Query: state.Query{Limit: 500}}); len(apps) > 0; {
		page, next, err := v.FindUsers(tenant, query)
		for _, user := range page {
			var pages []string
			for _, app := range apps {
				if len(pages) < maxTeamLinks && app.BelongsTo(user.GetId(), user.GetGroups()) {
					pages = append(pages, "/applications/"+url.PathEscape(app.GetId()))
				}
			}
			if len(pages) > 0 && mails < maxTeamMails && v.IsActive(user) {
				mails++
				s.pointTo(v, user, draft{kind: kindLeftTeam}, pages...)
			}
		}
		if query.After = next; err != nil || next == "" {
			return err
		}
	}
	return nil
}
