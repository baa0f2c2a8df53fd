package federation

import (
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/validation"
)

// ImportedLink names an account at an identity provider that an imported user has signed in with.
type ImportedLink struct {
	Provider string `json:"provider"` // the provider's name in the tenant
	Subject  string `json:"subject"`
}

// ConvertLink returns the credential for identity.Factors.ImportUser, or a *validation.FieldError. It refuses an account that
// is linked to a user whose name differs from key, the normalized name of the imported user.
func (l *Broker) ConvertLink(v *state.View, tenant, key string, link ImportedLink) (*state.Credential, error) {
	const field = "imported.links"
	p := v.IdentityProvider(tenant, link.Provider)
	if p == nil || link.Subject == "" || len(link.Subject) > maxSubject {
		return nil, validation.Errorf(field, "each link needs the name of an identity provider of this tenant, and a subject of 1 to %d bytes", maxSubject)
	}

	owner, err := l.linkedUser(v, p, link.Subject)
	if err != nil {
		return nil, err
	}
	if owner != nil && owner.GetKey() != key {
		return nil, validation.Errorf(field, "that account is connected to another account here; remove it there first")
	}
	return newLink(p, link.Subject)
}
