package state

// RevocableKind describes one kind of item that grants access, such as a token, session, code or pending
// request. Revoking a user, client, application or tenant must invalidate its items of every kind.
type RevocableKind struct {
	Name  string
	Table byte // 0 if not stored: the holder keeps it, signed or sealed
	Ends  EndedBy
}

// EndedBy says how the server detects that a kind of token or session was revoked. The server checks this at
// each use. Revocation does not delete the items, because there may be millions and JWTs are not stored.
type EndedBy string

// The mechanisms by which a revocation invalidates a stored token, session or request.
const (
	// EndsByEvent means that the item records the event head at issuance. A later revocation event for its
	// client, application, tenant or subject invalidates it.
	EndsByEvent EndedBy = "event"
	// EndsBySession means that the item is invalid if it was created at or before its user's session cutoff
	// (View.SessionsAfter).
	EndsBySession EndedBy = "session"
	// EndsByBoth means EndsByEvent when the client is revoked, and EndsBySession when the user is revoked.
	EndsByBoth EndedBy = "event or session"
)

// RevocableKinds lists every kind of token, session and request that a revocation must invalidate.
// TestRevocationInvalidatesEveryKind tests each kind.
func RevocableKinds() []RevocableKind {
	return []RevocableKind{
		{"access token", 0, EndsByEvent},
		{"opaque access token", tableOpaque, EndsByEvent},
		{"exchanged token", 0, EndsByEvent},
		{"refresh token", tableFamilies, EndsByBoth},
		{"session", tableSessions, EndsBySession},
		{"portal session", 0, EndsByEvent},
		{"authorization code", 0, EndsByBoth},
		{"pushed request", 0, EndsByEvent},
		{"device request", tableDevices, EndsByBoth},
		{"CIBA request", tableBackchannel, EndsByBoth},
	}
}
