package accountmail

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
)

// The kinds of mails about subscriptions.
const (
	kindRequested = "subscription_requested"
	kindGranted   = "subscription_approved"
	kindSandbox   = "subscription_approved_for_sandbox"
	kindDeclined  = "subscription_declined"
)

const (
	maxApprovers      = 20 // who get a mail about one request
	maxWaitingNotices = 256
	// maxRequestsPerHour limits the requests of one developer about which approvers get a mail, since each may need a search for them.
	maxRequestsPerHour = 20
)

// requestNotice says that something waits for the owner of one of a tenant's APIs, or for its administrators if owner is "".
type requestNotice struct {
	tenant, owner string
	mail          draft
	page          string // of the portal
}

func (s *Service) newSubscriptionAlert(v *state.View, about *state.Subscription) *Alert {
	if !s.IsOn(v, about.GetTenant()) {
		return nil
	}
	before, _ := v.Subscription(about.GetTenant(), about.GetApi(), about.GetHolder()) // after an error, the command fails too
	return &Alert{view: v, subscription: about, before: before}
}

// describeStep returns the kind of mail for a change of a subscription, or "". before may be nil.
func describeStep(api *state.API, before, after *state.Subscription) string {
	switch {
	case before.IsBlock(), after.IsBlock():
		return ""
	case !before.IsWaiting() && after.IsWaiting():
		return kindRequested
	case !before.IsWaiting():
		return ""
	case !before.GetGranted().Covers(api, after.GetGranted()):
		if after.GetGranted().GetSandboxOnly() {
			return kindSandbox
		}
		return kindGranted
	case !after.IsWaiting():
		return kindDeclined
	}
	return ""
}

// tellOfSubscription queues the mails for an accepted command: a request goes to the approvers, and their answer to who has asked.
func (s *Service) tellOfSubscription(ctx context.Context, a *Alert) {
	tenant := a.subscription.GetTenant()
	v, err := s.cfg.View(ctx, state.Stale) // it includes the command
	if err != nil {
		return
	}
	after, _ := v.Subscription(tenant, a.subscription.GetApi(), a.subscription.GetHolder())
	sharedBy, id := subscription.ApplicationIn(after.GetHolder())
	if id == "" || sharedBy != "" {
		return
	}

	api, _ := v.API(tenant, after.GetApi())
	app, _ := v.Application(tenant, id)
	asker, _ := v.User(tenant, cmp.Or(after.GetRequester(), app.GetOwner())) // nil for a program
	mail := draft{kind: describeStep(api, a.before, after), api: after.GetApi(), title: api.VersionedTitle(), application: app.GetName()}
	switch mail.kind {
	case kindRequested:
		mail.person = cmp.Or(asker.GetName(), asker.GetUsername(), after.GetRequester(), app.GetName())
		notice := requestNotice{after.GetTenant(), api.GetOwner(), mail, "/subscriptions"}
		s.queueNotice(notice, after.GetRequester())
	case kindGranted, kindSandbox, kindDeclined:
		s.pointTo(v, asker, mail, "/applications/"+url.PathEscape(id))
	}
}

// queueNotice passes a notice to tellApprovers, unless its author has caused too many of this kind in this hour.
func (s *Service) queueNotice(n requestNotice, author string) {
	if s.hourly.Add(s.cfg.Now().Truncate(time.Hour), n.tenant, n.mail.kind+" by "+author) > maxRequestsPerHour {
		s.limited.Add(1)
		return
	}

	select {
	case s.requests <- n:
	default:
		s.limited.Add(1)
	}
}

// pointTo queues a mail with links to pages of the portal, unless the user is nil or disabled, or has no usable address. That
// need not be verified, since the mail tells no more than a few names. d needs only its kind and those names.
func (s *Service) pointTo(v *state.View, user *state.User, d draft, pages ...string) {
	if user.GetDisabled() || identity.FoldAddress(user.GetEmail()) == "" {
		return
	}
	issuer, err := s.cfg.Issuer(v, user.GetTenant())
	if err != nil || s.countAbout(s.cfg.Now(), user, d.kind, d.api+" "+d.application, user.GetEmail()) != nil {
		return
	}

	portal := oauth.EndpointURL(issuer, s.cfg.PortalPath)
	d.tenant = user.GetTenant()
	d.to = user.GetEmail()
	d.issuer = issuer
	d.language = languageOf(context.Background(), user)
	d.link = portal + strings.Join(pages, "\n"+portal)
	s.cfg.Mailer.Enqueue(s.compose(d))
}

// tellApprovers sends the mails about requests until ctx is done. It runs apart from them, because it may read all of a tenant's users.
func (s *Service) tellApprovers(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case n := <-s.requests:
			v, err := s.cfg.View(ctx, state.Stale)
			var approvers []*state.User
			if err == nil {
				approvers, err = findApprovers(v, n)
			}
			if err != nil {
				s.cfg.Log.Warn("not all approvers were told that something waits", "tenant", n.tenant, "mail", n.mail.kind, "err", err)
			}
			for _, user := range approvers {
				s.pointTo(v, user, n.mail, n.page)
			}
		}
	}
}

// findApprovers returns the user who owns an API, or the members of the group that does. If no enabled user owns it, it returns the
// tenant's administrators.
func findApprovers(v *state.View, n requestNotice) (found []*state.User, err error) {
	owner, err := v.User(n.tenant, n.owner)
	if err != nil {
		return nil, err
	}
	if owner != nil && !owner.GetDisabled() {
		return []*state.User{owner}, nil
	}

	group, isGroup := strings.CutPrefix(n.owner, state.GroupOwner)
	roles := v.RolesForScope(n.tenant, oauth.ScopeAdmin)
	if isGroup {
		roles = slices.Concat(roles, v.RolesForScope(n.tenant, oauth.ScopeAPIs))
	}

	for query := (state.UserQuery{Query: state.Query{Limit: 500}}); ; {
		page, next, err := v.FindUsers(n.tenant, query)
		for _, user := range page {
			reachable := user.GetEmail() != "" && !user.GetDisabled()
			if reachable && (!isGroup || slices.Contains(user.GetGroups(), group)) && v.HasGrantedRole(n.tenant, user, roles...) {
				found = append(found, user)
			}
		}
		if query.After = next; err != nil || next == "" || len(found) >= maxApprovers {
			return found[:min(len(found), maxApprovers)], err
		}
	}
}
