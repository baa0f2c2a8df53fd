package identity

import (
	"strconv"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
)

// LogoutTickets proves to the logout endpoint that a user has just chosen to sign out in the portal. The
// endpoint then need not ask again. Other sites cannot get a ticket, so they cannot force a logout.
type LogoutTickets struct {
	Seal func(v *state.View, label string, plain []byte) (string, error)
	Open state.OpenFunc
	Now  func() time.Time
}

// logoutTicketLifetime is how long a ticket is valid, in seconds. The browser uses it at once.
const logoutTicketLifetime = 60

func logoutTicketLabel(tenant, user string) string {
	return "logout ticket\x00" + tenant + "\x00" + user
}

// New returns a ticket for one user.
func (l *LogoutTickets) New(v *state.View, tenant, user string) (string, error) {
	return l.Seal(v, logoutTicketLabel(tenant, user), strconv.AppendInt(nil, l.Now().Unix()+logoutTicketLifetime, 10))
}

// Allows reports whether ticket is valid for the user of the session s.
func (l *LogoutTickets) Allows(v *state.View, s *state.Session, ticket string) (bool, error) {
	plain, err := l.Open(v, logoutTicketLabel(s.GetTenant(), s.GetUser()), ticket)
	until, _ := strconv.ParseInt(string(plain), 10, 64) // 0 for an invalid ticket
	return l.Now().Unix() < until, err
}
