package config

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/net/outbound"
)

var hostPattern = lazyregexp.New(`^(\*|(\*\.)?[\w-]+(\.[\w-]+)*)$`)

// findCommonVariable returns the variable that many programs share for a setting, such as HTTPS_PROXY, and its
// value. The value is "" if there is none. Every other source overrides it.
func findCommonVariable(src Sources, key string) (name, value string) {
	common := map[string]string{"outbound_proxy": "HTTPS_PROXY", "outbound_no_proxy": "NO_PROXY", "cacert": "KEYRAFT_CACERT"}[key]
	if common == "" || src.Env == nil {
		return "", ""
	}
	for _, name = range []string{common, strings.ToLower(common)} {
		if value, _ = src.Env(name); value != "" {
			break
		}
	}
	if common == "NO_PROXY" { // other programs accept spaces and empty items
		value = strings.Join(strings.Fields(strings.ReplaceAll(value, ",", " ")), ",")
	}
	return name, value
}

// ForwardProxy returns the node's forward proxy, or nil. It fails only for settings that Validate refuses.
func (c Config) ForwardProxy() (*outbound.Proxy, error) {
	return outbound.ParseProxy(c.OutboundProxy.Reveal(), c.OutboundNoProxy)
}

// ForwardProxy is Config.ForwardProxy for a gateway.
func (g Gateway) ForwardProxy() (*outbound.Proxy, error) {
	return outbound.ParseProxy(g.OutboundProxy.Reveal(), g.OutboundNoProxy)
}

// validateOutbound checks the settings for a node's outgoing requests.
func (c Config) validateOutbound(k *checker) {
	for i, network := range c.OutboundAllow {
		if _, err := netip.ParsePrefix(network); err != nil {
			k.addError("outbound_allow", fmt.Sprintf("item %d, %q, is not a network", i+1, truncateLine(network)), "write it as 10.0.0.0/8 or fd00::/8")
		}
	}
	k.checkForwardProxy(c.OutboundProxy)
	for i, host := range c.OutboundProxyHosts {
		if !hostPattern.MatchString(host) {
			k.addError("outbound_proxy_hosts", fmt.Sprintf("item %d is not a host name", i+1), "write it as login.example.com or *.example.com")
		}
	}
	if _, err := outbound.ParseTokenFiles(c.IssuerTokenFiles); err != nil {
		k.addError("issuer_token_files", err.Error(), "write it as 'default /run/token https://cluster.example/openid/v1/jwks /run/ca.crt'")
	}
}

func (k *checker) checkForwardProxy(address Secret) {
	if _, err := outbound.ParseProxy(address.Reveal(), nil); err != nil {
		k.addError("outbound_proxy", err.Error(), "write it as http://proxy.example:3128, with any password percent-encoded, or set outbound_proxy to none")
	}
}
