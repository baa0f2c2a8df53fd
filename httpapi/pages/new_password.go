package pages

import (
	"errors"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
)

// newPasswordPage is the template data for a forced password change or a password reset. Its fields Why (the
// reason for the change) and Wrong (the error to show) hold translation keys.
type newPasswordPage struct {
	Action, Name, Value string // Name and Value describe the hidden field
	Why, Client, User   string
	Application         string // the ID of the client at which a reset has begun
	Rules, Wrong        string
	Cancel              bool
	First               bool // the user has no password yet, as after an invitation
}

// passwordRules returns a localized description of the tenant's password policy.
func (x *pageRequest) passwordRules() string {
	p := x.p.Users.PolicyFor(x.view, x.tenant)
	return x.formatText("password.rules", "min", strconv.Itoa(p.MinLength), "max", strconv.Itoa(p.MaxLength))
}

// formatText returns the localized message for key, with its {name} placeholders replaced from name/value
// pairs.
func (x *pageRequest) formatText(key string, pairs ...string) string {
	for i := 0; i < len(pairs); i += 2 {
		pairs[i] = "{" + pairs[i] + "}"
	}
	return strings.NewReplacer(pairs...).Replace(x.localText(key))
}

// passwordErrorKey returns the message key for a password policy violation, or "" for any other error.
func passwordErrorKey(err error) string {
	var field *validation.FieldError
	if !errors.As(err, &field) {
		return ""
	}
	if text, ok := map[validation.Rule]string{
		identity.RuleShort: "password.short", identity.RuleLong: "password.long", identity.RuleName: "password.name",
		identity.RuleCommon: "password.common", identity.RuleSame: "password.same",
	}[field.Rule]; ok {
		return text
	}
	return "password.typed"
}

// renderNewPassword shows the page on which a user must change their password to finish the login.
func (x *pageRequest) renderNewPassword(r *state.AuthorizationRequest, user *state.User, errKey string) error {
	flow, err := x.p.Engine.SealFlow(x.view, r, x.browserID())
	if err != nil {
		return err
	}
	return x.renderPage(fasthttp.StatusOK, "new_password", originOf(r.GetRedirectUri()), &newPasswordPage{
		Action: x.tenantPath(newPasswordPath), Name: "flow", Value: flow, Why: "new_password.must", Client: x.requesterName(r),
		User: user.GetUsername(), Rules: x.passwordRules(), Wrong: errKey, Cancel: r.GetPage() == "" && r.GetClientId() != "",
	})
}

// newPassword handles POST /login/password, a forced password change during login. It sets the password,
// clears the must-change flag and ends the user's earlier logins, all atomically. The current login then
// continues.
func (p *pages) newPassword(x *pageRequest) error {
	r, err := x.openFlow()
	if err != nil {
		return err
	}
	if x.form.Get("cancel") != "" {
		return flowError(r, oauth.AccessDenied.With("the user did not set a new password").ShownAs("refusal.no_new_password"))
	}

	user, err := p.Engine.FirstFactorUser(x.view, r)
	if err != nil {
		return err
	}
	if user == nil {
		return x.skipNewPassword(r)
	}
	amr := r.GetAmr()
	needed, err := x.needsSecondFactor(r, user, amr)
	if err != nil {
		return err
	}
	if needed || !identity.MustChange(user, amr) { // posting this form must not skip a step
		return x.resumeFlow(r)
	}

	next := x.form.Get("new")
	if next != x.form.Get("again") {
		return x.renderNewPassword(r, user, "password.differ")
	}
	ctx := command.WithLogin(x.asUser(user), authorize.DescribeFirstFactor(r))
	changed, err := p.Users.ChangePassword(ctx, x.view, user, next)
	if text := passwordErrorKey(err); text != "" {
		return x.renderNewPassword(r, user, text)
	}
	if errors.Is(err, command.Stale) {
		r.Amr = nil // the user record changed, so authenticate again
		return x.redirectOrResume(r)
	}
	if err != nil {
		return err
	}

	if err := x.renewView(); err != nil {
		return err
	}
	if err := x.rememberBrowser(changed); err != nil {
		return err
	}
	return x.continueLogin(r, changed, amr)
}

// skipNewPassword answers the form of a forced change whose first factor no longer counts. If that is because the user has changed
// her password in another tab, she must learn that this one is not set.
func (x *pageRequest) skipNewPassword(r *state.AuthorizationRequest) error {
	login, err := x.currentSession()
	if err != nil {
		return err
	}
	if len(r.GetAmr()) == 0 || login.User.GetId() != r.GetUser() || login.User.GetPasswordChangedAt()/1000 < r.GetAuthenticatedAt() {
		return x.resumeFlow(r)
	}
	x.unsaved = unsavedBefore
	return x.renderPage(fasthttp.StatusOK, "password_set", "", &passwordSetPage{
		Account: x.tenantPath(AccountPath), Next: wayBack{x.continueURL(x.form.Get("flow")), "login.continue"},
	})
}
