package keymanagers

import (
	"context"
	"errors"
	"fmt"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

var errRevoked = errors.New("it was revoked; get a new token from its issuer")

// CheckToken returns an error if a JWT of one of the tenant's external key managers is revoked or could outlive a revocation,
// or if that key manager is disabled. It reads the claims as a gateway does, and lets the tokens of other issuers pass. now is in
// Unix seconds.
func (r *Registry) CheckToken(v *state.View, tenant string, claims *verify.Claims, now int64) error {
	m := v.KeyManagerOf(tenant, claims.Issuer)
	if m == nil {
		return nil
	}
	if m.GetDisabled() { // although a trusted issuer with its iss may be enabled
		return fmt.Errorf("its issuer is the key manager %s, which is disabled", m.GetName())
	}

	read := r.ReadTargets(m, claims)
	// The introspection response may name the client, and an ID token or a workload's JWT needs none.
	if (read.Scope != "" || read.Kind() == verify.AccessToken) && read.ClientID == "" && !m.GetIntrospect() {
		return verify.ErrNoClientClaim
	}

	suspended := false
	verify.ForEachTarget(&read, func(kind, target string) bool {
		suspended = suspended || kind == verify.KindClient && v.IsSuspendedAt(tenant, m.GetId(), target)
		return !suspended
	})
	if _, found := FindRevocation(v, tenant, m, &read); found || suspended {
		return errRevoked
	}
	return LifetimeOf(m).Check(&read, now)
}

// FindActive introspects a token at the external key manager m, and returns its claims. It returns nil if the token is not active,
// or is revoked in the tenant by a name that the answer gives.
func (r *Registry) FindActive(
	ctx context.Context, v *state.View, tenant string, m *state.KeyManager, token string,
) (*verify.Claims, error) {
	claims, active, err := r.IntrospectToken(ctx, v, m, token)
	if IsRefusal(err) {
		return nil, nil
	}
	if !active {
		return nil, err
	}
	if _, found := FindRevocation(v, tenant, m, claims); found {
		return nil, nil
	}
	return claims, nil
}

// LifetimeOf returns the limits of an external key manager's tokens.
func LifetimeOf(m *state.KeyManager) verify.Lifetime {
	return verify.Lifetime{Max: m.TokenLifetime(), Fixed: m.GetFixedTokenLifetime()}
}

// Revocation is the event that covers a token.
type Revocation struct {
	Kind, Target string
	Seq          uint64
}

// FindRevocation returns a revocation that covers, in the tenant, a token of the external key manager m. m's claim
// mapping must have read the claims.
func FindRevocation(v *state.View, tenant string, m *state.KeyManager, claims *verify.Claims) (r Revocation, found bool) {
	scopes := outside.Namespaces(tenant, m.GetId(), m.GetGlobal())
	verify.ForEachTarget(claims, func(kind, target string) bool {
		for _, scope := range scopes {
			if seq, hit := v.IsRevoked(scope.Tenant, scope.Issuer, kind, target, 0, claims.DateFor(kind)); hit {
				r, found = Revocation{kind, target, seq}, true
				break
			}
		}
		return !found
	})
	return r, found
}

// ReadTargets applies the claim mappings of the key manager m to one of its JWTs, as a gateway does. The JWT may also be an ID
// token, whose audience names its client.
func (r *Registry) ReadTargets(m *state.KeyManager, claims *verify.Claims) verify.Claims {
	published := gatewayform.Manager(m, nil, r.VendorReading)
	read := *claims
	if _, err := published.BuildRules().Claims.Apply(&read); err != nil { // with a malformed claim, only the token's names count
		read.Scope = ""
	}
	if read.ClientID == "" && read.Scope == "" && claims.Kind() != verify.AccessToken { // OpenID Connect Core §2
		for _, client := range read.Audience {
			read.AddName(verify.KindClient, client)
		}
		if len(read.Audience) == 1 && claims.Kind() == verify.IDToken {
			read.ClientID = read.Audience[0]
		}
	}
	return read
}
