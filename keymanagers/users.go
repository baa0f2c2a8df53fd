package keymanagers

import (
	"context"
	"fmt"
	"net/http"
)

// UserKeeper finds the server's users and signs them out. It is an optional interface of a Connector, which needs further rights
// for it.
type UserKeeper interface {
	// FindUsers returns the IDs of the users who have this name or ID, as one of the vendor's user claims holds them. It returns
	// none, and no error, if the server knows no such user.
	FindUsers(ctx context.Context, name string) ([]string, error)
	// EndSessions ends a user's sessions and refresh tokens. id comes from FindUsers.
	EndSessions(ctx context.Context, id string) error
}

// SignOutProber is a UserKeeper that can try its right to sign users out, without changing anything.
type SignOutProber interface {
	ProbeSignOut(ctx context.Context) error
}

// NeedsRight adds the right that a call needs to err, if the server has forbidden that call. err may be nil.
func NeedsRight(err error, right string) error {
	if HasStatus(err, http.StatusForbidden) {
		return fmt.Errorf("%w; give Keyraft %s", err, right)
	}
	return err
}
