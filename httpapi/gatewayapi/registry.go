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
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/tokens"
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

// fillRegistryEvent adds the current definition of the key manager or API to item, so that a gateway needs no
// further request. A definition that is too large is sent as disabled.
func (a *api) fillRegistryEvent(v *state.View, l *state.Log, e *state.Event, item *wire.Event) error {
	item.Data = []byte("null")
	if e.GetKind() == wire.KindAPIKeyHash {
		return fillAPIKey(l, item)
	}
	if e.GetKind() == wire.KindSubscriber {
		return fillSubscriber(l, item)
	}
	if e.GetKind() == wire.KindSubscription {
		row, err := l.Subscription(item.Tenant, item.Target)
		if row != nil {
			item.Data, _ = wire.EncodeData(keymanagers.PublishedSubscription(row))
		}
		return err
	}
	if e.GetKind() == wire.KindAPI {
		row, err := l.API(e.GetTenant(), e.GetTarget())
		if row == nil || err != nil {
			return err
		}
		published, err := keymanagers.PublishedAPIWithPlans(v, row, l.Plan)
		item.Data, _ = wire.EncodeAPI(published)
		return err
	}

	tenant := e.GetTenant()
	if tenant == "" { // a global key manager
		tenant = state.GlobalTenant
	}
	row, keys, err := l.KeyManager(tenant, e.GetTarget())
	if row == nil || err != nil || row.GetGlobal() != (e.GetTenant() == "") {
		return err
	}

	out := keymanagers.PublishedManager(row, keys, a.Claims)
	var ok bool
	if item.Data, ok = wire.EncodeData(out); !ok {
		out.JWKS = nil
		out.Enabled = false
		item.Data, _ = wire.EncodeData(out)
	}
	return nil
}

// fillSubscriber adds the current form of a subscriber to item. It adds nothing if the subscriber is gone.
func fillSubscriber(l *state.Log, item *wire.Event) error {
	row, err := l.Subscriber(item.Tenant, item.Target)
	if row == nil || err != nil {
		return err
	}
	s := tokens.PublishedSubscriber(row)
	var fits bool
	if item.Data, fits = wire.EncodeData(s); !fits { // its tokens then count for no scope
		s.Limited = true
		s.Scopes = nil
		s.Withheld = nil
		item.Data, _ = wire.EncodeData(s)
	}
	return nil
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
	cluster := v.Cluster()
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
			others = append(others, keyManager{keymanagers.PublishedManager(m, keys, a.Claims), m.GetIssuer(), []string{}})
		}

		if !gw.servesTenant(t.GetId()) {
			continue
		}
		row := v.KeyManager(t.GetId(), match.Resident)
		issuer, former := tokens.IssuerOf(cluster, t.GetId()), tokens.OtherIssuers(cluster, t)
		items = append(items, keyManager{wire.Manager{
			Tenant: t.GetId(), Name: match.Resident, Type: match.Resident, Enabled: !t.GetDisabled() && !row.GetDisabled(),
			Issuers: append([]string{issuer}, former...), SelfValidateJWT: true, TokenType: "direct",
		}, issuer, former})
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
			published, err := keymanagers.PublishedAPIWithPlans(v, row, v.Plan)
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
