package fsm

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// An account has one identity source (ADR 32). A user of a SCIM source that names an identity provider belongs to that provider: she
// has no password here, and one link, which her first login makes and which no later change by the source moves.

// joinSourceProvider gives next, which replaces old, the provider of her source, and removes every other way to sign in. It
// reports whether her logins must end, because they came from another identity source.
func (s step) joinSourceProvider(old, next *state.User) (endsLogins bool) {
	if next.GetScim() == nil {
		return false
	}

	source := s.ScimSource(next.GetTenant(), next.GetScim().GetSource())
	links := s.CredentialsOf(next.GetTenant(), next.GetId())
	links = slices.DeleteFunc(links, func(c *state.Credential) bool { return c.GetKind() != state.KindExternal })
	scim, before := next.GetScim(), old.GetScim()
	scim.Provider = before.GetProvider()
	if source != nil && next.GetStore() == "" {
		scim.Provider = source.GetIdentityProvider()
	}

	provider := s.IdentityProvider(next.GetTenant(), scim.GetProvider())
	ofHerSubject := func(c *state.Credential) bool {
		return c.GetId() == state.LinkedAccountID(provider.GetId(), scim.GetExternalId())
	}
	// A source must not get an administrator's account by adopting it with a subject of its choice.
	keepsHerOwn := scim.GetAdopted() && before.GetProvider() == "" && s.IsAdministrator(next)
	linked := slices.ContainsFunc(links, ofHerSubject)
	if keepsHerOwn && !linked {
		scim.Provider = ""
	}
	if scim.GetProvider() == "" {
		return false
	}

	next.Password = ""
	next.PasswordChangedAt = 0
	next.MustChangePassword = false
	next.ResetHash = nil
	next.ResetUntil = 0
	if scim.GetProvider() == before.GetProvider() {
		return false
	}

	for _, c := range links {
		atProvider := provider != nil && c.LinkedAccount().Provider == provider.GetId()
		standsIn := !linked && scim.GetAdopted() && atProvider
		if !ofHerSubject(c) && !standsIn {
			s.DeleteCredential(c)
		}
	}
	return old != nil
}

// joinUsersOf applies joinSourceProvider to the users of a source that is new, or names another provider now.
func (s step) joinUsersOf(source *state.ScimSource) {
	ids := s.ScimUserIDs(source.GetTenant(), source.GetName(), state.ScimEverybody)
	until := s.tokensEnd(source.GetTenant())
	for _, id := range ids {
		u := s.User(source.GetTenant(), id)
		if u.GetStore() != "" || u.GetScim().GetProvider() == source.GetIdentityProvider() {
			continue
		}
		s.runSteps(&command.PutUser{User: u, Expect: u.GetGeneration(), RevokeUntil: until})
	}
}

// keepFormerSource notes a deleted source in the record of its provider, whose logins go on refusing those whom it has kept out.
func (s step) keepFormerSource(source *state.ScimSource) {
	p := s.IdentityProvider(source.GetTenant(), source.GetIdentityProvider())
	if p == nil || s.Counters().Level < 2 {
		return
	}

	p = cloneOf(p)
	p.FormerSources = append(p.FormerSources, &state.ScimSource{
		Tenant: source.GetTenant(), Name: source.GetName(), IdentityProvider: p.GetName(),
		JoinBy: source.GetJoinBy(), ProvisionedOnly: source.GetProvisionedOnly(),
	})
	p.FormerSources = p.FormerSources[max(len(p.FormerSources)-state.MaxScimSources, 0):]
	s.PutIdentityProvider(p)
}

// dropFormerSource lets a new source take the place of a deleted one with its name, whose users and leavers it gets.
func (s step) dropFormerSource(source *state.ScimSource) {
	sameName := func(former *state.ScimSource) bool { return former.GetName() == source.GetName() }
	for _, p := range s.IdentityProviders(source.GetTenant()) {
		if slices.ContainsFunc(p.GetFormerSources(), sameName) {
			p = cloneOf(p)
			p.FormerSources = slices.DeleteFunc(p.FormerSources, sameName)
			s.PutIdentityProvider(p)
		}
	}
}
