package identity

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// LinkKind says what a link in a mail is for.
type LinkKind string

// The kinds of links in mails.
const (
	LinkPasswordReset LinkKind = "password_reset" // sets a new password
	LinkInvitation    LinkKind = "invitation"     // sets the first password, and verifies the address
	LinkVerification  LinkKind = "verification"   // verifies an address for a user who is signed in
)

// lifetime returns how long a link of this kind is valid, in seconds.
func (k LinkKind) lifetime() int64 {
	switch k {
	case LinkInvitation:
		return 3 * 86_400
	case LinkVerification:
		return 86_400
	}
	return ResetLifetime
}

const (
	mailLinkPrefix = "m." // no user has the ID "m", so an administrator's reset token never starts like this
	mailLinkLabel  = "mail link\x00"
	maxMailLink    = 1024 // bytes
)

// mailLink is the sealed content of a link in a mail. The server stores nothing for it, so a stranger who asks
// for a link cannot change the account or end an earlier link (ADR 29).
type mailLink struct {
	Kind    LinkKind `json:"k"`
	User    string   `json:"u"`
	Address string   `json:"a,omitempty"` // the address to verify
	Issued  int64    `json:"t"`           // Unix milliseconds
	State   []byte   `json:"s"`           // linkState at that time
}

// linkState returns a hash of the facts that a link depends on. Using a link changes one of them, so each link
// works once. A new password, a new address and the end of all logins change them too. The time of creation
// tells a deleted user from a new import with the same ID.
func linkState(v *state.View, user *state.User, kind LinkKind) []byte {
	var ofTenant uint64
	if tenant := v.Tenant(user.GetTenant()); kind == LinkPasswordReset {
		ofTenant = tenant.GetLinkVersion()
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %q %q %t %d %s %d", ofTenant,
		user.GetPassword(), user.GetEmail(), user.GetEmailVerified(), user.GetLinkVersion(), computeStamp(v, user), user.GetCreatedAt()))
	return sum[:16]
}

// endLinks changes row so that all earlier links of the user stop working. The version never goes back, so a
// link stays invalid when an old address returns.
func endLinks(row *state.User) {
	row.ResetHash = nil
	row.ResetUntil = 0
	row.LinkVersion++
}

// EndLinks makes all earlier links of the user invalid, and returns the changed user. It returns
// command.Stale if the user has changed meanwhile.
func (s *Resets) EndLinks(ctx context.Context, v *state.View, user *state.User) (*state.User, error) {
	row := proto.CloneOf(user)
	endLinks(row)
	changed, err := s.Users.put(ctx, row, user.GetGeneration(), false)
	if err != nil {
		return changed, err
	}
	if changed.GetLinkVersion() != row.GetLinkVersion() {
		return nil, command.Stale // a link for this record could go to an address that the caller has not seen
	}
	return changed, nil
}

// NewMailLink creates the token of a link for a mail to address. It writes nothing. The caller decides whether
// the user may get such a link, and must send it only to address.
func (s *Resets) NewMailLink(v *state.View, user *state.User, kind LinkKind, address string) (ResetToken, error) {
	link := mailLink{Kind: kind, User: user.GetId(), Issued: s.Users.clusterNow(v).UnixMilli(), State: linkState(v, user, kind)}
	if kind == LinkVerification {
		link.Address = address
	}
	plain, err := json.Marshal(link)
	if err != nil {
		return ResetToken{}, err
	}
	sealed, err := s.Seal(v, mailLinkLabel+user.GetTenant(), plain)
	return ResetToken{Token: mailLinkPrefix + sealed, Until: link.Issued/1000 + kind.lifetime()}, err
}

