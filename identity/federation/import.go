package federation

import (
	"context"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/validation"
)

// ImportedLink names an account at an identity provider that an imported user has signed in with.
type ImportedLink struct {
	Provider string `json:"provider"` // the provider's name in the tenant
	Subject  string `json:"subject"`
}

// CheckImportedLink returns the link's provider, or a *validation.FieldError. It refuses an account that is linked to a user
// whose name differs from key, the normalized name of the imported user.
func (l *Broker) CheckImportedLink(v *state.View, tenant, key string, link ImportedLink) (*state.IdentityProvider, error) {
	const field = "imported.links"
	p, ok := v.IdentityProvider(tenant, link.Provider)
	if !ok || link.Subject == "" || len(link.Subject) > maxSubject {
		return nil, validation.Errorf(field, "each link needs the name of an identity provider of this tenant, and a subject of 1 to %d bytes", maxSubject)
	}
	owner, err := l.linkedUser(v, p, link.Subject)
	if err == nil && owner != nil && owner.GetKey() != key {
		err = validation.Errorf(field, "that account is connected to another account here; remove it there first")
	}
	return p, err
}

// ImportLink lets the user sign in with the account that has the subject at the provider p. A repeated call
// changes nothing.
func (l *Broker) ImportLink(ctx context.Context, user *state.User, p *state.IdentityProvider, subject string) error {
	return l.storeLink(ctx, user, &ExternalLogin{Provider: p, externalID: subject}, "")
}
