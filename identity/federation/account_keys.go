package federation

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/saml"
)

// An account is known by a key: an issuer, a claim and its value (ADR 72). The provider's ID stands for the first two.

// permanentAttributes are the SAML attributes that no other person ever gets: those of OASIS, eduPerson, Entra ID and AD FS.
var permanentAttributes = []string{
	"urn:oasis:names:tc:SAML:attribute:subject-id", "urn:oasis:names:tc:SAML:attribute:pairwise-id", "urn:oid:1.3.6.1.4.1.5923.1.1.1.13",
	"http://schemas.microsoft.com/identity/claims/objectidentifier", "http://schemas.microsoft.com/ws/2008/06/identity/claims/primarysid",
}

var errNotMoved = fmt.Errorf("%w: an account may be hers, and only an administrator can link it", ErrUnknown)

func subjectClaimOf(p *state.IdentityProvider) string { return cmp.Or(p.GetSubjectClaim(), "sub") }

// IDAfter returns the ID of the provider old once it has the kind, issuer and subject claim of next. Each ID is a random number plus
// a hash of these three, so setting them back gives the former ID, and with it the former accounts.
func IDAfter(old, next *state.IdentityProvider) string {
	const digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	hash := func(p *state.IdentityProvider) [sha256.Size]byte {
		return sha256.Sum256([]byte(p.GetKind() + "\x00" + p.GetIssuer() + "\x00" + subjectClaimOf(p)))
	}

	id, from, to := []byte(old.GetId()), hash(old), hash(next)
	for i := range min(len(id), sha256.Size) {
		if digit := strings.IndexByte(digits, id[i]); digit >= 0 {
			id[i] = digits[(byte(digit)-from[i]+to[i])%byte(len(digits))]
		}
	}
	return string(id)
}

// idUnder returns the ID that p would have with another subject claim.
func idUnder(p *state.IdentityProvider, claim string) string {
	return IDAfter(p, &state.IdentityProvider{Kind: p.GetKind(), Issuer: p.GetIssuer(), SubjectClaim: claim})
}

// formerKey is a key by which the person of a login may have been known before.
type formerKey struct {
	provider, subject string
	isPermanent       bool // nobody else can have got it since
}

// listFormerKeys returns the keys that the login would have under each other subject claim, the permanent ones first.
func (a *ExternalLogin) listFormerKeys() []formerKey {
	p := a.Provider
	var permanent, others []formerKey
	if a.externalID != a.Subject && subjectClaimOf(p) == "sub" { // see preferPermanentID; the NameID has opened the account so far
		permanent = append(permanent, formerKey{p.GetId(), a.Subject, true})
	}

	for _, claim := range slices.Sorted(maps.Keys(a.claims)) {
		key := formerKey{subject: textOf(a.claims[claim])}
		if claim == subjectClaimOf(p) || key.subject == "" || len(key.subject) > maxSubject {
			continue
		}
		key.provider = idUnder(p, claim)
		if key.isPermanent = a.isPermanent(claim); key.isPermanent {
			permanent = append(permanent, key)
		} else {
			others = append(others, key)
		}
	}
	return append(permanent, others...)
}

func (a *ExternalLogin) isPermanent(claim string) bool {
	if a.Provider.GetKind() == KindOIDC {
		return claim == "sub" || claim == "oid"
	}
	return claim == "sub" && a.Name == saml.NamePersistent || slices.Contains(permanentAttributes, claim)
}

// preferPermanentID identifies the person of a SAML login by a permanent attribute if her NameID is an address or a name, which a
// newcomer may get after her.
func (l *Broker) preferPermanentID(v *state.View, a *ExternalLogin) error {
	p := a.Provider
	i := slices.IndexFunc(permanentAttributes, func(name string) bool { return textOf(a.claims[name]) != "" })
	if i < 0 || subjectClaimOf(p) != "sub" || a.Name == saml.NamePersistent || !v.FollowsPeople() {
		return nil
	}
	id := textOf(a.claims[permanentAttributes[i]])
	if len(id) > maxSubject {
		return nil
	}

	accounts, err := l.AccountsOf(v, p, id)
	if err != nil {
		return err
	}
	sources, err := sourcesOf(v, p)
	joinsByNameID := slices.ContainsFunc(sources, func(s *state.ScimSource) bool { return !s.JoinsByUserName() })
	if len(accounts) > 0 || !joinsByNameID {
		a.externalID = id
	}
	return err
}

// followKey moves the account that a login's person has under a former key to her present one, unless that has an account already.
// It returns a view that shows the move, or ErrUnknown if her account may not move.
func (l *Broker) followKey(ctx context.Context, v *state.View, a *ExternalLogin) (*state.View, error) {
	isFound := func(v *state.View) (bool, error) {
		accounts, err := l.AccountsOf(v, a.Provider, a.externalID)
		return len(slices.DeleteFunc(accounts, v.IsStranded)) > 0, err // a restore can undo a move, and keep its link
	}
	if found, err := isFound(v); err != nil || found {
		return v, err
	}
	v, err := l.cfg.View(ctx, state.Linearizable) // another node may just have moved it
	if err != nil {
		return nil, err
	}
	if found, err := isFound(v); err != nil || found {
		return v, err
	}

	user, key, err := l.findUnderFormerKey(v, a)
	switch {
	case user == nil:
		return v, err
	case user.GetDisabled():
		return nil, ErrDisabled
	case !key.isPermanent || !v.FollowsPeople():
		return nil, fmt.Errorf("%w: if %s is the person with the subject %q, link them", errNotMoved, user.GetUsername(), a.externalID)
	case v.HaveLoginsEnded(user, a.Pending.GetHead()):
		return nil, errLoginState
	}

	from := state.LinkedAccountID(key.provider, key.subject)
	err = l.moveLink(ctx, v, user, a.Provider, a.externalID, func(h *state.LinkHistory) { h.MovedFrom = from }, from)
	if isOvertaken(err) {
		return nil, errLoginState
	}
	if err != nil {
		return nil, err
	}
	return l.cfg.View(ctx, state.Linearizable)
}

// findUnderFormerKey returns the account of the first of a login's former keys that has one, or nil.
func (l *Broker) findUnderFormerKey(v *state.View, a *ExternalLogin) (*state.User, formerKey, error) {
	p := a.Provider
	created, err := l.cfg.Users.FindProvisioned(v, p.GetTenant(), p.GetId(), a.externalID)
	if err != nil || v.IsStranded(created) { // it began with this key, and the provider has been set back
		return created, formerKey{created.GetStore(), created.GetStoreUser(), true}, err
	}

	for _, key := range a.listFormerKeys() {
		accounts, err := l.accountsOfKey(v, p.GetTenant(), key.provider, key.subject)
		if err != nil {
			return nil, key, err
		}
		if len(accounts) == 0 || v.IsStranded(accounts[0]) && accounts[0].GetStore() != key.provider { // or her directory is gone
			continue
		}

		user := accounts[0]
		link, err := v.Credential(p.GetTenant(), user.GetId(), state.LinkedAccountID(key.provider, key.subject))
		if link.LinkHistory().MovedFrom == state.LinkedAccountID(p.GetId(), a.externalID) {
			key.isPermanent = true // it only goes back
		}
		return user, key, err
	}
	return nil, formerKey{}, nil
}
