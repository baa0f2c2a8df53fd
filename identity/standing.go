package identity

import (
	"fmt"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
)

// maxStandingLocks limits the failure counters that Standing reads.
const maxStandingLocks = 32

// Standing returns a text that changes with the user's record, her set of credentials and her locks.
func (u *Users) Standing(v *state.View, tenant, id string) (string, error) {
	user, err := v.User(tenant, id)
	if err != nil {
		return "", err
	}
	parts := []string{id, fmt.Sprint(user.GetGeneration())}

	credentials, err := v.CredentialsOf(tenant, id)
	if err != nil {
		return "", err
	}
	for _, c := range credentials {
		parts = append(parts, c.GetId())
	}

	classes, err := v.AttemptClasses(tenant, id, "", maxStandingLocks)
	if err != nil {
		return "", err
	}
	for _, class := range classes {
		if lock, err := u.lockStatus(v, tenant, id, class); err != nil {
			return "", err
		} else if lock.locked {
			parts = append(parts, "locked "+class)
		}
	}
	return strings.Join(parts, "\x00"), nil
}

// StandingOfName is Standing for a name as users type it. An unknown name has locks too, so a change does not show that a user exists.
func (u *Users) StandingOfName(v *state.View, tenant, username string) (string, error) {
	account, _, err := u.lockoutKey(v, tenant, strings.TrimSpace(username))
	if err != nil {
		return "", err
	}
	return u.Standing(v, tenant, account)
}
