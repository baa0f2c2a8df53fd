package core

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"hash/maphash"
	"net/url"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// WSO2Issuer is the iss of the backend's JWT in WSO2's form.
const WSO2Issuer = "wso2.org/products/am"

const (
	wso2Dialect     = "http://wso2.org/claims/"
	wso2NoTier      = "Unlimited"
	wso2SuperTenant = "-1234" // the ID of carbon.super

	namesLifetime = 60        // seconds
	maxNames      = 256 << 10 // bytes of a node's answer
)

// namedCaller says whose names a gateway needs. user and holder may be "".
type namedCaller struct{ tenant, user, holder string }

// keptNames is a node's answer, with the Unix seconds in which it is used without asking again.
type keptNames struct {
	namedCaller
	names       *wire.Names
	from, until int64
}

// noNames is for a caller who has neither a user of ours nor an application.
var noNames = new(wire.Names)

// findNames returns the names of a caller's user and application. They come from a node, because in a token its client could
// read them, and an API key has no claims. While no node answers, the last answer stays in use.
func (g *Gateway) findNames(ctx context.Context, tenant string, who *Identity) (*wire.Names, error) {
	caller := namedCaller{tenant: tenant, holder: who.holder}
	if who.Principal == string(verify.PrincipalUser) {
		caller.user = who.Subject
	}
	if caller.user == "" && caller.holder == "" {
		return noNames, nil
	}

	slot, now := &g.backend.names[maphash.Comparable(g.backend.seed, caller)%backendSlots], g.cfg.Clock.Now().Unix()
	kept := slot.Load()
	if kept != nil && kept.namedCaller == caller {
		fresh := kept.from <= now && now < kept.until
		if fresh || !slot.CompareAndSwap(kept, &keptNames{caller, kept.names, now, now + namesLifetime}) { // one request asks for all
			return kept.names, nil
		}
	}

	names, err := g.queryNames(ctx, caller)
	switch {
	case err == nil:
		slot.Store(&keptNames{caller, names, now, now + namesLifetime})
		return names, nil
	case kept != nil && kept.namedCaller == caller:
		return kept.names, nil
	}

	refusal := newRefusal(Unreachable).withClient(tenant, who.ClientID)
	refusal.Message = "no node is reachable to name the caller to the API's server; try again soon"
	return nil, refusal
}

// queryNames asks up to three nodes, until one answers.
func (g *Gateway) queryNames(ctx context.Context, c namedCaller) (*wire.Names, error) {
	form := url.Values{"tenant": {c.tenant}, "user": {c.user}, "holder": {c.holder}}
	for _, node := range g.introspectionNodes() {
		names, err := g.queryNamesAt(ctx, node, form)
		if err == nil {
			return names, nil
		}
		g.cfg.Logger.Warn("the names for a backend's JWT could not be read", "node", node, "error", err)
	}
	return nil, errors.New("no node answers")
}

func (g *Gateway) queryNamesAt(ctx context.Context, node string, form url.Values) (*wire.Names, error) {
	body, err := g.client.postForm(ctx, node+wire.NamesPath, form, maxNames)
	if err != nil {
		return nil, err
	}
	names := new(wire.Names)
	if err := json.Unmarshal(body, names); err != nil {
		return nil, err
	}
	return names, nil
}

// describeForWSO2 returns the claims of WSO2 API Manager's backend JWT, without their dialect. What is unknown is "". The names and
// values follow its APIMgtGatewayJWTGeneratorImpl.
func (c *call) describeForWSO2() map[string]any {
	domain := oauth.WSO2Domain(c.tenant)
	owner := ""
	if c.names.Owner != "" {
		owner = c.names.Owner + "@" + domain
	}
	claims := map[string]any{
		"apiname": c.api.Name, "apicontext": c.api.Context, "version": c.api.Version, "keytype": c.keyType, "tier": cmp.Or(c.plan, wso2NoTier),
		"applicationid": c.application, "applicationUUId": c.application, "applicationname": c.names.Application,
		"applicationtier": wso2NoTier, "applicationAttributes": "", "subscriber": owner,
		"usertype": "APPLICATION", "enduser": owner, "enduserTenantId": "",
	}
	if domain == oauth.WSO2Tenant {
		claims["subscriber"], claims["enduserTenantId"] = c.names.Owner, wso2SuperTenant
	}
	if len(c.names.Attributes) > 0 {
		claims["applicationAttributes"] = c.names.Attributes
	}
	if c.principal == string(verify.PrincipalUser) || c.forUser {
		claims["usertype"], claims["enduser"] = "APPLICATION_USER", cmp.Or(c.names.User, c.subject)+"@"+domain
	}
	return claims
}
