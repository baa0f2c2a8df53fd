package gatewayapi

import (
	"math"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/gateway/wire"
)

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
