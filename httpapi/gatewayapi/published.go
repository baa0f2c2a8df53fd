package gatewayapi

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/tokens"
)

// issuer is one entry in the response of GET /gateway/v1/jwks.
type issuer struct {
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

// handleJWKS handles GET /gateway/v1/jwks. It returns the issuer and public keys of each tenant that the
// gateway serves.
func (a *api) handleJWKS(c *fasthttp.RequestCtx, v *state.View, gw *caller) error {
	cluster := v.Cluster()
	answer := struct {
		Cluster string   `json:"cluster"`
		Epoch   uint64   `json:"epoch"`
		Head    uint64   `json:"head"`
		Covers  string   `json:"covers"`
		Issuers []issuer `json:"issuers"`
	}{Cluster: cluster.GetId(), Epoch: v.Epoch(), Head: v.Head()}
	answer.Covers = cmp.Or(strings.Join(gw.tenants, " "), wire.AllTenants)
	var err error
	if answer.Issuers, err = a.listIssuers(v, gw); err != nil {
		return err
	}
	return httpapi.WriteJSON(c, fasthttp.StatusOK, answer)
}

func (a *api) listIssuers(v *state.View, gw *caller) ([]issuer, error) {
	all := []issuer{}
	for _, t := range v.Tenants() {
		if !gw.servesTenant(t.GetId()) {
			continue
		}
		iss, err := a.tenantIssuer(v, t)
		if err != nil {
			return nil, err
		}
		if iss != nil {
			all = append(all, *iss)
		}
	}
	return all, nil
}

// tenantIssuer returns a tenant's issuer and public keys for gateways. It returns nil if the tenant is
// disabled or has no keys yet, because gateways reject an empty key set.
func (a *api) tenantIssuer(v *state.View, t *state.Tenant) (*issuer, error) {
	if t.GetDisabled() || len(v.SigningKeys(t.GetId())) == 0 {
		return nil, nil
	}
	set, err := a.Signing.JWKS(v, t.GetId())
	if err != nil {
		return nil, err
	}

	cluster := v.Cluster()
	audience, bound := t.GetSettings().GetDefaultAudience(), t.GetSettings().GetOutageBound()
	own := v.KeyManager(t.GetId(), state.ResidentKeyManager)
	name, others := tokens.IssuerOf(cluster, t.GetId()), tokens.OtherIssuers(cluster, t)
	former, until := t.GetSettings().GetFormerKeys(), t.GetSettings().GetFormerKeysUntil()
	compatible := t.GetSettings().GetWso2Compatibility()
	return &issuer{t.GetId(), name, others, set, audience, bound, compatible, own.GetDisabled(), former, until}, nil
}

// fillKeys adds the tenant's issuer and public keys to a signing key event, so that gateways need not reload
// all tenants. It adds nothing if this node's state does not include the event yet.
func (a *api) fillKeys(e *state.Event, item *wire.Event) error {
	v, err := a.View(context.Background(), state.Stale)
	if err != nil || e.GetTenant() == "" || v.Head() < e.GetSeq() {
		return err
	}
	t := v.Tenant(e.GetTenant())
	var iss *issuer
	if t != nil {
		if iss, err = a.tenantIssuer(v, t); err != nil {
			return err
		}
	}
	if data, fits := wire.EncodeData(iss); fits {
		item.Data = data
	}
	return nil
}

// handleMembers handles GET /gateway/v1/members, which lists the nodes that a gateway may poll.
func (a *api) handleMembers(c *fasthttp.RequestCtx, v *state.View, _ *caller) error {
	type node struct {
		ID         string `json:"id"`
		APIAddr    string `json:"api_addr"`
		GossipAddr string `json:"gossip_addr"` // address of the gateways' gossip pool, or ""
		Voter      bool   `json:"voter"`
		Region     string `json:"region,omitempty"`
	}
	cluster := v.Cluster()
	answer := struct {
		Cluster string `json:"cluster"`
		Region  string `json:"region,omitempty"` // of this node
		Items   []node `json:"items"`
	}{cluster.GetId(), a.Region, []node{}}
	for _, n := range v.Nodes() {
		if !n.GetRemoved() {
			answer.Items = append(answer.Items, node{n.GetId(), n.GetApiAddr(), n.GetGatewayGossipAddr(), !n.GetNonVoter(), n.GetRegion()})
		}
	}
	return httpapi.WriteJSON(c, fasthttp.StatusOK, answer)
}

// writeList sends a page of items with v's latest event number and restore counter (epoch). next is the
// cursor of the next page.
func writeList[T any](c *fasthttp.RequestCtx, v *state.View, items []T, next string) error {
	return httpapi.WriteJSON(c, fasthttp.StatusOK, struct {
		Epoch uint64 `json:"epoch"`
		Head  uint64 `json:"head"`
		Items []T    `json:"items"`
		Next  string `json:"next_cursor,omitempty"`
	}{v.Epoch(), v.Head(), items, next})
}
