package tokens

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// A tenant's issuer is the cluster's issuer plus /t/{tenant}, except for the default tenant. A WSO2-style
// /oauth2/token suffix stays at the end. Each custom host of a tenant is an additional issuer (RFC 8414
// §3.3). All issuers of a tenant share one set of keys.

// IssuerOf returns a tenant's issuer identifier: the cluster's issuer, plus /t/{tenant} for all but the
// default tenant.
func IssuerOf(cluster *state.Cluster, tenant string) string {
	return state.IssuerBelow(cluster.GetIssuer(), tenant)
}

// OtherIssuers returns the other iss values that a tenant's tokens may have, from its custom hosts and from
// former cluster issuers.
func OtherIssuers(cluster *state.Cluster, t *state.Tenant) []string { return cluster.IssuersOf(t)[1:] }

// IssuersAt returns the current and former issuer identifiers for a custom host, the current one first.
func IssuersAt(cluster *state.Cluster, host string) []string {
	names := []string{state.IssuerAt(cluster.GetIssuer(), host)}
	for _, base := range cluster.GetFormerIssuers() {
		names = append(names, state.IssuerAt(base, host))
	}
	return names
}

// TenantHostOf returns the tenant and issuer for a Host header, or nil if it is not a registered custom host.
// It ignores the port and a trailing dot. The issuer is built only from registered values. It does not retain
// host.
func TenantHostOf(v *state.View, host []byte) *state.TenantHost {
	if colon := bytes.LastIndexByte(host, ':'); colon >= 0 {
		host = host[:colon]
	}
	host = bytes.TrimSuffix(host, []byte("."))
	var buf [256]byte
	name := buf[:0]
	for _, b := range host {
		if len(name) == cap(buf[:]) {
			return nil
		}
		if b >= 'A' && b <= 'Z' {
			b |= 0x20
		}
		name = append(name, b)
	}
	tenant := v.TenantByHost(name)
	if tenant == "" {
		return nil
	}
	cluster := v.Cluster()
	return &state.TenantHost{Tenant: tenant, Issuer: state.IssuerAt(cluster.GetIssuer(), string(name))}
}

// LoginIssuer returns the issuer of the current request, to be stored with a login. It returns "" if the tenant
// has only one.
func LoginIssuer(v *state.View, tenant string) string {
	if t := v.Tenant(tenant); len(t.GetHosts()) == 0 {
		return ""
	}
	cluster := v.Cluster()
	return cmp.Or(v.HostIssuer(tenant), IssuerOf(cluster, tenant))
}

// AtLoginIssuer returns a view whose tokens have the issuer that LoginIssuer once gave, because a client compares
// iss with the one at which its login began (OpenID Connect Core §3.1.3.7, §12.2). It returns v if that issuer is
// no longer the tenant's.
func AtLoginIssuer(v *state.View, tenant, issuer string) *state.View {
	if owner, ok := TenantOf(v, issuer); !ok || owner != tenant {
		return v
	}
	return v.ForHost(&state.TenantHost{Tenant: tenant, Issuer: issuer})
}

// TenantOf returns the tenant whose current or former issuer identifier exactly equals issuer.
func TenantOf(v *state.View, issuer string) (string, bool) {
	cluster := v.Cluster()
	if cluster == nil {
		return "", false
	}
	if tenant, ok := tenantBelow(cluster.GetIssuer(), issuer); ok {
		return tenant, true
	}
	for _, base := range cluster.GetFormerIssuers() {
		if tenant, ok := tenantBelow(base, issuer); ok {
			return tenant, true
		}
	}
	host := hostOfIssuer(issuer)
	tenant := v.TenantByHost([]byte(host))
	if tenant == "" {
		return "", false
	}
	return tenant, slices.Contains(IssuersAt(cluster, host), issuer)
}

func hostOfIssuer(issuer string) string {
	_, rest, _ := strings.Cut(issuer, "://")
	host, _, _ := strings.Cut(rest, ":")
	return host
}

// WasOwnIssuer reports whether issuer is no tenant's now, but may have been at issuedAt, in Unix seconds. The cluster
// remembers that for as long as an assertion can live.
func WasOwnIssuer(v *state.View, issuer string, issuedAt int64) bool {
	stopped := func(marker string) bool {
		_, found := v.IsRevoked(state.GlobalTenant, "", state.MarkerKind, marker, 0, issuedAt)
		return found
	}

	if tenant, ok := TenantOf(v, issuer); ok {
		return !v.HasTenant(tenant) && stopped(state.StopTenantMarker(tenant))
	}

	cluster := v.Cluster()
	host := hostOfIssuer(issuer)
	return stopped(state.StopHostMarker(host)) && slices.Contains(IssuersAt(cluster, host), issuer)
}

func tenantBelow(base, issuer string) (string, bool) {
	const below = "/t/"
	if root, token := strings.CutSuffix(base, oauth.TokenIssuer); token {
		inner, hasSuffix := strings.CutSuffix(issuer, oauth.TokenIssuer)
		if !hasSuffix {
			return "", false
		}
		base, issuer = root, inner
	}
	if base == "" || len(issuer) < len(base) || issuer[:len(base)] != base {
		return "", false
	}
	rest := issuer[len(base):]
	if rest == "" {
		return DefaultTenant, true
	}
	if len(rest) <= len(below) || rest[:len(below)] != below || rest[len(below):] == DefaultTenant {
		return "", false
	}
	return rest[len(below):], true
}
