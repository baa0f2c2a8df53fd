package accountmail

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/mailer"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tenants/authz"
)

// checkRecipient returns an error unless the user may get a link of this kind at their stored address.
func checkRecipient(user *state.User, kind identity.LinkKind) error {
	switch {
	case user.GetStore() != "", user.HasIdentitySource() && kind != identity.LinkVerification:
		return ErrExternal
	case user.GetDisabled():
		return ErrDisabled
	case identity.FoldAddress(user.GetEmail()) == "":
		return ErrAddress
	case kind == identity.LinkInvitation && user.GetPassword() != "":
		return ErrHasPassword
	case kind == identity.LinkVerification && user.GetEmailVerified():
		return ErrVerified
	case kind == identity.LinkPasswordReset && user.GetPassword() == "": // the user may be meant to have none
		return ErrNoPassword
	case kind == identity.LinkPasswordReset && !user.GetEmailVerified():
		return ErrUnverified
	}
	return nil
}

// composeLink creates a link for the user and returns the mail with it. until is the link's expiry in Unix
// seconds.
func (s *Service) composeLink(v *state.View, user *state.User, d draft) (msg mailer.Message, until int64, err error) {
	kind := identity.LinkKind(d.kind)
	token, err := s.cfg.Resets.NewMailLink(v, user, kind, d.to)
	if err != nil {
		return mailer.Message{}, 0, err
	}
	path, parameter := s.cfg.ResetPath, "token"
	if kind == identity.LinkVerification {
		path, parameter = s.cfg.VerifyPath, "link"
	}
	d.tenant = user.GetTenant()
	d.link = oauth.EndpointURL(d.issuer, path) + "?" + url.Values{parameter: {token.Token}}.Encode()
	if d.client != "" {
		d.link += "&" + url.Values{"client_id": {d.client}}.Encode()
	}
	d.time = time.Unix(token.Until, 0)
	return s.compose(d), token.Until, nil
}

// queueLink counts a mail with a link against the limits, and queues it.
func (s *Service) queueLink(ctx context.Context, v *state.View, user *state.User, d draft) error {
	if err := s.countInCluster(ctx, user, d.kind, d.to); err != nil {
		return err
	}

	msg, _, err := s.composeLink(v, user, d)
	if err != nil {
		return err
	}
	if !s.cfg.Mailer.Enqueue(msg) {
		return ErrLimit
	}
	return nil
}

// SendLink sends a link to a user's stored address for the administrator in ctx. It waits for the mail server,
// and returns the link's expiry in Unix seconds. A new invitation or reset link ends the user's earlier links.
//
// The caller needs the right to set a password and a verified address, because the link can do both. Errors: an
// error of authz, one of this package's Err values, or command.Stale if the user has changed meanwhile.
func (s *Service) SendLink(ctx context.Context, v *state.View, user *state.User, kind identity.LinkKind) (int64, error) {
	if err := authz.CheckEffectsIn(ctx, user.GetTenant(), authz.Passwords|authz.Factors); err != nil {
		return 0, err
	}
	if err := s.CheckOn(user.GetTenant()); err != nil {
		return 0, err
	}
	if err := checkRecipient(user, kind); err != nil {
		return 0, err
	}

	issuer, err := s.cfg.Issuer(v, user.GetTenant())
	if err != nil {
		return 0, err
	}
	d := draft{kind: string(kind), to: user.GetEmail(), issuer: issuer, language: languageOf(ctx, user)}
	if err := s.countInCluster(ctx, user, d.kind, d.to); err != nil {
		return 0, err
	}

	if err := audit.RecordAction(ctx, s.cfg.Propose, "send", auditKind(kind), user.GetUsername()); err != nil {
		return 0, err
	}
	if kind != identity.LinkVerification {
		if user, err = s.cfg.Resets.EndLinks(ctx, v, user); err != nil {
			return 0, err
		}
	}

	msg, until, err := s.composeLink(v, user, d)
	if err != nil {
		return 0, err
	}
	if s.cfg.Mailer.Send(ctx, msg) != nil {
		return 0, ErrNotSent // the log has the cause, which may describe the operator's network
	}
	return until, nil
}

// auditKind returns the name of a mail in the audit log, such as "password reset mail".
func auditKind(kind identity.LinkKind) string {
	return strings.ReplaceAll(string(kind), "_", " ") + " mail"
}

