package federation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
)

// ErrUnknown means that an externally authenticated user has no local account and provisioning is off.
var ErrUnknown = errors.New("the provider authenticated a user who has no account here")

// ErrDisabled is the ErrUnknown of somebody who has an account, but may not use it.
var ErrDisabled = fmt.Errorf("%w that she may use: it is disabled", ErrUnknown)

// ResolveUser returns the account of an external login, with the roles and claims that the provider's rules give. It links by email
// only if both sides verified the address, to prevent account takeover. It returns ErrUnknown if the login does not meet bound_claims,
// if there is no account and provisioning is off, if any of her accounts is disabled, or if a SCIM source says that she has left or
// admits only its own users.
func (l *Broker) ResolveUser(ctx context.Context, v *state.View, a *ExternalLogin) (*state.User, error) {
	if err := a.checkConditions(); err != nil {
		return nil, err
	}
	v, err := l.followKey(ctx, v, a)
	if err != nil {
		return nil, err
	}

	sources, err := sourcesOf(v, a.Provider)
	if err != nil {
		return nil, err
	}
	if len(sources) > 0 {
		return l.resolveWithSCIM(ctx, a, sources)
	}
	return l.resolveAccount(ctx, v, a, a.Provider.GetProvision())
}

// sourcesOf returns the SCIM sources whose users sign in at p, followed by the deleted ones whose users did.
func sourcesOf(v *state.View, p *state.IdentityProvider) ([]*state.ScimSource, error) {
	sources, err := v.ScimSources(p.GetTenant())
	sources = slices.DeleteFunc(sources, func(s *state.ScimSource) bool { return s.GetIdentityProvider() != p.GetName() })
	return append(sources, v.IdentityProvider(p.GetTenant(), p.GetName()).GetFormerSources()...), err
}

// isDeleted reports whether a result of sourcesOf is a deleted source.
func isDeleted(source *state.ScimSource) bool { return source.GetGeneration() == 0 }

// resolveAccount is ResolveUser without regard to SCIM. provision says whether accounts that logins create may be used.
func (l *Broker) resolveAccount(ctx context.Context, v *state.View, a *ExternalLogin, provision bool) (*state.User, error) {
	p, person := a.Provider, l.mapUser(a)
	user, err := l.findAccount(ctx, v, a)
	if err != nil {
		return nil, err
	}

	isCreated := user.GetStore() == p.GetId()
	switch {
	case user != nil && !isCreated:
		return l.cfg.Users.UpdateLinked(ctx, person, user.GetId())
	case isCreated && provision:
		person.Account = user.GetId()
		return l.provision(ctx, v, p, person)
	}

	if user, err = l.byEmail(v, a, person); err != nil {
		return nil, err
	}
	switch {
	case user != nil:
		return l.linkAndUpdate(ctx, user, a)
	case !provision:
		return nil, ErrUnknown
	case p.GetKeepSubjects():
		if err := l.keepSubject(v, p, person); err != nil {
			return nil, err
		}
		return l.provision(ctx, v, p, person)
	}

	// The ID that follows from her key is taken if its account has moved to another one.
	former, err := l.cfg.Users.FindProvisioned(v, p.GetTenant(), p.GetId(), a.externalID)
	if err != nil {
		return nil, err
	}
	if former != nil {
		random := seal.GenerateKey()
		if err := setAccountID(p, person, seal.EncodeRandom(random[:16])); err != nil {
			return nil, err
		}
	}
	return l.provision(ctx, v, p, person)
}

// findAccount returns the account that a login's key leads to, or nil. It returns ErrDisabled if any of the person's is disabled.
func (l *Broker) findAccount(ctx context.Context, v *state.View, a *ExternalLogin) (user *state.User, err error) {
	accounts, err := l.AccountsOf(v, a.Provider, a.externalID)
	if err != nil {
		return nil, err
	}
	for _, account := range accounts {
		isSpare := user != nil && isOnlyNotJoined(account)
		if user == nil && maySignInAt(v, account, a.Provider) {
			if account, err = l.cfg.Users.RefreshUser(ctx, v, account); err != nil {
				return nil, err
			}
			user = account
		}
		if account.GetDisabled() && !isSpare {
			return nil, ErrDisabled
		}
	}
	return user, nil
}

