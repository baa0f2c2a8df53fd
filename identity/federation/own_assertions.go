package federation

import (
	"crypto"
	"encoding/binary"
	"errors"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/oauth"
)

// assertionLabel is the label of the value in the ID of an issued assertion. The NameID and the SessionIndex may be
// hashes, so only the ID leads back to the session. It is sealed, or applications could match their users by it.
const assertionLabel = "session of a SAML assertion"

// OwnAssertion is a verified assertion that the tenant has issued to one of its applications.
type OwnAssertion struct {
	*saml.Assertion
	Application string   // entity ID
	Roles       []string // of which the application requires one
	Session     *state.Session
	User        *state.User
	Head        uint64 // the latest event number when it was issued
}

var errSessionGone = oauth.InvalidGrant.With("the login that the assertion stands for has ended; sign the user in again")

func (l *Broker) newAssertionID(v *state.View, s *state.Session) (string, error) {
	sealed, err := l.cfg.Seal(v, assertionLabel, append(binary.AppendUvarint(nil, v.Head()), describeLogin(s)...))
	return "_" + sealed, err
}

// describeLogin returns the session's ID, followed by where and how its user has signed in.
func describeLogin(s *state.Session) string {
	return strings.Join(append([]string{s.GetId(), s.GetIdentityProvider(), s.GetProviderLogin()}, s.GetAmr()...), " ")
}

// OpenOwnAssertion verifies a message with the tenant's SAML keys, and finds the session that it was issued in. It
// returns invalid_grant if the session is gone, or if the application would no longer get this assertion. The caller
// must check the times and the audience, and that the user and the session are active. v should be linearizable.
func (l *Broker) OpenOwnAssertion(v *state.View, tenant string, m *saml.Message) (*OwnAssertion, error) {
	opened, err := m.Open(l.cfg.Keys.recentSigningKeys(v, tenant))
	if errors.Is(err, saml.ErrSignature) {
		return nil, oauth.InvalidGrant.With("it is not signed by a current SAML key of this tenant; sign the user in again")
	}
	if err != nil {
		return nil, oauth.InvalidGrant.Withf("%s", err)
	}

	a := &OwnAssertion{Assertion: opened.Assertion}
	plain, err := l.cfg.Open(v, assertionLabel, strings.TrimPrefix(a.ID, "_"))
	if err != nil {
		return nil, err
	}
	head, size := binary.Uvarint(plain)
	if size <= 0 || len(a.Audiences) != 1 || len(a.Audiences[0]) != 1 {
		return nil, errSessionGone
	}
	a.Head = head
	a.Application = a.Audiences[0][0]

	login := string(plain[size:])
	id, _, _ := strings.Cut(login, " ")
	if a.Session, err = v.Session(tenant, id); a.Session != nil {
		a.User, err = v.User(tenant, a.Session.GetUser())
	}
	if err != nil {
		return nil, err
	}
	if a.User == nil {
		return nil, errSessionGone
	}

	if err := identity.DropLostFactor(v, a.User, a.Session); err != nil {
		return nil, err
	}
	if login != describeLogin(a.Session) || a.Login.At != authInstant(a.Session) { // or it would pass for the newer login
		return nil, errSessionGone
	}
	return a, checkStillAdmitted(v, tenant, a)
}

// checkStillAdmitted checks that the assertion's application has been enabled ever since, and still admits the user.
// It sets a.Roles.
func checkStillAdmitted(v *state.View, tenant string, a *OwnAssertion) error {
	p := v.ServiceProvider(tenant, a.Application)
	_, wasEnded := v.IsRevoked(tenant, "", state.MarkerKind, state.ServiceProviderMarker(a.Application), a.Head, 0)
	switch {
	case p == nil || p.GetDisabled() || wasEnded:
		return oauth.InvalidGrant.With("the service provider that it was issued to was disabled, deleted or limited to fewer roles; ask the tenant's administrator")
	case !v.AdmitsByRole(tenant, a.User, p.GetRoles()):
		return oauth.InvalidGrant.With("the user may no longer use the application that it was issued to; ask the tenant's administrator")
	}
	a.Roles = p.GetRoles()
	return nil
}

// recentSigningKeys returns the public keys that may have signed an assertion that is still valid.
func (k *Keys) recentSigningKeys(v *state.View, tenant string) []crypto.PublicKey {
	var certificates [][]byte
	for _, key := range k.List(v, tenant) {
		if key.State == Next {
			continue
		}
		if key.SignsFrom+(assertionLife+providerClockSkew)*1000 < v.Clock() { // what its predecessors signed has expired
			certificates = nil
		}
		certificates = append(certificates, key.Certificate)
	}
	return saml.PublicKeys(certificates)
}
