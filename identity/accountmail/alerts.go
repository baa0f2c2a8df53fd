package accountmail

import (
	"context"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
)

// Alert describes the mails that a user gets if a command is accepted.
type Alert struct {
	view  *state.View
	user  *state.User // as before the command, so that the old address learns of a new one
	kinds []string

	subscription *state.Subscription // names the one that the command is about; user and kinds are not set then
	before       *state.Subscription

	// With one of these, user and kinds are not set either.
	deprecated *state.API // its subscribers get the mails
	mayWait    *state.API // the administrators get them, if it waits after the command
}

// LocalViewer gives the state that a node has applied.
type LocalViewer interface{ LocalView() *state.View }

// PrepareAlert returns the alert for a command that is about to be proposed, or nil if it needs none. Alerts
// depend on commands and not on endpoints, so no way to change an account can avoid them. The call is cheap
// for other commands. s may be nil.
func (s *Service) PrepareAlert(node LocalViewer, c command.Command) *Alert {
	if s == nil || s.cfg.Mailer == nil {
		return nil
	}
	switch c := c.(type) {
	case *command.PutUser:
		a := s.newAlert(node.LocalView(), c.GetUser().GetTenant(), c.GetUser().GetId())
		if a != nil {
			a.kinds = describeUserChange(a.user, c.GetUser())
		}
		return a
	case *command.RequestSubscription:
		holder := subscription.OfApplication("", c.GetApplication())
		return s.newSubscriptionAlert(node.LocalView(), &state.Subscription{Tenant: c.GetTenant(), Api: c.GetApi(), Holder: holder})
	case *command.PutSubscription:
		return s.newSubscriptionAlert(node.LocalView(), c.GetSubscription())
	case *command.PutAPI:
		return s.newAPIAlert(node.LocalView(), c)
	case *command.PutCredential:
		a := s.newAlert(node.LocalView(), c.GetCredential().GetTenant(), c.GetCredential().GetUser())
		if a != nil {
			a.kinds = []string{c.GetCredential().GetKind() + "_added"}
		}
		return a
	case *command.DeleteCredential:
		a := s.newAlert(node.LocalView(), c.GetTenant(), c.GetUser())
		if a != nil {
			a.kinds = describeRemoval(a.view, c)
		}
		return a
	}
	return nil
}

// newAlert returns an empty alert for a user, or nil if the user has no verified address to send it to.
func (s *Service) newAlert(v *state.View, tenant, id string) *Alert {
	if !s.IsOn(v, tenant) {
		return nil
	}
	user, _ := v.User(tenant, id)
	if user == nil || identity.FoldAddress(identity.VerifiedEmail(user)) == "" {
		return nil
	}
	return &Alert{view: v, user: user}
}

// describeUserChange returns the kinds of alerts for a change from old to next.
func describeUserChange(old, next *state.User) (kinds []string) {
	if old.GetStore() != "" { // the directory or provider manages the password and the address
		return nil
	}
	if old.GetPasswordChangedAt() != next.GetPasswordChangedAt() { // unchanged when an imported hash is replaced
		kinds = append(kinds, kindPasswordChanged)
	}
	if identity.FoldAddress(old.GetEmail()) != identity.FoldAddress(identity.VerifiedEmail(next)) {
		kinds = append(kinds, kindAddressChanged)
	}
	if old.AwaitsApproval() && !next.AwaitsApproval() && !next.GetDisabled() {
		kinds = append(kinds, kindApproved)
	}
	return kinds
}

// describeRemoval returns the kinds of alerts for the removal of a credential.
func describeRemoval(v *state.View, c *command.DeleteCredential) []string {
	credentials, _ := v.CredentialsOf(c.GetTenant(), c.GetUser()) // after an error, the command fails too
	for _, old := range credentials {
		// Recovery codes are removed together with the last factor, which has its own alert.
		if old.GetId() == c.GetId() && old.GetKind() != state.KindRecovery {
			return []string{old.GetKind() + "_removed"}
		}
	}
	return nil
}

// SendAlert queues the mails of a, if result says that its command has changed the account. a may be nil. The
// call does not wait for the mail server or the cluster.
func (s *Service) SendAlert(ctx context.Context, a *Alert, result command.Result) {
	// A repeated request gets the stored result of its first attempt, which a.view already includes.
	if a == nil || result.Reject != command.Accepted || result.Generation <= a.view.Index() {
		return
	}
	if a.subscription != nil {
		s.tellOfSubscription(ctx, a)
		return
	}
	if a.mayWait != nil {
		s.tellOfWaitingAPI(ctx, a.mayWait)
	}
	if a.deprecated != nil {
		select {
		case s.deprecations <- a.deprecated:
		default:
			s.limited.Add(1)
		}
	}
	if a.user == nil {
		return
	}

	tenant := a.user.GetTenant()
	issuer, err := s.cfg.Issuer(a.view, tenant)
	if err != nil {
		s.cfg.Log.Warn("a user was not told of a change to their account", "tenant", tenant, "user", a.user.GetId(), "err", err)
		return
	}
	now := s.cfg.Now()
	for _, kind := range a.kinds {
		path := s.cfg.AccountPath
		if kind == kindApproved {
			path = s.cfg.PortalPath
		}
		if s.countOnNode(now, a.user, kind, a.user.GetEmail()) == nil {
			s.cfg.Mailer.Enqueue(s.compose(draft{
				kind: kind, tenant: tenant, to: a.user.GetEmail(), issuer: issuer, language: languageOf(ctx, a.user),
				link: oauth.EndpointURL(issuer, path), time: now,
			}))
		}
	}
}