func (l *Broker) provision(
	ctx context.Context, v *state.View, p *state.IdentityProvider, person *identity.ExternalUser,
) (*state.User, error) {
	user, err := l.cfg.Users.ProvisionUser(ctx, v, person)
	if errors.Is(err, command.Conflict) {
		return nil, l.rejectResponse(p, errors.New("too many accounts here have the name that it gives; set username_claim"))
	}
	return user, err
}

// linkAndUpdate links the account of a to the user at her first login, and applies the provider's rules to her.
func (l *Broker) linkAndUpdate(ctx context.Context, user *state.User, a *ExternalLogin) (*state.User, error) {
	if user.GetDisabled() {
		return nil, ErrDisabled
	}
	if err := l.storeLink(ctx, user, a); err != nil {
		return nil, err
	}
	return l.cfg.Users.UpdateLinked(ctx, l.mapUser(a), user.GetId())
}

// AccountsOf returns the account of a provider's subject, if it has one. Where format 2 or a SCIM source has linked somebody who had
// an account from an earlier login, that one comes second.
func (l *Broker) AccountsOf(v *state.View, p *state.IdentityProvider, subject string) ([]*state.User, error) {
	return l.accountsOfKey(v, p.GetTenant(), p.GetId(), subject)
}

func (l *Broker) accountsOfKey(v *state.View, tenant, provider, subject string) (accounts []*state.User, err error) {
	id, err := v.UserByPasskey(tenant, state.LinkedAccountID(provider, subject))
	if err != nil {
		return nil, err
	}
	if id != "" {
		linked, err := v.User(tenant, id)
		if linked == nil {
			return nil, err
		}
		accounts = append(accounts, linked)
	}

	created, err := l.cfg.Users.FindProvisioned(v, tenant, provider, subject)
	if created != nil && created.GetId() != id && created.GetStore() == provider && created.GetStoreUser() == subject {
		accounts = append(accounts, created)
	}
	return accounts, err
}

// byEmail returns the local user whose username is the external login's verified email address, or nil. It
// skips a user linked to another account at that provider, as the address may have a new owner. It also skips one who
// has signed up, or an employee who did that would sign in as a partner from then on.
func (l *Broker) byEmail(v *state.View, a *ExternalLogin, person *identity.ExternalUser) (*state.User, error) {
	p := a.Provider
	if !p.GetLinkEmail() || !person.EmailVerified || person.Email == "" {
		return nil, nil
	}

	key, err := identity.FoldName(person.Email)
	if err != nil {
		return nil, nil // nobody has such a name
	}
	user, err := v.UserByName(p.GetTenant(), key)
	switch {
	case user == nil:
		return nil, err
	case user.GetStore() != "", user.GetSignedUp(), !maySignInAt(v, user, p):
		return nil, nil
	case !user.GetEmailVerified() || !identity.SameAddress(user.GetEmail(), person.Email):
		return nil, nil
	}

	links, err := l.LinkedAccounts(v, user)
	if err != nil {
		return nil, err
	}
	for _, c := range links {
		if link := c.LinkedAccount(); link.Provider == p.GetId() && link.Subject != a.externalID {
			return nil, nil
		}
	}
	return user, nil
}

// LinkedSubjects returns the subjects that the user has elsewhere: where her account comes from, and where she has linked one.
func (l *Broker) LinkedSubjects(v *state.View, user *state.User) (subjects []string, err error) {
	if user.GetStoreUser() != "" {
		subjects = append(subjects, user.GetStoreUser())
	}
	links, err := l.LinkedAccounts(v, user)
	for _, c := range links {
		if link := c.LinkedAccount(); link.Subject != "" && !slices.Contains(subjects, link.Subject) {
			subjects = append(subjects, link.Subject)
		}
	}
	return subjects, err
}

