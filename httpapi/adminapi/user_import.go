package adminapi

import (
	"slices"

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

	// Whoever chooses the ID chooses whom applications see.
	if err := authz.CheckEffectsIn(r.ctx, r.tenant, authz.Factors|authz.Passwords|authz.Roles|authz.Accounts); err != nil {
		return nil, err
	}
	if len(from.Links) > maxImportedLinks {
		return nil, invalidField("imported.links", "at most %d links", maxImportedLinks)
	}

	key, err := identity.FoldName(in.Username)
	if err != nil {
		return nil, err
	}
	var links []*state.Credential
	for i, link := range from.Links {
		isSame := func(other federation.ImportedLink) bool {
			return other.Provider == link.Provider && other.Subject == link.Subject
		}
		if slices.ContainsFunc(from.Links[:i], isSame) {
			continue
		}
		credential, err := a.Federation.ConvertLink(r.view, r.tenant, key, in.Email, link)
		if err != nil {
			return nil, err
		}
		links = append(links, credential)
	}

	id, err := federation.ChooseImportedID(r.view, r.tenant, from.ID, from.Links)
	if err != nil {
		return nil, err
	}
	return a.Factors.ImportUser(r.ctx, r.view, r.tenant, &in.Profile, id, from.TOTPSecret, links...)
}
