package oauth

import (
	"slices"
	"strings"
)

// SplitAddress splits a URL into its origin and the rest, such as https://mcp.example and /mcp. It decodes nothing.
// For a text that is no URL, origin is empty.
func SplitAddress(address string) (origin, path string) {
	scheme, rest, isURL := strings.Cut(address, "://")
	if !isURL || !isScheme(scheme) {
		return "", address
	}
	_, path = cutBefore(rest, "/?#")
	return address[:len(address)-len(path)], path
}

// HostOf returns the host of an http or https URL in the form of NormalizeHost, or "" if there is none.
func HostOf(address string) string {
	_, rest, _ := strings.Cut(address, "://")
	host, _ := cutBefore(rest, "/?#")
	return NormalizeHost(host)
}

// NormalizeHost returns the value of a Host header in lower case, and without the ports 80 and 443, since a proxy that ends TLS
// hides the scheme. A final dot goes too, because backends such as nginx take the name for the same without it.
func NormalizeHost(host string) string {
	host = lowerASCII(host)
	dotted, port, found := cutPort(host)
	name := strings.TrimRight(dotted, ".")

	switch {
	case !found || port == "80" || port == "443":
		return name
	case name != dotted:
		return name + ":" + port
	}
	return host
}

// WithoutPort returns the value of a Host header without its port.
func WithoutPort(host string) string {
	name, _, _ := cutPort(host)
	return name
}

// ToggleTrailingSlash removes the slash at the end of an address, or adds one if there is none. Clients of an MCP server
// use both forms for the same server.
func ToggleTrailingSlash(address string) string {
	if bare, found := strings.CutSuffix(address, "/"); found {
		return bare
	}
	return address + "/"
}

// WithAndWithoutSlash returns the addresses, followed by the ToggleTrailingSlash of each.
func WithAndWithoutSlash(addresses []string) []string {
	all := slices.Clone(addresses)
	for _, address := range addresses {
		all = append(all, ToggleTrailingSlash(address))
	}
	return all
}