// RequestVerification queues a link to an address that a signed-in user has entered. The account stays
// unchanged until the user opens the link. Errors: ErrOff, ErrExternal, ErrAddress, ErrLimit.
func (s *Service) RequestVerification(ctx context.Context, v *state.View, user *state.User, address string) error {
	switch {
	case !s.IsOn(v, user.GetTenant()):
		return ErrOff
	case user.GetStore() != "":
		return ErrExternal
	case identity.FoldAddress(address) == "":
		return ErrAddress
	}
	issuer, err := s.cfg.Issuer(v, user.GetTenant())
	if err != nil {
		return err
	}
	mail := draft{kind: string(identity.LinkVerification), to: address, issuer: issuer, language: languageOf(ctx, user)}
	err = s.queueLink(ctx, v, user, mail)
	if err != nil {
		return err
	}
	return audit.RecordAction(ctx, s.cfg.Propose, "send", auditKind(identity.LinkVerification), address)
}

// OffersReset reports whether the tenant's users may ask for a password reset mail.
func (s *Service) OffersReset(v *state.View, tenant string) bool {
	t := v.Tenant(tenant)
	return s.IsOn(v, tenant) && !t.GetSettings().GetDisableForgotPassword()
}

// resetRequest is a request for a password reset from somebody who is not signed in.
type resetRequest struct {
	tenant   string
	login    string // a user name or an address
	issuer   string
	ip       string
	language string
	client   string // see WithApplication

	reached chan struct{} // if set, this is no request but a mark of FinishResets, which Run closes
}

const (
	maxLogin     = 256 // bytes; no name or address is longer
	resetTimeout = 10 * time.Second
)

type applicationKey struct{}

// WithApplication returns a context in which RequestReset's link names the client at whose login the user has asked for it.
func WithApplication(ctx context.Context, client string) context.Context {
	return context.WithValue(ctx, applicationKey{}, strings.Clone(client))
}

// RequestReset asks for a password reset mail for login, which is a user name or an address. Run looks up the
// account later, so the result and the duration of this call say nothing about it. ip is the caller's address.
// Errors: ErrOff, ErrLimit.
func (s *Service) RequestReset(ctx context.Context, v *state.View, tenant, login, ip string) error {
	if !s.OffersReset(v, tenant) {
		return ErrOff
	}
	issuer, err := s.cfg.Issuer(v, tenant)
	if err != nil {
		return err
	}
	if len(login) > maxLogin {
		login = ""
	}
	// The strings may point into the request's buffer, which the HTTP server reuses.
	r := resetRequest{
		tenant: strings.Clone(tenant), login: strings.Clone(login), issuer: issuer, ip: strings.Clone(ip), language: languageOf(ctx, nil),
	}
	r.client, _ = ctx.Value(applicationKey{}).(string)
	if s.byIP.Add(s.cfg.Now(), r.tenant, r.ip) <= maxPerIP {
		select {
		case s.resets <- r:
			return nil
		default:
		}
	}
	s.limited.Add(1)
	return ErrLimit
}

// answerReset queues a mail for each account that a request names. Every mail goes to the account's stored
// address, never to the text that was typed.
func (s *Service) answerReset(ctx context.Context, r resetRequest) error {
	ctx, cancel := context.WithTimeout(WithLanguage(ctx, r.language), resetTimeout)
	defer cancel()

	v, err := s.cfg.View(ctx, state.Local) // the request has waited for a linearizable view on this node
	if err != nil || !s.OffersReset(v, r.tenant) {
		return err
	}
	users, err := findAccounts(v, r.tenant, r.login)
	if err != nil {
		return err
	}

	for _, user := range users {
		if checkRecipient(user, identity.LinkPasswordReset) != nil {
			continue
		}

		mail := draft{kind: string(identity.LinkPasswordReset), to: user.GetEmail(), issuer: r.issuer, language: languageOf(ctx, user)}
		mail.client = r.client
		err := s.queueLink(ctx, v, user, mail)
		if errors.Is(err, ErrLimit) {
			continue
		}
		if err != nil {
			return err
		}

		s.cfg.Count(audit.Event{
			Tenant: r.tenant, Action: "send", Kind: auditKind(identity.LinkPasswordReset), Target: user.GetUsername(), Address: r.ip,
		})
	}
	return nil
}

// findAccounts returns the users who have login as their verified address, and the user who has it as name.
func findAccounts(v *state.View, tenant, login string) ([]*state.User, error) {
	users, err := identity.UsersByAddress(v, tenant, login, maxPerHour)
	if err != nil {
		return nil, err
	}
	key, _ := identity.FoldName(login) // "" matches no user
	byName, err := v.UserByName(tenant, key)
	if err != nil {
		return nil, err
	}
	if byName == nil {
		return users, nil
	}
	return append(slices.DeleteFunc(users, func(u *state.User) bool { return u.GetId() == byName.GetId() }), byName), nil
}
