package keycloak

import (
	"context"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/keymanagers"
)

var (
	_ keymanagers.UserKeeper    = (*Connector)(nil)
	_ keymanagers.SignOutProber = (*Connector)(nil)
)

const rightForUsers = "the role manage-users of realm-management"

// userID matches the ID of a user that Keycloak stores, or of one in a user federation. Other words below /users are resources
// of their own, such as count.
var userID = regexp.MustCompile(`^([0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|f:.+:.+)$`)

type user struct{ ID string }

// FindUsers returns the users with this ID, or else those with this user name or address, in any case of letters.
func (c *Connector) FindUsers(ctx context.Context, name string) (ids []string, err error) {
	if userID.MatchString(name) {
		var found user
		if err := c.do(ctx, http.MethodGet, "/users/"+url.PathEscape(name), nil, &found); err == nil {
			return []string{found.ID}, nil
		} else if !keymanagers.HasStatus(err, http.StatusNotFound) {
			return nil, keymanagers.NeedsRight(err, rightForUsers)
		}
	}

	fields := []string{"username"}
	if strings.Contains(name, "@") {
		fields = append(fields, "email")
	}
	for _, field := range fields {
		var found []user
		query := url.Values{field: {name}, "exact": {"true"}, "briefRepresentation": {"true"}}
		if err := c.do(ctx, http.MethodGet, "/users?"+query.Encode(), nil, &found); err != nil {
			return nil, keymanagers.NeedsRight(err, rightForUsers)
		}
		for _, u := range found {
			if !slices.Contains(ids, u.ID) {
				ids = append(ids, u.ID)
			}
		}
	}
	return ids, nil
}

// EndSessions signs a user out, and deletes her offline sessions. A logout leaves those, and Keycloak 26.7.3 goes on taking an
// offline token that was issued or refreshed in the logout's own second.
func (c *Connector) EndSessions(ctx context.Context, id string) error {
	at := "/users/" + url.PathEscape(id)
	if err := c.do(ctx, http.MethodPost, at+"/logout", nil, nil); err != nil {
		return keymanagers.NeedsRight(err, rightForUsers)
	}
	var consents []struct {
		OfflineGrants []struct{ Client string } `json:"additionalGrants"` // also without a consent
	}
	if err := c.do(ctx, http.MethodGet, at+"/consents", nil, &consents); err != nil {
		return err
	}
	for _, consent := range consents {
		for _, grant := range consent.OfflineGrants {
			if err := c.deleteOfflineSessions(ctx, at+"/offline-sessions/"+url.PathEscape(grant.Client)); err != nil {
				return err
			}
		}
	}
	return nil
}

// ProbeSignOut asks to create a user without a name, which needs the same role as a logout. Keycloak looks at the role first, and
// then refuses the user. A logout of an unknown user would get 404 with view-users too.
func (c *Connector) ProbeSignOut(ctx context.Context) error {
	err := c.do(ctx, http.MethodPost, "/users", struct{}{}, nil)
	if keymanagers.HasStatus(err, http.StatusBadRequest) {
		return nil
	}
	return keymanagers.NeedsRight(err, rightForUsers)
}

// deleteOfflineSessions deletes the sessions in the list at path.
func (c *Connector) deleteOfflineSessions(ctx context.Context, path string) error {
	var sessions []struct{ ID string }
	if err := c.do(ctx, http.MethodGet, path, nil, &sessions); err != nil {
		return err
	}
	for _, s := range sessions {
		err := c.do(ctx, http.MethodDelete, "/sessions/"+url.PathEscape(s.ID)+"?isOffline=true", nil, nil)
		if err != nil && !keymanagers.HasStatus(err, http.StatusNotFound) {
			return err
		}
	}
	return nil
}
