package grants

import "github.com/keyraft/keyraft/internal/oauth"

// Caller is whoever has sent a token request.
type Caller interface {
	// HasGivenUp reports whether the caller is known to have stopped waiting for the answer.
	HasGivenUp() bool
	// Identify returns the caller's address and the request's ID, for the audit log.
	Identify() (address, request string)
}

var errGivenUp = oauth.TemporarilyUnavailable.With("the connection was closed before the answer was ready, so the grant is unused; try again")

// checkCaller comes before each step that assumes a living caller: one that uses a grant, confirms that a token is handed out,
// or punishes a reuse. A caller that has given up may have tried again at another node, or will. A thief gains nothing by hanging
// up, since the request then yields no token (ADR 5).
func (x *tokenRequest) checkCaller() error {
	if x.sender != nil && x.sender.HasGivenUp() {
		return errGivenUp
	}
	return nil
}
