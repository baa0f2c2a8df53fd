package gatewayapi

import (
	"encoding/base64"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// registryKinds lists the event kinds for changes to key managers and APIs.
const registryKinds = wire.KindManager + "," + wire.KindAPI

// isRegistryKind reports whether events of this kind describe a change to a key manager (a token issuer) or
// to an API, API key, subscriber or subscription.
func isRegistryKind(kind string) bool {
	switch kind {
	case wire.KindManager, wire.KindAPI, wire.KindAPIKeyHash, wire.KindSubscriber, wire.KindSubscription:
		return true
	}
	return false
}

// canSeeEvent reports whether the caller may receive e. Every gateway may see events without a tenant and
// revocations for a global key manager.
func (w *caller) canSeeEvent(e *state.Event) bool {
	return e.GetTenant() == "" || w.servesTenant(e.GetTenant()) || outside.Namespace{Tenant: e.GetTenant(), Issuer: e.GetIssuer()}.IsGlobal()
}

// keyManager is one item of GET /gateway/v1/key-managers.
type keyManager struct {
	wire.Manager
	Issuer        string   `json:"issuer"`
	FormerIssuers []string `json:"former_issuers"` // for a built-in key manager, whose keys are in GET /gateway/v1/jwks
}

// handleKeyManagers handles GET /gateway/v1/key-managers. It lists each tenant's built-in key manager, then
// the external key managers.
func (a *api) handleKeyManagers(c *fasthttp.RequestCtx, v *state.View, gw *caller) error {
	items, others := []keyManager{}, []keyManager{}
	for _, t := range v.Tenants() {
		if !gw.servesTenant(t.GetId()) && t.GetId() != state.GlobalTenant {
			continue
		}
		for _, m := range v.KeyManagers(t.GetId()) {
			visible := gw.servesTenant(t.GetId()) || m.GetGlobal()
			if m.GetTenant() != t.GetId() || m.GetName() == match.Resident || !visible {
				continue
			}
			keys := v.KeyManagerKeys(m.GetTenant(), m.GetName())
			others = append(others, keyManager{gatewayform.Manager(m, keys, a.Claims), m.GetIssuer(), []string{}})
		}

		if !gw.servesTenant(t.GetId()) {
			continue
		}
		own := gatewayform.ResidentManager(v, t)
		items = append(items, keyManager{own, own.Issuers[0], own.Issuers[1:]})
	}
	return writeList(c, v, append(items, others...), "")
}

// maxAPIs is the page size of the API list.
const maxAPIs = 1000

// handleAPIs handles GET /gateway/v1/apis, a paginated list of APIs. Gateways that follow the event log do
// not need it.
func (a *api) handleAPIs(c *fasthttp.RequestCtx, v *state.View, gw *caller) error {
	values, err := httpapi.ParseQuery(c)
	if err != nil {
		return err
	}
	cursor := values.Get("cursor")
	raw, err := base64.RawURLEncoding.Strict().DecodeString(cursor)
	tenant, after, ok := strings.Cut(string(raw), "\x00")
	if cursor != "" && (err != nil || !ok) {
		return badRequest("cursor", "it is not a next_cursor of this list; begin again without it")
	}

	ids := make([]string, 0, 8)
	for _, t := range v.Tenants() {
		if gw.servesTenant(t.GetId()) && t.GetId() >= tenant {
			ids = append(ids, t.GetId())
		}
	}
	slices.Sort(ids)

	items := []wire.API{}
	for _, id := range ids {
		if id != tenant {
			after = ""
		}
		rows, err := v.ListAPIs(id, after, maxAPIs-len(items))
		if err != nil {
			return err
		}
		for _, row := range rows {
			published, err := gatewayform.CompleteAPI(row, v)
			if err != nil {
				return err
			}
			items = append(items, published)
		}
		if len(items) == maxAPIs {
			return writeList(c, v, items, encodeCursor(id, items[maxAPIs-1].Name))
		}
	}
	return writeList(c, v, items, "")
}

// encodeCursor returns the cursor for the page after the given API. It is not encrypted, because a forged
// cursor grants no access.
func encodeCursor(tenant, name string) string {
	return base64.RawURLEncoding.EncodeToString([]byte(tenant + "\x00" + name))
}

// allRegistryKinds lists every event kind that a gateway can ask for.
const allRegistryKinds = registryKinds + "," + wire.KindAPIKeyHash + "," + wire.SubscriptionKinds

// selectRegistryKinds returns the additional event kinds that a gateway gets, or "". list holds the
// comma-separated kinds that the gateway asks for. Only a gateway that asks for the hashes of API keys gets them.
func selectRegistryKinds(list string) string {
	switch {
	case list == allRegistryKinds: // the usual poll
		return allRegistryKinds
	case !wantsRegistry(list):
		return ""
	}
	kinds := registryKinds
	for _, kind := range []string{wire.KindAPIKeyHash, wire.KindSubscriber, wire.KindSubscription} {
		if slices.Contains(strings.Split(list, ","), kind) {
			kinds += "," + kind
		}
	}
	return kinds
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