// errProviderAccount refuses a change to the links of an account that belongs to a provider.
var errProviderAccount = oauth.AccessDenied.With("your account belongs to an identity provider, so you cannot connect or remove other accounts").
	ShownAs("refusal.provider_account")

// maySignInAt reports whether a link at the provider p may lead to the user.
func maySignInAt(v *state.View, user *state.User, p *state.IdentityProvider) bool {
	return !identity.NeedsExternalLogin(v, user) || user.GetStore() == p.GetId() || user.GetScim().GetProvider() == p.GetName()
}

// LinkAccount links an external account to user so they can sign in with it. The user must have requested the
// link and freshly authenticated at the provider.
func (l *Broker) LinkAccount(ctx context.Context, v *state.View, user *state.User, a *ExternalLogin) error {
	if a.Link == "" || a.Link != user.GetId() {
		return errLoginState
	}
	if identity.NeedsExternalLogin(v, user) {
		return errProviderAccount
	}
	if user.GetSignedUp() {
		return errLoginState // the account page offers her no provider
	}
	if a.checkConditions() != nil {
		return oauth.AccessDenied.With("that account may not sign in here, so it cannot be connected").ShownAs("refusal.connect_not_admitted")
	}
	if !a.Fresh {
		if a.AuthTime == 0 {
			l.ReportMissingAuthTime(a)
		}
		return oauth.AccessDenied.With("the provider did not ask you to sign in again, or did not confirm it; sign out there, and connect the account again").ShownAs("refusal.provider_old_login")
	}

	err := l.admitAndLink(ctx, v, user, a)
	switch {
	case errors.Is(err, errLeft), errors.Is(err, errNotProvisioned):
		return oauth.AccessDenied.With("that account is deactivated, so it cannot be connected").ShownAs("refusal.connect_deactivated")
	case errors.Is(err, command.Conflict):
		return oauth.InvalidRequest.With("that account is connected to another account here; remove it there first").ShownAs("refusal.connected_elsewhere")
	case errors.Is(err, command.NotReady):
		return oauth.InvalidRequest.With("your account has too many ways to sign in; remove one first").ShownAs("refusal.many_connections")
	}
	return err
}

// errHasOwnAccount refuses a link that would take the only way in from the account that earlier logins have created.
var errHasOwnAccount = oauth.InvalidRequest.
	With("that account has an account of its own here, which connecting would cut off; ask an administrator to delete that first").
	ShownAs("refusal.connect_has_account")

// admitAndLink links the account at the provider to the user, unless the provider's SCIM sources keep it out, or it has an account here.
func (l *Broker) admitAndLink(ctx context.Context, v *state.View, user *state.User, a *ExternalLogin) error {
	sources, err := sourcesOf(v, a.Provider)
	if err != nil {
		return err
	}
	if err := l.checkAdmitted(ctx, a, sources, user); err != nil {
		return err
	}

	other, err := l.findOtherAccount(v, a.Provider, l.mapUser(a), user.GetKey())
	if err != nil {
		return err
	}
	if other == nil {
		former, _, err := l.findUnderFormerKey(v, a)
		if err != nil {
			return err
		}
		if former.GetId() != user.GetId() {
			other = former
		}
	}

	switch {
	case other == nil:
		return l.storeLink(ctx, user, a)
	case other.GetStore() == "" && other.GetScim() == nil:
		return command.Conflict
	}
	return errHasOwnAccount
}

// newLink returns the credential that stands for a subject at p. The caller fills in its tenant and user.
func newLink(p *state.IdentityProvider, subject string, history state.LinkHistory) (*state.Credential, error) {
	account, err := json.Marshal(struct {
		state.LinkedAccount
		state.LinkHistory
	}{state.LinkedAccount{Provider: p.GetId(), Subject: subject}, history})
	id := state.LinkedAccountID(p.GetId(), subject)
	return &state.Credential{Id: id, Kind: state.KindExternal, Name: p.GetName(), Public: account}, err
}

