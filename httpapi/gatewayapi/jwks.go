package gatewayapi

import (
	"cmp"
	"context"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// handleJWKS handles GET /gateway/v1/jwks. It returns the issuer and public keys of each tenant that the
// gateway serves.
func (a *api) handleJWKS(c *fasthttp.RequestCtx, v *state.View, gw *caller) error {
	cluster := v.Cluster()
	answer := struct {
		Cluster string               `json:"cluster"`
		Epoch   uint64               `json:"epoch"`
		Head    uint64               `json:"head"`
		Covers  string               `json:"covers"`
		Issuers []gatewayform.Issuer `json:"issuers"`
	}{Cluster: cluster.GetId(), Epoch: v.Epoch(), Head: v.Head()}
	answer.Covers = cmp.Or(strings.Join(gw.tenants, " "), wire.AllTenants)
	var err error
	if answer.Issuers, err = a.listIssuers(v, gw); err != nil {
		return err
	}
	return httpapi.WriteJSON(c, fasthttp.StatusOK, answer)
}

func (a *api) listIssuers(v *state.View, gw *caller) ([]gatewayform.Issuer, error) {
	all := []gatewayform.Issuer{}
	for _, t := range v.Tenants() {
		if !gw.servesTenant(t.GetId()) {
			continue
		}
		iss, err := gatewayform.TenantIssuer(v, t, a.Signing)
		if err != nil {
			return nil, err
		}
		if iss != nil {
			all = append(all, *iss)
		}
	}
	return all, nil
}

// fillKeys adds the tenant's issuer and public keys to a signing key event, so that gateways need not reload
// all tenants. It adds nothing if this node's state does not include the event yet.
func (a *api) fillKeys(e *state.Event, item *wire.Event) error {
	v, err := a.View(context.Background(), state.Stale)
	if err != nil || e.GetTenant() == "" || v.Head() < e.GetSeq() {
		return err
	}
	t := v.Tenant(e.GetTenant())
	var iss *gatewayform.Issuer
	if t != nil {
		if iss, err = gatewayform.TenantIssuer(v, t, a.Signing); err != nil {
			return err
		}
	}
	if data, fits := wire.EncodeData(iss); fits {
		item.Data = data
	}
	return nil
}
