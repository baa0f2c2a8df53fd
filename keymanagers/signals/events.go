package signals

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/sdk/verify"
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
		s := readSubject(subject, name == sessionRevoked, issuers)
		if subject == nil {
			s.Subject = c.Subject
		}
		s.Effect, s.At = effects[name], timeOf(event, c.IssuedAt)
		if s.Session != "" {
			s.Effect = federation.EndSessions // an ordinary logout causes this event too
		}
		if err := m.add(s); err != nil {
			return nil, err
		}
		m.signals = append(m.signals, signalsForAliases(subject, s, issuers)...)
		if s.Session != "" && formatOf(subject) == "opaque" { // nothing tells whether the ID is a session's or a user's
			m.signals = append(m.signals, federation.Signal{Effect: effects[name], Subject: s.Session, At: s.At})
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

// readSubject returns the names in a simple or complex subject. It reads a session only if the event is about one.
func readSubject(subject members, isAboutSession bool, issuers []string) (s federation.Signal) {
	user, session := get[members](subject, "user"), get[members](subject, "session")
	switch {
	case user != nil || session != nil:
	case isAboutSession && formatOf(subject) == "opaque":
		session = subject
	default:
		user = subject
	}
	s.Subject, s.Email = readIdentifier(user, issuers)
	if id, _ := readIdentifier(session, issuers); isAboutSession && id != allSessions {
		s.Session = id
	}
	return s
}

// signalsForAliases repeats the signal first for the further addresses and opaque IDs among its subject's aliases, unless an exact
// name has won.
func signalsForAliases(subject members, first federation.Signal, issuers []string) (signals []federation.Signal) {
	const limit = 16
	if user := get[members](subject, "user"); user != nil {
		subject = user
	}
	if formatOf(subject) != "aliases" {
		return nil
	}
	for _, alias := range get[[]members](subject, "identifiers") {
		s := first
		s.Subject, s.Email = readIdentifier(alias, issuers)
		name := s.Subject + s.Email
		isFurther := name != "" && name != first.Subject && name != first.Email
		switch {
		case s.Subject != "" && formatOf(alias) != "opaque":
			return nil
		case isFurther && len(name) <= maxName && len(signals) < limit:
			signals = append(signals, s)
		}
	}
	return signals
}

func formatOf(identifier members) string {
	return cmp.Or(get[string](identifier, "format"), get[string](identifier, "subject_type"))
}

// readIdentifier returns the names in a subject identifier (RFC 9493 §3.2). It ignores those of other issuers.
func readIdentifier(identifier members, issuers []string) (id, email string) {
	aliases := []members{identifier}
	if formatOf(identifier) == "aliases" {
		aliases = get[[]members](identifier, "identifiers")
	}
	for _, alias := range aliases {
		switch formatOf(alias) {
		case "iss_sub", "iss-sub":
			if sub := get[string](alias, "sub"); sub != "" && hasIssuer(issuers, get[string](alias, "iss")) {
				return sub, "" // it is exact, while somebody else may have had the address
			}
		case "opaque":
			id = cmp.Or(id, get[string](alias, "id"))
		case "email":
			email = cmp.Or(email, get[string](alias, "email"))
		}
	}
	return id, email
}
