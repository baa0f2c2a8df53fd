package match

import (
	"net/netip"
	"slices"
	"strings"
)

// sharedSpace is private to providers (RFC 6598), and clouds put their load balancers there.
var sharedSpace = netip.MustParsePrefix("100.64.0.0/10")

// ParseAddress parses an IP address with or without a port. It returns the zero value for other text.
func ParseAddress(text string) netip.Addr {
	text = strings.Trim(text, " \t")
	if strings.HasPrefix(text, "[") || strings.Count(text, ":") == 1 {
		withPort, _ := netip.ParseAddrPort(text)
		return withPort.Addr().Unmap()
	}
	address, _ := netip.ParseAddr(text)
	return address.Unmap()
}

// allowsAddress reports whether a caller is in the key's networks. A private address may be that of a balancer which the gateway was not
// told of, so the last one that it has reported must fit too, and so on. Whoever forges a report can only shut herself out.
func (k *APIKey) allowsAddress(address netip.Addr, reported string) bool {
	for {
		address = address.Unmap().WithZone("")
		if !slices.ContainsFunc(k.Networks, func(n netip.Prefix) bool { return n.Contains(address) }) {
			return false
		}
		isPrivate := address.IsPrivate() || address.IsLoopback() || address.IsLinkLocalUnicast() || sharedSpace.Contains(address)
		if !isPrivate || reported == "" {
			return true
		}

		comma := strings.LastIndexByte(reported, ',')
		if next := ParseAddress(reported[comma+1:]); next.IsValid() { // some proxies write "unknown"
			address = next
		}
		reported = reported[:max(comma, 0)]
	}
}
