package identity

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
)

// A rename must not hide a person from her SCIM source. So before either side drops the name by which an account matches a user
// of the source, its subject is tied to that user, once and for good. A tie only ever ends access, since the match may be wrong.

// MaxKnownAs is the state machine's limit for ScimUser.KnownAs.
const MaxKnownAs = 100

const tiePrefix = "tie "

// TieOf returns the entry of ScimUser.KnownAs that ties a person to that user. knownAs is her ExternalUser.KnownAs.
func TieOf(knownAs []string) string { return tiePrefix + knownAs[0] }

// IsTie reports whether an entry of ScimUser.KnownAs is a tie.
func IsTie(entry string) bool { return strings.HasPrefix(entry, tiePrefix) }

// MatchUntied returns the one user of the source whom a person matches, and the entry of knownAs that decides it. The user is nil
// if there is none, or the person is tied already.
func MatchUntied(v *state.View, source *state.ScimSource, knownAs []string) (user *state.User, by string, err error) {
	hasTie := func(u *state.User) bool { return slices.Contains(u.GetScim().GetKnownAs(), TieOf(knownAs)) }
	if users, hasLeft, err := lookUpSCIMUsers(v, source, TieOf(knownAs)); err != nil || hasLeft || slices.ContainsFunc(users, hasTie) {
		return nil, "", err
	}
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

// TieIfRenamed ties a person to the user of the source whom she has matched before, unless she still does. It returns
// command.Stale after a concurrent change.
func (u *Users) TieIfRenamed(ctx context.Context, v *state.View, source *state.ScimSource, before, now []string) error {
	user, _, err := MatchUntied(v, source, before)
	if user == nil || len(user.GetScim().GetKnownAs()) == MaxKnownAs {
		return err
	}
	if still, _, err := MatchUntied(v, source, now); err != nil || still.GetId() == user.GetId() {
		return err
	}
	next := proto.CloneOf(user)
	scim := next.GetScim()
	scim.KnownAs = slices.Insert(scim.GetKnownAs(), len(scim.GetKnownAs())-int(scim.GetFormerNames()), TieOf(before))
	_, err = u.put(ctx, next, user.GetGeneration(), false)
	return err
}
