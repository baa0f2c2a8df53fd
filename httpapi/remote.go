package httpapi

import (
	"bytes"
	"net/netip"

	"github.com/valyala/fasthttp"
)

// Proxies lists the networks of trusted reverse proxies. It is immutable.
type Proxies []netip.Prefix

// maxHops limits the number of X-Forwarded-For entries that are followed.
const maxHops = 16

func (p Proxies) containsAddr(a netip.Addr) bool {
	for _, network := range p {
		if network.Contains(a) {
			return true
		}
	}
	return false
}

// ClientIP returns the caller's IP address, for rate limits and logs. If the peer is a trusted proxy, it
// returns the right-most address in X-Forwarded-For that is not a trusted proxy. Entries further
// left can be forged. Host names are never resolved.
func ClientIP(c *fasthttp.RequestCtx) string {
	at, _ := findClient(c)
	if !at.IsValid() {
		return c.RemoteIP().String()
	}
	return at.String()
}

// findClient returns the address for ClientIP. isKnown is false if it is only that of a proxy whose report cannot be read.
func findClient(c *fasthttp.RequestCtx) (at netip.Addr, isKnown bool) {
	peer, ok := netip.AddrFromSlice(c.RemoteIP())
	if !ok {
		return netip.Addr{}, false
	}
	at = peer.Unmap()
	r := requestOf(c)
	if r == nil || len(r.proxies) == 0 || !r.proxies.containsAddr(at) {
		return at, true
	}

	lines := c.Request.Header.PeekAll(fasthttp.HeaderXForwardedFor)
	for hops := 0; len(lines) > 0; lines = lines[:len(lines)-1] {
		for rest := lines[len(lines)-1]; rest != nil; hops++ {
			var item []byte
			if i := bytes.LastIndexByte(rest, ','); i >= 0 {
				rest, item = rest[:i], rest[i+1:]
			} else {
				rest, item = nil, rest
			}

			before, ok := parseHop(item)
			if !ok || hops == maxHops {
				return at, false // the last address that a trusted proxy reported
			}
			if at = before; !r.proxies.containsAddr(at) {
				return at, true
			}
		}
	}
	return at, true
}

// parseHop parses one X-Forwarded-For entry: an IP address with an optional port.
func parseHop(item []byte) (netip.Addr, bool) {
	text := string(trimSpace(item))
	if a, err := netip.ParseAddr(text); err == nil {
		return a.Unmap().WithZone(""), true
	}
	both, err := netip.ParseAddrPort(text)
	if err != nil {
		return netip.Addr{}, false
	}
	return both.Addr().Unmap().WithZone(""), true
}
