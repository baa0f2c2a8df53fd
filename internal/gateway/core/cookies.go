package core

import (
	"net/http"
	"slices"
	"strings"
)

// ownCookiePrefix begins the name of each cookie that a node sets. Browsers send cookies to every port of a host, so a gateway gets
// them if it shares its host name with the nodes. A backend could sign in with them.
const ownCookiePrefix = "keyraft-"

// isOwnCookie reports whether an entry of Cookie, or a value of Set-Cookie, is for one of Keyraft's cookies.
func isOwnCookie(cookie string) bool {
	name := strings.TrimPrefix(strings.TrimPrefix(strings.TrimLeft(cookie, " \t"), "__Host-"), "__Secure-")
	return strings.HasPrefix(name, ownCookiePrefix)
}

// CutOwnCookies joins the values of Cookie, without Keyraft's cookies. The others stay byte for byte.
func CutOwnCookies(values []string) (rest string, found bool) {
	rest = strings.Join(values, "; ")
	if !strings.Contains(rest, ownCookiePrefix) {
		return rest, false
	}

	all := strings.Split(rest, ";")
	count := len(all)
	kept := slices.DeleteFunc(all, isOwnCookie)
	return strings.TrimLeft(strings.Join(kept, ";"), " "), len(kept) < count
}

// removeOwnCookies takes Keyraft's cookies out of a request for a backend.
func removeOwnCookies(header http.Header) {
	switch rest, found := CutOwnCookies(header["Cookie"]); {
	case found && rest == "":
		delete(header, "Cookie")
	case found:
		header.Set("Cookie", rest)
	}
}

// RefuseOwnCookies keeps a backend from setting Keyraft's cookies, by which it could sign a browser in as somebody else.
func RefuseOwnCookies(response *http.Response) {
	if cookies := response.Header["Set-Cookie"]; cookies != nil {
		response.Header["Set-Cookie"] = slices.DeleteFunc(cookies, isOwnCookie)
	}
}
