package identity

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
)

// A rename must not hide a person from her SCIM source. So her subject is tied for good to each user of the source whom one of her
// logins matches. A tie only ever ends access, since the match may be wrong.

// MaxKnownAs is the state machine's limit for ScimUser.KnownAs.
const MaxKnownAs = 100

// ErrTooManyTies means that a login matches a user who has no room for its tie.
var ErrTooManyTies = errors.New("too many subjects have matched the same user of a SCIM source; give her the subject as her externalId")

// TieOf returns the entry of ScimUser.KnownAs that ties a person to that user. knownAs is her ExternalUser.KnownAs.
func TieOf(knownAs []string) string { return state.ScimTie + knownAs[0] }

// IsTie reports whether an entry of ScimUser.KnownAs is a tie.
func IsTie(entry string) bool { return strings.HasPrefix(entry, state.ScimTie) }

// isTiedToLeaver reports whether any user with the tie has left, and has not been provisioned again.
func isTiedToLeaver(v *state.View, source *state.ScimSource, tie string) (bool, error) {
	mark, errMark := v.ScimLeaver(source.GetTenant(), source.GetName(), tie)
	tied, errTied := FindSCIMUsers(v, source, tie)
	var people []string
	if mark != nil {
		people = append(people, mark.GetPerson())
	}
	for _, user := range tied {
		people = append(people, user.GetScim().GetKnownAs()[0])
	}
	for _, person := range people {
		if users, err := FindSCIMUsers(v, source, person); err != nil || !slices.ContainsFunc(users, isEnabled) {
			return true, err
		}
	}
	return false, errors.Join(errMark, errTied)
}

// FindEarlierRecord returns the mark of a leaver whom a person's subject was tied or linked to, or nil.
func FindEarlierRecord(v *state.View, source *state.ScimSource, knownAs []string) (*state.ScimLeaver, error) {
	tied, errTied := v.ScimLeaver(source.GetTenant(), source.GetName(), TieOf(knownAs))
	linked, errLinked := v.ScimLeaver(source.GetTenant(), source.GetName(), knownAs[0])
	return cmp.Or(tied, linked), errors.Join(errTied, errLinked)
}

// MatchUntied is matchUser for the stored names of a person who may have signed in before the source had her present record.
// It finds nobody if she is tied to an enabled user, because those names may have gone to somebody else since.
func MatchUntied(v *state.View, source *state.ScimSource, knownAs []string) (user *state.User, by string, err error) {
	mark, errMark := FindEarlierRecord(v, source, knownAs)
	tied, errTied := FindSCIMUsers(v, source, TieOf(knownAs))
	switch err := errors.Join(errMark, errTied); {
	case err != nil, mark == nil && len(tied) > 0:
		return nil, "", err
	case mark != nil: // the tie of a leaver passes to her next record
		knownAs = []string{mark.GetPerson()}
	}
	return matchUser(v, source, knownAs)
}

// IsKnownAs reports whether a person is the user u of the source, by a clear match or by a tie. knownAs is her ExternalUser.KnownAs.
func IsKnownAs(v *state.View, source *state.ScimSource, u *state.User, knownAs []string) (bool, error) {
	match, by, err := matchUser(v, source, knownAs)
	isTied := by != knownAs[0] && slices.Contains(u.GetScim().GetKnownAs(), TieOf(knownAs))
	return match.GetId() == u.GetId() || isTied, err
}

// matchUser returns the one user of the source whom a person matches, or nil, and the entry of knownAs that decides it.
func matchUser(v *state.View, source *state.ScimSource, knownAs []string) (user *state.User, by string, err error) {
	for _, hash := range knownAs {
		users, err := FindSCIMUsers(v, source, hash)
		if slices.ContainsFunc(users, isEnabled) { // a leaver keeps her names when others take them
			users = slices.DeleteFunc(users, (*state.User).GetDisabled)
		}
		if err != nil || len(users) > 1 {
			return nil, "", err
		}
		if len(users) == 1 {
			return users[0], hash, nil
		}
	}
	return nil, "", nil
}

// TieLogin ties a person to the users of the source whom she matches. before is what her account was known as until this
// login. It returns ErrTooManyTies, or command.Stale after a concurrent change.
func (u *Users) TieLogin(ctx context.Context, v *state.View, source *state.ScimSource, person *ExternalUser, before []string) error {
	earlier, _, errEarlier := MatchUntied(v, source, before)
	named, _, errNamed := matchUser(v, source, person.KnownAs())
	verified, _, errVerified := matchUser(v, source, person.VerifiedAs())
	if err := errors.Join(errEarlier, errNamed, errVerified); err != nil {
		return err
	}
	tie, isDone := TieOf(before), map[string]bool{}
	for _, user := range []*state.User{earlier, named, verified} {
		if user == nil || isDone[user.GetId()] || slices.Contains(user.GetScim().GetKnownAs(), tie) {
			continue
		}
		if len(user.GetScim().GetKnownAs()) == MaxKnownAs {
			return ErrTooManyTies
		}
		isDone[user.GetId()] = true
		next := proto.CloneOf(user)
		scim := next.GetScim()
		scim.KnownAs = slices.Insert(scim.GetKnownAs(), len(scim.GetKnownAs())-int(scim.GetFormerNames()), tie)
		if _, err := u.put(ctx, next, user.GetGeneration(), false); err != nil {
			return err
		}
	}
	return nil
}