// storeLink links the account of a to the user.
func (l *Broker) storeLink(ctx context.Context, user *state.User, a *ExternalLogin) error {
	if err := l.checkUnchanged(ctx, a, user); err != nil { // her name or address may have been another's when the provider answered
		return err
	}

	link, err := newLink(a.Provider, a.externalID, state.LinkHistory{})
	if err != nil {
		return err
	}
	link.Tenant = user.GetTenant()
	link.User = user.GetId()

	result, err := l.cfg.Propose(ctx, &command.PutCredential{
		Credential: link, UserGeneration: user.GetGeneration(), Login: command.LoginFrom(ctx),
	})
	if err != nil {
		return fmt.Errorf("link an account of %s: %w", link.GetName(), err)
	}
	switch result.Reject {
	case command.Accepted, command.Exists:
		return nil
	case command.Stale: // the names that led to her may have changed
		return errLoginState
	}
	return fmt.Errorf("link an account of %s: %w", link.GetName(), result.Reject)
}

// LinkedAccounts returns the external accounts that a user can sign in with.
func (l *Broker) LinkedAccounts(v *state.View, user *state.User) ([]*state.Credential, error) {
	all, err := v.CredentialsOf(user.GetTenant(), user.GetId())
	return slices.DeleteFunc(all, func(c *state.Credential) bool { return c.GetKind() != state.KindExternal }), err
}

// UnlinkAccount removes one of the user's linked external accounts, which ends her logins. It returns her generation after
// that, or 0 if she has no such account.
func (l *Broker) UnlinkAccount(ctx context.Context, v *state.View, user *state.User, id string) (generation uint64, err error) {
	if identity.NeedsExternalLogin(v, user) {
		return 0, errProviderAccount
	}
	all, err := l.LinkedAccounts(v, user)
	if err != nil || !slices.ContainsFunc(all, func(c *state.Credential) bool { return c.GetId() == id }) {
		return 0, err
	}
	result, err := l.cfg.Propose(ctx, &command.DeleteCredential{
		Tenant: user.GetTenant(), User: user.GetId(), Id: id, UserGeneration: user.GetGeneration(), Login: command.LoginFrom(ctx),
	})
	switch {
	case err != nil, result.Reject == command.NotFound:
		return 0, err
	case result.Reject == command.Stale:
		return 0, oauth.InvalidGrant.With("your account was changed just now, so the link is still there; remove it again").ShownAs("refusal.still_connected")
	}
	return result.Generation, result.Err()
}

// claimAliases maps standard claims to their common SAML attribute names (eduPerson, X.500, WS-Federation),
// in order of preference.
func claimAliases() map[string][]string {
	const ws, oid = "http://schemas.xmlsoap.org/ws/2005/05/identity/claims/", "urn:oid:"
	return map[string][]string{
		"email":              {"email", "mail", oid + "0.9.2342.19200300.100.1.3", ws + "emailaddress"},
		"name":               {"name", "displayName", oid + "2.16.840.1.113730.3.1.241"},
		"given_name":         {"given_name", "givenName", "firstName", oid + "2.5.4.42", ws + "givenname"},
		"family_name":        {"family_name", "sn", "lastName", oid + "2.5.4.4", ws + "surname"},
		"phone_number":       {"phone_number"},
		"locale":             {"locale", "preferredLanguage"},
		"preferred_username": {"preferred_username", "uid", oid + "0.9.2342.19200300.100.1.1", "username"},
	}
}

