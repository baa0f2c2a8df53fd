package fsm

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

const (
	// maxProviders limits the identity providers, and separately the SAML service providers, of a tenant. All
	// nodes hold them in memory.
	maxProviders = 500
	// maxProvider is the maximum encoded size of an identity or service provider in bytes.
	maxProvider = 128 << 10
)

// putIdentityProvider creates or replaces an identity provider. Changing issuer, kind or subject_claim
// unlinks the provider's user accounts, because the same subject may now be a different person. The links
// stay if c.KeepAccounts is set.
func (s step) putIdentityProvider(c *command.PutIdentityProvider) command.Result {
	next := c.GetProvider()
	texts := []string{next.GetId(), next.GetDisplayName(), next.GetIssuer()}
	if r := s.checkCommonFields(next.GetTenant(), next.GetName(), texts...); r != command.Accepted {
		return reject(r)
	}
	complete := next.GetId() != "" && next.GetKind() != "" && next.GetIssuer() != ""
	if !asciiName(next.GetName()) || !complete || proto.Size(next) > maxProvider {
		return reject(command.Invalid)
	}

	old := s.IdentityProvider(next.GetTenant(), next.GetName())
	if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	if old == nil && len(s.IdentityProviders(next.GetTenant())) >= maxProviders {
		return reject(command.NotReady)
	}

	next.Generation = s.index
	next.CreatedAt = s.now
	next.UpdatedAt = s.now
	if old != nil {
		next.CreatedAt = old.GetCreatedAt()
		next.FormerSources = old.GetFormerSources()
		next.EndsAtIssuers = next.GetEndsAtIssuers() || old.GetEndsAtIssuers()
		same := old.GetIssuer() == next.GetIssuer() && old.GetKind() == next.GetKind() && old.GetSubjectClaim() == next.GetSubjectClaim()
		if same || c.GetKeepAccounts() {
			next.Id = old.GetId()
		}
	}

	s.revokeTokensOfOldNames(next)
	s.PutIdentityProvider(next)
	return s.providerReplaced(old, next)
}

// putServiceProvider creates or replaces a SAML service provider.
func (s step) putServiceProvider(c *command.PutServiceProvider) command.Result {
	next := c.GetProvider()
	if r := s.checkCommonFields(next.GetTenant(), next.GetEntityId(), next.GetDisplayName(), next.GetNameFormat()); r != command.Accepted {
		return reject(r)
	}
	if len(next.GetMetadata()) == 0 || !validNames(next.GetRoles()) || proto.Size(next) > maxProvider {
		return reject(command.Invalid)
	}
	old := s.ServiceProvider(next.GetTenant(), next.GetEntityId())
	if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	if old == nil && len(s.ServiceProviders(next.GetTenant())) >= maxProviders {
		return reject(command.NotReady)
	}
	next.Generation = s.index
	next.CreatedAt = s.creationTime(old, old != nil)
	next.UpdatedAt = s.now
	s.PutServiceProvider(next)
	wasEnabled := old != nil && !old.GetDisabled()
	if wasEnabled && (next.GetDisabled() || state.AllowsLess(old.GetRoles(), next.GetRoles())) {
		s.revokeServiceProvider(next.GetTenant(), next.GetEntityId())
	}
	return command.Result{Generation: s.index}
}

// deleteServiceProvider removes a SAML service provider, and revokes the tokens that were issued for its assertions.
func (s step) deleteServiceProvider(c *command.DeleteServiceProvider) command.Result {
	r := deleteRecord(c.GetTenant(), c.GetEntityId(), c.GetExpect(), s.ServiceProvider, s.DeleteServiceProvider)
	if r.Reject == command.Accepted {
		s.revokeServiceProvider(c.GetTenant(), c.GetEntityId())
	}
	return r
}

// deleteIdentityProvider refuses while a SCIM source names the provider. The source's changes would miss the provider's
// links and accounts, which come back if it is undeleted.
func (s step) deleteIdentityProvider(c *command.DeleteIdentityProvider) command.Result {
	if !fitsKey(c.GetTenant(), c.GetName()) {
		return reject(command.Invalid)
	}
	old := s.IdentityProvider(c.GetTenant(), c.GetName())
	if r := checkRemovable(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	sources := must(s.ScimSources(c.GetTenant()))
	if slices.ContainsFunc(sources, func(source *state.ScimSource) bool { return source.GetIdentityProvider() == old.GetName() }) {
		return reject(command.Conflict)
	}
	s.putInBin(c, &state.BinEntry{Kind: state.BinIdentityProvider, Id: old.GetName(), Name: old.GetName(), IdentityProvider: old})
	return deleteProvider(s, c.GetTenant(), c.GetName(), c.GetExpect(), s.IdentityProvider, s.DeleteIdentityProvider)
}
