package gatewayapi

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/gateway/wire"
)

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

// fillAPIKey adds the hash and the current rules of an API key to item. It adds nothing if the key is gone.
func fillAPIKey(l *state.Log, item *wire.Event) error {
	row, err := l.APIKey(item.Tenant, item.Target)
	if row == nil || err != nil {
		return err
	}
	if data, ok := wire.EncodeData(applications.PublishedAPIKey(row)); ok {
		item.Data = data
	}
	return nil
}

// handleUsage handles POST /gateway/v1/usage. It skips the keys that are gone or not the gateway's business.
func (a *api) handleUsage(c *fasthttp.RequestCtx, v *state.View, gw *caller) error {
	var usage wire.Usage
	if err := httpapi.DecodeJSON(c, &usage); err != nil {
		return err
	}

	const maxNames, maxAgeMS = 256, math.MaxInt64 / int64(time.Millisecond)
	isInvalid := func(u wire.KeyUse) bool {
		return u.AgeMS < 0 || u.AgeMS > maxAgeMS || len(u.Tenant)+len(u.ID) > maxNames
	}
	if len(usage.APIKeys) > wire.MaxKeyUses || slices.ContainsFunc(usage.APIKeys, isInvalid) {
		return badRequest("api_keys", "send at most 250 keys, each with its tenant, its id and an age_ms that is not negative")
	}

	for _, use := range usage.APIKeys {
		key, err := v.APIKey(use.Tenant, use.ID)
		if err != nil {
			return err
		}
		if key != nil && gw.servesTenant(use.Tenant) && a.KeyUsed != nil {
			a.KeyUsed(key, time.Duration(use.AgeMS)*time.Millisecond)
		}
	}
	c.SetStatusCode(fasthttp.StatusNoContent)
	return nil
}
