package federation

import (
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/validation"
)

// ImportedLink names an account at an identity provider that an imported user has signed in with.
type ImportedLink struct {
	Provider string `json:"provider"` // the provider's name in the tenant
	Subject  string `json:"subject"`
	// Roles are those of the user's roles that the provider has given her at the other server.
	Roles []string `json:"roles,omitempty"`
}

// ConvertLink returns the credential for identity.Factors.ImportUser, or a *validation.FieldError. It refuses an account that
// belongs to a user whose name differs from key, the normalized name of the imported user.
func (l *Broker) ConvertLink(v *state.View, tenant, key, email string, link ImportedLink) (*state.Credential, error) {
	const field = "imported.links"
	p := v.IdentityProvider(tenant, link.Provider)
	if p == nil || link.Subject == "" || len(link.Subject) > maxSubject {
		return nil, validation.Errorf(field, "each link needs the name of an identity provider of this tenant, and a subject of 1 to %d bytes", maxSubject)
	}

	other, err := l.findOtherAccount(v, p, &identity.ExternalUser{ID: link.Subject}, key)
	if err != nil {
		return nil, err
	}
	if other != nil {
		return nil, validation.Errorf(field, "that account is connected to another account here, %s; delete or unlink that first",
			other.GetUsername())
	}

	waiting, err := l.FindWaiting(v, p, key, email)
	if err != nil {
		return nil, err
	}
	if waiting != nil && waiting.GetKey() != key {
		return nil, validation.Errorf(field, "the account %s %s", waiting.GetUsername(), WaitingAdvice)
	}
	return newLink(p, link.Subject, state.LinkHistory{ByAdministrator: true, ImportedRoles: link.Roles})
}
