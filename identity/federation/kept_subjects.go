package federation

import (
	"errors"
	"fmt"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/validation"
)

// keepSubject makes the person's subject the ID of her new account. If somebody else holds it, it tells the administrator who, and
// returns ErrUnknown.
func (l *Broker) keepSubject(v *state.View, p *state.IdentityProvider, person *identity.ExternalUser) error {
	obstacle, err := identity.FindSubjectObstacle(v, p, person.ID)
	if err != nil {
		return err
	}
	if obstacle != "" {
		holder, err := v.User(p.GetTenant(), person.ID)
		if err != nil {
			return err
		}
		if isHerOwn := holder.GetStore() == p.GetId() && holder.GetStoreUser() == person.ID; !isHerOwn { // another login was quicker
			l.reportFailedLogin(p, errors.New(obstacle))
			return fmt.Errorf("%w: %s", ErrUnknown, obstacle)
		}
	}
	return setAccountID(p, person, person.ID)
}

// setAccountID gives a new account an ID that does not follow from its key, and the link that leads to it.
func setAccountID(p *state.IdentityProvider, person *identity.ExternalUser, id string) (err error) {
	if person.Link, err = newLink(p, person.ID, state.LinkHistory{}); err != nil {
		return err
	}
	person.Account = id
	person.Link.Tenant, person.Link.User = p.GetTenant(), id
	return nil
}

// JoinByAdvice says why a provider with keep_subjects can have no SCIM source that joins by userName.
const JoinByAdvice = "a SCIM source that joins by userName does not know the subjects that keep_subjects needs; " +
	"use one that joins by externalId, and send the subject there"

// CheckKeepsSubjects refuses keep_subjects if a SCIM source would create the provider's accounts under other IDs. The error is a
// *validation.FieldError, or a failed read.
func CheckKeepsSubjects(v *state.View, p *state.IdentityProvider) error {
	if !p.GetKeepSubjects() {
		return nil
	}
	sources, err := sourcesOf(v, p)
	if slices.ContainsFunc(sources, func(s *state.ScimSource) bool { return !isDeleted(s) && s.JoinsByUserName() }) {
		return validation.Errorf("keep_subjects", JoinByAdvice)
	}
	return err
}

// ChooseImportedID returns the ID of an imported user who asks for id, which may be "". If one of her links is at a provider with
// keep_subjects, its subject may be that ID, and is the default. The error is a *validation.FieldError, or a failed read.
func ChooseImportedID(v *state.View, tenant, id string, links []ImportedLink) (identity.ImportedID, error) {
	for _, link := range links {
		p := v.IdentityProvider(tenant, link.Provider)
		if !p.GetKeepSubjects() || id != "" && id != link.Subject {
			continue
		}
		obstacle, err := identity.FindSubjectObstacle(v, p, link.Subject)
		if obstacle != "" {
			accounts, errLink := v.UserByPasskey(tenant, state.LinkedAccountID(p.GetId(), link.Subject))
			if err = errLink; accounts == "" && err == nil { // or else she is imported twice, which the write refuses as usual
				err = validation.Errorf("imported.id", "%s", obstacle)
			}
		}
		return identity.ImportedID{ID: link.Subject, SubjectOwner: p.SubjectOwner()}, err
	}
	return identity.ImportedID{ID: id}, nil
}
