package state

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
)

// IssuersOf returns the iss values that a tenant's tokens may have: its own issuer, and then those of its hosts and of the
// cluster's former issuers.
func (c *Cluster) IssuersOf(t *Tenant) []string {
	names := []string{IssuerBelow(c.GetIssuer(), t.GetId())}
	for _, host := range t.GetHosts() {
		names = append(names, IssuerAt(c.GetIssuer(), host))
	}
	for _, base := range c.GetFormerIssuers() {
		names = append(names, IssuerBelow(base, t.GetId()))
		for _, host := range t.GetHosts() {
			if name := IssuerAt(base, host); !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// IssuerBelow returns a tenant's issuer in a cluster with the issuer base.
func IssuerBelow(base, tenant string) string {
	if tenant == GlobalTenant {
		return base
	}
	root, token := strings.CutSuffix(base, oauth.TokenIssuer)
	if token {
		return root + "/t/" + tenant + oauth.TokenIssuer
	}
	return base + "/t/" + tenant
}

// IssuerAt returns the issuer for a custom host, with the scheme and port of base.
func IssuerAt(base, host string) string {
	scheme, rest, _ := strings.Cut(base, "://")
	authority, _, _ := strings.Cut(rest, "/")
	port := ""
	if colon := strings.LastIndexByte(authority, ':'); colon > strings.LastIndexByte(authority, ']') {
		port = authority[colon:]
	}
	return scheme + "://" + host + port
}
