package outbound

import (
	"net/netip"
	"slices"
)

// isAllowed reports whether an address is public or allowed by the operator. An IPv6 address cannot bypass
// the check by embedding an IPv4 address.
func (c *Client) isAllowed(address netip.Addr) bool {
	if address.Zone() != "" {
		return false
	}
	address = address.Unmap()
	switch {
	case !address.IsValid() || address.IsUnspecified():
		return false
	case address.IsLinkLocalUnicast() || address.IsMulticast():
		return false
	case c.cfg.Loopback && address.IsLoopback():
		return true
	case slices.ContainsFunc(c.cfg.Allow, func(p netip.Prefix) bool { return p.Contains(address) }):
		return true
	}
	if address.Is6() && !globalIPv6().Contains(address) {
		return false
	}
	return !slices.ContainsFunc(reservedNetworks(), func(p netip.Prefix) bool { return p.Contains(address) })
}

// globalIPv6 returns the IPv6 global unicast range (IANA). It excludes loopback, private addresses and NAT64
// prefixes.
func globalIPv6() netip.Prefix { return netip.MustParsePrefix("2000::/3") }

// reservedNetworks returns the non-public networks (IANA special-purpose registries), plus 6to4 and Teredo,
// which embed IPv4 addresses.
func reservedNetworks() []netip.Prefix {
	var out []netip.Prefix
	for _, s := range [...]string{
		"0.0.0.0/8", "10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16", "172.16.0.0/12", "192.0.0.0/24", "192.0.2.0/24",
		"192.31.196.0/24", "192.52.193.0/24", "192.88.99.0/24", "192.168.0.0/16", "192.175.48.0/24", "198.18.0.0/15", "198.51.100.0/24",
		"203.0.113.0/24", "224.0.0.0/4", "240.0.0.0/4", "2001::/23", "2001:db8::/32", "2002::/16", "2620:4f:8000::/48", "3fff::/20",
	} {
		out = append(out, netip.MustParsePrefix(s))
	}
	return out
}
