package tokens

import (
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/verify"
)

// ClientRevokedSince reports whether the client, its application or its tenant was revoked after a given
// moment, such as when an authorization code was issued. head is the latest event number at that moment, and
// issuedAt is its Unix time. It does not check user sessions, and it does not read from disk.
func ClientRevokedSince(v *state.View, client *state.Client, head uint64, issuedAt int64) bool {
	return IsRevoked(v, client.GetTenant(), &verify.Claims{
		ClientID: client.GetId(), Application: client.GetApplication(), Head: head, IssuedAt: issuedAt,
	})
}
