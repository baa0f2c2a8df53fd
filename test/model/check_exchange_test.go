package model

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// exchangedByProber returns the token that the prober would get for c. The prober has no subscription, so only those of the
// token's first client count.
func exchangedByProber(c *credential) *credential {
	return &credential{client: &client{name: "prober", tenant: c.tenant}, root: cmp.Or(c.root, c.client)}
}

// apisInAudience returns the APIs whose audience an access token has.
func (w *world) apisInAudience(t *tenant, token string) []*api {
	audiences := apitest.ToJSON(w.sites[t].as("prober").Send("POST", "/oauth2/introspect", form("token", token)).JSON["aud"])
	return where(w.apisOf(t), func(a *api) bool { return a.audience != "" && strings.Contains(audiences, `"`+a.audience+`"`) })
}

// losesReadInExchange reports whether a token keeps an audience at which no subscription gives the scope read.
func (w *world) losesReadInExchange(c *credential) bool {
	exchanged := exchangedByProber(c)
	return c.kind == accessToken && slices.ContainsFunc(w.apisInAudience(c.tenant, c.text), func(a *api) bool {
		return a.admits(exchanged) && !w.givesReadFor(a, exchanged)
	})
}

// checkExchangedAudiences checks that an exchange has passed on exactly those audiences of c at which an API admits the new token.
func (w *world) checkExchangedAudiences(c *credential, token string) {
	if c.kind != accessToken {
		return
	}

	exchanged := exchangedByProber(c)
	before, after := w.apisInAudience(c.tenant, c.text), w.apisInAudience(c.tenant, token)
	for _, a := range w.apisOf(c.tenant) {
		admits := func(version *api) bool { return a.sharesAudienceWith(version) && version.admits(exchanged) }
		if want := slices.ContainsFunc(before, admits); slices.Contains(after, a) != want {
			w.fail(fmt.Sprintf("an exchange of %s gives the audience of %s: %t, want %t", c.name, a.name, !want, want), "%s", token)
		}
	}
}
