package accountmail

import (
	"context"
	"net/url"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tenants/audit"
)

// OffersSignUp reports whether strangers may create an account in the tenant.
func (s *Service) OffersSignUp(v *state.View, tenant string) bool {
	t := v.Tenant(tenant)
	return s.IsOn(v, tenant) && t.GetSettings().GetSignUp() != ""
}

// SignUpRequest is a stranger's request for an account.
type SignUpRequest struct {
	Tenant, Address string
	Page            string // of the portal, to which she is going
	Network         string // her IPv4 address or IPv6 network
}

// RequestSignUp queues a mail with the link that creates the account. If the address has an account, the mail says so instead,
// and the result is the same. Errors: ErrOff, ErrLimit, or one of identity.CheckSignUp.
func (s *Service) RequestSignUp(ctx context.Context, v *state.View, r SignUpRequest) error {
	// The strings may point into the request's buffer, which the HTTP server reuses.
	tenant, address := strings.Clone(r.Tenant), strings.Clone(r.Address)
	if !s.OffersSignUp(v, tenant) {
		return ErrOff
	}
	if err := identity.CheckSignUp(v, tenant, address); err != nil {
		return err
	}
	t := v.Tenant(tenant)
	if err := s.countNetwork(ctx, t, r.Network); err != nil {
		return err
	}
	if err := s.countInCluster(ctx, &state.User{Tenant: tenant, Id: mailboxOf(address)}, kindSignUp, address); err != nil {
		return err
	}
	d, err := s.draftSignUp(v, tenant, address, r.Page)
	if err != nil {
		return err
	}
	if d.language = languageOf(ctx, nil); !s.cfg.Mailer.Enqueue(s.compose(d)) {
		return ErrLimit
	}
	s.cfg.Count(audit.Event{Tenant: tenant, Action: "send", Kind: "sign-up mail", Target: address, Address: strings.Clone(r.Network)})
	return nil
}

func (s *Service) draftSignUp(v *state.View, tenant, address, page string) (draft, error) {
	issuer, err := s.cfg.Issuer(v, tenant)
	if err != nil {
		return draft{}, err
	}
	token, err := s.cfg.Resets.NewSignUpLink(v, tenant, address, page)
	if err != nil {
		return draft{}, err
	}
	d := draft{kind: kindSignUp, tenant: tenant, to: address, issuer: issuer, time: time.Unix(token.Until, 0)}
	d.link = oauth.EndpointURL(issuer, s.cfg.SignUpPath) + "?" + url.Values{"link": {token.Token}}.Encode()
	hasAccount, err := identity.HasAccount(v, tenant, address)
	if hasAccount {
		d.kind = kindHasAccount
		d.link = oauth.EndpointURL(issuer, s.cfg.PortalPath)
	}
	return d, err
}

// TellOfSignUp queues a mail about a new account for the tenant's sign_up_notify, if it has one. Beyond the limit for one mailbox,
// the portal's list is the only notice.
func (s *Service) TellOfSignUp(v *state.View, user *state.User) {
	tenant := v.Tenant(user.GetTenant())
	d := draft{kind: kindSignedUp, tenant: tenant.GetId(), to: tenant.GetSettings().GetSignUpNotify()}
	if user.AwaitsApproval() {
		d.kind = kindAwaitsApproval
	}
	var err error
	if d.issuer, err = s.cfg.Issuer(v, d.tenant); err != nil || d.to == "" || !s.IsOn(v, d.tenant) {
		return
	}
	d.link = oauth.EndpointURL(d.issuer, s.cfg.PortalPath) + "/users/" + url.PathEscape(user.GetId())
	if s.countOnNode(s.cfg.Now(), user, d.kind, d.to) == nil {
		s.cfg.Mailer.Enqueue(s.compose(d))
	}
}
