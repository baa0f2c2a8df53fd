package state

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/storage"
)

// A subject is unique only within its issuer (RFC 7519 §4.1.2), but all tokens of a tenant have the same iss. So
// a sub that stands for somebody without an account here belongs to the issuer that first asserted it, until an
// administrator gives it to another. A trusted issuer goes by its RecordName here.

// IssuerOfSubject returns the outside issuer that a sub belongs to, or "". It reads from disk.
func (v *View) IssuerOfSubject(tenant, subject string) (string, error) {
	issuer, err := v.valueAt(storage.Key(tableOutsideSubjects, tenant, subject))
	return string(issuer), err
}

// IssuerOfSubject is View.IssuerOfSubject, and sees the batch's own writes.
func (b *Batch) IssuerOfSubject(tenant, subject string) string {
	return b.readString(storage.Key(tableOutsideSubjects, tenant, subject))
}

// PutIssuerOfSubject records that a sub belongs to an outside issuer.
func (b *Batch) PutIssuerOfSubject(tenant, subject, issuer string) {
	b.set(storage.Key(tableOutsideSubjects, tenant, subject), []byte(issuer), nil)
}

// SubjectNamespace returns the issuer whose names the given issuer uses. That is the issuer itself, unless an
// administrator has said otherwise by shares_subjects_with, or has listed it among a key manager's issuers.
func (v *View) SubjectNamespace(tenant, issuer string) string {
	if i := v.TrustedIssuer(tenant, issuer); i.GetSharesSubjectsWith() != "" {
		issuer = i.GetSharesSubjectsWith()
	}
	if m := v.KeyManagerOf(tenant, issuer); m.GetIssuer() != "" {
		return m.GetIssuer()
	}
	return issuer
}

// ShareSubjects reports whether a subject means the same at both issuers.
func (v *View) ShareSubjects(tenant, a, b string) bool {
	return a == b || v.SubjectNamespace(tenant, a) == v.SubjectNamespace(tenant, b)
}

// QualifiedSubject returns the sub for a subject of issuer whose plain name belongs to another issuer.
func (v *View) QualifiedSubject(tenant, issuer, subject string) string {
	return v.SubjectNamespace(tenant, issuer) + "#" + subject
}

// OutsideIssuers returns the identifiers of the tenant's trusted issuers and of its key managers.
func (v *View) OutsideIssuers(tenant string) (issuers []string) {
	for _, i := range v.TrustedIssuers(tenant) {
		issuers = append(issuers, i.RecordName())
	}
	for _, m := range v.KeyManagers(tenant) {
		if m.GetIssuer() != "" {
			issuers = append(issuers, m.AllIssuers()...)
		}
	}
	return issuers
}

// IsQualifiedSubject reports whether QualifiedSubject can return this sub for one of the tenant's issuers. No
// issuer may use it as a plain name.
func (v *View) IsQualifiedSubject(tenant, subject string) bool {
	return strings.Contains(subject, "#") && slices.ContainsFunc(v.OutsideIssuers(tenant), func(issuer string) bool {
		return strings.HasPrefix(subject, v.QualifiedSubject(tenant, issuer, ""))
	})
}

// SubjectInTokens returns the plain name for a QualifiedSubject whose issuer has only that. It returns any other name as it is.
func (v *View) SubjectInTokens(tenant, name string) (string, error) {
	if owner, err := v.IssuerOfSubject(tenant, name); owner != "" || err != nil {
		return name, err
	}
	for _, issuer := range v.OutsideIssuers(tenant) {
		if plain, ok := strings.CutPrefix(name, issuer+"#"); ok {
			if owner, err := v.IssuerOfSubject(tenant, plain); err != nil || owner != "" && v.ShareSubjects(tenant, owner, issuer) {
				return plain, err
			}
		}
	}
	return name, nil
}
