package identity

import (
	"encoding/json"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
)

// Browsers recognizes the browsers in which a user has signed in before. Each known browser has its own
// lockout counter, so wrong passwords from elsewhere cannot lock it. The data is in a sealed cookie; the
// server stores nothing.
type Browsers struct {
	Seal func(v *state.View, label string, plain []byte) (string, error)
	Open state.OpenFunc
}

// maxKnown is the maximum number of users remembered per browser. The least recent user is dropped first.
const maxKnown = 8

const browserLabel = "known browser"

// browserCookie is the content of the cookie that lists the users who have signed in with this browser.
type browserCookie struct {
	Tenant string      `json:"t"`
	Users  []knownUser `json:"u"` // most recent last
}

// knownUser is a cookie entry that records that a user has signed in from this browser before. It becomes
// invalid when the user's password changes or all her logins are ended.
type knownUser struct {
	ID      string `json:"i"`
	Browser string `json:"b"` // random ID under which this browser's failed logins are counted
	Changed int64  `json:"p"` // loginsEndedAt at the time of the login
}

func loginsEndedAt(v *state.View, user *state.User) int64 {
	return max(user.GetPasswordChangedAt(), v.SessionsAfter(user))
}

// indexOf returns the index of the user's entry in the cookie, or -1 if there is no valid one.
func (k *browserCookie) indexOf(v *state.View, user *state.User) int {
	return slices.IndexFunc(k.Users, func(u knownUser) bool {
		return u.ID == user.GetId() && u.Changed == loginsEndedAt(v, user) && u.Browser != ""
	})
}

func (b *Browsers) read(v *state.View, tenant, cookie string) (browserCookie, error) {
	plain, err := b.Open(v, browserLabel, cookie)
	k := browserCookie{Tenant: tenant}
	if err != nil || json.Unmarshal(plain, &k) != nil || k.Tenant != tenant {
		return browserCookie{Tenant: tenant}, err
	}
	return k, nil
}

// BrowserID returns the ID that cookie holds for this user's browser. Failed logins from a known browser are
// counted separately under that ID. It returns "" if the user has not signed in with this browser since her
// password was changed or her logins were ended.
func (b *Browsers) BrowserID(v *state.View, tenant, cookie, username string) (string, error) {
	if cookie == "" {
		return "", nil
	}
	k, err := b.read(v, tenant, cookie)
	if err != nil || len(k.Users) == 0 {
		return "", err
	}
	user, err := findByLogin(v, tenant, username)
	if user == nil {
		return "", err // an unknown user has no known browser
	}
	if i := k.indexOf(v, user); i >= 0 {
		return k.Users[i].Browser, nil
	}
	return "", nil
}

// RememberUser adds user to the cookie that lists who has entered her password in this browser. It returns the new
// cookie value, or "" if nothing changes. The cookie holds a random browser ID for each user, which stays the
// same on later logins.
func (b *Browsers) RememberUser(v *state.View, tenant, cookie string, user *state.User) (string, error) {
	k := browserCookie{Tenant: tenant}
	if cookie != "" {
		var err error
		if k, err = b.read(v, tenant, cookie); err != nil {
			return "", err
		}
	}
	entry := knownUser{ID: user.GetId(), Browser: randomID(), Changed: loginsEndedAt(v, user)}
	if i := k.indexOf(v, user); i >= 0 {
		if i == len(k.Users)-1 {
			return "", nil
		}
		entry = k.Users[i]
	}
	k.Users = append(slices.DeleteFunc(k.Users, func(u knownUser) bool { return u.ID == entry.ID }), entry)
	k.Users = k.Users[max(0, len(k.Users)-maxKnown):]
	plain, err := json.Marshal(k)
	if err != nil {
		return "", err
	}
	return b.Seal(v, browserLabel, plain)
}
