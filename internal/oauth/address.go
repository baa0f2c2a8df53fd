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
