package fsm

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// This file keeps an account in step with its links to identity providers (ADR 72).

// moveLink is putCredential for a link that gives an account another key, or confirms the one that it has.
func (s step) moveLink(c *command.PutCredential) command.Result {
	next := c.GetCredential()
	link := next.LinkedAccount()
	if !validIDs(link.Provider) || link.Subject == "" {
		return reject(command.Invalid)
	}

	user := s.User(next.GetTenant(), next.GetUser())
	replaced := s.findCredential(next.GetTenant(), next.GetUser(), c.GetReplaces())
	switch {
	case user == nil:
		return reject(command.NotFound)
	case user.GetGeneration() != c.GetUserGeneration(), c.GetReplaces() != "" && replaced.GetKind() != state.KindExternal:
		return reject(command.Stale)
	case s.isCredentialTaken(next):
		return reject(command.Conflict)
	case replaced == nil && len(s.CredentialsOf(next.GetTenant(), next.GetUser())) >= maxCredentials:
		return reject(command.NotReady)
	}

	moved := cloneOf(user)
	if user.GetStore() == link.Provider || s.IsStranded(user) {
		moved.Store, moved.StoreUser = link.Provider, link.Subject
	}
	if replaced != nil {
		s.DeleteCredential(replaced)
		if given := moved.RolesLinkedAt(replaced.LinkedAccount().Provider); given != nil && moved.RolesLinkedAt(link.Provider) == nil {
			given.Provider = link.Provider
		}
	}
	s.addCredential(next)
	return s.runSteps(&command.PutUser{User: moved, Expect: user.GetGeneration()})
}

// settleLinkedRoles takes from u the roles of the providers that she is not linked to, and fills in what follows from her credentials.
// first are those that she is about to be created with.
func (s step) settleLinkedRoles(u *state.User, first ...*state.Credential) {
	if len(u.GetLinkedRoles()) == 0 {
		return
	}

	credentials := append(s.CredentialsOf(u.GetTenant(), u.GetId()), first...)
	for _, given := range slices.Clone(u.GetLinkedRoles()) {
		isLinked, isVouched, hasOtherWay := false, true, u.GetPassword() != "" || u.GetStore() != ""
		for _, c := range credentials {
			if c.LinkedAccount().Provider == given.GetProvider() {
				isLinked = true
				isVouched = isVouched && c.LinkHistory().ByAdministrator // the roles do not say through which link they came
			} else if c.HasUniqueID() {
				hasOtherWay = true
			}
		}
		if !isLinked || u.GetStore() == given.GetProvider() {
			u.SetLinkedRoles(given.GetProvider(), nil)
			continue
		}

		isHome := s.IdentitySourceOf(u) == given.GetProvider()
		given.MayAdminister = isHome || isVouched
		given.HasOtherWayIn = !isHome && hasOtherWay
		if given.GetConfirmedAt() == 0 {
			given.ConfirmedAt = s.now / 1000
		}
		s.scheduleLapse(u, given)
	}
}

// lapseKind labels the rows of scheduleLapse in the table of consumed one-time values.
const lapseKind = "lapse of roles"

// scheduleLapse stores a row that expires with the roles. They lapse by the cluster's clock, which stands still while nobody writes.
func (s step) scheduleLapse(u *state.User, given *state.LinkedRoles) {
	if at := s.LapseOf(u, given); at > s.now/1000 && validEnd(at) && len(given.GetRoles()) > 0 {
		s.PutConsumed(u.GetTenant(), lapseKind, u.GetId()+" "+given.GetProvider(), &state.Consumed{ExpiresAt: at})
	}
}

// updateLinkedRoles settles a stored user's linked roles after a change of her credentials. confirmedBy is the ID of a provider
// that has just confirmed her, or "".
func (s step) updateLinkedRoles(old *state.User, confirmedBy string) {
	if len(old.GetLinkedRoles()) == 0 {
		return
	}

	next := cloneOf(old)
	if given := next.RolesLinkedAt(confirmedBy); given != nil {
		given.ConfirmedAt = s.now / 1000
	}
	s.settleLinkedRoles(next)
	if !proto.Equal(old, next) { // it keeps its generation, since every later write settles it again
		s.PutUser(old, next)
	}
}

// endAtIssuers ends what a user got, under her subject at a provider, through a trusted issuer that is the same server.
func (s step) endAtIssuers(u *state.User, links []state.LinkedAccount) {
	tenant := u.GetTenant()
	links = slices.DeleteFunc(slices.Clone(links), func(link state.LinkedAccount) bool {
		return !s.IdentityProviderByID(tenant, link.Provider).GetEndsAtIssuers()
	})
	for _, name := range s.NamesAtIssuers(tenant, links) {
		s.stopAssertions(tenant, state.AssertedName{}.StopMarker(), 0)
		s.stopAssertions(tenant, name.StopMarker(), 0)
		s.recordRevocation(&state.Event{
			Tenant: tenant, Kind: state.MarkerKind, Target: name.Marker(), ExpiresAt: s.tokensEnd(tenant) + state.RevocationGrace,
		})
	}
}
