package gatewayapi

import (
	"encoding/json"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/tokens"
)

// A follower cannot tell whom a former server's token stands for. So a node rewrites the token as one of ours, which the follower then
// checks like any other (ADR 77). Nothing is signed, so the answer is no token.

// formerKeyID returns the kid of a tenant's rewritten tokens. The feed lists it without a key. It changes with the settings, which thus
// ends what followers have accepted.
func formerKeyID(keys []byte, until int64) string {
	return "former." + outside.Hashed(strconv.FormatInt(until, 10)+string(keys))
}

type formerAnswer struct {
	Header map[string]string          `json:"header,omitempty"`
	Claims map[string]json.RawMessage `json:"claims,omitempty"`
}

// handleFormerToken handles POST /gateway/v1/feed/former.
func (a *api) handleFormerToken(c *fasthttp.RequestCtx, v *state.View, who *caller) error {
	form, err := httpapi.ParseForm(c)
	if err != nil {
		return err
	}
	if form.Get("token") == "" {
		return badRequest("token", "send the former server's token")
	}

	var answer formerAnswer
	if a.Introspector != nil {
		claims, tenant, err := a.Introspector.RewriteFormer(v, &tokens.Caller{Tenants: who.tenants}, form.Get("token"))
		if err != nil {
			return err
		}
		if settings := v.Tenant(tenant).GetSettings(); claims != nil {
			kid := formerKeyID(settings.GetFormerKeys(), settings.GetFormerKeysUntil())
			answer = formerAnswer{map[string]string{"typ": oauth.TypAccessToken, "kid": kid}, claims}
		}
	}
	c.Response.Header.Set("Cache-Control", "no-store")
	return httpapi.WriteJSON(c, fasthttp.StatusOK, answer)
}
