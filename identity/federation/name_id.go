package federation

import (
	"cmp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/oauth"
)

// nameUnspecified2 is not in the standard, but many applications send it for saml.NameUnspecified.
const nameUnspecified2 = "urn:oasis:names:tc:SAML:2.0:nameid-format:unspecified"

// requestedNameFormat returns the NameID format that the SAML request r asks for, or "" if any format will
// do. offered is false if the format is unsupported or not allowed for application p, or if r asks for the
// NameID of another application (SAML core §3.4.1.1).
func requestedNameFormat(p *samlApplication, r *saml.Request) (format string, offered bool) {
	if r.NameQualifier != "" && r.NameQualifier != p.GetEntityId() { // the name that another application knows
		return "", false
	}
	switch r.NameFormat {
	case "", saml.NameUnspecified, nameUnspecified2:
		return "", true
	case saml.NamePersistent, saml.NameTransient:
		return r.NameFormat, true
	case saml.NameEmail: // the address could be another user's name, or reveal what an opaque name hides
		return r.NameFormat, p.GetNameFormat() == "" || p.GetNameFormat() == saml.NameEmail
	}
	return "", false
}

// metadataNameFormat picks a SAML NameID format from a service provider's metadata (role). It prefers
// persistent, then email (if the user's address is verified), then transient; the default is persistent. It
// applies when neither the name_format setting nor the request names a format.
func metadataNameFormat(role *saml.Role, user *state.User) string {
	lists := func(format string) bool { return slices.Contains(role.NameFormats, format) }
	switch {
	case lists(saml.NamePersistent) || lists(saml.NameUnspecified):
	case lists(saml.NameEmail) && identity.VerifiedEmail(user) != "":
		return saml.NameEmail
	case lists(saml.NameTransient):
		return saml.NameTransient
	}
	return saml.NamePersistent
}

// nameFor returns the user's NameID for an application. Persistent NameIDs differ per application, so
// applications cannot correlate users. Transient NameIDs also differ per session (SAML core §8.3.8).
func nameFor(p *samlApplication, asked string, s *state.Session, user *state.User) (saml.Name, error) {
	switch format := cmp.Or(asked, p.GetNameFormat(), metadataNameFormat(p.role, user)); format {
	case saml.NameEmail:
		address := identity.VerifiedEmail(user)
		if address == "" {
			return saml.Name{}, oauth.AccessDenied.With("the application knows its users by their e-mail address, and your account has none that is verified; ask the administrator").ShownAs("refusal.saml_address")
		}
		return saml.Name{Value: address, Format: format}, nil
	case saml.NameUnspecified:
		return saml.Name{Value: user.GetUsername(), Format: format}, nil
	case saml.NameTransient:
		return saml.Name{Value: pairwiseID("transient", s.GetId(), p.GetEntityId()), Format: format}, nil
	}
	return saml.Name{Value: pairwiseID("subject", user.GetId(), p.GetEntityId()), Format: saml.NamePersistent}, nil
}

// MatchesUser reports whether the signed-in user is the Subject of the request (SAML core §3.4.1.4). Every
// user matches a request without a Subject.
func (w *SSORequest) MatchesUser(s *state.Session, user *state.User) bool {
	if w.Subject == "" || w.Subject == pairwiseID("subject", user.GetId(), w.Provider) ||
		w.Subject == pairwiseID("transient", s.GetId(), w.Provider) {
		return true
	}
	return strings.EqualFold(w.Subject, user.GetUsername()) || strings.EqualFold(w.Subject, identity.VerifiedEmail(user))
}
