package signals

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

const (
	caep = "https://schemas.openid.net/secevent/caep/event-type/"
	risc = "https://schemas.openid.net/secevent/risc/event-type/"

	logoutEvent       = "http://schemas.openid.net/event/backchannel-logout"
	verificationEvent = "https://schemas.openid.net/secevent/ssf/event-type/verification"
	sessionRevoked    = caep + "session-revoked"
	credentialChange  = caep + "credential-change"

	// allSessions is Keycloak's session ID for all sessions of a user.
	allSessions = "ALL"
	// maxSignals limits the writes that one message causes.
	maxSignals = 256
)

// effects lists the events that a stream asks for. Others are acknowledged, and change nothing.
var effects = map[string]federation.Effect{
	sessionRevoked:                              federation.EndLogins,
	credentialChange:                            federation.EndLogins,
	risc + "sessions-revoked":                   federation.EndLogins,
	risc + "credential-compromise":              federation.EndLogins,
	risc + "account-credential-change-required": federation.EndLogins,
	risc + "account-disabled":                   federation.DisableAccount,
	risc + "account-purged":                     federation.DisableAccount,
	risc + "account-enabled":                    federation.EnableAccount,
}

// members is a JSON object. Unlike a struct, it tells apart names that differ in case.
type members map[string]json.RawMessage

// get returns a member, or the zero value if it is missing or of another type.
func get[T any](m members, name string) (value T) {
	_ = json.Unmarshal(m[name], &value)
	return value
}

func membersOf(c *verify.Claims) (m members) {
	_ = json.Unmarshal([]byte(c.Raw), &m) // it has been parsed before
	return m
}

// message is what a logout token or a security event token says.
type message struct {
	id        string
	keepUntil int64 // Unix seconds: from then on, a replay is refused for its age
	signals   []federation.Signal
	stream    string // the ID of its source; "" for a logout token
	verifies  bool
}

var errNoSubject = oauth.InvalidRequest.With("it names no user or session of its issuer; use sub or sid in a logout token, and the formats iss_sub, email or opaque in an event")

func (m *message) add(s federation.Signal) error {
	if longest := max(len(s.Subject), len(s.Email), len(s.Session)); longest == 0 || longest > maxName {
		return errNoSubject
	}
	if len(m.signals) == maxSignals {
		return oauth.InvalidRequest.Withf("it names more than %d users or sessions; send several events", maxSignals)
	}
	m.signals = append(m.signals, s)
	return nil
}

// readLogout reads the claims of a logout token (Back-Channel Logout §2.4).
func readLogout(c *verify.Claims) (*message, error) {
	claims := membersOf(c)
	events := get[members](claims, "events")
	switch {
	case get[members](events, logoutEvent) == nil || claims["nonce"] != nil || c.StatedKind() != verify.SecurityEvent:
		return nil, oauth.InvalidRequest.With("logout_token is another kind of token: it needs the event of a logout, and no nonce")
	case c.Expires == 0:
		return nil, oauth.InvalidRequest.With("logout_token needs exp")
	}
	s := federation.Signal{Effect: federation.EndSessions, Subject: c.Subject, Session: get[string](claims, "sid"), At: c.IssuedAt}
	if get[bool](events, "revoke_offline_access") { // Keycloak's extension
		s.Effect = federation.EndLogins
	}
	m := &message{id: c.TokenID(), keepUntil: min(c.Expires, c.IssuedAt+maxAge)}
	return m, m.add(s)
}

