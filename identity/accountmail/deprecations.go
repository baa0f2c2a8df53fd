package accountmail

import (
	"cmp"
	"context"
	"math"
	"net/url"
	"slices"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
)

const (
	kindDeprecated = "api_deprecated"
	kindSunset     = "api_sunset"
)

// maxQueuedForNews keeps the mails to an API's subscribers from filling the queue, in which a password reset would then wait.
const maxQueuedForNews = 20

// newDeprecationAlert returns an alert if the write deprecates an API, or gives it another sunset.
func (s *Service) newDeprecationAlert(v *state.View, next *state.API) *Alert {
	if !next.IsDeprecated() || !s.IsOn(v, next.GetTenant()) {
		return nil
	}

	old, _ := v.API(next.GetTenant(), next.GetName())
	if old == nil { // a new API has nobody to tell
		return nil
	}
	if old.IsDeprecated() && old.GetSunsetAt() == next.GetSunsetAt() {
		return nil
	}
	return &Alert{view: v, deprecated: next}
}

// tellSubscribers sends the mails about deprecations until ctx is done. It runs apart from the writes, because an API may have
// thousands of subscribers.
func (s *Service) tellSubscribers(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case api := <-s.deprecations:
			if err := s.tellSubscribersOf(ctx, api); err != nil && ctx.Err() == nil {
				s.cfg.Log.Warn("not all subscribers were told of a deprecation", "tenant", api.GetTenant(), "api", api.GetName(), "err", err)
			}
		}
	}
}

func (s *Service) tellSubscribersOf(ctx context.Context, api *state.API) error {
	v, err := s.cfg.View(ctx, state.Stale)
	if err != nil {
		return err
	}
	issuer, err := s.cfg.Issuer(v, api.GetTenant())
	if err != nil {
		return err
	}
	if stored, _ := v.API(api.GetTenant(), api.GetName()); stored != nil { // it knows when it was created, and so its usage
		api = stored
	}
	successor, err := v.NewestVersionOf(api, s.cfg.Now().Unix(), nil)
	if err != nil {
		return err
	}
	readers, err := findSubscribedTeams(v, api, successor)
	if err != nil {
		return err
	}

	news := draft{kind: kindDeprecated, tenant: api.GetTenant(), issuer: issuer, api: api.GetName(), title: api.VersionedTitle()}
	news.link = oauth.EndpointURL(issuer, s.cfg.PortalPath) + "/catalogue?api=" + url.QueryEscape(api.GetName())
	if api.GetSunsetAt() != 0 {
		news.kind = kindSunset
		news.time = time.Unix(api.GetSunsetAt(), 0)
	}

	for _, r := range readers {
		if err := s.awaitRoom(ctx); err != nil {
			return err
		}
		if s.countOnNode(s.cfg.Now(), r.user, kindDeprecated+" "+api.GetName(), r.user.GetEmail()) != nil {
			continue
		}

		mail := news
		mail.to = r.user.GetEmail()
		mail.language = languageOf(ctx, r.user)
		if r.knowsSuccessor {
			mail.successor = cmp.Or(successor.VersionedTitle(), successor.GetName())
		}
		s.cfg.Mailer.Enqueue(s.compose(mail))
	}
	return nil
}

func (s *Service) awaitRoom(ctx context.Context) error {
	for s.cfg.Mailer.Stats().Queued >= maxQueuedForNews {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(100 * time.Millisecond):
		}
	}
	return nil
}

// reader is somebody who gets a mail about a deprecation.
type reader struct {
	user           *state.User
	knowsSuccessor bool // it is not hidden from her
}

// findSubscribedTeams returns the owners and team members of the applications in listCallers, each once. successor may be nil.
// It reads all of the tenant's users.
func findSubscribedTeams(v *state.View, api, successor *state.API) (readers []reader, err error) {
	tenant := api.GetTenant()
	callers, err := listCallers(v, api)
	if err != nil {
		return nil, err
	}

	// Both have owners and groups in the form of API.owner.
	subscribed, movedOn := map[string]bool{}, map[string]bool{}
	for _, holder := range callers {
		sharedBy, id := subscription.ApplicationIn(holder)
		if id == "" || sharedBy != "" {
			continue
		}
		app, err := v.Application(tenant, id)
		if err != nil {
			return nil, err
		}
		if app == nil {
			continue
		}

		onSuccessor := v.SubscriptionRule(tenant, successor.GetName(), holder) != nil
		for _, name := range asOwners(app.GetOwner(), app.GetGroups()) {
			subscribed[name] = true
			movedOn[name] = movedOn[name] || onSuccessor
		}
	}

	for query := (state.UserQuery{Query: state.Query{Limit: 500}}); len(subscribed) > 0; {
		page, next, err := v.FindUsers(tenant, query)
		for _, user := range page {
			names := asOwners(user.GetId(), user.GetGroups())
			isIn := func(set map[string]bool) bool {
				return slices.ContainsFunc(names, func(name string) bool { return set[name] })
			}
			if isIn(subscribed) && v.IsActive(user) && identity.FoldAddress(user.GetEmail()) != "" {
				readers = append(readers, reader{user, !successor.IsHidden() || isIn(movedOn)})
			}
		}
		if err != nil || next == "" {
			return readers, err
		}
		query.After = next
	}
	return nil, nil
}

// listCallers returns the holders of an API's active subscriptions. At an open API it adds those who have asked for it or called it.
func listCallers(v *state.View, api *state.API) (holders []string, err error) {
	counts := func(s *state.Subscription) bool { return s.IsActive() || api.IsOpen() && s.IsWaiting() }
	found, _, err := v.FindSubscriptions(api.GetTenant(), api.GetName(), "", state.Query{Limit: math.MaxInt}, counts)
	for _, s := range found {
		holders = append(holders, s.GetHolder())
	}
	if err != nil || !api.IsOpen() {
		return holders, err
	}

	called, err := v.CallersOf(api)
	isBlocked := func(holder string) bool { return v.SubscriptionRule(api.GetTenant(), api.GetName(), holder).IsBlock() }
	return state.SortedIDs(append(holders, slices.DeleteFunc(called, isBlocked)...)), err
}

func asOwners(user string, groups []string) []string {
	names := []string{user}
	for _, group := range groups {
		names = append(names, state.GroupOwner+group)
	}
	return names
}
