package state

import (
	"cmp"
	"slices"
)

// NoUserClaims in place of a key manager's user claims says that its tokens name no user.
const NoUserClaims = "none"

// NamesUsers reports whether the key manager's tokens name their user, so that she can be revoked.
func (m *KeyManager) NamesUsers() bool { return !slices.Contains(m.GetUserClaims(), NoUserClaims) }

// NamingClaims returns the claims with which the name of a revoked user is compared, each once.
func (m *KeyManager) NamingClaims() (claims []string) {
	for _, claim := range slices.Concat([]string{"sub", m.GetSubjectClaim()}, m.GetUserClaims()) {
		if claim != "" && claim != NoUserClaims && !slices.Contains(claims, claim) {
			claims = append(claims, claim)
		}
	}
	return claims
}

// KeyManagerBehind returns the key manager that is the same server as the provider p, and whose tokens name a user as p
// does. It returns nil if there is none, or if p is nil.
func (v *View) KeyManagerBehind(p *IdentityProvider) *KeyManager {
	m := v.KeyManagerOf(p.GetTenant(), p.GetIssuer())
	claim := cmp.Or(p.GetSubjectClaim(), "sub")
	pairwise := claim == "sub" && m.GetType() == "entra" // it gives each application and API another one
	if p.GetKind() != "oidc" || m.GetId() == 0 || pairwise || !slices.Contains(m.NamingClaims(), claim) {
		return nil
	}
	return m
}

// IssuersBehind returns the trusted issuers that are the same server as the provider p, and whose subjects, which have no account
// here, are those of p. p may be nil.
func (v *View) IssuersBehind(p *IdentityProvider) []*TrustedIssuer {
	return slices.DeleteFunc(slices.Clone(v.TrustedIssuersOf(p.GetTenant(), p.GetIssuer())), func(i *TrustedIssuer) bool {
		return i.GetMapToUser() || cmp.Or(i.GetSubjectClaim(), "sub") != cmp.Or(p.GetSubjectClaim(), "sub")
	})
}

// NamesAtIssuers returns the names that the person with these keys has at the trusted issuers behind her providers.
func (v *View) NamesAtIssuers(tenant string, keys []LinkedAccount) (names []AssertedName) {
	for _, key := range keys {
		if p := v.IdentityProviderByID(tenant, key.Provider); p != nil && len(v.IssuersBehind(p)) > 0 {
			names = append(names, AssertedName{Issuer: p.GetIssuer(), Value: key.Subject})
		}
	}
	return names
}

// KeysAtProviders returns a user's subject at her store, and at each provider at which she signs in. credentials and source are
// hers; source may be nil.
func (v *View) KeysAtProviders(u *User, credentials []*Credential, source *ScimSource) []LinkedAccount {
	links := []LinkedAccount{{Provider: u.GetStore(), Subject: u.GetStoreUser()}}
	for _, c := range credentials {
		if link := c.LinkedAccount(); !slices.Contains(links, link) {
			links = append(links, link)
		}
	}

	home := v.IdentitySourceOf(u)
	if !slices.ContainsFunc(links, func(link LinkedAccount) bool { return link.Provider == home }) { // she has not signed in here yet
		link := LinkedAccount{Provider: home, Subject: u.GetScim().GetExternalId()}
		if source.JoinsByUserName() {
			link.Subject = u.GetScim().GetUserName()
		}
		links = append(links, link)
	}
	return slices.DeleteFunc(links, func(link LinkedAccount) bool { return link.Subject == "" })
}

// AccountsElsewhere returns a user as the subject of each key manager at which she signs in. It takes what KeysAtProviders does.
// What ends with these counts only in her tenant.
func (v *View) AccountsElsewhere(u *User, credentials []*Credential, source *ScimSource) (accounts []*Principal) {
	for _, link := range v.KeysAtProviders(u, credentials, source) {
		p := v.IdentityProviderByID(u.GetTenant(), link.Provider)
		if m := v.KeyManagerBehind(p); m != nil {
			accounts = append(accounts, &Principal{
				Tenant: u.GetTenant(), Manager: m, Kind: "subject", Target: link.Subject, ByAdmin: true, OnlyHere: true,
			})
		}
	}
	return accounts
}
