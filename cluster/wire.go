package cluster

import (
	"slices"

	"github.com/keyraft/keyraft/internal/net/member"
)

// The kinds of peer.ChangeRequest. Nodes of different releases exchange them, so the values never change.
const (
	changeIntroduce = "introduce" // asks any member to send changeEnter for the caller, who knows no leader
	changeEnter     = "enter"
	changeRemove    = "remove"
	changePromote   = "promote"
	changeTransfer  = "transfer"
	changeLost      = "lost"
)

// refusalNumbers holds the number that stands for each kind of refusal between nodes. These never change either.
var refusalNumbers = [...]uint32{
	member.Invalid:     400,
	member.Forbidden:   403,
	member.NotFound:    404,
	member.Conflict:    409,
	member.Unusable:    422,
	member.Unavailable: 503,
}

// decodeRefusal returns the leader's refusal, word for word. A kind that only a later release knows counts as a conflict.
func decodeRefusal(number uint32, code, reason string) error {
	kind := member.Conflict
	if i := slices.Index(refusalNumbers[:], number); i >= 0 {
		kind = member.RefusalKind(i)
	}
	return &member.RefusedError{Kind: kind, Code: code, Reason: reason}
}
