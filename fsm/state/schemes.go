package state

import (
	"slices"
	"strings"
)

// PrivateScheme returns the private-use scheme of a redirect URI (RFC 8252 §7.1), or "" for http and https.
func PrivateScheme(uri string) string {
	scheme, _, _ := strings.Cut(uri, ":")
	if scheme == "https" || scheme == "http" {
		return ""
	}
	return scheme
}

// PrivateSchemes returns the distinct private-use schemes of the client's redirect URIs.
func (c *Client) PrivateSchemes() (all []string) {
	for _, uri := range c.GetRedirectUris() {
		if scheme := PrivateScheme(uri); scheme != "" && !slices.Contains(all, scheme) {
			all = append(all, scheme)
		}
	}
	return all
}
