package subscription

import (
	"crypto/sha256"
	"encoding/base64"
	"strings"
)

// A hop admits one token to an API, where a subscription would admit all tokens of its holder. So the token itself names the hop, by
// a marker in its origin, and removing the hop revokes that marker.

// HopMarkerPrefix begins the markers of hops, and no others.
const HopMarkerPrefix = "h."

// HopMarker returns the marker of the tokens that a holder gets for an API by one hop. terms tell its hops to that API apart.
func HopMarker(holder, api string, terms ...string) string {
	return hopsTo(holder, api) + digest(terms...)
}

// HasHop reports whether one of the markers in a list is that of a holder's hop to an API. Those that a token has inherited name
// other holders.
func HasHop(markers, holder, api string) bool {
	return markers != "" && strings.Contains(markers, hopsTo(holder, api))
}

func hopsTo(holder, api string) string { return HopMarkerPrefix + digest(holder, api) }

func digest(names ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(names, "\x00")))
	return base64.RawURLEncoding.EncodeToString(sum[:12])
}
