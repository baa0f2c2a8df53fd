package gatewayform

import (
	"encoding/hex"
	"net/netip"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
)

// APIKey converts an API key to the form sent to gateways.
func APIKey(k *state.APIKey) *match.APIKey {
	out := &match.APIKey{
		Hash: APIKeyHash(k), Tenant: k.GetTenant(), Application: k.GetApplication(), APIs: k.OnlyAPIs(), AllScopes: k.GetAllScopes(),
		Scope: strings.Join(k.GrantedScopes(), " "), Suspended: k.GetSuspended() || k.IsForNone(), Sandbox: k.GetSandbox(),
		CreatedAt: k.GetCreatedAt() / 1000, ExpiresAt: k.GetExpiresAt(), Head: k.GetHead(),
	}
	for _, text := range k.GetNetworks() {
		network, _ := netip.ParsePrefix(text) // an invalid network contains no address
		out.Networks = append(out.Networks, network)
	}
	return out
}

// APIKeyHash returns the hash by which gateways know an API key.
func APIKeyHash(k *state.APIKey) match.APIKeyHash {
	return match.APIKeyHash(hex.EncodeToString(k.GetHash()))
}
