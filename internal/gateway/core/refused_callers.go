package core

import (
	"context"

	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/verify"
)

// findRefusedCaller returns whose token or API key was refused, or the zero value unless that is authentic.
func (g *Gateway) findRefusedCaller(refusal *Refusal, e *entry, r *Request, tenant string) match.Caller {
	keys := g.view.Load().keys
	switch {
	case refusal.ClientID == "":
	case r.usesAPIKey():
		if k := keys.apiKeys.find(refusal.ClientID); k != nil && k.Tenant == tenant {
			return k.Caller()
		}
	case e != nil:
		if m := e.claims.verifier.manager; !m.Own || m.Tenant == tenant {
			return e.caller
		}
	default:
		if m := keys.table.Manager(tenant, refusal.KeyManager); m != nil && m.Tenant == refusal.Tenant {
			return keys.table.FindCaller(tenant, m, match.Token{ClientID: refusal.ClientID}, func() bool { return false })
		}
	}
	return match.Caller{}
}

// findLateCaller returns the entry of a valid token at an API that has ended, so that the usage shows who still calls. It may be nil.
func (g *Gateway) findLateCaller(ctx context.Context, u *resolvedRequest, v *view) *entry {
	if checkTokenPresent(&u.Request) != nil {
		return nil
	}
	e, _, refusal := g.resolveToken(ctx, u, v)
	if refusal != nil {
		return nil
	}
	return e
}

// findUnwelcomeCaller returns the entry of a valid JWT at an API that is disabled or does not accept its key manager m, so that the
// usage shows whose call was refused. It introspects and caches nothing, and returns nil if it cannot tell.
func (g *Gateway) findUnwelcomeCaller(
	ctx context.Context, id digest, u *resolvedRequest, v *view, t *verify.Token, m *match.Manager,
) *entry {
	from := v.keys.verifiers[m]
	if from == nil || from.introspectJWTs || v.keys.table.Manager(u.tenant, m.Name) != m || m.Disabled || m.Exchanged {
		return nil
	}

	_, reason := from.verifySignature(t)
	if from.mayLackKey(reason, t.Claims.KeyID) { // a gateway gets another server's keys with its first token
		g.refreshFor(ctx, from, t.Claims.KeyID)
		v = g.view.Load()
		if from = v.keys.verifiers[v.keys.table.Manager(u.tenant, m.Name)]; from == nil || from.manager.ID != m.ID {
			return nil
		}
		_, reason = from.verifySignature(t)
	}
	if reason != "" {
		return nil
	}

	subject, err := from.check(t, u.now.Unix(), g.skew)
	if err != nil {
		return nil
	}
	e := g.newEntry(id, u, t.Claims, from)
	e.identity.Subject = subject
	e.setCaller(v.keys.findCaller(e))
	return e
}
