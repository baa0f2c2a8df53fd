package adminapi

import (
	"context"
	"errors"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/accountmail"
	"github.com/keyraft/keyraft/internal/i18n"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tenants/authz"
)

// mailTimeout limits a request that waits for the mail server. It is longer than the longest smtp.timeout.
const mailTimeout = 28 * time.Second

// mailEndpoints returns the endpoints that send mails. They are not idempotent: a repeated request sends
// another mail.
func (a *api) mailEndpoints() []endpoint {
	return []endpoint{
		{method: "GET", path: "/admin/v1/mail", tenanted: true, cost: httpapi.Cheap, serve: a.getMailStatus},
		{method: "POST", path: usersPath + "/{id}/mail", tenanted: true, timeout: mailTimeout, serve: a.sendUserMail},
		{method: "POST", path: "/admin/v1/cluster/test-mail", timeout: mailTimeout, serve: a.sendTestMail},
	}
}

// getMailStatus tells whether this node sends mail for the tenant.
func (a *api) getMailStatus(r *request) error {
	err := a.Mail.CheckOn(r.tenant)
	return r.writeJSON(fasthttp.StatusOK, struct {
		Enabled bool `json:"enabled"`
	}{err == nil})
}

// mailContext returns the request's context with the caller's language, for recipients who have no locale.
func (r *request) mailContext() context.Context {
	return accountmail.WithLanguage(r.ctx, i18n.Language("", string(r.Request.Header.Peek(fasthttp.HeaderAcceptLanguage))))
}

// sendUserMail sends an invitation, a password reset link or a verification link to a user's address. The
// response does not contain the link.
func (a *api) sendUserMail(r *request) error {
	var in struct {
		Kind identity.LinkKind `json:"kind"`
		To   string            `json:"to"` // the address that the caller has seen
	}
	if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
		return err
	}
	if in.Kind != identity.LinkInvitation && in.Kind != identity.LinkPasswordReset && in.Kind != identity.LinkVerification {
		return invalidField("kind", "one of %s", "invitation, password_reset, verification")
	}
	u, err := a.currentUser(r)
	if err != nil {
		return err
	}
	if in.To != "" && in.To != u.GetEmail() {
		return conflictError("conflict", "to", "the user has another address; check it, and try again")
	}
	until, err := a.Mail.SendLink(r.mailContext(), r.view, u, in.Kind)
	if err != nil {
		return mapMailError(err)
	}
	return r.writeJSON(fasthttp.StatusOK, struct {
		To        string `json:"to"`
		ExpiresAt int64  `json:"expires_at"` // seconds
	}{u.GetEmail(), until})
}

var errMailOff = conflictError("mail_off", "", "no mail can be sent here; an operator must set smtp.addr and smtp.from, and allow the tenant in smtp.tenants")

// mapMailError explains to an administrator why a user got no mail.
func mapMailError(err error) error {
	switch {
	case errors.Is(err, accountmail.ErrOff):
		return errMailOff
	case errors.Is(err, accountmail.ErrExternal):
		return conflictError("conflict", "", "a directory or identity provider manages this user's password and address; change them there")
	case errors.Is(err, accountmail.ErrDisabled):
		return conflictError("conflict", "enabled", "the user is disabled; enable the user first")
	case errors.Is(err, accountmail.ErrAddress):
		return conflictError("conflict", "email", "the user needs an address such as alice@example.com, in ASCII characters")
	case errors.Is(err, accountmail.ErrHasPassword):
		return conflictError("conflict", "kind", "the user already has a password; send a password reset instead")
	case errors.Is(err, accountmail.ErrNoPassword):
		return conflictError("conflict", "kind", "the user has no password yet; send an invitation instead")
	case errors.Is(err, accountmail.ErrUnverified):
		return conflictError("conflict", "email", "the address is not verified; verify it first, or create a password reset link")
	case errors.Is(err, accountmail.ErrVerified):
		return conflictError("conflict", "email", "the address is already verified")
	case errors.Is(err, accountmail.ErrLimit):
		return httpapi.NewProblem(fasthttp.StatusTooManyRequests, "mail_limit", "", "this address or this tenant has reached its limit of mails; try again in an hour")
	case errors.Is(err, accountmail.ErrNotSent):
		return httpapi.NewProblem(fasthttp.StatusBadGateway, "mail_failed", "", "the mail server did not accept the mail; check the address, or ask an operator to read the node's log")
	}
	return mapUserConflict(err)
}

// sendTestMail sends a mail from this node. The error quotes the mail server, so only operators may call it.
func (a *api) sendTestMail(r *request) error {
	var in struct {
		To string `json:"to"`
	}
	if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
		return err
	}
	if err := authz.CheckEffects(r.ctx, authz.Members); err != nil {
		return err
	}
	if identity.FoldAddress(in.To) == "" {
		return invalidField("to", "an address such as alice@example.com is needed")
	}
	if err := audit.RecordAction(r.ctx, a.Propose, "send", "test mail", in.To); err != nil {
		return err
	}
	cluster := r.view.Cluster()
	err := a.Mail.SendTest(r.mailContext(), cluster.GetIssuer(), in.To)
	if errors.Is(err, accountmail.ErrOff) {
		return errMailOff
	}
	if err != nil {
		return httpapi.NewProblem(fasthttp.StatusBadGateway, "mail_failed", "", "the test mail was not sent: %.500s", err.Error())
	}
	r.SetStatusCode(fasthttp.StatusNoContent)
	return nil
}
