package identity

import (
	"context"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// SessionsConfig configures the management of login sessions. Only Ended is optional.
type SessionsConfig struct {
	Propose command.Propose
	View    state.ViewFunc
	Now     func() time.Time
	// Seal and Open protect values that leave the cluster and return.
	Seal func(v *state.View, label string, plain []byte) (string, error)
	Open state.OpenFunc
	// Hashes returns the keyed hashes of a generated secret, newest key first.
	Hashes func(v *state.View, secret []byte) ([][32]byte, error)

	// Ended, if set, is called with each ended session and the clients that took part in it.
	Ended func(v *state.View, s *state.Session, clients []string)
}

// Sessions manages users' login sessions. Creating a session takes one write. A visit writes nothing,
// because its time is kept in the encrypted cookie.
type Sessions struct{ cfg SessionsConfig }

// NewSessions returns a Sessions, or an error if cfg lacks a required field.
func NewSessions(cfg SessionsConfig) (*Sessions, error) {
	if cfg.Propose == nil || cfg.View == nil || cfg.Now == nil || cfg.Seal == nil || cfg.Open == nil || cfg.Hashes == nil {
		return nil, errors.New("identity: SessionsConfig needs Propose, View, Now, Seal, Open and Hashes")
	}
	return &Sessions{cfg}, nil
}

// Authentication describes how and when a user authenticated.
type Authentication struct {
	AMR     []string // RFC 8176
	ACR     string
	Factors []byte // see MarkOf
	// Earlier means that the user authenticated at AuthTime (Unix seconds, 0 if unknown), not just now.
	Earlier            bool
	AuthTime           int64
	Ends               int64  // Unix seconds: a new session must not last longer; 0: no limit
	UserAgent, Address string // shown in the user's session list
	Issuer             string // the tenant's issuer at which the user signed in, if it has several
	Remember           bool   // the user wants to stay signed in after she has closed the browser
	// For an external login: the provider's ID, its subject and session ID, and the subject's name format.
	Provider, ProviderSubject, ProviderSession, ProviderName string
	ProviderLogin                                            string // ID of the state.ProviderLogin

	BySAML  bool                // ProviderSubject is from a SAML assertion
	Pending *state.PendingLogin // of a login at a provider
}

// authTime returns when the user authenticated, never later than now.
func (a *Authentication) authTime(now int64) int64 {
	if a.Earlier {
		return min(a.AuthTime, now)
	}
	return now
}

// NoNameID is the name format of a SAML login whose assertion has no NameID. Its subject is the value of subject_claim. The
// provider's logout may call her anything, so such a login is also known by NameOfIndex.
const NoNameID = "no NameID"

// NameOfIndex returns the name that stands for a SessionIndex. No NameID equals it, as XML cannot hold its first character.
func NameOfIndex(index string) string { return "\x00" + index }

// recordProvider copies the external provider's details to the session. A local authentication leaves them
// unchanged.
func (a *Authentication) recordProvider(row *state.Session) {
	if a.Provider != "" {
		if a.BySAML { // the logouts of an OpenID provider find a session by its ProviderLogin
			row.AddSAMLLogin(&state.SAMLLogin{
				Provider: a.Provider, Subject: a.ProviderSubject, Session: a.ProviderSession, IssuedAt: a.Pending.GetIssuedAt(),
			})
		}
		if a.ProviderName == NoNameID && a.ProviderSession != "" {
			row.AddSAMLLogin(&state.SAMLLogin{Provider: a.Provider, Subject: NameOfIndex(a.ProviderSession), Session: a.ProviderSession})
		}
		row.IdentityProvider = a.Provider
		row.ProviderSubject = a.ProviderSubject
		row.ProviderSession = a.ProviderSession
		row.ProviderName = a.ProviderName
		row.ProviderLogin = a.ProviderLogin
	}
}

// cookieLabel is the encryption label that distinguishes session cookies from other encrypted values.
const cookieLabel = "session cookie"

// cookie is the content of a session cookie. It is valid only if Secret matches the stored session.
type cookie struct {
	Tenant string `json:"t"`
	ID     string `json:"i"`
	Secret []byte `json:"s"`
	Used   int64  `json:"u"` // seconds

	Remember bool `json:"r,omitempty"` // see Authentication
}

// lastUse returns the time of the browser's last visit, or of a later refresh in its session. A refresh after the
// session has gone idle does not count, or whoever finds an application open could get into all the others.
func (c *cookie) lastUse(session *state.Session, idleLimit int64) int64 {
	if session.GetRefreshedSince() > c.Used+idleLimit {
		return c.Used
	}
	return max(c.Used, session.GetRefreshedAt())
}

// BrowserSession is a browser's session and its user.
type BrowserSession struct {
	Session *state.Session
	User    *state.User
	Cookie  string // the new cookie value to set, or "" to keep the current cookie

	Remember bool // see Authentication

	// Idle is set instead of the rest if the session has not been used for too long. The browser may end it, and its user may
	// renew it with a new login.
	Idle *state.Session
	// Restored is set instead of the rest if a restore came in between. The browser may only end that session.
	Restored *state.Session
}

// Start creates a session for a user who has just authenticated, and returns it with its cookie value. It
// returns invalid_grant if the user was changed concurrently.
func (s *Sessions) Start(ctx context.Context, v *state.View, tenant string, user *state.User, a Authentication) (BrowserSession, error) {
	now := s.nowSeconds(v)
	t := v.Tenant(tenant)
	row := &state.Session{Tenant: tenant, Id: randomID(), User: user.GetId(), ExpiresAt: now + t.SessionLifetime()}
	row.LoginIssuer = a.Issuer
	if a.Ends != 0 {
		row.ExpiresAt = min(row.GetExpiresAt(), a.Ends)
	}
	return s.storeLogin(ctx, v, "start a session", row, user, a, now)
}

func (s *Sessions) nowSeconds(v *state.View) int64 { return max(s.cfg.Now().Unix(), v.Clock()/1000) }

func (s *Sessions) seal(v *state.View, c *cookie) (string, error) {
	plain, err := json.Marshal(c)
	if err != nil {
		return "", err
	}
	return s.cfg.Seal(v, cookieLabel, plain)
}

// FromCookie returns the session and user for a cookie value. Both are nil if the cookie is invalid or the
// session is no longer active. If the result's Cookie field is set, send it to the browser as the
// new cookie. v should be linearizable.
func (s *Sessions) FromCookie(v *state.View, tenant, value string) (BrowserSession, error) {
	plain, err := s.cfg.Open(v, cookieLabel, value)
	if err != nil || plain == nil {
		return BrowserSession{}, err
	}
	c, now := &cookie{}, s.nowSeconds(v)
	if json.Unmarshal(plain, c) != nil || c.Tenant != tenant {
		return BrowserSession{}, nil
	}

	row, err := v.Session(tenant, c.ID)
	if row == nil {
		return BrowserSession{}, err
	}
	if v.PredatesRestore(row.GetCreatedAt()) && now < row.GetExpiresAt() { // its clients may not know yet, and its secret may be an older one
		return BrowserSession{Restored: row}, nil
	}
	genuine, err := s.matchesSecret(v, row, c.Secret)
	if err != nil || !genuine {
		return BrowserSession{}, err
	}

	owner, err := s.findActiveOwner(v, row)
	if err != nil || owner == nil {
		return BrowserSession{}, err
	}
	t := v.Tenant(tenant)
	if used := c.lastUse(row, t.SessionIdle()); now-used > t.SessionIdle() || used < t.GetIdleBefore() {
		return BrowserSession{Idle: row}, nil
	}
	if err := DropLostFactor(v, owner, row); err != nil {
		return BrowserSession{}, err
	}

	found := BrowserSession{Session: row, User: owner, Remember: c.Remember}
	if t.IsUseDue(c.Used, now) {
		c.Used = now
		if found.Cookie, err = s.seal(v, c); err != nil {
			return BrowserSession{}, err
		}
	}
	return found, nil
}

// IsActiveByID reports whether the session with this ID has neither ended nor expired. It ignores the
// idle timeout, because only the browser's cookie holds the time of the last visit. v should be linearizable.
func (s *Sessions) IsActiveByID(v *state.View, tenant, id string) (bool, error) {
	row, err := v.Session(tenant, id)
	if row == nil {
		return false, err
	}
	owner, err := s.findActiveOwner(v, row)
	return owner != nil, err
}

// findActiveOwner returns the user of a stored session, or nil if the session is no longer valid.
func (s *Sessions) findActiveOwner(v *state.View, row *state.Session) (*state.User, error) {
	owner, err := v.User(row.GetTenant(), row.GetUser())
	if owner == nil {
		return nil, err
	}
	// A restore brings back a session that was ended since its backup.
	if owner.GetDisabled() || !s.IsActive(v, row, owner) || v.PredatesRestore(row.GetCreatedAt()) {
		return nil, nil
	}
	return owner, nil
}

func (s *Sessions) matchesSecret(v *state.View, row *state.Session, secret []byte) (bool, error) {
	hashes, err := s.cfg.Hashes(v, secret)
	found := 0
	for i := range hashes {
		found |= subtle.ConstantTimeCompare(hashes[i][:], row.GetSecret())
	}
	return found == 1, err
}

// maxEnds is the maximum number of Raft commands sent to end one session. A session with many refresh tokens
// needs several commands.
const maxEnds = 256

// EndSession ends a session and revokes the tokens that came from it, except those of grants with offline_access.
// It succeeds if the session has already ended.
func (s *Sessions) EndSession(ctx context.Context, tenant, sid string) error {
	v, err := s.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return err
	}
	session, err := v.Session(tenant, sid)
	if err != nil {
		return err
	}
	clients, err := v.ClientsOfSession(tenant, sid, "", math.MaxInt)
	if err != nil {
		return err
	}
	if err := s.proposeEnd(ctx, tenant, sid); err != nil {
		return err
	}
	if s.cfg.Ended != nil && session != nil {
		s.cfg.Ended(v, session, clients)
	}
	return nil
}

func (s *Sessions) proposeEnd(ctx context.Context, tenant, sid string) error {
	for range maxEnds {
		result, err := s.cfg.Propose(ctx, &command.EndSession{Tenant: tenant, Id: sid})
		switch {
		case err != nil:
			return fmt.Errorf("end a session: %w", err)
		case result.Reject == command.NotFound:
			return nil
		case result.Reject != command.Accepted:
			return fmt.Errorf("end a session: %w", result.Reject)
		case result.Generation != 1: // nothing is left
			return nil
		}
	}
	return fmt.Errorf("end a session: %w", command.ErrUnavailable)
}
