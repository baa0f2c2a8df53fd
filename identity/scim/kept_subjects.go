package scim

import (
	"net/http"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
)

var errKeptSubject = mutability.With("her externalId has become her id (keep_subjects), so it cannot change before her first login; " +
	"delete the user and create her again")

// newAccount returns the start of the account for doc. If the source's provider keeps its subjects, externalId is its ID.
func (s userStore) newAccount(doc Object) (*state.User, error) {
	account, p := &state.User{Tenant: s.Source.GetTenant()}, s.provider()
	if !p.GetKeepSubjects() || s.Source.JoinsByUserName() {
		return account, nil
	}

	account.Id, account.SubjectOwner = textOf(doc["externalId"]), p.SubjectOwner()
	if account.GetId() == "" {
		return nil, invalidValue.With("externalId is needed: it is her subject at the identity provider, and becomes her id (keep_subjects)")
	}
	obstacle, err := identity.FindSubjectObstacle(s.View, p, account.GetId())
	if obstacle != "" {
		return nil, uniqueness.With("her externalId cannot become her id (keep_subjects): it is taken, or has a character that no id may have").
			Becausef("%s", obstacle).WithStatus(http.StatusConflict)
	}
	return account, err
}
