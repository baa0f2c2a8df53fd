package identity

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Resets manages the single-use password reset links that administrators create. A user has at most one link,
// valid for an hour. The user record holds a keyed hash of the link's token, so one write both sets the
// password and invalidates the link. Resets also creates and checks the links in mails: see mail_links.go.
type Resets struct {
	Users *Users
	// Hashes returns the keyed hashes of a generated secret, newest key first.
	Hashes func(v *state.View, secret []byte) ([][32]byte, error)
	// Seal and Open protect values that leave the cluster and return.
	Seal func(v *state.View, label string, plain []byte) (string, error)
	Open state.OpenFunc
}

// ResetLifetime is the lifetime of a password reset link in seconds.
const ResetLifetime = 3600

// errReset is the single error for a used, expired or unknown reset link.
var errReset = oauth.InvalidGrant.With("this link was already used, has expired or is invalid; ask for another one").ShownAs("refusal.link_ended")

// hashToken hashes a password reset secret together with its tenant and user. It returns one keyed hash for
// each version of the hash key.
func (s *Resets) hashToken(v *state.View, tenant, user, secret string) ([][32]byte, error) {
	return s.Hashes(v, []byte("password reset\x00"+tenant+"\x00"+user+"\x00"+secret))
}

// ResetToken is a new password reset token.
type ResetToken struct {
	Token string
	Until int64 // expiry in Unix seconds
}

// New creates a reset token for a user and ends her earlier links. The token has the form
// ID.RANDOM.STAMP, and the stored hash covers all three parts.
// Errors: command.NotFound, command.Disabled, or a *validation.FieldError for a user who can have no password.
func (s *Resets) New(ctx context.Context, v *state.View, tenant, id string) (ResetToken, error) {
	user, err := s.Users.getUser(v, tenant, id)
	if err != nil {
		return ResetToken{}, err
	}
	if user.GetDisabled() {
		return ResetToken{}, command.Disabled
	}
	if user.HasIdentitySource() {
		return ResetToken{}, errDirectoryManaged("password")
	}
	var raw [32]byte
	rand.Read(raw[:]) // never fails: crypto/rand ends the process instead
	secret := base64.RawURLEncoding.EncodeToString(raw[:]) + "." + computeStamp(v, user)
	hashes, err := s.hashToken(v, tenant, id, secret)
	if err != nil {
		return ResetToken{}, err
	}
	until := s.nowSeconds(v) + ResetLifetime
	row := proto.CloneOf(user)
	endLinks(row)
	row.ResetHash = hashes[0][:]
	row.ResetUntil = until
	_, err = s.Users.put(ctx, row, user.GetGeneration(), false)
	return ResetToken{id + "." + secret, until}, err
}

// computeStamp returns the revocation stamp that every link carries. The stamp changes when all logins of the
// user or of the tenant end, and after a restore or a reset of the cluster time. The two cutoffs count
// separately, because their maximum can hide a change of the smaller one.
func computeStamp(v *state.View, user *state.User) string {
	tenant := v.Tenant(user.GetTenant())
	cluster := v.Cluster()
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %d %d", user.GetSessionsAfter(), tenant.GetSessionsAfter(), cluster.GetRestoredAt()))
	return base64.RawURLEncoding.EncodeToString(sum[:9])
}

// RevokeLink revokes the user's password reset link, if any, and the links in all mails to the user.
func (s *Resets) RevokeLink(ctx context.Context, v *state.View, tenant, id string) error {
	user, err := s.Users.getUser(v, tenant, id)
	if err != nil {
		return err
	}
	row := proto.CloneOf(user)
	endLinks(row)
	_, err = s.Users.put(ctx, row, user.GetGeneration(), false)
	return err
}

func (s *Resets) nowSeconds(v *state.View) int64 {
	return max(s.Users.cfg.Now().Unix(), v.Clock()/1000)
}

// UserForToken verifies a reset token and returns its user. v should be linearizable. Every rejection is
// invalid_grant with the same text.
func (s *Resets) UserForToken(v *state.View, tenant, token string) (*state.User, error) {
	if strings.HasPrefix(token, mailLinkPrefix) {
		return s.userForMailLink(v, tenant, token)
	}

	id, secret, ok := strings.Cut(token, ".")
	if !ok || len(token) > 256 {
		return nil, errReset
	}
	user, err := v.User(tenant, id)
	if err != nil {
		return nil, err
	}
	if user == nil {
		return nil, errReset
	}

	hashes, err := s.hashToken(v, tenant, id, secret)
	if err != nil {
		return nil, err
	}
	matches := 0
	for i := range hashes {
		matches |= subtle.ConstantTimeCompare(hashes[i][:], user.GetResetHash())
	}

	// A restore brings back a link that was used since its backup.
	old := v.PredatesRestore((user.GetResetUntil() - ResetLifetime) * 1000)
	_, stamp, _ := strings.Cut(secret, ".")
	revoked := stamp != computeStamp(v, user)
	ended := old || revoked || user.GetResetUntil() <= s.nowSeconds(v)
	if matches != 1 || ended || user.GetDisabled() {
		return nil, errReset
	}
	return user, nil
}

// ResetPassword sets a new password for the user that a reset token belongs to. The same write consumes the
// token and ends all earlier logins, so only one concurrent call succeeds. It returns invalid_grant for an
// invalid token, a *validation.FieldError naming the broken password rule, or seal.ErrBusy if hashing is overloaded.
func (s *Resets) ResetPassword(ctx context.Context, v *state.View, tenant, token, password string) (*state.User, error) {
	for range maxRaces {
		user, err := s.UserForToken(v, tenant, token)
		if err != nil {
			return nil, err
		}
		changed, err := s.Users.ChangePassword(ctx, v, user, password)
		if !errors.Is(err, command.Stale) {
			return changed, err
		}
		// The user changed concurrently, perhaps through another use of the link.
		if v, err = s.Users.cfg.View(ctx, state.Linearizable); err != nil {
			return nil, err
		}
	}
	return nil, errReset
}

// resetLabel is the encryption label for the token that a password reset page carries in its URL.
const resetLabel = "password reset page"

// resetPage is the encrypted data in a password reset page's URL. It ties the token to one browser.
type resetPage struct {
	Tenant  string `json:"t"`
	Token   string `json:"k"`
	Browser string `json:"b"`
}

// SealToken wraps a reset token in a value that works in only one browser. The reset page's URL contains this
// value instead of the token.
func (s *Resets) SealToken(v *state.View, tenant, token, browser string) (string, error) {
	plain, err := json.Marshal(resetPage{tenant, token, browser})
	if err != nil {
		return "", err
	}
	return s.Seal(v, resetLabel, plain)
}

// OpenToken decrypts a value from SealToken and returns the password reset token in it. It returns "" if the
// value is invalid or was created for another tenant or browser.
func (s *Resets) OpenToken(v *state.View, tenant, value, browser string) (string, error) {
	plain, err := s.Open(v, resetLabel, value)
	if err != nil {
		return "", err
	}

	var p resetPage
	if json.Unmarshal(plain, &p) != nil || p.Tenant != tenant || p.Browser != browser {
		return "", nil // a page that is not ours holds no token
	}
	return p.Token, nil
}
