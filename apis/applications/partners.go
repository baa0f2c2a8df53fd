package applications

import (
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// partnerGrants lists the grant types that a partner can give a key. The others let a stranger try passwords, or prompt users.
var partnerGrants = []string{string(oauth.GrantClientCredentials), string(oauth.GrantAuthorizationCode), string(oauth.GrantRefreshToken)}

// OfferedGrants returns the grant types that the developer can choose at a key manager. It is empty if that names none.
func (d *Developer) OfferedGrants(m *state.KeyManager) []string {
	switch {
	case !d.Partner:
		return m.GetGrantTypes()
	case len(m.GetGrantTypes()) == 0:
		return partnerGrants
	}
	return intersect(m.GetGrantTypes(), partnerGrants)
}
