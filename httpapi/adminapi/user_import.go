package adminapi

import (
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/tenants/authz"
)

// maxImportedLinks limits the external accounts of one imported user.
const maxImportedLinks = 10

// newUser is the body of a request that creates a user.
type newUser struct {
	identity.Profile
	Imported *importedUser `json:"imported"`
}

// importedUser holds what a user brings from another server, besides the profile and the password hash.
type importedUser struct {
	ID         string                    `json:"id"`
	TOTPSecret string                    `json:"totp_secret"`
	Links      []federation.ImportedLink `json:"links"`
}

// storeNewUser creates the user that in describes.
func (a *api) storeNewUser(r *request, in *newUser) (*state.User, error) {
	from := in.Imported
	if from == nil {
		return a.Users.Create(r.ctx, r.tenant, &in.Profile)
	}
	// Whoever chooses the ID chooses whom applications see. Check all rights before the first of several writes.
	if err := authz.CheckEffectsIn(r.ctx, r.tenant, authz.Factors|authz.Passwords|authz.Roles|authz.Accounts); err != nil {
		return nil, err
	}
	if len(from.Links) > maxImportedLinks || len(from.Links) > 0 && !isTrue(in.Enabled, true) {
		return nil, invalidField("imported.links", "at most %d links, and none for a disabled user", maxImportedLinks)
	}
	key, err := identity.FoldName(in.Username)
	if err != nil {
		return nil, err
	}
	providers := make([]*state.IdentityProvider, len(from.Links))
	for i, link := range from.Links {
		if providers[i], err = a.Federation.CheckImportedLink(r.view, r.tenant, key, link); err != nil {
			return nil, err
		}
	}
	user, err := a.Factors.ImportUser(r.ctx, r.view, r.tenant, &in.Profile, from.ID, from.TOTPSecret)
	for i := 0; err == nil && i < len(providers); i++ {
		err = a.Federation.ImportLink(command.WithoutKey(r.ctx), user, providers[i], from.Links[i].Subject)
	}
	return user, err
}