// readEvents reads the claims of a security event token (RFC 8417 §2.2). issuers are the names of its sender.
func readEvents(c *verify.Claims, issuers []string) (*message, error) {
	claims := membersOf(c)
	events := get[members](claims, "events")
	if strings.TrimPrefix(strings.ToLower(c.Type), "application/") != "secevent+jwt" || len(events) == 0 || c.JTI == "" {
		return nil, oauth.InvalidRequest.With("a security event token needs the typ secevent+jwt, a jti and events")
	}

	m := &message{id: c.JTI, keepUntil: c.IssuedAt + maxAge, verifies: events[verificationEvent] != nil}
	for _, name := range slices.Sorted(maps.Keys(events)) {
		event := get[members](events, name)
		if effects[name] == 0 || name == credentialChange && get[string](event, "change_type") == "create" {
			continue
		}

		subject := get[members](claims, "sub_id")
		if subject == nil {
			subject = get[members](event, "subject") // as in the drafts
		}
		named := readSubject(subject, name == sessionRevoked, issuers)
		if subject == nil {
			named = []federation.Signal{{Subject: c.Subject}}
		}
		if len(named) == 0 {
			return nil, errNoSubject
		}

		for _, s := range named {
			s.Effect = effects[name]
			s.At = timeOf(event, c.IssuedAt)
			if s.Session != "" {
				s.Effect = federation.EndSessions // an ordinary logout causes this event too
			}
			if err := m.add(s); err != nil {
				return nil, err
			}
		}
	}
	return m, nil
}

// timeOf returns when an event happened, in Unix seconds.
func timeOf(event members, issuedAt int64) int64 {
	at := get[float64](event, "event_timestamp")
	if at > 1e11 { // the drafts of CAEP had milliseconds
		at /= 1000
	}
	if at < 1 || at > float64(issuedAt) {
		return issuedAt
	}
	return int64(at)
}

// readSubject returns a signal, with only its names, for each user and session in a simple or complex subject. It reads sessions
// only if the event is about one.
func readSubject(subject members, isAboutSession bool, issuers []string) (signals []federation.Signal) {
	user, session := get[members](subject, "user"), get[members](subject, "session")
	if user == nil && session == nil {
		simple := readIdentifier(subject, issuers)
		if isAboutSession { // nothing tells whether an opaque ID is a session's or a user's
			signals = inSessions(nil, simple.opaque)
		}
		return append(signals, simple.asUsers()...)
	}
	users, ofSession := readIdentifier(user, issuers).asUsers(), readIdentifier(session, issuers)
	sessions := slices.Concat(ofSession.exact, ofSession.opaque)
	if !isAboutSession || len(sessions) == 0 || slices.Contains(sessions, allSessions) {
		return users
	}
	return inSessions(users, sessions)
}

// inSessions returns a signal for each of the sessions with each of the users, if there are any.
func inSessions(users []federation.Signal, sessions []string) (signals []federation.Signal) {
	if len(users) == 0 {
		users = []federation.Signal{{}}
	}
	for _, s := range users {
		for _, id := range sessions {
			s.Session = id
			signals = append(signals, s)
		}
	}
	return signals
}

// names holds the names in a subject identifier, by their format.
type names struct{ exact, opaque, addresses []string }

// asUsers returns a signal for each name. Exact names win, since somebody else may have had an address. For the same reason, the
// first address shares the signal of an opaque ID, where a provider's counts only if that ID is unknown.
func (n names) asUsers() (users []federation.Signal) {
	ids, addresses := n.opaque, n.addresses
	if len(n.exact) > 0 {
		ids, addresses = n.exact, nil
	}
	for _, id := range ids {
		users = append(users, federation.Signal{Subject: id})
	}
	if len(ids) > 0 && len(addresses) > 0 {
		users[0].Email, addresses = addresses[0], addresses[1:]
	}
	for _, address := range addresses {
		users = append(users, federation.Signal{Email: address})
	}
	return users
}

func formatOf(identifier members) string {
	return cmp.Or(get[string](identifier, "format"), get[string](identifier, "subject_type"))
}

// readIdentifier returns the names in a subject identifier (RFC 9493 §3.2). It ignores those of other issuers.
func readIdentifier(identifier members, issuers []string) (n names) {
	aliases := []members{identifier}
	if formatOf(identifier) == "aliases" {
		aliases = get[[]members](identifier, "identifiers")
	}
	add := func(list *[]string, name string) {
		if name != "" && len(name) <= maxName {
			*list = append(*list, name)
		}
	}
	for _, alias := range aliases {
		switch formatOf(alias) {
		case "iss_sub", "iss-sub":
			if hasIssuer(issuers, get[string](alias, "iss")) {
				add(&n.exact, get[string](alias, "sub"))
			}
		case "opaque":
			add(&n.opaque, get[string](alias, "id"))
		case "email":
			add(&n.addresses, get[string](alias, "email"))
		}
	}
	return n
}