// mapUser converts the claims of an external login to user data, using the provider's mappings.
func (l *Broker) mapUser(a *ExternalLogin) *identity.ExternalUser {
	p, names := a.Provider, claimAliases()
	out := &identity.ExternalUser{Tenant: p.GetTenant(), Store: p.GetId(), ID: a.externalID, Claims: map[string]json.RawMessage{}}
	out.IsDeveloper = p.GetMakeDevelopers()
	out.IsPartner = p.GetMakePartners()
	if p.GetKeepSubjects() {
		out.SubjectOwner = p.SubjectOwner()
	}

	members := map[string]*string{
		"email": &out.Email, "name": &out.Name, "given_name": &out.GivenName, "family_name": &out.FamilyName,
		"phone_number": &out.PhoneNumber, "locale": &out.Locale,
	}
	for _, m := range p.GetClaimMapping() {
		if members[m.GetLocal()] != nil || m.GetLocal() == "preferred_username" {
			names[m.GetLocal()] = []string{m.GetRemote()}
			continue
		}
		out.Claims[m.GetLocal()] = json.RawMessage("null")
		if value := oauth.FindClaim(a.claims, m.GetRemote()); value != nil && a.mayIdentify(m.GetRemote()) {
			out.Claims[m.GetLocal()] = value
		}
	}

	first := func(all []string) (text, claim string) {
		for _, name := range all {
			if text := textOf(oauth.FindClaim(a.claims, name)); text != "" {
				return text, name
			}
		}
		return "", ""
	}
	for name, member := range members {
		*member, _ = first(names[name])
	}

	_, source := first(names["email"])
	out.EmailVerified = out.Email != "" && (p.GetTrustEmail() || a.verified && source == "email")

	username, source := first(names["preferred_username"])
	if claim := p.GetUsernameClaim(); claim != "" {
		username, source = textOf(oauth.FindClaim(a.claims, claim)), claim
	}
	if !a.mayIdentify(source) {
		username = ""
	}
	out.OwnName = username

	address := ""
	if out.EmailVerified {
		address = out.Email
	}
	subject := a.Subject
	if subject == "" || a.Name == saml.NameTransient { // the NameID is missing, or changes at each login
		subject = a.externalID
	}
	// Use the first candidate that is a valid user name. The last is always valid.
	for _, name := range []string{username, address, subject, state.LinkedAccountID(p.GetId(), a.externalID)} {
		out.Username = p.GetName() + "/" + name
		if _, err := identity.FoldName(out.Username); name != "" && err == nil {
			break
		}
	}

	if roles := findRoles(p, a.claims); roles != nil {
		out.RolesInUserinfo = a.issued != nil && findRoles(p, a.issued.claims) == nil
		out.RoleSource = p.RoleSource()
		out.Rules = identity.MatchingRules(roles, p.GetRoleMapping())
		out.Roles, out.ByName = identity.MapExternalRoles(roles, p)
		out.Roles = append(out.Roles, out.ByName...)
		out.Mapped = len(p.GetRoleMapping()) > 0
	}
	return out
}

// findRoles returns the value of the provider's roles_claim, or nil if there is none that counts.
func findRoles(p *state.IdentityProvider, claims map[string]json.RawMessage) json.RawMessage {
	a := &ExternalLogin{Provider: p, claims: claims}
	if p.GetRolesClaim() == "" || !a.mayIdentify(p.GetRolesClaim()) {
		return nil
	}
	return oauth.FindClaim(claims, p.GetRolesClaim())
}

func hasVerifiedEmail(p *state.IdentityProvider, claims map[string]json.RawMessage) bool {
	marked := string(claims["email_verified"]) == "true" || textOf(claims["email_verified"]) == "true"
	return marked && p.GetKind() == KindOIDC // SAML has no email_verified
}

// mayIdentify reports whether a claim from the external provider may be copied to the local user's name or
// profile. Only email is restricted: it must be verified, or the provider must be configured as trusted for
// email.
func (a *ExternalLogin) mayIdentify(claim string) bool {
	status := oauth.StatusOfEmail(a.claims, claim)
	verified := status == oauth.EmailVerified && a.Provider.GetKind() == KindOIDC // SAML has no email_verified
	return status == oauth.NoEmail || verified || a.Provider.GetTrustEmail()
}
