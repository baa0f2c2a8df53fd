package config

import (
	"fmt"
	"net/netip"
	"slices"
)

// AdminNetworks returns the networks of admin_allow.
func (c Config) AdminNetworks() ([]netip.Prefix, error) {
	var networks []netip.Prefix
	for i, text := range c.AdminAllow {
		network, err := netip.ParsePrefix(text)
		if err != nil || network.Addr().Is4In6() { // a caller's address is never in that form, so it would lock everybody out
			return nil, fmt.Errorf("item %d, %q, is not a network", i+1, truncateLine(text))
		}
		networks = append(networks, network)
	}
	return networks, nil
}

func (c Config) validateAdminAllow(k *checker) {
	networks, err := c.AdminNetworks()
	if err != nil {
		k.addError("admin_allow", err.Error(), "write it as 10.0.0.0/8, 192.0.2.7/32 or fd00::/8")
	}

	hasLoopback := func(network netip.Prefix) bool { return network.Contains(netip.AddrFrom4([4]byte{127, 0, 0, 1})) }
	if len(c.Apply) > 0 && len(networks) > 0 && !slices.ContainsFunc(networks, hasLoopback) {
		k.addError("admin_allow", "would keep the node from applying its own files", "add 127.0.0.1/32", "apply")
	}
}
