package gateway

import (
	"encoding/json"
	"slices"

	"github.com/keyraft/keyraft/sdk/verify"
)

// loginClaims are the claims that other servers write only after a login (RFC 9068 §2.2.1), or only for a user: uid is
// Okta's, and session_state that of older Keycloaks.
var loginClaims = []string{"auth_time", "amr", "sid", "session_state", "uid"}

// StandsForUser reports whether a valid access token stands for a user. own is true if this cluster has issued it.
// Another server's token must show that, after its key manager's claim mappings. A subject alone does not, because many
// servers give their clients one.
func StandsForUser(c *verify.Claims, own bool) bool {
	if own {
		return c.Principal() == verify.PrincipalUser
	}
	var all map[string]any
	if json.Unmarshal([]byte(c.Raw), &all) != nil || c.Subject == "" || showsClient(c, all) {
		return false
	}
	hasClaim := func(name string) bool { return all[name] != nil && all[name] != "" }
	return all["aut"] == "APPLICATION_USER" || all["idtyp"] == "user" || slices.ContainsFunc(loginClaims, hasClaim)
}

// StandsForClient reports whether another server's token has a mark of a client that acts for itself. Many tokens show
// neither this nor StandsForUser.
func StandsForClient(c *verify.Claims) bool {
	var all map[string]any
	return json.Unmarshal([]byte(c.Raw), &all) == nil && showsClient(c, all)
}

// showsClient reports whether another server's token has a mark of a client that acts for itself, or its client as its subject.
func showsClient(c *verify.Claims, all map[string]any) bool {
	isSubject := func(client any) bool { return client != nil && client != "" && client == c.Subject }
	isMapped := c.ClientID != "" && all["sub"] == c.ClientID
	return c.HasMarkOfClient() || isMapped || slices.ContainsFunc([]any{c.ClientID, all["azp"], all["cid"], all["appid"]}, isSubject)
}

// The values of entry.user.
const (
	userUnknown = iota
	userYes
	userNo
)

// isUser is StandsForUser. It reads the claims only once.
func (e *entry) isUser() bool {
	known := e.user.Load()
	if known == userUnknown {
		if known = userNo; StandsForUser(&e.claims.Claims, e.claims.verifier.manager.Own) {
			known = userYes
		}
		e.user.Store(known)
	}
	return known == userYes
}
