package state

import (
	"cmp"
	"slices"
	"strings"
)

// With keep_subjects, a user's ID is her subject at a provider. That sub then belongs to the provider as a workload's does to its
// issuer, for good, so that nobody else gets it after her deletion (ADR 3).

const subjectOwnerPrefix = "provider "

// SubjectOwner returns the name under which the provider owns subjects. It has the ID, the issuer and the subject claim, since
// either the first or the other two outlast a change after which its people are the same.
func (p *IdentityProvider) SubjectOwner() string {
	return subjectOwnerPrefix + p.GetId() + " " + namespaceOf(p.GetIssuer(), p.GetSubjectClaim())
}

func namespaceOf(issuer, claim string) string { return issuer + " " + cmp.Or(claim, "sub") }

// IsProviderOwner reports whether a result of IssuerOfSubject is a provider's SubjectOwner.
func IsProviderOwner(owner string) bool { return strings.HasPrefix(owner, subjectOwnerPrefix) }

// ownsNamespace reports whether the provider with this SubjectOwner has, or had, this result of namespaceOf.
func (v *View) ownsNamespace(tenant, owner, namespace string) bool {
	id, own, _ := strings.Cut(strings.TrimPrefix(owner, subjectOwnerPrefix), " ")
	p := v.IdentityProviderByID(tenant, id)
	return IsProviderOwner(owner) && (own == namespace || p != nil && namespaceOf(p.GetIssuer(), p.GetSubjectClaim()) == namespace)
}

// SharesWithProvider reports whether a subject means the same at the trusted issuer or key manager with this name as at the provider
// with the SubjectOwner owner.
func (v *View) SharesWithProvider(tenant, owner, name string) bool {
	if !IsProviderOwner(owner) {
		return false
	}
	isTheServer := func(i *TrustedIssuer) bool {
		return !i.GetMapToUser() && v.ownsNamespace(tenant, owner, namespaceOf(i.GetIssuer(), i.GetSubjectClaim())) &&
			v.ShareSubjects(tenant, i.RecordName(), name)
	}
	if slices.ContainsFunc(v.TrustedIssuers(tenant), isTheServer) {
		return true
	}
	m := v.KeyManagerOf(tenant, name)
	return m != nil && v.TrustedIssuer(tenant, name) == nil && v.ownsNamespace(tenant, owner, namespaceOf(m.GetIssuer(), m.GetSubjectClaim()))
}

// MayKeepSubject reports whether the provider with the SubjectOwner owner may give a new account a sub that no user or client has.
// holder is that sub's IssuerOfSubject. wasDeleted says that a deleted user has had it.
func (v *View) MayKeepSubject(tenant, owner, holder string, wasDeleted bool) bool {
	switch {
	case holder == "":
		return !wasDeleted
	case IsProviderOwner(holder):
		_, namespace, _ := strings.Cut(strings.TrimPrefix(owner, subjectOwnerPrefix), " ")
		return v.ownsNamespace(tenant, holder, namespace)
	}
	return v.SharesWithProvider(tenant, owner, holder)
}