// openMailLink verifies the token of a link and returns its content and its user. Every rejection is errReset.
func (s *Resets) openMailLink(v *state.View, tenant, token string) (*mailLink, *state.User, error) {
	sealed, ok := strings.CutPrefix(token, mailLinkPrefix)
	if !ok || len(token) > maxMailLink {
		return nil, nil, errReset.Because("the link is malformed")
	}
	plain, err := s.Open(v, mailLinkLabel+tenant, sealed)
	if err != nil {
		return nil, nil, err
	}
	link := &mailLink{}
	if json.Unmarshal(plain, link) != nil {
		return nil, nil, errReset.Because("this tenant did not issue the link")
	}

	user, err := v.User(tenant, link.User)
	if err != nil {
		return nil, nil, err
	}
	if user == nil {
		return nil, nil, errReset.Because("the user was deleted")
	}

	expired := link.Issued/1000+link.Kind.lifetime() <= s.nowSeconds(v)
	// A restore brings back the state from before a link was used.
	if expired || v.PredatesRestore(link.Issued) {
		return nil, nil, errReset.Because("the link has expired")
	}
	if user.GetDisabled() || user.GetStore() != "" || string(link.State) != string(linkState(v, user, link.Kind)) {
		return nil, nil, errReset.Because("the link was used, or the account has changed since")
	}
	return link, user, nil
}

// userForMailLink returns the user whose password a link may set. The address is verified in the result,
// because the link was sent there, unless another user signs in with it.
func (s *Resets) userForMailLink(v *state.View, tenant, token string) (*state.User, error) {
	link, user, err := s.openMailLink(v, tenant, token)
	if err != nil {
		return nil, err
	}
	if link.Kind != LinkPasswordReset && link.Kind != LinkInvitation {
		return nil, errReset.Because("the link has another purpose")
	}
	if user.HasIdentitySource() {
		return nil, errReset.Because("the user signs in at an identity provider")
	}
	isTaken, err := isAddressTaken(v, user, user.GetEmail())
	user = proto.CloneOf(user)
	user.EmailVerified = user.GetEmailVerified() || !isTaken
	return user, err
}

var errOtherAccount = oauth.InvalidGrant.With("this link belongs to another account; sign out, and open the link again").ShownAs("refusal.other_account")

// errAddressTaken reaches only somebody who can read the address's mail.
var errAddressTaken = oauth.AccessDenied.With("another account has verified this address; use another, or change that account's first").
	ShownAs("refusal.address_taken").WithStatus(http.StatusConflict)

// isAddressTaken reports whether another user than this one has the verified address. If two had it, neither could sign in with it.
func isAddressTaken(v *state.View, user *state.User, address string) (bool, error) {
	owners, err := UsersByAddress(v, user.GetTenant(), address, 2)
	return slices.ContainsFunc(owners, func(owner *state.User) bool { return owner.GetId() != user.GetId() }), err
}

// AddressForLink returns the address that a verification link proves for the signed-in user.
//
// The link alone is not enough. Otherwise an attacker could enter a victim's address, and the victim's click
// would verify it for the attacker's account. An address that another user has verified gives access_denied, and
// every other rejection is invalid_grant.
func (s *Resets) AddressForLink(v *state.View, signedIn *state.User, token string) (string, error) {
	link, user, err := s.openMailLink(v, signedIn.GetTenant(), token)
	switch {
	case err != nil:
		return "", err
	case link.Kind != LinkVerification:
		return "", errReset.Because("the link has another purpose")
	case user.GetId() != signedIn.GetId():
		return "", errOtherAccount
	}

	isTaken, err := isAddressTaken(v, user, link.Address)
	if isTaken {
		return "", errAddressTaken
	}
	return link.Address, err
}

// VerifyAddress makes the address of a verification link the verified address of the signed-in user. The same
// write ends all of the user's links. It returns invalid_grant for an invalid link, and command.Stale if the
// user has changed meanwhile.
func (s *Resets) VerifyAddress(ctx context.Context, v *state.View, signedIn *state.User, token string) error {
	address, err := s.AddressForLink(v, signedIn, token)
	if err != nil {
		return err
	}
	row := proto.CloneOf(signedIn)
	row.Email = address
	row.EmailVerified = true
	endLinks(row)
	_, err = s.Users.put(ctx, row, signedIn.GetGeneration(), false)
	return err
}
