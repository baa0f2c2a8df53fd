package gatewayform

import (
	"encoding/json"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tokens"
)

// Issuer is one entry in the response of GET /gateway/v1/jwks.
type Issuer struct {
	Tenant        string          `json:"tenant"`
	Issuer        string          `json:"issuer"`
	FormerIssuers []string        `json:"former_issuers"` // includes the issuers of the tenant's hosts, which use the same keys
	JWKS          json.RawMessage `json:"jwks"`
	// DefaultAudience is the tenant's audience for tokens whose client names none; empty: the issuer.
	DefaultAudience string `json:"default_audience,omitempty"`
	OutageBound     int64  `json:"outage_bound,omitempty"` // seconds
	WSO2            bool   `json:"wso2_compatibility,omitempty"`
	Disabled        bool   `json:"disabled,omitempty"` // the built-in key manager is, so its tokens are refused
	// See wire.Issuer.
	FormerKeys      json.RawMessage `json:"former_keys,omitempty"`
	FormerKeysUntil int64           `json:"former_keys_until,omitempty"`
}

// TenantIssuer returns a tenant's issuer and public keys for gateways. It returns nil if the tenant is
// disabled or has no keys yet, because gateways reject an empty key set.
func TenantIssuer(v *state.View, t *state.Tenant, signing *tokens.SigningKeys) (*Issuer, error) {
	if t.GetDisabled() || len(v.SigningKeys(t.GetId())) == 0 {
		return nil, nil
	}
	set, err := signing.JWKS(v, t.GetId())
	if err != nil {
		return nil, err
	}

	cluster := v.Cluster()
	audience, bound := t.GetSettings().GetDefaultAudience(), t.GetSettings().GetOutageBound()
	own := v.KeyManager(t.GetId(), state.ResidentKeyManager)
	name, others := tokens.IssuerOf(cluster, t.GetId()), tokens.OtherIssuers(cluster, t)
	former, until := t.GetSettings().GetFormerKeys(), t.GetSettings().GetFormerKeysUntil()
	compatible := t.GetSettings().GetWso2Compatibility()
	return &Issuer{t.GetId(), name, others, set, audience, bound, compatible, own.GetDisabled(), former, until}, nil
}
