package identity

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/validation"
)

// maxFreeNames is the maximum number of user names tried for an external user.
const maxFreeNames = 10

var errNameNotAllowed = errors.New("the user name is not allowed here")

// freeName picks a local user name for external user p, adding a number if the name is taken. id is p's local
// user ID, and old is p's existing record or nil. An LDAP user may take the name from another user who was
// renamed or deleted in the same directory, or whose user store was deleted.
func (u *Users) freeName(ctx context.Context, v *state.View, p *ExternalUser, old *state.User, id string) (string, error) {
	if err := checkExternalName(p.Username); err != nil {
		if old == nil {
			return "", fmt.Errorf("%w: %w", errNameNotAllowed, err)
		}
		if p.renamed != nil { // her directory may give the old name to somebody else
			return placeholderName(old), nil
		}
		return old.GetUsername(), nil // her roles must still be updated
	}

	for n := range maxFreeNames {
		name := numberedName(p.Username, id, n)
		// If the store cannot be queried, a numbered name is permanent. Applications may distinguish the two
		// users only by name.
		if p.renamed == nil && n > 0 && old.GetUsername() == name {
			return name, nil
		}
	}

	for n := range maxFreeNames {
		name := numberedName(p.Username, id, n)
		key, err := FoldName(name)
		if err != nil {
			continue
		}
		owner, err := v.UserByName(p.Tenant, key)
		switch {
		case err != nil:
			return "", err
		case owner == nil, owner.GetId() == id:
			return name, nil
		}

		if n > 0 || p.renamed == nil {
			continue
		}
		free := v.IsStranded(owner)
		if owner.GetStore() == p.Store {
			if free, err = p.renamed(ctx, owner); err != nil {
				return "", err
			}
		}
		if free {
			return name, u.releaseName(ctx, owner)
		}
	}
	return "", fmt.Errorf("all names like %q are taken: %w", p.Username, command.Conflict)
}

// numberedName returns the n-th user name to try when looking for a free one. For n = 0, that is name itself.
// Later candidates add eight digits derived from id and n.
func numberedName(name, id string, n int) string {
	if n == 0 {
		return name
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "name of a person\x00%s\x00%d", id, n))
	number := fmt.Sprintf("-%08d", binary.BigEndian.Uint32(sum[:])%100_000_000)
	if limit := maxUsername - len(number); len(name) > limit {
		for name = name[:limit]; !utf8.ValidString(name); {
			name = name[:len(name)-1]
		}
	}
	return name + number
}

// placeholderMark stands between the domain and the user's ID in a placeholderName.
const placeholderMark = "/formerly-"

// checkExternalName refuses the names that FoldName does, and those that could take another user's placeholderName.
func checkExternalName(name string) error {
	key, err := FoldName(name)
	if err != nil {
		return err
	}
	if strings.Contains(key, placeholderMark) {
		return validation.Errorf("username", "names with %s are reserved", placeholderMark)
	}
	return nil
}

// placeholderName returns the name of a directory's user who has lost hers.
func placeholderName(user *state.User) string {
	domain, _, _ := strings.Cut(user.GetUsername(), "/")
	return domain + placeholderMark + user.GetId()
}

// releaseName frees the name of a user who was renamed or deleted in their directory. The user has a
// placeholder name until their next login.
func (u *Users) releaseName(ctx context.Context, owner *state.User) error {
	row := proto.CloneOf(owner)
	row.Username = placeholderName(owner)
	var err error
	if row.Key, err = FoldName(row.Username); err != nil {
		return err
	}
	_, err = u.put(ctx, row, owner.GetGeneration(), false)
	if errors.Is(err, command.Stale) { // a concurrent login won; the names are checked again
		return nil
	}
	return err
}
