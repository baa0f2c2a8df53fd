package space

import (
	"bytes"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// worstLevelFor returns the worst level of disk space at which a node still proposes c. The option (urgency) says that,
// unless it depends on the command's content.
func worstLevelFor(c command.Command) Level {
	switch c := c.(type) {
	case *command.Audited:
		if inner, err := c.DecodeInner(); err == nil {
			return worstLevelFor(inner)
		}
	case *command.Consume: // a client with private_key_jwt needs this write to revoke a token or to get a JWT
		return lowIf(c.GetValueKind() == clientAssertionKind)
	case *command.PutClient: // disabling revokes
		return lowIf(c.GetClient().GetDisabled())
	case *command.PutDocumentClient:
		return lowIf(c.GetRevoke())
	case *command.PutUser:
		return lowIf(c.GetUser().GetDisabled() || c.GetEndLogins())
	case *command.PutScimGroup:
		return lowIf(len(c.GetRemove()) > 0 || c.GetRelease())
	case *command.PutSubscription:
		return lowIf(c.GetSubscription().IsBlock())
	case *command.PutTenant:
		return lowIf(c.GetTenant().GetDisabled())
	}

	switch c.Kind().Class().Urgency {
	case command.Urgency_VITAL:
		return Full
	case command.Urgency_ESSENTIAL:
		return Low
	case command.Urgency_ESSENTIAL_AS_UPDATE:
		return lowIf(c.(interface{ GetExpect() uint64 }).GetExpect() != 0)
	default:
		return Enough
	}
}

// isReplay reports whether c presents a code or a refresh token that v knows as used. Such a command issues
// nothing, and may revoke the tokens of a thief.
func isReplay(v *state.View, c command.Command) bool {
	switch c := c.(type) {
	case *command.RotateRefresh:
		family, _ := v.RefreshFamily(c.GetTenant(), c.GetFamily())
		return family != nil && !bytes.Equal(family.GetHash(), c.GetPresented())
	case *command.Redeem:
		if c.GetRevokeOnReuse() {
			used, _ := v.ConsumedValue(c.GetAuthorization().GetTenant(), c.GetValueKind(), c.GetValueId())
			return used != nil
		}
	}
	return false
}

// clientAssertionKind is the kind of one-time value under which package clients records a client assertion.
const clientAssertionKind = "assertion"

func lowIf(essential bool) Level {
	if essential {
		return Low
	}
	return Enough
}
